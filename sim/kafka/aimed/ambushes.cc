// The plans of ambushes. Each leads to a state in which one part of the recovery is needed.
#include <algorithm>

#include "node/shard/shard.h"
#include "sim/kafka/aimed/ambush.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "storage/promises.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

bool has_shape(const Ambush& a, size_t followers, size_t outsiders) {
  return a.followers.size() == followers && a.outsiders.size() >= outsiders;
}

void lose_entry_of(Ambush& a, uint32_t victim) {
  a.await("the entry is lost", [&a, victim] { return a.lose_entry(victim); }, 1_s);
}

void commit_without(Ambush& a, const Ambush::Brokers& lagging) {
  a.then([&a, lagging] { a.hold(a.leader, lagging); });
  a.await("an entry is committed that some lack", [&a, lagging] {
    a.entry = {};
    for (const uint32_t broker : lagging) a.entry = std::max(a.entry, a.last(broker) + 1);
    return a.commit(a.leader) >= a.entry;
  });
}

// The two followers are a majority, and neither holds the entry. They have to wait for the leader.
void lay_lone_ack(Ambush& a) {
  if (!has_shape(a, 2, 0)) return;
  const uint32_t victim = a.followers[0];
  commit_without(a, {a.followers[1]});
  lose_entry_of(a, victim);
  a.then([&a, victim] {
    a.sever(a.leader, a.followers);
    a.start(victim);
  });
  if (plan_of(a.fault) == Plan::kLoneAck) return a.wait(3_s);
  // The flag gives up nothing but metadata, so it is harmless while that is whole.
  SimCluster& cluster = a.stage.cluster;
  a.await("the victim's metadata is whole", [&cluster, victim] {
    return cluster.serving(victim) &&
           !cluster.replica(victim, kMetadataPartition)->raft().in_doubt();
  });
  a.then([&cluster, victim] {
    cluster.set_unclean(victim, true);
    cluster.world().restart(cluster.broker(victim));
    cluster.world().after(10_ms, [&cluster, victim] { cluster.set_unclean(victim, false); });
  });
  a.wait(12_s);
}

// The victim polls the new voters only. If they stayed in the leader's term, one of them could
// still complete a majority with the victim's lost acknowledgement.
void lay_departing_leader(Ambush& a) {
  if (!has_shape(a, 2, 2)) return;
  const uint32_t victim = a.followers[0];
  const Ambush::Brokers newcomers{a.outsiders[0], a.outsiders[1]};
  a.move_to({victim, newcomers[0], newcomers[1]});
  a.await("the leader is no voter", [&a] {
    if (!a.leads(a.leader)) return false;
    const Raft& raft = *a.raft(a.leader);
    a.entry = raft.log().configuration_index();
    return !raft.configuration().is_voter(raft.self());
  });
  a.then([&a, newcomers] { a.hold(a.leader, newcomers); });
  a.await("the victim has acknowledged that",
          [&a, victim] { return a.match(a.leader, victim) >= a.entry; });
  lose_entry_of(a, victim);
  a.then([&a, victim] {
    a.hold(a.leader, {victim});
    a.start(victim);
  });
  a.await("the victim's claim has fallen", [&a, victim] {
    const Doubt* doubt = a.doubt(victim);
    return a.raft(victim) != nullptr &&
           (doubt == nullptr || doubt->claim.index <= a.last(a.leader));
  });
  a.then([&a, newcomers] { a.mend(a.leader, newcomers); });
  a.wait(500_ms);
}

// Three of five hold the entry. The leader answers the asker while it is empty, and is refilled by
// the source, which is damaged before it answers. No answer of that round shows the entry.
void lay_relay(Ambush& a) {
  if (!has_shape(a, 4, 0)) return;
  const uint32_t asker = a.followers[0];
  const uint32_t source = a.followers[1];
  const Ambush::Brokers lagging{a.followers[2], a.followers[3]};
  const Ambush::Brokers rest{a.leader, lagging[0], lagging[1]};
  commit_without(a, lagging);
  lose_entry_of(a, a.leader);
  lose_entry_of(a, asker);
  a.then([=, &a] {
    a.sever(a.leader, lagging);
    a.mend(a.leader, lagging);
    a.sever(source, rest);
    a.start(a.leader);
    a.start(asker);
  });
  a.await("the second round begins", [=, &a] {
    return a.doubt(asker) != nullptr && a.doubt(asker)->round == Doubt::Round::kSecond;
  });
  a.then([=, &a] { a.sever(asker, {source}); });
  a.await("only the source is silent",
          [=, &a] { return a.doubt(asker) != nullptr && a.doubt(asker)->silent().size() == 1; });
  a.then([=, &a] {
    a.sever(asker, rest);
    a.mend(source, rest);
  });
  a.await("the old leader is refilled", [&a] { return a.durable(a.leader) >= a.entry; }, 5_s);
  a.await("the source loses the entry", [=, &a] { return a.lose_entry(source); });
  a.then([=, &a] {
    a.sever(source, rest);
    a.mend(asker, {source});
    a.start(source);
  });
  a.wait(2_s);
}

// The leader of two voters loses what it has not synced, and the other one is damaged. That one
// knows of the learner's promotion and claims its end. The learner knows nothing of it.
void lay_furthest_learner(Ambush& a) {
  if (!has_shape(a, 1, 1)) return;
  const uint32_t victim = a.followers[0];
  const uint32_t learner = a.outsiders[0];
  a.move_to({a.leader, victim, learner});
  a.await("the learner is added", [&a] {
    if (!a.leads(a.leader)) return false;
    a.entry = a.raft(a.leader)->log().configuration_index();
    return !a.raft(a.leader)->configuration().learners.empty();
  });
  a.then([=, &a] { a.hold(victim, {a.leader}); });  // This delays the promotion.
  a.await("the leader has synced that", [&a] { return a.durable(a.leader) >= a.entry; });
  a.then([&a] { a.disk(a.leader).stick_syncs(a.stage.world.now() + 3_s); });
  // A power cut may spare the group whose sync is stuck, but not one that waits behind it.
  a.await("the learner is ahead of the leader's disk", [=, &a] {
    return a.match(a.leader, learner) >= a.entry && a.durable(learner) >= a.durable(a.leader) + 2;
  });
  a.then([=, &a] {
    a.entry = a.durable(a.leader) + 1;
    a.hold(a.leader, {learner});
    a.mend(victim, {a.leader});
  });
  a.await("the victim has stored the promotion", [=, &a] {
    return a.raft(victim) != nullptr && a.raft(victim)->configuration().joint() &&
           a.durable(victim) >= a.raft(victim)->log().configuration_index();
  });
  lose_entry_of(a, victim);
  a.then([=, &a] {
    a.cut_power(a.leader);
    a.sever(a.leader, {learner});
    a.disk(a.leader).stick_syncs({});
  });
}

// All voters answer the victim, and two of them do not reach each other, so its vote decides.
void lay_missed_move(Ambush& a) {
  if (!has_shape(a, 2, 1)) return;
  const uint32_t victim = a.followers[0];
  const uint32_t leaver = a.followers[1];
  const uint32_t newcomer = a.outsiders[0];
  a.entry = a.last(a.leader) + 1;
  lose_entry_of(a, victim);
  a.then([=, &a] { a.move_to({a.leader, victim, newcomer}); });
  a.await("the move is finished", [=, &a] { return a.raft(leaver) == nullptr; }, 5_s);
  a.then([=, &a] { a.sever(a.leader, {newcomer}); });
  a.await("the leader has stepped down", [&a] { return !a.stage.cluster.leader_of(a.key); });
  a.then([=, &a] { a.start(victim); });
  a.await("the victim serves",
          [=, &a] { return a.stage.cluster.serving(victim) && a.raft(victim) != nullptr; });
  a.await(
      "a leader is elected",
      [=, &a, due = std::optional<Instant>()]() mutable {
        const Instant now = a.stage.world.now();
        const auto others = [&](const Fault& f) { return f.id != a.fault.id && f.at <= now; };
        if (a.stage.cluster.leader_of(a.key) || a.raft(victim) == nullptr ||
            std::ranges::any_of(a.stage.nemesis.faults(), others))
          return true;
        if (!due) due = now + a.raft(victim)->options().election_timeout_max * 4;
        if (now < *due) return false;
        a.stage.world.fail_run(
            violated("liveness", "all voters of {} answer broker {}, and no leader is elected",
                     a.key.text(), victim + 1));
        return true;
      },
      60_s);
}

// The follower of two has not saved its state as far as the leader's log begins. After a power cut
// it applies nothing until there is a leader, and so has no snapshot to give.
void lay_lost_snapshot(Ambush& a) {
  if (!has_shape(a, 1, 0)) return;
  const uint32_t other = a.followers[0];
  const auto log_of = [&a](uint32_t broker) -> const Log& {
    return a.stage.cluster.replica(broker, a.key)->log();
  };
  a.disk(other).lack_descriptors(a.stage.world.now() + 5_s);
  a.await(
      "only the leader's log start has moved",
      [=, &a] {
        if (!a.leads(a.leader) || a.raft(other) == nullptr) return false;
        const LogIndex prefix = log_of(a.leader).prefix().index;
        return prefix > log_of(other).snapshot().id().value_or(EntryId{}).index;
      },
      5_s);
  a.then([=, &a] {
    a.cut_power(other);
    a.disk(other).lack_descriptors({});
  });
  a.wait(200_ms);  // The new start becomes durable.
  a.await("the snapshot is damaged", [=, &a] {
    if (a.raft(a.leader) == nullptr) return false;
    return a.harm_at(a.leader, find_sites(a.disk(a.leader), {}, log_of(a.leader),
                                          Aim::In::kSnapshot, a.stage.draws(a.fault)));
  });
}

void await_move_to(Ambush& a, const Ambush::Brokers& brokers) {
  a.wait(500_ms);  // A single replica leads before the topic's creator has its answer.
  a.then([&a, brokers] { a.move_to(brokers); });
  a.await(
      "the move is finished",
      [&a, brokers] {
        for (uint32_t i = 0; i < a.stage.cluster.broker_count(); ++i) {
          if (!a.stage.cluster.serving(i)) return false;
          const PartitionRecord* record =
              a.stage.cluster.node(i)->controller()->image().find_partition(a.key);
          if (record == nullptr || record->moving() ||
              (a.raft(i) != nullptr) != (std::ranges::count(brokers, i) > 0))
            return false;
        }
        return true;
      },
      5_s);
}

// The leader has stepped down when the victim returns, and needs its vote.
void lay_lost_arrival(Ambush& a) {
  if (!has_shape(a, 0, 1)) return;
  a.entry = LogIndex(1);
  await_move_to(a, {a.leader, a.outsiders[0]});
  lose_entry_of(a, a.outsiders[0]);
  a.await("the leader has stepped down", [&a] { return !a.leads(a.leader); });
}

// Records may be lost here, but the partition has to get a leader again.
void lay_single_replica(Ambush& a) {
  if (!has_shape(a, 0, 1)) return;
  const uint32_t victim = a.outsiders[0];
  a.entry = LogIndex(1);
  await_move_to(a, {victim});
  a.then([&a] { a.beyond_promise = true; });
  lose_entry_of(a, victim);
  if (plan_of(a.fault) == Plan::kSingleDamaged) return;
  a.then([&a, victim] { a.stage.inflict(a.fault, FaultKind::kWipe, victim, 1_ms); });
}

// Its identity names the founders. If it was the only one, nothing tells it of the other voters.
void lay_lost_shard(Ambush& a) {
  if (a.key != kMetadataPartition) return;
  a.await("the founder is damaged",
          [&a] { return a.harm(0, [](const WalFrame&) { return true; }); });
  a.then([&a] {
    DiskImage& image = a.disk(0).image();
    (void)image.remove(fmt::format("shard-0/{}", kJournaledFile), false);  // files() omits it.
    for (const auto& [path, file] : image.files())
      if (path.starts_with("shard-0/") && image.remove(path, /*directory=*/false))
        (void)image.sync_names(path.substr(0, path.rfind('/')));
  });
}

// Null while the broker has not opened the store that the log belongs to.
Store* store_for(const Ambush& a, uint32_t broker) {
  taffrail::Node* node = a.stage.cluster.node(broker);
  if (node == nullptr) return nullptr;
  for (BrokerShard* shard : node->shards())
    if (shard->runtime().shard() == shard_of(a.key, shard->runtime().shape()))
      return shard->store();
  return nullptr;
}

void lay_lost_deletion(Ambush& a) {
  if (!has_shape(a, 2, 1)) return;
  const uint32_t victim = a.followers[0];
  a.move_to({a.leader, a.followers[1], a.outsiders[0]});
  a.await("the deletion is done and damaged", [=, &a] {
    Store* store = store_for(a, victim);
    return store != nullptr && store->find_log(a.key) == nullptr &&
           a.harm(victim, [](const WalFrame& frame) { return frame.kind == FrameKind::kDelete; });
  });
  a.then([=, &a] { a.start(victim); });
  a.await("the store is open", [=, &a] { return store_for(a, victim) != nullptr; });
  a.then([=, &a] {
    const auto& logs = store_for(a, victim)->recovery().logs;
    if (std::ranges::count(logs, a.key, &LogRecovery::key) > 0)
      a.stage.world.fail_run(violated("I-S18 promises",
                                      "broker {} had deleted its log of {}, and starts with it",
                                      victim + 1, a.key.text()));
  });
}

// The first start after a copy is put back. The victim then starts again from the copy.
enum class Detour : uint8_t {
  kNone,
  kEmptyDisks,
  kSecondUnmounted,
  kOnlySecondIsOld,
  kFirstIsNew,
  kEmptyThenFirstIsNew,
};

Detour draw_detour(Ambush& a, uint32_t victim) {
  const NodeId node = a.stage.cluster.broker(victim);
  World& world = a.stage.world;
  Stream& draws = a.stage.draws(a.fault);
  if (world.disk_count(node) > 1 && &a.disk(victim) == &world.disk(node, 1))
    return static_cast<Detour>(draws.draw(6, "the first start"));
  return draws.hits(1, 3, "the first start") ? Detour::kEmptyDisks : Detour::kNone;
}

// The other follower remembers how far the victim had come, also after a power cut. The manual
// promises that once they have been connected for five seconds.
void lay_put_back(Ambush& a) {
  if (!has_shape(a, 2, 0)) return;
  const uint32_t victim = a.followers[0];
  const uint32_t witness = a.followers[1];
  World& world = a.stage.world;
  const NodeId node = a.stage.cluster.broker(victim);
  const bool has_controllers = a.stage.cluster.controller_count() == 3;
  const Detour detour = draw_detour(a, victim);
  const bool starts_empty = detour == Detour::kEmptyDisks || detour == Detour::kEmptyThenFirstIsNew;
  const auto copy = [=, &a, &world](uint32_t d) {
    return copy_of(world.disk(node, d), a.stage.draws(a.fault));
  };
  const auto first = std::make_shared<std::vector<DiskImage>>();
  const auto later = std::make_shared<std::map<uint32_t, DiskImage>>();
  for (uint32_t d = 0; d < world.disk_count(node); ++d) {
    const bool is_empty = starts_empty || (detour == Detour::kSecondUnmounted && d == 1);
    first->push_back(is_empty || (detour == Detour::kFirstIsNew && d == 0) ? DiskImage() : copy(d));
    if (is_empty || (detour == Detour::kOnlySecondIsOld && d == 1)) later->emplace(d, copy(d));
  }
  if (detour == Detour::kEmptyThenFirstIsNew) later->at(0) = DiskImage();
  // Without two of its controllers, the victim cannot register again.
  if (has_controllers && detour == Detour::kNone)
    a.then([=, &a] {
      for (const uint32_t broker : {0U, 1U, victim}) a.cut_power(broker);
      a.start(victim);
    });
  a.wait(5_s);
  commit_without(a, {witness});
  a.await("the copy is put back", [=, &a] {
    if (detour == Detour::kOnlySecondIsOld) first->front() = copy(0);
    return a.put_back(victim, *first);
  });
  a.then([=, &a] {
    a.sever(a.leader, a.followers);
    if (a.stage.draws(a.fault).hits(1, 2, "the witness restarts")) a.cut_power(witness);
    for (const uint32_t broker : a.followers) a.start(broker);
    if (has_controllers && detour == Detour::kNone)
      for (const uint32_t broker : {0U, 1U}) a.start(broker);
  });
  if (detour != Detour::kNone) {
    a.wait(starts_empty ? 3_s : 1_s);
    a.then([=, &a, &world] {
      a.cut_power(victim);
      for (auto& [d, image] : *later) world.disk(node, d).image() = std::move(image);
      a.stage.cluster.on_put_back(victim);
      a.start(victim);
    });
  }
  a.wait(3_s);
}

// Whether `broker` has stored all that `other` has, in each group that they share.
bool has_caught_up(const Ambush& a, uint32_t broker, uint32_t other) {
  const SimCluster& cluster = a.stage.cluster;
  if (!cluster.serving(broker) || !cluster.serving(other)) return false;
  const auto has_all = [&](const PartitionKey& key) {
    const RaftGroup* theirs = cluster.replica(other, key);
    const RaftGroup* own = cluster.replica(broker, key);
    return own == nullptr || theirs == nullptr ||
           (own->raft().leader() && own->log().last() == theirs->log().last() &&
            own->log().durable_index() >= own->log().last_index());
  };
  for (const auto& [id, topic] : cluster.node(other)->controller()->image().topics())
    for (PartitionKey key{id, 0}; std::cmp_less(key.partition, topic.partitions.size());
         ++key.partition)
      if (!has_all(key)) return false;
  return has_all(kMetadataPartition);
}

// The victim first meets a broker that has the newest metadata, but was down when the copy was
// taken. So only the metadata can tell that the witness has become a voter.
void lay_put_back_alone(Ambush& a) {
  if (!has_shape(a, 2, 0)) return;
  const uint32_t victim = a.followers[0];
  const uint32_t witness = a.followers[1];
  const uint32_t absent = a.leader;
  const NodeId node = a.stage.cluster.broker(victim);
  const auto copies = std::make_shared<std::vector<DiskImage>>();
  Ambush::Brokers later{witness};
  if (a.stage.draws(a.fault).hits(1, 2, "the victim stays")) later.push_back(victim);
  await_move_to(a, {victim});
  a.then([=, &a] { a.cut_power(absent); });
  a.wait(1_s);
  a.then([=, &a] {
    for (uint32_t d = 0; d < a.stage.world.disk_count(node); ++d)
      copies->push_back(copy_of(a.stage.world.disk(node, d), a.stage.draws(a.fault)));
    a.move_to(later);
  });
  a.wait(5_s);
  a.await("the copy is put back", [=, &a] {
    if (!a.stage.cluster.serving(witness) || !a.stage.cluster.serving(victim)) return false;
    const PartitionRecord* record =
        a.stage.cluster.node(witness)->controller()->image().find_partition(a.key);
    return record != nullptr && !record->moving() && a.raft(witness) != nullptr &&
           a.commit(witness) == a.last(witness) && a.put_back_beside(absent, victim, *copies);
  });
  a.then([=, &a] { a.start(absent); });
  a.await(
      "the third broker has caught up", [=, &a] { return has_caught_up(a, absent, witness); }, 5_s);
  a.then([=, &a] {
    a.cut_power(witness);
    a.start(victim);
  });
  a.wait(3_s);
}

// Gives up if another fault begins, and fails the run if `holds` does not within `timeouts`. A
// start also waits two seconds for the seeds that are down, and syncs about thirty times in a row.
void require(Ambush& a, std::string_view what, int timeouts, std::function<bool()> holds) {
  const auto& sync = a.stage.world.knobs().disk.sync;
  const Duration limit = a.raft(a.leader)->options().election_timeout_max * timeouts + 3_s +
                         (sync.base + sync.jitter) * 30;
  const auto check = [=, &a, due = std::optional<Instant>()]() mutable {
    const Instant now = a.stage.world.now();
    const auto others = [&](const Fault& f) { return f.id != a.fault.id && f.at <= now; };
    if (holds() || std::ranges::any_of(a.stage.nemesis.faults(), others)) return true;
    if (!due) due = now + limit;
    if (now < *due) return false;
    a.stage.world.fail_run(
        violated("I-L9 leaders serve",
                 "the controllers have no majority, and after {} ms it is not true of {} that {}",
                 limit.ms(), a.key.text(), what)
            .about(subject::log(a.key.text())));
    return true;
  };
  a.await(what, check, 60_s);
}

// One of three controllers runs. The restarted broker has to vote, and must not stay the leader.
void lay_unregistered(Ambush& a) {
  if (!has_shape(a, 2, 3) || a.stage.cluster.controller_count() != 3) return;
  const uint32_t victim = a.followers[0];
  const uint32_t other = a.followers[1];
  a.wait(300_ms);
  a.then([=, &a] {
    for (const uint32_t broker : {0U, 1U, victim}) a.cut_power(broker);
    a.start(victim);
  });
  require(a, "the restarted replica follows", 2,
          [=, &a] { return a.raft(victim) != nullptr && a.raft(victim)->leader(); });
  commit_without(a, {other});
  a.then([&a] { a.sever(a.leader, a.followers); });
  require(a, "a serving broker leads", 6, [=, &a] { return a.leads(other); });
}

}  // namespace

void lay_plan(Ambush& ambush) {
  switch (plan_of(ambush.fault)) {
    case Plan::kLoneAck:
    case Plan::kUncleanStart:
      return lay_lone_ack(ambush);
    case Plan::kDepartingLeader:
      return lay_departing_leader(ambush);
    case Plan::kRelay:
      return lay_relay(ambush);
    case Plan::kFurthestLearner:
      return lay_furthest_learner(ambush);
    case Plan::kMissedMove:
      return lay_missed_move(ambush);
    case Plan::kLostSnapshot:
      return lay_lost_snapshot(ambush);
    case Plan::kLostArrival:
      return lay_lost_arrival(ambush);
    case Plan::kSingleDamaged:
    case Plan::kSingleReplaced:
      return lay_single_replica(ambush);
    case Plan::kLostShard:
      return lay_lost_shard(ambush);
    case Plan::kLostDeletion:
      return lay_lost_deletion(ambush);
    case Plan::kPutBack:
      return lay_put_back(ambush);
    case Plan::kPutBackAlone:
      return lay_put_back_alone(ambush);
    case Plan::kUnregistered:
      return lay_unregistered(ambush);
  }
}

}  // namespace taffrail::sim
