#include "node/balance/hand_over.h"

#include <algorithm>

#include "base/random.h"
#include "partition/partition.h"

namespace taffrail {
namespace {

const NoteKind kNoteHandOver("node.hand_over");

constexpr Duration kHandOverMax = 5_s;
constexpr Duration kHandOverPoll = 20_ms;
constexpr Duration kStayingAnswer = 500_ms;
// In this time the successors win and say so, and clients that ask here are sent to them.
constexpr Duration kSuccessorsKnown = 100_ms;

bool pass_on_one(Runtime& runtime, RaftGroup& group, const std::vector<BrokerId>& staying,
                 Successors& successors) {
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
  if (const std::optional<ReplicaId> heir = successors.hand_over(group, stays))
    runtime.note(kNoteHandOver, [&](Note& note) {
      const std::string log = group.log().key().text();
      note.says("hands the leadership of {} to n{} before it stops", log, heir->node.value)
          .about(subject::log(log))
          .value("to", heir->node.value);
    });
  return true;
}

// A broker that is stopping refuses the service "brokers", in every release.
std::vector<BrokerId> find_staying(Task& task, Runtime& runtime, PeerChannel& peers,
                                   const std::vector<BrokerId>& asked, Instant deadline) {
  std::vector<BrokerId> staying;
  Scope asking;
  for (const BrokerId id : asked)
    runtime.spawn(asking, "node/staying", [&, id](Task& t) {
      if (peers.call(t, id, "brokers", {}, deadline)) staying.push_back(id);
    });
  asking.join(task);
  return staying;
}

}  // namespace

std::optional<ReplicaId> Successors::hand_over(RaftGroup& group,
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
  const std::optional<ReplicaId> heir = group.hand_over(fit, [&](BrokerId id) {
    const uint64_t tie = mix64(key.topic.low + static_cast<uint64_t>(key.partition),
                               static_cast<uint64_t>(id.value));
    return led_[id] * kTies + static_cast<int64_t>(tie % kTies);
  });
  if (heir && key != kMetadataPartition) ++led_[heir->node];
  return heir;
}

bool pass_on_leaderships(BrokerShard& shard, const std::vector<BrokerId>& staying) {
  shard.end_leader_return();
  if (shard.driver() == nullptr) return false;
  std::vector<RaftGroup*> groups{shard.driver()->find(kMetadataPartition)};
  for (Partition* partition : shard.partitions()) groups.push_back(partition->group());
  Successors successors(shard);
  bool waits = false;
  for (RaftGroup* group : groups)
    if (group != nullptr && pass_on_one(shard.runtime(), *group, staying, successors)) waits = true;
  return waits;
}

void hand_over_before_stop(Task& task, Runtime& runtime, PeerChannel& peers,
                           std::vector<BrokerId> others,
                           const std::function<bool(const std::vector<BrokerId>&)>& pass_on) {
  const Instant end = runtime.now() + (kHandOverMax - kSuccessorsKnown);
  bool any = false;
  while (runtime.now() < end) {
    others =
        find_staying(task, runtime, peers, others, std::min(end, runtime.now() + kStayingAnswer));
    if (others.empty()) return;
    if (!pass_on(others)) break;
    any = true;
    if (!runtime.sleep_until(task, std::min(end, runtime.now() + kHandOverPoll))) return;
  }
  if (any) (void)runtime.sleep_for(task, kSuccessorsKnown);
}

}  // namespace taffrail
