// Where a broker config gets its value. As in Kafka, a value set for the broker overrides one set
// for all brokers, which overrides the broker's static configuration, which overrides the default.
//
// There is one exception. Versions before 0.3 copied the static configuration into the values for
// all brokers at the first start, and such a copy looks like a value that an operator has set. So
// a value for all brokers that decides what is deleted is *confirmed* when it is set from format
// level 3 on. An unconfirmed value gives way to a static one that keeps more records, and to no
// other. An upgrade thus neither ignores a longer retention nor drops one.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "controller/image/cluster_image.h"
#include "partition/topic_config.h"

namespace taffrail {

struct ConfigLayer {
  enum Source : uint8_t { kThisBroker, kAllBrokers, kStatic };
  Source source;
  std::string value;
};

/// The values that the config `name` has on `broker`, whose static configuration is `statics`. The
/// first one is in effect. Empty if only the default applies.
std::vector<ConfigLayer> config_layers(const ClusterImage& image, BrokerId broker,
                                       const ConfigMap& statics, std::string_view name);
/// The first layer of every config that has one.
ConfigMap acting_configs(const ClusterImage& image, BrokerId broker, const ConfigMap& statics = {});

inline constexpr std::array<std::string_view, 5> kDeletionConfigs{
    "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms", "log.cleanup.policy",
    "log.retention.bytes", "log.retention.ms"};
/// Whether `value` of one of kDeletionConfigs keeps all that `other` keeps, and more.
bool keeps_more(std::string_view name, std::string_view value, std::string_view other);
/// Whether the broker config `name` decides which records are deleted.
bool decides_deletion(std::string_view name);
/// Whether `cluster` holds a value of `name` that decides deletion and is not confirmed.
bool is_unconfirmed(const ConfigMap& cluster, std::string_view name);
/// Records in `cluster`, the values for all brokers, that an operator has just set `name`. Does
/// nothing below format level 3, where the request may come from a broker of an older version.
void confirm_config(const ClusterImage& image, ConfigMap& cluster, std::string_view name);
/// Removes the confirmation of each value that `cluster` does not hold.
void drop_stale_confirmations(ConfigMap& cluster);

}  // namespace taffrail
