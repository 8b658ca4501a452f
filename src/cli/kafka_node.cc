#include "cli/kafka_node.h"

#include <fmt/core.h>

#include "cli/kafka_properties.h"
#include "client/cluster_admin.h"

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

}  // namespace

Result<KafkaNode> node_of_kafka(Task& task, Session& session, const std::string& file) {
  KafkaProperties properties;
  if (!file.empty())
    properties =
        TRY(parse_kafka_properties(TRY(session.host.read_whole_file(task, file, 1_MiB)), file));
  const KafkaProperties variables = kafka_properties_of(session.host.variables("KAFKA_"));
  if (is_about_broker(variables))
    for (const auto& [key, value] : variables) properties[key] = value;
  else if (file.empty())
    return KafkaNode();
  if (file.empty()) {
    listen_where_advertised(properties);
    const std::string volume = volume_of_images(task, session.host);
    if (!volume.empty() && !properties.contains("log.dir")) properties.emplace("log.dirs", volume);
  }
  auto settings = settings_of_kafka(properties, name_of_host(task, session.host));
  if (!settings) return fail(settings.error(), file.empty() ? "KAFKA_..." : file);
  for (const std::string& note : settings->notes)
    session.runtime.log().warn("config", "Kafka's configuration: {}", note);
  return KafkaNode{std::move(settings->node_file), std::move(settings->cluster_configs)};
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

void set_cluster_configs(Task& task, Runtime& runtime, const NodeConfig& node,
                         const std::map<std::string, std::string>& configs) {
  if (configs.empty()) return;
  client::ClusterOptions options;
  for (const auto& [name, listener] : node.listeners) {
    const std::string& host = listener.bind.host;
    options.bootstrap.push_back({host == "0.0.0.0" ? "127.0.0.1"
                                 : host == "::"    ? "::1"
                                                   : host,
                                 listener.bind.port});
  }
  client::Cluster cluster(runtime, options);
  client::ClusterAdmin admin(cluster);
  const Instant deadline = runtime.now() + 60_s;
  const auto known = admin.configs(task, std::nullopt, deadline);
  for (const auto& [key, value] : configs) {
    std::optional<std::string> before;
    if (known)
      for (const client::ConfigEntry& entry : *known)
        if (entry.name == key &&
            entry.source == protocol::ConfigSource::kDynamicDefaultBrokerConfig)
          before = entry.value;
    if (before == value) continue;
    const Result<> set = !known ? Result<>(std::unexpected(known.error()))
                         : before
                             ? Result<>()
                             : admin.alter_configs(task, std::nullopt, {{key, value}}, deadline);
    if (!set && set.error().code == Errc::kCancelled) break;
    if (!set)
      runtime.log().warn("config", "{}={} of Kafka's configuration could not be set: {}", key,
                         value, set.error().text());
    else if (before)
      runtime.log().warn(
          "config",
          "{0} is {1} in this cluster, not {2} as in Kafka's configuration: `taffrail "
          "cluster config -C {0}={2}` changes it",
          key, *before, value);
    else
      runtime.log().info("config", "{}={} is set for the whole cluster now", key, value);
  }
  cluster.close(task);
}

}  // namespace taffrail::cli
