#include "consensus/driver/heartbeats.h"

#include "consensus/driver/state.h"

namespace taffrail {
namespace {
constexpr uint8_t kHeartbeatType = 0;
constexpr uint8_t kAnswerType = 1;
constexpr size_t kGroupsPerPauseMs = 200;
}  // namespace

const RaftHeartbeats::Answered* RaftHeartbeats::answer_of(const PartitionKey& group,
                                                          const ReplicaId& replica) const {
  const PeerShard place = place_of(group, replica.node);
  const auto answer = answered_.find(place);
  // A new disk does not answer for the disk that it replaced.
  if (answer == answered_.end() || answer->second.by != replica) return nullptr;
  const auto groups_refused = refused_.find(place);
  return groups_refused != refused_.end() && groups_refused->second.contains(group)
             ? nullptr
             : &answer->second;
}

void RaftHeartbeats::wake() {
  due_ = true;
  wake_.notify_all();
}

void RaftHeartbeats::send_early_to_members(const RaftGroupState& g) {
  for (const ReplicaId& member : g.raft.configuration().members())
    if (member != driver_.self) early_.insert(place_of(g.key, member.node));
  wake();
}

void RaftHeartbeats::send_early_to(BrokerId node) {
  for (auto it = senders_.lower_bound({node, ShardId(0)});
       it != senders_.end() && it->first.node == node; ++it)
    early_.insert(it->first);
  wake();
}

void RaftHeartbeats::relist(const PartitionKey& key) {
  changed_.insert(key);
  wake();
}

// The group was refused while it had no replica here. Clear that, or its leader is refused until
// its list changes. A leader of an older term stays refused.
void RaftHeartbeats::on_group_added(const RaftGroupState& g) {
  for (auto& [place, receiver] : receivers_)
    if (const Listing* listing = receiver.find(g.key);
        listing != nullptr && listing->term >= g.raft.term())
      receiver.follow(g.key);
}

void RaftHeartbeats::on_role_changed(const PartitionKey& key, Term term) {
  relist(key);
  answers_came_.notify_all();
  // A leader of an older term may still list this group. Refuse it in our next answer, so that it
  // learns that its term is over.
  for (auto& [place, receiver] : receivers_)
    if (const Listing* listing = receiver.find(key); listing != nullptr && listing->term < term)
      receiver.refuse(key);
}

void RaftHeartbeats::on_link_up(BrokerId node) {
  learn_shape(node, driver_.peers.shape_of(node));
  // Shard 0 sends heartbeats even without shared groups, because a silent node counts as dead.
  if (driver_.runtime.shard() == ShardId(0)) senders_.try_emplace({node, ShardId(0)});
  // The peer may have restarted its heartbeat sequence, so an old response could confirm the wrong
  // heartbeat.
  std::erase_if(answers_due_, [&](const auto& item) { return item.first.node == node; });
  // The peer may have lost our list, so send it in full.
  for (auto it = senders_.lower_bound({node, ShardId(0)});
       it != senders_.end() && it->first.node == node; ++it)
    it->second.on_link_reset();
  send_early_to(node);
}

// Drops the node's lists, or they would count as leader contact when a timer fires. The node sends
// them again when it is back.
void RaftHeartbeats::on_sender_gone(BrokerId node) {
  std::erase_if(receivers_, [&](const auto& item) { return item.first.node == node; });
}

std::vector<BrokerId> RaftHeartbeats::connected_nodes() const {
  std::vector<BrokerId> nodes{driver_.self.node};
  for (const auto& [node, shape] : shapes_)
    if (driver_.peers.connected(node)) nodes.push_back(node);
  return nodes;
}

// Heartbeats arrive per node. A group learns of them only when it would act on their absence.
void RaftHeartbeats::report_contacts(RaftGroupState& g, Instant now) {
  if (g.raft.role() == Role::kLeader) {
    for (const Progress& p : g.raft.progress()) {
      if (const Answered* answer = answer_of(g.key, p.replica))
        g.raft.peer_contact(p.replica, answer->sent);
    }
    return;
  }
  const auto leader = g.raft.leader();
  if (!leader) return find_leader(g, now);
  const auto it = receivers_.find(place_of(g.key, leader->node));
  if (it == receivers_.end()) return;
  const auto at = it->second.heard(g.key, g.raft.term());
  if (!at) return;
  Effects effects;
  g.raft.leader_contact(*leader, g.raft.term(), *at, now, effects);
  driver_.carry_out(g, effects);
}

// An unchanged heartbeat list is not resent, so a replica that gave up on its leader must search
// the stored lists. A node that lists the group still leads it, or learns of a later term.
void RaftHeartbeats::find_leader(RaftGroupState& g, Instant now) {
  for (const ReplicaId& member : g.raft.configuration().members()) {
    const auto it = receivers_.find(place_of(g.key, member.node));
    const Listing* found = it == receivers_.end() ? nullptr : it->second.find(g.key);
    if (found == nullptr) continue;
    const Listing listing = *found;
    const auto at = it->second.heard(g.key, listing.term);
    if (!at || *at + driver_.options.election_timeout_min <= now) continue;
    Effects effects;
    g.raft.leader_contact(listing.leader, listing.term, *at, now, effects);
    driver_.carry_out(g, effects);
    if (!g.quarantine.empty()) return;
  }
}

void RaftHeartbeats::run(Task& task) {
  Instant next = driver_.runtime.now();
  while (!task.cancelled()) {
    const bool relisted = !changed_.empty();
    update_lists();
    if (driver_.runtime.now() >= next) {
      for (auto& [place, sender] : senders_) send_heartbeat(place, sender);
      next = driver_.runtime.now() + driver_.options.heartbeat_interval;
    } else {
      for (const PeerShard& place : early_)
        if (const auto it = senders_.find(place); it != senders_.end())
          send_heartbeat(place, it->second);
    }
    early_.clear();
    due_ = false;
    // Each heartbeat repeats all unconfirmed changes, so a shard of many groups collects them.
    const auto pause =
        Duration::from_ms(static_cast<int64_t>(driver_.groups.size() / kGroupsPerPauseMs));
    if (relisted && pause > Duration{} &&
        !driver_.runtime.sleep_until(task, std::min(next, driver_.runtime.now() + pause)))
      return;
    while (!due_ && driver_.runtime.now() < next) {
      const Result<> waited = wake_.wait(task, next);
      if (!waited && waited.error().code == Errc::kCancelled) return;
    }
  }
}

void RaftHeartbeats::update_lists() {
  for (const PartitionKey& key : changed_) {
    std::set<PeerShard> followers;
    const RaftGroupState* g = driver_.find(key);
    if (g != nullptr && g->quarantine.empty() && g->raft.role() == Role::kLeader)
      for (const ReplicaId& member : g->raft.configuration().members())
        if (member != driver_.self) followers.insert(place_of(key, member.node));
    for (auto& [place, sender] : senders_)
      if (!followers.contains(place) && sender.drop(key)) early_.insert(place);
    for (const PeerShard& place : followers)
      if (senders_[place].lead({key, g->raft.term(), driver_.self})) early_.insert(place);
  }
  changed_.clear();
}

void RaftHeartbeats::send_heartbeat(const PeerShard& place, HeartbeatSender& sender) {
  if (!driver_.peers.connected(place.node)) return;
  const Heartbeat heartbeat = sender.next(driver_.runtime.now(), differences_);
  if (heartbeat.list) driver_.counts.listings += heartbeat.list->size();
  if (const auto& difference = heartbeat.difference) {
    ++driver_.counts.differences;
    driver_.counts.listings += difference->listed.size() + difference->dropped.size();
  }
  ByteWriter body;
  const auto answer = answers_due_.extract(place);
  body.sized(answer.empty() ? std::string_view() : answer.mapped());
  body.bytes(as_bytes(encode_heartbeat(heartbeat)));
  send_body(kHeartbeatType, place, as_text(body.view()));
}

// docs/internals/formats.md, "Heartbeats": which of the two, from shard to shard, and the rest.
void RaftHeartbeats::send_body(uint8_t type, const PeerShard& to, std::string_view body) {
  ByteWriter out;
  out.u8(type);
  out.u16(static_cast<uint16_t>(driver_.runtime.shard().value));
  out.u16(static_cast<uint16_t>(to.shard.value));
  out.bytes(as_bytes(body));
  ++driver_.counts.heartbeats;
  driver_.counts.heartbeat_bytes += out.size();
  driver_.peers.send(to.node, PeerKind::kHeartbeat, {Slice(out.view())});
}

// A node's shard count may change across a restart. Groups then map to other shards of it, so all
// heartbeat state for that node is stale.
void RaftHeartbeats::learn_shape(BrokerId node, NodeShape shape) {
  NodeShape& known = shapes_[node];
  if (known == shape) return;
  known = shape;
  const auto there = [&](const auto& item) { return item.first.node == node; };
  std::erase_if(senders_, there);
  std::erase_if(receivers_, there);
  std::erase_if(answers_due_, there);
  std::erase_if(answered_, there);
  std::erase_if(refused_, there);
  std::erase_if(incarnations_, there);
  if (driver_.runtime.shard() == ShardId(0)) senders_.try_emplace({node, ShardId(0)});
  for (const auto& [key, group] : driver_.groups)
    if (group->raft().role() == Role::kLeader) changed_.insert(key);
  send_early_to(node);
}

RaftHeartbeats::PeerShard RaftHeartbeats::place_of(const PartitionKey& key, BrokerId node) const {
  const auto it = shapes_.find(node);
  return {node, shard_of(key, it == shapes_.end() ? NodeShape() : it->second)};
}

void RaftHeartbeats::on_message(const PeerIdentity& from, const Slice& body) {
  const BrokerId node = from.replica.node;
  const auto dropped = [&](const Error& error) {
    driver_.runtime.log().warn("raft", "a heartbeat from broker {} was dropped: {}", node.value,
                               error.text());
  };
  ByteReader in(body);
  const uint8_t type = in.u8();
  const PeerShard place{node, ShardId(in.u16())};
  in.u16();  // Our shard, already used for routing.
  if (!in.ok() || place.shard.value >= from.shards)
    return dropped({Errc::kCorrupt, "its sending shard is missing or invalid"});
  const ReplicaId speaker = from.replica_on(place.shard);
  driver_.hear(speaker);
  const ByteView with = type == kHeartbeatType ? in.sized() : in.bytes(in.left());
  if (!in.ok()) return dropped({Errc::kCorrupt, "it is truncated"});
  if (!with.empty()) {
    const Result<HeartbeatAnswer> answer = decode_heartbeat_answer(with);
    if (!answer) return dropped(answer.error());
    on_answer(place, speaker, *answer);
  }
  if (type != kHeartbeatType) return;

  const Result<Heartbeat> heartbeat = decode_heartbeat(in.bytes(in.left()));
  if (!heartbeat) return dropped(heartbeat.error());
  // A peer that started again counts its heartbeats from one.
  if (auto& known = incarnations_[place]; known != from.incarnation) {
    known = from.incarnation;
    receivers_.erase(place);
    answers_due_.erase(place);
  }
  HeartbeatReceiver& receiver = receivers_[place];
  const Instant now = driver_.runtime.now();
  // A heartbeat ahead of schedule is a question: answer at once.
  const bool is_early = now - receiver.last() < driver_.options.heartbeat_interval / 2;
  HeartbeatReceiver::Heard heard_now = receiver.on_heartbeat(*heartbeat, now);
  for (const Listing& listing : heard_now.fresh) {
    RaftGroupState* g = driver_.find(listing.group);
    if (g == nullptr || !g->quarantine.empty()) {
      receiver.refuse(listing.group);
      continue;
    }
    Effects effects;
    g->raft.leader_contact(listing.leader, listing.term, now, now, effects);
    driver_.carry_out(*g, effects);
    // The reply with the newer term may be lost, and an answer that does not refuse would confirm a
    // deposed leader.
    if (listing.term < g->raft.term()) receiver.refuse(listing.group);
  }
  if (!heard_now.fresh.empty()) heard_now.answer.refused = receiver.refused();
  if (heartbeat->digest.count == 0 && !heard_now.answer.need_list) return;
  const std::string answer = encode_heartbeat_answer(heard_now.answer);
  // A response that only confirms liveness shares a frame with our next heartbeat.
  const bool is_news = is_early || !heard_now.fresh.empty() || heard_now.answer.need_list ||
                       !heard_now.answer.refused.empty();
  if (is_news || !senders_.contains(place)) {
    answers_due_.erase(place);
    send_body(kAnswerType, place, answer);
  } else {
    answers_due_[place] = answer;
  }
}

void RaftHeartbeats::on_answer(const PeerShard& place, const ReplicaId& by,
                               const HeartbeatAnswer& answer) {
  const auto it = senders_.find(place);
  if (it == senders_.end()) return;
  const auto sent = it->second.on_answer(answer);
  if (!sent) return;
  answered_[place] = {*sent, by, !answer.need_list};
  refused_[place] = {answer.refused.begin(), answer.refused.end()};
  answers_came_.notify_all();
}

}  // namespace taffrail
