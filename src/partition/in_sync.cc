// Which replicas a leader counts as in sync: those that have shown it that they hold what is
// committed. One that falls behind keeps its place for replica.lag.time.max.ms, unless its link
// breaks, because it may then be another run of its broker that has much to catch up.
#include <algorithm>
#include <bit>

#include "consensus/driver/relay.h"
#include "partition/partition_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteInSync("partition.in_sync");

/// A replica that reaches a commit index within this time keeps up, even if under a steady load it
/// never holds the very latest.
constexpr Duration kKeepsUpWithin = 500_ms;
/// For so long a new leader takes writes although too few replicas have answered it. They are
/// acknowledged only with enough copies all the same.
constexpr Duration kOpeningGrace = 2_s;

using Pace = PartitionState::Pace;

void follow_pace(const PartitionState& s, const RaftGroup::MemberView& member, Pace& pace,
                 Instant now) {
  if (pace.broke && member.last_contact <= *pace.broke) return;
  const LogIndex needed = s.needed_in_sync();
  const Duration allowed = s.config.is_relayed ? kKeepsUpWithin + kRelayDelayMax : kKeepsUpWithin;
  const bool has_goal = pace.goal > LogIndex{} && now - pace.goal_set <= allowed;
  const bool keeps_up = member.match >= needed || (has_goal && member.match >= pace.goal);
  if (keeps_up) pace.caught_up = std::max(pace.caught_up, std::optional(member.last_contact));
  // Every replica holds all of an empty log, even one that is down. It has to answer soon.
  if (s.inherited == LogIndex{} && member.match == LogIndex{} &&
      now - s.elected_at > kKeepsUpWithin)
    pace.caught_up.reset();
  if (keeps_up || !has_goal) {
    pace.goal = member.match < needed ? needed : LogIndex{};
    pace.goal_set = now;
  }
}

// A silent voter drops out as soon as a lagging one, since the two are indistinguishable.
bool is_follower_in_sync(const PartitionState& s, const RaftGroup::MemberView& member,
                         const Pace& pace, Instant now) {
  if (member.replaced || member.refilling) return false;
  const Duration lag_max = s.options.replica_lag_max;
  return (pace.caught_up && now - *pace.caught_up <= lag_max) ||
         (member.match >= s.needed_in_sync() && now - member.last_contact <= lag_max);
}

// Updates the paces, and returns true if the in-sync set is certain to be still right.
bool review_in_sync(PartitionState& s) {
  bool has_newcomer = false;
  uint64_t confirmed = 0;  // A bit for each place in the set.
  const auto confirm = [&](BrokerId node) {
    const auto found = std::ranges::find(s.in_sync, node);
    if (found == s.in_sync.end())
      has_newcomer = true;
    else
      confirmed |= uint64_t{1} << (found - s.in_sync.begin()) % 64;
  };
  const Raft& raft = s.group->raft();
  if (raft.role() != Role::kLeader) return false;
  if (raft.configuration().is_voter(raft.self())) confirm(raft.self().node);
  const Instant now = s.runtime.now();
  for (const Progress& progress : raft.progress()) {
    const RaftGroup::MemberView member = s.group->member(progress);
    if (!member.voter) continue;
    Pace& pace = s.paces[member.replica];
    follow_pace(s, member, pace, now);
    if (is_follower_in_sync(s, member, pace, now)) confirm(member.replica.node);
  }
  return !has_newcomer && std::countr_one(confirmed) == std::ssize(s.in_sync);
}

[[gnu::noinline]] void rebuild_in_sync(PartitionState& s) {
  std::vector<BrokerId> current = s.compute_in_sync();
  if (current == s.in_sync) return;
  s.in_sync = std::move(current);
  s.runtime.note(kNoteInSync, [&](Note& note) {
    note.says("changes the in-sync replicas of {}, which must hold entry {}", s.key.text(),
              s.needed_in_sync().value)
        .about(subject::log(s.key.text()));
    for (const RaftGroup::MemberView& member : s.group->members())
      note.text +=
          fmt::format("; n{} has {} and is {}", member.replica.node.value, member.match.value,
                      std::ranges::binary_search(s.in_sync, member.replica.node) ? "in" : "out");
  });
  if (s.serving == s.term) s.leadership_changed();
}

}  // namespace

void Partition::on_link_broken(BrokerId node) {
  State& s = *state_;
  if (s.role != Role::kLeader || s.group == nullptr) return;
  // A learner has no pace yet, and may become a voter by what it reported before the break.
  for (const ReplicaId& learner : s.group->configuration().learners)
    if (learner.node == node) s.paces.try_emplace(learner);
  for (auto& [replica, pace] : s.paces)
    if (replica.node == node) pace = {.broke = s.runtime.now()};
  s.on_progress();
}

void PartitionState::begin_in_sync() {
  elected_at = runtime.now();
  inherited = log.last_index();
  in_sync = compute_in_sync();
}

// A new leader's commit index may be far behind what its predecessor had committed.
LogIndex PartitionState::needed_in_sync() const { return std::max(group->commit(), inherited); }

// As in Kafka a topic with fewer replicas than min.insync.replicas has to have them all in sync.
size_t PartitionState::copies_needed() const {
  const size_t replicas = group->configuration().voters.size();
  return std::clamp<size_t>(static_cast<size_t>(config.min_insync_replicas), 1,
                            std::max<size_t>(replicas, 1));
}

bool PartitionState::has_too_few_in_sync() const {
  return in_sync.size() < copies_needed() && runtime.now() - elected_at > kOpeningGrace;
}

std::vector<BrokerId> PartitionState::compute_in_sync() const {
  if (role != Role::kLeader || group == nullptr) return {};
  const std::vector<RaftGroup::MemberView> members = group->members();
  std::vector<BrokerId> out;
  out.reserve(members.size());
  for (const RaftGroup::MemberView& member : members) {
    if (!member.voter) continue;
    const auto it = paces.find(member.replica);
    if (member.replica == driver.self() ||
        is_follower_in_sync(*this, member, it == paces.end() ? Pace{} : it->second, runtime.now()))
      out.push_back(member.replica.node);
  }
  std::sort(out.begin(), out.end());
  // A broker's old disk and its new one may both be members for a while.
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

void PartitionState::on_progress() {
  acknowledger.on_progress();
  if (role != Role::kLeader || group == nullptr) return;
  if (config.write_caching) acknowledger.wake_held();
  if (config.delivers_cached && acknowledger.deliver_held()) wake_watches(false);
  if (!review_in_sync(*this)) rebuild_in_sync(*this);
  if (owner.on_in_sync_review) owner.on_in_sync_review(compute_in_sync());
}

}  // namespace taffrail
