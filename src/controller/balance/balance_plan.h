// The planner chooses where replicas move: to empty a broker, to change a replication factor, and
// to make the cluster even. It also places the voters of group 0. Pure, and the same for the same
// input.
//
// The goals are those of BalanceGoal, in that order. Every step of the search improves one goal and
// harms no earlier one, so the search ends. Its steps are merged into one move for each partition.
// No move counts on space that another frees, so the moves may be made in any order.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "controller/balance/usage.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

enum class BalanceGoal : uint8_t {
  kDecommission,  ///< No replica is on a broker that leaves.
  kFactor,        ///< Each partition has the number of replicas that its topic wants.
  kRacks,         ///< Each partition is spread over the racks, if every broker names one.
  kDisks,         ///< No disk is overfull.
  kReplicas,      ///< The brokers have equal numbers of replicas: of each topic, and then in all.
  kLeaders,       ///< The same holds for preferred leaders.
};
std::string_view name_of(BalanceGoal goal);

/// A compact copy of the brokers and topics.
struct ClusterLayout {
  struct Broker {
    BrokerId id;
    std::optional<std::string> rack;
    bool is_alive = true;
    bool accepts = true;  ///< It may get replicas.
    bool is_leaving = false;
    bool is_pinned = false;  ///< It gives no replica up for the sake of racks.
  };
  struct Topic {
    TopicId id;
    uint32_t first = 0;  ///< Its partitions are [first, end) of `partitions`.
    uint32_t end = 0;
    bool is_urgent = false;  ///< keeps_cluster_state().
  };
  struct Partition {
    uint32_t topic = 0;
    uint32_t first = 0;  ///< Its replicas are [first, end) of `replicas`.
    uint32_t end = 0;
    bool is_moving = false;  ///< It counts where it moves to. Only a decommission redirects it.
    uint32_t wanted = 0;     ///< Its wanted number of replicas, for which `replicas` has space.
  };

  /// The topics that may be balanced. Other topics are left out of the counts too: making up for
  /// them would refill a broker that an operator is emptying.
  static ClusterLayout of(const ClusterImage& image);
  /// All topics, and the states of the brokers. `alive` is sorted.
  static ClusterLayout with_requirements(const ClusterImage& image,
                                         const std::vector<BrokerId>& alive);
  PartitionKey key_of(uint32_t partition) const;

  std::vector<Broker> brokers;
  std::vector<Topic> topics;
  std::vector<Partition> partitions;
  std::vector<uint32_t> replicas;  ///< Indexes of `brokers`.
};

struct PlannedMove {
  PartitionKey key;
  std::vector<BrokerId> from;
  std::vector<BrokerId> to;
  BalanceGoal goal = BalanceGoal::kReplicas;  ///< The first goal that it serves.
  ByteCount size = 0;                         ///< The partition's size when the plan was made.
  bool is_urgent = false;                     ///< It may fill a disk to kFullDiskPercent.
};

struct BalancePlan {
  std::list<PlannedMove> moves;
  /// The brokers that would get more replicas if their disks had space.
  std::set<BrokerId> without_space;
  /// The required moves for which no broker can be found.
  std::map<BalanceGoal, std::vector<PartitionKey>> stuck = {};
};

struct PlanOptions {
  uint32_t disk_percent = 80;
  bool relieves_disks = true;
  /// Called after about a millisecond of work. It may wait, but must not change the arguments.
  std::function<void()> pause = nullptr;
};

/// Plans the first two goals (controller/balance/required_moves.h). The partitions with the fewest
/// live replicas come first, and have the first claim to space.
BalancePlan plan_required_moves(const ClusterLayout& layout, const Usage& usage,
                                const PlanOptions& options = {});

/// Places group 0 as a partition whose replicas are the first `present` of `nodes`. It adds or
/// removes voters until there are `wanted`, or else exchanges at most one for a better spread over
/// racks. Of equal nodes, the earlier one is changed.
std::vector<BrokerId> plan_voters(std::vector<ClusterLayout::Broker> nodes, size_t present,
                                  size_t wanted);

/// Plans the other goals. A disk that `usage` lacks counts as empty, and so does a partition.
/// next_balancing_step() checks both again.
BalancePlan plan_balance(const ClusterLayout& layout, const Usage& usage,
                         const PlanOptions& options = {});

}  // namespace taffrail
