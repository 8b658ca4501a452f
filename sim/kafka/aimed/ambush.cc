#include "sim/kafka/aimed/ambush.h"

#include <algorithm>

#include "storage/store.h"

namespace taffrail::sim {

Ambush::Ambush(Stage& on, Harms& harms, Fault of)
    : stage(on), fault(std::move(of)), harms_(harms), step_began_(on.world.now()) {
  await("the group has a leader", [this] { return take_roles(); }, 6_s);
  then([this] { lay_plan(*this); });
  keep_looking();
}

bool Ambush::take_roles() {
  const std::optional<PartitionKey> named = stage.key_of(fault.amount);
  const std::optional<uint32_t> leads_it = named ? stage.cluster.leader_of(*named) : std::nullopt;
  if (!leads_it) return false;
  key = *named;
  leader = *leads_it;
  const uint32_t count = stage.cluster.broker_count();
  for (uint32_t i = 0; i < count; ++i)
    if (!stage.cluster.serving(i)) return false;
  const Raft& leading = *raft(leader);
  if (!leading.members_settled() ||
      std::ranges::count(leading.progress(), LogIndex{}, &Progress::match) > 0)
    return false;
  const auto first = static_cast<uint32_t>(stage.draws(fault).draw(count, "the first role"));
  for (uint32_t n = 0; n < count; ++n) {
    const uint32_t i = (first + n) % count;
    const RaftGroup* replica = stage.cluster.replica(i, key);
    if (replica != nullptr) stores_.emplace(i, replica->log().store().options());
    if (i != leader) (replica != nullptr ? followers : outsiders).push_back(i);
  }
  return true;
}

void Ambush::await(std::string_view what, std::function<bool()> holds, Duration limit) {
  steps_.push_back({what, std::move(holds), limit});
}

void Ambush::then(std::function<void()> act) {
  await({}, [act = std::move(act)] { return act(), true; });
}

void Ambush::wait(Duration time) {
  await({}, [this, time] { return stage.world.now() >= step_began_ + time; }, time);
}

void Ambush::keep_looking() {
  stage.after(2_ms, [this] {
    advance();
    if (!steps_.empty()) keep_looking();
  });
}

// A link that the next step holds stops this very message.
void Ambush::on_sent(const PartitionKey& of) {
  if (of == key && !steps_.empty()) stage.after({}, [this] { advance(); });
}

void Ambush::advance() {
  if (steps_.empty()) return;
  while (!steps_.empty() && steps_.front().done()) {
    if (!steps_.front().what.empty()) stage.tell(fmt::format("ambush: {}", steps_.front().what));
    steps_.pop_front();
    step_began_ = stage.world.now();
  }
  if (steps_.empty()) return end();
  if (stage.world.now() <= step_began_ + steps_.front().limit) return;
  stage.tell(fmt::format("ambush: given up before {}", steps_.front().what));
  end();
}

void Ambush::end() {
  steps_.clear();
  for (const auto& [link, undo] : std::exchange(mends_, {})) undo();
  for (const uint32_t broker : Brokers(down_)) start(broker);
}

void Ambush::hold(uint32_t from, const Brokers& to) {
  for (const uint32_t other : to) mends_.emplace(std::minmax(from, other), stage.hold(from, other));
}

void Ambush::sever(uint32_t one, const Brokers& others) {
  for (const uint32_t other : others)
    mends_.emplace(std::minmax(one, other), stage.sever(one, other, stage.draws(fault)));
}

void Ambush::mend(uint32_t one, const Brokers& others) {
  for (const uint32_t other : others)
    while (const auto link = mends_.extract(std::minmax(one, other))) link.mapped()();
}

void Ambush::move_to(const Brokers& brokers) {
  stage.nemesis.begin({fault.id, KafkaFault::kMove, stage.world.now(), {}, brokers, fault.amount});
}

void Ambush::cut_power(uint32_t broker) {
  stage.world.power_cut(stage.cluster.broker(broker));
  down_.push_back(broker);
}

void Ambush::start(uint32_t broker) {
  const NodeId node = stage.cluster.broker(broker);
  if (std::erase(down_, broker) > 0 && !stage.world.up(node)) stage.world.restart(node);
}

bool Ambush::harm(uint32_t broker, const std::function<bool(const WalFrame&)>& meant) {
  if (const RaftGroup* replica = stage.cluster.replica(broker, key))
    stores_.insert_or_assign(broker, replica->log().store().options());
  if (!stores_.contains(broker)) return false;
  const auto is_ours = [&](const WalFrame& frame) { return frame.key == key && meant(frame); };
  return harm_at(broker, find_frames(disk(broker), stores_.at(broker), is_ours));
}

bool Ambush::harm_at(uint32_t broker, const std::vector<DamageSite>& sites) {
  if (sites.empty() || !stage.cluster.serving(broker)) return false;
  if (!beyond_promise && !harms_.allows_damage(broker)) return false;
  harms_.note_damage(broker);
  cut_power(broker);
  for (const DamageSite& site : sites)
    damage(disk(broker), site, Aim::How::kFlip, {}, stage.draws(fault));
  stage.tell(fmt::format("broker {}: {} is damaged at {}", broker + 1, sites.front().path,
                         sites.front().position));
  stage.nemesis.took(KafkaFault::kAmbush);
  return true;
}

bool Ambush::lose_entry(uint32_t broker) {
  return durable(broker) >= entry && harm(broker, [this](const WalFrame& frame) {
           return (frame.kind == FrameKind::kEntry || frame.kind == FrameKind::kPlacedEntry) &&
                  frame.meta.index == entry;
         });
}

bool Ambush::put_back(uint32_t broker, std::vector<DiskImage>& copies) {
  return raft(broker) != nullptr && put_back_beside(broker, broker, copies);
}

bool Ambush::put_back_beside(uint32_t absent, uint32_t broker, std::vector<DiskImage>& copies) {
  if (!harms_.allows_damage(absent)) return false;
  harms_.note_damage(broker);
  cut_power(broker);
  for (uint32_t d = 0; d < copies.size(); ++d)
    stage.world.disk(stage.cluster.broker(broker), d).image() = std::move(copies[d]);
  stage.cluster.on_put_back(broker);
  stage.nemesis.took(KafkaFault::kAmbush);
  return true;
}

const Raft* Ambush::raft(uint32_t broker) const {
  const RaftGroup* replica = stage.cluster.replica(broker, key);
  return replica == nullptr ? nullptr : &replica->raft();
}

LogIndex Ambush::last(uint32_t broker) const {
  return raft(broker) == nullptr ? LogIndex{} : raft(broker)->log().last().index;
}

LogIndex Ambush::durable(uint32_t broker) const {
  return raft(broker) == nullptr ? LogIndex{} : raft(broker)->durable();
}

LogIndex Ambush::commit(uint32_t broker) const {
  return raft(broker) == nullptr ? LogIndex{} : raft(broker)->commit();
}

LogIndex Ambush::match(uint32_t broker, uint32_t follower) const {
  if (!leads(broker)) return {};
  for (const Progress& progress : raft(broker)->progress())
    if (progress.replica.node.value == static_cast<int32_t>(follower) + 1) return progress.match;
  return {};
}

bool Ambush::leads(uint32_t broker) const {
  return raft(broker) != nullptr && raft(broker)->role() == Role::kLeader;
}

const Doubt* Ambush::doubt(uint32_t broker) const {
  return raft(broker) != nullptr && raft(broker)->in_doubt() ? &*raft(broker)->doubt() : nullptr;
}

}  // namespace taffrail::sim
