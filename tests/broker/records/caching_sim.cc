// Goal: write.caching acknowledges before the syncs, keeps its promise through crashes, and changes
// nothing for other topics. Method: simulated brokers whose syncs hang, so that a test decides
// which replicas have a record only in memory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/health/health.h"
#include "broker/support/transaction_world.h"
#include "client/admin/admin.h"
#include "client/consumer/fetched.h"
#include "partition/partition.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using testing::AllOf;
using testing::HasSubstr;
using TopicSettings = std::map<std::string, std::string>;

constexpr Duration kSyncsHang = 400_ms;

void hang_syncs(BrokerWorld& w, uint32_t broker) {
  w.world.disk(w.cluster.broker(broker)).stick_syncs(w.world.now() + kSyncsHang);
}

Result<> with_admin(BrokerWorld& w, const std::function<Result<>(Task&, client::Cluster&)>& body) {
  Result<> result = fail(Errc::kTimedOut);
  w.world.run_fiber(w.cluster.client(0), [&](Task& task, Runtime& runtime) {
    client::Cluster view(runtime, w.cluster.bootstrap());
    result = body(task, view);
    view.close(task);
  });
  return result;
}

// Returns the refusal, or an empty string.
std::string set_config(BrokerWorld& w, const std::string& topic, const std::string& name,
                       const std::string& value) {
  const Result<> done = with_admin(w, [&](Task& task, client::Cluster& view) {
    return client::Admin(view).alter_topic(task, topic, {{name, value}},
                                           view.runtime().now() + 5_s);
  });
  w.world.run_for(100_ms);
  return done ? "" : done.error().text();
}

/// The topic "t" has write.caching, and the topic "plain" shares its write-ahead logs.
struct WriteCaching : testing::Test {
  void start(uint32_t brokers = 3, TopicSettings configs = {},
             const NodeConfig& config = small_config()) {
    w = std::make_unique<BrokerWorld>(5, brokers, config);
    configs.emplace("write.caching", "true");
    key = {w->create_topic("t", 1, static_cast<int16_t>(brokers), configs), 0};
    w->create_topic("plain", 1, static_cast<int16_t>(brokers));
    leader = w->leader_of("t");
    follower = (leader + 1) % brokers;
    other = (leader + 2) % brokers;
    write("synced");
    w->world.run_for(1_s);
  }
  sim::NodeId node(uint32_t broker) const { return w->cluster.broker(broker); }
  const Raft& raft(uint32_t broker) const { return w->cluster.replica(broker, key)->raft(); }

  /// Every write-ahead log waits for the sync of another topic, so later records stay in memory.
  void hang_all_syncs() {
    for (uint32_t i = 0; i < w->cluster.broker_count(); ++i) hang_syncs(*w, i);
    w->run(
        [](Wire& wire) {
          wire.send(wire.frame_of(produce_request("plain", 0, batch_of({"plug"}), 0), 8));
          (void)wire.runtime().sleep_for(wire.task(), 10_ms);
        },
        w->leader_of("plain"));
  }
  /// Whether the batch was acknowledged without waiting for a sync that hangs.
  bool is_quick(Slice batch, int16_t acks = -1, const std::string& topic = "t") {
    const Instant began = w->world.now();
    w->run(
        [&](Wire& wire) {
          EXPECT_EQ(wire.produce(topic, batch, acks).error_code, ErrorCode::kNone);
        },
        w->leader_of(topic));
    return w->world.now() - began < 20_ms;
  }
  bool write(const std::string& value, int16_t acks = -1) {
    return is_quick(batch_of({value}), acks);
  }
  ErrorCode write_within(int32_t timeout_ms, Slice batch, uint32_t broker) {
    ErrorCode code = ErrorCode::kUnknownServerError;
    w->run(
        [&](Wire& wire) {
          auto request = produce_request("t", 0, batch);
          request.timeout_ms = timeout_ms;
          code = wire.ask(request, 8).responses.at(0).partition_responses.at(0).error_code;
        },
        broker);
    return code;
  }
  /// Afterwards the disk of the leader or of the follower has no space for large_batch().
  void start_and_fill_disk(uint32_t brokers, bool of_leader) {
    NodeConfig config = small_config();
    config.storage.wal_segment_bytes = 16_KiB;
    start(brokers, {}, config);
    w->world.run_for(3_s);
    w->world.disk(node(of_leader ? leader : follower)).limit_space(0);
  }
  static Slice large_batch() { return batch_of({std::string(200'000, 'x')}); }
  std::string read() {
    std::string values;
    w->run(
        [&](Wire& wire) {
          const Slice bytes = wire.fetch("t", 0).records.flat();
          const client::Fetched fetched = client::read_fetched(bytes, Offset(0), {}).value();
          for (const auto& record : fetched.records) values += record.value.value_or("") + " ";
        },
        w->leader_of("t"));
    return values;
  }
  void restart(const std::vector<uint32_t>& brokers) {
    w->world.run_for(kSyncsHang);
    for (const uint32_t broker : brokers) w->world.restart(node(broker));
    w->world.run_for(10_s);
  }
  void cut(uint32_t a, uint32_t b) {
    w->world.block(node(a), node(b));
    w->world.block(node(b), node(a));
  }
  std::string health() {
    std::string text;
    EXPECT_TRUE(with_admin(*w, [&](Task& task, client::Cluster& view) -> Result<> {
      const admin::Health found = TRY(admin::check_health(task, view, view.runtime().now() + 20_s));
      for (const admin::Finding& one : found.findings.all) text += one.what + ": " + one.why + "\n";
      return {};
    }));
    return text;
  }
  uint64_t noted(const char* kind) const { return w->world.noted(*NoteKind::find(kind)); }

  std::unique_ptr<BrokerWorld> w;
  PartitionKey key;
  uint32_t leader = 0;
  uint32_t follower = 0;
  uint32_t other = 0;
};

TEST_F(WriteCaching, AcknowledgesWhileSyncsHangAndShowsConsumersNothing) {
  for (const uint32_t brokers : {1u, 2u, 3u}) {
    start(brokers);
    hang_all_syncs();
    EXPECT_TRUE(write("all"));
    EXPECT_TRUE(write("one", 1));
    EXPECT_EQ(read(), "synced ");
    EXPECT_FALSE(is_quick(batch_of({"x"}), -1, "plain"));
    w->world.run_for(100_ms);
    EXPECT_EQ(read(), "synced all one ");
  }
}

struct CachedDelivery : WriteCaching {
  void SetUp() override { start(3, {{"taffrail.deliver.cached", "true"}}); }
  size_t bytes_after_first(const std::function<void(protocol::FetchRequest&)>& change) {
    size_t bytes = 0;
    w->run(
        [&](Wire& wire) {
          auto request = fetch_request("t", 0, 1);
          request.max_wait_ms = 0;
          change(request);
          bytes = wire.ask(request, 12).responses.at(0).partitions.at(0).records.size_bytes();
        },
        leader);
    return bytes;
  }
  uint64_t syncs() const {
    return w->cluster.node(follower)->context().store()->wal().stats().syncs;
  }
};

TEST_F(CachedDelivery, NeedsNoSyncExceptForMirrorsAndCommittedReads) {
  hang_all_syncs();
  ASSERT_TRUE(write("held"));
  EXPECT_EQ(read(), "synced held ");
  EXPECT_GT(bytes_after_first([](auto&) {}), 0U);
  EXPECT_EQ(bytes_after_first([](auto& r) { r.unknown_tags.add(protocol::kSyncedOnlyTag, ""); }),
            0U);
  EXPECT_EQ(bytes_after_first(
                [](auto& r) { r.isolation_level = protocol::IsolationLevel::kReadCommitted; }),
            0U);
}

TEST_F(CachedDelivery, NeedsAMajority) {
  hang_all_syncs();
  cut(leader, follower);
  cut(leader, other);
  ASSERT_TRUE(write("alone", 1));
  EXPECT_EQ(read(), "synced ");
}

TEST_F(CachedDelivery, WakesAFetchThatWaitsInASession) {
  hang_all_syncs();
  w->run(
      [&](Wire& wire) {
        auto request = fetch_request("t", 0, 1);
        request.max_wait_ms = request.session_epoch = 0;
        request.session_id = wire.ask(request, 12).session_id;
        ASSERT_NE(request.session_id, 0);
        request.session_epoch = request.min_bytes = 1;
        request.max_wait_ms = 5'000;
        Scope scope;
        wire.runtime().spawn(scope, "test/writer", [&](Task& task) {
          (void)wire.runtime().sleep_for(task, 20_ms);
          client::Cluster view(wire.runtime(), w->cluster.bootstrap());
          const Instant deadline = wire.runtime().now() + 1_s;
          const BrokerId id = view.leader(task, {"t", 0}, deadline).value().broker;
          const auto connection = view.connect(task, id, deadline).value();
          EXPECT_TRUE(
              connection->call(task, produce_request("t", 0, batch_of({"held"})), deadline, 8));
          view.close(task);
        });
        const Instant began = wire.runtime().now();
        EXPECT_GT(wire.ask(request, 12).responses.at(0).partitions.at(0).records.size_bytes(), 0U);
        EXPECT_LT(wire.runtime().now() - began, 100_ms);
        scope.join(wire.task());
      },
      leader);
}

TEST_F(CachedDelivery, SyncsOnceInFiveMilliseconds) {
  const uint64_t before = syncs();
  Duration taken;
  w->run(
      [&](Wire& wire) {
        const Instant began = wire.runtime().now();
        for (int i = 0; i < 200; ++i) (void)wire.produce("t", batch_of({"x"}), -1);
        taken = wire.runtime().now() - began;
      },
      leader);
  ASSERT_LT(taken, 500_ms);
  EXPECT_LE(syncs() - before, taken.ms() / 5 + 2);
  w->world.run_for(20_ms);
  EXPECT_EQ(raft(leader).commit(), raft(leader).log().last().index);
}

TEST_F(CachedDelivery, NeedsWriteCaching) {
  EXPECT_THAT(set_config(*w, "plain", "taffrail.deliver.cached", "true"),
              HasSubstr("needs write.caching=true"));
  EXPECT_THAT(set_config(*w, "t", "write.caching", "false"), HasSubstr("needs write.caching=true"));
}

TEST_F(WriteCaching, TheWindowOfRequestsDoesNotWaitForASync) {
  start();
  hang_all_syncs();
  w->run(
      [&](Wire& wire) {
        for (size_t i = 0; i < 2 * raft(leader).options().max_in_flight; ++i)
          EXPECT_EQ(wire.produce("t", batch_of({"x"})).error_code, ErrorCode::kNone);
      },
      leader);
  EXPECT_EQ(w->replica(leader, "t")->view().high_watermark, Offset(1));
}

TEST_F(WriteCaching, OtherTopicsGetNoFurtherMessages) {
  start();
  const uint64_t before = noted("raft.report_held");
  EXPECT_GE(before, 2u);
  is_quick(batch_of({"x"}), -1, "plain");
  EXPECT_EQ(noted("raft.report_held"), before);
}

TEST_F(WriteCaching, StopsWhenTheOldestUnsyncedEntryReachesTheLimit) {
  const std::pair<const char*, Duration> limits[] = {{"30", 30_ms}, {"60000", 100_ms}};
  for (const auto& [flush_ms, limit] : limits)
    for (const int16_t acks : {int16_t{-1}, int16_t{1}}) {
      start(3, {{"flush.ms", flush_ms}});
      hang_all_syncs();
      EXPECT_TRUE(write("first", acks));
      w->world.run_for(limit - 10_ms);
      EXPECT_TRUE(write("young", acks));
      w->world.run_for(10_ms);
      EXPECT_FALSE(write("old", acks));
    }
}

TEST_F(WriteCaching, AFlushTimeOfZeroWaitsForEverySync) {
  start(3, {{"flush.ms", "0"}});
  hang_all_syncs();
  EXPECT_FALSE(write("x"));
}

TEST_F(WriteCaching, CountsCopiesInMemoryAgainstMinInsyncReplicas) {
  start(3, {{"min.insync.replicas", "3"}});
  hang_all_syncs();
  EXPECT_TRUE(write("three"));
  cut(leader, other);
  EXPECT_EQ(write_within(600, batch_of({"two"}), leader), ErrorCode::kRequestTimedOut);
}

TEST_F(WriteCaching, TheLeaderAloneIsNoMajority) {
  start();
  cut(leader, follower);
  cut(leader, other);
  EXPECT_EQ(write_within(50, batch_of({"alone"}), leader), ErrorCode::kRequestTimedOut);
}

TEST_F(WriteCaching, ANewLeaderAcknowledgesNoOlderEntryBeforeItsOwnIsCommitted) {
  start();
  hang_all_syncs();
  ASSERT_TRUE(is_quick(batch_from(7, 0, 0)));
  w->world.kill(node(leader));
  std::optional<uint32_t> elected;
  w->cluster.on_step = [&](const PartitionKey& stepped, const RaftSent*) {
    for (const uint32_t broker : {follower, other}) {
      if (elected || stepped != key || raft(broker).role() != Role::kLeader) continue;
      elected = broker;
      hang_syncs(*w, follower);
      hang_syncs(*w, other);
    }
  };
  for (int i = 0; i < 500 && !elected; ++i) w->world.run_for(10_ms);
  w->cluster.on_step = nullptr;
  ASSERT_TRUE(elected);
  w->world.run_for(10_ms);
  ASSERT_GT(raft(*elected).held_by(raft(follower + other - *elected).self()),
            raft(*elected).commit());
  EXPECT_EQ(write_within(50, batch_from(7, 0, 0), *elected), ErrorCode::kRequestTimedOut);
  EXPECT_EQ(write_within(2'000, batch_from(7, 0, 0), *elected), ErrorCode::kNone);
}

TEST_F(WriteCaching, AFollowerWithAFullDiskIsNotCounted) {
  start_and_fill_disk(2, /*of_leader=*/false);
  ASSERT_TRUE(is_quick(large_batch()));
  w->world.run_for(20_ms);
  ASSERT_TRUE(w->replica(follower, "t")->log().disk_full());
  EXPECT_EQ(write_within(50, batch_of({"x"}), leader), ErrorCode::kRequestTimedOut);
}

TEST_F(WriteCaching, AStopOnAFullDiskReportsTheLossAndCountsAsUnclean) {
  start_and_fill_disk(1, /*of_leader=*/true);
  ASSERT_TRUE(is_quick(large_batch()));
  w->cluster.stop(0, [this] { w->world.kill(node(0)); });
  w->world.run_for(30_s);
  EXPECT_EQ(w->log_lines("t-0: the broker stops although the end of this log").size(), 1u);
  w->world.disk(node(0)).unlimit_space();
  restart({0});
  EXPECT_EQ(noted("raft.doubt"), 1u);
  EXPECT_EQ(read(), "synced ");
}

TEST_F(WriteCaching, ALostBatchIsNoDuplicateAndLeavesAGapInTheSequences) {
  start();
  ASSERT_TRUE(is_quick(batch_from(7, 0, 0)));
  w->world.run_for(100_ms);
  hang_all_syncs();
  ASSERT_TRUE(is_quick(batch_from(7, 0, 1)));
  for (uint32_t i = 0; i < 3; ++i) w->world.kill(node(i));
  restart({0, 1, 2});
  const uint32_t next = w->leader_of("t");
  EXPECT_EQ(write_within(1'000, batch_from(7, 0, 2), next), ErrorCode::kOutOfOrderSequenceNumber);
  EXPECT_EQ(write_within(1'000, batch_from(7, 0, 1), next), ErrorCode::kNone);
  EXPECT_EQ(w->replica(next, "t")->view().log_end, Offset(3));
}

TEST_F(WriteCaching, ADoubtSurvivesAChangedNumberOfShards) {
  start();
  w->world.kill(node(leader));
  w->world.kill(node(follower));
  w->cluster.set_shards(follower, w->cluster.shards_of(follower) + 2);
  restart({follower});
  EXPECT_TRUE(raft(follower).in_doubt());
  EXPECT_TRUE(w->cluster.replica(follower, key)->log().promise().doubts_only_unsynced());
}

TEST_F(WriteCaching, ARetryIsAcknowledgedFromMemoryAndStoredOnce) {
  start();
  hang_all_syncs();
  EXPECT_TRUE(is_quick(batch_from(7, 0, 0)));
  EXPECT_TRUE(is_quick(batch_from(7, 0, 0)));
  EXPECT_EQ(w->replica(leader, "t")->view().log_end, Offset(2));
}

TEST_F(WriteCaching, ListOffsetsAndDeleteRecordsIncludeAcknowledgedRecords) {
  for (const int16_t acks : {int16_t{-1}, int16_t{1}}) {
    start();
    hang_all_syncs();
    ASSERT_TRUE(write("listed", acks));
    w->run([](Wire& wire) { EXPECT_EQ(wire.offset_at("t", -1).offset, Offset(2)); }, leader);
    w->world.run_for(100_ms);
    hang_all_syncs();
    ASSERT_TRUE(write("deleted", acks));
    w->run(
        [](Wire& wire) {
          protocol::DeleteRecordsRequest request;
          request.timeout_ms = 5'000;
          request.topics.push_back({"t", {{0, Offset(-1), {}}}, {}});
          EXPECT_EQ(wire.ask(request, 2).topics.at(0).partitions.at(0).low_watermark, Offset(3));
        },
        leader);
  }
}

TEST_F(WriteCaching, ARecordSurvivesTheCrashOfTheLeader) {
  start();
  cut(leader, other);
  hang_all_syncs();
  ASSERT_TRUE(write("cached"));
  w->world.power_cut(node(leader));
  w->world.run_for(5_s);
  EXPECT_EQ(w->leader_of("t"), follower);
  EXPECT_EQ(read(), "synced cached ");
}

// Without the doubt, the follower and the third replica would elect a leader that lacks the record.
TEST_F(WriteCaching, ARestartedFollowerWaitsForTheOnlyReplicaWithTheRecord) {
  start();
  cut(leader, other);
  hang_all_syncs();
  ASSERT_TRUE(write("cached"));
  w->world.kill(node(follower));
  w->world.run_for(kSyncsHang + 50_ms);
  w->world.kill(node(leader));
  restart({follower});
  EXPECT_TRUE(raft(follower).in_doubt());
  EXPECT_EQ(w->cluster.leader_of(key), std::nullopt);
  EXPECT_TRUE(is_quick(batch_of({"x"}), -1, "plain")) << "other topics need only a majority";
  w->world.heal();
  restart({leader});
  EXPECT_EQ(read(), "synced cached ");
}

TEST_F(WriteCaching, APowerCutOfAllLosesOnlyUnsyncedRecordsAndNeedsNoOperator) {
  for (const uint32_t brokers : {1u, 3u}) {
    start(brokers);
    hang_all_syncs();
    ASSERT_TRUE(write("cached"));
    for (uint32_t i = 0; i < brokers; ++i) w->world.power_cut(node(i));
    restart(brokers == 1 ? std::vector<uint32_t>{0} : std::vector<uint32_t>{0, 1, 2});
    EXPECT_EQ(w->log_lines("t-0: the broker stopped uncleanly with write.caching").size(), brokers);
    hang_all_syncs();
    EXPECT_TRUE(write("later"));
    w->world.run_for(1_s);
    EXPECT_EQ(read(), "synced later ");
  }
}

TEST_F(WriteCaching, HealthNamesTheAbsentBrokerAndAnUncleanElectionKeepsCommittedRecords) {
  start();
  for (uint32_t i = 0; i < 3; ++i) w->world.power_cut(node(i));
  restart({follower, other});
  // The cause of the doubt survives a further restart.
  restart({follower, other});
  EXPECT_THAT(health(),
              AllOf(HasSubstr("replica in doubt: its broker stopped uncleanly"),
                    HasSubstr("no leader: a replica stopped uncleanly with write.caching "
                              "enabled, so the partition waits for broker " +
                              std::to_string(leader + 1)),
                    HasSubstr("`topic elect t 0 --unclean`"), testing::Not(HasSubstr("damaged"))));
  EXPECT_TRUE(with_admin(*w, [](Task& task, client::Cluster& view) {
    return client::Admin(view).elect_unclean(task, {"t", 0}, view.runtime().now() + 20_s);
  }));
  w->world.run_for(5_s);
  EXPECT_EQ(read(), "synced ");
}

TEST_F(WriteCaching, ARunningReplicaWithAFullDiskHoldsUpTheElectionAndIsNamed) {
  start_and_fill_disk(3, /*of_leader=*/false);
  ASSERT_TRUE(is_quick(large_batch()));
  w->world.run_for(1_s);
  w->world.kill(node(leader));
  restart({leader});
  ASSERT_EQ(w->cluster.leader_of(key), std::nullopt);
  const auto elect = [](Task& task, client::Cluster& view) {
    return client::Admin(view).elect_unclean(task, {"t", 0}, view.runtime().now() + 20_s);
  };
  const Result<> refused = with_admin(*w, elect);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(),
              AllOf(HasSubstr("waits for broker " + std::to_string(follower + 1)),
                    HasSubstr("stop that broker")));
  EXPECT_THAT(health(), HasSubstr("its disk may be full"));
  w->world.kill(node(follower));
  w->world.run_for(10_s);
  EXPECT_TRUE(with_admin(*w, elect));
  w->world.run_for(1_s);
  EXPECT_EQ(w->replica(w->leader_of("t"), "t")->view().high_watermark, Offset(2));
}

TEST_F(WriteCaching, ACleanStopSyncsEverythingAndCausesNoDoubt) {
  for (const uint32_t brokers : {1u, 3u}) {
    start(brokers);
    hang_all_syncs();
    ASSERT_TRUE(write("cached"));
    for (uint32_t i = 0; i < brokers; ++i)
      w->cluster.stop(i, [this, i] { w->world.power_cut(node(i)); });
    w->world.run_for(30_s);
    restart(brokers == 1 ? std::vector<uint32_t>{0} : std::vector<uint32_t>{follower, other});
    EXPECT_EQ(noted("raft.doubt"), 0u);
    EXPECT_THAT(w->log_lines("the broker stops although"), testing::IsEmpty());
    EXPECT_EQ(read(), "synced cached ");
  }
}

TEST_F(WriteCaching, SwitchingItOffEndsEarlyAcknowledgementsAndDoubts) {
  start();
  ASSERT_EQ(set_config(*w, "t", "write.caching", "false"), "");
  hang_all_syncs();
  EXPECT_FALSE(write("waited"));
  for (uint32_t i = 0; i < 3; ++i) w->world.power_cut(node(i));
  restart({follower, other});
  EXPECT_EQ(noted("raft.doubt"), 0u);
  EXPECT_EQ(read(), "synced waited ");
}

TEST_F(WriteCaching, AReplicaIsNotCountedBeforeItsFlagIsDurable) {
  start(1, {{"write.caching", "false"}});
  hang_all_syncs();
  TopicConfig config = w->replica(0, "t")->config();
  config.write_caching = true;
  w->world.run_fiber(node(0), [&](Task&, Runtime&) { w->replica(0, "t")->set_config(config); });
  EXPECT_FALSE(write("before"));
  hang_all_syncs();
  EXPECT_TRUE(write("after"));
}

TEST(WriteCachingUnderLoad, ListOffsetsDoesNotWaitOnceForEachPartition) {
  constexpr int32_t kPartitions = 200;
  sim::Knobs knobs;
  knobs.disk.sync.base = 10_ms;
  BrokerWorld w(5, 1, small_config(), knobs);
  w.create_topic("t", kPartitions, 1, {{"write.caching", "true"}});
  protocol::ProduceRequest writes = produce_request("t", 0, batch_of({"x"}));
  protocol::ListOffsetsRequest question;
  question.topics.push_back({"t", {}, {}});
  for (int32_t p = 0; p < kPartitions; ++p) {
    question.topics[0].partitions.push_back({p, -1, protocol::ListOffsetsTimestamp::kLatest, {}});
    if (p > 0)
      writes.topic_data[0].partition_data.push_back(
          produce_request("t", p, batch_of({"x"})).topic_data[0].partition_data[0]);
  }
  w.world.run_for(1_s);
  w.run([&](Wire& wire) {
    Wire writer = w.connect(wire);
    (void)writer.ask(writes, 8);
    wire.send(wire.frame_of(question, 7));
    std::optional<Slice> frame;
    for (int i = 0; i < 20 && !frame; ++i) {
      (void)writer.ask(writes, 8);
      frame = wire.receive(5_ms);
    }
    ASSERT_TRUE(frame);
    const auto answer = wire.read<protocol::ListOffsetsResponse>(*frame, 7).value();
    for (const auto& partition : answer.topics.at(0).partitions)
      EXPECT_GE(partition.offset, Offset(1));
  });
  EXPECT_GT(w.world.noted(*NoteKind::find("partition.await_cached")), 0u);
}

TEST(WriteCachingUnderLoad, DeleteRecordsDoesNotWaitOnceForEachPartition) {
  constexpr int32_t kPartitions = 20;
  for (const Offset before : {Offset(0), Offset(1), kNoOffset}) {
    SCOPED_TRACE(before.value);
    sim::Knobs knobs;
    knobs.disk.sync.base = 10_ms;
    BrokerWorld w(5, 1, small_config(), knobs);
    w.create_topic("t", kPartitions, 1, {{"write.caching", "true"}});
    protocol::ProduceRequest writes = produce_request("t", 0, batch_of({"x"}));
    protocol::DeleteRecordsRequest request;
    request.timeout_ms = 30'000;
    request.topics.push_back({"t", {}, {}});
    for (int32_t p = 0; p < kPartitions; ++p) {
      request.topics[0].partitions.push_back({p, before, {}});
      if (p > 0)
        writes.topic_data[0].partition_data.push_back(
            produce_request("t", p, batch_of({"x"})).topic_data[0].partition_data[0]);
    }
    w.world.run_for(1_s);
    w.run([&](Wire& wire) {
      Wire writer = w.connect(wire);
      (void)writer.ask(writes, 8);
      const Instant began = wire.runtime().now();
      wire.send(wire.frame_of(request, 2));
      std::optional<Slice> frame;
      for (int i = 0; i < 2'000 && !frame; ++i) {
        (void)writer.ask(writes, 8);
        frame = wire.receive(5_ms);
      }
      ASSERT_TRUE(frame);
      EXPECT_LT(wire.runtime().now() - began, knobs.disk.sync.base * kPartitions);
      const auto answer = wire.read<protocol::DeleteRecordsResponse>(*frame, 2).value();
      for (const auto& partition : answer.topics.at(0).partitions)
        EXPECT_GE(partition.low_watermark, before == kNoOffset ? Offset(1) : before);
    });
  }
}

TEST(WriteCachingConfig, TransactionalBatchesWaitForTheirCommit) {
  TransactionCluster t;
  ASSERT_EQ(set_config(t, "t", "write.caching", "true"), "");
  ASSERT_EQ(t.send(0, "joins"), ErrorCode::kNone);
  t.world.run_for(100_ms);
  for (uint32_t i = 0; i < 3; ++i) hang_syncs(t, i);
  const Instant began = t.world.now();
  ASSERT_EQ(t.send(0, "waits"), ErrorCode::kNone);
  EXPECT_GE(t.world.now() - began, kSyncsHang);
  EXPECT_EQ(t.commit(), ErrorCode::kNone);
}

TEST(WriteCachingConfig, IsRefusedWhereAnAcknowledgementMustHold) {
  TransactionCluster t;
  t.create_topic("_schemas", 1, 3);
  for (const char* topic : {"__consumer_offsets", "__transaction_state", "_schemas"})
    EXPECT_THAT(set_config(t, topic, "write.caching", "true"),
                HasSubstr("write.caching cannot be enabled for the topic"));
  t.create_topic("checked", 1, 3, {{"taffrail.check.offsets", "true"}});
  EXPECT_THAT(set_config(t, "checked", "write.caching", "true"), HasSubstr("together with"));
  ASSERT_EQ(set_config(t, "t", "write.caching", "true"), "");
  EXPECT_THAT(set_config(t, "t", "taffrail.check.offsets", "true"), HasSubstr("together with"));
}

TEST(WriteCachingConfig, IsRefusedBelowFormatLevel3) {
  NodeConfig old = small_config();
  old.format_limit = 2;
  BrokerWorld w(1, 1, old);
  w.create_topic("t");
  EXPECT_THAT(set_config(w, "t", "write.caching", "true"), HasSubstr("needs taffrail.version 3"));
}

TEST(WriteCachingConfig, DeliveryIsRefusedBelowFormatLevel6) {
  NodeConfig old = small_config();
  old.format_limit = 5;
  BrokerWorld w(1, 1, old);
  w.create_topic("t", 1, 1, {{"write.caching", "true"}});
  EXPECT_THAT(set_config(w, "t", "taffrail.deliver.cached", "true"),
              HasSubstr("needs taffrail.version 6"));
}

}  // namespace
}  // namespace taffrail::test
