#include "cli/kafka/properties.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "partition/topic_config.h"

namespace taffrail::cli {
namespace {

/// Variables of Kafka's scripts and of images, and those that Kubernetes sets for a service called
/// "kafka", configure no broker.
bool is_foreign_variable(const std::string& variable, const std::string& value) {
  constexpr auto kPrefixes = std::to_array<std::string_view>(
      {"KAFKA_HOME", "KAFKA_VERSION", "KAFKA_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_", "KAFKA_GC_",
       "KAFKA_JMX_", "KAFKA_LOG4J_", "KAFKA_TOOLS_", "KAFKA_PORT_", "KAFKA_SERVICE_",
       "KAFKA_ENABLE_KRAFT", "KAFKA_DEBUG", "KAFKA_USER", "KAFKA_CERTIFICATE_", "KAFKA_TLS_",
       "KAFKA_MOUNTED_CONF_DIR"});
  if (variable == "KAFKA_PORT") return value.contains("://");
  return std::ranges::any_of(kPrefixes, [&](auto prefix) { return variable.starts_with(prefix); });
}

std::string property_of_variable(std::string_view name) {
  if (name == "KRAFT_CLUSTER_ID") return "cluster.id";
  std::string key;
  for (size_t i = 0; i < name.size();) {
    const size_t underscores = std::min(name.find_first_not_of('_', i), name.size()) - i;
    key += underscores == 0 ? name[i] : underscores == 1 ? '.' : underscores == 2 ? '_' : '-';
    i += std::max<size_t>(underscores, 1);
  }
  return lower_case(key);
}

}  // namespace

Result<KafkaProperties> parse_kafka_properties(std::string_view text, std::string_view name,
                                               PropertiesSyntax syntax) {
  const std::vector<JavaProperty> entries = TRY(parse_java_properties(text, name, syntax));
  KafkaProperties out;
  for (const JavaProperty& entry : entries)
    out[entry.key] = {std::string(trimmed(entry.value)), fmt::format("{}:{}", name, entry.line)};
  return out;
}

KafkaProperties kafka_properties_of(
    const std::vector<std::pair<std::string, std::string>>& variables) {
  constexpr std::string_view kPrefix = "KAFKA_";
  constexpr std::string_view kLongPrefix = "KAFKA_CFG_";
  KafkaProperties out;
  for (const bool long_ones : {false, true})
    for (const auto& [variable, value] : variables) {
      if (variable.starts_with(kLongPrefix) != long_ones || !variable.starts_with(kPrefix) ||
          is_foreign_variable(variable, value))
        continue;
      const std::string key =
          property_of_variable(variable.substr(long_ones ? kLongPrefix.size() : kPrefix.size()));
      if (!key.empty()) out[key] = {std::string(trimmed(value)), variable};
    }
  return out;
}

void listen_where_advertised(KafkaProperties& properties) {
  const auto told = properties.find("advertised.listeners");
  if (told == properties.end() || properties.contains("listeners")) return;
  std::string listeners;
  for (const std::string& one : kafka_list(told->second.text)) {
    const size_t host = std::min(one.find("://"), one.size());
    const size_t port = std::min(one.rfind(':'), one.size());
    append_item(listeners, fmt::format("{}://{}", one.substr(0, host), one.substr(port)), ",");
  }
  properties["listeners"] = {listeners, told->second.origin};
}

std::string text_of_property(const KafkaProperties& properties, std::string_view key,
                             std::string otherwise) {
  const auto set = properties.find(key);
  return set == properties.end() || set->second.text.empty() ? otherwise : set->second.text;
}

std::vector<std::string> kafka_list(std::string_view list) {
  std::vector<std::string> out;
  for (const std::string_view one : config_list(list))
    if (!one.empty()) out.emplace_back(one);
  return out;
}

}  // namespace taffrail::cli
