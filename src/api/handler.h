// The arguments and the result of a request's handler. A handler is in the file that is named after
// its API, and has a row in table.cc, which declares it. It takes a decoded request, and returns
// either the response or a function that produces it (Outcome::later). That function runs in a
// fiber of its own while the connection continues.
//
// A handler does not wait, unless it takes `Task&` first. It then runs on the connection's shard,
// and the connection's next request waits until it returns.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "api/context.h"
#include "api/routing/nudge.h"
#include "net/server.h"

namespace taffrail::handlers {

struct Request {
  BrokerContext& broker;  ///< The shard that the handler runs on.
  ConnectionInfo& connection;
  int16_t version = 0;
  Nudge* nudge = nullptr;  ///< Set for a long poll that is a piece of another; outlives its answer.
};

/// A response, now or after waiting; or none (acks=0); or a reason to close the connection. A
/// function that finishes later leaves such a reason in ConnectionInfo.
template <class Response>
struct Outcome {
  using Later = std::move_only_function<std::optional<Response>(Task&)>;
  // At most one of the three is set. A variant for each API would be slow to compile.
  std::optional<Response> now;
  Later finish;
  std::string close_because;

  Outcome(Response response) : now(std::move(response)) {}  // NOLINT: an answer is an outcome.
  static Outcome later(Later body) {
    Outcome o;
    o.finish = std::move(body);
    return o;
  }
  static Outcome none() { return Outcome(); }
  static Outcome close(std::string why) {
    Outcome o;
    o.close_because = std::move(why);
    return o;
  }

 private:
  Outcome() = default;
};

template <class Message>
using Handler = Outcome<typename Message::Response> (*)(const Request&, Message);

}  // namespace taffrail::handlers
