// Goal: nothing that has left a cluster is given out again after its state has gone back.
// Method: the drills of simulated runs, and the decisions about counters that they do not reach.
// Clients that outlive a restore send their requests one by one to a single broker.
#include <gtest/gtest.h>

#include "broker/support/transaction_world.h"
#include "controller/commands.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "node/startup/lineage.h"
#include "queue/orders.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/drills/drills.h"

namespace taffrail {
namespace {

void expect_drill_to_pass(sim::Drill drill) {
  for (uint64_t seed = 0; seed < 8; ++seed)
    if (sim::World world(seed); const auto wrong = sim::run_drill(drill, world))
      ADD_FAILURE() << "seed " << seed << ": " << wrong->text;
}

TEST(Rewinds, ARestoreBeginsAGeneration) { expect_drill_to_pass(sim::Drill::kRestore); }
TEST(Rewinds, UnpackedDirectoriesDropNoRecord) { expect_drill_to_pass(sim::Drill::kUnpack); }
TEST(Rewinds, AReusedNameLosesNothing) { expect_drill_to_pass(sim::Drill::kReusedName); }
TEST(Rewinds, EmptySeedsJoinTheSurvivors) { expect_drill_to_pass(sim::Drill::kEmptySeeds); }

struct RewoundImage {
  RewoundImage() {
    BrokerRecord broker;
    broker.replica = {BrokerId(1), {1, 1}};
    EXPECT_TRUE(image.apply(RegisterBroker{broker}, LogIndex(1)));
    context.alive = {BrokerId(1)};
    context.random = &random;
    context.now = WallTime{1'800'000'000'000};
  }
  ControllerReply run(const ControllerCommand& command) {
    const Decision decision = decide(image, command, context);
    for (const MetadataRecord& record : decision.records)
      EXPECT_TRUE(image.apply(record, LogIndex(7)));
    return decision.reply;
  }
  ClusterImage image;
  CounterRandom random{1};
  DecisionContext context;
};

TEST(Rewinds, ACounterAheadOfTheClockSkipsAtRandom) {
  RewoundImage c;
  const AllocateProducerIdsCommand allocate{BrokerId(1)};
  EXPECT_EQ(c.run(allocate).first_producer_id, 1'800'000'000'000'000);
  const ClusterImage backup = c.image;
  c.context.is_first_id_block = true;
  const int64_t lost = c.run(allocate).first_producer_id;
  c.image = backup;
  EXPECT_GT(std::abs(c.run(allocate).first_producer_id - lost), kProducerIdBlock);
}

TEST(Rewinds, RevisionsContinueAboveTheFloorInSnapshotsToo) {
  RewoundImage c;
  const RewindCommand rewind{BrokerId(1), {}};
  EXPECT_EQ(c.run(rewind).items.at(0).error, protocol::ErrorCode::kUnsupportedVersion);
  ASSERT_TRUE(
      c.image.apply(SetFeature{std::string(kFormatVersion), kOperationsFormatLevel}, LogIndex(2)));
  c.run(rewind);
  c.image = ClusterImage::decode(c.image.encode().view()).value();
  EXPECT_TRUE(is_retention_paused(c.image));
  c.run(CreateTopicsCommand{{{"t", 1, 1}}});
  EXPECT_EQ(c.image.find_topic("t")->partitions.at(0).revision, 1'800'000'000'000'007);
}

TEST(Rewinds, ReplacingAllConfigsDoesNotEndThePause) {
  using Op = AlterConfigsCommand::Op;
  RewoundImage c;
  ASSERT_TRUE(
      c.image.apply(SetFeature{std::string(kFormatVersion), kOperationsFormatLevel}, LogIndex(2)));
  c.run(RewindCommand{BrokerId(1), {}});
  const auto replace_all = [&](std::string_view name, const std::string& value) {
    AlterConfigsCommand command;
    command.resources.push_back(
        {4, "", {{"", Op::kDeleteAll, {}}, {std::string(name), Op::kSet, value}}});
    EXPECT_EQ(c.run(command).items.at(0).error, protocol::ErrorCode::kNone);
  };
  replace_all("log.retention.ms", "1000");
  EXPECT_TRUE(is_retention_paused(c.image));
  replace_all(kRetentionPausedConfig, "false");
  EXPECT_FALSE(is_retention_paused(c.image));
  EXPECT_FALSE(c.image.cluster_configs().contains("log.retention.ms"));
}

TEST(Rewinds, ALaterLossDoesNotEndTheProducersOfARestoredCluster) {
  RewoundImage c;
  ASSERT_TRUE(
      c.image.apply(SetFeature{std::string(kFormatVersion), kOperationsFormatLevel}, LogIndex(2)));
  const AllocateProducerIdsCommand allocate{BrokerId(1)};
  const int64_t before = c.run(allocate).first_producer_id;
  c.run(RewindCommand{BrokerId(1), {1, 2}});
  const int64_t after = c.run(allocate).first_producer_id;
  c.run(RewindCommand{BrokerId(1), {}});
  EXPECT_GT(c.image.rewound().first_restored_id, before);
  EXPECT_LE(c.image.rewound().first_restored_id, after);
}

TEST(Rewinds, RenewingProducersIsNoRewind) {
  RewoundImage c;
  const int64_t given = c.run(AllocateProducerIdsCommand{BrokerId(1)}).first_producer_id;
  c.run(RenewProducersCommand{});
  c.image = ClusterImage::decode(c.image.encode().view()).value();
  EXPECT_EQ(c.image.rewound().first_producer_id, given + kProducerIdBlock);
  EXPECT_FALSE(c.image.rewound().has_happened());
  EXPECT_FALSE(is_retention_paused(c.image));
  EXPECT_TRUE(decide(c.image, RenewProducersCommand{}, c.context).records.empty());
}

TEST(Rewinds, QueuesObeyACoordinatorWhoseDisksWereAllReplaced) {
  const queue::Change old{.kind = queue::Change::Kind::kDrop,
                          .group = "g",
                          .coordinator = {{}, {LogIndex(90), Term(9)}}};
  queue::Change fresh = old;
  fresh.coordinator = {{}, {LogIndex(2), Term(1)}, 12};
  queue::Table table;
  table.apply(old);
  EXPECT_EQ(queue::OrderBook(table).judge(fresh), queue::OrderBook::Verdict::kAppend);
  table.apply(fresh);
  table = queue::Table::decode(table.encode().view()).value();
  EXPECT_EQ(queue::OrderBook(table).judge(old), queue::OrderBook::Verdict::kStale);
}

struct RestoredBroker : test::TransactionCluster {
  static NodeConfig config() {
    NodeConfig c = test::transaction_config();
    c.snapshot_entries = 2;
    return c;
  }
  explicit RestoredBroker(int txn_version = 2) : TransactionCluster(txn_version, config(), {}, 1) {}

  void restart(const std::function<void()>& while_stopped = [] {}) {
    world.run_for(500_ms);
    world.kill(machine);
    while_stopped();
    world.restart(machine);
    ASSERT_EQ(cluster.await_settled(30_s), std::nullopt);
  }
  void copy(sim::NodeId from, sim::NodeId to) {
    world.disk(to).image() = sim::copy_of(world.disk(from), world.stream(sim::StreamKind::kTest));
  }
  void back_up() {
    restart([this] { copy(machine, backup); });
  }
  void restore(const std::string& name) {
    world.start(backup);
    world.run_fiber(backup, [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(begin_generation(task, {{runtime.disk()}}, name).has_value());
    });
    world.kill(backup);
    restart([this] { copy(backup, machine); });
  }
  /// Gives the group of that name a member of that protocol. Returns the member's commit.
  protocol::OffsetCommitRequest join(const std::string& group) {
    protocol::OffsetCommitRequest request{.group_id = group, .member_id = "m"};
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back().committed_offset = Offset(5);
    int32_t& epoch = request.generation_id_or_member_epoch;
    if (group == "consumer") {
      protocol::ConsumerGroupHeartbeatRequest beat{.group_id = group, .member_id = "m"};
      beat.rebalance_timeout_ms = 60'000;
      beat.subscribed_topic_names = {"t"};
      beat.topic_partitions.emplace();
      epoch = ask(0, beat, 1).member_epoch;
    } else if (group == "streams") {
      protocol::StreamsGroupHeartbeatRequest beat{.group_id = group, .member_id = "m"};
      beat.rebalance_timeout_ms = 60'000;
      beat.topology = protocol::StreamsGroupHeartbeatRequest::Topology{};
      beat.topology->subtopologies.push_back({.subtopology_id = "0", .source_topics = {"t"}});
      beat.active_tasks = beat.standby_tasks = beat.warmup_tasks.emplace();
      epoch = ask(0, beat, 0).member_epoch;
    } else {
      protocol::JoinGroupRequest joining{.group_id = group, .session_timeout_ms = 60'000};
      joining.rebalance_timeout_ms = 60'000;
      joining.protocol_type = "consumer";
      joining.protocols.push_back({"range", Slice("subscription"), {}});
      const auto joined = ask(0, joining, 3);
      epoch = joined.generation_id;
      request.member_id = joined.member_id;
      ask(0, protocol::SyncGroupRequest{group, epoch, joined.member_id}, 2);
    }
    return request;
  }
  protocol::ErrorCode commit_offset(const protocol::OffsetCommitRequest& request) {
    return ask(0, request, 9).topics.at(0).partitions.at(0).error_code;
  }

  const sim::NodeId machine = cluster.broker(0);
  const sim::NodeId backup = world.add_node({});
};

TEST(Restore, EvictsTheMembersOfEveryGroupOnce) {
  using enum protocol::ErrorCode;
  RestoredBroker w;
  std::vector<protocol::OffsetCommitRequest> members;
  for (const char* group : {"classic", "consumer", "streams"}) members.push_back(w.join(group));
  for (const char* name : {"first", "second"}) {
    w.back_up();
    for (const auto& member : members) EXPECT_EQ(w.commit_offset(member), kNone) << member.group_id;
    w.restore(name);
    for (auto& member : members) {
      EXPECT_EQ(w.commit_offset(member), kUnknownMemberId) << member.group_id;
      member = w.join(member.group_id);
    }
  }
  w.restart();
  for (const auto& member : members) EXPECT_EQ(w.commit_offset(member), kNone) << member.group_id;
}

TEST(Restore, ADamagedLineageKeepsItsNumber) {
  RestoredBroker w;
  w.back_up();
  w.restore("first");
  w.world.run_for(1_s);
  w.world.run_fiber(w.machine, [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(replace_file(task, runtime.disk(), kLineageFile, as_bytes("damaged")));
    EXPECT_GT(DataDirectory{runtime.disk()}.lineage(task).value().restore_id, 0);
  });
}

TEST(Restore, OfAnOlderFormatWaitsForAllNodes) {
  sim::World world(1);
  sim::ClusterOptions options;
  options.config.format_limit = 4;
  sim::SimCluster cluster(world, options);
  ASSERT_EQ(cluster.await_settled(60_s), std::nullopt);
  for (const uint32_t i : {0U, 1U, 2U}) {
    world.kill(cluster.broker(i));
    cluster.set_format_limit(i, INT16_MAX);
  }
  sim::Stream& draws = world.stream(sim::StreamKind::kTest);
  for (const uint32_t i : {0U, 1U}) {
    const sim::NodeId backup = world.add_node({});
    world.disk(backup).image() = sim::copy_of(world.disk(cluster.broker(i)), draws);
    world.start(backup);
    world.run_fiber(backup, [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(begin_generation(task, {{runtime.disk()}}, "first").has_value());
    });
    world.disk(cluster.broker(i)).image() = sim::copy_of(world.disk(backup), draws);
    world.restart(cluster.broker(i));
  }
  world.run_for(20_s);
  EXPECT_FALSE(cluster.serving(0));
  world.wipe(cluster.broker(2));
  world.restart(cluster.broker(2));
  EXPECT_TRUE(cluster.await_serving(60_s));
}

void expect_restore_to_end_transaction(int version, bool is_open_in_backup) {
  using enum protocol::ErrorCode;
  SCOPED_TRACE(fmt::format("version {}, open in the backup: {}", version, is_open_in_backup));
  RestoredBroker w(version);
  ASSERT_EQ(w.send(0, "a"), kNone);
  if (!is_open_in_backup) w.commit();
  w.back_up();
  ASSERT_EQ(w.send(1, "lost"), kNone);
  w.restore("first");
  EXPECT_EQ(w.send(2, "rest"), kInvalidProducerIdMapping);
  EXPECT_EQ(w.commit(), version == 1 ? kProducerFenced : kInvalidTxnState);
  const protocol::InitProducerIdRequest again{w.id, 60'000, w.producer.producer, w.producer.epoch};
  const auto told = w.ask(0, again, 5);
  w.producer = {told.producer_id, told.producer_epoch};
  EXPECT_EQ(w.send(2, "b"), kNone);
  EXPECT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0) + w.read(1) + w.read(2), is_open_in_backup ? "b" : "ab");
}

TEST(Restore, EndsEveryTransaction) {
  for (const int version : {1, 2})
    for (const bool is_open : {false, true}) expect_restore_to_end_transaction(version, is_open);
}

}  // namespace
}  // namespace taffrail
