#include "node/balancer_move.h"

#include <algorithm>
#include <map>

#include "base/plant.h"
#include "consensus/driver.h"
#include "consensus/membership.h"
#include "controller/setting_keys.h"
#include "node/usage_survey.h"

namespace taffrail {
namespace {

const NoteKind kNoteBalanceHold("balance.hold");

enum class MoveState : uint8_t { kUnfinished, kNeedsReports, kFinished };

// A leader does not know whether its followers are damaged. `is_undamaged` says that all replicas
// that stay have just reported that they are not.
MoveState advance_balancer_move(BrokerContext& shard, const PartitionKey& key,
                                const PartitionRecord& record, bool is_undamaged) {
  Partition* partition = shard.find_partition(key);
  if (partition == nullptr || !partition->is_leader() || partition->group() == nullptr)
    return MoveState::kUnfinished;
  const ClusterImage& image = shard.controller().image();
  const Instant heard_since = shard.runtime().now() - shard.config().raft.election_max;
  RaftGroup& group = *partition->group();
  const Configuration members = group.configuration();
  const std::vector<RaftGroup::MemberView> views = group.members();
  const std::vector<BrokerId> in_sync = partition->in_sync();
  const bool bug_b01 = PLANT("B01 the balancer deletes a replica while another is away");
  // The entry of the present membership follows all that an earlier member can hold.
  const LogIndex since = std::max(group.raft().log().configuration_index(), LogIndex(1));
  const auto has_reached = [&](const ReplicaId& replica, LogIndex index) {
    const auto view = std::ranges::find(views, replica, &RaftGroup::MemberView::replica);
    return bug_b01 || (view != views.end() && !view->replaced && !view->refilling &&
                       view->match >= index && view->last_contact >= heard_since);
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
        return MoveState::kUnfinished;
    }
    // Only the step that adds the learners may be taken before they are filled.
    const auto is_member = [&](const ReplicaId& replica) { return members.is_member(replica); };
    if (!is_filled && std::ranges::all_of(record.replicas, is_member))
      return MoveState::kUnfinished;
    // A leader that is removed may find no voter with its whole log, and leave an election behind.
    const auto may_lead = [&](BrokerId id) {
      return std::ranges::count(record.replicas, id, &ReplicaId::node) > 0 &&
             takes_replicas(image, id);
    };
    if (is_filled && !stays(group.raft().self()) && group.hand_over(may_lead))
      return MoveState::kUnfinished;
    if (is_filled && !is_undamaged) return MoveState::kNeedsReports;
  }
  const Result<bool> arrived = group.step_to_members(record.replicas, {}, record.revision);
  if (!arrived || !*arrived) return MoveState::kUnfinished;
  // The deletion of a replica on a broker that is being decommissioned waits for no other broker.
  const auto is_unwanted = [&](const ReplicaId& replica) {
    return retirement_of(image, replica.node) == Retirement::kReplicas;
  };
  if (std::ranges::all_of(record.leaving, is_unwanted)) return MoveState::kFinished;
  if (!std::ranges::all_of(record.replicas,
                           [&](const ReplicaId& replica) { return has_reached(replica, since); }))
    return MoveState::kUnfinished;
  // A cancelled move deletes only the copies that it has made.
  return is_undamaged || std::ranges::all_of(record.original, stays) ? MoveState::kFinished
                                                                     : MoveState::kNeedsReports;
}

bool are_reported_undamaged(const PartitionUsage* usage, const std::vector<ReplicaId>& replicas) {
  if (PLANT("B09 the balancer deletes a replica while another is damaged")) return true;
  const auto has_reported = [&](const ReplicaId& replica) {
    return replica.node == usage->leader ||
           std::ranges::count(usage->copies, replica.node, &std::pair<BrokerId, ByteCount>::first);
  };
  return usage != nullptr && !usage->is_damaged && std::ranges::all_of(replicas, has_reported);
}

}  // namespace

std::vector<FinishMoveCommand> advance_balancer_moves(Task& task, BrokerContext& shard,
                                                      PeerChannel& peers,
                                                      const std::vector<PartitionKey>& keys) {
  std::vector<FinishMoveCommand> finished;
  std::map<PartitionKey, int64_t> surveyed;  // With the revision of the assignment.
  std::map<BrokerId, std::vector<PartitionKey>> questions;
  for (const PartitionKey& key : keys) {
    const PartitionRecord* record = shard.controller().image().find_partition(key);
    if (record == nullptr || !record->moving() || !record->by_balancer) continue;
    const MoveState state = advance_balancer_move(shard, key, *record, false);
    if (state == MoveState::kFinished)
      finished.push_back({key.topic, key.partition, record->revision});
    if (state != MoveState::kNeedsReports) continue;
    surveyed[key] = record->revision;
    for (const ReplicaId& replica : record->replicas) questions[replica.node].push_back(key);
  }
  if (surveyed.empty()) return finished;

  const Usage usage = survey_usage(task, shard, peers, questions);
  if (task.cancelled()) return {};
  for (const auto& [key, revision] : surveyed) {
    const PartitionRecord* record = shard.controller().image().find_partition(key);
    if (record == nullptr || !record->moving() || record->revision != revision) continue;
    if (!are_reported_undamaged(usage.find(key), record->replicas))
      shard.runtime().note(kNoteBalanceHold, [&](Note& note) {
        note.says("keeps the old replicas of {}, because another is damaged or does not report",
                  key.text())
            .about(subject::log(key.text()));
      });
    else if (advance_balancer_move(shard, key, *record, true) == MoveState::kFinished)
      finished.push_back({key.topic, key.partition, revision});
  }
  return finished;
}

}  // namespace taffrail
