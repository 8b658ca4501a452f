// Goal: a log is deleted only on a record that names it (I-M20), leaves the trash by each of its
// exits, and can be undeleted until then. Method: commands as they are typed, in the simulator.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/producer/producer.h"
#include "node/balance/usage_survey.h"
#include "node/shard/shard.h"
#include "sim/world/sim_net.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

class TrashTerminal : public Terminal {
 public:
  using Terminal::Terminal;

  /// Creates a topic of one partition with one record, and returns its id.
  std::string fill(const std::string& name, const std::vector<std::string>& flags = {}) {
    std::vector<std::string> words{"topic", "create", name, "-p", "1"};
    words.insert(words.end(), flags.begin(), flags.end());
    ok(words);
    ok({"produce", name, "-k", "k", "-v", "value of " + name});
    return shard().controller().image().find_topic(name)->id.text();
  }
  BrokerShard& shard(uint32_t broker = 0) { return *cluster.node(broker)->shards().front(); }
  bool keeps(const std::string& id, uint32_t broker = 0) {
    world.run_for(3_s);
    return shard(broker).store()->find_log({Uuid::parse(id), 0}) != nullptr;
  }
  /// The files of the broker that hold `text`, with its position.
  std::map<std::string, uint64_t> files_with(const std::string& text, uint32_t broker = 0) {
    std::map<std::string, uint64_t> found;
    for (const auto& [path, file] : world.disk(cluster.broker(broker)).image().files())
      if (const size_t at = file->read_durable(0, file->size()).find(text); at != std::string::npos)
        found[path] = at;
    return found;
  }
  void restart(uint32_t broker = 0) {
    world.restart(cluster.broker(broker));
    ASSERT_TRUE(cluster.await_serving(60_s));
    world.run_for(1_s);
  }
  /// Damages the record with that text on all three brokers.
  void lose_metadata_from(const std::string& text) {
    world.run_for(3_s);
    for (uint32_t i = 0; i < 3; ++i) {
      world.kill(cluster.broker(i));
      for (const auto& [path, at] : files_with(text, i))
        world.disk(cluster.broker(i))
            .rot_at(path, at, 1, 1, world.stream(sim::StreamKind::kWorkload));
    }
    for (const uint32_t i : {1U, 2U}) world.restart(cluster.broker(i));
    restart();
  }
  Usage usage() {
    Usage found;
    world.run_fiber(cluster.broker(0), [&](Task& task, Runtime&) {
      found = survey_usage(task, shard(), shard().channel(), {{BrokerId(1), {}}}, false);
    });
    return found;
  }
};

TEST(Strays, SurviveDamageToTheMetadataUntilTheyArePurged) {
  TrashTerminal t(1);
  t.ok({"topic", "create", "scratch-topic"});
  const std::string id = t.fill("orders");
  t.world.run_for(3_s);
  t.world.kill(t.cluster.broker(0));
  sim::SimDisk& disk = t.world.disk(t.cluster.broker(0));
  for (const auto& [path, at] : t.files_with("scratch-topic"))
    disk.rot_at(path, at, 1, 1, t.world.stream(sim::StreamKind::kWorkload));
  t.restart();
  ASSERT_EQ(t.ok({"topic", "ls", "--names"}), "");
  t.ok({"cluster", "config", "--default", "taffrail.retention.paused", "-C",
        "taffrail.trash.retention.ms=0"});
  disk.limit_space(200_MiB);
  ASSERT_TRUE(t.keeps(id));
  disk.unlimit_space();
  EXPECT_TRUE(t.usage().strays.contains({BrokerId(1), {Uuid::parse(id), 0}}));
  const Said health = t.type({"cluster", "health"});
  EXPECT_EQ(health.code, ExitCode::kUnhealthy);
  EXPECT_THAT(health.out, HasSubstr("stray logs"));
  EXPECT_THAT(t.ok({"trash", "ls"}), HasSubstr(id + "  stray"));
  EXPECT_THAT(t.type({"topic", "undelete", "orders", "--id", id}).error, HasSubstr("--partial"));
  t.ok({"topic", "undelete", "orders", "--id", id, "--partial"});
  EXPECT_EQ(t.ok({"consume", "orders", "-e"}), "value of orders\n");
  for (const auto& [broker, key] : t.usage().strays)
    t.ok({"trash", "purge", key.topic.text(), "--yes"});
  EXPECT_FALSE(t.keeps(id));
  t.ok({"cluster", "health"});
}

TEST(Strays, AreNotOverwrittenByNewPartitions) {
  TrashTerminal t(10, 3);
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1"});
  const std::string id = t.shard().controller().image().find_topic("t")->id.text();
  const auto widen = [&](const std::string& assignment) {
    return t.type({"kafka-topics", "--alter", "--topic", "t", "--partitions", "2",
                   "--replica-assignment", assignment});
  };
  t.world.run_for(1_s);
  t.ok({"topic", "create", "scratch-topic"});
  ASSERT_EQ(widen("1,1").code, ExitCode::kOk);
  t.ok({"produce", "t", "-p", "1", "-v", "old"});
  t.lose_metadata_from("scratch-topic");
  ASSERT_THAT(t.ok({"trash", "ls"}), HasSubstr(id + "  stray"));
  t.ok({"topic", "alter", "t", "--replicas", "3"});
  t.world.run_for(3_s);
  // The broker with the stray is stopped while the partition is added, moved and written.
  t.world.kill(t.cluster.broker(0));
  t.world.run_for(15_s);
  ASSERT_EQ(widen("1:2:3,2:3:1").code, ExitCode::kOk);
  t.ok({"produce", "t", "-p", "1", "-v", "new"});
  t.type({"topic", "move", "t", "1", "3", "2", "1"});
  for (int i = 0; i < 2; ++i) {
    if (i > 0) t.world.kill(t.cluster.broker(0));
    t.restart();
    t.world.run_for(5_s);
    ASSERT_THAT(t.ok({"trash", "ls"}), HasSubstr(id + "  stray"));
  }
  EXPECT_THAT(t.type({"cluster", "health", "-o", "json"}).out, HasSubstr("waits until they are"));
  t.ok({"topic", "undelete", "u", "--id", id, "--partial"});
  EXPECT_EQ(t.ok({"consume", "u", "-e"}), "old\n");
  t.ok({"trash", "purge", id, "--yes"});
  t.world.run_for(5_s);
  ASSERT_NE(t.cluster.replica(0, {Uuid::parse(id), 1}), nullptr);
  EXPECT_EQ(t.cluster.replica(0, {Uuid::parse(id), 1})->log().next_offset(), Offset(1));
  EXPECT_EQ(t.ok({"consume", "t", "-p", "1", "-e"}), "new\n");
}

TEST(Strays, AreNotOverwrittenByAReassignment) {
  TrashTerminal t(10, 3);
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1"});
  const std::string id = t.shard().controller().image().find_topic("t")->id.text();
  t.world.run_for(1_s);
  t.ok({"topic", "create", "scratch-topic"});
  t.ok({"topic", "move", "t", "0", "2"});
  t.world.run_for(2_s);
  t.ok({"produce", "t", "-v", "moved"});
  t.lose_metadata_from("scratch-topic");
  t.world.kill(t.cluster.broker(1));
  t.world.run_for(15_s);
  t.type({"topic", "move", "t", "0", "1", "2"}, "", 5_s);
  ASSERT_TRUE(t.shard().controller().image().find_partition({Uuid::parse(id), 0})->moving());
  t.restart(1);
  t.world.run_for(5_s);
  ASSERT_THAT(t.ok({"trash", "ls"}), HasSubstr(id + "  stray"));
  t.ok({"topic", "undelete", "u", "--id", id, "--partial"});
  EXPECT_EQ(t.ok({"consume", "u", "-e"}), "moved\n");
}

// Broker 3 stops after broker 1 has had damage, and before broker 1 can ask about it.
void leave_loss_undecided(TrashTerminal& t) {
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "2"});
  t.ok({"topic", "create", "scratch-topic"});
  t.ok({"topic", "create", "later"});
  t.world.run_for(3_s);
  t.world.kill(t.cluster.broker(0));
  for (const auto& [path, at] : t.files_with("scratch-topic"))
    t.world.disk(t.cluster.broker(0))
        .rot_at(path, at, 1, 1, t.world.stream(sim::StreamKind::kWorkload));
  t.world.run_for(5_s);
  t.cluster.on_metadata = [&t](uint32_t broker, const Entry* entry) {
    if (broker != 0 || entry == nullptr || entry->meta.kind != EntryKind::kCommand) return;
    const auto records = decode_records(entry->payload).value();
    const auto* registers = std::get_if<RegisterBroker>(&records.front());
    if (registers != nullptr && registers->broker.replica.node == BrokerId(1) &&
        t.shard().controller().image().find_topic("later") != nullptr)
      t.world.after(Duration{}, [&t] { t.world.power_cut(t.cluster.broker(2)); });
  };
  t.world.restart(t.cluster.broker(0));
  ASSERT_TRUE(t.world.run_until([&] { return !t.world.up(t.cluster.broker(2)); }, 30_s));
  t.cluster.on_metadata = nullptr;
  t.world.run_for(10_s);
}

TEST(UndecidedLoss, StopsDeletionOnAllBrokersUntilTheVoterAnswers) {
  for (const bool is_replaced : {false, true}) {
    NodeConfig config;
    config.housekeeping_interval = 500_ms;
    TrashTerminal t(12, 3, config);
    leave_loss_undecided(t);
    const auto kept = [&] {
      t.world.run_for(10_s);
      return t.ok({"consume", "t", "-e"});
    };
    t.ok({"produce", "t", "-f", "%d %v\\n"}, "1000 ancient\n");
    ASSERT_EQ(kept(), "ancient\n");
    EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("retention waits"));
    if (is_replaced) t.world.wipe(t.cluster.broker(2));
    t.restart(2);
    if (is_replaced) {
      ASSERT_EQ(kept(), "ancient\n");
      EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("retention paused"));
      t.ok({"cluster", "config", "--default", "taffrail.retention.paused"});
    }
    EXPECT_EQ(kept(), "");
    EXPECT_FALSE(t.type({"cluster", "health"}).out.contains("retention"));
  }
}

TEST(Undelete, KeepsItsSourceFromExpiring) {
  TrashTerminal t(11);
  const std::string id = t.fill("t", {"-C", "file.delete.delay.ms=5000"});
  t.ok({"topic", "rm", "t", "--yes"});
  ASSERT_TRUE(t.keeps(id));
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    while (t.shard().controller().image().find_topic("t") == nullptr)
      if (!runtime.sleep_for(task, 10_us)) return;
    t.world.net().block(t.cluster.client(0).value, t.cluster.broker(0).value);
    (void)runtime.sleep_for(task, 4_s);
    t.world.net().heal();
  };
  t.ok({"topic", "undelete", "t"});
  t.meanwhile = nullptr;
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "value of t\n");
  t.world.run_for(5_min);
  EXPECT_FALSE(t.keeps(id));
}

TEST(Undelete, RefusesProducersUntilItIsComplete) {
  TrashTerminal t(12);
  const std::string id = t.fill("t", {"-C", "cleanup.policy=compact"});
  t.ok({"topic", "rm", "t", "--yes"});
  ASSERT_TRUE(t.keeps(id));
  // The command's connections are held up, while a client on a broker's machine writes.
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    while (t.shard().controller().image().find_topic("t") == nullptr)
      if (!runtime.sleep_for(task, 10_us)) return;
    t.world.net().block(t.cluster.client(0).value, t.cluster.broker(0).value);
    (void)runtime.sleep_for(task, 4_s);
    t.world.net().heal();
  };
  t.world.spawn(t.cluster.broker(0), "test/producer", [&](Task& task, Runtime& beside) {
    while (t.shard().controller().image().find_topic("t") == nullptr)
      if (!beside.sleep_for(task, 1_ms)) return;
    client::Cluster view(beside, t.cluster.bootstrap());
    client::Producer producer(view, {});
    const auto sent = producer.send(task, "t", 0, {"k", "newer", {}, 1});
    EXPECT_FALSE(sent && sent->wait(task));
    producer.close(task);
    view.close(task);
  });
  t.ok({"topic", "undelete", "t"});
  t.meanwhile = nullptr;
  t.ok({"produce", "t", "-k", "k", "-v", "newest"});
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "value of t\nnewest\n");
}

TEST(Undelete, KeepsOffsetsAndAStartWithinABatch) {
  TrashTerminal t(14, 3);
  t.ok({"topic", "create", "t", "-p", "1"});
  t.ok({"produce", "t", "-v", "a"});
  t.ok({"produce", "t"}, "b\nc\nd\n");
  t.ok({"topic", "trim", "t", "--before", "2", "--yes"});
  t.world.run_for(3_s);
  t.ok({"topic", "rm", "t", "--yes"});
  t.world.run_for(3_s);
  t.ok({"topic", "undelete", "t"});
  t.ok({"produce", "t", "-v", "new"});
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-f", "%o %v,"}), "2 c,3 d,4 new,");
}

TEST(Undelete, JoinsCompactedLogsThatAreDamagedInDifferentTransactions) {
  TrashTerminal t(15, 3);
  t.ok({"topic", "create", "t", "-p", "1", "-C", "cleanup.policy=compact", "-C",
        "max.compaction.lag.ms=1000"});
  const std::vector<std::string> values{"first value", "second value", "third value"};
  for (const std::string& value : values)
    t.ok({"produce", "t", "--txn", "x", "-k", value, "-v", value});
  t.world.run_for(120_s);
  t.ok({"topic", "alter", "t", "-C", "max.compaction.lag.ms=" + std::to_string(INT64_MAX)});
  t.ok({"topic", "rm", "t", "--yes"});
  t.world.run_for(3_s);
  int damaged = 0;
  for (uint32_t i = 0; i < 3; ++i)
    for (const auto& [path, at] : t.files_with(values[i], i))
      if (path.ends_with(".compacted") &&
          t.world.disk(t.cluster.broker(i))
              .rot_at(path, at, 1, 1, t.world.stream(sim::StreamKind::kWorkload)))
        ++damaged;
  ASSERT_EQ(damaged, 3);
  t.ok({"topic", "undelete", "t"});
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-f", "%v,"}), "first value,second value,third value,");
}

TEST(Undelete, KeepsCompressedRecordsCompressed) {
  TrashTerminal t(13, 3);
  const std::string value(1000, 'a');
  std::string lines;
  for (int i = 0; i < 4000; ++i) lines += std::to_string(i) + value + "\n";
  t.ok({"topic", "create", "t", "-p", "1"});
  t.ok({"produce", "t", "--codec", "zstd"}, lines);
  t.ok({"produce", "t", "-v", "last"});
  t.ok({"topic", "rm", "t", "--yes"});
  t.world.run_for(3_s);
  t.ok({"topic", "undelete", "t"});
  t.ok({"produce", "t", "-v", "new"});
  EXPECT_TRUE(t.ok({"consume", "t", "-e"}) == lines + "last\nnew\n");
  t.world.run_for(3_s);
  EXPECT_THAT(t.files_with(value), testing::IsEmpty());
}

// The damage begins `before` bytes ahead of the text.
void damage_only_replica(TrashTerminal& t, bool in_segment,
                         const std::string& text = "value of orders", uint32_t before = 0) {
  t.fill("orders");
  t.ok({"produce", "orders", "-v", "the later record"});
  if (in_segment)
    t.world.run_fiber(t.cluster.broker(0), [&](Task& task, Runtime&) {
      EXPECT_TRUE(t.shard().store()->checkpoint(task));
    });
  t.world.run_for(3_s);
  t.world.kill(t.cluster.broker(0));
  for (const auto& [path, at] : t.files_with(text))
    if (path.ends_with(".wal") != in_segment)
      t.world.disk(t.cluster.broker(0))
          .rot_at(path, at - before, 1, 1, t.world.stream(sim::StreamKind::kWorkload));
  t.restart();
}

TEST(OnlyReplica, KeepsTheRecordsAfterADamagedOneInTheWriteAheadLog) {
  TrashTerminal t(1);
  damage_only_replica(t, false);
  const std::string health = t.type({"cluster", "health"}).out;
  EXPECT_THAT(health, HasSubstr("replica damaged"));
  EXPECT_THAT(health, testing::Not(HasSubstr("log cut")));
  t.ok({"topic", "elect", "orders", "0", "--unclean"});
  t.ok({"produce", "orders", "-v", "new"});
  t.world.kill(t.cluster.broker(0));
  t.restart();
  EXPECT_EQ(t.ok({"consume", "orders", "-e"}), "the later record\nnew\n");
  t.ok({"cluster", "health"});
}

TEST(OnlyReplica, HealthNotesALogThatDamageHasCut) {
  TrashTerminal t(1);
  damage_only_replica(t, false, "the later record", 100);  // That is the header of the last frame.
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("log cut"));
  t.world.kill(t.cluster.broker(0));
  t.restart();
  EXPECT_THAT(t.ok({"cluster", "health"}), testing::Not(HasSubstr("log cut")));
}

TEST(OnlyReplica, ReadingToTheEndTimesOutAtDamagedRecords) {
  TrashTerminal t(1);
  damage_only_replica(t, true);
  for (const char* how : {"--partition=0", "--group=g"})
    EXPECT_THAT(t.type({"consume", "orders", "-e", "--timeout", "3s", how}).error,
                HasSubstr("orders-0 ends at offset 2, but no records arrive from offset 0 on"));
}

TEST(Undelete, RestoresConfigsAndGuessesNoTopic) {
  TrashTerminal t(2);
  const std::string id = t.fill("t", {"-C", "cleanup.policy=compact", "-C", "retention.ms=1"});
  EXPECT_EQ(t.type({"trash", "purge", id, "--yes"}).code, ExitCode::kNotFound);
  EXPECT_THAT(t.type({"topic", "rm", "t", "--yes"}).error, HasSubstr("for up to 1 d"));
  t.ok({"topic", "create", "t"});
  EXPECT_EQ(t.type({"topic", "undelete", "t"}).code, ExitCode::kExists);
  t.ok({"topic", "rm", "t", "--yes"});
  ASSERT_TRUE(t.keeps(id));
  EXPECT_THAT(t.type({"topic", "undelete", "t"}).error, HasSubstr("2 topics named t"));
  t.ok({"topic", "undelete", "t", "--id", id, "--as", "u"});
  EXPECT_EQ(t.ok({"consume", "u", "-e"}), "value of t\n");
  EXPECT_EQ(t.shard().controller().image().find_topic("u")->configs,
            (ConfigMap{
                {"cleanup.policy", "compact"}, {"retention.bytes", "-1"}, {"retention.ms", "-1"}}));
}

TEST(TrashExits, TheShortestTimeAppliesUnlessRetentionIsPaused) {
  TrashTerminal t(3);
  const std::string kept = t.fill("kept");
  for (const char* config : {"retention.ms=5000", "file.delete.delay.ms=5000"}) {
    const std::string id = t.fill("t", {"-C", config});
    t.ok({"topic", "rm", "t", "--yes"});
    EXPECT_TRUE(t.keeps(id)) << config;
    t.world.run_for(1_s);
    EXPECT_FALSE(t.keeps(id)) << config;
  }
  t.ok({"topic", "rm", "kept", "--yes"});
  t.ok({"cluster", "config", "-C", "taffrail.retention.paused=true", "-C",
        "taffrail.trash.retention.ms=0"});
  EXPECT_TRUE(t.keeps(kept));
  t.ok({"cluster", "config", "--default", "taffrail.retention.paused"});
  EXPECT_FALSE(t.keeps(kept));
}

TEST(TrashExits, APurgeErasesOnABrokerThatWasDown) {
  TrashTerminal t(4, 3);
  const std::string id = t.fill("t");
  ASSERT_TRUE(t.keeps(id));
  t.world.kill(t.cluster.broker(0));
  ASSERT_FALSE(t.files_with("value of t").empty());
  t.world.run_for(5_s);
  t.ok({"topic", "rm", "t", "--purge", "--yes"});
  t.restart();
  EXPECT_FALSE(t.keeps(id));
  EXPECT_THAT(t.files_with("value of t"), testing::IsEmpty());
}

TEST(TrashExits, ADeadlineOfCompactionErasesAMovedReplica) {
  TrashTerminal t(5, 2);
  const std::string id = t.fill("t", {"-r", "2", "-C", "cleanup.policy=compact"});
  t.ok({"topic", "move", "t", "0", "2", "--yes"});
  ASSERT_TRUE(t.keeps(id));
  EXPECT_THAT(t.ok({"trash", "ls"}), HasSubstr("moved"));
  t.ok({"topic", "alter", "t", "-C", "max.compaction.lag.ms=60000"});
  EXPECT_FALSE(t.keeps(id));
  EXPECT_THAT(t.files_with("value of t"), testing::IsEmpty());
}

TEST(TrashExits, AFillingDiskTakesMovedReplicasFirstAndARestartTakesNothing) {
  NodeConfig config;
  config.storage.write_once = false;
  TrashTerminal t(6, 2, config);
  const std::string deleted = t.fill("deleted", {"-r", "2"});
  const std::string moved = t.fill("moved", {"-r", "2"});
  for (const char* name : {"deleted", "moved"}) t.ok({"produce", name}, std::string(600'000, 'v'));
  t.ok({"topic", "rm", "deleted", "--yes"});
  t.ok({"topic", "move", "moved", "0", "2", "--yes"});
  ASSERT_TRUE(t.keeps(moved));
  t.world.power_cut(t.cluster.broker(0));
  t.restart();
  const ByteCount quarter = t.world.knobs().disk.capacity_bytes / 4;
  t.world.disk(t.cluster.broker(0)).limit_space(quarter + 10_MiB);
  EXPECT_GT(t.usage().disks.at(BrokerId(1)).front().free, quarter + 11_MiB);
  ASSERT_TRUE(t.keeps(moved));
  t.world.disk(t.cluster.broker(0)).limit_space(quarter - 4_KiB);
  EXPECT_FALSE(t.keeps(moved));
  EXPECT_TRUE(t.keeps(deleted));
  t.world.disk(t.cluster.broker(0)).limit_space(0);
  EXPECT_FALSE(t.keeps(deleted));
}

TEST(TrashExits, ManyUncommittedEntriesAreNoReason) {
  NodeConfig config;
  config.storage.write_once = false;
  TrashTerminal t(7, 3, config);
  const std::string id = t.fill("t");
  t.ok({"topic", "move", "t", "0", "1", "2", "--yes"});
  t.world.run_for(3_s);
  t.ok({"topic", "elect", "t", "0"});
  t.world.kill(t.cluster.broker(1));
  for (int i = 0; i < 2; ++i) t.ok({"produce", "t", "--acks", "1"}, std::string(600'000, 'v'));
  t.world.run_for(5_s);
  t.ok({"topic", "rm", "t", "--yes"});
  EXPECT_TRUE(t.keeps(id));
  EXPECT_LT(t.shard().store()->find_log({Uuid::parse(id), 0})->uncommitted_wal_bytes(), 600'000U);
}

TEST(TrashExits, ATeamThatFillsTheDiskLosesItsOwnTopicsFirst) {
  NodeConfig config;
  config.storage.write_once = false;
  TrashTerminal t(20, 1, config);
  t.ok({"cluster", "config", "-C", "taffrail.topic.limits.tests-=total.partitions=..200"});
  const std::string other = t.fill("orders");
  t.ok({"topic", "rm", "orders", "--yes"});
  const std::string own = t.fill("tests-1");
  t.ok({"produce", "tests-1"}, std::string(600'000, 'v'));
  t.ok({"topic", "rm", "tests-1", "--yes"});
  ASSERT_TRUE(t.keeps(own));
  t.world.disk(t.cluster.broker(0)).limit_space(t.world.knobs().disk.capacity_bytes / 4 - 4_KiB);
  EXPECT_FALSE(t.keeps(own));
  EXPECT_TRUE(t.keeps(other));
}

TEST(Undelete, ACopyThatDoesNotFitIsRemovedAndItsSourceStays) {
  NodeConfig config;
  config.storage.write_once = false;
  TrashTerminal t(21, 1, config);
  const std::string id = t.fill("t");
  t.ok({"topic", "rm", "t", "--yes"});
  t.world.run_for(3_s);
  sim::SimDisk& disk = t.world.disk(t.cluster.broker(0));
  // The disk fills after the command has found the logs.
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    while (t.shard().controller().image().find_topic("t") == nullptr)
      if (!runtime.sleep_for(task, 10_us)) return;
    disk.limit_space(500_MiB);
  };
  EXPECT_THAT(t.type({"topic", "undelete", "t"}).error,
              testing::AllOf(HasSubstr("MiB more free space"), HasSubstr("still in the trash")));
  t.meanwhile = {};
  EXPECT_EQ(t.ok({"topic", "ls", "--names"}), "");
  disk.unlimit_space();
  ASSERT_TRUE(t.keeps(id));
  t.ok({"topic", "undelete", "t"});
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "value of t\n");
}

TEST(TrashExits, BelowFormatLevel5ALogIsDeletedAtOnce) {
  NodeConfig config;
  config.format_limit = 4;
  TrashTerminal t(8, 1, config);
  const std::string id = t.fill("t");
  EXPECT_THAT(t.type({"topic", "rm", "t", "--yes"}).error, HasSubstr("cannot be undeleted"));
  EXPECT_FALSE(t.keeps(id));
}

TEST(TrashSize, PaddedConfigsDoNotStayInTheMetadata) {
  TrashTerminal t(12);
  const std::string policy = "cleanup.policy=compact" + std::string(30'000, ' ');
  t.fill("t", {"-C", policy, "-C", "segment.index.bytes=" + std::string(30'000, '0') + "4096", "-C",
               "min.cleanable.dirty.ratio=0.25" + std::string(30'000, '0')});
  t.ok({"topic", "rm", "t", "--yes"});
  const ClusterImage& image = t.shard().controller().image();
  ASSERT_LT(image.encode().size(), 2_KiB);
  EXPECT_EQ(image.removals().topics().at(1).configs,
            (ConfigMap{{"cleanup.policy", "compact"},
                       {"min.cleanable.dirty.ratio", "0.25"},
                       {"segment.index.bytes", "4096"}}));
}

TEST(LostRules, SuspendOpenAccessUntilASuperUserConfirms) {
  for (const bool is_upgraded : {true, false}) {
    std::vector<std::string> super_users;
    TrashTerminal t(13, [&](sim::World&) {
      sim::ClusterOptions options;
      options.config.security.acls = security::AclMode::kEnforce;
      options.config.security.allow_without_rules = true;
      if (!is_upgraded) options.config.format_limit = 4;
      options.adjust = [&](uint32_t, NodeConfig& config) {
        config.security.super_users = super_users;
      };
      return options;
    });
    const auto restart_with = [&](std::vector<std::string> principals) {
      super_users = std::move(principals);
      for (uint32_t i = 0; i < 3; ++i) {
        t.world.kill(t.cluster.broker(i));
        t.restart(i);
      }
    };
    for (const uint32_t i : {0U, 1U}) t.cluster.set_format_limit(i, INT16_MAX);
    restart_with({});
    t.fill("secret");
    t.ok({"topic", "create", "scratch-topic"});
    t.ok({"kafka-acls", "--add", "--allow-principal", "User:owner", "--topic", "secret"});
    t.lose_metadata_from("scratch-topic");
    ASSERT_EQ(t.shard().controller().image().rules().size(), 0U);
    EXPECT_EQ(t.type({"consume", "secret", "-e"}).code, ExitCode::kNotAllowed);
    const std::vector<std::string> confirm{"cluster", "config", "--default",
                                           "taffrail.retention.paused"};
    EXPECT_EQ(t.type(confirm).code, ExitCode::kNotAllowed);
    EXPECT_THAT(t.shard().notices()["open access suspended"].why, HasSubstr("super.users"));
    restart_with({"User:ANONYMOUS"});
    if (!is_upgraded) {
      EXPECT_THAT(t.type({"kafka-topics", "--alter", "--topic", "secret", "--partitions", "2"}).out,
                  HasSubstr("may have lost partitions"));
      t.cluster.set_format_limit(2, INT16_MAX);
      restart_with({"User:ANONYMOUS"});
      t.world.run_for(5_s);
    }
    EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("open access suspended"));
    t.ok(confirm);
    restart_with({});
    EXPECT_EQ(t.ok({"consume", "secret", "-e"}), "value of secret\n");
  }
}

TEST(TrashRights, NoRuleReplacesASuperUser) {
  for (const auto mode : {security::AclMode::kWarn, security::AclMode::kEnforce})
    for (const bool is_super : {false, true}) {
      NodeConfig config;
      config.security.acls = mode;
      config.security.allow_without_rules = true;
      if (is_super) config.security.super_users = {"User:ANONYMOUS"};
      TrashTerminal t(9, 1, config);
      const std::string id = t.fill("t");
      t.ok({"topic", "rm", "t", "--yes"});
      const ExitCode expected = is_super ? ExitCode::kOk : ExitCode::kNotAllowed;
      EXPECT_EQ(t.type({"trash", "ls"}).code, expected);
      EXPECT_EQ(t.type({"topic", "undelete", "t"}).code, expected);
      EXPECT_EQ(t.type({"trash", "purge", id, "--yes"}).code, expected);
      EXPECT_EQ(t.keeps(id), !is_super);
    }
}

}  // namespace
}  // namespace taffrail::cli::test
