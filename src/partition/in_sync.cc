// Which replicas a leader counts as in sync: those that have shown it that they hold what is
// committed. One that falls behind keeps its place for replica.lag.time.max.ms, unless its link
// breaks, because it may then be another run of its broker that has much to catch up.
#include <algorithm>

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
  return in_sync_among(group->members());
}

// A silent voter drops out as soon as a lagging one, since the two are indistinguishable.
std::vector<BrokerId> PartitionState::in_sync_among(
    std::span<const RaftGroup::MemberView> members) const {
  std::vector<BrokerId> out;
  const Instant now = runtime.now();
  out.reserve(members.size());
  for (const RaftGroup::MemberView& member : members) {
    if (!member.voter || member.replaced) continue;
    if (member.refilling) continue;
    const auto it = paces.find(member.replica);
    const bool recent = it != paces.end() && it->second.caught_up &&
                        now - *it->second.caught_up <= options.replica_lag_max;
    const bool holds_all =
        member.match >= needed_in_sync() && now - member.last_contact <= options.replica_lag_max;
    if (holds_all || recent || member.replica == driver.self()) out.push_back(member.replica.node);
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
  const Instant now = runtime.now();
  const LogIndex needed = needed_in_sync();
  const std::vector<RaftGroup::MemberView> members = group->members();
  for (const RaftGroup::MemberView& member : members) {
    if (!member.voter) continue;
    Pace& pace = paces[member.replica];
    if (pace.broke && member.last_contact <= *pace.broke) continue;
    const bool has_goal = pace.goal > LogIndex{} && now - pace.goal_set <= kKeepsUpWithin;
    const bool keeps_up = member.match >= needed || (has_goal && member.match >= pace.goal);
    if (keeps_up) pace.caught_up = std::max(pace.caught_up, std::optional(member.last_contact));
    // Every replica holds all of an empty log, even one that is down. It has to answer soon.
    if (inherited == LogIndex{} && member.match == LogIndex{} && now - elected_at > kKeepsUpWithin)
      pace.caught_up.reset();
    if (keeps_up || !has_goal) {
      pace.goal = member.match < needed ? needed : LogIndex{};
      pace.goal_set = now;
    }
  }
  std::vector<BrokerId> current = in_sync_among(members);
  if (current == in_sync) return;
  in_sync = std::move(current);
  runtime.note(kNoteInSync, [&](Note& note) {
    note.says("changes the in-sync replicas of {}, which must hold entry {}", key.text(),
              needed.value)
        .about(subject::log(key.text()));
    for (const RaftGroup::MemberView& member : members)
      note.text +=
          fmt::format("; n{} has {} and is {}", member.replica.node.value, member.match.value,
                      std::ranges::binary_search(in_sync, member.replica.node) ? "in" : "out");
  });
  if (serving == term) leadership_changed();
}

}  // namespace taffrail
