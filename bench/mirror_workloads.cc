// Mirrors between two clusters of one broker each, driven by the commands that an operator uses.
#include <fmt/core.h>

#include <algorithm>
#include <fstream>

#include "generator.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_commit.h"
#include "tool.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

constexpr const char* kTopic = "bench";
constexpr const char* kRate = "throughput to the last answer";

std::string address_of(const Cluster& site) { return fmt::format("127.0.0.1:{}", site.ports()[0]); }

/// Both sites know it as the source `name`. West has a core of its own, as in prod-64k.
Cluster start_site(const Setup& setup, const std::string& name) {
  Setup own = setup;
  own.scratch += "/" + name;
  Cluster site = Cluster::taffrail(own, 1, {"mirror.sources_dir=" + setup.scratch},
                                   /*on_all_cores=*/name != "west");
  std::ofstream(own.scratch + ".properties") << "bootstrap.servers=" << address_of(site) << "\n";
  create_topic(site.ports(), "first", 1, 1);
  return site;
}

Tool add_mirror(const Setup& setup, const Cluster& west) {
  return {setup,
          {setup.broker, "mirror", "add", "east", "--topics", kTopic, "--timeout=120", "-b",
           address_of(west)}};
}

// Its default batches of 16 KiB would be slower.
Tool start_mirror_maker(const Setup& setup, const Cluster& east, const Cluster& west) {
  const std::string path = setup.scratch + "/mm2.properties";
  std::ofstream file(path);
  file << "clusters=east,west\neast->west.enabled=true\neast->west.topics=" << kTopic
       << "\neast.bootstrap.servers=" << address_of(east)
       << "\nwest.bootstrap.servers=" << address_of(west)
       << "\nreplication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy"
          "\nwest.producer.batch.size=262144\nemit.heartbeats.enabled=false"
          "\nsync.topic.acls.enabled=false\nreplication.factor=1\n";
  for (const char* kind : {"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic",
                           "offset.storage", "status.storage", "config.storage"})
    file << kind << ".replication.factor=1\n";
  file.close();
  return {setup,
          {"java", "-Xms256M", "-Xmx2G", "-XX:+UseG1GC",
           "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", setup.kafka_libs + "/*",
           "org.apache.kafka.connect.mirror.MirrorMaker", path}};
}

/// A partition without a leader counts as empty.
int64_t count_records(Wire& wire, int32_t partitions) {
  protocol::ListOffsetsRequest request{.topics = {{.name = kTopic}}};
  for (int32_t p = 0; p < partitions; ++p)
    request.topics[0].partitions.push_back({p, -1, protocol::ListOffsetsTimestamp::kLatest, {}});
  const auto response = wire.ask(request, 5);
  if (!response) die("ListOffsets was not answered");
  int64_t sum = 0;
  for (const auto& topic : response->topics)
    for (const auto& partition : topic.partitions)
      sum += std::max<int64_t>(partition.offset.value, 0);
  return sum;
}

uint64_t measured_bytes(const Setup& setup) {
  return (uint64_t{1} << 30) * static_cast<uint64_t>(setup.records) / 1'000'000;
}

// The first third of the backlog warms the target and the JVM.
Values copy_run(const Setup& setup, double& others, bool by_mirror_maker) {
  constexpr int32_t kPartitions = 16;
  const Cluster east = start_site(setup, "east");
  const Cluster west = start_site(setup, "west");
  const Leaders leaders = create_topic(east.ports(), kTopic, kPartitions, 1);
  const Requests requests = build_produces(kTopic, kPartitions, 64 * 1024, 1024);
  const uint64_t bytes = std::max(measured_bytes(setup), uint64_t{64} << 20) * 3 / 2;
  produce_closed(leaders, requests, kPartitions, 4, bytes);
  east.wait_in_segments();
  fetch_closed(leaders, kTopic, kPartitions, 1 << 20, bytes);  // It fills the page cache.
  Wire source(east.ports()[0]);
  Wire target(west.ports()[0]);
  const int64_t all = count_records(source, kPartitions);

  const WarmPages pages(1.1 * static_cast<double>(bytes));
  Tool tool = by_mirror_maker ? start_mirror_maker(setup, east, west) : add_mirror(setup, west);
  tool.await([&] { return count_records(target, kPartitions) >= all / 3; });
  const Stretch stretch(west);
  const int64_t left = all - count_records(target, kPartitions);
  const double begin = now();
  const double source_before = east.cpu();
  const double tool_before = by_mirror_maker ? tool.cpu() : 0;
  if (left < all / 3) die("the copy was too short to measure; raise --records");
  tool.await([&] { return count_records(target, kPartitions) >= all; });
  const double seconds = now() - begin;
  const double tool_cpu = by_mirror_maker ? tool.cpu() - tool_before : 0;
  west.wait_in_segments();
  const double source_cpu = east.cpu() - source_before;
  const Stretch::Cost cost = stretch.end();
  others = std::max(others, cost.others - (source_cpu + tool_cpu) / cost.seconds);
  const double gb = static_cast<double>(left) / requests.records * requests.batch_bytes / 1e9;
  return {{kRate, "MB/s", gb * 1e3 / seconds},
          {"CPU per GB", "s", (cost.cpu + tool_cpu) / gb},
          {"copying process: CPU per GB", "s", (by_mirror_maker ? tool_cpu : cost.brokers) / gb},
          {"source: CPU per GB", "s", source_cpu / gb},
          {"memory at most", "MiB",
           (west.rss_peak() + (by_mirror_maker ? tool.rss_peak() : 0)) / (1 << 20)}};
}

bool is_accepted(Wire& wire, const std::string& frame) {
  const auto answer = wire.exchange(as_bytes(frame));
  if (!answer) die("a produce was not answered");
  return produce_error(*answer) == 0;
}

/// Returns once west has copied one record of each partition.
Requests mirror_partitions(const Setup& setup, const Cluster& east, const Cluster& west,
                           int32_t partitions) {
  create_topic(east.ports(), kTopic, partitions, 1);
  const Requests requests = build_produces(kTopic, partitions, 1, 100);
  Wire source(east.ports()[0]);
  for (const std::string& frame : requests.frames)
    if (!is_accepted(source, frame)) die("the source has refused a record");
  Tool add = add_mirror(setup, west);
  add.finish();
  Wire target(west.ports()[0], 60);
  add.await([&] { return count_records(target, partitions) >= partitions; }, 0.2);
  return requests;
}

Values idle_run(const Setup& setup, double&) {
  const Cluster east = start_site(setup, "east");
  const Cluster west = start_site(setup, "west");
  mirror_partitions(setup, east, west, 10'000);
  constexpr double kSeconds = 30;  // Six rounds, and one review of the source's leaders.
  sleep_until(now() + kSeconds);   // The first round writes an entry to each partition.
  const double target = west.cpu();
  const double source = east.cpu();
  const double written = west.written();
  sleep_until(now() + kSeconds);
  return {{"idle CPU", "% of a core", (west.cpu() - target) / kSeconds * 100},
          {"source: idle CPU", "% of a core", (east.cpu() - source) / kSeconds * 100},
          {"written", "KiB", (west.written() - written) / 1024},
          {"memory", "MiB", west.rss() / (1 << 20)}};
}

// A writer changes to west at its first refusal.
/// Each group has an offset in ten partitions, and records left to read.
void add_idle_groups(const Cluster& site, int32_t groups, int32_t partitions) {
  Wire wire(find_coordinator(site.ports()[0], "idle", protocol::CoordinatorType::kGroup));
  const double give_up = now() + 60;
  for (int32_t group = 0; group < groups;) {
    protocol::OffsetCommitRequest request{.group_id = fmt::format("idle-{}", group)};
    request.topics.push_back({.name = kTopic});
    for (int32_t i = 0; i < 10; ++i)
      request.topics[0].partitions.push_back(
          {.partition_index = (group + i) % partitions, .committed_offset = Offset(0)});
    const auto response = wire.ask(request, 8);
    if (!response || now() > give_up) die("the groups cannot commit");
    if (response->topics.at(0).partitions.at(0).error_code == protocol::ErrorCode::kNone) ++group;
  }
}

Values switch_run(const Setup& setup, int32_t groups) {
  constexpr int32_t kPartitions = 1000;
  const Cluster east = start_site(setup, "east");
  const Cluster west = start_site(setup, "west");
  const Requests requests = mirror_partitions(setup, east, west, kPartitions);
  if (groups > 0) add_idle_groups(east, groups, kPartitions);
  Wire to_east(east.ports()[0]);
  Wire to_west(west.ports()[0]);
  struct Writer {
    size_t partition;
    Wire* wire;
    double accepted_at = now();
  };
  std::vector<Writer> writers;
  for (size_t p = 0; p < kPartitions; p += 111) writers.push_back({p, &to_east});
  const double begin = now();
  Tool promote(setup, {setup.broker, "mirror", "promote", "east", "--source-config",
                       setup.scratch + "/east.properties", "--reverse", "west", "--yes",
                       "--timeout=120", "-b", address_of(west)});
  double pause = 0;
  int64_t accepted = kPartitions;
  promote.await([&] {
    for (Writer& writer : writers) {
      if (!is_accepted(*writer.wire, requests.frames[writer.partition])) {
        writer.wire = &to_west;
        continue;
      }
      ++accepted;
      pause = std::max(pause, now() - writer.accepted_at);
      writer.accepted_at = now();
      if (writer.wire == &to_west) writer.wire = nullptr;
    }
    std::erase_if(writers, [](const Writer& writer) { return writer.wire == nullptr; });
    return writers.empty();
  });
  promote.finish();
  if (count_records(to_west, kPartitions) != accepted) die("west lacks acknowledged records");
  promote.await([&] { return count_records(to_east, kPartitions) == accepted; });
  return {{"writes paused, longest", "s", pause}, {"until east follows", "s", now() - begin}};
}

}  // namespace

std::vector<Workload> mirror_workloads() {
  const auto copy = [](const Setup& s, double& others) { return copy_run(s, others, false); };
  const auto produce = [](const Setup& s, double& others) {
    return produce_run(Cluster::taffrail(s, 1), 64 * 1024, 1024, measured_bytes(s), 1, others);
  };
  return {{.name = "mirror-64k",
           .what = "a mirror copies a backlog of prod-64k from another broker",
           .targets = {{kRate, true, 0.8, 1}},
           .ours = copy,
           .ceiling = produce,
           .against = "prod-64k"},
          {.name = "mirror-64k-mm2",
           .what = "mirror-64k, and MirrorMaker 2 between the same brokers",
           .targets = {{"copying process: CPU per GB", true, 0.33, 0.2}},
           .ours = copy,
           .ceiling = [](const Setup& s, double& others) { return copy_run(s, others, true); },
           .against = "mm2",
           .needs_kafka_tools = true},
          {.name = "mirror-idle-10k",
           .what = "a mirror of 10,000 partitions that get no records",
           .targets = {{"idle CPU", false, 2, 1}},
           .runs_max = 1,
           .ours = idle_run},
          {.name = "mirror-switch",
           .what = "a mirror of 1,000 partitions is promoted and reversed",
           .targets = {{"writes paused, longest", false, 0.3, 0.2}},
           .ours = [](const Setup& s, double&) { return switch_run(s, 0); }},
          {.name = "mirror-switch-groups",
           .what = "mirror-switch with 1,000 groups that have just committed",
           .targets = {{"writes paused, longest", false, 1, 0.5}},
           .ours = [](const Setup& s, double&) { return switch_run(s, 1000); }}};
}

}  // namespace taffrail::bench
