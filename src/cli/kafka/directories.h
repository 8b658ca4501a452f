// Data directories as Kafka's scripts see them: formatted, by a file meta.properties, or not.
//
// A node needs no formatting. The file only gives a new node its cluster's id and first users. The
// version in ours is one that Kafka refuses, because Kafka would take this node's files for stray
// partitions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "runtime/host.h"
#include "security/users.h"
#include "settings/node_config.h"

namespace taffrail::cli {

struct DirectoryFormat {
  std::string cluster;
  std::string node;
  bool standalone = false;  ///< The node founds its cluster without waiting for other seeds.
  bool by_kafka = false;
  std::string users = {};  ///< See cli/kafka/formatted_users.h.
};

/// Nothing if the directory is not formatted. Errors: as Host::read_whole_file; kInvalid.
Result<std::optional<DirectoryFormat>> read_format(Task& task, Host& host,
                                                   const std::string& directory);
/// Creates the directory if necessary.
Result<> write_format(Task& task, Host& host, const std::string& directory,
                      const DirectoryFormat& format);

/// Whether one of the directories belongs to a node that has been in a cluster.
bool has_run(Task& task, Host& host, const std::vector<std::string>& directories);

/// A mark is an empty file, which tells how the node reads its configuration.
bool has_mark(Task& task, Host& host, const std::vector<std::string>& directories,
              const std::string& mark);
/// Marks a directory that exists, durably. Errors: kIo, kNoSpace.
Result<> write_mark(Task& task, Host& host, const std::string& directory, const std::string& mark);

/// Gives a new node what its directories were formatted with. Writes nothing. Errors: kInvalid if
/// one of them holds data of Apache Kafka, or was formatted for another node or cluster.
Result<> apply_formats(Task& task, Host& host, NodeConfig& config);
/// The users that the directories were formatted with. A node runs with a failed directory, so a
/// file that cannot be read is passed over. Errors: kInvalid.
Result<security::Users> read_formatted_users(Task& task, Host& host,
                                             const std::vector<std::string>& directories);
/// Rewrites each meta.properties that Kafka's own tool wrote, so that Kafka does not start there.
Result<> take_over_formats(Task& task, Host& host, const std::vector<std::string>& directories);

}  // namespace taffrail::cli
