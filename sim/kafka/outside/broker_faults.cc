#include "sim/kafka/outside/broker_faults.h"

#include "base/internal_topics.h"
#include "consensus/driver/driver.h"
#include "controller/controller.h"

namespace taffrail::sim::outside {

// A process that stops itself is started again, as by a service manager.
BrokerFaults::BrokerFaults(Stage& stage, Bridge& bridge) : stage_(stage), bridge_(bridge) {
  stage.world.on_stop([this](NodeId node) {
    const Stop& stop = stage_.world.stops().back();
    stage_.say(fmt::format("{} has stopped: {}", stage_.world.name(node), shown(stop.why, 300)));
    if (SimCluster::left(stop)) return;
    stage_.world.after(1_s, [this, node] {
      if (!stage_.world.up(node) && (node.value >= kBrokers || states_[node.value].downs == 0))
        stage_.world.restart(node);
    });
  });
}

void BrokerFaults::take_down(uint32_t broker, bool loses_power) {
  ++states_[broker].downs;
  stage_.tell('*', node_name(broker), loses_power ? "loses power" : "is killed");
  if (loses_power)
    stage_.world.power_cut(stage_.cluster.broker(broker));
  else
    stage_.world.kill(stage_.cluster.broker(broker));
}

// After a power cut, clients learn only from the new kernel that their connections are gone.
void BrokerFaults::bring_up(uint32_t broker) {
  if (--states_[broker].downs > 0) return;
  bridge_.reset(broker);
  stage_.world.restart(stage_.cluster.broker(broker));
}

void BrokerFaults::set_blocked(uint32_t broker, uint32_t machines, bool is_blocked) {
  const auto change = is_blocked ? &World::block : &World::unblock;
  const NodeId node = stage_.cluster.broker(broker);
  for (uint32_t i = 0; i < machines; ++i) {
    if (NodeId(i) == node) continue;
    (stage_.world.*change)(node, NodeId(i));
    (stage_.world.*change)(NodeId(i), node);
  }
}

void BrokerFaults::strike(Task& task, Effect effect, uint32_t broker, Duration length) {
  State& state = states_[broker];
  if (effect == Effect::kRestart) ++state.heals;
  const auto last = [&, heals = state.heals] {
    stage_.await(task, effect == Effect::kRestart ? 50_ms : length,
                 [&] { return state.heals != heals; });
  };
  if (effect == Effect::kIsolate) {
    stage_.tell('*', node_name(broker), "is cut off from all machines");
    set_blocked(broker, stage_.world.node_count(), true);
    last();
    set_blocked(broker, stage_.world.node_count(), false);
  } else if (effect == Effect::kPause) {
    stage_.tell('*', node_name(broker), "is paused");
    const size_t stall = stage_.oracles.begin_stall();
    ++state.pauses;
    stage_.world.pause(stage_.cluster.broker(broker));
    last();
    if (--state.pauses == 0) stage_.world.resume(stage_.cluster.broker(broker));
    stage_.oracles.end_stall(stall);
  } else {
    take_down(broker, effect == Effect::kPowerCut);
    last();
    bring_up(broker);
  }
}

void BrokerFaults::heal() {
  for (State& state : states_) ++state.heals;
}

std::vector<PartitionKey> BrokerFaults::led_partitions(const Request& request) const {
  std::vector<PartitionKey> keys;
  if (request.aim == Aim::kProduce || request.aim == Aim::kFetch) {
    for (const Piece& piece : request.pieces)
      if (const TopicRecord* topic = stage_.find_topic(piece.at.topic))
        keys.push_back({topic->id, piece.at.partition});
  } else if (const TopicRecord* topic = stage_.find_topic(
                 std::string(request.aim == Aim::kEndTxn ? kTransactionsTopic : kOffsetsTopic))) {
    for (int32_t i = 0; i < std::ssize(topic->partitions); ++i) keys.push_back({topic->id, i});
  }
  std::erase_if(keys, [&](const PartitionKey& key) {
    return key.partition < 0 || stage_.cluster.leader_of(key) != request.broker;
  });
  return keys;
}

size_t BrokerFaults::count_moved(const std::vector<PartitionKey>& keys, uint32_t from) const {
  size_t count = 0;
  for (const PartitionKey& key : keys)
    count += stage_.cluster.leader_of(key).value_or(from) != from;
  return count;
}

bool BrokerFaults::move_leaders(Task& task, const Request& request) {
  const uint32_t from = request.broker;
  const std::vector<PartitionKey> keys = led_partitions(request);
  const auto hand_over = [this, from, keys](Task&, Runtime&) {
    for (const PartitionKey& key : keys)
      if (stage_.cluster.leader_of(key) == from)
        stage_.cluster.replica(from, key)->hand_over([](BrokerId) { return true; },
                                                     Urgency::kForced);
  };
  stage_.await(task, 2_s, [&] {
    if (count_moved(keys, from) == keys.size()) return true;
    if (stage_.cluster.serving(from))
      stage_.world.spawn(stage_.cluster.broker(from), "hand over", hand_over);
    return false;
  });
  return count_moved(keys, from) > 0;
}

void BrokerFaults::lose_leader(Task& task, const Request& request) {
  const uint32_t broker = request.broker;
  const std::vector<PartitionKey> keys = led_partitions(request);
  stage_.tell('*', node_name(broker), "is cut off from its followers");
  set_blocked(broker, kBrokers, true);
  stage_.sleep(task, 100_ms);
  take_down(broker, true);
  // The write is on its disk, and would survive if it came back in time to win the election.
  stage_.await(task, 5_s, [&] { return count_moved(keys, broker) == keys.size(); });
  if (const auto heir = keys.empty() ? std::nullopt : stage_.cluster.leader_of(keys[0]))
    stage_.tell(' ', node_name(*heir), "becomes the leader, without " + request.text());
  stage_.sleep(task, 100_ms);
  set_blocked(broker, kBrokers, false);
  bring_up(broker);
}

}  // namespace taffrail::sim::outside
