// A cluster whose files a test damages, and whose operator accepts the loss.
#pragma once

#include <gmock/gmock.h>

#include <ranges>

#include "broker/support/transaction_world.h"
#include "controller/controller.h"
#include "partition/partition.h"
#include "sim/kafka/aimed/damage.h"
#include "storage/store.h"

namespace taffrail::test {

struct LossWorld : TransactionCluster {
  static constexpr auto kAccepted = protocol::ErrorCode::kNone;

  static NodeConfig config(uint64_t snapshot_entries) {
    NodeConfig c = transaction_config();
    c.shards = 1;
    c.snapshot_entries = c.metadata_snapshot_entries = snapshot_entries;
    return c;
  }
  explicit LossWorld(uint32_t brokers = 1, uint64_t snapshot_entries = 10'000, int txn_version = 2)
      : TransactionCluster(txn_version, config(snapshot_entries), {}, brokers) {}

  void write(const std::string& value) {
    run([&](Wire& wire) { EXPECT_EQ(wire.produce("t", batch_of({value})).error_code, kAccepted); },
        leader_of("t"));
  }
  void transact(const std::vector<std::string>& values, bool commits) {
    for (const std::string& value : values) EXPECT_EQ(send(0, value), kAccepted) << value;
    EXPECT_EQ(commits ? commit() : abort(), kAccepted);
    world.run_for(100_ms);
  }
  void commit_offset(int64_t at, const std::string& metadata = "", const char* group = "g") {
    protocol::OffsetCommitRequest request;
    request.group_id = group;
    request.topics.emplace_back().name = "t";
    auto& partition = request.topics[0].partitions.emplace_back();
    partition.committed_offset = Offset(at);
    partition.committed_metadata = metadata;
    EXPECT_EQ(ask(group_coordinator(), request, 7).topics.at(0).partitions.at(0).error_code,
              kAccepted);
  }
  void trim(int64_t start) {
    const uint32_t leader = leader_of("t");
    world.run_fiber(cluster.broker(leader), [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(replica(leader, "t")->delete_records(task, Offset(start), runtime.now() + 5_s));
    });
  }
  void move_to_segments() {
    world.run_for(1_s);
    for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
      if (cluster.node(i) == nullptr) continue;
      world.run_fiber(cluster.broker(i), [&](Task& task, Runtime&) {
        EXPECT_TRUE(cluster.node(i)->context().store()->checkpoint(task));
      });
    }
  }
  /// The file and the position of the next chunk of `topic`, by broker.
  using Chunks = std::map<uint32_t, std::pair<std::string, size_t>>;
  Chunks next_chunks(const std::string& topic = "t") {
    move_to_segments();
    Chunks chunks;
    for (uint32_t i = 0; i < cluster.broker_count(); ++i)
      if (const Partition* partition = replica(i, topic))
        for (const auto& [path, file] : world.disk(cluster.broker(i)).image().files())
          if (path.starts_with(partition->log().directory()) && path.ends_with(".log"))
            chunks[i] = {path, file->size()};
    return chunks;
  }
  /// The brokers keep running.
  void rot_headers(const Chunks& chunks) {
    for (const auto& [i, at] : chunks)
      EXPECT_TRUE(world.disk(cluster.broker(i))
                      .rot_at(at.first, at.second, 32, 20, world.stream(sim::StreamKind::kTest)));
  }
  /// Stops the broker, and flips bits `shift` bytes after `needle` in the files with `suffix`.
  void flip(uint32_t broker, std::string_view suffix, std::string_view needle, size_t shift = 0) {
    world.run_for(2_s);
    if (cluster.node(broker) != nullptr) world.kill(cluster.broker(broker));
    bool found = false;
    for (const auto& [path, file] : world.disk(cluster.broker(broker)).image().files()) {
      const size_t at = file->read_durable(0, file->size()).find(needle);
      if (!path.ends_with(suffix) || at == std::string::npos) continue;
      sim::DiskImage::rot(*file, (at + shift) / sim::kPageBytes, 1,
                          world.stream(sim::StreamKind::kTest), (at + shift) % sim::kPageBytes, 1);
      found = true;
    }
    EXPECT_TRUE(found) << needle;
  }
  void restart() {
    for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
      if (cluster.node(i) != nullptr) world.kill(cluster.broker(i));
      world.restart(cluster.broker(i));
    }
    world.run_for(20_s);
  }
  void flip_everywhere(std::string_view suffix, std::string_view needle, size_t shift = 0) {
    for (uint32_t i = 0; i < cluster.broker_count(); ++i) flip(i, suffix, needle, shift);
    restart();
  }
  /// Cuts the only log of `topic` before the record with `needle`, by damage to all later headers.
  void lose_end(std::string_view topic, std::string_view needle) {
    world.run_for(2_s);
    const TopicId meant = cluster.node(0)->controller()->image().find_topic(topic)->id;
    sim::SimDisk& disk = world.disk(cluster.broker(0));
    const auto sites = sim::find_frames(
        disk, cluster.node(0)->context().store()->options(), [&](const WalFrame& frame) {
          return frame.key.topic == meant && frame.kind == FrameKind::kEntry;
        });
    world.kill(cluster.broker(0));
    for (const sim::DamageSite& site : sites | std::views::reverse) {
      disk.rot_at(site.path, site.position, 1, 1, world.stream(sim::StreamKind::kTest));
      const sim::InodeRef file = disk.image().find(site.path).value();
      if (file->read_durable(site.position, file->size() - site.position).contains(needle)) break;
    }
    restart();
  }
  bool is_assigned(std::string_view topic, uint32_t broker) {
    const TopicRecord* record = cluster.node(broker)->controller()->image().find_topic(topic);
    return record == nullptr ||
           std::ranges::count(record->partitions.at(0).replicas,
                              BrokerId(static_cast<int32_t>(broker + 1)), &ReplicaId::node) > 0;
  }
  /// Has every running replica find its damage, and returns what they report to health.
  std::string troubles(const std::string& topic = "t") {
    std::string all;
    for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
      if (!cluster.serving(i)) continue;
      Partition* partition = replica(i, topic);
      if (partition == nullptr && !is_assigned(topic, i)) continue;
      if (partition == nullptr) return "not open";
      world.run_fiber(cluster.broker(i), [&](Task& task, Runtime&) {
        EXPECT_TRUE(partition->log().scrub(task, partition->log().first_stored(), 1_GiB));
      });
      all += partition->group()->trouble();
    }
    return all;
  }
  std::string elect(const std::string& topic = "t", protocol::ErrorCode expected = kAccepted) {
    EXPECT_THAT(troubles(topic), testing::HasSubstr("--unclean"));
    protocol::ElectLeadersRequest request;
    request.election_type = 1;
    request.timeout_ms = 15'000;
    request.topic_partitions.emplace().push_back({topic, {0}, {}});
    const auto result = ask(0, request, 2).replica_election_results.at(0).partition_result.at(0);
    EXPECT_EQ(result.error_code, expected) << result.error_message.value_or("");
    world.run_for(5_s);
    EXPECT_EQ(troubles(topic).empty(), expected == kAccepted);
    return result.error_message.value_or("");
  }
  void move(const std::string& topic, const std::vector<uint32_t>& brokers) {
    std::vector<BrokerId> ids;
    ids.reserve(brokers.size());
    for (const uint32_t broker : brokers) ids.emplace_back(static_cast<int32_t>(broker + 1));
    protocol::AlterPartitionReassignmentsRequest request;
    request.topics.push_back({topic, {{0, ids, {}}}, {}});
    EXPECT_EQ(ask(0, request, 1).responses.at(0).partitions.at(0).error_code, kAccepted);
    world.run_for(10_s);
    EXPECT_EQ(cluster.await_settled(60_s), std::nullopt);
  }
  /// The topic "c" gets a batch for each key, and is compacted.
  void write_compacted(const std::vector<std::string>& keys) {
    create_topic("c", 1, static_cast<int16_t>(cluster.broker_count()),
                 {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "3000"}});
    for (const std::string& key : keys)
      run(
          [&](Wire& wire) {
            BatchBuilder batch;
            batch.add(wire.runtime().wall_now().ms, key, "v");
            wire.produce("c", batch.finish());
          },
          leader_of("c"));
    world.run_for(20_s);
  }
  std::string fetch_compacted() {
    std::string records;
    run([&](Wire& wire) { records = as_text(wire.fetch("c", 0).records.flat()); }, leader_of("c"));
    return records;
  }
  bool has_topic(std::string_view name, uint32_t broker = 0) {
    return cluster.serving(broker) &&
           cluster.node(broker)->controller()->image().find_topic(name) != nullptr;
  }
};

}  // namespace taffrail::test
