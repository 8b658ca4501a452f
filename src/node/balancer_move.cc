#include "node/balancer_move.h"

#include <algorithm>

#include "base/plant.h"
#include "consensus/driver.h"
#include "consensus/membership.h"
#include "controller/setting_keys.h"

namespace taffrail {

bool advance_balancer_move(Partition& partition, const PartitionRecord& record,
                           const ClusterImage& image, Instant now, Duration heard_within) {
  RaftGroup& group = *partition.group();
  const Configuration members = group.configuration();
  const std::vector<RaftGroup::MemberView> views = group.members();
  const std::vector<BrokerId> in_sync = partition.in_sync();
  const bool bug_b01 = PLANT("B01 the balancer deletes a replica while another is away");
  // The entry of the present membership follows all that an earlier member can hold.
  const LogIndex since = std::max(group.raft().log().configuration_index(), LogIndex(1));
  const auto has_reached = [&](const ReplicaId& replica, LogIndex index) {
    const auto view = std::ranges::find(views, replica, &RaftGroup::MemberView::replica);
    return bug_b01 || (view != views.end() && !view->replaced && !view->refilling &&
                       view->match >= index && now - view->last_contact <= heard_within);
  };
  const auto stays = [&](const ReplicaId& replica) { return holds(record.replicas, replica); };

  if (!std::ranges::all_of(members.voters, stays)) {
    bool is_filled = true;
    for (const ReplicaId& replica : record.replicas) {
      if (!members.is_voter(replica))
        is_filled =
            is_filled && has_reached(replica, std::max(since, group.commit() - kLearnerLagMax));
      else if (!has_reached(replica, since) ||
               (std::ranges::count(in_sync, replica.node) == 0 && !bug_b01))
        return false;
    }
    // A leader that is removed may find no voter with its whole log, and leave an election behind.
    const auto may_lead = [&](BrokerId id) {
      return std::ranges::count(record.replicas, id, &ReplicaId::node) > 0 &&
             takes_replicas(image, id);
    };
    if (is_filled && !stays(group.raft().self()) && group.hand_over(may_lead)) return false;
  }
  const Result<bool> arrived = group.step_to_members(record.replicas, {}, record.revision);
  if (!arrived || !*arrived) return false;
  // A broker that is being decommissioned does not wait for another to come back.
  const auto is_unwanted = [&](const ReplicaId& replica) {
    return retirement_of(image, replica.node) == Retirement::kReplicas;
  };
  return std::ranges::all_of(record.leaving, is_unwanted) ||
         std::ranges::all_of(record.replicas,
                             [&](const ReplicaId& replica) { return has_reached(replica, since); });
}

}  // namespace taffrail
