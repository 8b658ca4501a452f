// Goal: damage that nobody reads is found by the scrub, and repaired from the other replicas.
// Method: records that lie in segments of three brokers; a page of one of them rots, or can no
// longer be read, and no client comes near it.
#include <gtest/gtest.h>

#include "base/internal_topics.h"
#include "broker/support/broker_world.h"
#include "consensus/driver/driver.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "partition/partition.h"

namespace taffrail::test {
namespace {

struct Repair : testing::Test {
  static NodeConfig busy_config() {
    NodeConfig config = small_config();
    config.housekeeping_interval = 200_ms;
    config.scrub_round = 2_s;
    config.snapshot_entries = 20;
    config.metadata_snapshot_entries = 2;
    config.storage.flush_bytes = 4_KiB;
    config.storage.wal_segments_kept = 1;
    config.storage.wal_segment_bytes = 64_KiB;
    config.storage.segment_bytes = 128_KiB;
    return config;
  }
  explicit Repair(const NodeConfig& config = busy_config()) : w(81, 3, config) {
    w.create_topic("t", 1, 3);
    leader = w.leader_of("t");
    w.run(
        [&](Wire& wire) {
          for (int i = 0; i < 60; ++i)
            wire.produce("t", batch_of({std::string(8'000, static_cast<char>('a' + i % 26))}));
        },
        leader);
    w.world.run_for(3_s);
  }
  uint64_t repaired(uint32_t broker) {
    uint64_t out = 0;
    for (BrokerShard* shard : w.cluster.node(broker)->shards()) out += shard->driver()->repaired();
    return out;
  }
  /// The largest segment file of a partition on that broker.
  sim::InodeRef segment_of(uint32_t broker) {
    sim::InodeRef best;
    for (const auto& [path, file] : w.world.disk(w.cluster.broker(broker)).image().files())
      if (path.ends_with(".log") &&
          (best == nullptr || sim::DiskImage::pages_at_rest(*file).size() >
                                  sim::DiskImage::pages_at_rest(*best).size()))
        best = file;
    return best;
  }

  BrokerWorld w;
  uint32_t leader = 0;
};

TEST_F(Repair, RotThatNobodyReadsIsFoundAndRepaired) {
  const uint32_t victim = (leader + 1) % 3;
  const sim::InodeRef file = segment_of(victim);
  ASSERT_NE(file, nullptr);
  const auto pages = sim::DiskImage::pages_at_rest(*file);
  ASSERT_GT(pages.size(), 4u) << "the records were to lie in segments";
  sim::DiskImage::rot(*file, pages[pages.size() / 2], 3, w.world.stream(sim::StreamKind::kTest));
  w.world.run_for(10_s);
  EXPECT_GE(repaired(victim), 1u);
  EXPECT_TRUE(w.replica(victim, "t")->log().holes().empty());
  EXPECT_GE(w.log_lines("damage found in stored records").size(), 1u);
}

TEST_F(Repair, EveryStoredRecordIsReadOnceInEachRound) {
  const sim::DiskStats& disk = w.world.disk(w.cluster.broker(leader)).stats();
  const uint64_t before = disk.read_bytes;
  w.world.run_for(busy_config().scrub_round * 10);
  const uint64_t rounds = (disk.read_bytes - before) / w.replica(leader, "t")->log().size_bytes();
  EXPECT_GE(rounds, 9u);
  EXPECT_LE(rounds, 11u);
}

// Snapshots of a partition's producers, and of the metadata: both are in memory, and written again
// from there.
TEST_F(Repair, ASnapshotThatNobodyReadsIsFoundAndWrittenAgain) {
  const uint32_t victim = (leader + 1) % 3;
  size_t rotten = 0;
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files()) {
    if (!path.ends_with("/snapshot")) continue;
    sim::DiskImage::rot(*file, 0, 30, w.world.stream(sim::StreamKind::kTest));
    ++rotten;
  }
  ASSERT_GE(rotten, 2u);
  w.world.run_for(10_s);
  EXPECT_EQ(w.log_lines("the snapshot was written again").size(), rotten);
  w.run([&](Wire&) {});
  size_t whole = 0;
  w.world.run_fiber(w.cluster.broker(victim), [&](Task& task, Runtime&) {
    for (BrokerShard* shard : w.cluster.node(victim)->shards())
      for (Log* log : shard->store()->logs())
        whole += log->snapshot().id() && log->snapshot().read(task) ? 1 : 0;
  });
  EXPECT_GE(whole, rotten);
}

TEST_F(Repair, RotOnTheLeaderIsRepaired) {
  const sim::InodeRef file = segment_of(leader);
  ASSERT_NE(file, nullptr);
  const auto pages = sim::DiskImage::pages_at_rest(*file);
  ASSERT_GT(pages.size(), 4u);
  sim::DiskImage::rot(*file, pages[pages.size() / 2], 3, w.world.stream(sim::StreamKind::kTest));
  w.world.run_for(10_s);
  EXPECT_GE(repaired(leader), 1u);
  EXPECT_TRUE(w.replica(leader, "t")->log().holes().empty());
}

// A broker that was away comes back without entries that nobody has any more: the others' log
// begins behind them. Its own begins there then, with what the partition was by then. Seed 492 with
// a group waited for them without end.
TEST_F(Repair, EntriesDeletedEverywhereAreSkipped) {
  const uint32_t victim = (leader + 1) % 3;
  w.world.kill(w.cluster.broker(victim));
  w.run(
      [&](Wire& wire) {
        protocol::DeleteRecordsRequest request;
        request.timeout_ms = 20'000;
        request.topics.push_back({"t", {{0, Offset(50), {}}}, {}});
        EXPECT_EQ(wire.ask(request, 2).topics.at(0).partitions.at(0).error_code,
                  protocol::ErrorCode::kNone);
      },
      leader);
  w.world.run_for(3_s);
  ASSERT_GT(w.replica(leader, "t")->log().first_index(), LogIndex(1));
  // The first page of each segment: without its header nothing of it is known.
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files()) {
    if (!path.ends_with(".log")) continue;
    const auto pages = sim::DiskImage::pages_at_rest(*file);
    if (pages.size() < 4) continue;
    sim::DiskImage::rot(*file, pages[0], 2000, w.world.stream(sim::StreamKind::kTest));
  }
  w.world.restart(w.cluster.broker(victim));
  w.world.run_for(10_s);
  const Partition* there = w.replica(victim, "t");
  ASSERT_NE(there, nullptr);
  EXPECT_GE(w.log_lines("has already deleted or compacted").size(), 1u);
  EXPECT_TRUE(there->log().holes().empty());
  EXPECT_EQ(there->applied(), w.replica(leader, "t")->applied());
  EXPECT_EQ(there->view().log_start, w.replica(leader, "t")->view().log_start);
  w.run(
      [&](Wire& wire) {
        EXPECT_EQ(wire.produce("t", batch_of({"more"})).error_code, protocol::ErrorCode::kNone);
      },
      leader);
  w.world.run_for(1_s);
  EXPECT_EQ(there->view().log_end, w.replica(leader, "t")->view().log_end);
}

// The damaged replica wins the election, and the other replicas have deleted the entries that it
// lacks. It has no snapshot of its own, so it cannot apply anything.
struct DamagedLeader : Repair {
  static NodeConfig without_snapshots() {
    NodeConfig config = busy_config();
    config.snapshot_entries = config.metadata_snapshot_entries = 10'000;
    return config;
  }
  explicit DamagedLeader(const NodeConfig& config = without_snapshots()) : Repair(config) {}

  void link(uint32_t a, uint32_t b, bool up) {
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)})
      up ? w.world.unblock(w.cluster.broker(from), w.cluster.broker(to))
         : w.world.block(w.cluster.broker(from), w.cluster.broker(to));
  }
  /// Writes so much that the earlier entries of all logs remain only in segments.
  void overwrite_write_ahead_logs() {
    w.run(
        [](Wire& wire) {
          for (int i = 0; i < 60; ++i) wire.produce("t", batch_of({std::string(8'000, 'x')}));
        },
        w.leader_of("t"));
    w.world.run_for(1_s);
  }
  /// Deletes records of `leader`'s replica. The victim stores the command, and dies before it can
  /// carry it out.
  void delete_and_kill_victim(const std::string& topic, Offset below) {
    const RaftGroup& group = *w.replica(victim, topic)->group();
    const LogIndex before = group.log().last_index();
    w.world.spawn(w.cluster.broker(leader), "delete", [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(w.replica(leader, topic)->delete_records(task, below, runtime.now() + 10_s));
    });
    ASSERT_TRUE(w.world.run_until([&] { return group.raft().durable() > before; }, 10_s));
    w.world.kill(w.cluster.broker(victim));
    w.world.run_for(1_s);
  }

  /// Restarts all brokers, with the victim's segments of `key` destroyed.
  void damage_and_restart(const PartitionKey& key) {
    for (uint32_t i = 0; i < 3; ++i)
      if (w.cluster.node(i) != nullptr) w.world.kill(w.cluster.broker(i));
    for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files())
      if (path.ends_with(".log") && path.contains(key.text()))
        sim::DiskImage::rot(*file, 0, 2000, w.world.stream(sim::StreamKind::kTest));
    for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  }
  void damage_and_elect_victim(const PartitionKey& key) {
    damage_and_restart(key);
    const auto victim_leads = [&] {
      const RaftGroup* damaged = w.cluster.replica(victim, key);
      const bool leads = damaged != nullptr && damaged->role() == Role::kLeader;
      for (const uint32_t i : {leader, third})
        if (RaftGroup* group = w.cluster.replica(i, key)) group->stand_by(!leads);
      return leads;
    };
    ASSERT_TRUE(w.world.run_until(victim_leads, 30_s));
    const auto holes = w.cluster.replica(victim, key)->log().holes();
    ASSERT_FALSE(holes.empty());
    ASSERT_TRUE(w.world.run_until(
        [&] { return w.cluster.replica(leader, key) && w.cluster.replica(third, key); }, 10_s));
    for (const uint32_t i : {leader, third})
      ASSERT_GT(w.cluster.replica(i, key)->log().first_index(), holes.front().first);
  }

  uint32_t victim = (leader + 1) % 3;
  uint32_t third = (leader + 2) % 3;
};

TEST_F(DamagedLeader, TheMetadataIsRestoredFromAFollowersSnapshot) {
  // A snapshot deletes the entries that the previous snapshot covers.
  for (const char* topic : {"u", "v"}) {
    w.create_topic(topic, 1, 3);
    for (const uint32_t i : {leader, third})
      w.world.run_fiber(w.cluster.broker(i), [&](Task& task, Runtime&) {
        EXPECT_TRUE(const_cast<Controller*>(w.cluster.node(i)->controller())->save_image(task));
      });
  }
  overwrite_write_ahead_logs();
  ASSERT_NO_FATAL_FAILURE(damage_and_elect_victim(kMetadataPartition));
  ASSERT_TRUE(w.cluster.await_serving(30_s));
  EXPECT_TRUE(w.cluster.replica(victim, kMetadataPartition)->log().holes().empty());
  w.create_topic("w", 1, 3);
  for (const char* topic : {"t", "u", "v", "w"}) EXPECT_NE(w.replica(victim, topic), nullptr);
}

TEST_F(DamagedLeader, APartitionIsServedAgainWithItsRemainingRecords) {
  const PartitionKey key = w.replica(victim, "t")->key();
  ASSERT_NO_FATAL_FAILURE(delete_and_kill_victim("t", Offset(50)));
  ASSERT_NO_FATAL_FAILURE(damage_and_elect_victim(key));
  w.world.run_for(15_s);
  EXPECT_TRUE(w.cluster.replica(victim, key)->log().holes().empty());
  w.run(
      [&](Wire& wire) {
        EXPECT_EQ(wire.produce("t", batch_of({"more"})).base_offset, Offset(60));
        EXPECT_EQ(wire.fetch("t", 49).error_code, protocol::ErrorCode::kOffsetOutOfRange);
        EXPECT_EQ(wire.fetch("t", 50).error_code, protocol::ErrorCode::kNone);
      },
      w.leader_of("t"));
}

// The former leader holds all the damaged entries and none of the next term, and the third replica
// stays away. The victim cannot send the former leader an entry before it is repaired.
TEST_F(DamagedLeader, IsRepairedByAReplicaThatEndsWhereTheHoleEnds) {
  const PartitionKey key = w.replica(victim, "t")->key();
  std::vector<sim::InodeRef> old_segments;
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files())
    if (path.ends_with(".log") && path.contains(key.text())) old_segments.push_back(file);
  const LogIndex old_end = w.replica(victim, "t")->log().last_index();
  w.world.run_fiber(w.cluster.broker(victim),
                    [&](Task&, Runtime&) { w.replica(victim, "t")->log().end_segment(); });
  w.world.run_for(1_s);
  for (const uint32_t i : {victim, third}) link(leader, i, false);
  w.world.run_for(5_s);
  overwrite_write_ahead_logs();
  for (const uint32_t i : {victim, third}) w.world.kill(w.cluster.broker(i));
  for (const sim::InodeRef& file : old_segments)
    sim::DiskImage::rot(*file, 0, 2000, w.world.stream(sim::StreamKind::kTest));
  link(leader, victim, true);
  w.world.restart(w.cluster.broker(victim));
  ASSERT_TRUE(w.world.run_until([&] { return w.cluster.replica(victim, key) != nullptr; }, 30_s));
  ASSERT_EQ(w.cluster.replica(victim, key)->raft().log().known_from(), old_end + 1);
  w.world.run_for(15_s);
  EXPECT_TRUE(w.cluster.replica(victim, key)->log().holes().empty());
  EXPECT_EQ(w.replica(leader, "t")->view().high_watermark, Offset(120));
}

// The damage is in the log of a group coordinator. The timeouts leave a leader that is cut off
// several seconds before it steps down.
struct DamagedCoordinator : DamagedLeader {
  static NodeConfig slow_to_step_down() {
    NodeConfig config = without_snapshots();
    config.groups.offsets_partitions = 1;
    config.raft.election_min = 1_s;
    config.raft.election_max = 6_s;
    config.leader_return = false;
    return config;
  }
  DamagedCoordinator() : DamagedLeader(slow_to_step_down()) {
    w.run([](Wire& wire) {
      protocol::FindCoordinatorRequest find;
      find.key = "g";
      (void)wire.ask(find, 3);
    });
    w.world.run_for(3_s);
    leader = w.leader_of(offsets);
    victim = (leader + 1) % 3;
    third = (leader + 2) % 3;
  }
  protocol::ErrorCode commit(uint32_t broker, int64_t offset) {
    protocol::OffsetCommitRequest request;
    request.group_id = "g";
    request.generation_id_or_member_epoch = -1;
    request.topics.push_back({"t", {}, {{0, Offset(offset), 1, std::string(4'000, 'm'), {}}}, {}});
    protocol::ErrorCode code{};
    w.run([&](Wire& wire) { code = wire.ask(request, 9).topics.at(0).partitions.at(0).error_code; },
          broker);
    return code;
  }

  const std::string offsets{kOffsetsTopic};
};

// The snapshot arrives after the other two replicas have elected a leader, whose commits it holds.
TEST_F(DamagedCoordinator, AcknowledgesNothingWithTheStateOfALaterTerm) {
  for (int i = 0; i < 20; ++i) ASSERT_EQ(commit(leader, i), protocol::ErrorCode::kNone);
  overwrite_write_ahead_logs();
  const PartitionKey key = w.replica(victim, offsets)->key();
  ASSERT_NO_FATAL_FAILURE(delete_and_kill_victim(offsets, Offset(15)));

  // The victim's repair fails as long as it is a follower.
  damage_and_restart(key);
  const auto stand_by = [&](uint32_t broker, bool on) {
    if (RaftGroup* group = w.cluster.replica(broker, key)) group->stand_by(on);
  };
  ASSERT_TRUE(w.world.run_until(
      [&] {
        for (uint32_t i = 0; i < 3; ++i) stand_by(i, true);
        return w.cluster.serving(0) && w.cluster.serving(1) && w.cluster.serving(2);
      },
      30_s));
  stand_by(victim, false);
  const NoteKind& asks = *NoteKind::find("raft.repair_leader");
  ASSERT_TRUE(w.world.run_until([&] { return w.world.noted(asks) > 0; }, 10_s));
  const Partition& damaged = *w.replica(victim, offsets);
  ASSERT_TRUE(damaged.high_watermark_is_current());

  // The request for the snapshot stalls, and the follower that was not asked takes over.
  const uint32_t asked = std::min(leader, third);
  const uint32_t successor = std::max(leader, third);
  const auto machine = [&](uint32_t broker) { return w.cluster.broker(broker).value; };
  sim::SimNet& net = w.world.net();
  net.block(machine(victim), machine(asked));
  net.block(machine(victim), machine(successor));
  net.block(machine(successor), machine(victim));
  w.world.run_for(1100_ms);
  stand_by(successor, false);
  w.world.run_fiber(w.cluster.broker(successor), [&](Task&, Runtime&) {
    w.cluster.node(successor)->shards().front()->on_sender_gone(damaged.leader());
  });
  ASSERT_TRUE(w.world.run_until(
      [&] { return w.replica(successor, offsets)->leads_with_all_applied(); }, 1_s));
  w.world.run_for(10_ms);
  for (int i = 20; i < 25; ++i) ASSERT_EQ(commit(successor, i), protocol::ErrorCode::kNone);
  w.world.run_for(300_ms);
  net.unblock(machine(victim), machine(asked), /*at_once=*/true);

  ASSERT_TRUE(w.world.run_until([&] { return damaged.is_leader(); }, 2_s));
  EXPECT_LE(damaged.applied().term, damaged.epoch()) << "the state was cut";
  EXPECT_NE(commit(victim, 99), protocol::ErrorCode::kNone);
}

// An unclean election gives up entries that only `leader` still holds, and the other replicas
// commit different entries in their place. The victim is then damaged, and reaches only `leader`.
struct GivenUpReplica : DamagedLeader {
  static constexpr std::string_view kGivenUp = "this record is given up";
  static constexpr ProducerId kOldProducer{7}, kNewProducer{8};

  void produce(uint32_t broker, ProducerId producer, int sequence, std::string_view value) {
    const Slice batch = batch_of({std::string(value)}, {.producer_id = producer,
                                                        .producer_epoch = ProducerEpoch(0),
                                                        .base_sequence = Sequence(sequence)});
    w.run(
        [&](Wire& wire) {
          EXPECT_EQ(wire.produce("t", batch).error_code, protocol::ErrorCode::kNone);
        },
        broker);
  }
  void delete_below(Offset offset) {
    w.world.run_fiber(w.cluster.broker(leader), [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(w.replica(leader, "t")->delete_records(task, offset, runtime.now() + 10_s));
    });
    w.world.run_for(3_s);
  }

  /// Commits records on `leader` and the victim only. `last_step` has to kill the victim.
  void diverge(const std::function<void()>& last_step) {
    link(third, leader, false);
    link(third, victim, false);
    for (int i = 0; i < 5; ++i) produce(leader, kOldProducer, i, kGivenUp);
    last_step();
    link(leader, victim, false);
    link(third, victim, true);
    for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files()) {
      if (!path.ends_with(".wal")) continue;
      const std::string bytes = file->read_durable(0, file->size());
      for (size_t at = bytes.find(kGivenUp); at != bytes.npos; at = bytes.find(kGivenUp, at + 1))
        sim::DiskImage::rot(*file, at / sim::kPageBytes, 3, w.world.stream(sim::StreamKind::kTest),
                            at % sim::kPageBytes, 8);
    }
    w.cluster.set_unclean(victim, true);
    w.world.restart(w.cluster.broker(victim));
    w.world.run_for(30_s);
    w.cluster.set_unclean(victim, false);
    protocol::ElectLeadersRequest elect;
    elect.election_type = 1;
    elect.timeout_ms = 30'000;
    elect.topic_partitions.emplace().push_back({"t", {0}, {}});
    w.run([&](Wire& wire) { (void)wire.ask(elect, 2); }, third);
    w.world.run_for(2_s);
    ASSERT_EQ(w.replica(third, "t")->view().high_watermark, Offset(60));
    produce(w.leader_of("t"), kNewProducer, 0, "kept");
    w.world.run_for(1_s);
  }
  void diverge() {
    diverge([&] { w.world.kill(w.cluster.broker(victim)); });
  }

  /// Damages the victim's files that end with `suffix`, except the first `spared`. The intact
  /// replica returns only later.
  void damage_and_meet_given_up_replica(std::string_view suffix, size_t spared = 0) {
    const std::string id = w.replica(third, "t")->key().text();
    for (const uint32_t i : {victim, third}) w.world.kill(w.cluster.broker(i));
    size_t files = 0;
    for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files())
      if (path.ends_with(suffix) && path.contains(id) && ++files > spared)
        sim::DiskImage::rot(*file, 0, 2000, w.world.stream(sim::StreamKind::kTest));
    ASSERT_GT(files, spared);
    link(leader, victim, true);
    w.world.restart(w.cluster.broker(victim));
    w.world.run_for(8_s);
    w.world.restart(w.cluster.broker(third));
    w.world.run_for(20_s);
  }

  void expect_victim_has_the_new_history() {
    const Partition& repaired = *w.replica(victim, "t");
    const Partition& intact = *w.replica(third, "t");
    EXPECT_TRUE(repaired.log().holes().empty());
    EXPECT_EQ(repaired.applied(), intact.applied());
    EXPECT_EQ(repaired.view().log_start, intact.view().log_start);
    EXPECT_EQ(repaired.producer_table().find(kOldProducer), nullptr);
    EXPECT_NE(repaired.producer_table().find(kNewProducer), nullptr);
    w.world.run_fiber(w.cluster.broker(victim), [&](Task& task, Runtime&) {
      const auto entries =
          repaired.log().read_entries(task, repaired.log().first_index(), 16_MiB, 1000);
      ASSERT_TRUE(entries);
      for (const Entry& entry : *entries)
        EXPECT_EQ(intact.log().term_at(entry.meta.index), entry.meta.term)
            << "entry " << entry.meta.index.value;
    });
  }
};

TEST_F(GivenUpReplica, ItsEntriesFillNoHole) {
  ASSERT_NO_FATAL_FAILURE(diverge());
  overwrite_write_ahead_logs();
  ASSERT_NO_FATAL_FAILURE(damage_and_meet_given_up_replica(".log"));
  EXPECT_FALSE(w.log_lines("has not confirmed entry").empty());
  expect_victim_has_the_new_history();
}

TEST_F(GivenUpReplica, ItsEntriesFillNoHoleAfterAnIntactSegment) {
  ASSERT_NO_FATAL_FAILURE(diverge());
  overwrite_write_ahead_logs();
  ASSERT_NO_FATAL_FAILURE(damage_and_meet_given_up_replica(".log", /*spared=*/1));
  expect_victim_has_the_new_history();
}

TEST_F(GivenUpReplica, ItsSnapshotDoesNotReplaceTheFrontOfALog) {
  ASSERT_NO_FATAL_FAILURE(diverge([&] {
    const RaftGroup& group = *w.replica(leader, "t")->group();
    const LogIndex before = group.log().last_index();
    w.world.spawn(w.cluster.broker(leader), "delete", [&](Task& task, Runtime& runtime) {
      (void)w.replica(leader, "t")->delete_records(task, Offset(50), runtime.now() + 10_s);
    });
    EXPECT_TRUE(w.world.run_until([&] { return group.commit() > before; }, 10_s));
    w.world.kill(w.cluster.broker(victim));
  }));
  ASSERT_EQ(w.replica(leader, "t")->view().log_start, Offset(50));
  overwrite_write_ahead_logs();
  ASSERT_NO_FATAL_FAILURE(damage_and_meet_given_up_replica(".log"));
  EXPECT_FALSE(w.log_lines("has not confirmed entry").empty());
  expect_victim_has_the_new_history();
}

TEST_F(GivenUpReplica, ItsProducersDoNotReplaceADamagedSnapshot) {
  delete_below(Offset(30));
  ASSERT_NO_FATAL_FAILURE(diverge());
  ASSERT_NO_FATAL_FAILURE(damage_and_meet_given_up_replica("/snapshot"));
  expect_victim_has_the_new_history();
}

// A file that was cut short lacks one chunk after another, and the next one is only missed when the
// one before it is there. A broker spent a second on each: a partition of which it led could not
// change its members for a minute.
TEST(RepairOfMuch, ChunksAreRepairedWithoutPauses) {
  NodeConfig config = Repair::busy_config();
  config.scrub_round = 3600_s;
  config.snapshot_entries = 1000;
  config.storage.segment_bytes = 16_MiB;
  BrokerWorld w(82, 3, config);
  w.create_topic("t", 1, 3);
  const uint32_t leader = w.leader_of("t"), victim = (leader + 1) % 3;
  w.run(
      [&](Wire& wire) {
        for (int i = 0; i < 60; ++i)
          wire.produce("t", batch_of({std::string(8'000, static_cast<char>('a' + i % 26))}));
      },
      leader);
  w.world.run_for(3_s);
  w.world.kill(w.cluster.broker(victim));
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(victim)).image().files()) {
    if (!path.ends_with(".log")) continue;
    const auto pages = sim::DiskImage::pages_at_rest(*file);
    for (size_t i = 1; i < pages.size(); ++i)
      sim::DiskImage::rot(*file, pages[i], 100, w.world.stream(sim::StreamKind::kTest));
  }
  w.world.restart(w.cluster.broker(victim));
  const Instant began = w.world.now();
  const auto caught_up = [&] {
    const Partition* there = w.replica(victim, "t");
    return there != nullptr && there->applied() == w.replica(leader, "t")->applied();
  };
  EXPECT_TRUE(w.world.run_until(caught_up, 120_s));
  EXPECT_LE(w.world.now() - began, 5_s);
  EXPECT_GE(w.log_lines("were repaired from broker").size(), 10u) << "or little of it was missing";
}

TEST_F(Repair, IntactLogsAreNotReportedDamaged) {
  w.world.run_for(20_s);
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(repaired(i), 0u);
  EXPECT_TRUE(w.log_lines("damage found").empty());
}

}  // namespace
}  // namespace taffrail::test
