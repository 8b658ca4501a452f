// The tagged fields that mirrors add to Kafka's messages. Apache Kafka ignores them.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/fields.h"

namespace taffrail::protocol {

/// In DescribeCluster and its response: the messages of controller/mirror/messages.h.
inline constexpr uint32_t kMirrorTag = 10'040;
/// In a partition of ListOffsets from v6 on, without data: a majority must confirm the leader.
inline constexpr uint32_t kConfirmedEndTag = 10'040;
/// In Fetch from v12 on, without data: no record may be delivered from memory.
inline constexpr uint32_t kSyncedOnlyTag = 10'040;

/// Null if there is no such tag.
inline const std::string* find_tag_data(const UnknownTags& tags, uint32_t number) {
  for (const UnknownTags::Tag& tag : tags.all())
    if (tag.number == number) return &tag.data;
  return nullptr;
}

}  // namespace taffrail::protocol
