// Kafka's own performance tools, with their default settings, against Taffrail and against Kafka.
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <optional>
#include <sstream>
#include <utility>

#include "generator.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr int32_t kToolPartitions = 6;
constexpr uint32_t kToolRecordBytes = 1024;
constexpr double kToolSecondsMax = 600;

struct Shape {
  int16_t brokers = 1;
  int32_t partitions = kToolPartitions;
  bool busy = false;  ///< One other process spins during the measurement.
};

/// Runs a class of org.apache.kafka.tools with the JVM options of Kafka's scripts, and returns its
/// output. `expected_bytes` is the amount that the brokers are going to write.
std::string run_tool(const Setup& setup, const Cluster& cluster, const std::string& name,
                     const std::vector<std::string>& arguments, double expected_bytes) {
  std::vector<std::string> words{"java",
                                 "-Xmx512M",
                                 "-server",
                                 "-XX:+UseG1GC",
                                 "-XX:MaxGCPauseMillis=20",
                                 "-XX:InitiatingHeapOccupancyPercent=35",
                                 "-XX:MaxInlineLevel=15",
                                 "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                                 "-cp",
                                 setup.kafka_libs + "/*",
                                 "org.apache.kafka.tools." + name,
                                 "--bootstrap-server",
                                 fmt::format("127.0.0.1:{}", cluster.ports().front()),
                                 "--topic",
                                 cluster.topic()};
  words.insert(words.end(), arguments.begin(), arguments.end());
  const std::string log = setup.scratch + "/tool.txt";
  remove_tree(log);
  const WarmPages pages(1.1 * expected_bytes);
  Child tool(words, log, /*pinned=*/false);
  std::optional<int> status;
  for (const double until = now() + kToolSecondsMax; !(status = tool.poll());
       sleep_until(now() + 0.05)) {
    if (now() > until) die(name + " did not end within ten minutes");
  }
  std::ostringstream output;
  output << std::ifstream(log).rdbuf();
  if (*status == 127) die("java could not be started; is it on the PATH?");
  if (*status != 0) die(fmt::format("{} failed:\n{}", name, output.str()));
  return output.str();
}

/// The last line of `output` that contains `mark`; empty if there is none.
std::string last_line_with(const std::string& output, std::string_view mark) {
  std::istringstream lines(output);
  std::string found;
  for (std::string line; std::getline(lines, line);)
    if (line.contains(mark)) found = line;
  return found;
}

Values producer_run(const Setup& setup, Cluster cluster, const Shape& shape, const Configs& configs,
                    double& others) {
  create_topic(cluster.ports(), cluster.topic(), shape.partitions, shape.brokers, configs);
  wait_until_idle(setup);
  std::optional<Child> spinner;
  if (shape.busy)
    spinner.emplace(std::vector<std::string>{"sh", "-c", "while :; do :; done"},
                    setup.scratch + "/spinner.txt", /*pinned=*/false);
  // A Kafka that syncs is about ten times slower.
  const int64_t records =
      configs.empty() ? setup.records : std::max<int64_t>(setup.records / 10, 1);
  const double bytes = static_cast<double>(records) * kToolRecordBytes;
  const double written = cluster.written();
  const Stretch stretch(cluster);
  const std::string output =
      run_tool(setup, cluster, "ProducerPerformance",
               {"--num-records", std::to_string(records), "--record-size",
                std::to_string(kToolRecordBytes), "--throughput", "-1", "--print-metrics"},
               bytes * shape.brokers);
  spinner.reset();
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  // The tool ends with status 0 although records have failed, and counts only the others.
  long sent = 0;
  double rate = 0, mean_ms = 0;
  if (std::sscanf(last_line_with(output, "99.9th").c_str(),
                  "%ld records sent, %lf records/sec (%*f MB/sec), %lf ms avg", &sent, &rate,
                  &mean_ms) != 3 ||
      sent != records)
    die("ProducerPerformance did not report all records as sent:\n" + output);
  double requests = 0;
  if (std::sscanf(last_line_with(output, "producer-metrics:request-total:").c_str(), "%*s : %lf",
                  &requests) != 1)
    die("ProducerPerformance did not report its requests:\n" + output);
  cluster.wait_in_segments();
  return {{"records", "k/s", rate / 1e3},
          {"mean latency", "ms", mean_ms},
          {"CPU per GB", "s", cost.cpu / bytes * 1e9},
          {"bytes written per byte", "", (cluster.written() - written) / bytes},
          {"flushes per request", "", cost.flushes / requests},
          {"memory at most", "MiB", cluster.rss_peak() / (1 << 20)}};
}

Values consumer_run(const Setup& setup, Cluster cluster, const Shape& shape, const Configs&,
                    double& others) {
  const Leaders leaders =
      create_topic(cluster.ports(), cluster.topic(), shape.partitions, shape.brokers);
  // The Java producer's batches are as large as these, and come about as fast.
  constexpr double kBytesPerSecond = 100e6;
  const Requests requests =
      build_produces(cluster.topic(), shape.partitions, 16 * 1024, kToolRecordBytes);
  const uint64_t batches = static_cast<uint64_t>(setup.records) / requests.records + 1;
  const double rate = kBytesPerSecond / static_cast<double>(requests.batch_bytes);
  produce_open(leaders, requests, shape.partitions, rate, static_cast<double>(batches + 1) / rate);
  wait_until_idle(setup);
  const Stretch stretch(cluster);
  const std::string output = run_tool(setup, cluster, "ConsumerPerformance",
                                      {"--num-records", std::to_string(setup.records)}, 0);
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  // The columns are start, end, MB, MB/s, records, records/s, rebalance ms and fetch ms.
  long read = 0;
  double joining_ms = 0, fetching_ms = 0;
  if (std::sscanf(last_line_with(output, ", ").c_str(),
                  "%*[^,], %*[^,], %*f, %*f, %ld, %*f, %lf, %lf", &read, &joining_ms,
                  &fetching_ms) != 3 ||
      read < setup.records || fetching_ms <= 0)
    die("ConsumerPerformance did not report all records as read:\n" + output);
  return {{"records", "k/s", static_cast<double>(read) / fetching_ms},
          {"joining the group", "ms", joining_ms},
          {"CPU per GB", "s", cost.cpu / (static_cast<double>(read) * kToolRecordBytes) * 1e9}};
}

Values end_to_end_run(const Setup& setup, Cluster cluster, const Shape& shape,
                      const Configs& configs, double& others) {
  create_topic(cluster.ports(), cluster.topic(), shape.partitions, shape.brokers, configs);
  wait_until_idle(setup);
  const int64_t records = std::max<int64_t>(setup.records / 100, 1);
  const Stretch stretch(cluster);
  const std::string output =
      run_tool(setup, cluster, "EndToEndLatency",
               {"--num-records", std::to_string(records), "--record-size",
                std::to_string(kToolRecordBytes), "--producer-acks", "all"},
               static_cast<double>(records) * kToolRecordBytes * shape.brokers);
  others = std::max(others, stretch.end().others);
  double mean_ms = 0, p99_ms = 0;
  if (std::sscanf(last_line_with(output, "Avg latency").c_str(), "Avg latency: %lf", &mean_ms) !=
          1 ||
      std::sscanf(last_line_with(output, "Percentiles").c_str(),
                  "Percentiles: 50th = %*f, 99th = %lf", &p99_ms) != 1)
    die("EndToEndLatency did not report latencies:\n" + output);
  return {{"mean latency", "ms", mean_ms}, {"p99", "whole ms", p99_ms}};
}

using ToolRun = Values (*)(const Setup&, Cluster, const Shape&, const Configs&, double& others);

/// With `also_syncing`, Kafka is measured twice, and each figure gets a second row.
Workload tool_workload(const std::string& name, const std::string& what, ToolRun run, Shape shape,
                       bool also_syncing) {
  const auto add_syncing = [](Values& values, Values syncing) {
    for (Value& v : syncing) values.push_back({"Kafka syncs: " + v.figure, v.unit, v.value});
  };
  Workload w;
  w.name = (shape.brokers == 1 ? "" : "repl3-") + name;
  w.what = what + (shape.brokers == 1 ? "" : "; three brokers, RF 3");
  w.needs_kafka_tools = true;
  w.beside_brokers = shape.brokers;
  w.ours = [=](const Setup& s, double& others) {
    Values values = run(s, Cluster::with_defaults(s, shape.brokers), shape, {}, others);
    if (also_syncing && s.beside != 0) add_syncing(values, values);
    return values;
  };
  w.beside = [=](const Setup& s, double& others) {
    Values values = run(s, Cluster::beside(s), shape, {}, others);
    if (also_syncing)
      add_syncing(values, run(s, Cluster::beside(s), shape, {{"flush.messages", "1"}}, others));
    return values;
  };
  w.warm_up = [=](Setup s, double& others) {
    s.records = std::max<int64_t>(s.records / 4, 1);
    return run(s, Cluster::beside(s), shape, {}, others);
  };
  return w;
}

}  // namespace

std::vector<Workload> java_workloads() {
  const std::string producer = "kafka-producer-perf-test with records of 1 KiB";
  std::vector<Workload> all;
  all.push_back(tool_workload("java-producer", producer, producer_run, {}, true));
  all.push_back(tool_workload("java-producer-defaults", producer, producer_run, {}, false));
  all.push_back(tool_workload("java-producer-busy", producer + ", beside a spinning process",
                              producer_run, {.busy = true}, false));
  all.push_back(tool_workload("java-producer-p1", producer + ", into one partition", producer_run,
                              {.partitions = 1}, false));
  for (Workload& w : all)
    w.beside_targets = {{"records", true, 1.1, 1.3}, {"bytes written per byte", false, 1.5, 1.1}};
  all.push_back(tool_workload("java-producer", producer, producer_run, {.brokers = 3}, true));
  for (const int16_t brokers : {int16_t{1}, int16_t{3}}) {
    all.push_back(tool_workload("java-consumer", "kafka-consumer-perf-test", consumer_run,
                                {.brokers = brokers}, false));
    all.push_back(tool_workload("java-e2e", "kafka-e2e-latency with acks=all", end_to_end_run,
                                {.brokers = brokers, .partitions = 1}, true));
  }
  return all;
}

}  // namespace taffrail::bench
