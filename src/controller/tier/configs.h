// The rules for the configs of backups and tiered storage. Only a change is refused, so a stored
// conflict blocks no other change.
#pragma once

#include <optional>
#include <string>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// Why the topic's configs cannot go from `before` to `after`; nothing if they can.
std::optional<std::string> unserved_tier_config(const ClusterImage& image, std::string_view topic,
                                                const ConfigMap& before, const ConfigMap& after);
/// Adds to a topic's `changes` the values that keep its local retention within its new retention.
ConfigMap with_fitting_local_retention(const ClusterImage& image, const ConfigMap& before,
                                       ConfigMap changes);
/// Checks new configs for all brokers. Errors: kInvalid, with the reason.
Result<> check_tier_defaults(const ClusterImage& image, const ConfigMap& after);

/// Names a broker that lacks a bucket or a rack, if there is one.
std::optional<std::string> why_relay_is_unfit(const ClusterImage& image);
/// The reason to refuse a topic's taffrail.relay, if there is one.
std::optional<std::string> why_not_relayed(const ClusterImage& image, std::string_view topic,
                                           const ConfigMap& before, const ConfigMap& after);

}  // namespace taffrail
