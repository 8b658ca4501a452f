#include "node/hand_over.h"

#include <algorithm>

#include "partition/partition.h"

namespace taffrail {
namespace {

const NoteKind kNoteHandOver("node.hand_over");

constexpr Duration kHandOverMax = 5_s;
constexpr Duration kHandOverPoll = 20_ms;
constexpr Duration kStayingAnswer = 500_ms;
// In this time the successors win and say so, and clients that ask here are sent to them.
constexpr Duration kSuccessorsKnown = 100_ms;

bool pass_on_one(Runtime& runtime, RaftGroup& group, const std::vector<BrokerId>& staying) {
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
  if (const std::optional<ReplicaId> heir = group.hand_over(stays))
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

bool pass_on_leaderships(BrokerShard& shard, const std::vector<BrokerId>& staying) {
  shard.end_leader_return();
  if (shard.driver() == nullptr) return false;
  std::vector<RaftGroup*> groups{shard.driver()->find(kMetadataPartition)};
  for (Partition* partition : shard.partitions()) groups.push_back(partition->group());
  bool waits = false;
  for (RaftGroup* group : groups)
    if (group != nullptr && pass_on_one(shard.runtime(), *group, staying)) waits = true;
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
