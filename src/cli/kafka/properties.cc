#include "cli/kafka/properties.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "partition/topic_config.h"

namespace taffrail::cli {

Result<KafkaProperties> parse_kafka_properties(std::string_view text, std::string_view name,
                                               PropertiesSyntax syntax) {
  const std::vector<JavaProperty> entries = TRY(parse_java_properties(text, name, syntax));
  KafkaProperties out;
  for (const JavaProperty& entry : entries)
    out[entry.key] = {std::string(trimmed(entry.value)), fmt::format("{}:{}", name, entry.line)};
  return out;
}

void listen_where_advertised(KafkaProperties& properties) {
  const auto told = properties.find("advertised.listeners");
  if (told == properties.end() || !text_of_property(properties, "listeners").empty()) return;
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
