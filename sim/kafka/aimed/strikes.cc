#include "sim/kafka/aimed/strikes.h"

#include <algorithm>

#include "sim/kafka/aimed/link_strikes.h"

namespace taffrail::sim {

Strikes::Strikes(SimCluster& cluster, Nemesis& nemesis, std::string topic)
    : stage_(cluster, nemesis, std::move(topic)),
      harms_(stage_, [this](uint32_t broker) { on_damage(broker); }),
      nodes_(stage_),
      has_harms_(std::ranges::count(nemesis.faults(), KafkaFault::kHarm, &Fault::kind) > 0) {
  cluster.on_sent = [this](const PartitionKey& key, const RaftSent& sent) {
    harms_.on_sent(key, sent);
    for (Ambush& ambush : ambushes_) ambush.on_sent(key);
    nodes_.on_sent(key, sent);
  };
}

Strikes::~Strikes() {
  stage_.cluster.on_sent = nullptr;
  stage_.world.on_turn = nullptr;
  stage_.world.net().on_the_way = nullptr;
}

void Strikes::begin(const Fault& fault) {
  if (stage_.nemesis.healed()) return;
  const FaultKind kind = fault.kind;
  if (kind == KafkaFault::kHarm) {
    harms_.add(fault);
    return harms_.look();
  }
  if (kind == KafkaFault::kAmbush) return void(ambushes_.emplace_back(stage_, harms_, fault));
  if (kind == KafkaFault::kDepose) return depose(stage_, fault);
  if (kind == KafkaFault::kLend) return lend(stage_, fault);
  if (kind == KafkaFault::kCutController) return cut_controller(stage_, fault);
  if (kind == KafkaFault::kLoseAnswers) return lose_answers(stage_, fault);
  if (kind == KafkaFault::kStaleLeader) return stale_leader(stage_, fault);
  if (kind == KafkaFault::kGarble) return garble(stage_, fault);
  if (kind == KafkaFault::kBreakLane) return break_lane(stage_, fault);
  if (kind == KafkaFault::kStutter) {
    stage_.nemesis.took(kind);
    return stutter(stage_.world, stage_.nemesis, fault,
                   stage_.cluster.broker(stage_.cluster.broker_count() - 1));
  }
  if (kind == KafkaFault::kStop) return nodes_.stop(fault);
  if (kind == KafkaFault::kUnmount) return nodes_.unmount(fault);
  if (kind == KafkaFault::kRestore) return nodes_.restore(fault);
  if (kind == KafkaFault::kCopy) return nodes_.copy(fault);
  CHECK(kind == KafkaFault::kReaddress, "every aimed fault is carried out");
  nodes_.readdress(fault);
}

void Strikes::heal() {
  if (!stage_.nemesis.healed()) nodes_.heal();
}

void Strikes::look() {
  if ((has_harms_ || !ambushes_.empty()) && !stage_.nemesis.healed()) harms_.look();
}

}  // namespace taffrail::sim
