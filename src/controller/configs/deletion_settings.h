// The settings that decide deletion, while they differ between brokers.
//
// A leader deletes on all replicas, and leaderships move by themselves. Each broker therefore
// registers these settings, and the value that keeps most among all registered brokers applies on
// every one of them. Stopped brokers count. Cleanup policies intersect. A broker's own value is its
// first layer (controller/configs/config_layers.h), so configs of the cluster and of topics keep
// their precedence. Controllers do not count, and neither do releases before 0.5, which register
// nothing.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/units.h"
#include "controller/image/cluster_image.h"
#include "partition/cleanup/clearance.h"

namespace taffrail {

/// DescribeConfigs puts this before the name of a synonym whose value comes from another broker.
inline constexpr std::string_view kOtherBrokerPrefix = "taffrail.other.broker.";
/// Before the name of a setting, this names the read-only config that describes its differences.
inline constexpr std::string_view kDifferencePrefix = "taffrail.differs.";

/// BrokerRecord::settings of a broker with this static configuration and these expiries.
ConfigMap deletion_settings(const ConfigMap& statics, const Expiries& expiries);

/// The value of the setting `name` that keeps all that `a` or `b` keeps. It is `a` if that does.
std::string keeping_both(std::string_view name, std::string_view a, std::string_view b);

/// The value of the broker config `name` that applies on `broker` instead of its own, because other
/// brokers keep more. Nothing if its own applies.
std::optional<std::string> kept_by_others(const ClusterImage& image, BrokerId broker,
                                          const ConfigMap& statics, std::string_view name);
/// acting_configs(), overridden by kept_by_others().
ConfigMap keeping_configs(const ClusterImage& image, BrokerId broker, const ConfigMap& statics);
/// The longest of each that a broker has registered.
Expiries longest_expiries(const ClusterImage& image);

/// The values that delete although the operator has not set them for all brokers.
ConfigMap unchosen_deletion_configs(const ClusterImage& image);
/// Why more would be deleted without `broker`, and what to do; nothing if it may leave. Other
/// brokers that are being decommissioned count as gone.
std::optional<std::string> why_it_must_stay(const ClusterImage& image, BrokerId broker);
/// Why more would be deleted if `broker` replaced the disk that is registered under its id.
std::optional<std::string> why_it_cannot_replace(const ClusterImage& image,
                                                 const BrokerRecord& broker);
/// For each setting that differs, a text that names the values and the broker that decides.
ConfigMap describe_differences(const ClusterImage& image);

}  // namespace taffrail
