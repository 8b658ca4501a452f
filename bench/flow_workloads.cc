// The cost and the latency of a cluster at a fixed rate, with consumers that keep fetch sessions as
// Kafka's own do.
#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <thread>

#include "generator.h"
#include "protocol/messages/fetch.h"
#include "record/batch.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr uint32_t kFlowRecordBytes = 1024;
constexpr uint32_t kFlowBatchBytes = 16 * 1024;
constexpr int kFlowConnections = 12;
constexpr double kFlowLeadIn = 1;
constexpr double kFlowSeconds = 4;

struct Flow {
  int brokers = 3;
  int32_t partitions = 12;
  double bytes_per_second = 5e6;
  bool has_tls = false;
  bool is_from_memory = false;
};

struct Arrival {
  int64_t batch;  ///< In the order of sending.
  double at;
};

/// Reads the partitions that the broker at `port` leads, until it has `batches` of each.
std::vector<Arrival> consume(const Leaders& leaders, uint16_t port, const std::string& topic,
                             int64_t batches, uint32_t records) {
  const auto partitions = std::ssize(leaders.port);
  protocol::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1, .max_bytes = 50 << 20};
  request.session_epoch = 0;
  request.topics.push_back({.topic = topic});
  const auto ask = [&](int32_t partition, Offset from) {
    if (request.topics.empty()) request.topics.push_back({.topic = topic});
    request.topics[0].partitions.push_back(
        {.partition = partition, .fetch_offset = from, .partition_max_bytes = 1 << 20});
  };
  for (int32_t p = 0; p < partitions; ++p)
    if (leaders.port[static_cast<size_t>(p)] == port) ask(p, Offset(0));
  const int64_t wanted = batches * std::ssize(request.topics[0].partitions);
  std::vector<Arrival> arrivals;
  Wire wire(port);
  for (double served_at = now(); std::ssize(arrivals) < wanted; ++request.session_epoch) {
    const auto answer = wire.ask(request, 11);
    if (!answer || answer->session_id == 0) die("a broker keeps no fetch session");
    if (now() > served_at + 30) die("a broker does not deliver");
    const double at = now();
    request.session_id = answer->session_id;
    request.topics.clear();
    for (const auto& one : answer->responses)
      for (const auto& partition : one.partitions) {
        if (partition.error_code != protocol::ErrorCode::kNone) die("a fetch was refused");
        Offset next = kNoOffset;
        for (Slice rest = partition.records.flat(); const auto batch = BatchView::parse(rest);
             rest = rest.sub(batch->size_bytes(), rest.size() - batch->size_bytes())) {
          arrivals.push_back(
              {batch->base_offset().value / records * partitions + partition.partition_index, at});
          next = batch->next_offset();
          served_at = at;
        }
        if (next != kNoOffset) ask(partition.partition_index, next);
      }
  }
  return arrivals;
}

Values run_flow(const Cluster& cluster, const Flow& flow, double& others) {
  const Unpinned unpinned;
  Configs configs{{"min.insync.replicas", std::to_string(flow.brokers / 2 + 1)}};
  if (flow.is_from_memory && !cluster.is_beside())
    for (const char* name : {"write.caching", "taffrail.deliver.cached"}) configs[name] = "true";
  const Leaders leaders = create_topic(cluster.ports(), cluster.topic(), flow.partitions,
                                       static_cast<int16_t>(flow.brokers), configs);
  const Requests requests =
      build_produces(cluster.topic(), flow.partitions, kFlowBatchBytes, kFlowRecordBytes);
  const double rate = flow.bytes_per_second / requests.batch_bytes;
  const auto rounds =
      static_cast<int64_t>(rate * (kFlowLeadIn + kFlowSeconds)) / flow.partitions + 1;
  const double seconds = (static_cast<double>(rounds * flow.partitions) + 0.5) / rate;
  Hoard hoard(2 * flow.bytes_per_second * seconds * flow.brokers);
  sleep_until(now() + 1);
  hoard.give(2 * flow.bytes_per_second * seconds * flow.brokers);

  std::vector<std::vector<Arrival>> arrivals(leaders.brokers.size());
  std::deque<std::jthread> threads;
  for (size_t i = 0; i < arrivals.size(); ++i)
    threads.emplace_back([&, i] {
      arrivals[i] = consume(leaders, leaders.brokers[i], cluster.topic(), rounds, requests.records);
    });
  double began = 0;
  threads.emplace_back(
      [&] { began = produce_open(leaders, requests, kFlowConnections, rate, seconds).began; });
  sleep_until(now() + kFlowLeadIn);
  const double compiled = cluster.compiling();
  const Stretch stretch(cluster);
  const double from = now();
  const double paused = count_pauses(from + kFlowSeconds);
  const Stretch::Cost cost = stretch.end();
  const double compiling = cluster.compiling() - compiled;
  threads.clear();
  others = std::max(others, cost.others);

  Latencies latency;
  for (const auto& of_broker : arrivals)
    for (const Arrival& arrival : of_broker)
      if (const double due = began + static_cast<double>(arrival.batch) / rate; due >= from)
        latency.all.push_back(static_cast<float>(arrival.at - due));
  return {{"CPU per GB", "s", cost.brokers / (flow.bytes_per_second * cost.seconds / 1e9)},
          {"p50", "ms", latency.quantile(0.5) * 1e3},
          {"p99", "ms", latency.quantile(0.99) * 1e3},
          {"compiling", "% of CPU", 100 * compiling / cost.brokers},
          {"machine paused", "ms", paused * 1e3},
          {"memory", "MiB", cluster.rss() / (1 << 20)}};
}

// A new broker first fills the files of its write-ahead log.
Cluster warm_cluster(const Setup& setup, const Flow& flow) {
  std::vector<std::string> settings = kSlowElections;
  if (flow.has_tls) {
    const std::string certificate = setup.scratch + "/flow.pem";
    write_certificate(certificate);
    settings.insert(settings.end(),
                    {"listen.PLAINTEXT.protocol=SSL", "tls.certificate=" + certificate});
  }
  Cluster cluster = Cluster::with_defaults(setup, flow.brokers, settings);
  for (const uint16_t port : cluster.ports()) use_tls_at(port, flow.has_tls);
  const Unpinned unpinned;
  const Leaders leaders =
      create_topic(cluster.ports(), "warm", 12, static_cast<int16_t>(flow.brokers));
  produce_closed(leaders, build_produces("warm", 12, 4096, kFlowRecordBytes), kFlowConnections, 4,
                 192 << 20);
  cluster.wait_in_segments();
  return cluster;
}

Workload flow_workload(std::string name, const Flow& flow, std::vector<Target> targets) {
  Workload w;
  w.name = std::move(name);
  w.what = fmt::format("{:.0f} MB/s from producer to consumer over {} partitions, RF {}{}{}",
                       flow.bytes_per_second / 1e6, flow.partitions, flow.brokers,
                       flow.has_tls ? ", with TLS" : "",
                       flow.is_from_memory ? ", delivered from memory" : "");
  w.beside_brokers = flow.brokers;
  w.beside_targets = std::move(targets);
  w.ours = [=](const Setup& s, double& others) {
    return run_flow(warm_cluster(s, flow), flow, others);
  };
  w.beside = [=](const Setup& s, double& others) {
    wait_until_idle(s);
    return run_flow(Cluster::beside(s, flow.has_tls), flow, others);
  };
  // A JVM that still compiles takes almost twice the CPU time.
  w.warm_up = [beside = w.beside](const Setup& s, double& others) {
    constexpr double kCompilingMax = 4;
    for (const double until = now() + 600; now() < until;)
      if (Values values = beside(s, others);
          std::ranges::find(values, "compiling", &Value::figure)->value < kCompilingMax)
        return values;
    die("the brokers beside are still compiling after ten minutes");
  };
  return w;
}

}  // namespace

std::vector<Workload> flow_workloads() {
  const std::vector<Target> synced{{"CPU per GB", true, 0.6, 0.4}, {"p50", true, 0.95, 0.8}};
  const std::vector<Target> from_memory{{"p50", true, 0.6, 0.3}, {"p99", true, 0.6, 0.3}};
  return {
      flow_workload("flow-12", {}, synced),
      flow_workload("flow-600", {.partitions = 600}, {}),
      flow_workload("flow-12-tls", {.has_tls = true}, {}),
      flow_workload("flow-600-tls", {.partitions = 600, .has_tls = true}, {}),
      flow_workload("flow-memory", {.bytes_per_second = 20e6, .is_from_memory = true}, from_memory),
      flow_workload("flow-memory-rf1",
                    {.brokers = 1, .bytes_per_second = 20e6, .is_from_memory = true}, from_memory)};
}

}  // namespace taffrail::bench
