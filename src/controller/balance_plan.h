// The moves that make a cluster even. Pure, and the same for the same input.
//
// The goals are those of BalanceGoal, in that order. Every step of the search improves one goal and
// harms no earlier one, so the search ends. Its steps are merged into one move for each partition.
// No move counts on space that another frees, so the moves may be made in any order.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "controller/cluster_image.h"
#include "controller/usage.h"

namespace taffrail {

enum class BalanceGoal : uint8_t {
  kRacks,     ///< Each partition is spread over the racks, if every broker names one.
  kDisks,     ///< No disk is overfull.
  kReplicas,  ///< The brokers have equal numbers of replicas: of each topic, and then in all.
  kLeaders,   ///< The same holds for preferred leaders.
};
std::string_view name_of(BalanceGoal goal);

/// A compact copy of the brokers and of the topics that may be balanced. Other topics are left out
/// of the counts too: making up for them would refill a broker that an operator is emptying.
struct ClusterLayout {
  struct Broker {
    BrokerId id;
    std::optional<std::string> rack;
  };
  struct Topic {
    TopicId id;
    uint32_t first = 0;  ///< Its partitions are [first, end) of `partitions`.
    uint32_t end = 0;
  };
  struct Partition {
    uint32_t topic = 0;
    uint32_t first = 0;  ///< Its replicas are [first, end) of `replicas`.
    uint32_t end = 0;
    bool is_moving = false;  ///< It counts where it moves to, and gets no further move.
  };

  static ClusterLayout of(const ClusterImage& image);
  PartitionKey key_of(uint32_t partition) const;

  std::vector<Broker> brokers;  ///< Sorted by id.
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
};

struct BalancePlan {
  std::list<PlannedMove> moves;
  /// The brokers that would get more replicas if their disks had space.
  std::set<BrokerId> without_space;
};

struct PlanOptions {
  uint32_t disk_percent = 80;
  bool relieves_disks = true;
  /// Called after about a millisecond of work. It may wait, but must not change the arguments.
  std::function<void()> pause = nullptr;
};

/// A disk that `usage` lacks counts as empty, and so does a partition. next_balancing_step() checks
/// both again.
BalancePlan plan_balance(const ClusterLayout& layout, const Usage& usage,
                         const PlanOptions& options = {});

}  // namespace taffrail
