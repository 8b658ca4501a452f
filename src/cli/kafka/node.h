// `taffrail serve` where Apache Kafka was to run: with its configuration, but not with its data.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/command.h"
#include "cli/kafka/settings.h"
#include "controller/image/cluster_image.h"

namespace taffrail::cli {

struct KafkaNode {
  /// False if the settings only tune a node whose identity, addresses and directories are
  /// configured elsewhere.
  bool is_whole = false;
  KafkaSettings settings;
  bool names_directories = false;  ///< Whether log.dirs or log.dir is set.
  bool reads_variables = false;    ///< Whether a variable KAFKA_... sets a property of a broker.
};
/// Reads the properties file `file` (empty: none). Over it lie `script_overrides` if they are
/// given (see Serve), and otherwise the variables KAFKA_..., unless `mounted` hides them. Errors:
/// as settings_of_kafka, and as Host::read_whole_file.
Result<KafkaNode> node_of_kafka(Task& task, Host& host, const std::string& file,
                                const std::optional<Texts>& script_overrides,
                                const ImageFiles& mounted,
                                PropertiesSyntax of_variables = PropertiesSyntax::kJava);
/// Whether the variables KAFKA_... define a broker, and do not only tune one.
bool variables_define_broker(const Host& host);

/// Names the variables that would configure a broker; empty if there are none.
std::string note_on_unread_variables(const Host& host);
/// Whether `text`, which is no valid node.toml, seems to be a server.properties.
bool looks_like_kafka_file(std::string_view text);

/// A warning for each config on which the node's Kafka configuration and the cluster disagree. It
/// says which value is in effect, and how to change that.
std::vector<std::string> find_overridden_configs(const ClusterImage& image, const NodeConfig& node);

}  // namespace taffrail::cli
