// `taffrail serve` where Apache Kafka was to run: with its configuration, but not with its data.
#pragma once

#include <string>
#include <vector>

#include "cli/command.h"
#include "controller/cluster_image.h"

namespace taffrail::cli {

struct KafkaNode {
  std::string node_file;  ///< In node.toml syntax; empty if no node is configured.
  /// "key=value", as for --set: what the variables say if they configure no node.
  std::vector<std::string> overrides;
  ConfigMap static_configs;  ///< See NodeConfig.
};
/// Out of the properties file `file` (empty: none) and the variables KAFKA_... over it. What has no
/// counterpart is named in the log. Errors: as settings_of_kafka, with the file's name.
Result<KafkaNode> node_of_kafka(Task& task, Session& session, const std::string& file);

/// Errors: kInvalid if one of the directories holds data of Apache Kafka.
Result<> refuse_kafka_data(Task& task, Session& session,
                           const std::vector<std::string>& directories);

/// A warning for each config on which the node's Kafka configuration and the cluster disagree. It
/// says which value is in effect, and how to change that.
std::vector<std::string> find_overridden_configs(const ClusterImage& image, const NodeConfig& node);

}  // namespace taffrail::cli
