// Carries out a fault of kind kAmbush. Some parts of the rule for damage (consensus/raft/doubt.cc)
// are needed only after five or more events in one order. An ambush is a list of steps that brings
// that order about with held links, power cuts and damage. It stays within the promise unless its
// plan says otherwise, and gives up when the cluster takes another path. The usual oracles judge
// what follows.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "sim/kafka/aimed/harms.h"

namespace taffrail::sim {

class Ambush {
 public:
  using Brokers = std::vector<uint32_t>;

  /// Begins as soon as the group has a leader and all brokers serve.
  Ambush(Stage& on, Harms& harms, Fault of);
  Ambush(const Ambush&) = delete;
  Ambush& operator=(const Ambush&) = delete;

  /// Call for each message of Raft that leaves a replica.
  void on_sent(const PartitionKey& of);

  // A plan lists its steps with these.

  /// Waits for `holds`, and gives up after `limit`. `what` goes into the time line.
  void await(std::string_view what, std::function<bool()> holds, Duration limit = 3_s);
  void then(std::function<void()> act);
  void wait(Duration time);

  // The steps act with these. Whatever they leave held or down is let go when the ambush ends.

  void hold(uint32_t from, const Brokers& to);
  void sever(uint32_t one, const Brokers& others);
  /// Undoes both, in both directions.
  void mend(uint32_t one, const Brokers& others);
  void move_to(const Brokers& brokers);
  void cut_power(uint32_t broker);
  void start(uint32_t broker);
  /// Cuts the power of a serving broker, and flips a bit at each site. False if there is none, or
  /// the promise does not cover that now.
  bool harm_at(uint32_t broker, const std::vector<DamageSite>& sites);
  /// The same for the frames of its replica that are `meant`.
  bool harm(uint32_t broker, const std::function<bool(const WalFrame&)>& meant);
  /// The same for the frames of `entry`.
  bool lose_entry(uint32_t broker);
  /// Cuts the power, and replaces the disks. False if the promise does not cover damage now.
  bool put_back(uint32_t broker, std::vector<DiskImage>& copies);
  /// The same for a plan that knows of another replica with all that `broker` has. The promise
  /// would count the membership that `absent` still remembers, so it is asked about that broker.
  bool put_back_beside(uint32_t absent, uint32_t broker, std::vector<DiskImage>& copies);

  // The steps look with these. A broker without a running replica has an empty log.

  SimDisk& disk(uint32_t broker) const { return harms_.disk_of(broker, key); }
  const Raft* raft(uint32_t broker) const;
  LogIndex last(uint32_t broker) const;
  LogIndex durable(uint32_t broker) const;
  LogIndex commit(uint32_t broker) const;
  /// How far `broker`, if it leads, knows `follower` to have come.
  LogIndex match(uint32_t broker, uint32_t follower) const;
  bool leads(uint32_t broker) const;
  /// Null unless the replica is in doubt.
  const Doubt* doubt(uint32_t broker) const;

  Stage& stage;
  const Fault fault;
  PartitionKey key;
  uint32_t leader = 0;  ///< When it began, as are the next two, which are in a drawn order.
  Brokers followers;
  Brokers outsiders;            ///< The brokers without a replica.
  LogIndex entry;               ///< The entry that the plan is about.
  bool beyond_promise = false;  ///< Set by a plan that is about to lose acknowledged records.

 private:
  struct Step {
    std::string_view what;
    std::function<bool()> done;
    Duration limit;
  };
  bool take_roles();
  void advance();
  void keep_looking();
  void end();

  Harms& harms_;
  std::deque<Step> steps_;
  Instant step_began_;
  std::map<uint32_t, StoreOptions> stores_;  ///< By broker: the store of its replica.
  std::multimap<std::pair<uint32_t, uint32_t>, Stage::Mend> mends_;
  Brokers down_;
};

/// Lists the steps of the ambush's plan; none if the group has not the shape that it needs.
void lay_plan(Ambush& ambush);

}  // namespace taffrail::sim
