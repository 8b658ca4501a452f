// The gateway as the child process of a node. The node writes a line to the child's standard input
// at its start and whenever a key or certificate changes, so no secret is in the child's arguments,
// its variables or a file. The child logs to the node's standard error.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cli/base/session.h"
#include "crypto/tls_context.h"
#include "security/gateway_login.h"

namespace taffrail {
class BrokerContext;
}

namespace taffrail::cli {

/// What such a line holds. Both sides run the same program, so the format has no version.
struct GatewayKeys {
  security::GatewayAccess access;
  std::optional<crypto::TlsOptions> https;

  std::string encode() const;
  /// Errors: kInvalid.
  static Result<GatewayKeys> decode(std::string_view line);
};

/// Keeps the child running. No failure of the child reaches the node, except as a line of its log.
class GatewayChild {
 public:
  /// Both outlive it.
  GatewayChild(Session& session, BrokerContext& broker) : session_(session), broker_(broker) {}

  /// Once the node serves. Does nothing without `gateway.bind`.
  void start();
  /// Returns when the child has ended.
  void stop(Task& task);

 private:
  ProcessOptions process_options() const;
  void supervise(Task& task);
  /// Errors: as Host::start; kCancelled.
  Result<ProcessExit> run_once(Task& task);

  Session& session_;
  BrokerContext& broker_;
  std::unique_ptr<Process> process_;
  Scope scope_;
};

}  // namespace taffrail::cli
