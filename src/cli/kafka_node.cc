#include "cli/kafka_node.h"

#include <fmt/core.h>

#include "cli/kafka_properties.h"
#include "controller/config_layers.h"

namespace taffrail::cli {
namespace {

/// This machine's host name; "localhost" where the system does not say.
std::string name_of_host(Task& task, Host& host) {
  const auto name = host.read_whole_file(task, "/etc/hostname", 4096);
  if (!name) return "localhost";
  const std::string first = name->substr(0, name->find('\n'));
  return first.empty() ? "localhost" : first;
}

/// The default data path of Kafka's container images, if a volume is mounted there. Data written
/// elsewhere is lost with the container.
std::string volume_of_images(Task& task, Host& host) {
  const auto mounts = host.read_whole_file(task, "/proc/self/mounts", 4_MiB);
  for (const auto& [volume, data] :
       {std::pair{"/var/lib/kafka/data", "/var/lib/kafka/data"},
        std::pair{"/var/lib/kafka", "/var/lib/kafka/data"},
        std::pair{"/bitnami/kafka", "/bitnami/kafka/data"},
        std::pair{"/bitnami", "/bitnami/kafka/data"},
        std::pair{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
        std::pair{"/var/lib/taffrail", "/var/lib/taffrail"}})
    if (mounts && mounts->find(fmt::format(" {} ", volume)) != std::string::npos) return data;
  return "";
}

/// Kafka users' shells have such variables too. Only these keys indicate a broker.
bool is_about_broker(const KafkaProperties& variables) {
  for (const char* key : {"node.id", "broker.id", "process.roles", "listeners",
                          "advertised.listeners", "zookeeper.connect"})
    if (variables.contains(key)) return true;
  return false;
}

/// What the variables add to a node that a node.toml configures.
Result<KafkaNode> tuned_node(Session& session, const KafkaProperties& variables) {
  auto settings = tuning_of_kafka(variables);
  if (!settings) return fail(settings.error(), "KAFKA_...");
  for (const std::string& note : settings->notes)
    session.runtime.log().warn("config", "Kafka's configuration: {}", note);
  for (const auto& [key, value] : settings->static_configs)
    if (decides_deletion(key))
      session.runtime.log().warn(
          "config", "{}={} is taken from a KAFKA_ variable, and decides which records are deleted",
          key, value);
  return KafkaNode{"", std::move(settings->assignments), std::move(settings->static_configs)};
}

}  // namespace

Result<KafkaNode> node_of_kafka(Task& task, Session& session, const std::string& file) {
  KafkaProperties properties;
  if (!file.empty())
    properties =
        TRY(parse_kafka_properties(TRY(session.host.read_whole_file(task, file, 1_MiB)), file));
  const KafkaProperties variables = kafka_properties_of(session.host.variables("KAFKA_"));
  const bool is_broker = is_about_broker(variables);
  for (const auto& [key, value] : variables)
    if (is_broker || !places_broker(key))
      properties[key] = value;
    else
      session.runtime.log().warn(
          "config", "Kafka's variable for {} is ignored, because KAFKA_NODE_ID is not set", key);
  if (!is_broker && file.empty()) return tuned_node(session, properties);
  if (file.empty()) {
    listen_where_advertised(properties);
    const std::string volume = volume_of_images(task, session.host);
    if (!volume.empty() && !properties.contains("log.dir")) properties.emplace("log.dirs", volume);
  }
  auto settings = settings_of_kafka(properties, name_of_host(task, session.host));
  if (!settings) return fail(settings.error(), file.empty() ? "KAFKA_..." : file);
  for (const std::string& note : settings->notes)
    session.runtime.log().warn("config", "Kafka's configuration: {}", note);
  return KafkaNode{std::move(settings->node_file), {}, std::move(settings->static_configs)};
}

Result<> refuse_kafka_data(Task& task, Session& session,
                           const std::vector<std::string>& directories) {
  for (const std::string& directory : directories)
    if (TRY(session.host.path_exists(task, directory + "/meta.properties")))
      return fail(Errc::kInvalid,
                  fmt::format("{0} holds data of Apache Kafka ({0}/meta.properties), which is not "
                              "read here: choose an empty directory, and copy topics over with "
                              "MirrorMaker",
                              directory));
  return {};
}

std::vector<std::string> find_overridden_configs(const ClusterImage& image,
                                                 const NodeConfig& node) {
  std::vector<std::string> warnings;
  for (const auto& [key, acting] : acting_configs(image, node.id, node.static_configs)) {
    const std::vector<ConfigLayer> layers = config_layers(image, node.id, node.static_configs, key);
    const ConfigLayer::Source source = layers.front().source;
    const auto own = node.static_configs.find(key);
    if (source == ConfigLayer::kStatic && layers.size() > 1) {
      warnings.push_back(fmt::format(
          "{0}={1} of Kafka's configuration is in effect, because it keeps more than {2}, which an "
          "earlier version stored for all brokers. `taffrail cluster config --broker {3} -C "
          "{0}={2}` enforces that value here. Once all brokers are upgraded, the same without "
          "--broker does so everywhere, and `--default {0}` removes it",
          key, acting, layers[1].value, node.id.value));
    } else if (own != node.static_configs.end() && own->second != acting) {
      warnings.push_back(fmt::format(
          "{0}={1} is set in the cluster and overrides {2} of Kafka's configuration. {3} "
          "--default {0}` removes it",
          key, acting, own->second,
          source == ConfigLayer::kThisBroker
              ? fmt::format("`taffrail cluster config --broker {}", node.id.value)
              : "Once all brokers are upgraded, `taffrail cluster config"));
    } else if (own == node.static_configs.end() && source == ConfigLayer::kAllBrokers &&
               is_unconfirmed(image.cluster_configs(), key)) {
      warnings.push_back(fmt::format(
          "{0}={1} was stored for all brokers by an earlier version, and stays in effect although "
          "Kafka's configuration does not set it. `taffrail cluster config --default {0}` removes "
          "it",
          key, acting));
    }
  }
  return warnings;
}

}  // namespace taffrail::cli
