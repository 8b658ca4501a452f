#include "consensus/driver/relay.h"

#include <utility>

#include "consensus/driver/state.h"

namespace taffrail {
namespace {

constexpr size_t kMebibytesBehindMax = 32;
/// Three quarters of PartitionOptions::uncommitted_max.
constexpr ByteCount kUncommittedBytesMax = 24_MiB;

}  // namespace

bool Relaying::takes(const RaftGroupState& g, const Raft::AppendPlan& plan) const {
  const Raft& raft = g.raft;
  AppendRelay* relay = g.driver.owner.relay;
  if (relay == nullptr || plan.probe || plan.first < first_) return false;
  if (g.opened_term != raft.term() || plan.first <= g.opened_at) return false;
  if (!raft.members_settled() || raft.transferring_to() || !raft.configuration().is_voter(plan.to))
    return false;
  return relay->takes(plan.to.node) && !is_direct(g, kNoBroker) && !is_direct(g, plan.to.node);
}

bool Relaying::is_direct(const RaftGroupState& g, BrokerId node) const {
  const auto until = direct_until_.find(node);
  return until != direct_until_.end() && g.driver.runtime.now() < until->second;
}

void Relaying::report_timeouts(RaftGroupState& g) {
  std::vector<BrokerId> silent;
  const Instant sent_by = g.driver.runtime.now() - g.raft.options().append_timeout;
  for (const Progress& to : g.raft.progress())
    if (!to.in_flight.empty() && to.in_flight[0].is_delayed && to.in_flight[0].sent <= sent_by)
      silent.push_back(to.replica.node);
  if (AppendRelay* relay = g.driver.owner.relay; relay != nullptr && g.raft.role() == Role::kLeader)
    for (const BrokerId node : silent) relay->on_timeout(node);
}

void Relaying::relieve(RaftGroupState& g) {
  if (g.log.uncommitted_bytes() > kUncommittedBytesMax && !g.relaying->is_direct(g, kNoBroker))
    go_direct(g);
}

void Relaying::on_proposed(Term term, std::span<const Entry> entries) {
  // Another leader may have cut the log since the last marks.
  if (std::exchange(term_, term) != term) {
    marks_.clear();
    first_ = entries.front().meta.index;
  }
  for (const Entry& entry : entries)
    for (unmarked_bytes_ += entry.payload.size(); unmarked_bytes_ >= 1_MiB;
         unmarked_bytes_ -= 1_MiB) {
      marks_.push_back(entry.meta.index);
      if (marks_.size() <= kMebibytesBehindMax) continue;
      first_ = marks_.front() + 1;
      marks_.pop_front();
    }
}

// Without this, a relay that loses all requests would leave the replica only the probes' entries.
void Relaying::on_probed(const RaftGroupState& g, BrokerId node) {
  if (const AppendRelay* relay = g.driver.owner.relay)
    direct_until_[node] = g.driver.runtime.now() + relay->direct_time();
}

void Relaying::go_direct(RaftGroupState& g, std::optional<BrokerId> node) {
  if (g.relaying == nullptr || g.raft.role() != Role::kLeader || !g.quarantine.empty()) return;
  g.relaying->on_probed(g, node.value_or(kNoBroker));
  Effects effects;
  g.raft.give_up_delayed(node, effects);
  g.driver.run_effects(g, effects);
}

void RaftGroup::set_relayed(bool is_relayed) {
  RaftGroupState& g = *state_;
  if (is_relayed == (g.relaying != nullptr)) return;
  Relaying::go_direct(g);
  g.relaying = is_relayed ? std::make_unique<Relaying>(g.log.last_index() + 1) : nullptr;
}

void RaftGroup::go_direct() { Relaying::go_direct(*state_); }

void RaftDriver::go_direct(BrokerId node) {
  for (const auto& [key, group] : state_->groups) Relaying::go_direct(*group->state_, node);
}

std::vector<BrokerId> RaftDriver::relayed_nodes() const { return state_->senders.relayed_nodes(); }

bool RaftDriver::take_relayed(Task& task, BrokerId node, ByteCount bytes, const RelaySink& sink) {
  return state_->senders.take_relayed(task, node, bytes, sink);
}

void RaftDriver::on_relayed(const PeerIdentity& from, const Slice& message) {
  if (!state_->stopping) state_->on_raft_message(from, message);
}

bool RaftDriver::is_wal_behind() const { return state_->is_wal_behind(); }

std::map<BrokerId, ByteCount> RaftDriver::sent_bytes() const {
  return state_->senders.sent_bytes();
}

}  // namespace taffrail
