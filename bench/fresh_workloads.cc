// Brokers with their default settings, measured from their start without a warm-up.
#include <algorithm>

#include "generator.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

Values lone_run(const Setup& setup, Cluster cluster, int16_t replicas, const Configs& configs,
                double& others) {
  constexpr uint64_t kRequests = 3000;
  Leaders leaders = create_topic(cluster.ports(), cluster.topic(), 1, replicas, configs);
  leaders.port.resize(1);  // The ceiling always reports all its partitions.
  const Requests requests = build_produces(cluster.topic(), 1, 1100, 1024);
  wait_until_idle(setup);
  const Stretch stretch(cluster);
  Outcome out = produce_closed(leaders, requests, 1, 1, kRequests * requests.batch_bytes);
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const auto count = static_cast<double>(out.requests);
  return {{"requests", "k/s", count / out.seconds / 1e3},
          {"p50", "ms", out.latency.quantile(0.5) * 1e3},
          {"p99", "ms", out.latency.quantile(0.99) * 1e3},
          {"CPU per request", "us", cost.cpu / count * 1e6},
          {"flushes per request", "", cost.flushes / count}};
}

/// Both sides acknowledge from memory if `cached` is set. Otherwise both sync first.
Workload lone_workload(int16_t brokers, bool cached) {
  const Configs ours = cached ? Configs{{"write.caching", "true"}} : Configs{};
  const Configs kafkas = cached ? Configs{} : Configs{{"flush.messages", "1"}};
  Workload w;
  w.name = std::string(brokers == 1 ? "" : "repl3-") + (cached ? "lone-cached" : "lone-synced");
  w.what = std::string("one produce of 1 KB at a time, ") +
           (cached ? "with write.caching; Kafka has its defaults"
                   : "synced before the answer; Kafka has flush.messages=1") +
           (brokers == 1 ? "" : "; three brokers, RF 3");
  w.beside_brokers = brokers;
  w.beside_targets = {{"requests", true, cached ? 1.0 : 1.5, cached ? 1.5 : 2.0}};
  w.ours = [=](const Setup& s, double& others) {
    return lone_run(s, Cluster::with_defaults(s, brokers), brokers, ours, others);
  };
  w.beside = [=](const Setup& s, double& others) {
    return lone_run(s, Cluster::beside(s), brokers, kafkas, others);
  };
  w.ceiling = [](const Setup& s, double& others) {
    return lone_run(s, Cluster::ceiling(s), 1, {}, others);
  };
  return w;
}

Workload fresh_latency_workload() {
  constexpr int32_t kPartitions = 4;
  constexpr LatencyPhases kFirstTenSeconds{.warm_up = 0, .measured = 10};
  Workload w;
  w.name = "lat-10k-fresh";
  w.what = "lat-10k in the first ten seconds of a broker on an empty directory";
  w.targets = {{"p99", true, 2, 1.2}};
  w.ours = [=](const Setup& s, double& others) {
    return latency_run(Cluster::taffrail(s, 1), kPartitions, 10'000, 1, others, kFirstTenSeconds);
  };
  w.ceiling = [=](const Setup& s, double& others) {
    return latency_run(Cluster::ceiling(s, {"--partitions=" + std::to_string(kPartitions)}),
                       kPartitions, 10'000, 1, others, kFirstTenSeconds);
  };
  return w;
}

}  // namespace

std::vector<Workload> fresh_workloads() {
  return {lone_workload(1, false), lone_workload(1, true), lone_workload(3, false),
          lone_workload(3, true), fresh_latency_workload()};
}

}  // namespace taffrail::bench
