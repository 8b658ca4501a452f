// A route of the gateway. Its row yields the dispatch, the check of rights, the check of parameters
// and body, and its entry in /openapi.json.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/http/message.h"
#include "registry/refusal.h"
#include "security/acl.h"

namespace taffrail {
class Task;
}

namespace taffrail::gateway {

class Call;
using registry::Outcome;
using registry::Refusal;
using registry::refuse;

/// A parameter of the query, or a member of a JSON body.
struct Field {
  enum Kind : uint8_t { kString, kInteger, kBoolean, kObject, kArray, kAny };
  enum Presence : uint8_t {
    kOptional,
    kRequired,
    kNoEffect,  ///< Clients send it, and it is known to be harmless.
  };
  std::string_view name;
  Kind kind;
  std::string_view help;
  Presence presence = kOptional;
  /// The members of an object, or of each object in an array. If empty, they are not checked.
  std::span<const Field> members = {};
};

/// What a caller needs. Every route has to say it.
struct Need {
  enum Kind : uint8_t {
    kNothing,  ///< No login: the route reveals nothing of the cluster.
    kBrokers,  ///< A login. The handler uses only the caller's own connections, so brokers decide.
    kSubject,  ///< A login, and `operation` on the topic of the path's {subject}.
    kCluster,  ///< A login, and `operation` on the cluster.
    kHandler,  ///< A login. The handler asks for `operation` on each subject that it reveals.
  };
  Need(Kind its_kind, security::Operation its_operation = security::Operation::kAny)
      : kind(its_kind), operation(its_operation) {}
  Kind kind;
  security::Operation operation;
};

/// Decides the media types that are accepted and sent, and the error numbers of a bad request.
enum class Dialect : uint8_t { kRegistry, kProxyV2, kProxyV3, kOwn };

struct Route {
  std::string_view method;
  std::string_view path;  ///< "/subjects/{subject}/versions".
  Dialect dialect;
  Need need;
  Outcome<http::Response> (*handler)(Task&, Call&);
  std::string_view summary;
  std::span<const Field> query = {};
  /// If not empty, the body is a JSON object of these members, which is in Call::body.
  std::span<const Field> body = {};
  /// The handler reads the body from Request::more as it arrives, and checks it by check_fields().
  bool streams_body = false;
  /// A read-only console is refused every method but GET, unless this is set.
  bool changes_nothing = false;
  bool of_console = false;  ///< routes() sets it for the lists of console/routes.h.
};

/// Marks a POST that only reads, such as a query or a preview: `changing_nothing({"POST", ...})`.
inline Route changing_nothing(Route route) {
  route.changes_nothing = true;
  return route;
}

/// The parts of the table. Each list is in the file of its name.
std::vector<Route> registry_routes();
std::vector<Route> record_routes();
std::vector<Route> job_routes();
/// The whole table.
const std::vector<Route>& routes();
/// The table as a document of OpenAPI 3.0.
std::string openapi_document(std::span<const Route> table);

}  // namespace taffrail::gateway
