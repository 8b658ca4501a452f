// Which brokers vote in group 0.
#pragma once

#include <vector>

#include "consensus/raft/configuration.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

/// More voters make each change of metadata wait for more disks, and survive more losses: five
/// survive two.
inline constexpr size_t kMetadataVotersMax = 5;

struct MetadataMembers {
  std::vector<ReplicaId> voters;    ///< Sorted.
  std::vector<ReplicaId> learners;  ///< Sorted: every other registered broker.
  bool operator==(const MetadataMembers&) const = default;
};

/// The desired members of group 0, given the registered brokers and current voters. Pure.
///
/// Voters stay, but for those whose node came back with another disk (its new replica takes the
/// place), and those that were told not to vote, are to lose their replicas, or were unregistered.
/// The fewer voters, the fewer may be lost: a broker that is to lose its replicas keeps its vote
/// while one that could have it is away. A broker that was told to vote does, however many there
/// are. Others are added from `alive` (sorted) while there are fewer than kMetadataVotersMax, so
/// that the number is odd: an even number may lose no more than one less may.
///
/// The planner chooses them by racks (plan_voters). Nodes that are controllers only come first, and
/// three of them vote without brokers. While all voters are alive, one voter at a time is exchanged
/// for a controller, or for a better spread over racks.
MetadataMembers wanted_metadata_members(const ClusterImage& image, const Configuration& now,
                                        const std::vector<BrokerId>& alive,
                                        BrokerId leader = kNoBroker);

}  // namespace taffrail
