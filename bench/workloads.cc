#include "workloads.h"

#include <fmt/core.h>

#include <algorithm>

#include "generator.h"

namespace taffrail::bench {
namespace {

constexpr int kPartitions = 16;
constexpr int kConnections = 16;
constexpr int kDepth = 4;
constexpr double kMiB = 1 << 20;
/// Before the clock starts: enough to fill the memory for recent records several times.
constexpr uint64_t kWarmBytes = uint64_t{384} << 20;
/// Only small batches pass through the write-ahead log. This much has its files written once, as
/// the ceiling's file is.
constexpr uint64_t kWarmLogBytes = uint64_t{128} << 20;
/// Warm memory that is free when the clock starts.

/// `bytes` holds for the default of --records.
uint64_t scaled(const Setup& setup, uint64_t bytes) {
  return bytes * static_cast<uint64_t>(setup.records) / static_cast<uint64_t>(Setup().records);
}

Values memory_of(const Cluster& cluster) {
  return {{"memory", "MiB", cluster.rss() / kMiB},
          {"memory at most", "MiB", cluster.rss_peak() / kMiB}};
}

// First into new files, until retention acts. Then for 20 s, into the files that it frees.
Values sustained_run(Cluster cluster, double& others) {
  constexpr uint64_t kKept = uint64_t{2} << 30;
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(), kPartitions, 1,
                                       {{"retention.bytes", std::to_string(kKept / kPartitions)},
                                        {"segment.bytes", std::to_string(kKept / kPartitions / 4)},
                                        {"file.delete.delay.ms", "0"}});
  const Requests requests = build_produces(cluster.topic(), kPartitions, 64 * 1024, 1024);
  const auto produce = [&](uint64_t bytes) {
    return static_cast<double>(
               produce_closed(leaders, requests, kConnections, kDepth, bytes).bytes) /
           1e9;
  };
  Values values;
  const auto measure = [&](const std::string& phase, double seconds) {
    const Stretch stretch(cluster);
    double gb = 0;
    for (const double until = now() + seconds; gb == 0 || now() < until;)
      gb += produce(kKept - kWarmBytes);
    const Stretch::Cost cost = stretch.end();
    others = std::max(others, cost.others);
    values.push_back({phase + ": throughput", "MB/s", gb * 1e3 / cost.seconds});
    values.push_back({phase + ": CPU per GB", "s", cost.cpu / gb});
  };
  produce(kWarmBytes);
  const WarmPages pages(2.2 * kKept);
  measure("new files", 0);
  produce(kKept);
  measure("with retention", 20);
  return values;
}

Workload sustained_workload() {
  return {
      "prod-64k-sustained",
      "prod-64k into new files, then for 20 s while retention keeps 2 GiB",
      {{"with retention: CPU per GB", true, 2.0, 1.4}},
      3,
      [](const Setup& s, double& others) { return sustained_run(Cluster::taffrail(s, 1), others); },
      [](const Setup& s, double& others) { return sustained_run(Cluster::ceiling(s), others); },
      [](const Setup& s, double& others) { return sustained_run(Cluster::beside(s), others); }};
}

// Taffrail beside itself with another setting.
void add_comparisons(std::vector<Workload>& all) {
  const auto tiny = [](int shards, int connections) {
    return [=](const Setup& s, double& others) {
      return produce_run(
          Cluster::taffrail(s, 1, {fmt::format("node.shards={}", shards)}, /*on_all_cores=*/true),
          1100, 1024, uint64_t{192} << 20, 1, others, connections);
    };
  };
  all.push_back({"shards-tiny",
                 "prod-tiny on two shards; each connection writes to one partition",
                 {{"CPU per request", true, 1.4, 1.2}},
                 7,
                 tiny(2, kPartitions),
                 tiny(1, kPartitions),
                 nullptr,
                 "1 shard"});
  all.push_back({"shards-crossing",
                 "prod-tiny on two shards; each connection writes to both in turn",
                 {},
                 7,
                 tiny(2, kPartitions - 1),
                 tiny(1, kPartitions - 1),
                 nullptr,
                 "1 shard"});
  const auto large = [](const std::string& setting) {
    return [=](const Setup& s, double& others) {
      return produce_run(Cluster::taffrail(s, 1, {setting}), 64 * 1024, 1024, uint64_t{1} << 30, 1,
                         others);
    };
  };
  all.push_back({"write-once",
                 "prod-64k with data files, and through the write-ahead log",
                 {},
                 7,
                 large("storage.write_once=true"),
                 large("storage.write_once=false"),
                 nullptr,
                 "twice"});
  const auto fetch = [](const std::string& setting) {
    return [=](const Setup& s, double& others) {
      return fetch_run(Cluster::taffrail(s, 1, {"storage.memory_bytes=8388608", setting}),
                       uint64_t{256} << 20, others);
    };
  };
  all.push_back({"sendfile",
                 "fetch-cached by sendfile, and by reading and writing",
                 {},
                 7,
                 fetch("storage.sendfile=true"),
                 fetch("storage.sendfile=false"),
                 nullptr,
                 "copied"});
}

Values start_run(Cluster cluster) {
  const Leaders leaders =
      create_topic(cluster.ports(), cluster.topic(), cluster.is_ceiling() ? kPartitions : 1, 1);
  const Requests one = build_produces(cluster.topic(), 1, 1024, 100);
  Wire wire(leaders.port[0]);
  if (!wire.exchange(as_bytes(one.frames[0]))) die("the first produce was not answered");
  const double ready = now() - cluster.started();
  sleep_until(now() + 1);
  const double rss = cluster.rss();
  const double cpu = cluster.cpu();
  sleep_until(now() + 1);
  return {{"first answered produce", "ms", ready * 1e3},
          {"idle memory", "MiB", rss / kMiB},
          {"idle CPU", "% of a core", (cluster.cpu() - cpu) * 100}};
}

Workload produce_workload(std::string name, std::string what, uint32_t batch, uint32_t record,
                          uint64_t bytes, Target target, Codec codec = Codec::kNone) {
  Workload w;
  w.name = std::move(name);
  w.what = std::move(what);
  w.targets = {std::move(target)};
  w.ours = [=](const Setup& s, double& others) {
    return produce_run(Cluster::taffrail(s, 1), batch, record, scaled(s, bytes), 1, others,
                       kConnections, codec);
  };
  w.beside = [=](const Setup& s, double& others) {
    return produce_run(Cluster::beside(s), batch, record, scaled(s, bytes), 1, others, kConnections,
                       codec);
  };
  w.ceiling = [=](const Setup& s, double& others) {
    return produce_run(Cluster::ceiling(s), batch, record, scaled(s, bytes), 1, others,
                       kConnections, codec);
  };
  return w;
}

Workload latency_workload(std::string name, int32_t partitions) {
  Workload w;
  w.name = std::move(name);
  w.what = fmt::format(
      "10,000 produces of 1 KB a second over {} partitions, each answered when synced", partitions);
  w.targets = {{"p50", true, 1.5, 1.2}, {"p99", true, 2, 1.2}};
  w.ours = [=](const Setup& s, double& others) {
    return latency_run(Cluster::taffrail(s, 1), partitions, 10'000, 1, others);
  };
  w.beside = [=](const Setup& s, double& others) {
    return latency_run(Cluster::beside(s), partitions, 10'000, 1, others);
  };
  w.ceiling = [=](const Setup& s, double& others) {
    return latency_run(Cluster::ceiling(s, {fmt::format("--partitions={}", partitions)}),
                       partitions, 10'000, 1, others);
  };
  return w;
}

Workload fetch_workload(std::string name, std::string what, uint64_t stored,
                        std::vector<std::string> settings, std::string from) {
  Workload w;
  w.name = std::move(name);
  w.what = std::move(what);
  w.targets = {{"CPU per GB", true, 1.3, 1.1}};
  w.ours = [=](const Setup& s, double& others) {
    return fetch_run(Cluster::taffrail(s, 1, settings), stored, others);
  };
  w.ceiling = [=](const Setup& s, double& others) {
    return fetch_run(Cluster::ceiling(s, {"--mode=crc", "--fetch=" + from}), stored, others);
  };
  w.beside = [=](const Setup& s, double& others) {
    return fetch_run(Cluster::beside(s), stored, others);
  };
  return w;
}

}  // namespace

Values produce_run(Cluster cluster, uint32_t batch_bytes, uint32_t record_bytes, uint64_t bytes,
                   int16_t replicas, double& others, int connections, Codec codec) {
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(), kPartitions, replicas);
  const Requests warm = build_produces(cluster.topic(), kPartitions, 64 * 1024, 1024);
  const Requests requests =
      build_produces(cluster.topic(), kPartitions, batch_bytes, record_bytes, codec);
  if (!cluster.is_ceiling()) produce_closed(leaders, warm, kConnections, kDepth, kWarmBytes);
  produce_closed(leaders, requests, kConnections, kDepth, kWarmLogBytes);
  cluster.wait_in_segments();

  const WarmPages pages(1.1 * replicas * static_cast<double>(bytes));
  const Stretch stretch(cluster);
  Outcome out = produce_closed(leaders, requests, connections, kDepth, bytes);
  const double answered = stretch.brokers_so_far();
  // The measurement runs until the last byte is in a segment.
  cluster.wait_in_segments();
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);

  const double gb = static_cast<double>(out.bytes) / 1e9;
  const auto count = static_cast<double>(out.requests);
  Values values{{"CPU per GB", "s", cost.cpu / gb},
                {"CPU per request", "us", cost.cpu / count * 1e6},
                {"brokers' own CPU per GB", "s", cost.brokers / gb},
                {"of that until the last answer", "s", answered / gb},
                {"throughput to the last answer", "MB/s", gb * 1e3 / out.seconds},
                {"requests", "k/s", count / out.seconds / 1e3},
                {"records", "M/s", count * requests.records / out.seconds / 1e6},
                {"answer p50", "ms", out.latency.quantile(0.5) * 1e3},
                {"answer p99", "ms", out.latency.quantile(0.99) * 1e3},
                {"flushes per MB", "", cost.flushes / gb / 1e3}};
  const Values memory = memory_of(cluster);
  values.insert(values.end(), memory.begin(), memory.end());
  return values;
}

Values fetch_run(Cluster cluster, uint64_t stored, double& others) {
  constexpr int kReaders = 4;
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(),
                                       cluster.is_ceiling() ? kPartitions : kReaders, 1);
  const Leaders read{{leaders.port.begin(), leaders.port.begin() + kReaders}, leaders.brokers, 1};
  const Requests requests = build_produces(cluster.topic(), kReaders, 64 * 1024, 1024);
  produce_closed(read, requests, kReaders, kDepth, stored);
  cluster.wait_in_segments();
  fetch_closed(read, cluster.topic(), kReaders, 1 << 20, stored);

  const Stretch stretch(cluster);
  Outcome out = fetch_closed(read, cluster.topic(), kReaders, 1 << 20, uint64_t{4} << 30);
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const double gb = static_cast<double>(out.bytes) / 1e9;
  Values values{{"CPU per GB", "s", cost.cpu / gb},
                {"throughput", "GB/s", gb / out.seconds},
                {"answer p50", "ms", out.latency.quantile(0.5) * 1e3}};
  const Values memory = memory_of(cluster);
  values.insert(values.end(), memory.begin(), memory.end());
  return values;
}

Values latency_run(Cluster cluster, int32_t partitions, double rate, int16_t replicas,
                   double& others, LatencyPhases phases) {
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(), partitions, replicas);
  const Requests requests = build_produces(cluster.topic(), partitions, 1100, 1024);
  const int connections = std::min(partitions, 16);
  if (phases.warm_up > 0) produce_open(leaders, requests, connections, rate, phases.warm_up);
  const Stretch stretch(cluster);
  Outcome out = produce_open(leaders, requests, connections, rate, phases.measured);
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const auto count = static_cast<double>(out.requests);
  return {{"p50", "ms", out.latency.quantile(0.5) * 1e3},
          {"p99", "ms", out.latency.quantile(0.99) * 1e3},
          {"p99.9", "ms", out.latency.quantile(0.999) * 1e3},
          {"longest", "ms", out.latency.quantile(1) * 1e3},
          {"CPU per request", "us", cost.cpu / count * 1e6},
          {"flushes per request", "", cost.flushes / count}};
}

std::vector<Workload> broker_workloads() {
  std::vector<Workload> all;
  all.push_back(
      produce_workload("prod-64k", "64 KiB batches of 1 KB records, RF 1, synced before the answer",
                       64 * 1024, 1024, uint64_t{1} << 30, {"CPU per GB", true, 2.0, 1.4}));
  all.back().second = {"new files",
                       {"throughput to the last answer", "CPU per GB"},
                       [](const Setup& s, double& others) {
                         return produce_run(Cluster::ceiling(s, {"--new-files", "--direct"}),
                                            64 * 1024, 1024, scaled(s, uint64_t{1} << 30), 1,
                                            others);
                       }};
  all.back().targets.push_back({"new files: throughput to the last answer", true, 0.85, 0.95});
  all.push_back(produce_workload(
      "prod-16k", "16 KiB batches of 100 B records, RF 1, synced before the answer", 16 * 1024, 100,
      uint64_t{1} << 30, {"CPU per GB", true, 1.9, 1.3}));
  all.push_back(
      produce_workload("prod-tiny", "one record of 1 KB a request, RF 1, synced before the answer",
                       1100, 1024, uint64_t{96} << 20, {"CPU per request", true, 1.9, 1.3}));
  // The ceiling unpacks nothing, so this one is judged beside Kafka.
  all.push_back(produce_workload(
      "prod-lz4", "prod-64k with text in LZ4, every record checked; a GB is one as sent", 64 * 1024,
      1024, uint64_t{1} << 30, {"CPU per GB", true, 4.0, 3.0}, Codec::kLz4));
  all.push_back(sustained_workload());
  Workload start;
  start.name = "start-empty";
  start.what = "one broker on an empty directory";
  start.targets = {{"first answered produce", false, 50, 15}, {"idle memory", false, 32, 12}};
  start.ours = [](const Setup& s, double&) { return start_run(Cluster::taffrail(s, 1)); };
  start.ceiling = [](const Setup& s, double&) { return start_run(Cluster::ceiling(s)); };
  all.push_back(std::move(start));
  all.push_back(latency_workload("lat-10k", 4));
  all.push_back(latency_workload("lat-10k-p100", 100));
  all.push_back(fetch_workload("fetch-tail", "1 MiB at a time out of memory, beside writev",
                               uint64_t{128} << 20, {"storage.memory_bytes=268435456"}, "writev"));
  all.push_back(fetch_workload("fetch-cached",
                               "1 MiB at a time out of segments in the page cache, beside sendfile",
                               uint64_t{256} << 20, {"storage.memory_bytes=8388608"}, "sendfile"));
  add_comparisons(all);
  return all;
}

std::vector<Workload> all_workloads() {
  std::vector<Workload> all = broker_workloads();
  for (Workload& w : security_workloads()) all.push_back(std::move(w));
  for (Workload& w : compaction_workloads()) all.push_back(std::move(w));
  for (Workload& w : cluster_workloads()) all.push_back(std::move(w));
  for (Workload& w : fresh_workloads()) all.push_back(std::move(w));
  for (Workload& w : java_workloads()) all.push_back(std::move(w));
  for (Workload& w : tail_workloads()) all.push_back(std::move(w));
  for (Workload& w : flow_workloads()) all.push_back(std::move(w));
  all.push_back(join_workload());
  all.push_back(txn_workload());
  for (Workload& w : group_workloads()) all.push_back(std::move(w));
  for (Workload& w : queue_workloads()) all.push_back(std::move(w));
  for (Workload& w : mirror_workloads()) all.push_back(std::move(w));
  for (Workload& w : tier_workloads()) all.push_back(std::move(w));
  for (Workload& w : gateway_workloads()) all.push_back(std::move(w));
  return all;
}

}  // namespace taffrail::bench
