// How a node is configured and run, for `taffrail serve` and for Kafka's scripts.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/command.h"
#include "cli/subcommand.h"

namespace taffrail {
struct NodeShards;
}

namespace taffrail::cli {

struct Serve {
  std::string config_file = {};
  std::vector<std::string> set = {};  ///< "key=value", over the file.
  bool unclean = false;               ///< NodeConfig::unclean.
  /// Set by Kafka's scripts: their --override pairs. The file is then read as Kafka's whatever
  /// its name is, and no KAFKA_ variable is read.
  std::optional<std::map<std::string, std::string>> script_overrides = {};
  uint32_t nodes_on_machine = 1;  ///< Machine::nodes.
  bool is_new_cluster = false;    ///< NodeConfig::is_new_cluster.
};
/// Declares --config and --set.
void add_node_flags(Subcommand c, Serve& serve);
/// Merges the file and the flags. Errors: kInvalid with file, line and column.
Result<NodePlan> serve_config(Task& task, Session& session, const Serve& options);
/// Serves on shard 0 until it is stopped. The other shards register in `shards`.
Result<> serve_node(Task& task, Session& session, const NodePlan& plan,
                    std::shared_ptr<NodeShards> shards, bool stop_with_input);
/// For the flag --log.
LogLevel log_level_of(std::string_view name);

}  // namespace taffrail::cli
