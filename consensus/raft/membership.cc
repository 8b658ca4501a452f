#include "consensus/raft/membership.h"

#include <algorithm>

namespace taffrail {

MembershipStep next_membership_step(const Configuration& now, LogIndex since, bool settled,
                                    LogIndex commit, std::span<const MemberProgress> members,
                                    std::vector<ReplicaId> voters, std::vector<ReplicaId> learners,
                                    int64_t revision) {
  using Kind = MembershipStep::Kind;
  voters = sorted_replicas(std::move(voters));
  learners = sorted_replicas(std::move(learners));
  if (!settled) return {Kind::kWait};
  if (now.voters == voters && now.learners == learners) {
    // A new revision is recorded even if the members are the same.
    if (now.revision >= revision) return {Kind::kDone};
    return {Kind::kChange, std::move(voters), std::move(learners)};
  }

  const auto votes = [&](const ReplicaId& replica) {
    return std::binary_search(now.voters.begin(), now.voters.end(), replica);
  };
  // A new leader counts all members as heard, so also require an acknowledged entry.
  const auto there = [&](const ReplicaId& replica) {
    const auto at = std::find_if(members.begin(), members.end(),
                                 [&](const auto& m) { return m.replica == replica; });
    return at != members.end() && at->heard && at->match > LogIndex(0) ? &*at : nullptr;
  };
  const auto caught_up = [&](const ReplicaId& replica) {
    const MemberProgress* at = there(replica);
    return at != nullptr && at->match >= since && commit - at->match <= kLearnerLagMax;
  };
  if (std::all_of(voters.begin(), voters.end(),
                  [&](const auto& v) { return votes(v) || caught_up(v); })) {
    // The one that leaves may be among the last that are there.
    const auto stay = static_cast<size_t>(std::count_if(voters.begin(), voters.end(), there));
    if (voters != now.voters && stay <= voters.size() / 2) return {Kind::kWait};
    return {Kind::kChange, std::move(voters), std::move(learners)};
  }

  // A node has one replica of a group, so a voter whose node has another caught-up replica is lost.
  // The exchange is an ordinary joint change, and leaves the votes on the same nodes. The other
  // learners get their votes together, because a majority in between might share a rack.
  std::vector<ReplicaId> voting = now.voters;
  for (ReplicaId& voter : voting)
    for (const ReplicaId& successor : voters)
      if (successor.node == voter.node && !votes(successor) && caught_up(successor))
        voter = successor;
  voting = sorted_replicas(std::move(voting));
  if (std::ranges::count_if(voting, there) <= std::ssize(voting) / 2) voting = now.voters;

  std::vector<ReplicaId> learning;
  for (const auto* wanted : {&voters, &learners})
    std::copy_if(wanted->begin(), wanted->end(), std::back_inserter(learning),
                 [&](const auto& r) { return !holds(voting, r); });
  learning = sorted_replicas(std::move(learning));
  if (voting == now.voters && learning == now.learners) return {Kind::kWait};
  return {Kind::kChange, std::move(voting), std::move(learning)};
}

}  // namespace taffrail
