#include "cli/kafka/node.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/broker_properties.h"
#include "base/text/strings.h"
#include "cli/kafka/config_providers.h"
#include "cli/kafka/directories.h"
#include "cli/kafka/image_variables.h"
#include "controller/configs/config_layers.h"

namespace taffrail::cli {
namespace {

/// The directory that versions before 0.5 chose for a node of variables; empty for Kafka's default.
/// Volumes::place_data() starts from it, so that such a node finds its data.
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

/// Properties that lie over the file, if there is one.
struct PropertiesOnTop {
  KafkaProperties properties;
  bool name_broker = false;
  std::vector<std::string> notes;
  bool names_directories = false;  ///< Here or in the file.
  bool are_for_bitnami = false;
};

bool names_log_directories(const KafkaProperties& properties) {
  return !text_of_property(properties, "log.dirs", text_of_property(properties, "log.dir")).empty();
}

/// Keeps the cluster's id, which is no line of the file, and the properties that Kafka lacks.
void hide_variables(const std::string& file, PropertiesOnTop& top) {
  std::vector<std::string> hidden;
  std::erase_if(top.properties, [&](const auto& property) {
    const std::string& key = property.first;
    if (key == "cluster.id" || key.starts_with("internal.") || key.starts_with("oauth.") ||
        key == "security.acls" || key == "security.users.file")
      return false;
    hidden.push_back(property.second.origin);
    return true;
  });
  if (!hidden.empty())
    top.notes.push_back(
        fmt::format("these variables are ignored, as in Bitnami's image, because {} exists: {}",
                    file, fmt::join(hidden, ", ")));
}

PropertiesOnTop read_kafka_variables(Host& host, const ImageFiles& mounted,
                                     PropertiesSyntax syntax) {
  PropertiesOnTop top;
  auto variables = host.variables("KAFKA_");
  for (const auto& from_file : mounted.variables) {
    std::erase_if(variables,
                  [&](const auto& one) { return one.first == from_file.first + "_FILE"; });
    variables.emplace_back(from_file);
  }
  top.properties = kafka_properties_of(variables, syntax);
  top.are_for_bitnami = !mounted.hides_variables && are_for_bitnami(variables, syntax);
  top.name_broker = is_about_broker(top.properties) || !mounted.properties.empty();
  if (mounted.hides_variables) hide_variables(mounted.properties, top);
  if (const auto id = host.environment("CLUSTER_ID"); id && top.name_broker)
    top.properties.emplace("cluster.id", KafkaValue{std::string(trimmed(*id)), "CLUSTER_ID"});
  std::erase_if(top.properties, [&](const auto& property) {
    if (top.name_broker || classify_broker_property(property.first) != PropertyClass::kPlaces)
      return false;
    top.notes.push_back(
        fmt::format("{} is ignored, because KAFKA_NODE_ID is not set", property.second.origin));
    return true;
  });
  return top;
}

/// What the variables add to a node that a node.toml configures.
Result<KafkaSettings> tune_by_variables(const KafkaProperties& variables) {
  KafkaSettings settings = TRY(tuning_of_kafka(variables));
  for (const GivenSetting& given : settings.settings)
    settings.notes.push_back(
        fmt::format("{} sets {}, and overrides any value in a node.toml", given.where, given.key));
  for (const auto& [key, value] : settings.static_configs)
    if (decides_deletion(key))
      settings.notes.push_back(fmt::format(
          "{}={} is taken from a KAFKA_ variable, and decides which records are deleted", key,
          value));
  return settings;
}

/// Earlier versions took a reference for the name of a data directory.
void resolve_for_node(Task& task, Host& host, KafkaProperties& properties,
                      PropertiesSyntax syntax) {
  const KafkaProperties written = properties;
  resolve_references(task, host, properties);
  for (const char* key : {"log.dirs", "log.dir"})
    if (syntax == PropertiesSyntax::kLegacy && written.contains(key))
      properties[key] = written.at(key);
}

/// The host's name is looked up once at most.
Result<KafkaSettings> translate_on_host(Task& task, Host& host, const KafkaProperties& properties,
                                        const PropertiesOnTop& top, const ImageFiles& mounted) {
  std::string name;
  return settings_of_kafka(properties,
                           [&] {
                             if (name.empty()) name = host.host_name(task);
                             return name;
                           },
                           {&task, &host, mounted, top.are_for_bitnami});
}

Result<KafkaSettings> translate_variables(Task& task, Host& host, const PropertiesOnTop& top,
                                          const ImageFiles& mounted) {
  KafkaProperties properties = top.properties;
  listen_where_advertised(properties);
  const std::string volume = volume_of_images(task, host);
  if (!volume.empty() && !properties.contains("log.dir"))
    properties.emplace("log.dirs", KafkaValue{volume, "the mounted volume"});
  return translate_on_host(task, host, properties, top, mounted);
}

/// Names each variable that replaces a value of the file. The values may be secrets.
void note_replaced_lines(const KafkaProperties& in_file, PropertiesOnTop& top) {
  for (const auto& [key, value] : top.properties)
    if (const auto line = in_file.find(key);
        line != in_file.end() && line->second.text != value.text)
      top.notes.push_back(
          fmt::format("{}: {}: it is overridden by {}", line->second.origin, key, value.origin));
}

Result<KafkaSettings> translate_file(Task& task, Host& host, const std::string& file,
                                     PropertiesOnTop& top, const ImageFiles& mounted) {
  const std::string text = TRY(host.read_whole_file(task, file, 1_MiB));
  if (const auto in_file = parse_kafka_properties(text, file)) note_replaced_lines(*in_file, top);
  const auto read = [&](PropertiesSyntax syntax) -> Result<KafkaProperties> {
    KafkaProperties properties = top.properties;
    properties.merge(TRY(parse_kafka_properties(text, file, syntax)));
    resolve_for_node(task, host, properties, syntax);
    if (!mounted.properties.empty() && top.properties.contains("advertised.listeners"))
      listen_where_advertised(properties);
    top.names_directories |= names_log_directories(properties);
    return properties;
  };
  const Result<KafkaProperties> java = read(PropertiesSyntax::kJava);
  // Kafka does not start either. With defaults, an empty file would drop all protection.
  if (!mounted.properties.empty() && java && !is_about_broker(*java))
    return fail(Errc::kInvalid, file + " defines no broker: set node.id and listeners in it");
  const KafkaProperties legacy = TRY(read(PropertiesSyntax::kLegacy));
  const std::vector<std::string> old_places = data_directories_of(legacy);
  // A node that an earlier version created must find its data, wherever Java's rules point.
  const bool is_stranded =
      has_run(task, host, old_places) && !(java && has_run(task, host, data_directories_of(*java)));
  Result<KafkaSettings> settings =
      is_stranded ? translate_on_host(task, host, legacy, top, mounted) : fail(Errc::kNotFound);
  if (!settings && !java) return std::unexpected(java.error());
  if (!settings) return translate_on_host(task, host, *java, top, mounted);
  settings->objections.push_back(
      fmt::format("{}: an earlier version parsed this file differently from Java, and put the data "
                  "in {}. The node keeps parsing it that way. Set log.dirs to that directory, end "
                  "lines with line feeds, and avoid \\u escapes",
                  file, fmt::join(old_places, ", ")));
  return settings;
}

}  // namespace

Result<KafkaNode> node_of_kafka(Task& task, Host& host, const std::string& file,
                                const std::optional<Texts>& script_overrides,
                                const ImageFiles& mounted, PropertiesSyntax of_variables) {
  PropertiesOnTop top;
  if (!script_overrides) top = read_kafka_variables(host, mounted, of_variables);
  // Bitnami's defaults must not change the listeners of a file because of a stray variable.
  if (!file.empty()) top.are_for_bitnami &= host.environment("KAFKA_CFG_LISTENERS").has_value();
  for (const auto& [key, value] : script_overrides.value_or(Texts()))
    top.properties[key] = {std::string(trimmed(value)), "--override"};
  if (file.empty()) resolve_for_node(task, host, top.properties, of_variables);
  KafkaNode node{.is_whole = !file.empty() || top.name_broker,
                 .settings = TRY(!file.empty()     ? translate_file(task, host, file, top, mounted)
                                 : top.name_broker ? translate_variables(task, host, top, mounted)
                                                   : tune_by_variables(top.properties))};
  node.settings.notes.insert(node.settings.notes.end(), top.notes.begin(), top.notes.end());
  for (const ImageVariable& row : image_variables())
    if (row.kind == ImageVariable::kRefused && top.name_broker &&
        !host.environment(std::string(row.name)).value_or("").empty())
      node.settings.objections.push_back(
          fmt::format("{} is not supported: remove it, and {}", row.name, row.detail));
  node.names_directories = top.names_directories || names_log_directories(top.properties);
  node.reads_variables =
      !script_overrides && !mounted.hides_variables &&
      std::ranges::any_of(top.properties, [](const auto& property) {
        return classify_broker_property(property.first) != PropertyClass::kUnknown;
      });
  return node;
}

bool variables_define_broker(const Host& host) {
  return is_about_broker(kafka_properties_of(host.variables("KAFKA_")));
}

std::string note_on_unread_variables(const Host& host) {
  std::vector<std::string> names;
  for (const auto& [key, value] : kafka_properties_of(host.variables("KAFKA_")))
    if (classify_broker_property(key) != PropertyClass::kUnknown) names.push_back(value.origin);
  if (names.empty()) return {};
  return fmt::format("these variables are ignored, because --config names a node.toml: {}",
                     fmt::join(names, ", "));
}

bool looks_like_kafka_file(std::string_view text) {
  const auto properties = parse_kafka_properties(text, "");
  // A node.toml may have a line "node.id = 1" too, and any text in it stands in quotes.
  return properties && std::ranges::any_of(*properties, [](const auto& property) {
           const std::string& value = property.second.text;
           return property.first != "node.id" && !value.starts_with('"') &&
                  classify_broker_property(property.first) != PropertyClass::kUnknown;
         });
}

std::vector<std::string> find_overridden_configs(const ClusterImage& image,
                                                 const NodeConfig& node) {
  std::vector<std::string> warnings;
  for (const auto& [key, acting] : acting_configs(image, node.id, node.static_configs)) {
    const std::vector<ConfigLayer> layers = config_layers(image, node.id, node.static_configs, key);
    const ConfigLayer::Source source = layers.front().source;
    const auto own = node.static_configs.find(key);
    if (source == ConfigLayer::kStatic && layers.size() > 1) {
      warnings.push_back(
          fmt::format("{0}={1} of Kafka's configuration is in effect, because it keeps more data "
                      "than {2}, which an earlier version stored for all brokers. To use the "
                      "stored value on this broker, run `taffrail cluster config --broker {3} -C "
                      "{0}={2}`. Once all brokers are upgraded, the same command without --broker "
                      "applies it to all brokers, and `--default {0}` removes it",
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
