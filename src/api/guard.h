// A guard checks a client's rights between the decoding of a request and its handler. Every row of
// table.cc names one, and guards/ defines them with Apache Kafka's codes and responses:
//
//     Ruling<HeartbeatResponse> reads_group(Guard& guard, HeartbeatRequest& message);
//
// A guard may remove refused items from the message. It runs on the connection's shard, and only
// if `security.acls` is not "off".
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "api/access/access.h"
#include "api/routing/pace.h"
#include "protocol/errors.h"

namespace taffrail::handlers {

/// A Ruling without the type of its response, for the code that all rows share.
struct AnyRuling {
  /// If false, the response begins as an empty one.
  bool runs_handler = true;
  std::move_only_function<void(Pace&, void* response)> edit;
  /// If set, the connection is closed once the handler has returned.
  std::string close_because;
};

template <class Response>
struct Ruling : AnyRuling {
  /// The handler answers.
  Ruling() = default;
  /// The handler does not run.
  Ruling(Response refusal)  // NOLINT: a refusal is a ruling.
      : Ruling(editing([refusal = std::move(refusal)](Pace&, Response& response) mutable {
          response = std::move(refusal);
        })) {
    runs_handler = false;
  }
  /// The handler answers, and `change(Pace&, Response&)` then completes or filters its response.
  template <class Change>
  static Ruling editing(Change change) {
    Ruling ruling;
    ruling.edit = [change = std::move(change)](Pace& pace, void* response) mutable {
      change(pace, *static_cast<Response*>(response));
    };
    return ruling;
  }
};

/// Why a request or one of its items is refused.
struct Denial {
  protocol::ErrorCode code;
  std::string message;
};

/// One request's checks. Other fibers may run during a check, so that a long list does not hold up
/// the shard.
class Guard {
 public:
  Guard(Task& task, const Request& request, std::string_view api)
      : broker(request.broker),
        version(request.version),
        access(request.broker, request.connection, api),
        host_(request.connection.peer.host),
        api_(api),
        task_(task),
        pace_(task) {}

  /// Nothing if the right is permitted; otherwise Kafka's code for its type of resource.
  std::optional<Denial> check(const security::Right& right);
  /// The same, but `security.acls = "warn"` refuses too.
  std::optional<Denial> check_strictly(const security::Right& right);
  /// As check(), for a right that releases before 0.5 did not demand (api/access/strictness.h).
  std::optional<Denial> check_newer(const security::Right& right);
  /// For a topic that is named by its id. An unknown id is refused, because the handler's shard may
  /// know it already. The denial names the topic only if the client may describe it.
  std::optional<Denial> check(security::Operation operation, const TopicId& topic);
  /// For a check that reads stored configs. It waits, once in a request, until the image has all
  /// that was acknowledged before.
  std::optional<Denial> check_image_is_current();
  /// Audits a change that the client is permitted to ask for. This comes before the change, because
  /// a change may take effect although its client is gone or its request times out.
  void audit(std::string_view what);

  /// Sets the error of a response or an item, and its message if it has one.
  void fill(auto& out, const Denial& denial) {
    out.error_code = denial.code;
    if constexpr (requires { out.error_message; })
      if (++messages_ <= kMessagesMax) out.error_message = denial.message;
  }
  template <class Out>
  Out filled(const Denial& denial) {
    Out out;
    fill(out, denial);
    return out;
  }

  BrokerContext& broker;
  const int16_t version;
  const Access access;

 private:
  /// An item of a few bytes must not cause a response of hundreds (docs/internals/bounds.md).
  static constexpr size_t kMessagesMax = 1000;
  Denial deny(const security::Right& right);

  const std::string_view host_;
  const std::string_view api_;
  Task& task_;
  std::optional<bool> is_current_;
  Pace pace_;
  size_t messages_ = 0;
};

}  // namespace taffrail::handlers
