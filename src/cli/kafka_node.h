// `taffrail serve` where Apache Kafka was to run: with its configuration, but not with its data.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/command.h"

namespace taffrail::cli {

struct KafkaNode {
  std::string node_file;  ///< In node.toml syntax; empty if no node is configured.
  std::map<std::string, std::string> cluster_configs;  ///< See NodePlan.
};
/// Out of the properties file `file` (empty: none) and the variables KAFKA_... over it. What has no
/// counterpart is named in the log. Errors: as settings_of_kafka, with the file's name.
Result<KafkaNode> node_of_kafka(Task& task, Session& session, const std::string& file);

/// Errors: kInvalid if one of the directories holds data of Apache Kafka.
Result<> refuse_kafka_data(Task& task, Session& session,
                           const std::vector<std::string>& directories);

/// Sets `configs` for the whole cluster where nobody has set them yet, through the listeners of
/// `node`, which serves; says in the log what it did, and where something else is set.
void set_cluster_configs(Task& task, Runtime& runtime, const NodeConfig& node,
                         const std::map<std::string, std::string>& configs);

}  // namespace taffrail::cli
