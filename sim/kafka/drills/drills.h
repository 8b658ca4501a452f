// Operations that make a cluster forget, and loads, which the oracles of a run could not judge.
// Each drill has a small cluster of its own, and its own oracles.
#pragma once

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

enum class Drill : uint8_t {
  kNone,
  /// A restore by the command, under running producers. One node misses it.
  kRestore,
  /// A restore that only unpacks the directories, under running producers.
  kUnpack,
  /// All seeds lose their disks, while a majority keeps running.
  kEmptySeeds,
  /// Two empty machines repeat a restore under the same name, and the third node returns.
  kReusedName,
  /// Consumers catch up over a slow link, beside a client that must not wait (slow_readers.h).
  kSlowReaders,
};

/// `world` must be empty.
std::optional<Violation> run_drill(Drill drill, World& world);

/// Asks the controller once to end the pause of retention, if there is one.
void resume_retention(SimCluster& cluster);

}  // namespace taffrail::sim
