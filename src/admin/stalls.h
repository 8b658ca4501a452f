// Why a reader stands still: the first of the causes of Stall that applies to a partition.
#pragma once

#include "admin/group_lag.h"

namespace taffrail::admin {

/// A younger transaction is ordinary work.
inline constexpr Duration kLongTransaction = 10_s;
/// Longer than the default intervals between the commits of Kafka Streams and Kafka Connect.
inline constexpr Duration kCommitOverdue = 90_s;

/// When an observer first saw each member. Brokers do not report a member's age, and a member that
/// has just joined has had no time to commit.
using MemberSightings = std::map<std::string, Instant>;

/// Sets PartitionLag::stall, after measure_times(). It sends requests only if a reader has reached
/// an open transaction. It adds the groups' members to `sightings`. A missing commit counts as
/// kNotCommitting only if its member was first seen kCommitOverdue ago.
void find_stalls(Task& task, Inquiry& inquiry, std::span<GroupLag> groups,
                 MemberSightings& sightings);

struct GroupStall {
  Stall stall;  ///< Describes the first partition that has this cause.
  size_t partitions = 0;
};
/// Each cause that occurs in the group, in the order of Stall::Cause. Pure.
std::vector<GroupStall> stalls_of(const GroupLag& group);

/// "no_leader".
std::string_view name_of(Stall::Cause cause);
/// "45 s", "12 min", "3 h 5 min", "2 d 4 h".
std::string age_text(int64_t age_ms);

}  // namespace taffrail::admin
