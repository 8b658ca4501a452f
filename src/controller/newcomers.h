// Brokers that join on an empty disk while others still run a release before 0.5.
//
// Those releases register no settings (deletion_settings.h), so they may keep more than a newcomer
// would. A newcomer therefore deletes nothing by config or time until they are upgraded. A broker
// that is upgraded in place goes on deleting as it did before, and registers a mark to show that.
#pragma once

#include <algorithm>

#include "controller/cluster_image.h"

namespace taffrail {

inline constexpr const char* kUpgradedSetting = "upgraded";

/// Whether a release before 0.5 has run on the disk of this registration.
inline bool predates_settings(const BrokerRecord& broker) {
  return broker.settings.empty() || broker.settings.contains(kUpgradedSetting);
}

inline bool lacks_settings(const ClusterImage& image) {
  return std::ranges::any_of(image.brokers(),
                             [](const auto& broker) { return broker.second.settings.empty(); });
}

/// Whether `broker` is a newcomer that must not delete yet.
inline bool awaits_settings(const ClusterImage& image, BrokerId broker) {
  const BrokerRecord* own = image.find_broker(broker);
  return own != nullptr && !predates_settings(*own) && lacks_settings(image);
}

}  // namespace taffrail
