#include "node/balance/moves.h"

#include <algorithm>
#include <map>

#include "consensus/driver/driver.h"
#include "consensus/raft/membership.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "node/balance/usage_survey.h"

namespace taffrail {
namespace {

const NoteKind kNoteBalanceHold("balance.hold");
const NoteKind kNoteMoveHold("node.hold_move");

enum class MoveState : uint8_t { kUnfinished, kNeedsReports, kFinished };

bool keeps_original_replicas(const PartitionRecord& record) {
  return std::ranges::all_of(
      record.original, [&](const ReplicaId& replica) { return holds(record.replicas, replica); });
}

// The replicas that leave, and may hold an entry that none of the staying replicas can read.
// `missing` are the leader's gaps. A replica that has not reported may hold anything if it leaves,
// and counts for nothing if it stays.
std::vector<ReplicaId> last_holders(const ClusterImage& image, const PartitionKey& key,
                                    const PartitionRecord& record, const RaftGroup& group,
                                    EntryRanges missing, const PartitionUsage& reports) {
  for (const RaftGroup::MemberView& member : group.members()) {
    if (member.replica == group.raft().self()) continue;  // `missing` is newer than its report.
    const auto gaps = reports.gaps.find(member.replica.node);
    if (gaps == reports.gaps.end() || !holds(record.replicas, member.replica)) continue;
    // Entries after the match index may differ from the leader's.
    EntryRanges after = common_entries(missing, {{member.match + 1, kAfterAllEntries}});
    missing = common_entries(common_entries(missing, gaps->second),
                             {{kSnapshotAsEntry, member.match + 1}});
    missing.insert(missing.end(), after.begin(), after.end());
  }
  std::vector<ReplicaId> holders;
  for (const ReplicaId& replica : record.leaving) {
    const BrokerRecord* broker = image.find_broker(replica.node);
    const bool is_replaced = broker == nullptr || broker->replica_of(key) != replica;
    if (missing.empty() || is_replaced || replica == group.raft().self()) continue;
    const auto gaps = reports.gaps.find(replica.node);
    if (gaps == reports.gaps.end() ||
        count_entries(common_entries(missing, gaps->second)) < count_entries(missing))
      holders.push_back(replica);
  }
  return holders;
}

// A repair copies only from members, so the holders stay as learners. A replica that has already
// been removed is not added again, because the end of the move may be on its way to the controller.
void keep_holders(BrokerContext& shard, const PartitionKey& key, const PartitionRecord& record,
                  RaftGroup& group, std::vector<ReplicaId> holders) {
  shard.runtime().note(kNoteMoveHold, [&](Note& note) {
    note.says(
            "keeps the replica of {} on broker {}, which may hold the only copy of damaged entries",
            key.text(), holders.front().node.value)
        .about(subject::log(key.text()));
  });
  // The balancer takes no vote away while a replica is damaged, except to cancel its move.
  if (record.by_balancer && !keeps_original_replicas(record)) return;
  std::erase_if(holders, [&](const ReplicaId& r) { return !group.configuration().is_member(r); });
  (void)group.step_to_members(record.replicas, std::move(holders), record.revision);
}

// A leader does not know whether its followers are damaged. `is_undamaged` says that all replicas
// that stay have just reported that they are not.
MoveState advance_balancer_move(BrokerContext& shard, const Partition& partition,
                                const PartitionRecord& record, bool is_undamaged) {
  const ClusterImage& image = shard.controller().image();
  const Instant heard_since = shard.runtime().now() - shard.config().raft.election_max;
  RaftGroup& group = *partition.group();
  const Configuration members = group.configuration();
  const std::vector<RaftGroup::MemberView> views = group.members();
  const std::vector<BrokerId> in_sync = partition.in_sync();
  // The entry of the present membership follows all that an earlier member can hold.
  const LogIndex since = std::max(group.raft().log().configuration_index(), LogIndex(1));
  const auto has_reached = [&](const ReplicaId& replica, LogIndex index) {
    const auto view = std::ranges::find(views, replica, &RaftGroup::MemberView::replica);
    return view != views.end() && !view->replaced && !view->refilling && view->match >= index &&
           view->last_contact >= heard_since;
  };
  const auto stays = [&](const ReplicaId& replica) { return holds(record.replicas, replica); };

  // A cancellation must end even if the damage is permanent. It deletes only the move's own copies.
  const bool needs_reports = !is_undamaged && !keeps_original_replicas(record);

  if (!std::ranges::all_of(members.voters, stays)) {
    bool is_filled = true;
    for (const ReplicaId& replica : record.replicas) {
      if (!members.is_voter(replica))
        is_filled =
            is_filled && has_reached(replica, std::max(since, group.commit() - kLearnerLagMax));
      else if (!has_reached(replica, since) || std::ranges::count(in_sync, replica.node) == 0)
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
    if (is_filled && !stays(group.raft().self()) && group.hand_over(may_lead, Urgency::kOptional))
      return MoveState::kUnfinished;
    if (is_filled && needs_reports) return MoveState::kNeedsReports;
  }
  const Result<bool> arrived =
      group.step_to_members(record.replicas, {}, record.revision, Urgency::kOptional);
  if (!arrived || !*arrived) return MoveState::kUnfinished;
  // The deletion of a replica on a broker that is being decommissioned waits for no other broker.
  const auto is_unwanted = [&](const ReplicaId& replica) {
    return retirement_of(image, replica.node) == Retirement::kReplicas;
  };
  if (std::ranges::all_of(record.leaving, is_unwanted)) return MoveState::kFinished;
  if (!std::ranges::all_of(record.replicas,
                           [&](const ReplicaId& replica) { return has_reached(replica, since); }))
    return MoveState::kUnfinished;
  return needs_reports ? MoveState::kNeedsReports : MoveState::kFinished;
}

bool are_reported_undamaged(const PartitionUsage& usage, const std::vector<ReplicaId>& replicas) {
  const auto has_reported = [&](const ReplicaId& replica) {
    return replica.node == usage.leader ||
           std::ranges::count(usage.copies, replica.node, &std::pair<BrokerId, ByteCount>::first);
  };
  return !usage.is_damaged && std::ranges::all_of(replicas, has_reported);
}

// `reports` is null if the other replicas have not been asked. A move ends under a leader that
// stays, so an ordinary move needs no reports unless its leader is damaged.
MoveState advance_move(BrokerContext& shard, const PartitionKey& key, const PartitionRecord& record,
                       const PartitionUsage* reports) {
  const Partition* partition = shard.find_partition(key);
  if (partition == nullptr || !partition->is_leader() || partition->group() == nullptr)
    return MoveState::kUnfinished;
  const ClusterImage& image = shard.controller().image();
  RaftGroup& group = *partition->group();
  // A replica that leaves may hold the only intact copy of an entry.
  if (EntryRanges damaged = damaged_entries(*partition); !damaged.empty()) {
    // Brokers of earlier releases cannot be asked, so the move waits for the leader's repair.
    if (reports == nullptr && feature_level(image, kFormatVersion) >= 3)
      return MoveState::kNeedsReports;
    std::vector<ReplicaId> holders = last_holders(image, key, record, group, std::move(damaged),
                                                  reports != nullptr ? *reports : PartitionUsage());
    if (!holders.empty()) {
      keep_holders(shard, key, record, group, std::move(holders));
      return MoveState::kUnfinished;
    }
  }
  if (record.by_balancer)
    return advance_balancer_move(
        shard, *partition, record,
        reports != nullptr && are_reported_undamaged(*reports, record.replicas));
  const Result<bool> arrived = group.step_to_members(record.replicas, {}, record.revision);
  return arrived && *arrived && holds(record.replicas, group.raft().self())
             ? MoveState::kFinished
             : MoveState::kUnfinished;
}

}  // namespace

std::vector<FinishMoveCommand> advance_moves(Task& task, BrokerContext& shard, PeerChannel& peers,
                                             const std::vector<PartitionKey>& keys) {
  std::map<PartitionKey, int64_t> surveyed;  // With the revision of the assignment.
  std::map<BrokerId, std::vector<PartitionKey>> questions;
  std::vector<FinishMoveCommand> finished;
  for (const PartitionKey& key : keys) {
    const PartitionRecord* record = shard.controller().image().find_partition(key);
    if (record == nullptr || !record->moving()) continue;
    const MoveState state = advance_move(shard, key, *record, nullptr);
    if (state == MoveState::kFinished)
      finished.push_back({key.topic, key.partition, record->revision});
    if (state != MoveState::kNeedsReports) continue;
    surveyed[key] = record->revision;
    const bool is_damaged = !damaged_entries(*shard.find_partition(key)).empty();
    for (const ReplicaId& replica : is_damaged ? record->everywhere() : record->replicas)
      questions[replica.node].push_back(key);
  }
  if (surveyed.empty()) return finished;

  Usage usage = survey_usage(task, shard, peers, questions);
  if (task.cancelled()) return {};
  for (const auto& [key, revision] : surveyed) {
    const PartitionRecord* record = shard.controller().image().find_partition(key);
    if (record == nullptr || !record->moving() || record->revision != revision) continue;
    const MoveState state = advance_move(shard, key, *record, &usage.partitions[key]);
    if (state == MoveState::kFinished) finished.push_back({key.topic, key.partition, revision});
    if (state == MoveState::kNeedsReports)
      shard.runtime().note(kNoteBalanceHold, [&](Note& note) {
        note.says("keeps the old replicas of {}, because another is damaged or does not report",
                  key.text())
            .about(subject::log(key.text()));
      });
  }
  return finished;
}

}  // namespace taffrail
