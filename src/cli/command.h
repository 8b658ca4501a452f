// A command between parsing and running: what it needs of the world, and what it does in it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/exit_code.h"
#include "cli/out.h"
#include "runtime/host.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "settings/node_config.h"

namespace taffrail {
class BrokerContext;
}

namespace taffrail::cli {

/// Flags that every command knows.
struct GlobalOptions {
  std::string bootstrap = "127.0.0.1:9092";
  Format format = Format::kTable;
  int64_t timeout_s = 10;
};

/// What a running command works with.
struct Session {
  Runtime& runtime;
  Host& host;
  Event& stop;  ///< Set by the first Ctrl-C.
  Out& out;
  const GlobalOptions& global;
};

/// A node before it runs.
struct NodePlan {
  NodeConfig config;
  bool from_kafka = false;  ///< Whether it comes from Kafka's configuration.
  /// Runs beside the node once it serves, and is cancelled when it stops. May be empty.
  std::function<void(Task&, BrokerContext&)> once_serving = {};
};

using CommandBody = std::function<Result<ExitCode>(Task&, Session&)>;

struct Invocation {
  /// Runs on the only shard of a process without a data directory.
  CommandBody body;
  /// Set instead of `body` to run a node: returns its configuration, and the process becomes it.
  std::function<Result<NodePlan>(Task&, Session&)> configure_node;
  bool winds_down = false;  ///< Ctrl-C sets Session::stop; otherwise it cancels the command.
  /// The command does not yield to its event loop, so signals end the process at once.
  bool computes = false;
  bool stop_with_input = false;          ///< The end of standard input stops a node.
  LogLevel log_level = LogLevel::kInfo;  ///< The least that a node logs.
  GlobalOptions global;
};

/// One line that says what to do about an error; empty if there is nothing to say.
std::string next_step(const Error& error);
/// "taffrail: <error>", and what to do next below it.
std::string error_text(const Error& error);

}  // namespace taffrail::cli
