// What faults do to the brokers. Faults of one broker may overlap.
#pragma once

#include "sim/kafka/outside/bridge.h"

namespace taffrail::sim::outside {

class BrokerFaults {
 public:
  BrokerFaults(Stage& stage, Bridge& bridge);

  /// Carries out a fault that strikes_broker(), and returns when it has ended.
  void strike(Task& task, Effect effect, uint32_t broker, Duration length);
  /// Ends all faults within milliseconds.
  void heal();

  /// The partitions that the request needs and its broker leads. For a coordinator these are all
  /// such partitions of its topic.
  std::vector<PartitionKey> led_partitions(const Request& request) const;
  /// False if no other broker has taken one of them over.
  bool move_leaders(Task& task, const Request& request);
  /// Call it before the write is delivered. Returns when the broker has started again.
  void lose_leader(Task& task, const Request& request);

 private:
  struct State {
    uint32_t downs = 0;  ///< The faults that keep it down.
    uint32_t pauses = 0;
    uint64_t heals = 0;
  };

  void take_down(uint32_t broker, bool loses_power);
  void bring_up(uint32_t broker);
  /// Blocks or unblocks its links with the first `machines` of the world.
  void set_blocked(uint32_t broker, uint32_t machines, bool is_blocked);
  size_t count_moved(const std::vector<PartitionKey>& keys, uint32_t from) const;

  Stage& stage_;
  Bridge& bridge_;
  std::array<State, kBrokers> states_;
};

}  // namespace taffrail::sim::outside
