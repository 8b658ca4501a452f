#include "cli/kafka/translation.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::cli {

const NodeSetting* KafkaTranslation::setting_for(std::string_view property) const {
  const auto it = std::ranges::find(settings_, property, &NodeSetting::kafka);
  return it == settings_.end() ? nullptr : &*it;
}

Result<> KafkaTranslation::set(std::string key, SettingValue value, std::string_view property) {
  const auto source = properties_.find(property);
  GivenSetting given{std::string(property), std::move(value),
                     source == properties_.end() ? "default" : source->second.origin};
  NodeConfig scratch;
  if (const auto it = std::ranges::find(settings_, key, &NodeSetting::key); it != settings_.end())
    TRY(it->read(scratch, given, ""));
  given.key = std::move(key);
  out.settings.push_back(std::move(given));
  return {};
}

std::string KafkaTranslation::about(std::string_view property, std::string_view what) const {
  const auto source = properties_.find(property);
  if (source == properties_.end()) return fmt::format("{}: {}", property, what);
  return fmt::format("{}: {}: {}", source->second.origin, property, what);
}

}  // namespace taffrail::cli
