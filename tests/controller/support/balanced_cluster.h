// A cluster of format level 3 for tests of the balancer's pure functions.
#pragma once

#include <string>

#include "controller/balance/balance_step.h"
#include "controller/configs/features.h"
#include "controller/support/small_cluster.h"

namespace taffrail {

struct GrowingCluster : SmallCluster {
  /// Brokers 1 to `count`, in the racks that `racks` names by one letter each, if it is not empty.
  explicit GrowingCluster(int32_t count, std::string_view racks = {}, int16_t level = 3)
      : SmallCluster(0) {
    for (int32_t i = 0; i < count; ++i) join(racks.empty() ? "" : racks.substr(i, 1));
    set_level(level);
  }

  void set_level(int16_t level) {
    EXPECT_TRUE(image.apply(SetFeature{std::string(kFormatVersion), level}, ++last_index));
  }
  void join(std::string_view rack = {}) {
    BrokerRecord record = broker_record(static_cast<int32_t>(alive.size()) + 1);
    if (!rack.empty()) record.rack = rack;
    run(RegisterBrokerCommand{record, kFormatLevelMax});
    alive.push_back(record.replica.node);
  }
  TopicId create(const std::string& name, int32_t partitions, int16_t replicas) {
    return run(CreateTopicsCommand{{{name, partitions, replicas}}}).items.at(0).topic;
  }
  BalancePlan plan(const Usage& usage = {}) const {
    return plan_balance(ClusterLayout::of(image), usage);
  }
  ControllerReply start(const std::list<PlannedMove>& moves) {
    BalanceCommand command{last_index.value, {}};
    for (const PlannedMove& move : moves)
      command.moves.push_back({move.key.topic, move.key.partition, move.to});
    return run(command);
  }
  void finish_moves() {
    for (const RunningMove& move : moves_in_progress(image).of_balancer)
      run(FinishMoveCommand{move.key.topic, move.key.partition,
                            image.find_partition(move.key)->revision});
  }
  /// Returns the number of replicas that were copied.
  size_t carry_out(const std::list<PlannedMove>& moves) {
    size_t copies = 0;
    for (const ItemReply& item : start(moves).items) EXPECT_EQ(item.message, "");
    for (const PlannedMove& move : moves) copies += added_brokers(move.from, move.to).size();
    finish_moves();
    return copies;
  }
};

}  // namespace taffrail
