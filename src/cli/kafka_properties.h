// Kafka's own ways to configure a broker, as the settings that node.toml has: a server.properties,
// and the variables of the usual container images.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "partition/topic_config.h"

namespace taffrail::cli {

/// By Kafka's names: "log.dirs".
using KafkaProperties = std::map<std::string, std::string>;

/// A Java properties file: KEY=VALUE lines, comments, lines that go on behind a backslash,
/// \-escapes; a byte-order mark and Windows line ends are ignored. `name` stands in messages.
/// Errors: kInvalid with the line.
Result<KafkaProperties> parse_kafka_properties(std::string_view text, std::string_view name);

/// KAFKA_LOG_DIRS and KAFKA_CFG_LOG_DIRS as log.dirs, the latter first; in both, "__" stands for
/// '_' and "___" for '-'. What start scripts, images and Kubernetes put there for themselves is
/// left out.
KafkaProperties kafka_properties_of(
    const std::vector<std::pair<std::string, std::string>>& variables);
/// If `listeners` is unset, binds the advertised ones on all addresses, as container start scripts
/// do. Kafka itself does not.
void listen_where_advertised(KafkaProperties& properties);

struct KafkaSettings {
  std::string node_file;                 ///< The settings in node.toml syntax.
  std::vector<std::string> assignments;  ///< Those that are no lists, as "key=value".
  ConfigMap static_configs;              ///< See NodeConfig.
  std::vector<std::string> notes;  ///< What did not become a setting, and what to do about it.
};
/// `host_name` is what clients and other nodes are told where no advertised address is given.
/// Errors: kInvalid for what would mean something else here (a controller that is no broker, a
/// listener with TLS), and for an invalid value that decides what is deleted.
Result<KafkaSettings> settings_of_kafka(const KafkaProperties& properties,
                                        const std::string& host_name);
/// The same for a node whose identity, addresses and directories are configured elsewhere. The
/// result holds none of those.
Result<KafkaSettings> tuning_of_kafka(const KafkaProperties& properties);
/// Whether `key` says who a broker is, where it listens, or where its data lies.
bool places_broker(std::string_view key);

}  // namespace taffrail::cli
