// Goal: nothing that has left a cluster is given out again after its state has gone back.
// Method: the drills of simulated runs, and the decisions about counters that they do not reach.
#include <gtest/gtest.h>

#include "controller/commands.h"
#include "controller/features.h"
#include "controller/rewinds.h"
#include "queue/orders.h"
#include "sim/kafka/workloads/drills.h"

namespace taffrail {
namespace {

void expect_drill_to_pass(sim::Drill drill) {
  for (uint64_t seed = 0; seed < 8; ++seed)
    if (const auto wrong = sim::run_drill(drill, seed))
      ADD_FAILURE() << "seed " << seed << ": " << wrong->text;
}

TEST(Rewinds, ARestoreBeginsAGeneration) { expect_drill_to_pass(sim::Drill::kRestore); }
TEST(Rewinds, UnpackedDirectoriesDropNoRecord) { expect_drill_to_pass(sim::Drill::kUnpack); }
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

}  // namespace
}  // namespace taffrail
