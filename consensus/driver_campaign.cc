// Elections take turns. When a broker dies, thousands of groups want one at the same moment. Begun
// together, their messages delay each other and the heartbeats past the election timeout. More
// groups then campaign, and the cluster never settles.
#include "consensus/driver_state.h"
#include "consensus/quorum.h"

namespace taffrail {
namespace {

constexpr size_t kCampaignsAtOnce = 256;
// A campaign that has elected nobody by then stops counting.
constexpr Duration kCampaignCountsFor = 200_ms;
constexpr Duration kCampaignLook = 4_ms;

}  // namespace

// A sole voter sends nothing, and a group without a majority must not delay those that can win.
bool DriverState::needs_turn(const RaftGroup::State& g) const {
  const Configuration& members = g.raft.configuration();
  if (g.key == kMetadataPartition || g.raft.in_doubt() || members.voters.size() < 2) return false;
  return quorum_of(members, [this](const ReplicaId& voter) {
    return voter.node == self.node || peers.connected(voter.node);
  });
}

void DriverState::forget_ended_campaigns() {
  const Instant now = runtime.now();
  std::erase_if(campaigns, [&](const auto& campaign) {
    const RaftGroup::State* g = find(campaign.first);
    if (g == nullptr || now - campaign.second >= kCampaignCountsFor) return true;
    if (g->raft.role() == Role::kLeader) return g->opened_term == g->raft.term();
    return g->raft.role() == Role::kFollower;
  });
}

void DriverState::begin_campaign(RaftGroup::State& g, Campaign kind) {
  const Instant now = runtime.now();
  Effects effects;
  kind == Campaign::kFirst ? g.raft.campaign(now, effects) : g.raft.tick(now, effects);
  carry_out(g, effects, nullptr, {});
  if (g.raft.role() != Role::kFollower && needs_turn(g)) campaigns.emplace_back(g.key, now);
}

void DriverState::campaign_in_turn(RaftGroup::State& g, Campaign kind) {
  if (turn_order.empty() && campaigns.size() >= kCampaignsAtOnce) forget_ended_campaigns();
  if (!needs_turn(g) || (turn_order.empty() && campaigns.size() < kCampaignsAtOnce))
    return begin_campaign(g, kind);
  if (!turn_of.try_emplace(g.key, kind).second) return;
  turn_order.push_back(g.key);
  if (std::exchange(turns_running, true)) return;
  runtime.spawn(scope, "raft/turns", [this](Task& task) { run_turns(task); });
}

void DriverState::run_turns(Task& task) {
  while (!turn_order.empty() && runtime.sleep_for(task, kCampaignLook)) {
    forget_ended_campaigns();
    while (!turn_order.empty() && campaigns.size() < kCampaignsAtOnce) {
      const auto turn = turn_of.extract(turn_order.front());
      turn_order.pop_front();
      RaftGroup::State* g = find(turn.key());
      if (g == nullptr || !g->quarantine.empty()) continue;
      // Another replica may have been elected meanwhile. Raft then does nothing.
      tell_contacts(*g, runtime.now());
      begin_campaign(*g, turn.mapped());
    }
  }
  turns_running = false;
}

}  // namespace taffrail
