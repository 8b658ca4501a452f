// Goal: replicas that compact by themselves give every reader the same keys, also one that was
// away or damaged. Method: three replicas in a simulated world, each read directly.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/consumer/fetched.h"
#include "partition/support/partition_world.h"
#include "partition/support/transactional.h"
#include "storage/compaction/compacted_file.h"
#include "storage/read_damaged.h"

namespace taffrail::test {
namespace {

class CompactedReplicas : public testing::Test, public PartitionWorld {
 protected:
  using Lines = std::vector<std::string>;

  CompactedReplicas()
      : PartitionWorld(5, {{"cleanup.policy", "compact"},
                           {"max.compaction.lag.ms", "1"},
                           {"delete.retention.ms", "3000"}}),
        follower((*leader() + 1) % 3) {
    coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
  }

  Offset put(const std::string& key, const std::optional<std::string>& value,
             const BatchOptions& options = {}) {
    BatchBuilder builder(options);
    builder.add(wall_ms(*leader()), as_bytes(key),
                value ? std::optional(as_bytes(*value)) : std::nullopt);
    Offset at;
    EXPECT_FALSE(write(*leader(), builder.finish(), &at));
    return at;
  }
  /// Enough for several chunks.
  void put_many() {
    for (int i = 0; i < 30; ++i) put(std::to_string(i), std::string(500, 'v'));
  }
  static BatchOptions first_of_producer(bool transactional) {
    return {.producer_id = ProducerId(7),
            .producer_epoch = ProducerEpoch(0),
            .base_sequence = Sequence(0),
            .transactional = transactional};
  }
  void put_in_transaction(const std::string& key, const std::string& value) {
    Partition& p = *replica(*leader());
    p.set_coordinators(&coordinators);
    on(*leader(),
       [&](Task&, Runtime&) { p.join({"tx", ProducerId(7), ProducerEpoch(0)}, [](auto) {}); });
    put(key, value, first_of_producer(true));
  }
  void abort_transaction() {
    on(*leader(), [&](Task&, Runtime&) {
      replica(*leader())->mark({ProducerId(7), ProducerEpoch(1), false, 2, 0, Term(1), {}},
                               [](Marked) {});
    });
  }
  /// "key=value" for each committed record.
  Lines read(uint32_t broker) {
    Lines lines;
    on(broker, [&](Task& task, Runtime&) {
      Partition& p = *replica(broker);
      std::vector<AbortedTransaction> told;
      const auto batches = p.read_committed(task, p.view().log_start, p.view(), 1_MiB, true, told);
      if (!batches) return lines.push_back("error");
      std::string bytes;
      for (const Slice& batch : *batches) bytes += as_text(batch);
      std::vector<client::AbortedRange> aborted;
      for (const auto& [producer, first] : told) aborted.push_back({producer, first});
      const client::Fetched fetched = client::read_fetched(as_bytes(bytes), {}, aborted).value();
      for (const auto& r : fetched.records)
        lines.push_back(*r.key + "=" + r.value.value_or("null").substr(0, 4));
    });
    return lines;
  }
  void expect_everywhere(const Lines& lines) {
    for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(read(i), lines) << "broker " << i + 1;
  }
  void stop_compacting(uint32_t broker) {
    on(broker, [&](Task& task, Runtime& runtime) {
      constexpr int8_t kBroker = 4;
      AlterConfigsCommand command;
      command.resources.push_back({kBroker,
                                   std::to_string(broker + 1),
                                   {{"log.cleaner.threads", AlterConfigsCommand::Op::kSet, "0"}}});
      EXPECT_TRUE(
          cluster.node(broker)->context().controller().submit(task, command, runtime.now() + 10_s));
    });
  }
  /// Spoils the header of the partition's files of one kind while the power is off.
  void restart_with_damage(uint32_t broker, std::string_view ending) {
    const std::string directory = replica(broker)->key().text();
    const sim::NodeId node = cluster.broker(broker);
    world.power_cut(node);
    int spoiled = 0;
    for (const auto& [path, file] : world.disk(node).image().files())
      if (path.contains(directory) && path.ends_with(ending))
        spoiled += world.disk(node).rot_at(path, 10, 20, 3, world.stream(sim::StreamKind::kTest));
    EXPECT_GT(spoiled, 0);
    world.restart(node);
    world.run_for(8_s);
    settle();
  }

  /// The files of all brokers that hold `text`.
  Lines files_with(std::string_view text) {
    Lines paths;
    for (uint32_t i = 0; i < 3; ++i)
      on(i, [&](Task& task, Runtime& runtime) {
        for (const auto& [path, inode] : world.disk(cluster.broker(i)).image().files()) {
          const auto file = runtime.disk().open(task, path, OpenMode::kRead);
          if (!file) continue;
          const auto bytes = read_damaged(task, **file, 0, (*file)->size(task).value_or(0));
          if (bytes && as_text(*bytes).contains(text)) paths.push_back(path);
        }
      });
    return paths;
  }

  const uint32_t follower;
  CoordinatorsByHand coordinators;
};

TEST_F(CompactedReplicas, OneThatMissedAForgottenTombstoneDoesNotKeepTheValue) {
  put("gone", "1");
  world.run_for(2_s);
  world.kill(cluster.broker(follower));
  put("gone", std::nullopt);
  put_many();
  world.run_for(8_s);
  const Lines left = read(*leader());
  EXPECT_EQ(left.size(), 30u);
  world.restart(cluster.broker(follower));
  settle();
  expect_everywhere(left);
}

TEST_F(CompactedReplicas, NoneForgetsATombstoneBeforeTheLeaderSaysSo) {
  stop_compacting(*leader());
  put("a", "1");
  put("a", std::nullopt);
  world.run_for(8_s);
  put("b", "1");
  world.run_for(2_s);
  EXPECT_EQ(read(*leader()), Lines({"a=1", "a=null", "b=1"}));
  EXPECT_EQ(read(follower), Lines({"a=null", "b=1"}));
}

TEST_F(CompactedReplicas, AProducerIsKnownAfterItsBatchIsGoneAndThePowerWasCut) {
  const Offset first = put("a", "1", first_of_producer(false));
  put("a", "2");
  const auto epoch = static_cast<int32_t>(replica(0)->epoch().value);
  world.run_for(2_s);
  for (uint32_t i = 0; i < 3; ++i) world.power_cut(cluster.broker(i));
  for (uint32_t i = 0; i < 3; ++i) world.restart(cluster.broker(i));
  settle();
  EXPECT_EQ(put("a", "1", first_of_producer(false)), first);
  put("b", "1");
  world.run_for(2_s);
  expect_everywhere({"a=2", "b=1"});
  EXPECT_EQ(replica(0)->epoch_end(epoch).end, Offset(2));
}

class RunningPass : public CompactedReplicas {
 protected:
  void set_for_all(const std::string& name, const std::string& value) {
    on(0, [&](Task& task, Runtime& runtime) {
      constexpr int8_t kBroker = 4;
      AlterConfigsCommand command;
      command.resources.push_back({kBroker, "", {{name, AlterConfigsCommand::Op::kSet, value}}});
      EXPECT_TRUE(
          cluster.node(0)->context().controller().submit(task, command, runtime.now() + 10_s));
    });
  }

  /// Returns how many of 31 records remain, of which one is superseded.
  size_t records_after(const std::function<void()>& during_pass) {
    set("taffrail.retention.paused", "true");
    set_for_all("log.cleaner.io.max.bytes.per.second", "3000");
    put("0", "old");
    put_many();
    set("taffrail.retention.paused", "false");
    world.run_for(2_s);
    during_pass();
    EXPECT_EQ(read(follower).size(), 31U);
    world.run_for(40_s);
    return read(follower).size();
  }
};

TEST_F(RunningPass, FinishesAlthoughTheCleanerIsTurnedOff) {
  EXPECT_EQ(records_after([&] { set_for_all("log.cleaner.threads", "0"); }), 30U);
}

TEST_F(RunningPass, IsDiscardedWhenItsTopicIsPaused) {
  EXPECT_EQ(records_after([&] { set("taffrail.retention.paused", "true"); }), 31U);
}

TEST_F(RunningPass, IsDiscardedWhenTheClusterIsPaused) {
  EXPECT_EQ(records_after([&] { set_for_all("taffrail.retention.paused", "true"); }), 31U);
}

TEST_F(CompactedReplicas, AnOpenTransactionReplacesNothing) {
  put("a", "good");
  put_in_transaction("a", "bad");
  world.run_for(2_s);
  abort_transaction();
  world.run_for(2_s);
  expect_everywhere({"a=good"});
  EXPECT_EQ(replica(follower)->producer_table().aborted().size(), 0u);
}

TEST_F(CompactedReplicas, ADamagedFileIsReplacedFromReplicasThatHadNotCompacted) {
  stop_compacting((follower + 1) % 3);
  stop_compacting((follower + 2) % 3);
  put_many();
  world.run_for(2_s);
  const Lines all = read(follower);
  restart_with_damage(follower, ".compacted");
  expect_everywhere(all);
  EXPECT_EQ(replica(follower)->group()->trouble(), "");
}

TEST_F(CompactedReplicas, AHoleThatTheOthersHaveCompactedIsRepairedByTheirFile) {
  stop_compacting(follower);
  for (int i = 0; i < 12; ++i) put_many();
  world.run_for(2_s);
  restart_with_damage(follower, "00001.log");
  EXPECT_EQ(read(follower).size(), 30u);
  EXPECT_EQ(replica(follower)->group()->trouble(), "");
}

TEST_F(CompactedReplicas, TheLeadersSnapshotDoesNotUncoverAbortedRecordsHere) {
  put("a", "good");
  world.run_for(2_s);
  stop_compacting(follower);
  put_in_transaction("a", "bad");
  abort_transaction();
  world.run_for(2_s);
  restart_with_damage(follower, "snapshot");
  expect_everywhere({"a=good"});
}

TEST_F(CompactedReplicas, RetentionTakesCompactedRecordsToo) {
  put_many();
  world.run_for(2_s);
  ASSERT_NE(replica(follower)->log().compacted(), nullptr);
  set("retention.ms", "1000");
  set("cleanup.policy", "compact,delete");
  EXPECT_TRUE(world.run_until([&] { return starts_at(Offset(30)); }, 10_s));
  EXPECT_EQ(replica(follower)->log().compacted(), nullptr);
}

// As a window's changelog is written: keys never repeat, and the newest record is always young.
TEST_F(CompactedReplicas, RetentionTakesOldRecordsOutOfAFileThatKeepsGettingNewOnes) {
  set("segment.ms", "1000");
  set("retention.ms", "3000");
  set("cleanup.policy", "compact,delete");
  for (int i = 0; i < 150; ++i) {
    put(std::to_string(i), std::string(500, 'v'));
    world.run_for(100_ms);
  }
  EXPECT_THAT(read(follower).size(), testing::AllOf(testing::Ge(25u), testing::Le(60u)));
  ASSERT_NE(replica(follower)->log().compacted(), nullptr);
  EXPECT_LT(replica(follower)->log().compacted()->state().file_bytes, 40_KiB);
}

TEST_F(CompactedReplicas, APassRunsWithinOneIntervalOfBecomingDue) {
  for (int i = 0; i < 8; ++i) {
    put("a", "old");
    put("a", "new");
    world.run_for(570_ms);
    EXPECT_EQ(read(*leader()), Lines({"a=new"})) << "round " << i;
  }
}

TEST_F(CompactedReplicas, AnErasedValueLeavesEveryFile) {
  set("max.compaction.lag.ms", "1000");
  // The write-ahead log has recycled files from the second round on.
  for (const size_t copies : {size_t{3}, size_t{60'000}, size_t{3}}) {
    std::string value;
    for (size_t i = 0; i < copies; ++i) value += "private";
    put("gone", value);
    EXPECT_THAT(files_with("private"), testing::Not(testing::IsEmpty()));
    put("gone", std::nullopt);
    for (int i = 0; i < 3 && copies > 3; ++i) put_many();
    world.run_for(5_s);
    EXPECT_THAT(files_with("private"), testing::IsEmpty()) << copies;
  }
}

}  // namespace
}  // namespace taffrail::test
