// Features whose level a cluster agrees on (KIP-584): ApiVersions tells them, UpdateFeatures
// changes them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "controller/image/cluster_image.h"

namespace taffrail {

struct Feature {
  std::string_view name;
  int16_t min;
  int16_t max;
  int16_t at_first;  ///< The level of a cluster in which nobody has changed it.
};

/// What this program can run, sorted by name.
std::span<const Feature> known_features();
const Feature* find_feature(std::string_view name);
/// The cluster's level of the feature; 0 (off) for an unknown one.
int16_t feature_level(const ClusterImage& image, std::string_view name);

/// Consumer groups whose assignments the coordinator makes (KIP-848), from 1 on.
inline constexpr std::string_view kGroupVersion = "group.version";

/// The formats that brokers may write and send. From 1 on, every registered broker knows
/// transactions and compaction, from 2 on data files, from 3 on the messages and records of
/// version 0.3, from 4 on queues, from 5 on those of version 0.5, and from 6 on those of version
/// 0.6. Group 0's leader raises it (node/format_survey.h); it never falls.
inline constexpr std::string_view kFormatVersion = "taffrail.version";
/// The level of kFormatVersion that queues, share groups, streams groups and their configs need.
inline constexpr int16_t kQueueFormatLevel = 4;
/// The level of kFormatVersion that the records and messages of version 0.5 need.
inline constexpr int16_t kOperationsFormatLevel = 5;
/// The level of kFormatVersion that the configs of version 0.6 need.
inline constexpr int16_t kDeliveryFormatLevel = 6;
/// The highest level of kFormatVersion that this program supports.
inline constexpr int16_t kFormatLevelMax = kDeliveryFormatLevel;

/// Why the config or feature `name`, which needs kQueueFormatLevel, cannot be set yet; nothing if
/// it can.
std::optional<std::string> why_queue_level_is_missing(const ClusterImage& image,
                                                      std::string_view name);
/// The same for kDeliveryFormatLevel.
std::optional<std::string> why_delivery_level_is_missing(const ClusterImage& image,
                                                         std::string_view name);

/// Share groups (KIP-932) with their dead letters, and streams groups (KIP-1071), from 1 on. Both
/// read as 0 below kQueueFormatLevel.
inline constexpr std::string_view kShareVersion = "share.version";
inline constexpr std::string_view kStreamsVersion = "streams.version";

/// From 2 on, clients that can give each transaction an epoch of its own do so (KIP-890). It reads
/// as 0 while kFormatVersion does.
inline constexpr std::string_view kTransactionVersion = "transaction.version";

}  // namespace taffrail
