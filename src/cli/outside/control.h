// The HTTP API with which a test orders faults (docs/reference/application-tests.md).
#pragma once

#include <string>

#include "cli/outside/run_access.h"
#include "json/json.h"
#include "net/http/server.h"
#include "registry/refusal.h"

namespace taffrail::cli::outside {

/// Reads the time for which a request waits: "10s", or seconds. Errors: kInvalid.
Result<Duration> parse_wait(std::string_view text);

class Control {
 public:
  /// `addresses` is the response to "GET /". All three outlive this.
  Control(Runtime& runtime, RunAccess& access, const json::Value& addresses);

  /// Returns the port. Errors: as Net::listen().
  Result<uint16_t> start(Task& task, const Endpoint& at);
  /// It has to be called before the destructor.
  void stop(Task& task) { server_.stop(task); }

 private:
  using Reply = registry::Outcome<json::Value>;
  http::Response handle(Task& task, http::Request& request);
  Reply route(Task& task, http::Request& request);
  Reply arm(Task& task, http::Request& request);
  /// The fault with that number, or all faults, as soon as none of them is armed or `wait` is over.
  Reply describe(Task& task, std::optional<uint32_t> number, Duration wait);

  Runtime& runtime_;
  RunAccess& access_;
  const json::Value& addresses_;
  http::HttpServer server_;
};

}  // namespace taffrail::cli::outside
