#include "sim/kafka/aimed/strikes.h"

#include <algorithm>

#include "sim/kafka/aimed/link_strikes.h"

namespace taffrail::sim {

Strikes::Strikes(SimCluster& cluster, Nemesis& nemesis, std::string topic)
    : stage_(cluster, nemesis, std::move(topic)),
      harms_(stage_, [this](uint32_t broker) { on_damage(broker); }),
      nodes_(stage_),
      has_harms_(std::ranges::count(nemesis.faults(), FaultKind::kHarm, &Fault::kind) > 0) {
  cluster.on_sent = [this](const PartitionKey& key, const RaftSent& sent) {
    harms_.on_sent(key, sent);
    for (Ambush& ambush : ambushes_) ambush.on_sent(key);
    nodes_.on_sent(key, sent);
  };
}

Strikes::~Strikes() {
  stage_.cluster.on_sent = nullptr;
  stage_.world.net().on_the_way = nullptr;
}

void Strikes::begin(const Fault& fault) {
  if (stage_.nemesis.healed()) return;
  switch (fault.kind) {
    case FaultKind::kHarm:
      harms_.add(fault);
      return harms_.look();
    case FaultKind::kAmbush:
      return void(ambushes_.emplace_back(stage_, harms_, fault));
    case FaultKind::kDepose:
      return depose(stage_, fault);
    case FaultKind::kCutController:
      return cut_controller(stage_, fault);
    case FaultKind::kLoseAnswers:
      return lose_answers(stage_, fault);
    case FaultKind::kGarble:
      return garble(stage_, fault);
    case FaultKind::kStop:
      return nodes_.stop(fault);
    case FaultKind::kUnmount:
      return nodes_.unmount(fault);
    case FaultKind::kRestore:
      return nodes_.restore(fault);
    case FaultKind::kCopy:
      return nodes_.copy(fault);
    case FaultKind::kReaddress:
      return nodes_.readdress(fault);
    default:
      CHECK(fault.kind == FaultKind::kHeal || fault.kind == FaultKind::kHealCore,
            "every aimed fault is carried out");
      return nodes_.heal();
  }
}

void Strikes::look() {
  if ((has_harms_ || !ambushes_.empty()) && !stage_.nemesis.healed()) harms_.look();
}

}  // namespace taffrail::sim
