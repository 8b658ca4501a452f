// The gateway as the child process of a node. The node writes a line to the child's standard input
// at its start and whenever a key or certificate changes, so no secret is in the child's arguments,
// its variables or a file. The child logs to the node's standard error.
//
// A container that runs out of memory loses all its processes. With kHandoverVariable the node
// therefore starts no child, but keeps the child's arguments and that line in a private file.
// `taffrail gateway --handover FILE` then runs the child in another container.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/base/session.h"
#include "security/credentials.h"
#include "security/gateway_login.h"

namespace taffrail {
class BrokerContext;
}

namespace taffrail::cli {

inline constexpr const char* kHandoverVariable = "TAFFRAIL_GATEWAY_HANDOVER";

/// What such a line holds. Both sides run the same program, so the format has no version.
struct GatewayKeys {
  security::GatewayAccess access;
  std::optional<crypto::TlsOptions> https;
  security::SsoFiles sso = {};

  std::string encode() const;
  /// Errors: kInvalid.
  static Result<GatewayKeys> decode(std::string_view line);
};

/// Keeps the child running. No failure of the child reaches the node, except as a line of its log.
class GatewayChild {
 public:
  /// Both outlive it.
  GatewayChild(Session& session, BrokerContext& broker)
      : session_(session),
        broker_(&broker),
        file_(session.host.environment(kHandoverVariable).value_or("")) {}
  /// For a node in another container, which writes `file`.
  GatewayChild(Session& session, std::string file) : session_(session), file_(std::move(file)) {}

  /// Once the node serves. Does nothing without `gateway.bind`.
  void start();
  /// Returns when the child has ended.
  void stop(Task& task);

 private:
  struct Orders {
    std::vector<std::string> arguments;
    std::string keys;  ///< GatewayKeys::encode().
  };

  Orders orders_of_node() const;
  /// Waits for the file if there is no node. Errors: kCancelled.
  Result<Orders> await_orders(Task& task) const;
  void hand_over(Task& task) const;
  ProcessOptions process_options(const Orders& orders) const;
  void supervise(Task& task);
  /// Errors: as Host::start; kCancelled.
  Result<ProcessExit> run_once(Task& task);

  Session& session_;
  BrokerContext* broker_ = nullptr;
  const std::string file_;
  std::unique_ptr<Process> process_;
  Scope scope_;
};

}  // namespace taffrail::cli
