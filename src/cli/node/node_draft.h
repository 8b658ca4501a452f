// Chooses and merges the sources of a node's configuration: its file, flags, Kafka's variables, and
// the files and volumes of a container.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "cli/kafka/node.h"
#include "cli/node/serve.h"

namespace taffrail::cli {

/// The directory was chosen in place of the one that log.dirs names.
inline constexpr const char* kReplacesLogDirsMark = "replaces_log_dirs";

/// A configuration whose security and sizes are not planned yet. It has kilobytes, and several
/// are compared, so they are kept off the fiber's stack.
struct NodeDraft {
  NodeConfig config;
  KafkaNode kafka;                 ///< It has the notes and objections of all sources.
  std::set<std::string> given;     ///< The keys that were set.
  std::string file;                ///< Empty if none was read.
  std::string directory;           ///< Where relative paths begin.
  bool has_default_data = false;   ///< The user did not name the data directory.
  std::vector<std::string> marks;  ///< See NodePlan.
};

/// Writes and logs nothing. Errors: kInvalid with the source; those of reading a file.
Result<std::unique_ptr<NodeDraft>> draft_node(Task& task, Host& host, const Serve& options);

}  // namespace taffrail::cli
