// The subscriptions and assignments that classic members exchange in a group of type `consumer`.
// The coordinator parses them when such members share a group with members of the newer protocol.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace taffrail::group {

using NamedPartitions = std::map<std::string, std::vector<int32_t>>;

struct Subscription {
  int16_t version = 0;
  std::vector<std::string> topics;
  NamedPartitions owned;  ///< From version 1 on.
  std::optional<std::string> rack;
};

struct ClassicAssignment {
  NamedPartitions partitions;
  bool has_user_data = false;  ///< The assignor keeps something of its own in it.
};

/// Reads later versions, too: they only append. Nothing if it is none.
std::optional<Subscription> parse_subscription(ByteView bytes);
/// Empty bytes are no partitions. Nothing if it is none.
std::optional<ClassicAssignment> parse_assignment(ByteView bytes);
/// `version`: of the subscription that it answers.
Slice make_assignment(int16_t version, const NamedPartitions& partitions);

}  // namespace taffrail::group
