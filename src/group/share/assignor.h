// Assigns partitions to the members of a share group. Pure, like the assignors of assignor.h.
#pragma once

#include <string_view>

#include "group/consumer/assignor.h"

namespace taffrail::group {

/// The name of Kafka's only assignor for share groups.
inline constexpr std::string_view kShareAssignor = "simple";

/// Spreads the `open` partitions as assign_uniform() does. Each member that gets nothing then
/// shares the partition of its topics that has the fewest members, if possible one that it had.
Assignment assign_shared(const AssignorMembers& members, const PartitionSet& open);

}  // namespace taffrail::group
