// The workloads by name; bench/README.md tells what each is.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "record/compression.h"
#include "report.h"
#include "target.h"

namespace taffrail::bench {

/// A ceiling that does more of a broker's work. Its figures get further rows, "name: figure".
struct SecondCeiling {
  std::string name;
  std::vector<std::string> figures;
  std::function<Values(const Setup&, double& others)> run;
};

struct Workload {
  std::string name;
  std::string what;
  std::vector<Target> targets;
  int runs_max = 7;
  /// One run of Taffrail. Raises `others` to the number of cores that other programs were seen to
  /// use.
  std::function<Values(const Setup&, double& others)> ours;
  std::function<Values(const Setup&, double& others)> ceiling =
      nullptr;  ///< None: there is nothing to hold it against.
  /// One run of the brokers that --beside names. None: the workload needs brokers of its own.
  std::function<Values(const Setup&, double& others)> beside = nullptr;
  /// The heading of what `ceiling` measures.
  std::string against = "ceiling";
  /// With --beside, these take the place of `targets`, which are mostly ratios to the ceiling.
  std::vector<Target> beside_targets = {};
  /// The run that warms up the brokers of --beside, and is not counted. None: a run of `beside`.
  std::function<Values(const Setup&, double& others)> warm_up = nullptr;
  int beside_brokers = 0;          ///< The number of brokers that --beside must have; 0: any.
  bool needs_kafka_tools = false;  ///< It runs only with --kafka-libs.
  bool kills_brokers = false;      ///< With --beside it needs --beside-control.
  std::optional<SecondCeiling> second = {};
  bool needs_weed = false;  ///< It starts SeaweedFS.
};

/// Three brokers and a generator on a small machine starve each other now and then. An election
/// under load is a finding, but not what most workloads measure. Those that measure failovers keep
/// the default times.
inline const std::vector<std::string> kSlowElections{"raft.election_min_ms=3000",
                                                     "raft.election_max_ms=5000"};

/// In the order in which `all` runs them.
std::vector<Workload> all_workloads();
// The workloads of one broker (workloads.cc), of several or of many partitions
// (cluster_workloads.cc), and of groups (group_workloads.cc).
std::vector<Workload> broker_workloads();
std::vector<Workload> cluster_workloads();
std::vector<Workload> compaction_workloads();
std::vector<Workload> flow_workloads();
std::vector<Workload> fresh_workloads();
std::vector<Workload> gateway_workloads();
std::vector<Workload> group_workloads();
std::vector<Workload> java_workloads();
std::vector<Workload> mirror_workloads();
std::vector<Workload> queue_workloads();
std::vector<Workload> security_workloads();
std::vector<Workload> tail_workloads();
std::vector<Workload> tier_workloads();
Workload join_workload();
Workload txn_workload();

/// What a load of produces gives, on whichever is under it.
Values produce_run(Cluster cluster, uint32_t batch_bytes, uint32_t record_bytes, uint64_t bytes,
                   int16_t replicas, double& others, int connections = 16,
                   Codec codec = Codec::kNone);
/// Stores so many bytes, and reads them again and again.
Values fetch_run(Cluster cluster, uint64_t stored, double& others);
struct LatencyPhases {  // Seconds.
  double warm_up = 0.5;
  double measured = 1.5;
};
Values latency_run(Cluster cluster, int32_t partitions, double rate, int16_t replicas,
                   double& others, LatencyPhases phases = {});

}  // namespace taffrail::bench
