#include "sim/kafka/aimed/link_strikes.h"

#include <algorithm>

#include "base/check.h"
#include "node/exchange/peer_options.h"
#include "node/shard/shard.h"
#include "partition/partition.h"
#include "partition/queues/queues.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {
namespace {

// Another leader has committed by now, so no quorum follows this one any more.
void ask_deposed_leader(Stage& stage, uint32_t broker, const PartitionKey& key, Term term) {
  if (!stage.cluster.serving(broker)) return;
  for (BrokerShard* shard : stage.cluster.node(broker)->shards())
    shard->run("aimed/confirm", [&world = stage.world, shard, broker, key, term](Task& task) {
      Partition* partition = shard->find_partition(key);
      if (partition == nullptr || !partition->is_leader() || partition->epoch() != term) return;
      if (!partition->confirm_leads(task, shard->runtime().now() + 2_s))
        world.fail_run(violated("I-R13 linearizable reads",
                                "broker {} is confirmed as the leader of {} in term {}, after a "
                                "later leader has committed",
                                broker + 1, key.text(), term.value));
    });
}

// With how=stall, the messages that are on their way arrive when the link is mended.
Stage::Mend cut_link(Stage& stage, const Fault& fault, uint32_t from, uint32_t to) {
  return fault.words[0] == 0 ? stage.reject(from, to, stage.draws(fault)) : stage.hold(from, to);
}

// Asks the present leader to hand the group over, until a broker that is `fit` leads.
void move_leadership(Stage& stage, const PartitionKey& key, std::function<bool(uint32_t)> fit,
                     int attempts, std::function<void()> then) {
  const auto has_moved = [&stage, key, fit] {
    const std::optional<uint32_t> leader = stage.cluster.leader_of(key);
    return leader && fit(*leader);
  };
  if (has_moved()) return then();
  if (attempts == 0) return;
  ask_to_hand_over(stage.cluster, key, fit);
  stage.when(has_moved, 200_ms,
             [=, &stage] { move_leadership(stage, key, fit, attempts - 1, then); });
}

// Queue::configs, as the partition's leader has applied it.
std::optional<uint64_t> configs_of_steady_queue(Stage& stage, const PartitionKey& key) {
  const std::optional<uint32_t> leader = stage.cluster.leader_of(key);
  const Partition* partition = leader ? stage.cluster.node(*leader)->find_partition(key) : nullptr;
  const queue::Queue* queue = partition ? partition->queues().table().find(kSteadyGroup) : nullptr;
  return queue ? std::optional(queue->configs) : std::nullopt;
}

// The values of most records are padded with one letter. Elsewhere, damage often comes in a burst.
// Greetings are few, so they are struck more often, near the words that announce their checksum.
std::vector<size_t> places_to_garble(std::string_view bytes, bool anywhere, Stream& draws) {
  constexpr std::string_view kPadding = "xxxxxxxxxxxxxxxx";
  const size_t sums = bytes.find("sums=");
  const bool is_greeting = sums != std::string_view::npos;
  if (!draws.hits(1, anywhere && !is_greeting ? 30 : 3, "this segment is garbled")) return {};
  size_t place = draws.draw(bytes.size(), "which byte");
  if (!anywhere) {
    place = bytes.find(kPadding, place);
    if (place == std::string_view::npos) place = bytes.find(kPadding);
    if (place == std::string_view::npos) return {};
    return {place + kPadding.size() / 2};
  }
  if (is_greeting && draws.hits(1, 2, "near the checksum"))
    place = std::min(sums + place % 8, bytes.size() - 1);
  const size_t second = place + draws.draw(16, "length of the burst");
  if (second == place || second >= bytes.size()) return {place};
  return {place, second};
}

}  // namespace

void ask_to_hand_over(SimCluster& cluster, const PartitionKey& key,
                      const std::function<bool(uint32_t)>& fit) {
  if (const std::optional<uint32_t> leader = cluster.leader_of(key))
    for (BrokerShard* shard : cluster.node(*leader)->shards())
      shard->run("aimed/lend", [shard, key, fit](Task&) {
        RaftGroup* group = shard->driver() != nullptr ? shard->driver()->find(key) : nullptr;
        if (group != nullptr && group->role() == Role::kLeader)
          (void)group->hand_over(
              [&](BrokerId id) { return fit(static_cast<uint32_t>(id.value) - 1); },
              Urgency::kForced);
      });
}

void depose(Stage& stage, const Fault& fault) {
  const std::optional<PartitionKey> key = stage.key_of(fault.amount);
  const std::optional<uint32_t> old = key ? stage.cluster.leader_of(*key) : std::nullopt;
  if (!old) return;
  Stream& draws = stage.draws(fault);
  const Term term = stage.cluster.replica(*old, *key)->term();
  std::map<uint32_t, std::pair<Stage::Mend, Stage::Mend>> links;  // From the old leader, and back.
  for (uint32_t i = 0; i < stage.cluster.broker_count(); ++i) {
    if (i == *old) continue;
    links[i].first = cut_link(stage, fault, *old, i);
    links[i].second = cut_link(stage, fault, i, *old);
    stage.after(fault.duration, links[i].first);
    stage.after(fault.duration, links[i].second);
  }
  const auto succeeded = [&stage, key, term] {
    const std::optional<uint32_t> leader = stage.cluster.leader_of(*key);
    const RaftGroup* group = leader ? stage.cluster.replica(*leader, *key) : nullptr;
    return group != nullptr && group->term() > term && group->commit_is_current();
  };
  stage.when(succeeded, fault.duration, [=, &stage, &draws] {
    if (!succeeded()) return;
    stage.nemesis.took(KafkaFault::kDepose);
    ask_deposed_leader(stage, *old, *key, term);
    // The followers hear the old leader before they can answer it.
    for (const auto& [i, link] : links) {
      if (i == stage.cluster.leader_of(*key)) continue;
      link.first();
      stage.after(drawn_within(draws, 500_ms), link.second);
    }
  });
}

// The lender keeps running, so it leads again with whatever it remembers of its last turn.
void lend(Stage& stage, const Fault& fault) {
  constexpr int kAttempts = 15;
  const std::optional<PartitionKey> key = stage.key_of(fault.amount);
  const std::optional<uint32_t> lender = key ? stage.cluster.leader_of(*key) : std::nullopt;
  if (!lender) return;
  const auto give_back = [=, &stage] {
    move_leadership(
        stage, *key, [=](uint32_t broker) { return broker == *lender; }, kAttempts,
        [&stage] { stage.nemesis.took(KafkaFault::kLend); });
  };
  move_leadership(
      stage, *key, [=](uint32_t broker) { return broker != *lender; }, kAttempts,
      [=, &stage] { stage.after(fault.duration, give_back); });
}

void cut_controller(Stage& stage, const Fault& fault) {
  const std::optional<uint32_t> controller = stage.cluster.leader_of(kMetadataPartition);
  if (!controller) return;
  std::vector<uint32_t> leaders;  // Each as often as it leads a partition.
  for (uint32_t i = 0; i < stage.cluster.broker_count(); ++i)
    if (i != *controller && stage.cluster.serving(i))
      for (const Partition* partition : stage.cluster.node(i)->partitions())
        if (partition->is_leader()) leaders.push_back(i);
  if (leaders.empty()) return;
  Stream& draws = stage.draws(fault);
  const uint32_t other = leaders[draws.draw(leaders.size(), "which leader")];
  stage.nemesis.took(fault.kind);
  stage.after(fault.duration, cut_link(stage, fault, *controller, other));
  stage.after(fault.duration, cut_link(stage, fault, other, *controller));
}

void lose_answers(Stage& stage, const Fault& fault) {
  const std::optional<uint32_t> controller = stage.cluster.leader_of(kMetadataPartition);
  const uint32_t asker = fault.nodes[0];
  if (!controller || *controller == asker) return;
  stage.nemesis.took(fault.kind);
  stage.after(fault.duration, [=, &stage, let_go = stage.hold(*controller, asker)] {
    stage.sever(*controller, asker, stage.draws(fault))();
    let_go();
  });
}

// The follower must still hear the partition's leader, so that cannot be the leader of group 0.
void stale_leader(Stage& stage, const Fault& fault) {
  constexpr int kAttempts = 3;
  const std::optional<PartitionKey> key = stage.key_of(fault.amount);
  const std::optional<uint32_t> controller = stage.cluster.leader_of(kMetadataPartition);
  if (!key || !controller) return;
  const auto is_apart = [=](uint32_t broker) { return broker != *controller; };
  move_leadership(stage, *key, is_apart, kAttempts, [=, &stage] {
    std::vector<uint32_t> followers;
    for (uint32_t i = 0; i < stage.cluster.broker_count(); ++i)
      if (is_apart(i) && i != stage.cluster.leader_of(*key) && stage.cluster.replica(i, *key))
        followers.push_back(i);
    if (followers.empty()) return;
    const uint32_t heir = followers[stage.draws(fault).draw(followers.size(), "which follower")];
    stage.after(fault.duration, stage.hold(*controller, heir));
    const auto has_changed = [=, &stage, before = configs_of_steady_queue(stage, *key)] {
      const std::optional<uint64_t> now = configs_of_steady_queue(stage, *key);
      return before && now && now != before;
    };
    stage.when(has_changed, fault.duration * 3 / 4, [=, &stage] {
      if (!has_changed()) return;
      move_leadership(
          stage, *key, [=](uint32_t broker) { return broker == heir; }, kAttempts,
          [&stage] { stage.nemesis.took(KafkaFault::kStaleLeader); });
    });
  });
}

void break_lane(Stage& stage, const Fault& fault) {
  SimNet& net = stage.world.net();
  const NodeId from = stage.cluster.broker(fault.nodes[0]);
  const NodeId to = stage.cluster.broker(fault.nodes[1]);
  const std::vector<SimNet::Dialler> all = net.diallers();
  const auto found = std::ranges::find_if(all, [&](const SimNet::Dialler& one) {
    return one.from == from.value && one.to == to.value && (one.shard == 0) == (fault.amount == 1);
  });
  if (found == all.end()) return;
  const SimNet::Dialler dialler = *found;
  const auto how = LaneBreak{fault.words[0]};
  constexpr std::string_view kEffects[] = {"a reset", "a refused", "a stalled", "a dead"};
  note_link(stage.world, from, to,
            fmt::format("has {} connection from its shard {} to", kEffects[fault.words[0]],
                        dialler.shard));
  stage.nemesis.took(fault.kind);
  if (how == LaneBreak::kBlackHole) return void(net.black_hole(dialler));
  if (how == LaneBreak::kStall) {
    net.hold(dialler);
    return stage.after(fault.duration, [&net, dialler] { net.release(dialler); });
  }
  net.reset_connections(dialler, stage.draws(fault));
  if (how == LaneBreak::kReset) return;
  net.reject(dialler);
  stage.after(fault.duration, [&net, dialler] { net.admit(dialler); });
}

void garble(Stage& stage, const Fault& fault) {
  const uint32_t receiver = stage.cluster.broker(fault.nodes[0]).value;
  const uint32_t last_broker = stage.cluster.broker(stage.cluster.broker_count() - 1).value;
  const Instant end = stage.world.now() + fault.duration;
  stage.world.net().on_the_way = [=, &stage](uint32_t from, uint32_t to, Slice& bytes) {
    if (to != receiver || from > last_broker || stage.world.now() >= end || stage.nemesis.healed())
      return;
    // A broker that plays an earlier release has no checksums outside records.
    const auto has_sums = [&](uint32_t machine) {
      taffrail::Node* node = stage.cluster.node(machine - stage.cluster.broker(0).value);
      return node != nullptr && peer_options(node->context().config()).sums;
    };
    if (fault.amount != 0 && !(has_sums(from) && has_sums(to))) return;
    Stream& draws = stage.draws(fault);
    const std::vector<size_t> places =
        places_to_garble(as_text(bytes.view()), fault.amount != 0, draws);
    if (places.empty()) return;
    bytes = Slice(bytes.view());  // The sender's log shares the original.
    CHECK(places.back() < bytes.size(), "a bit is flipped within its segment");
    for (const size_t place : places)
      bytes.mutable_view()[place] ^= static_cast<uint8_t>(1U << draws.draw(8, "which bit"));
    note_link(stage.world, NodeId(to), NodeId(from), "gets a flipped bit in a message from");
    stage.nemesis.took(fault.kind);
  };
}

}  // namespace taffrail::sim
