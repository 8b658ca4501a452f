// A parsed command: its body, and the environment that it runs in.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cli/base/session.h"
#include "settings/node_config.h"

namespace taffrail {
class BrokerContext;
}

namespace taffrail::cli {

struct CredentialSources;

/// A node before it runs.
struct NodePlan {
  NodeConfig config;
  bool from_kafka = false;  ///< Whether it comes from Kafka's configuration.
  /// Runs beside the node once it serves, and is cancelled when it stops. May be empty.
  std::function<void(Task&, BrokerContext&)> once_serving = {};
  /// Null for a node without keys, users and secrets.
  std::shared_ptr<const CredentialSources> credential_sources = nullptr;
  std::vector<std::string> marks = {};    ///< For its directories; see cli/kafka/directories.h.
  std::set<std::string> safeguards = {};  ///< See cli/node/safeguards.h.
  bool lacks_link_secret = false;         ///< See NodeSecurity.
};

struct Invocation : Command {
  /// Set instead of `body` to run a node: returns its configuration, and the process becomes it.
  std::function<Result<NodePlan>(Task&, Session&)> configure_node;
  bool stop_with_input = false;          ///< The end of standard input stops a node.
  LogLevel log_level = LogLevel::kInfo;  ///< The lowest level that a node logs.
  /// For a `body` that serves: it logs at `log_level`, with this node id if that is not empty.
  std::optional<std::string> logs_as_node;
  ByteCount stack_bytes{};           ///< For `body`: posix::NodeOptions::stack_bytes.
  bool outlives_interrupts = false;  ///< For `body`: posix::NodeOptions::outlives_interrupts.
  GlobalOptions global;
};

/// "taffrail: <error>", and the next step on a line below it: `suggestion` (Out::suggestion()) if
/// it is not empty, or else the usual step for such an error.
std::string error_text(const Error& error, const std::string& suggestion = {});

}  // namespace taffrail::cli
