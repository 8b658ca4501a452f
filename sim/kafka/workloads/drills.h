// Operations that make a cluster forget, which the oracles of a run could not judge. Each drill has
// a small cluster of its own, and its own oracles.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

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
};

/// Runs in a world of its own.
std::optional<Violation> run_drill(Drill drill, uint64_t seed);

/// Asks the controller once to end the pause of retention, if there is one.
void resume_retention(SimCluster& cluster);

/// The operator of every run: resumes retention whenever a recovery has paused it, and runs `drill`
/// when the run is judged.
std::unique_ptr<Activity> make_rewind_operator(SimCluster& cluster, Drill drill);

}  // namespace taffrail::sim
