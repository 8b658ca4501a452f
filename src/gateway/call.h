// A request whose route, login, parameters and body have been checked, as its handler sees it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/caller.h"
#include "gateway/route.h"
#include "gateway/turns.h"
#include "json/json.h"
#include "runtime/runtime.h"

namespace taffrail::registry {
class Registry;
}

namespace taffrail::gateway {

class Consumers;
class JobDesk;
namespace console {
struct Console;
}

/// What all requests share. It outlives every handler and every streamed response.
struct Services {
  Runtime& runtime;
  registry::Registry& registry;
  Consumers& consumers;
  JobDesk& jobs;
  console::Console& console;
  ReadTurns turns = {};
};

/// It lives until the handler returns, so a streamed response copies what it needs. The request
/// lives until the response has been sent.
class Call {
 public:
  using Texts = std::vector<std::pair<std::string, std::string>>;

  Services& services;
  const Route& route;
  const http::Request& request;
  CallerPtr caller;  ///< Null only for Need::kNothing.
  Instant deadline;  ///< For waiting on brokers.
  Texts path;        ///< The {names} of the route's path, percent-decoded.
  Texts query;       ///< Percent-decoded. A name may occur more than once.
  /// Null unless the route lists members. Members that were null are removed, and an empty body
  /// counts as an object without members.
  json::Value body;
  Shares::User user = {};  ///< Whose share of the gateway the request uses.

  /// `name` is one of the route's {names}.
  const std::string& part(std::string_view name) const;
  // Parameters of the query, which have the kind that the route declares.
  std::optional<std::string> text(std::string_view name) const;
  std::optional<int64_t> integer(std::string_view name) const;
  std::optional<bool> boolean(std::string_view name) const;
  bool flag(std::string_view name) const { return boolean(name).value_or(false); }

  /// "https://host:8081", as the caller reached this gateway.
  std::string base_uri() const;
  /// A response of status 200 in the media type of the route's dialect.
  http::Response reply(const json::Value& value) const;
  /// The same for text that is JSON already.
  http::Response reply_text(std::string json_text) const;
};

/// Checks that `value` is an object of `fields`, and removes its null members unless their kind is
/// kAny. The refusal names the member, and has the dialect's number.
Outcome<> check_fields(json::Value& value, std::span<const Field> fields, Dialect dialect);

/// The parameters of a query, which must be `fields`. In the registry's dialect, the common options
/// of other routes are left out instead of refused. A parameter with two different values is
/// refused, unless it is a text in one of Confluent's dialects. Errors: 400.
Outcome<Call::Texts> parse_query(std::string_view query, std::span<const Field> fields,
                                 Dialect dialect);
/// Nothing if a "%" is not followed by two hexadecimal digits, or if the result is not UTF-8.
std::optional<std::string> percent_decoded(std::string_view text);
/// The response that reports `refusal`: {"error_code": 40401, "message": "..."}.
http::Response error_response(const Refusal& refusal, std::string_view media_type);

}  // namespace taffrail::gateway
