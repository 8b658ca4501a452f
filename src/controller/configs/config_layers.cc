#include "controller/configs/config_layers.h"

#include <algorithm>

#include "controller/configs/features.h"

namespace taffrail {
namespace {

constexpr std::string_view kPolicyConfig = "log.cleanup.policy";

/// A confirmation is stored beside its value, so that one record changes both. It is not the name
/// of a config, so clients can neither set it nor see it.
std::string confirmation_of(std::string_view name) {
  return std::string("taffrail.confirmed.").append(name);
}

}  // namespace

bool keeps_more(std::string_view name, std::string_view value, std::string_view other) {
  if (name == kPolicyConfig) {
    const std::vector<std::string_view> fewer = config_list(value);
    const std::vector<std::string_view> more = config_list(other);
    return fewer.size() < more.size() &&
           std::ranges::all_of(
               fewer,
               [&](std::string_view policy) { return std::ranges::count(more, policy) > 0; });
  }
  // A negative limit is no limit.
  const int64_t limit = config_number(value);
  const int64_t other_limit = config_number(other);
  return other_limit >= 0 && (limit < 0 || limit > other_limit);
}

std::vector<ConfigLayer> config_layers(const ClusterImage& image, BrokerId broker,
                                       const ConfigMap& statics, std::string_view name) {
  std::vector<ConfigLayer> layers;
  const auto add = [&](const ConfigMap& set, ConfigLayer::Source source) {
    const auto it = set.find(name);
    if (it != set.end()) layers.push_back({source, it->second});
    return it != set.end();
  };
  add(image.settings().configs_of(broker), ConfigLayer::kThisBroker);
  const bool is_shared = add(image.cluster_configs(), ConfigLayer::kAllBrokers);
  if (!add(statics, ConfigLayer::kStatic) || !is_shared) return layers;
  ConfigLayer& shared = layers[layers.size() - 2];
  if (is_unconfirmed(image.cluster_configs(), name) &&
      keeps_more(name, layers.back().value, shared.value))
    std::swap(shared, layers.back());
  return layers;
}

ConfigMap acting_configs(const ClusterImage& image, BrokerId broker, const ConfigMap& statics) {
  ConfigMap acting = image.settings().configs_of(broker);
  acting.insert(image.cluster_configs().begin(), image.cluster_configs().end());
  for (const auto& [name, value] : statics)
    acting[name] = config_layers(image, broker, statics, name).front().value;
  return acting;
}

bool decides_deletion(std::string_view name) {
  return std::ranges::count(kDeletionConfigs, name) > 0;
}

bool is_unconfirmed(const ConfigMap& cluster, std::string_view name) {
  return decides_deletion(name) && cluster.contains(name) &&
         !cluster.contains(confirmation_of(name));
}

void confirm_config(const ClusterImage& image, ConfigMap& cluster, std::string_view name) {
  if (decides_deletion(name) && feature_level(image, kFormatVersion) >= 3)
    cluster[confirmation_of(name)] = "true";
}

void drop_stale_confirmations(ConfigMap& cluster) {
  for (const std::string_view name : kDeletionConfigs)
    if (!cluster.contains(name)) cluster.erase(confirmation_of(name));
}

}  // namespace taffrail
