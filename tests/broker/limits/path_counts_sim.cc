// Goal: no change adds an allocation, a fiber, a socket call, a message or a disk operation to each
// Produce or Fetch request unseen. Method: a client sends 100 requests, one at a time, to simulated
// brokers. Their counts must be within 40 of those in path_counts.txt, in either direction, so the
// file cannot go stale. TAFFRAIL_REWRITE_GOLDEN=1 writes that file anew.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>

#include "broker/support/broker_world.h"
#include "broker/support/heap_meter.h"
#include "support/tree_paths.h"

namespace taffrail::test {
namespace {

constexpr int32_t kPathRequests = 100;
constexpr int64_t kPathTolerance = 40;

// Allocations depend on the compiler and its library, so only the reference build compares them.
// They include those of the simulated sockets and disks during a broker's turns.
#if defined(NDEBUG) && !defined(TAFFRAIL_SANITIZED) && defined(__clang__) && \
    __clang_major__ == 19 && _GLIBCXX_RELEASE == 12
constexpr bool kIsReferenceBuild = true;
#else
constexpr bool kIsReferenceBuild = false;
#endif

/// The sums over all brokers.
struct PathCounts {
  uint64_t allocations = 0;
  uint64_t fibers = 0;
  uint64_t turns = 0;
  uint64_t socket_calls = 0;
  uint64_t to_peers = 0;
  uint64_t to_shards = 0;
  uint64_t disk_reads = 0;
  uint64_t disk_writes = 0;
  uint64_t syncs = 0;
};

constexpr std::array<std::pair<std::string_view, uint64_t PathCounts::*>, 9> kPathColumns{{
    {"allocations", &PathCounts::allocations},
    {"fibers", &PathCounts::fibers},
    {"turns", &PathCounts::turns},
    {"socket_calls", &PathCounts::socket_calls},
    {"to_peers", &PathCounts::to_peers},
    {"to_shards", &PathCounts::to_shards},
    {"disk_reads", &PathCounts::disk_reads},
    {"disk_writes", &PathCounts::disk_writes},
    {"syncs", &PathCounts::syncs},
}};

struct PathLoad {
  std::string_view name;
  /// Sends request `number`, and checks the response.
  void (*send)(Wire& wire, Wire& second, int32_t number);
  uint32_t brokers = 1;
  uint32_t shards = 1;
  int32_t partitions = 1;
};

void path_produce(Wire& wire, Wire&, int32_t number) {
  EXPECT_EQ(wire.produce("t", batch_of({std::string(1024, 'x')})).base_offset, Offset(number));
}

template <int32_t kPartitions>
void path_produce_idempotent(Wire& wire, Wire&, int32_t number) {
  protocol::ProduceRequest request = produce_request("t", 0, batch_from(7, 0, number));
  for (int32_t i = 1; i < kPartitions; ++i)
    request.topic_data[0].partition_data.push_back({i, batch_from(7, 0, number), {}});
  const protocol::ProduceResponse response = wire.ask(request, 11);
  for (const auto& partition : response.responses.at(0).partition_responses)
    EXPECT_EQ(partition.base_offset, Offset(number));
}

void path_fetch(Wire& wire, Wire& second, int32_t number) {
  if (number == 0) path_produce(wire, second, number);
  wire.send(wire.frame_of(fetch_request("t", 0, 0), 12));
  EXPECT_GT(wire.receive().value_or(Slice()).size(), 1024u);
}

void path_produce_to_waiting_fetch(Wire& wire, Wire& second, int32_t number) {
  second.send(second.frame_of(fetch_request("t", 0, number), 12));
  (void)wire.runtime().sleep_for(wire.task(), 200_us);
  path_produce(wire, second, number);
  EXPECT_GT(second.receive().value_or(Slice()).size(), 1024u);
}

constexpr std::array<PathLoad, 6> kPathLoads{{
    {.name = "produce", .send = path_produce},
    {.name = "produce-replicas", .send = path_produce, .brokers = 3},
    {.name = "produce-six", .send = path_produce_idempotent<6>, .partitions = 6},
    {.name = "produce-shards", .send = path_produce_idempotent<32>, .shards = 2, .partitions = 32},
    {.name = "fetch", .send = path_fetch},
    {.name = "produce-to-fetch", .send = path_produce_to_waiting_fetch},
}};

PathCounts path_counts_so_far(BrokerWorld& w) {
  PathCounts sum;
  for (uint32_t i = 0; i < w.cluster.broker_count(); ++i) {
    const sim::NodeId node = w.cluster.broker(i);
    for (uint32_t shard = 0; shard < w.cluster.shards_of(i); ++shard) {
      sum.fibers += w.world.runtime(node, shard).scheduler().fibers_started();
      sum.turns += w.world.turns(node).at(shard);
      sum.socket_calls += w.world.net().traffic(node.value, shard).calls;
    }
    for (uint32_t peer = 0; peer < w.cluster.broker_count(); ++peer)
      sum.to_peers += w.world.net().writes(node.value, w.cluster.broker(peer).value);
    sum.to_shards += w.world.mail(node).messages;
    const sim::DiskStats& disk = w.world.disk(node).stats();
    sum.disk_reads += disk.reads;
    sum.disk_writes += disk.writes;
    sum.syncs += disk.syncs + disk.directory_syncs;
  }
  return sum;
}

// Runs the world until `done`, and counts only the events in which a broker had a turn.
PathCounts count_turns_of_brokers(BrokerWorld& w, const std::function<bool()>& done) {
  const HeapMeter heap;
  PathCounts sum;
  PathCounts before = path_counts_so_far(w);
  const auto after_event = [&] {
    PathCounts now = path_counts_so_far(w);
    now.allocations = static_cast<uint64_t>(heap.counts().allocations);
    if (now.turns == before.turns) before.allocations = now.allocations;
    for (const auto& [name, column] : kPathColumns) sum.*column += now.*column - before.*column;
    before = now;
    return done();
  };
  EXPECT_TRUE(w.world.run_until(after_event, 60_s));
  return sum;
}

sim::Knobs lockstep_knobs() {
  sim::Knobs knobs;
  for (sim::Delay* delay :
       {&knobs.net.latency, &knobs.disk.write, &knobs.disk.sync, &knobs.cpu.slice, &knobs.cpu.post})
    delay->jitter = {};
  knobs.net.split_per_mille = knobs.net.short_read_per_mille = knobs.disk.writeback_per_mille = 0;
  return knobs;
}

// Periodic work is rare, and no checkpoint comes between the requests.
NodeConfig config_for_path(const PathLoad& load) {
  NodeConfig config = small_config();
  config.shards = load.shards;
  config.storage.wal_segment_bytes = config.storage.flush_bytes = 16_MiB;
  config.storage.memory = 64_MiB;
  config.raft.heartbeat = 10_s;
  config.raft.election_min = 40_s;
  config.raft.election_max = 80_s;
  config.housekeeping_interval = 1000_s;
  return config;
}

PathCounts count_path(const PathLoad& load) {
  BrokerWorld w(1, load.brokers, config_for_path(load), lockstep_knobs());
  w.create_topic("t", load.partitions, static_cast<int16_t>(load.brokers));
  w.world.trace().keep_time_line(false);
  w.world.run_for(5_s);
  const Endpoint leader = w.cluster.bootstrap().bootstrap[w.leader_of("t")];
  int32_t answered = 0;
  w.world.spawn(w.cluster.client(0), "client", [&](Task& task, Runtime& runtime) {
    Wire wire(task, runtime, runtime.net().connect(task, leader, Instant::never()).value());
    Wire second(task, runtime, runtime.net().connect(task, leader, Instant::never()).value());
    for (;; ++answered) load.send(wire, second, answered);
  });
  // The median of several stretches leaves out warming up and periodic work.
  std::array<PathCounts, 7> stretches;
  for (PathCounts& stretch : stretches)
    stretch =
        count_turns_of_brokers(w, [&, end = answered + kPathRequests] { return answered >= end; });
  w.world.kill(w.cluster.client(0));
  PathCounts median;
  for (const auto& [name, column] : kPathColumns) {
    std::ranges::sort(stretches, {}, column);
    median.*column = stretches[stretches.size() / 2].*column;
  }
  return median;
}

void rewrite_path_counts(const std::string& path) {
  std::ofstream file(path);
  file << "in 100 requests ";
  for (const auto& [name, column] : kPathColumns) file << ' ' << name;
  for (const PathLoad& load : kPathLoads) {
    const PathCounts counts = count_path(load);
    file << fmt::format("\n{:16}", load.name);
    for (const auto& [name, column] : kPathColumns)
      file << fmt::format(" {:{}}", counts.*column, name.size());
  }
  file << '\n';
}

TEST(PathCountsOfRequests, AreThoseOnRecord) {
  const std::string path = tests::source_dir() + "/tests/broker/limits/path_counts.txt";
  if (std::getenv("TAFFRAIL_REWRITE_GOLDEN") != nullptr) {
    ASSERT_TRUE(kIsReferenceBuild) << "only a release build of clang 19 may rewrite " << path;
    return rewrite_path_counts(path);
  }
  std::ifstream file(path);
  std::string label;
  std::getline(file, label);
  for (const PathLoad& load : kPathLoads) {
    ASSERT_TRUE(file >> label && label == load.name) << path << " lacks " << load.name;
    const PathCounts counts = count_path(load);
    for (const auto& [name, column] : kPathColumns) {
      int64_t recorded = 0;
      ASSERT_TRUE(file >> recorded) << path << " lacks " << name;
      if (column == &PathCounts::allocations && !kIsReferenceBuild) continue;
      EXPECT_LE(std::abs(static_cast<int64_t>(counts.*column) - recorded), kPathTolerance)
          << fmt::format("{}: {} went from {} to {}", load.name, name, recorded, counts.*column)
          << "; if this is meant: TAFFRAIL_REWRITE_GOLDEN=1 ./dev test -R broker";
    }
  }
}

}  // namespace
}  // namespace taffrail::test
