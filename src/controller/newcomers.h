// Brokers that join on an empty disk while others still run a release before 0.5.
//
// Those releases register no settings (deletion_settings.h), so they may keep more than a newcomer
// would. A newcomer therefore deletes nothing by config or time until they are upgraded. A broker
// that is upgraded in place goes on deleting as it did before, and registers a mark to show that.
// If all brokers are removed or replaced instead, their settings are never known. The wait then
// becomes a pause of retention (rewinds.h), which the operator ends.
#pragma once

#include <algorithm>

#include "controller/configs/deletion_settings.h"
#include "controller/configs/features.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

/// Registered during an upgrade: "true" on a disk of an earlier release, and "false" on a new one.
inline constexpr const char* kUpgradedSetting = "upgraded";

/// Whether a release before 0.5 has run on the disk of this registration.
inline bool predates_settings(const BrokerRecord& broker) {
  return broker.settings.empty() || is_config_true(broker.settings, kUpgradedSetting);
}

inline bool lacks_settings(const ClusterImage& image) {
  return std::ranges::any_of(image.brokers(),
                             [](const auto& broker) { return broker.second.settings.empty(); });
}

/// Whether the cluster has run a release before 0.5, and has not left its format level yet.
inline bool is_upgrading(const ClusterImage& image) {
  return feature_level(image, kFormatVersion) < kOperationsFormatLevel &&
         std::ranges::any_of(
             image.brokers(),
             [](const auto& broker) {
               return broker.second.settings.empty() ||
                      broker.second.settings.contains(kUpgradedSetting);
             });
}

/// Whether only newcomers remain, and may delete what the earlier brokers kept.
inline bool has_lost_settings(const ClusterImage& image) {
  return is_upgrading(image) &&
         std::ranges::none_of(
             image.brokers(),
             [](const auto& broker) { return predates_settings(broker.second); }) &&
         !unchosen_deletion_configs(image).empty();
}

/// Whether `broker` is a newcomer that must not delete yet.
inline bool awaits_settings(const ClusterImage& image, BrokerId broker) {
  const BrokerRecord* own = image.find_broker(broker);
  return own != nullptr && !predates_settings(*own) &&
         (lacks_settings(image) || has_lost_settings(image));
}

}  // namespace taffrail
