// Which configs of a topic a mirror copies. It copies their effective values, because this
// cluster's defaults could delete records after a promotion that the source has kept (I-F2).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail::mirror::rounds {

/// These are read only for a remark, because each cluster has its own bucket, or none.
inline constexpr const char* kBucketConfigs[] = {"remote.storage.enable", "taffrail.backup"};

std::vector<std::string> configs_to_read();
/// Whether a source's answer has the configs without which no topic is copied.
bool states_retention(const ConfigMap& source);

/// A sentence for the operator if the copy `name` cannot have the source's segment.bytes.
std::optional<std::string> remark_on_segments(std::string_view name, const ConfigMap& source);

/// The values that the copy of the source's topic `name` lacks. `copy` is null for a new topic.
ConfigMap configs_to_set(const MirrorRecord& mirror, std::string_view name, ConfigMap source,
                         const TopicRecord* copy);

}  // namespace taffrail::mirror::rounds
