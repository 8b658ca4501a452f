// Which brokers may be harmed now. The promise holds while the harmed replicas form no majority of
// a membership in use. A replica is harmed from the damage until its doubt has ended and its log is
// whole, or from the loss of its disk for as long as a membership names that disk.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

enum class Harm : uint8_t {
  kDamage,   ///< The next start finds it.
  kLasting,  ///< It may be found at any time, so it counts to the end of the run.
  kLoss,     ///< The disks are replaced.
};

/// Whether a group survives that `harmed` of its `voters` are harmed, `lost` of them without their
/// disks. A disk that is lost votes no more, so the others have to be a majority.
constexpr bool survives(size_t voters, size_t harmed, size_t lost) {
  return harmed * 2 <= voters && lost * 2 < voters;
}

class HarmBudget {
 public:
  explicit HarmBudget(SimCluster& cluster) : cluster_(cluster) {}

  /// Notes the memberships of the running replicas, and which replicas have recovered. Call it
  /// often: a broker that is down is judged by the last look.
  void look();
  /// Whether every group survives that all replicas of the broker are harmed as well.
  bool allows(uint32_t broker, Harm harm);
  /// Call just before the broker, which serves, goes down.
  void harmed(uint32_t broker, Harm harm);

 private:
  struct Damage {
    uint64_t incarnation = 0;  ///< The last before the damage.
    bool lasting = false;
    std::set<PartitionKey> recovered;
  };
  void look_at(uint32_t broker, const RaftGroup& replica);
  bool is_harmed(const PartitionKey& key, const ReplicaId& replica) const;
  std::vector<std::vector<ReplicaId>> memberships(const PartitionKey& key,
                                                  const PartitionRecord* assigned);

  SimCluster& cluster_;
  std::map<uint32_t, Damage> damage_;
  std::set<ReplicaId> lost_;
  std::map<PartitionKey, std::map<uint32_t, Configuration>> members_;  ///< As each broker has them.
};

}  // namespace taffrail::sim
