// Assigns partitions to the members of a share group. Pure, like the assignors of assignor.h.
#pragma once

#include <string_view>

#include "group/consumer/assignor.h"

namespace taffrail::group {

/// The name of Kafka's only assignor for share groups.
inline constexpr std::string_view kShareAssignor = "simple";

/// With more members on every partition, each job costs the brokers an eighth more.
inline constexpr size_t kSmallShareGroupMax = 8;
/// With more open partitions than this, no member gets them all.
inline constexpr size_t kSharedPartitionsMax = 128;

/// Spreads the `open` partitions as assign_uniform() does. Each member that gets nothing then
/// shares the partition of its topics that has the fewest members, if possible one that it had.
///
/// A member that has died would keep its partitions from the others. So each member of a small
/// group gets all partitions of its topics instead, and so does the newest member of a larger
/// group, which may be the dead one's successor. Locks keep the members apart.
Assignment assign_shared(const AssignorMembers& members, const PartitionSet& open);

}  // namespace taffrail::group
