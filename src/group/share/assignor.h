// Assigns partitions to the members of a share group. Pure, like the assignors of assignor.h.
#pragma once

#include <string_view>

#include "group/consumer/assignor.h"

namespace taffrail::group {

/// The name of Kafka's only assignor for share groups.
inline constexpr std::string_view kShareAssignor = "simple";

/// A group is small while its members times its open partitions are at most this.
inline constexpr size_t kSmallShareGroupMax = 1024;

/// In a small group each member gets all `open` partitions of its topics. Locks keep the members
/// apart, and one that has died then keeps no partition from the others.
///
/// A larger group spreads the partitions as assign_uniform() does. Each member that gets nothing
/// then shares the partition of its topics that has the fewest members, if possible one that it
/// had.
Assignment assign_shared(const AssignorMembers& members, const PartitionSet& open);

}  // namespace taffrail::group
