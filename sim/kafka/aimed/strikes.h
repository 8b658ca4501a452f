// Carries out the faults that look at the cluster before they strike (is_aimed()). A window of one
// round trip is hit by waiting for it, and hardly ever by the clock.
#pragma once

#include <algorithm>
#include <functional>
#include <list>
#include <string>

#include "sim/kafka/aimed/ambush.h"
#include "sim/kafka/aimed/harms.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/aimed/stage.h"

namespace taffrail::sim {

class Strikes {
 public:
  /// Takes SimCluster::on_sent. `topic` is the one whose partitions faults name.
  Strikes(SimCluster& cluster, Nemesis& nemesis, std::string topic);
  ~Strikes();

  /// Told each broker whose disk is harmed.
  std::function<void(uint32_t)> on_damage;

  /// Takes an aimed fault whose time has come.
  void begin(const Fault& fault);
  /// Called just before the cluster heals.
  void heal();
  /// Call many times in a run, outside fibers.
  void look();
  /// Whether an ambush has harmed the only replica of a partition.
  bool beyond_promise() const { return std::ranges::any_of(ambushes_, &Ambush::beyond_promise); }
  std::optional<PartitionKey> key_of(int64_t partition) const { return stage_.key_of(partition); }

 private:
  Stage stage_;
  Harms harms_;
  std::list<Ambush> ambushes_;
  NodeStrikes nodes_;
  const bool has_harms_;
};

}  // namespace taffrail::sim
