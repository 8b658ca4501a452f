// A fourth broker joins three brokers under load, and the balancer moves replicas to it.
#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <thread>

#include "generator.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr int32_t kJoinPartitions = 24;
constexpr size_t kJoinReplicas = 3;
constexpr size_t kJoinedBrokers = 4;
constexpr uint64_t kStoredBytes = uint64_t{384} << 20;
constexpr double kRatePerPartition = 50;
constexpr double kBeforeSeconds = 5;
/// A balanced cluster must stay unchanged for so long before the run ends.
constexpr double kSettledSeconds = 3;

/// Produces to one partition at a fixed rate. Like a client, it asks for the leader after an error
/// and sends again. Latency counts from when a request was due.
std::vector<Sample> produce_following(uint16_t bootstrap, const std::string& frame,
                                      size_t partition, const std::atomic<bool>& stop) {
  std::vector<Sample> samples;
  std::optional<Wire> wire;
  const auto find_leader = [&] {
    const auto seen = ask_leaders(bootstrap, "bench");
    wire.emplace(seen && seen->port[partition] != 0 ? seen->port[partition] : bootstrap);
  };
  find_leader();
  const double phase = static_cast<double>(partition) / kJoinPartitions;
  for (double due = now() + phase / kRatePerPartition; !stop; due += 1 / kRatePerPartition) {
    sleep_until(due);
    for (int failures = 0;; ++failures) {
      const auto answer = wire->exchange(as_bytes(frame));
      if (answer && produce_error(*answer) == 0) break;
      if (now() > due + 60) die(fmt::format("partition {} took no record for a minute", partition));
      if (failures > 0) sleep_until(now() + 0.005);
      find_leader();
    }
    samples.push_back({due, static_cast<float>(now() - due)});
  }
  return samples;
}

bool is_balanced(const Leaders& seen) {
  std::map<int32_t, size_t> counts;
  for (const auto& replicas : seen.replicas) {
    if (replicas.size() != kJoinReplicas) return false;
    for (const int32_t broker : replicas) ++counts[broker];
  }
  return counts.size() == kJoinedBrokers && std::ranges::all_of(counts, [](const auto& count) {
           return count.second == kJoinPartitions * kJoinReplicas / kJoinedBrokers;
         });
}

struct Moves {
  double began = 0;  ///< The last poll that showed no change yet.
  double ended = 0;  ///< The poll that showed the last change of a replica list or a leader.
  size_t count = 0;  ///< Replicas that were added to a partition.
  std::set<size_t> partitions;
};

Moves watch_moves(uint16_t port, Leaders last) {
  Moves moves;
  moves.began = now();
  for (const double until = now() + 150;
       !is_balanced(last) || now() < moves.ended + kSettledSeconds; sleep_until(now() + 0.05)) {
    if (now() > until) die("the replicas were not spread over four brokers within 150 s");
    const auto seen = ask_leaders(port, "bench");
    if (!seen) continue;
    for (size_t p = 0; p < seen->replicas.size(); ++p)
      for (const int32_t broker : seen->replicas[p])
        if (std::ranges::count(last.replicas[p], broker) == 0) {
          ++moves.count;
          moves.partitions.insert(p);
        }
    if (moves.count == 0)
      moves.began = now();
    else if (seen->replicas != last.replicas || seen->port != last.port)
      moves.ended = now();
    last = *seen;
  }
  return moves;
}

Values join_run(Cluster cluster) {
  const Leaders leaders = create_topic(cluster.ports(), "bench", kJoinPartitions, kJoinReplicas);
  produce_closed(leaders, build_produces("bench", kJoinPartitions, 64 * 1024, 1024),
                 kJoinPartitions, 2, kStoredBytes);
  cluster.wait_in_segments();
  const Requests requests = build_produces("bench", kJoinPartitions, 1100, 1024);
  const uint16_t port = cluster.ports().front();
  std::atomic<bool> stop = false;
  std::vector<std::vector<Sample>> samples(kJoinPartitions);
  std::vector<std::thread> producers;
  for (size_t p = 0; p < samples.size(); ++p)
    producers.emplace_back(
        [&, p] { samples[p] = produce_following(port, requests.frames[p], p, stop); });
  const double from = now() + 1;
  sleep_until(from + kBeforeSeconds);
  const double joined = now();
  cluster.add_node();
  const Moves moves = watch_moves(port, leaders);
  stop = true;
  for (std::thread& producer : producers) producer.join();

  Latencies before, during, unmoved;
  for (size_t p = 0; p < samples.size(); ++p)
    for (const Sample& s : samples[p]) {
      if (s.due >= from && s.due < joined) before.all.push_back(s.latency);
      if (s.due < moves.began || s.due > moves.ended) continue;
      during.all.push_back(s.latency);
      if (!moves.partitions.contains(p)) unmoved.all.push_back(s.latency);
    }
  constexpr double kFewest = kJoinPartitions * kJoinReplicas / kJoinedBrokers;
  const double p99 = before.quantile(0.99);
  Values values{{"p99 before", "ms", p99 * 1e3},
                {"p99 during the moves", "ms", during.quantile(0.99) * 1e3},
                {"p99 during / before", "", during.quantile(0.99) / p99},
                {"longest during the moves", "ms", during.quantile(1) * 1e3},
                {"moves / fewest possible", "", static_cast<double>(moves.count) / kFewest},
                {"until the first move", "s", moves.began - joined},
                {"duration of the moves", "s", moves.ended - moves.began},
                {"memory at most", "MiB", cluster.rss_peak() / (1 << 20)}};
  if (!unmoved.all.empty())
    values.push_back({"unmoved: p99 during / before", "", unmoved.quantile(0.99) / p99});
  return values;
}

}  // namespace

Workload join_workload() {
  Workload w;
  w.name = "join-fourth";
  w.what = "a fourth broker joins; 384 MiB in 24 partitions, RF 3, 1,200 produces of 1 KB a second";
  w.targets = {{"p99 during / before", false, 2, 1.3},
               {"unmoved: p99 during / before", false, 2, 1.3},
               {"moves / fewest possible", false, 1.2, 1.05}};
  w.runs_max = 5;
  w.ours = [](const Setup& s, double&) { return join_run(Cluster::with_defaults(s, 3)); };
  return w;
}

}  // namespace taffrail::bench
