// Uploads, cold reads, moves, restores and backups, with the stores of stores.h.
#include <fmt/core.h>

#include <algorithm>

#include "generator.h"
#include "http_load.h"
#include "net/s3/client.h"
#include "own_client.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/list_offsets.h"
#include "stores.h"
#include "tool.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

using protocol::ListOffsetsTimestamp;

constexpr const char* kTopic = "bench";
const Configs kTiered{{"remote.storage.enable", "true"}, {"retention.ms", "-1"}};

double scale_of(const Setup& setup) { return static_cast<double>(setup.records) / 1e6; }
uint64_t scaled_bytes(const Setup& setup, ByteCount bytes) {
  return static_cast<uint64_t>(static_cast<double>(bytes) * scale_of(setup));
}

void run_command(const Setup& setup, const Cluster& cluster, std::vector<std::string> words) {
  words.insert(words.begin(), setup.broker);
  words.insert(words.end(),
               {"--timeout=300", "-b", fmt::format("127.0.0.1:{}", cluster.ports()[0])});
  Tool(setup, std::move(words)).finish();
}

Cluster start_with_store(const Setup& setup, uint16_t store, std::vector<std::string> settings = {},
                         int nodes = 1, bool on_all_cores = true) {
  const s3::Options at = store_options(setup, store);
  settings.insert(settings.end(),
                  {"tier.url=" + at.url, "tier.endpoint=" + at.endpoint, "tier.region=" + at.region,
                   "tier.path_style=true", "tier.credentials_file=" + at.credentials_file,
                   "topics.retention_check_ms=1000"});
  Cluster cluster = Cluster::taffrail(setup, nodes, settings, on_all_cores);
  create_topic(cluster.ports(), "first", 1, static_cast<int16_t>(nodes));
  return cluster;
}

void await(const std::string& what, const std::function<bool()>& is_done, double pause = 0.002) {
  for (const double until = now() + 600; !is_done(); sleep_until(now() + pause))
    if (now() > until) die(what + " took more than ten minutes");
}

/// All partitions have one leader. Gives -1 if one of them has no such offset.
int64_t sum_of_offsets(const Leaders& leaders, int64_t which) {
  protocol::ListOffsetsRequest request{.topics = {{.name = kTopic}}};
  for (int32_t p = 0; p < std::ssize(leaders.port); ++p)
    request.topics[0].partitions.push_back({p, -1, which, {}});
  const auto response = Wire(leaders.port[0]).ask(request, 8);
  if (!response) return -1;
  int64_t sum = 0;
  for (const auto& partition : response->topics.at(0).partitions) {
    if (partition.offset == kNoOffset) return -1;
    sum += partition.offset.value;
  }
  return sum;
}

/// Returns once all records so far are only in the bucket. Later ones stay on the disk.
void drop_local_records(const Setup& setup, const Cluster& cluster, const Leaders& leaders) {
  const int64_t end = sum_of_offsets(leaders, ListOffsetsTimestamp::kLatest);
  run_command(setup, cluster, {"topic", "alter", kTopic, "-C", "local.retention.ms=1"});
  await(
      "the upload",
      [&] { return sum_of_offsets(leaders, ListOffsetsTimestamp::kEarliestLocal) == end; }, 0.1);
  run_command(setup, cluster, {"topic", "alter", kTopic, "-C", "local.retention.ms=-2"});
}

void fill(const Leaders& leaders, uint64_t bytes) {
  const auto partitions = static_cast<int32_t>(leaders.port.size());
  const Requests requests = build_produces(kTopic, partitions, 64 * 1024, 1024);
  for (uint64_t sent = 0; sent < bytes;)
    sent += produce_closed(leaders, requests, partitions, std::max(4, 64 / partitions),
                           std::min<uint64_t>(bytes - sent, 256_MiB))
                .bytes;
}

// The producers pause while the backlog is full, so the rate is one that could go on for ever.
Values upload_run(const Setup& setup, double& others, const std::string& checksum) {
  constexpr int32_t kPartitions = 16;
  const Sink store(checksum);
  const Cluster cluster = start_with_store(setup, store.port(), {}, 1, /*on_all_cores=*/false);
  const bool uploads = !checksum.empty();
  const uint64_t kept = std::max<uint64_t>(scaled_bytes(setup, 2_GiB), 256_MiB);
  const uint64_t backlog = std::max<uint64_t>(kept / 2, 384_MiB);
  Configs configs = uploads ? kTiered : Configs{};
  configs[uploads ? "local.retention.bytes" : "retention.bytes"] =
      std::to_string(kept / kPartitions);
  configs["segment.bytes"] = std::to_string(kept / kPartitions / 4);
  configs["file.delete.delay.ms"] = "0";
  const Leaders leaders = create_topic(cluster.ports(), kTopic, kPartitions, 1, configs);
  const Requests requests = build_produces(kTopic, kPartitions, 64 * 1024, 1024);
  uint64_t sent = 0;
  const auto produce = [&] {
    sent += produce_closed(leaders, requests, kPartitions, 4, 256_MiB).bytes;
    await("the upload", [&] { return !uploads || sent <= store.received_bytes() + backlog; });
  };
  while (sent < 2 * kept) produce();
  const auto done = [&] {
    return static_cast<double>(uploads ? store.received_bytes() : sent) / 1e9;
  };
  const double before = done();
  const uint64_t sent_before = sent;
  const Stretch stretch(cluster);
  for (const double until = now() + 20 * scale_of(setup); now() < until;) produce();
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others);
  const double gb = done() - before;
  return {{"throughput", "MB/s", gb * 1e3 / cost.seconds},
          {"produced", "MB/s", static_cast<double>(sent - sent_before) / 1e6 / cost.seconds},
          {"CPU per GB", "s", cost.cpu / gb},
          {"memory at most", "MiB", cluster.rss_peak() / (1 << 20)}};
}

/// Reads the bucket's objects in ranges of 1 MiB, 16 at a time. Returns the bytes a second.
double bare_gets(const s3::Options& store, const Cluster& cluster, uint64_t bytes,
                 double rate = 1e12) {
  double reached = 0;
  with_cluster(cluster.ports(), {}, [&](Task& task, client::Cluster& client) {
    Runtime& runtime = client.runtime();
    const auto bucket = or_die(s3::make_client(runtime, store));
    const s3::Page page = or_die(bucket->list(task, "", false, "", runtime.now() + 60_s));
    std::vector<std::pair<std::string, ByteCount>> ranges;
    for (const s3::Listed& object : page.objects)
      for (ByteCount at = 0; at + 1_MiB <= object.size_bytes; at += 1_MiB)
        ranges.emplace_back(object.key, at);
    if (ranges.empty()) die("the bucket has no large objects");
    const double begin = now();
    size_t next = 0;
    Scope scope;
    for (int i = 0; i < 16; ++i)
      runtime.spawn(scope, "bench/get", [&](Task& getter) {
        while (next * 1_MiB < bytes) {
          const double pause = begin + static_cast<double>(next * 1_MiB) / rate - now();
          const auto& [key, at] = ranges[next++ % ranges.size()];
          or_die(runtime.sleep_for(getter, Duration{static_cast<int64_t>(pause * 1e9)}));
          or_die(bucket->get(getter, key, at, 1_MiB, runtime.now() + 60_s));
        }
      });
    scope.join(task);
    reached = static_cast<double>(next * 1_MiB) / (now() - begin);
  });
  return reached;
}

Values cold_run(const Setup& setup, double&) {
  constexpr int32_t kPartitions = 4;
  constexpr double kColdRate = 100e6;
  const Weed store(setup);
  const s3::Options at = store_options(setup, store.port());
  const Cluster cluster = start_with_store(setup, store.port());
  const Leaders cold = create_topic(cluster.ports(), kTopic, kPartitions, 1, kTiered);
  const Leaders hot = create_topic(cluster.ports(), "hot", kPartitions, 1);
  const uint64_t bytes = std::max<uint64_t>(scaled_bytes(setup, 1_GiB), 256_MiB);
  fill(cold, bytes);
  drop_local_records(setup, cluster, cold);
  wait_until_idle(setup);
  const Unpinned unpinned;
  bare_gets(at, cluster, bytes);
  const double bare = bare_gets(at, cluster, bytes);
  const double broker_before = cluster.cpu();
  const double store_before = store.cpu();
  const Outcome read = fetch_closed(cold, kTopic, kPartitions, 1 << 20, bytes);
  const double gb = static_cast<double>(read.bytes) / 1e9;
  const double broker_cpu = cluster.cpu() - broker_before;
  const double store_cpu = store.cpu() - store_before;

  const Requests requests = build_produces("hot", kPartitions, 1100, 1024);
  const double seconds = std::clamp(5 * scale_of(setup), 1.0, 30.0);
  const auto paced = static_cast<uint64_t>(seconds * kColdRate);
  const auto p99_beside = [&](const std::function<void()>& load) {
    Outcome out;
    std::thread producer([&] { out = produce_open(hot, requests, kPartitions, 2000, seconds); });
    load();
    producer.join();
    return out.latency.quantile(0.99) * 1e3;
  };
  p99_beside([] {});  // The first produces are slower, which would flatter the ratio.
  const double alone = p99_beside([] {});
  const double by_gets = p99_beside([&] { bare_gets(at, cluster, paced, kColdRate); });
  const double by_reads =
      p99_beside([&] { fetch_closed(cold, kTopic, kPartitions, 1 << 20, paced, kColdRate); });
  return {{"cold reads", "MB/s", gb * 1e3 / read.seconds},
          {"bare GETs", "MB/s", bare / 1e6},
          {"cold reads / bare GETs", "", gb * 1e9 / read.seconds / bare},
          {"CPU per GB", "s", broker_cpu / gb},
          {"store: CPU per GB", "s", store_cpu / gb},
          {"hot p99 alone", "ms", alone},
          {"hot p99 beside bare GETs", "ms", by_gets},
          {"hot p99 beside cold reads", "ms", by_reads},
          {"hot p99, cold reads / alone", "", by_reads / alone},
          {"hot p99, cold reads / bare GETs", "", by_reads / by_gets}};
}

/// One partition with `history` bytes in the bucket, and then 16 MiB on the disk.
void make_history(const Setup& setup, const Cluster& cluster, uint64_t history) {
  const Leaders leaders = create_topic_at(cluster.ports()[0], kTopic, 1, kTiered);
  fill(leaders, history);
  drop_local_records(setup, cluster, leaders);
  fill(leaders, 16_MiB);
  run_command(setup, cluster, {"backup", "create"});
  wait_until_idle(setup);
}

/// Returns once the broker at `port` has accepted a record and has served offset 0.
void await_use(uint16_t port, const std::string& topic) {
  const Requests one = build_produces(topic, 1, 1, 100);
  Wire wire(port);
  await("the first write", [&] {
    const auto answer = wire.exchange(as_bytes(one.frames[0]));
    return answer && produce_error(*answer) == 0;
  });
  fetch_closed({{port}, {port}}, topic, 1, 64 * 1024, 1);
}

Values move_run(const Setup& setup, uint64_t history) {
  const Weed store(setup);
  const Cluster cluster = start_with_store(setup, store.port(), {}, 3);
  make_history(setup, cluster, history);
  const auto ids = ask_broker_ids(cluster.ports()[0]);
  std::vector<double> times;
  for (size_t i = 1; i <= 5; ++i) {
    sleep_until(now() + 1);  // The last move removes its old replica.
    const uint16_t to = cluster.ports()[i % 3];
    protocol::AlterPartitionReassignmentsRequest request{.topics = {{.name = kTopic}}};
    request.topics[0].partitions.push_back({0, std::vector{ids.at(to)}});
    const double begin = now();
    if (!Wire(to).ask(request, 0)) die("the move was not answered");
    await_use(to, kTopic);
    times.push_back(now() - begin);
  }
  return {{"until usable", "s", median(times)}};
}

// Each copy is deleted, so that the copying of its history does not slow the next restore.
Values restore_run(const Setup& setup, uint64_t history) {
  const Weed store(setup);
  const Cluster cluster = start_with_store(setup, store.port());
  make_history(setup, cluster, history);
  std::vector<double> times;
  for (int i = 0; i < 5; ++i) {
    const std::string prefix = fmt::format("copy{}.", i);
    const double begin = now();
    run_command(setup, cluster,
                {"backup", "restore", "--topics", kTopic, "--prefix", prefix, "--yes"});
    await_use(cluster.ports()[0], prefix + kTopic);
    times.push_back(now() - begin);
    delete_topic(cluster.ports()[0], prefix + kTopic);
    sleep_until(now() + 1);
  }
  return {{"until usable", "s", median(times)}};
}

void produce_to_each(const Cluster& cluster, const Requests& requests) {
  Wire wire(cluster.ports()[0]);
  for (const std::string& frame : requests.frames)
    if (const auto answer = wire.exchange(as_bytes(frame)); !answer || produce_error(*answer) != 0)
      die("a record was refused");
}

// A backup makes one object of each partition that has new records. Both sizes take as many
// backups, have at most 1,000 batches on the disk, and overfill the smallest caches.
Values memory_run(const Setup& setup, int objects) {
  constexpr int32_t kPartitions = 50;
  constexpr int kBackups = 200;
  const Sink store;
  const Cluster cluster = start_with_store(
      setup, store.port(), {"tier.memory_bytes=4194304", "storage.memory_bytes=8388608"});
  const Leaders leaders = create_topic(cluster.ports(), kTopic, kPartitions, 1, kTiered);
  const Requests requests = build_produces(kTopic, kPartitions, 16 * 1024, 1024);
  const uint64_t round_bytes = uint64_t{kPartitions} * requests.batch_bytes;
  for (int left = kBackups; left > 0; --left) {
    if (left * kPartitions <= objects)
      produce_closed(leaders, requests, kPartitions, 1, round_bytes);
    run_command(setup, cluster, {"backup", "create"});
    if (left % (1000 / kPartitions) == 1) drop_local_records(setup, cluster, leaders);
  }
  const double uploaded = cluster.rss();
  fetch_closed(leaders, kTopic, kPartitions, 1 << 20,
               static_cast<uint64_t>(objects) * requests.batch_bytes);
  return {{"memory after the uploads", "MiB", uploaded / (1 << 20)},
          {"memory after reading all", "MiB", cluster.rss() / (1 << 20)}};
}

Values hold_run(const Setup& setup, double&) {
  constexpr std::string_view kMetric = "\ntaffrail_backup_hold_seconds ";
  const auto partitions = static_cast<int32_t>(10'000 * std::min(scale_of(setup), 1.0));
  const Sink store;
  const uint16_t http = free_port();
  const Cluster cluster =
      start_with_store(setup, store.port(), {fmt::format("http.bind=127.0.0.1:{}", http)});
  find_coordinator(cluster.ports()[0], "bench", protocol::CoordinatorType::kTransaction);
  find_coordinator(cluster.ports()[0], "bench", protocol::CoordinatorType::kGroup);
  create_topic(cluster.ports(), kTopic, partitions, 1, {{"taffrail.backup", "true"}});
  produce_to_each(cluster, build_produces(kTopic, partitions, 1, 100));
  std::vector<double> holds, times;
  for (int i = 0; i < 5; ++i) {
    const double begin = now();
    run_command(setup, cluster, {"backup", "create"});
    times.push_back(now() - begin);
    const std::string metrics(HttpWire(http).ask(http_request("GET", "/metrics")));
    if (!metrics.contains(kMetric)) die("the broker reports no hold");
    holds.push_back(std::stod(metrics.substr(metrics.find(kMetric) + kMetric.size())) * 1e3);
  }
  return {{"hold", "ms", median(holds)},
          {"hold, longest", "ms", std::ranges::max(holds)},
          {"first backup", "s", times.front()},
          {"backup without new records", "s", times.back()}};
}

Workload upload_workload(std::string name, const std::string& checksum,
                         std::vector<Target> targets) {
  return {.name = std::move(name),
          .what = "prod-64k-sustained while every record is uploaded with " + checksum,
          .targets = std::move(targets),
          .runs_max = 3,
          .ours = [=](const Setup& s, double& others) { return upload_run(s, others, checksum); },
          .ceiling = [](const Setup& s, double& others) { return upload_run(s, others, ""); },
          .against = "untiered"};
}

Workload history_workload(std::string name, const std::string& verb,
                          Values (*run)(const Setup&, uint64_t)) {
  return {.name = std::move(name),
          .what = "a tiered partition of 10 GiB is " + verb + ", written to, and read at offset 0",
          .targets = {{"until usable", true, 2, 1.2}},
          .runs_max = 1,
          .ours = [run](const Setup& s, double&) { return run(s, scaled_bytes(s, 10_GiB)); },
          .ceiling = [run](const Setup& s, double&) { return run(s, 0); },
          .against = "16 MiB",
          .needs_weed = true};
}

}  // namespace

std::vector<Workload> tier_workloads() {
  return {
      upload_workload("tier-produce", "x-amz-checksum-crc32c", {{"throughput", true, 0.8, 0.9}}),
      upload_workload("tier-produce-md5", "content-md5", {}),
      {.name = "tier-cold",
       .what = "four consumers read records that are only in SeaweedFS",
       .targets = {{"cold reads / bare GETs", false, 0.8, 0.9},
                   {"hot p99, cold reads / alone", false, 1.5, 1.1},
                   {"hot p99, cold reads / bare GETs", false, 1.5, 1.1}},
       .runs_max = 3,
       .ours = cold_run,
       .needs_weed = true},
      history_workload("tier-move", "moved", move_run),
      history_workload("tier-restore", "restored", restore_run),
      {.name = "tier-memory",
       .what = "10,000 objects are uploaded and read",
       .targets = {{"memory after reading all", true, 1.1, 1.0}},
       .runs_max = 1,
       .ours = [](const Setup& s, double&) { return memory_run(s, 10'000); },
       .ceiling = [](const Setup& s, double&) { return memory_run(s, 1000); },
       .against = "1,000"},
      {.name = "backup-10k",
       .what = "backups of 10,000 partitions with one record each",
       .targets = {{"hold", false, 50, 25}},
       .runs_max = 1,
       .ours = hold_run}};
}

}  // namespace taffrail::bench
