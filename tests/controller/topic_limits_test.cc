// Goal: no command creates or changes a topic beyond the operator's limits, and each refusal names
// its limit. Method: single decisions on a small cluster.
#include <gmock/gmock.h>

#include "controller/configs/features.h"
#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

struct BoundedTopics : testing::Test {
  using Code = protocol::ErrorCode;
  using Edit = AlterConfigsCommand::Op;

  BoundedTopics() { set_level(kOperationsFormatLevel); }
  void set_level(int16_t level) {
    EXPECT_TRUE(
        cluster.image.apply(SetFeature{std::string(kFormatVersion), level}, ++cluster.last_index));
  }
  ItemReply of_brokers(AlterConfigsCommand::Change change, std::string broker = "") {
    return cluster.run(AlterConfigsCommand{{{4, std::move(broker), {std::move(change)}}}})
        .items.at(0);
  }
  void limit(const std::string& suffix, const std::string& value) {
    EXPECT_EQ(of_brokers({"taffrail.topic.limits" + suffix, Edit::kSet, value}).message, "");
  }
  /// Empty if the first item is accepted.
  std::string refusal(const ControllerCommand& command) {
    const ItemReply item = cluster.run(command).items.at(0);
    EXPECT_EQ(item.error, item.message.empty() ? Code::kNone : Code::kPolicyViolation)
        << item.message;
    EXPECT_TRUE(item.message.empty() || cluster.records.empty());
    return item.message;
  }
  std::string create(NewTopic topic) { return refusal(CreateTopicsCommand{{std::move(topic)}}); }
  std::string widen(std::string topic, int32_t count) {
    return refusal(CreatePartitionsCommand{{{std::move(topic), count, {}}}});
  }
  std::string alter(AlterConfigsCommand::Change change) {
    return refusal(AlterConfigsCommand{{{2, "t", {std::move(change)}}}});
  }

  SmallCluster cluster{3};
};

TEST_F(BoundedTopics, AConfigMustHaveAnAllowedValue) {
  struct Case {
    std::string name, allowed;
    std::vector<std::string> good, bad;
  };
  for (const Case& c : std::vector<Case>{
           {"retention.ms", "1s..2s", {"1000", " +2000 "}, {"999", "2001", "-1"}},
           {"retention.ms", "1s..", {"-1"}, {"0"}},
           {"retention.ms", "..5 | -1", {"5", "-1"}, {"6"}},
           {"retention.bytes", "..1KiB", {"1024"}, {"1025", "-1", "-7"}},
           {"local.retention.ms", "..1s", {"1000"}, {"-1", "-2"}},
           {"min.cleanable.dirty.ratio", "0.1..0.5", {"0.1", "5e-1"}, {"0.01", "1"}},
           {"cleanup.policy", "delete", {"delete"}, {"compact", "delete,compact", ""}},
           {"cleanup.policy", "delete|compact", {"compact, delete"}, {""}},
           {"write.caching", "false", {"FALSE"}, {" True"}}}) {
    limit("", c.name + "=" + c.allowed);
    const auto validate = [&](const std::string& value) {
      return refusal(CreateTopicsCommand{{{.name = "t", .configs = {{c.name, value}}}}, true});
    };
    for (const std::string& value : c.good) EXPECT_EQ(validate(value), "");
    for (const std::string& value : c.bad)
      EXPECT_THAT(validate(value), testing::EndsWith(c.name + "=" + c.allowed)) << value;
  }
}

TEST_F(BoundedTopics, AnInheritedValueCounts) {
  limit("", "retention.ms=..1d,cleanup.policy=delete");
  const std::string by_default =
      "The topic would have retention.ms=604800000 by default, but taffrail.topic.limits allows "
      "only retention.ms=..1d";
  EXPECT_EQ(create({"t"}), by_default);
  EXPECT_EQ(create({.name = "t", .configs = {{"retention.ms", "5"}}}), "");
  EXPECT_EQ(alter({"retention.ms", Edit::kDelete, {}}), by_default);
  EXPECT_EQ(alter({"", Edit::kDeleteAll, {}}), by_default);
  EXPECT_NE(alter({"cleanup.policy", Edit::kAppend, "compact"}), "");
  EXPECT_NE(alter({"cleanup.policy", Edit::kSubtract, "delete"}), "");
  cluster.static_configs["log.retention.ms"] = "7";
  EXPECT_EQ(create({"u"}), "");
  of_brokers({"log.retention.ms", Edit::kSet, "-1"});
  EXPECT_NE(create({"v"}), "");
}

TEST_F(BoundedTopics, ALimitOnRetentionBoundsTheConfigsThatDelayIt) {
  const std::string ahead = "message.timestamp.after.max.ms";
  const std::string century = "3155760000000";
  limit("", "segment.ms=1s..");
  limit(".t", "retention.ms=1h..2h|30d,cleanup.policy=delete");
  EXPECT_EQ(create({.name = "t", .configs = {{"retention.ms", "3600000"}}}), "");
  EXPECT_EQ(alter({ahead, Edit::kSet, century}),
            "The topic would have message.timestamp.after.max.ms=3155760000000, which delays its "
            "retention, but taffrail.topic.limits.t has retention.ms=1h..2h|30d and so allows only "
            "message.timestamp.after.max.ms=..2592000000");
  EXPECT_EQ(alter({ahead, Edit::kSet, "2592000000"}), "");
  EXPECT_NE(alter({"segment.ms", Edit::kSet, "2592000001"}), "");
  EXPECT_NE(create({.name = "t2", .configs = {{"retention.ms", "3600000"}, {ahead, century}}}), "");
  EXPECT_EQ(create({.name = "u", .configs = {{ahead, century}}}), "");

  limit(".t", "retention.ms=..1h,retention.bytes=..1MiB");
  EXPECT_EQ(alter({"segment.ms", Edit::kSet, "604800000"}), "") << "the default stays allowed";
  EXPECT_NE(alter({"segment.bytes", Edit::kSet, "1073741825"}), "");
  limit(".t", "local.retention.ms=..1h");
  EXPECT_NE(alter({ahead, Edit::kSet, century}), "");
  limit(".t", "retention.ms=..1h," + ahead + "=..");
  EXPECT_EQ(alter({ahead, Edit::kSet, century}), "");
  limit(".t", "retention.ms=..1h|-1");
  EXPECT_EQ(alter({"segment.ms", Edit::kSet, century}), "");
}

TEST_F(BoundedTopics, AnOlderTopicIsJudgedOnlyByWhatChanges) {
  EXPECT_EQ(create({.name = "t", .partition_count = 5, .configs = {{"retention.ms", "-1"}}}), "");
  limit("", "retention.ms=..9,partitions=..2");
  EXPECT_EQ(alter({"segment.ms", Edit::kSet, "5"}), "");
  EXPECT_NE(alter({"retention.ms", Edit::kSet, "10"}), "");
  EXPECT_NE(widen("t", 6), "");
}

TEST_F(BoundedTopics, TheLongestPrefixDecidesEachName) {
  limit("", "partitions=..2,replicas=3");
  limit(".big.", "partitions=..4");
  EXPECT_NE(create({"big", 3}), "");
  EXPECT_EQ(create({"big.a", 4}), "");
  EXPECT_THAT(widen("big.a", 5), testing::HasSubstr("taffrail.topic.limits.big. allows"));
  EXPECT_NE(create({"big.b", 1, 1}), "");
  EXPECT_NE(create({.name = "big.b", .assignments = {{0, {BrokerId(1)}}}}), "");
}

TEST_F(BoundedTopics, EveryTotalHoldsAlsoWithinARequest) {
  limit("", "total.partitions=..6");
  limit(".a", "total.partitions=..4");
  limit(".b", "total.partitions=..100");
  EXPECT_EQ(create({"__consumer_offsets", 50}), "");
  cluster.run(CreateTopicsCommand{{{"a1", 2}, {"a2", 3}, {"a3", 1}}});
  EXPECT_EQ(cluster.records.size(), 2u);
  EXPECT_EQ(cluster.image.find_topic("a2"), nullptr);
  cluster.run(CreatePartitionsCommand{{{"a1", 3, {}}, {"a3", 2, {}}}});
  EXPECT_EQ(cluster.records.size(), 1u);
  EXPECT_THAT(create({"b", 3}), testing::HasSubstr("The topics * would have 7 partitions"));
  cluster.run(DeleteTopicsCommand{{{"a3", {}}}});
  EXPECT_EQ(create({"b", 3}), "");
  EXPECT_EQ(create({"_schemas"}), "");
}

TEST_F(BoundedTopics, ALimitThatCouldNotActIsRefused) {
  const std::string name = "taffrail.topic.limits";
  for (const char* value : {"partitions", "partitions=", "partition=1", "partitions=3..2",
                            "partitions=1..2..3", "partitions=1,partitions=2", "partitions=1,",
                            "partitions=1d", "retention.ms=..1GiB", "cleanup.policy=shred",
                            "cleanup.policy=delete,compact", "total.partitions=5", "=", "a=b=c"})
    EXPECT_EQ(of_brokers({name, Edit::kSet, value}).error, Code::kInvalidRequest) << value;
  for (const char* suffix : {".", ".team-*", "x"})
    EXPECT_EQ(of_brokers({name + suffix, Edit::kSet, "replicas=3"}).error, Code::kInvalidRequest);
  EXPECT_EQ(of_brokers({name, Edit::kSet, "replicas=3"}, "1").error, Code::kInvalidRequest);
  set_level(kOperationsFormatLevel - 1);
  EXPECT_EQ(of_brokers({name, Edit::kSet, "replicas=3"}).error, Code::kInvalidRequest);
}

TEST_F(BoundedTopics, ReplacingAllConfigsKeepsTheLimits) {
  limit(".t", "partitions=1");
  of_brokers({"", Edit::kDeleteAll, {}});
  EXPECT_NE(create({"t", 2}), "");
}

}  // namespace
}  // namespace taffrail
