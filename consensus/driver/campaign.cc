#include "consensus/driver/campaign.h"

#include "consensus/driver/state.h"
#include "consensus/raft/quorum.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

constexpr size_t kCampaignsAtOnce = 512;
// A campaign that has elected nobody by then stops counting.
constexpr Duration kCampaignCountsFor = 200_ms;
constexpr Duration kCampaignPollInterval = 4_ms;

}  // namespace

// A sole voter sends nothing, and a group without a majority must not delay those that can win.
bool CampaignQueue::needs_turn(const RaftGroupState& g) const {
  const Configuration& members = g.raft.configuration();
  if (g.key == kMetadataPartition || g.raft.in_doubt() || members.voters.size() < 2) return false;
  return quorum_of(members, [this](const ReplicaId& voter) {
    return voter.node == driver_.self.node || driver_.peers.connected(voter.node);
  });
}

void CampaignQueue::forget_ended() {
  const Instant now = driver_.runtime.now();
  std::erase_if(campaigns_, [&](const auto& campaign) {
    const RaftGroupState* g = driver_.find(campaign.first);
    if (g == nullptr || now - campaign.second >= kCampaignCountsFor) return true;
    if (g->raft.role() == Role::kLeader) return g->opened_term == g->raft.term();
    return g->raft.role() == Role::kFollower;
  });
}

void CampaignQueue::begin(RaftGroupState& g, Reason reason) {
  const Instant now = driver_.runtime.now();
  const Instant due = g.raft.campaigns_at();
  Effects effects;
  reason == Reason::kFirst ? g.raft.campaign(now, effects) : g.raft.tick(now, effects);
  if (g.raft.role() == Role::kPreCandidate && g.raft.campaigns_at() != due)
    ++driver_.counts.campaigns;
  driver_.carry_out(g, effects);
  if (g.raft.role() != Role::kFollower && needs_turn(g)) campaigns_.emplace_back(g.key, now);
}

void CampaignQueue::request(RaftGroupState& g, Reason reason) {
  const size_t most = drawn_limit(driver_.runtime, "raft.campaigns", kCampaignsAtOnce, 0);
  if (turn_order_.empty() && campaigns_.size() >= most) forget_ended();
  if (!needs_turn(g) || (turn_order_.empty() && campaigns_.size() < most)) return begin(g, reason);
  if (!turn_of_.try_emplace(g.key, reason).second) return;
  turn_order_.push_back(g.key);
  if (std::exchange(turns_running_, true)) return;
  driver_.runtime.spawn(driver_.scope, "raft/turns", [this](Task& task) { run_turns(task); });
}

void CampaignQueue::run_turns(Task& task) {
  while (!turn_order_.empty() && driver_.runtime.sleep_for(task, kCampaignPollInterval)) {
    forget_ended();
    while (!turn_order_.empty() && campaigns_.size() < kCampaignsAtOnce) {
      const auto turn = turn_of_.extract(turn_order_.front());
      turn_order_.pop_front();
      RaftGroupState* g = driver_.find(turn.key());
      if (g == nullptr || !g->quarantine.empty()) continue;
      // Another replica may have been elected meanwhile. Raft then does nothing.
      driver_.heartbeats.report_contacts(*g, driver_.runtime.now());
      begin(*g, turn.mapped());
    }
  }
  turns_running_ = false;
}

}  // namespace taffrail
