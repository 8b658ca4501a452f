#include "sim/kafka/aimed/harms.h"

#include <algorithm>

#include "storage/store.h"

namespace taffrail::sim {
namespace {

constexpr Duration kMessageComesWithin = 1500_ms;
// A write that is undone within a second of a crash looks torn, and is not promised to be noticed.
constexpr Duration kRevertedAfter = 2500_ms;

Harm harm_of(const Aim& aim) {
  // A broker that has lost a vote everywhere refuses to start.
  if (aim.in == Aim::In::kDisk || aim.in == Aim::In::kVotes) return Harm::kLoss;
  return aim.in == Aim::In::kAnywhere ? Harm::kLasting : Harm::kDamage;
}

// The other copy holds everything.
bool harms_no_replica(const Aim& aim) { return aim.in == Aim::In::kJournal; }

uint32_t broker_of(const ReplicaId& replica) {
  return static_cast<uint32_t>(replica.node.value) - 1;
}

}  // namespace

void Harms::look() {
  budget_.look();
  for (auto next = waiting_.begin(); !plot_ && next != waiting_.end();)
    next = begin(*next) ? waiting_.erase(next) : next + 1;
}

void Harms::note_damage(uint32_t broker) {
  budget_.harmed(broker, Harm::kDamage);
  on_damage_(broker);
}

SimDisk& Harms::disk_of(uint32_t broker, const PartitionKey& key) const {
  const NodeId node = stage_.cluster.broker(broker);
  return stage_.world.disk(node, directory_of(key, stage_.world.disk_count(node)));
}

bool Harms::may_harm(const Fault& fault, const PartitionKey& key, uint32_t broker) {
  if (!stage_.cluster.serving(broker)) return false;
  const RaftGroup* replica = stage_.cluster.replica(broker, key);
  if (replica == nullptr ||
      (aim_of(fault).in == Aim::In::kSnapshot && !replica->log().snapshot().id()))
    return false;
  return harms_no_replica(aim_of(fault)) || budget_.allows(broker, harm_of(aim_of(fault)));
}

bool Harms::begin(const Fault& fault) {
  const std::optional<PartitionKey> key = stage_.key_of(fault.amount);
  const std::optional<uint32_t> leader = key ? stage_.cluster.leader_of(*key) : std::nullopt;
  if (!leader) return false;
  const Raft& raft = stage_.cluster.replica(*leader, *key)->raft();
  Plot plot{fault,
            *key,
            *leader,
            {},
            raft.term(),
            raft.log().last().index,
            raft.log().configuration_index()};
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i) {
    const bool named = fault.nodes.empty() || std::ranges::count(fault.nodes, i) > 0;
    if (!named || (i == *leader && aim_of(fault).after != Aim::After::kNothing)) continue;
    // The replicas of the next membership may not be there yet.
    if (aim_of(fault).after == Aim::After::kMembership || may_harm(fault, *key, i))
      plot.victims.push_back(i);
  }
  if (plot.victims.empty()) return false;
  prepare(plot_.emplace(std::move(plot)));
  return true;
}

void Harms::prepare(Plot& plot) {
  Stream& draws = stage_.draws(plot.fault);
  const Aim aim = aim_of(plot.fault);
  const uint32_t drawn = plot.victims[draws.draw(plot.victims.size(), "which victim")];
  if (aim.after == Aim::After::kNothing || aim.after == Aim::After::kAck) plot.victims = {drawn};
  if (aim.how == Aim::How::kRevert)
    for (const uint32_t i : plot.victims) plot.past[i] = remember(disk_of(i, plot.key));
  // If all other followers lag, the victim's acknowledgement is the only one.
  const uint64_t lagging = draws.draw(4, "how many of the others lag");
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i) {
    if (i == plot.leader || stage_.cluster.replica(i, plot.key) == nullptr) continue;
    if (aim.after == Aim::After::kVote)
      plot.mends[i] = stage_.sever(plot.leader, i, draws);
    else if (aim.after == Aim::After::kAck && i != drawn && draws.hits(lagging, 2, "this one lags"))
      plot.mends[i] = stage_.hold(plot.leader, i);
  }
  // The leader may then count the victim's acknowledgement before its own sync.
  if (aim.after == Aim::After::kAck && aim.how != Aim::How::kRevert &&
      draws.hits(1, 4, "the leader's disk is behind"))
    stage_.inflict(plot.fault, FaultKind::kStuckSync, plot.leader, drawn_within(draws, 1_s));
  plot.awaits_message = true;
  const Duration limit = aim.after == Aim::After::kNothing ? Duration{} : kMessageComesWithin;
  stage_.after(limit, [this, drawn, number = ++plots_begun_] {
    if (number == plots_begun_ && plot_ && std::exchange(plot_->awaits_message, false))
      aim_at(drawn);
  });
}

bool Harms::is_awaited(const Plot& plot, uint32_t from, const Message& message) const {
  const auto* vote = std::get_if<VoteReply>(&message);
  const auto* ack = std::get_if<AppendReply>(&message);
  switch (aim_of(plot.fault).after) {
    case Aim::After::kVote:
      return vote != nullptr && vote->granted && !vote->pre && vote->term > plot.term;
    case Aim::After::kAck:
      return ack != nullptr && ack->ok && ack->match > plot.end;
    case Aim::After::kMembership: {
      const RaftGroup* replica = stage_.cluster.replica(from, plot.key);
      if (ack == nullptr || !ack->ok || replica == nullptr) return false;
      const LogIndex entry = replica->raft().log().configuration_index();
      return entry > plot.membership && ack->match >= entry &&
             stage_.draws(plot.fault).hits(1, 2, "this step of the change");
    }
    case Aim::After::kNothing:
      break;
  }
  return false;
}

void Harms::on_sent(const PartitionKey& key, const RaftSent& sent) {
  if (!plot_ || !plot_->awaits_message || key != plot_->key) return;
  const uint32_t from = broker_of(sent.from);
  if (std::ranges::count(plot_->victims, from) == 0 || !is_awaited(*plot_, from, sent.message))
    return;
  plot_->awaits_message = false;
  stage_.after(drawn_within(stage_.draws(plot_->fault), 100_ms), [this, from] { aim_at(from); });
}

std::vector<DamageSite> Harms::sites_on(uint32_t victim) {
  const Log& log = stage_.cluster.replica(victim, plot_->key)->log();
  return find_sites(disk_of(victim, plot_->key), log.store().options().directory, log,
                    aim_of(plot_->fault).in, stage_.draws(plot_->fault));
}

void Harms::aim_at(uint32_t victim) {
  const Aim aim = aim_of(plot_->fault);
  if (!may_harm(plot_->fault, plot_->key, victim)) return end();
  const std::vector<DamageSite> sites = sites_on(victim);
  if (sites.empty() && aim.in != Aim::In::kDisk) return end();
  if (aim.how != Aim::How::kRevert || aim.in == Aim::In::kJournal || aim.in == Aim::In::kDisk)
    return strike(victim, sites);
  // The victim runs on by itself, so that nothing newer gets into its log.
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i)
    if (i != victim)
      stage_.after(kRevertedAfter, stage_.sever(victim, i, stage_.draws(plot_->fault)));
  const NodeId node = stage_.cluster.broker(victim);
  stage_.after(kRevertedAfter, [=, this, life = stage_.world.incarnation(node)] {
    if (life != stage_.world.incarnation(node) || !may_harm(plot_->fault, plot_->key, victim))
      return end();
    strike(victim, sites);
  });
}

void Harms::strike(uint32_t victim, const std::vector<DamageSite>& sites) {
  const Fault& fault = plot_->fault;
  Stream& draws = stage_.draws(fault);
  const std::optional<uint32_t> leader = stage_.cluster.leader_of(plot_->key);
  if (!harms_no_replica(aim_of(fault))) budget_.harmed(victim, harm_of(aim_of(fault)));
  on_damage_(victim);
  // A write that a killed process left in the cache could undo the damage later.
  const bool replaced = aim_of(fault).in == Aim::In::kDisk;
  stage_.inflict(fault, replaced ? FaultKind::kWipe : FaultKind::kPowerCut, victim, fault.duration);
  bool felt = replaced;
  for (const DamageSite& site : sites) {
    if (!damage(disk_of(victim, plot_->key), site, aim_of(fault).how, plot_->past[victim], draws))
      continue;
    felt = true;
    stage_.tell(
        fmt::format("broker {}: {} is damaged at {}", victim + 1, site.path, site.position));
  }
  if (felt) stage_.nemesis.took(KafkaFault::kHarm);
  follow_up(victim, leader);
  end();
}

void Harms::follow_up(uint32_t victim, std::optional<uint32_t> leader) {
  const Fault fault = plot_->fault;
  Stream& draws = stage_.draws(fault);
  // A deposed leader reaches the voter first, and the leader that could refill it comes last.
  if (aim_of(fault).after == Aim::After::kVote && plot_->mends.contains(victim))
    plot_->mends[victim]();
  if (aim_of(fault).then == Aim::Then::kPowerFails)
    stage_.inflict(fault, FaultKind::kPowerCutAll, victim,
                   fault.duration + drawn_within(draws, 1_s));
  if (!leader || *leader == victim) return;
  if (aim_of(fault).in != Aim::In::kDisk && draws.hits(2, 3, "the leader does not reach it")) {
    const Duration held = Duration::from_ms(draws.draw_between(100, 1'500, "for how long"));
    stage_.after(fault.duration + held, stage_.sever(victim, *leader, draws));
  }
  const Duration next = fault.duration + drawn_within(draws, 1_s);
  const Duration away = Duration::from_ms(draws.draw_between(50, 2'000, "the leader is away"));
  if (aim_of(fault).then == Aim::Then::kLeaderDies) {
    const FaultKind how =
        draws.hits(1, 2, "by a power cut") ? FaultKind::kPowerCut : FaultKind::kKill;
    stage_.after(next, [=, this] { stage_.inflict(fault, how, *leader, away); });
  } else if (aim_of(fault).then == Aim::Then::kLeaderIsCutOff) {
    stage_.after(next, [=, this] { stage_.inflict(fault, FaultKind::kIsolate, *leader, away); });
  }
}

void Harms::end() {
  Stream& draws = stage_.draws(plot_->fault);
  for (const auto& [broker, mend] : plot_->mends)
    stage_.after(Duration::from_ms(draws.draw_between(1, 1'500, "mended after")), mend);
  plot_.reset();
}

}  // namespace taffrail::sim
