// What aimed faults act through: the cluster that they look at, the links between its brokers, and
// the plain faults of the nemesis. Brokers are numbered from 0.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "sim/faults/nemesis.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/kafka_faults.h"

namespace taffrail::sim {

class Stage {
 public:
  /// `topic` is the one whose partitions faults name.
  Stage(SimCluster& of, Nemesis& with, std::string topic)
      : cluster(of), world(of.world()), nemesis(with), topic_(std::move(topic)) {}

  /// The group that a fault means by `partition`, if it exists.
  std::optional<PartitionKey> key_of(int64_t partition) const;
  Stream& draws(const Fault& fault) { return world.stream(StreamKind::kFault, fault.id); }

  /// Calls `what` after `delay`, unless the cluster has healed by then.
  void after(Duration delay, std::function<void()> what);
  /// Calls `then` once `holds`, or when `limit` has passed, unless the cluster has healed by then.
  void when(std::function<bool()> holds, Duration limit, std::function<void()> then);
  /// Carries out a plain fault on one broker, as a step of `of`.
  void inflict(const Fault& of, FaultKind kind, uint32_t broker, Duration duration);
  /// Writes a line into the time line.
  void tell(std::string line);

  /// Undoes what was done to a link. Only its first call acts.
  using Mend = std::function<void()>;
  /// Bytes from one to the other wait, and arrive as soon as that is mended.
  Mend hold(uint32_t from, uint32_t to);
  /// The connections between the two end, and `from` cannot dial `to`.
  Mend reject(uint32_t from, uint32_t to, Stream& draws);
  /// Neither can dial the other.
  Mend sever(uint32_t a, uint32_t b, Stream& draws);

  SimCluster& cluster;
  World& world;
  Nemesis& nemesis;

 private:
  std::string topic_;
};

/// Up to `most`, and as likely to be within a hundredth or a tenth of it.
Duration drawn_within(Stream& draws, Duration most);

}  // namespace taffrail::sim
