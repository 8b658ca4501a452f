// Requests that are well formed but far larger than usual, made from each message's list of fields.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "protocol/api_key.h"

namespace taffrail::test {

struct Outsized {
  std::string what;  ///< Such as "topics.partitions: 20000 repeated; group_id: 32000 bytes".
  Slice body;
  bool is_past_limit = false;  ///< It has more than `items_max` items.
};

/// Calls `visit` with requests that name the topic "t", whose id is `topic`, and the group "g".
/// In each, one list is long, or one string, or one list and a string in it or above it. The items
/// of the list are all the same, or all different.
void for_each_outsized(protocol::ApiKey key, int16_t version, const TopicId& topic,
                       size_t items_max, const std::function<void(const Outsized&)>& visit);

}  // namespace taffrail::test
