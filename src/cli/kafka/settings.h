// Translates the properties of a Kafka broker into the settings of a node.
//
// A property acts, is named in a note, or draws an objection (api/broker_properties.h). Earlier
// versions started in spite of objections, so the caller refuses only a new node for them. The
// settings are therefore usable in any case: a doubtful value is replaced by the default, or, if
// it decides what is deleted, by a value that deletes nothing.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/kafka/first_topics.h"
#include "cli/kafka/image_files.h"
#include "cli/kafka/properties.h"
#include "cli/security/node_security.h"
#include "partition/topic_config.h"
#include "settings/node_settings.h"

namespace taffrail::cli {

/// Ends an objection to a value that decides what is deleted. It applies only if the node starts.
inline constexpr std::string_view kDeletesNothing =
    "; until it is corrected, this setting deletes nothing";

/// The note for a node whose data is in Kafka's default directory.
inline constexpr std::string_view kDataInTmp =
    "log.dirs is not set, so the data is kept in /tmp/kafka-logs, which the system may empty at "
    "any time";

/// Each message begins with the file and line, or the variable, and Kafka's name of the property.
struct KafkaSettings {
  std::vector<GivenSetting> settings;  ///< Already checked one by one.
  ConfigMap static_configs;            ///< See NodeConfig.
  std::vector<FirstTopic> topics;
  KafkaSecurity security;
  std::vector<std::string> notes;
  std::vector<std::string> objections;
};

/// Where the JAAS file of KAFKA_OPTS and the files of container images are looked for.
struct KafkaMachine {
  Task* task = nullptr;
  Host* host = nullptr;  ///< Null: nowhere.
  ImageFiles files = {};
  bool is_bitnami = false;  ///< Whether the variables and defaults of that image apply.
};

/// `host_name` gives what clients and other nodes are told where no address is advertised. It is
/// called only then. Errors: kInvalid if no node can be made of the properties, as for a controller
/// that is no broker, or security that cannot be honoured.
Result<KafkaSettings> settings_of_kafka(const KafkaProperties& properties,
                                        const std::function<std::string()>& host_name,
                                        const KafkaMachine& machine = {});
/// The same for a node whose identity, addresses and directories are configured elsewhere. The
/// result holds none of those.
Result<KafkaSettings> tuning_of_kafka(const KafkaProperties& properties);

std::vector<std::string> data_directories_of(const KafkaProperties& properties);

}  // namespace taffrail::cli
