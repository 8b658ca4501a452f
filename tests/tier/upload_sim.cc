// Goal: records leave the disks only when the bucket has them, and retention treats both as one
// log. Method: one partition on three simulated brokers, asked directly. The objects that its table
// names are read from the store's own memory.
#include <gmock/gmock.h>

#include "partition/command.h"
#include "record/builder.h"
#include "tier/object/object.h"
#include "tier/parts.h"
#include "tier/support/site.h"

namespace taffrail::tier {
namespace {

using testing::HasSubstr;
using Trouble = sim::ObjectStore::Trouble;

class Uploads : public testing::Test, public test::Site {
 protected:
  Uploads() : Site(1, options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions made = test::tiny_objects();
    made.config.storage.flush_bytes = 1_KiB;
    made.config.storage.segment_bytes = 3_KiB;
    return made;
  }
  ItemReply submit(const ControllerCommand& command) {
    ItemReply reply;
    world.run_fiber(
        cluster.broker(0),
        [&](Task& task, Runtime& runtime) {
          reply =
              shard(0).controller().submit(task, command, runtime.now() + 10_s).value().items.at(0);
        },
        20_s);
    return reply;
  }
  /// Returns the refusal. An empty `topic` stands for the cluster.
  std::string set(const char* name, const std::string& value, const std::string& topic = "t") {
    AlterConfigsCommand command;
    command.resources.push_back({topic.empty() ? int8_t{4} : int8_t{2},
                                 topic,
                                 {{name, AlterConfigsCommand::Op::kSet, value}}});
    return submit(command).message;
  }
  void create(ConfigMap configs) {
    CreateTopicsCommand command;
    command.topics.push_back({.name = "t",
                              .partition_count = 1,
                              .replication_factor = 3,
                              .configs = std::move(configs)});
    key.topic = submit(command).topic;
    world.run_for(5_s);
  }
  void create_tiered(const char* local_bytes = "5000") {
    create({{"remote.storage.enable", "true"}, {"local.retention.bytes", local_bytes}});
  }
  BrokerContext& shard(uint32_t i) { return cluster.node(i)->context(); }
  uint32_t leading() { return cluster.leader_of(key).value(); }
  Partition& leader() { return *shard(leading()).find_partition(key); }
  TierState table() { return *leader().tiering().applied(); }
  int64_t start() { return leader().view().log_start.value; }
  int64_t local_start() { return leader().log().start_offset().value; }
  void on_leader(const std::function<void(Task&, Runtime&)>& body) {
    world.run_fiber(cluster.broker(leading()), body, 120_s);
  }
  /// Each batch has one record of the same key, and 500 bytes.
  void write(int count) {
    on_leader([&](Task& task, Runtime& runtime) {
      for (int i = 0; i < count; ++i) {
        BatchBuilder batch;
        batch.add(runtime.wall_now().ms, "k", std::string(429, 'v'));
        const Appended appended = leader().append(batch.finish(), Acks::kAll, true).value();
        ASSERT_FALSE(leader().wait_acknowledged(task, appended, Acks::kAll, runtime.now() + 5_s));
      }
    });
    world.run_for(5_s);
  }
  void trim(int64_t to) {
    on_leader([&](Task& task, Runtime& runtime) {
      EXPECT_EQ(leader().delete_records(task, Offset(to), runtime.now() + 5_s).value().value, to);
    });
  }
  void move(std::vector<BrokerId> to) {
    MovePartitionsCommand command;
    command.partitions.push_back({"t", 0, std::move(to)});
    EXPECT_EQ(submit(command).message, "");
    world.run_for(10_s);
  }
  void restart_all(Duration wait = 15_s) {
    world.power_cut_all();
    for (const sim::NodeId machine :
         {cluster.broker(0), cluster.broker(1), cluster.broker(2), store.machine()})
      world.restart(machine);
    world.run_for(wait);
  }
  TierFigures figures() { return shard(leading()).tiers().figures().value(); }
  std::string archive() { return "prod/" + archive_of(shard(0).controller().image())->name; }
  std::string key_of(const ObjectId& id) {
    return folder_of(archive(), key) + name_of(table().line, id);
  }
  std::string object_at(int64_t offset) {
    return store.objects.lower_bound(key_of({table().generation, Offset(offset + 1), 0}))->first;
  }
  /// The number of batches from the log start on that the table reaches.
  int64_t uploaded() {
    const auto footers = [&](const ObjectId& id) {
      return std::make_shared<const Footer>(
          parse_object(as_bytes(store.objects.at(key_of(id)).bytes)).value());
    };
    int64_t count = 0;
    for (Offset at(start()); at < table().uploaded_end();) {
      const auto footer = footers(find_row(table().rows, at, footers).value().object);
      const Slice bytes(store.objects.at(key_of(footer->id)).bytes);
      for (const Block& block : footer->blocks)
        count += std::ranges::count_if(
            split_block(block, bytes.sub(block.position, block.size_bytes)).value(),
            [&](const Slice& batch) { return BatchView::of(batch)->base_offset() >= at; });
      at = footer->id.end;
    }
    return count;
  }

  PartitionKey key;
};

TEST_F(Uploads, TheTableAndBothStartsSurviveRestartsAndReachANewReplica) {
  EXPECT_EQ(set("taffrail.trash.retention.ms", "0", ""), "");
  create_tiered();
  move({BrokerId(1), BrokerId(2)});
  write(100);
  trim(7);
  restart_all();
  move({BrokerId(3)});
  EXPECT_EQ(leading(), 2u);
  EXPECT_EQ(start(), 7);
  EXPECT_GE(local_start(), 80);
  EXPECT_LE(local_start(), 90);
  EXPECT_GE(uploaded(), local_start() - 7);
}

TEST_F(Uploads, NothingIsDroppedWithoutTheMarkerOrWhileCopyingIsDisabled) {
  create_tiered("-2");
  write(50);
  auto marker = store.objects.extract(archive() + "/marker");
  EXPECT_EQ(set("local.retention.bytes", "0"), "");
  world.run_for(10_s);
  EXPECT_EQ(set("remote.log.copy.disable", "true"), "");
  store.objects.insert(std::move(marker));
  world.run_for(10_s);
  EXPECT_EQ(local_start(), 0);
  EXPECT_EQ(set("remote.log.copy.disable", "false"), "");
  world.run_for(10_s);
  EXPECT_EQ(local_start(), 50);
  EXPECT_EQ(uploaded(), 50);
}

TEST_F(Uploads, RetentionCountsEachByteOnceAndCanBePaused) {
  create_tiered("15000");
  write(200);
  EXPECT_EQ(set("taffrail.retention.paused", "true"), "");
  EXPECT_EQ(set("retention.bytes", "45000"), "");
  world.run_for(15_s);
  EXPECT_EQ(start(), 0);
  EXPECT_EQ(set("taffrail.retention.paused", "false"), "");
  world.run_for(15_s);
  EXPECT_LE(start(), 110);
  EXPECT_GE(start(), 100);
  EXPECT_GE(local_start(), 160);
}

TEST_F(Uploads, AnOutageIsReportedAndStopsNeitherProducersNorRetention) {
  create_tiered();
  write(50);
  const TierState before = table();
  store.suffer(Trouble::kAway, 1000_s);
  write(50);
  world.run_for(35_s);
  EXPECT_LE(local_start(), before.uploaded_end().value);
  EXPECT_EQ(figures().partitions_behind, 1);
  EXPECT_EQ(set("retention.bytes", "15000"), "");
  world.run_for(15_s);
  EXPECT_GE(start(), 60);
  store.heal();
  world.run_for(40_s);
  EXPECT_GT(table().generation, before.generation);
  EXPECT_GE(start() + uploaded(), 90);
  EXPECT_EQ(figures().partitions_behind, 0);
}

TEST_F(Uploads, DisablingNeedsConsentAndThenDeletesOnlyColdRecords) {
  create_tiered();
  write(50);
  const int64_t local = local_start();
  EXPECT_THAT(set("remote.storage.enable", "false"), HasSubstr("delete.on.disable"));
  EXPECT_EQ(set("remote.log.delete.on.disable", "true"), "");
  world.run_for(5_s);
  EXPECT_LT(start(), local);
  EXPECT_EQ(set("remote.storage.enable", "false"), "");
  world.run_for(5_s);
  EXPECT_EQ(start(), local);
  EXPECT_TRUE(table().rows.empty());
}

TEST_F(Uploads, ConflictingConfigsAreRefusedAlsoAsDefaults) {
  create_tiered();
  EXPECT_THAT(set("cleanup.policy", "compact"), HasSubstr("cannot include compact"));
  EXPECT_THAT(set("log.cleanup.policy", "compact", ""), HasSubstr("Topic t "));
  EXPECT_THAT(set("retention.bytes", "4999"), HasSubstr("cannot exceed"));
  EXPECT_THAT(set("local.retention.ms", "-1"), HasSubstr("cannot exceed"));
  EXPECT_EQ(set("remote.log.copy.disable", "true"), "");
  EXPECT_THAT(set("taffrail.backup", "true", ""), HasSubstr("copy.disable"));
  EXPECT_THAT(set("taffrail.backup.retention.ms", "1199999", ""), HasSubstr("four times"));
}

TEST_F(Uploads, CompactionBeginsAGenerationWithoutTheReplacedRecords) {
  create({{"taffrail.backup", "true"}, {"cleanup.policy", "compact"}});
  for (int round = 0; round < 3; ++round) write(50);
  world.run_for(10_s);
  EXPECT_GE(table().compacted_end.value, 120);
  EXPECT_GE(table().uploaded_end().value, 140);
  EXPECT_LT(uploaded(), 30);
}

// The command is that of an earlier leader, which had compacted further than this one.
TEST_F(Uploads, NoDropEndsBeforeATombstoneThatMayBeForgotten) {
  create_tiered("-2");
  write(50);
  ASSERT_TRUE(leader().tiering().droppable(Offset(29)));
  on_leader([&](Task&, Runtime&) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kForget;
    command.start = Offset(30);
    Entry entry;
    entry.meta.kind = EntryKind::kCommand;
    entry.meta.base_offset = Offset(50);
    entry.payload = command.encode();
    ASSERT_TRUE(leader().group()->propose(std::span(&entry, 1)));
  });
  world.run_for(1_s);
  EXPECT_FALSE(leader().tiering().droppable(Offset(29)));
  EXPECT_GE(leader().tiering().droppable(Offset(50)).value().first, Offset(30));
}

TEST_F(Uploads, ANewLeaderUploadsAgainIfAnObjectIsMissingAndItsLogIsComplete) {
  create({{"taffrail.backup", "true"}});
  write(50);
  store.objects.erase(key_of(table().rows.back().object));
  restart_all();
  EXPECT_GE(uploaded(), 40);
  EXPECT_EQ(figures().damaged_objects, 0);
}

TEST_F(Uploads, AMissingObjectStopsDropsUntilItIsBack) {
  create_tiered();
  write(50);
  const int64_t local = local_start();
  auto lost = store.objects.extract(object_at(0));
  restart_all();
  write(50);
  world.run_for(30_s);
  EXPECT_GT(figures().damaged_objects, 0);
  EXPECT_EQ(local_start(), local);
  store.objects.insert(std::move(lost));
  world.run_for(30_s);
  EXPECT_GE(local_start(), 80);
}

TEST_F(Uploads, RecordsWhoseObjectHasVanishedAreUploadedAgainBeforeTheirDrop) {
  create_tiered("-2");
  // Only the second round has cold records.
  for (const int end : {50, 100}) {
    EXPECT_EQ(set("local.retention.bytes", "-2"), "");
    write(50);
    store.objects.erase(object_at(end - 25));
    EXPECT_EQ(set("local.retention.bytes", "0"), "");
    world.run_for(30_s);
    EXPECT_EQ(local_start(), end);
    EXPECT_EQ(uploaded(), end);
  }
}

TEST_F(Uploads, AStateFromBeforeTheFirstDropHidesNoRecords) {
  create_tiered("-2");
  move({BrokerId(1)});
  write(50);
  const Tiering::Saved early{{leader().applied().index, leader().tiering().applied()}};
  EXPECT_EQ(set("local.retention.bytes", "15000"), "");
  world.run_for(5_s);
  leader().tiering().restore(early);
  write(50);
  EXPECT_EQ(start(), 0);
  EXPECT_GE(local_start(), 60);
}

TEST_F(Uploads, ALeaderWithAnOldSnapshotReplaysItsTableBeforeItServes) {
  create({{"local.retention.bytes", "15000"}});
  write(50);
  const Snapshot old{leader().applied(), Offset(0), leader().encoded_state()};
  EXPECT_EQ(set("remote.storage.enable", "true"), "");
  world.run_for(10_s);
  ASSERT_GT(local_start(), 0);
  for (uint32_t i = 0; i < 3; ++i) {
    const auto replace = [&](Task& task, Runtime&) {
      Log& log = shard(i).find_partition(key)->log();
      log.snapshot().outdate();
      EXPECT_TRUE(log.save_snapshot(task, old));
    };
    world.run_fiber(cluster.broker(i), replace, 10_s);
  }
  restart_all({});
  ASSERT_TRUE(
      world.run_until([&] { return cluster.leader_of(key) && leader().is_leader(); }, 30_s));
  EXPECT_EQ(start(), 0);
}

TEST_F(Uploads, ALeaderWhoseTableLacksColdRecordsHandsOver) {
  create_tiered();
  write(30);
  const Tiering::Saved early{{leader().applied().index, leader().tiering().applied()}};
  write(50);
  for (const Tiering::Saved& left : {early, Tiering::Saved{}}) {
    leader().tiering().restore(left);
    world.run_for(5_s);
    write(30);
    EXPECT_EQ(start(), 0);
    EXPECT_GE(uploaded(), local_start());
  }
}

TEST_F(Uploads, ALeaderWithoutTableOrSuccessorGivesUpNoRecordsUntilTheyAreTrimmed) {
  EXPECT_EQ(set("taffrail.backup.interval.ms", "2000", ""), "");
  EXPECT_EQ(set("taffrail.backup.retention.ms", "8000", ""), "");
  create_tiered();
  move({BrokerId(1)});
  for (const bool knows_line : {true, false}) {
    write(50);
    const int64_t first = start();
    const std::string object = object_at(first);
    const auto bare = std::make_shared<TierState>(TierState{.line = table().line});
    leader().tiering().restore({{leader().applied().index, knows_line ? bare : nullptr}});
    EXPECT_EQ(start(), first);
    on_leader([&](Task& task, Runtime& runtime) {
      EXPECT_FALSE(
          leader().tiering().cold->read(task, leader(), Offset(first), 1, runtime.now() + 100_ms));
      const TierReply reply = shard(0).tiers().serve(task, {TierRequest::Action::kReport});
      EXPECT_EQ(std::ranges::count(reply.findings, "object damaged", &TierFinding::name), 1);
    });
    write(10);
    world.run_for(60_s);
    EXPECT_EQ(start(), first);
    ASSERT_TRUE(store.objects.contains(object));
    trim(local_start());
    world.run_for(30_s);
    EXPECT_EQ(start() + uploaded(), leader().view().high_watermark.value);
    EXPECT_EQ(figures().damaged_objects, 0);
  }
}

TEST_F(Uploads, ARestartDoesNotDropTheGoodCopyOfADamagedBlock) {
  create_tiered();
  write(50);
  EXPECT_EQ(set("local.retention.bytes", "-2"), "");
  write(50);
  store.objects.at(object_at(75)).bytes.at(100) ^= 1;
  on_leader([&](Task& task, Runtime&) {
    const TierRequest verify{.action = TierRequest::Action::kVerify, .partitions = {{key}}};
    EXPECT_EQ(shard(leading()).tiers().serve(task, verify).findings.size(), 1U);
  });
  EXPECT_EQ(set("local.retention.bytes", "0"), "");
  restart_all(40_s);
  ASSERT_TRUE(std::ranges::any_of(store.objects,
                                  [](const auto& one) {
                                    const auto footer = parse_object(as_bytes(one.second.bytes));
                                    return footer && footer->rows.back().base.value <= 75 &&
                                           75 < footer->id.end.value;
                                  }))
      << "the local log begins at " << local_start();
  EXPECT_EQ(local_start(), 100);
  EXPECT_EQ(uploaded(), 100);
}

// An unclean election replays the log without a snapshot.
TEST_F(Uploads, TheLocalLogAloneShowsWhichColdRecordsAreDeleted) {
  create_tiered();
  write(30);
  trim(7);
  write(50);
  Offset stated;
  on_leader([&](Task& task, Runtime&) {
    Log& log = leader().log();
    for (LogIndex at = log.first_index(); at <= log.last_index(); at = at + 1) {
      const Entry entry = log.read_entries(task, at, 1_MiB, 1).value().at(0);
      if (entry.meta.kind == EntryKind::kCommand)
        stated = std::max(stated, PartitionCommand::decode(entry.payload).value().start);
    }
  });
  EXPECT_EQ(stated.value, 7);
}

// Compaction may have removed the command that moved the start, and the snapshots may be lost.
TEST_F(Uploads, AStartThatOnlyTheLogKnowsIsNotTakenForLostObjects) {
  create({});
  write(30);
  on_leader([&](Task&, Runtime&) {
    Log& log = leader().log();
    EXPECT_TRUE(log.set_log_start(Offset(7), log.first_index(), std::nullopt));
  });
  world.run_for(10_s);
  EXPECT_EQ(set("remote.storage.enable", "true"), "");
  world.run_for(10_s);
  EXPECT_EQ(start(), 7);
}

// The cut stands for a log that has lost the entries of its newest tables.
TEST_F(Uploads, ACutTableKeepsColdRecordsAndDistrustsTheRest) {
  create_tiered("12000");
  write(10);
  const auto early = leader().tiering().applied();
  for (int end = 60; end < 300; end += 50) {
    write(50);
    const ObjectId newest = table().rows.back().object;
    Tiering::Saved saved{{leader().applied().index, leader().tiering().applied()}};
    Tiering::cut(saved, leader().log().prefix().index, Offset(local_start()));
    leader().tiering().restore(saved);
    leader().tiering().apply(early, leader().log().first_index());
    store.objects.erase(key_of(newest));
    world.run_for(5_s);
    EXPECT_EQ(start(), 0);
    EXPECT_GE(uploaded(), end - 10);
  }
}

TEST_F(Uploads, DeleteRecordsWaitsForTheUploadOfAPendingBackup) {
  create({{"taffrail.backup", "true"}});
  write(3);
  on_leader(
      [&](Task&, Runtime& runtime) { leader().tiering().keep_for_backup(runtime.now() + 60_s); });
  trim(2);
  ASSERT_TRUE(leader().tiering().applied());
  EXPECT_EQ(table().rows.at(0).base.value, 0);
  store.suffer(Trouble::kAway, 1000_s);
  write(3);
  trim(6);
}

TEST_F(Uploads, AMoveOrAFullDiskDropsEarly) {
  create_tiered("-2");
  EXPECT_EQ(set("follower.fetch.last.tiered.offset.enable", "true", ""), "");
  move({BrokerId(1)});
  write(50);
  EXPECT_EQ(local_start(), 0);
  move({BrokerId(1), BrokerId(2)});
  EXPECT_GE(local_start(), 40);
  write(50);
  EXPECT_LE(local_start(), 50);
  on_leader([&](Task& task, Runtime& runtime) {
    const DiskSpace space = runtime.disk().space(task).value();
    world.disk(cluster.broker(leading())).limit_space((space.total - space.free) / 5);
  });
  world.run_for(5_s);
  EXPECT_GE(local_start(), 90);
}

// A mirror's first copy and a replay of history write such records for hours.
TEST_F(Uploads, RecordsThatArriveExpiredShareTheirObjects) {
  create({{"remote.storage.enable", "true"}, {"local.retention.ms", "60000"}});
  on_leader([&](Task& task, Runtime& runtime) {
    for (int i = 0; i < 1000; ++i) {
      BatchBuilder batch;
      batch.add(runtime.wall_now().ms - 3'600'000, "k", "v");
      ASSERT_TRUE(leader().append(batch.finish(), Acks::kAll, true));
      ASSERT_TRUE(runtime.sleep_for(task, 1_ms));
    }
  });
  world.run_for(65_s);
  EXPECT_EQ(local_start(), 1000);
  // The records fill 18 objects.
  EXPECT_LE(store.objects.size(), 30U);
}

TEST_F(Uploads, TheCopyRateIsKept) {
  EXPECT_EQ(set("remote.log.manager.copy.max.bytes.per.second", "2000", ""), "");
  create({{"taffrail.backup", "true"}});
  write(100);
  EXPECT_LT(uploaded(), 35);
  world.run_for(30_s);
  EXPECT_GE(uploaded(), 90);
}

}  // namespace
}  // namespace taffrail::tier
