// The evidence of a run without faults, in which all audited clients work side by side.
#pragma once

#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/workloads/pipeline.h"

namespace taffrail::sim {

inline Evidence record_run(uint64_t seed) {
  ClusterOptions shape;
  NodeConfig& config = shape.config;
  config.housekeeping_interval = 200_ms;
  config.groups.offsets_partitions = config.transactions.partitions = 1;
  config.groups.initial_rebalance_delay = config.groups.consumer_assignment_interval = {};
  config.groups.session_timeout_min = 500_ms;
  config.groups.consumer_session_timeout = 1_s;
  config.groups.consumer_heartbeat_interval = 200_ms;
  const DrawnOptions options{.operations = 300, .length = 12_s};
  World world(seed);
  SimCluster cluster(world, shape);
  WhiteBox inside(cluster);
  Audit audit(cluster, inside.applied(), {.config = config, .length = options.length});
  const std::unique_ptr<Activity> clients[] = {
      make_drawn_writes(cluster, audit, options), make_pipeline(cluster, audit, options),
      make_drawn_members(cluster, audit, options, kPipelineInput),
      make_drawn_reads(cluster, audit, options)};
  audit.start();
  for (const auto& activity : clients) activity->start();
  world.run_for(options.length);
  (void)audit.finish();
  for (const auto& activity : clients) CHECK(!activity->finish(), "the clients finish");
  (void)audit.judge();
  return audit.evidence();
}

/// The seeds cover both protocols of groups, and compaction with and without deletion.
inline const std::vector<Evidence>& recorded_runs() {
  static const std::vector<Evidence> kRuns = [] {
    std::vector<Evidence> runs;
    for (uint64_t seed = 0; seed < 8; ++seed) runs.push_back(record_run(seed));
    return runs;
  }();
  return kRuns;
}

}  // namespace taffrail::sim
