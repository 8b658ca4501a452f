// Takes a request through the checks that its route declares, and to its handler. The body is read
// last, so that a request which is refused costs no memory.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "gateway/call.h"
#include "gateway/router.h"
#include "gateway/shares.h"
#include "runtime/fair_turns.h"

namespace taffrail::gateway {

class Callers;

class Dispatcher {
 public:
  // For one user: half of the gateway's connections, and half of its streams.
  static constexpr size_t kRequestsOfUserMax = 512;
  static constexpr size_t kStreamsOfUserMax = 256;

  /// The first three arguments outlive it. `hosts` is GatewayOptions::hosts.
  Dispatcher(Services& services, Callers& callers, std::span<const Route> table,
             std::vector<std::string> hosts);

  /// As HttpServer::Handler. The request has the header Host.
  http::Response answer(Task& task, http::Request& request);

 private:
  Outcome<http::Response> serve(Task& task, http::Request& request, const Route& route,
                                Call::Texts path);
  Outcome<FairTurns::Held> read_body(Task& task, http::Request& request, const Call& call);
  Outcome<http::Response> serve_with_body(Task& task, const std::string& text, Call& call);

  Services& services_;
  Callers& callers_;
  const Router router_;
  const std::vector<std::string> hosts_;
  Shares requests_{kRequestsOfUserMax};
  Shares streams_{kStreamsOfUserMax};
  FairTurns body_bytes_;  ///< Only large bodies count. The server bounds their total.
};

}  // namespace taffrail::gateway
