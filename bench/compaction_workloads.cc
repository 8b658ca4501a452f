// What a pass of compaction costs one broker, and what it does to the latency of another topic.
#include <fmt/core.h>

#include <algorithm>

#include "base/random.h"
#include "crowd.h"
#include "generator.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr const char* kKeyed = "keyed";

void set_config(uint16_t port, protocol::ConfigResourceType type, const std::string& of,
                const std::string& name, const std::string& value) {
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({type, of, {{.name = name, .value = value}}});
  const auto answer = Wire(port).ask(request, 1);
  if (!answer || answer->responses.at(0).error_code != protocol::ErrorCode::kNone)
    die(name + " was not set");
}

protocol::DescribeLogDirsResponse::Partition keyed_replica(uint16_t port) {
  protocol::DescribeLogDirsRequest request;
  request.topics.emplace().push_back({kKeyed, {0}});
  const auto answer = Wire(port).ask(request, 4);
  if (!answer) die("the broker does not tell its sizes");
  return answer->results.at(0).topics.at(0).partitions.at(0);
}

// Keys come in random order, so that the survivors lie in many batches.
void write_keyed(uint16_t port, uint64_t records, size_t value_bytes) {
  constexpr size_t kBatchBytes = 64 << 10;
  Crowd crowd(port, 64);
  CounterRandom random(1);
  const std::string value(value_bytes, 'v');
  uint64_t written = 0;
  size_t unanswered = 0;
  const auto send = [&](size_t client) {
    if (written == records) return;
    BatchBuilder builder;
    for (; written < records && builder.size_bytes() < kBatchBytes; ++written)
      builder.add(-1, std::to_string(random.below(records / 10)), value);
    protocol::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 60'000;
    request.topic_data.push_back({.name = kKeyed});
    request.topic_data[0].partition_data.push_back({.index = 0, .records = builder.finish()});
    crowd.ask(client, request, 7);
    ++unanswered;
  };
  for (size_t i = 0; i < crowd.size(); ++i) send(i);
  for (const double until = now() + 900; unanswered > 0;) {
    if (now() > until) die("the records were not written in time");
    for (const auto& answer : crowd.wait(now() + 1)) {
      const auto response = answer.as<protocol::ProduceResponse>(7);
      if (response.responses.at(0).partition_responses.at(0).error_code !=
          protocol::ErrorCode::kNone)
        die("a produce was refused");
      --unanswered;
      send(answer.client);
    }
  }
}

Values compaction_run(Cluster cluster, uint64_t records, size_t value_bytes, double& others) {
  constexpr double kRate = 1000;
  constexpr double kMiB = 1 << 20;
  const uint16_t port = create_topic(cluster.ports(), kKeyed, 1, 1).port[0];
  const Leaders beside = create_topic(cluster.ports(), "beside", 4, 1);
  const Requests small = build_produces("beside", 4, 1100, 1024);
  set_config(port, protocol::ConfigResourceType::kBroker, "", "log.cleaner.backoff.ms", "100");
  write_keyed(port, records, value_bytes);
  const auto bytes = static_cast<double>(keyed_replica(port).partition_size);
  cluster.wait_in_segments();

  const Stretch calm(cluster);
  Outcome alone = produce_open(beside, small, 4, kRate, 5);
  const double cpu_per_request = calm.end().brokers / static_cast<double>(alone.requests);
  const double memory_before = cluster.rss();
  double memory = memory_before;
  Latencies meanwhile;
  const Stretch stretch(cluster);
  set_config(port, protocol::ConfigResourceType::kTopic, kKeyed, "cleanup.policy", "compact");
  for (const double until = now() + 900; keyed_replica(port).cleanable_bytes != 0;) {
    if (now() > until) die("the topic was not compacted in time");
    const Outcome some = produce_open(beside, small, 4, kRate, 0.25);
    meanwhile.all.insert(meanwhile.all.end(), some.latency.all.begin(), some.latency.all.end());
    memory = std::max(memory, cluster.rss());
  }
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const double cpu = cost.cpu - cpu_per_request * static_cast<double>(meanwhile.all.size());
  return {
      {"CPU per GB", "s", cpu / bytes * 1e9},
      {"of one core", "MB/s", bytes / cpu / 1e6},
      {"by the clock", "MB/s", bytes / cost.seconds / 1e6},
      {"what stays", "%", static_cast<double>(keyed_replica(port).partition_size) / bytes * 100},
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
