#include "node/balance/hand_over.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/random.h"
#include "partition/partition.h"

namespace taffrail {
namespace {

const NoteKind kNoteHandOver("node.hand_over");

constexpr Duration kHandOverMax = 5_s;
constexpr Duration kBacklogWarning = 5_s;
constexpr Duration kHandOverPoll = 20_ms;
constexpr Duration kLockDrainPoll = 100_ms;
constexpr Duration kStayingAnswer = 500_ms;
// In this time the successors win and say so, and clients that ask here are sent to them.
constexpr Duration kSuccessorsKnown = 100_ms;

bool pass_on_one(Runtime& runtime, RaftGroup& group, const std::vector<BrokerId>& staying,
                 Urgency urgency, Successors& successors) {
  const Instant now = runtime.now();
  group.stand_by(true);
  if (group.role() != Role::kLeader || !group.quarantine().empty()) return false;
  const auto stays = [&](BrokerId node) { return std::ranges::count(staying, node) > 0; };
  const Duration timeout = group.raft().options().election_timeout_max;
  const auto heirs = std::ranges::count_if(group.members(), [&](const auto& member) {
    return member.voter && !member.replaced && stays(member.replica.node) &&
           member.last_contact + timeout >= now;
  });
  if (static_cast<size_t>(heirs) * 2 <= group.configuration().voters.size()) return false;
  const std::optional<ReplicaId> heir = successors.hand_over(group, urgency, stays);
  if (heir && group.raft().transferring_to())
    runtime.note(kNoteHandOver, [&](Note& note) {
      const std::string log = group.log().key().text();
      note.says("hands the leadership of {} to n{} before it stops", log, heir->node.value)
          .about(subject::log(log))
          .value("to", heir->node.value);
    });
  return true;
}

// Starts the transfer of each group that `shard` leads to one of the brokers in `staying`, and
// keeps its replicas from campaigning. A group is skipped if those brokers are no majority of it,
// because no successor could commit anything. Returns whether a transfer is still to be waited for.
bool pass_on_leaderships(BrokerShard& shard, const std::vector<BrokerId>& staying,
                         Urgency urgency) {
  shard.end_leader_return();
  if (shard.driver() == nullptr) return false;
  std::vector<RaftGroup*> groups{shard.driver()->find(kMetadataPartition)};
  for (Partition* partition : shard.partitions()) groups.push_back(partition->group());
  Successors successors(shard);
  bool waits = false;
  for (RaftGroup* group : groups)
    if (group != nullptr && pass_on_one(shard.runtime(), *group, staying, urgency, successors))
      waits = true;
  return waits;
}

// Pauses the shard's queues, and returns whether jobs are still running.
bool drain_locks(BrokerShard& shard) {
  bool waits = false;
  for (Partition* partition : shard.partitions())
    if (RaftGroup* group = partition->group();
        group != nullptr && !group->prepare_step_down(Urgency::kOrdered))
      waits = true;
  return waits;
}

// Those of `asked` that do not refuse `service`, or do not know it.
std::vector<BrokerId> find_willing(Task& task, Runtime& runtime, PeerChannel& peers,
                                   std::string_view service, const std::vector<BrokerId>& asked,
                                   Instant deadline) {
  std::vector<BrokerId> willing;
  Scope asking;
  for (const BrokerId id : asked)
    runtime.spawn(asking, "node/staying", [&, id](Task& t) {
      const Result<Slice> answer = peers.call(t, id, service, {}, deadline);
      if (answer || answer.error().code == Errc::kNotFound) willing.push_back(id);
    });
  asking.join(task);
  return willing;
}

// I-D10: the first partition that `shard` leads, and of which no majority has all records that were
// acknowledged with acks=1. The shard acknowledges no further records in that way.
std::optional<std::string> find_backlog(BrokerShard& shard) {
  std::optional<std::string> found;
  for (Partition* partition : shard.partitions()) {
    RaftGroup* group = partition->group();
    if (group == nullptr) continue;
    group->stand_by(true);
    if (!found && partition->has_backlog()) found = partition->log().name();
  }
  return found;
}

bool report_lost_majority(BrokerShard& shard) {
  for (const Partition* partition : shard.partitions())
    if (const RaftGroup* group = partition->group();
        group != nullptr && group->leader() == kNoBroker &&
        partition->log().last_index() > group->commit()) {
      shard.runtime().log().warn(
          "node",
          "the stop waits no longer for {}, because no majority of its replicas answers; records "
          "that were acknowledged with acks=1 may be lost",
          partition->log().name());
      break;
    }
  return false;
}

// The wait has no limit, because the records would be lost. A leader that hears no majority steps
// down, and that ends it too. Returns whether there was a backlog.
bool await_backlogs(Task& task, Runtime& runtime, const OnAnyShard& on_any_shard) {
  Instant warn_at = runtime.now();
  for (bool waited = false;; waited = true) {
    const bool warns = runtime.now() >= warn_at;
    if (warns) warn_at = runtime.now() + kBacklogWarning;
    const bool has_backlog = on_any_shard([warns](BrokerShard& shard) {
      (void)drain_locks(shard);
      const std::optional<std::string> partition = find_backlog(shard);
      if (partition && warns)
        shard.runtime().log().warn(
            "node",
            "the stop waits until a majority of the replicas of {} has the records that were "
            "acknowledged with acks=1; a second signal ends this node at once, and may lose them",
            *partition);
      return partition.has_value();
    });
    if (waited && !has_backlog) (void)on_any_shard(report_lost_majority);
    if (!has_backlog || !runtime.sleep_for(task, kHandOverPoll)) return waited;
  }
}

bool leads_with_others(const Partition* partition) {
  const RaftGroup* group = partition->group();
  return group != nullptr && group->role() == Role::kLeader && group->quarantine().empty() &&
         group->configuration().voters.size() > 1;
}

}  // namespace

std::optional<ReplicaId> Successors::hand_over(RaftGroup& group, Urgency urgency,
                                               const std::function<bool(BrokerId)>& fit) {
  if (led_.empty())
    for (const Partition* partition : shard_.partitions())
      if (const RaftGroup* other = partition->group()) {
        const auto& next = other->raft().transferring_to();
        ++led_[next ? next->node : other->leader()];
      }
  // The partition breaks ties, or every shard would choose the same broker first.
  constexpr int64_t kTies = 1024;
  const PartitionKey key = group.log().key();
  const std::optional<ReplicaId> heir = group.hand_over(fit, urgency, [&](BrokerId id) {
    const uint64_t tie = mix64(key.topic.low + static_cast<uint64_t>(key.partition),
                               static_cast<uint64_t>(id.value));
    return led_[id] * kTies + static_cast<int64_t>(tie % kTies);
  });
  if (heir && key != kMetadataPartition) ++led_[heir->node];
  return heir;
}

void hand_over_to_serving(Task& task, Runtime& runtime, PeerChannel& peers,
                          const std::vector<BrokerId>& others, const OnAnyShard& on_any_shard) {
  if (!on_any_shard([](BrokerShard& shard) {
        return std::ranges::any_of(shard.partitions(), leads_with_others);
      }))
    return;
  const std::vector<BrokerId> serving =
      find_willing(task, runtime, peers, kServingService, others, runtime.now() + kStayingAnswer);
  (void)on_any_shard([serving](BrokerShard& shard) {
    Successors successors(shard);
    for (Partition* partition : shard.partitions())
      if (leads_with_others(partition))
        (void)successors.hand_over(*partition->group(), Urgency::kForced, [&](BrokerId node) {
          return std::ranges::count(serving, node) > 0;
        });
    return false;
  });
}

void hand_over_before_stop(Task& task, Runtime& runtime, PeerChannel& peers,
                           const std::vector<BrokerId>& others, Duration drain_max,
                           const OnAnyShard& on_any_shard) {
  std::vector<BrokerId> staying;
  const auto pass_on = [&](const std::vector<BrokerId>& asked, Urgency urgency, Instant end) {
    // A broker that is stopping refuses the service "brokers", in every release.
    staying = find_willing(task, runtime, peers, "brokers", asked,
                           std::min(end, runtime.now() + kStayingAnswer));
    return !staying.empty() && on_any_shard([staying, urgency](BrokerShard& shard) {
      return pass_on_leaderships(shard, staying, urgency);
    });
  };
  bool any = false;
  for (const Instant limit = runtime.now() + drain_max; on_any_shard(drain_locks);) {
    if (runtime.now() >= limit) {
      runtime.log().warn("node",
                         "jobs are still running after share.stop_ms, and will be delivered again");
      break;
    }
    if (!std::exchange(any, true))
      runtime.log().info("node", "waiting up to {} ms (share.stop_ms) for running jobs of queues",
                         drain_max.ms());
    (void)pass_on(others, Urgency::kOrdered, limit);
    if (!runtime.sleep_until(task, std::min(limit, runtime.now() + kLockDrainPoll))) return;
  }
  do {
    const Instant end = runtime.now() + (kHandOverMax - kSuccessorsKnown);
    for (staying = others; runtime.now() < end && pass_on(staying, Urgency::kForced, end);) {
      any = true;
      if (!runtime.sleep_until(task, std::min(end, runtime.now() + kHandOverPoll))) return;
      (void)on_any_shard(drain_locks);  // Deliveries must not resume.
    }
    if (std::exchange(any, false) && !runtime.sleep_for(task, kSuccessorsKnown)) return;
  } while (await_backlogs(task, runtime, on_any_shard));
}

}  // namespace taffrail
