// What a pass of compaction costs one broker, and what it does to the latency of another topic.
#include <fmt/core.h>

#include <algorithm>

#include "generator.h"
#include "keyed_topic.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr const char* kKeyed = "keyed";

Values compaction_run(Cluster cluster, uint64_t records, size_t value_bytes, double& others) {
  constexpr double kRate = 1000;
  constexpr double kMiB = 1 << 20;
  const uint16_t port = create_topic(cluster.ports(), kKeyed, 1, 1).port[0];
  const Leaders beside = create_topic(cluster.ports(), "beside", 4, 1);
  const Requests small = build_produces("beside", 4, 1100, 1024);
  set_config(port, protocol::ConfigResourceType::kBroker, "", "log.cleaner.backoff.ms", "100");
  write_keyed(port, kKeyed, records, value_bytes);
  const auto bytes = static_cast<double>(keyed_replica(port, kKeyed).partition_size);
  cluster.wait_in_segments();

  const Stretch calm(cluster);
  Outcome alone = produce_open(beside, small, 4, kRate, 5);
  const double cpu_per_request = calm.end().brokers / static_cast<double>(alone.requests);
  const double memory_before = cluster.rss();
  double memory = memory_before;
  Latencies meanwhile;
  const Stretch stretch(cluster);
  set_config(port, protocol::ConfigResourceType::kTopic, kKeyed, "cleanup.policy", "compact");
  for (const double until = now() + 900; keyed_replica(port, kKeyed).cleanable_bytes != 0;) {
    if (now() > until) die("the topic was not compacted in time");
    const Outcome some = produce_open(beside, small, 4, kRate, 0.25);
    meanwhile.all.insert(meanwhile.all.end(), some.latency.all.begin(), some.latency.all.end());
    memory = std::max(memory, cluster.rss());
  }
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const double cpu = cost.cpu - cpu_per_request * static_cast<double>(meanwhile.all.size());
  return {{"CPU per GB", "s", cpu / bytes * 1e9},
          {"of one core", "MB/s", bytes / cpu / 1e6},
          {"by the clock", "MB/s", bytes / cost.seconds / 1e6},
          {"what stays", "%",
           static_cast<double>(keyed_replica(port, kKeyed).partition_size) / bytes * 100},
          {"others' p99 before", "ms", alone.latency.quantile(0.99) * 1e3},
          {"others' p99 meanwhile, in times that", "",
           meanwhile.quantile(0.99) / alone.latency.quantile(0.99)},
          {"more memory", "MiB", (memory - memory_before) / kMiB}};
}

Workload compaction_workload(std::string name, std::string what, uint64_t records,
                             size_t value_bytes, std::vector<Target> targets) {
  const auto run = [=](const Setup& setup, double& others) {
    return compaction_run(Cluster::taffrail(setup, 1), records, value_bytes, others);
  };
  return {std::move(name), std::move(what), std::move(targets), 3, run, nullptr};
}

}  // namespace

std::vector<Workload> compaction_workloads() {
  return {
      compaction_workload(
          "compact", "4 GiB of 1 KiB records, a tenth of them live, are compacted", 4 << 20, 1024,
          {{"CPU per GB", false, 5, 2.5}, {"others' p99 meanwhile, in times that", false, 2, 2}}),
      compaction_workload("compact-keys", "ten times as many records and keys, with values of 8 B",
                          40 << 20, 8, {{"more memory", false, 80, 72}})};
}

}  // namespace taffrail::bench
