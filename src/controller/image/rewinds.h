// What keeps a cluster safe after its metadata has gone back in time, by a restore or a recovery.
//
// Counters go back with the metadata, while clients and logs still hold their later values. The
// clock does not go back, so each counter continues above a floor that is derived from the time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// The cluster config that a Rewound record comes with. A lost entry may have lengthened a
/// retention, so nothing is deleted by config or time until the operator removes it.
inline constexpr std::string_view kRetentionPausedConfig = "taffrail.retention.paused";
inline bool is_retention_paused(const ClusterImage& image) {
  return is_config_true(image.cluster_configs(), kRetentionPausedConfig);
}

/// The setting with which a node's registration tells the others of a loss that no Rewound record
/// covers. Unlike that record, it works at every format level.
inline constexpr std::string_view kLossSetting = "metadata.loss";
/// The node was harmed, and silent voters leave open whether a majority was.
inline constexpr std::string_view kLossUndecided = "undecided";
/// The node knows of a loss, and has yet to commit the record.
inline constexpr std::string_view kLossUnreported = "unreported";

/// Empty if the node has registered no loss.
inline std::string_view registered_loss(const BrokerRecord& node) {
  const auto found = node.settings.find(kLossSetting);
  return found == node.settings.end() ? std::string_view() : found->second;
}
/// A node that has registered the loss `state`, or any loss if that is empty. Null if none has.
inline const BrokerRecord* find_registered_loss(const ClusterImage& image,
                                                std::string_view state = {}) {
  for (const auto& [id, node] : image.brokers())
    if (const std::string_view own = registered_loss(node);
        !own.empty() && (state.empty() || own == state))
      return &node;
  return nullptr;
}

/// Whether the cluster deletes nothing by config or time, because of a pause or a possible loss.
inline bool withholds_deletion(const ClusterImage& image) {
  return is_retention_paused(image) || find_registered_loss(image) != nullptr;
}

/// A hidden cluster config that the record of a loss comes with, and that ends with the pause.
inline constexpr std::string_view kUnconfirmedLossConfig = "taffrail.unconfirmed.loss";
/// Whether access rules may have been lost, and no operator has confirmed the remaining ones.
inline bool has_unconfirmed_loss(const ClusterImage& image) {
  return image.cluster_configs().contains(kUnconfirmedLossConfig) ||
         find_registered_loss(image, kLossUnreported) != nullptr;
}

/// The cluster's configs with retention paused. `is_loss` adds the mark of an unconfirmed loss.
inline ConfigMap configs_after_rewind(const ClusterImage& image, bool is_loss) {
  ConfigMap configs = image.cluster_configs();
  configs[std::string(kRetentionPausedConfig)] = "true";
  if (is_loss) configs[std::string(kUnconfirmedLossConfig)] = "true";
  return configs;
}

/// The floor of producer ids and revisions: 1,000 for each millisecond. Whatever the clock says, it
/// leaves space below 2^53, above which JSON's readers lose digits.
constexpr int64_t wide_floor(WallTime now) {
  return std::clamp<int64_t>(now.ms, 0, 8'000'000'000'000) * 1000;
}
/// The floor of leader epochs and schema ids: one for each second since September 2020. Whatever
/// the clock says, it leaves space below 2^31.
constexpr int32_t narrow_floor(WallTime now) {
  return static_cast<int32_t>(
      std::clamp<int64_t>(now.ms / 1000 - 1'600'000'000, 10'000, 2'000'000'000));
}
/// A counter that is ahead of wide_floor() skips up to so many values at random instead.
inline constexpr uint64_t kRandomSkipMax = uint64_t{1} << 30;

}  // namespace taffrail
