// Goal: the configs of share groups and streams groups have Kafka's bounds, wait for their format
// level, and reach the structs that act on them. Method: single commands on a small cluster.
#include "controller/configs/group_configs.h"

#include <gmock/gmock.h>

#include "controller/configs/features.h"
#include "controller/support/small_cluster.h"

namespace taffrail {
namespace group_configs_test {

using protocol::ErrorCode;
using testing::HasSubstr;
using Op = AlterConfigsCommand::Op;

constexpr int8_t kOfTopic = 2;
constexpr int8_t kOfBroker = 4;
constexpr int8_t kOfGroup = 32;

struct BeforeQueues : testing::Test, SmallCluster {
  BeforeQueues() : SmallCluster(1) { raise_to(3); }
  void raise_to(int16_t level) {
    EXPECT_TRUE(image.apply(SetFeature{std::string(kFormatVersion), level}, ++last_index));
  }
  /// The refusal's message; empty if the configs were set.
  std::string set(int8_t type, const std::string& name, const ConfigMap& configs) {
    AlterConfigsCommand command{{{type, name, {}}}};
    for (const auto& [key, value] : configs)
      command.resources[0].changes.push_back({key, Op::kSet, value});
    const ItemReply item = run(command).items.at(0);
    EXPECT_EQ(item.error == ErrorCode::kNone, item.message.empty());
    return item.message;
  }
  std::string set(std::string_view key, const std::string& value) {
    return set(kOfGroup, "g", {{std::string(key), value}});
  }
  std::string create(const std::string& name, const ConfigMap& configs = {}) {
    return run(CreateTopicsCommand{{{.name = name, .configs = configs}}}).items.at(0).message;
  }
  std::string turn_off(std::string_view feature) {
    using Type = UpdateFeaturesCommand::Type;
    return run(UpdateFeaturesCommand{{{std::string(feature), 0, Type::kSafeDowngrade}}})
        .items.at(0)
        .message;
  }
};

struct ShareConfigs : BeforeQueues {
  ShareConfigs() { raise_to(kOperationsFormatLevel); }
};

TEST_F(BeforeQueues, NewGroupConfigsWaitForTheirLevel) {
  for (const TopicConfigKey& key : group_config_keys()) {
    const std::string refusal = set(key.name, std::string(key.default_value));
    EXPECT_EQ(refusal.contains("needs taffrail.version 4"), !key.name.starts_with("consumer."))
        << key.name;
  }
  raise_to(4);
  std::vector<std::string_view> newer;
  for (const TopicConfigKey& key : group_config_keys())
    if (const std::string refusal = set(key.name, std::string(key.default_value));
        !refusal.empty()) {
      EXPECT_THAT(refusal,
                  HasSubstr(key.name.starts_with("streams.") ? "needs taffrail.version 6"
                                                             : "needs taffrail.version 5"));
      newer.push_back(key.name);
    }
  EXPECT_THAT(newer, testing::ElementsAre(
                         "streams.assignor.name", "streams.rack.aware.assignment.tags",
                         "taffrail.share.acquire.mode", "taffrail.share.copy.topics",
                         "taffrail.share.delivery.count.limit", "taffrail.share.free.closes",
                         "taffrail.share.record.lock.duration.ms"));
  queue::Config other{.lock_duration = 1_s, .delivery_limit = 9, .locks_max = 1, .waiting_max = 1};
  EXPECT_TRUE(queue_config(image, "g", other) == queue::Config()) << "the defaults agree";
}

TEST_F(BeforeQueues, NewTopicConfigsWaitForLevel4) {
  const ConfigMap both{{"taffrail.share.headers", "true"}, {"taffrail.share.retain", "true"}};
  EXPECT_THAT(create("t", both), HasSubstr("needs taffrail.version 4"));
  ASSERT_EQ(create("t"), "");
  EXPECT_THAT(set(kOfTopic, "t", both), HasSubstr("needs taffrail.version 4"));
  raise_to(4);
  ASSERT_EQ(set(kOfTopic, "t", {{"taffrail.share.retain", "true"}}), "");
  EXPECT_TRUE(TopicConfig::from(image.find_topic("t")->configs).keeps_unfinished);
  EXPECT_FALSE(TopicConfig::from(image.find_topic("t")->configs).obeys_share_headers);
  EXPECT_TRUE(TopicConfig::from(both).obeys_share_headers);
}

TEST_F(BeforeQueues, ConfigsThatReleasesAcceptedAreStillAccepted) {
  EXPECT_EQ(create("t", {{"errors.deadletterqueue.group.enable", "true"}}), "");
  for (const char* broker : {"", "1"})
    EXPECT_EQ(set(kOfBroker, broker,
                  {{"group.share.assignment.interval.ms", "99999"},
                   {"group.streams.assignment.interval.ms", "0"},
                   {"max.connections.per.ip.overrides", "a:1"},
                   {"metric.reporters", "a.B"}}),
              "");
}

TEST_F(BeforeQueues, TheFeaturesAreOffUntilLevel4AndThenCanBeTurnedOff) {
  for (const std::string_view feature : {kShareVersion, kStreamsVersion}) {
    EXPECT_EQ(feature_level(image, feature), 0);
    EXPECT_THAT(turn_off(feature), HasSubstr("needs taffrail.version 4"));
  }
  raise_to(4);
  for (const std::string_view feature : {kShareVersion, kStreamsVersion}) {
    EXPECT_EQ(feature_level(image, feature), 1);
    EXPECT_EQ(turn_off(feature), "");
    EXPECT_EQ(feature_level(image, feature), 0);
  }
}

TEST_F(ShareConfigs, EachReachesItsField) {
  ASSERT_EQ(set(kOfGroup, "g",
                {{"errors.deadletterqueue.copy.record.enable", "True"},
                 {"errors.deadletterqueue.topic.name", " dlq.a "},
                 {"share.auto.offset.reset", "by_duration:PT1M0.5S"},
                 {"share.delivery.count.limit", "3"},
                 {"share.isolation.level", "read_committed"},
                 {"share.partition.max.record.locks", "101"},
                 {"share.record.lock.duration.ms", "16000"},
                 {"share.renew.acknowledge.enable", "false"},
                 {"share.session.timeout.ms", "46000"},
                 {"streams.assignment.interval.ms", "8"},
                 {"streams.heartbeat.interval.ms", "6000"},
                 {"streams.initial.rebalance.delay.ms", "0"},
                 {"streams.num.standby.replicas", "2"},
                 {"taffrail.share.acquire.mode", "record_limit"},
                 {"taffrail.share.free.closes", "2"},
                 {"taffrail.share.backoff.max.ms", "5"},
                 {"taffrail.share.backoff.ms", "4"},
                 {"taffrail.share.delay.ms", "6"},
                 {"taffrail.share.filter", "header.a=b=c"},
                 {"taffrail.share.max.waiting", "7"},
                 {"taffrail.share.order", "key"}}),
            "");
  const queue::Config expected{.reset = queue::Config::Reset::kByDuration,
                               .reset_age = 60'500_ms,
                               .lock_duration = 16_s,
                               .delivery_limit = 3,
                               .locks_max = 101,
                               .read_committed = true,
                               .allows_renewal = false,
                               .dead_letter_topic = "dlq.a",
                               .copies_dead_records = true,
                               .backoff = 4_ms,
                               .backoff_max = 5_ms,
                               .delay = 6_ms,
                               .waiting_max = 7,
                               .orders_by_key = true,
                               .filter = "header.a=b=c",
                               .limits_records = true,
                               .free_closes = 2};
  EXPECT_TRUE(queue_config(image, "g", {}) == expected);
  EXPECT_EQ(queue_config(image, "h", {.locks_max = 1}).locks_max, 1);
  EXPECT_EQ(group_settings(image, "g", "share").session_timeout, 46_s);
  const GroupSettings streams = group_settings(image, "g", "streams");
  EXPECT_EQ(streams.session_timeout, std::nullopt);
  EXPECT_EQ(streams.assignment_interval, 8_ms);
  EXPECT_EQ(streams.heartbeat_interval, 6_s);
  EXPECT_EQ(streams.initial_rebalance_delay, Duration{});
  EXPECT_EQ(streams.standby_replicas, 2);
}

TEST_F(ShareConfigs, TheListedRangesAreTheDefaultBounds) {
  for (const TopicConfigKey& key : group_config_keys()) {
    if (key.min == INT64_MIN) continue;
    const auto accepts = [&](int64_t number) {
      const std::string name(key.name);
      return set(kOfGroup, name, {{name, std::to_string(number)}}).empty();
    };
    EXPECT_TRUE(accepts(key.min)) << key.name;
    EXPECT_FALSE(accepts(key.min - 1)) << key.name;
    if (key.max == INT64_MAX) continue;
    EXPECT_TRUE(accepts(key.max)) << key.name;
    EXPECT_FALSE(accepts(key.max + 1)) << key.name;
  }
}

TEST_F(ShareConfigs, BoundsComeFromTheClusterOrElseFromTheController) {
  const std::string lock = "share.record.lock.duration.ms";
  const std::string bound = "group.share.min.record.lock.duration.ms";
  EXPECT_THAT(set(lock, "2000"), HasSubstr(bound));
  static_configs[bound] = "2000";
  EXPECT_EQ(set(lock, "2000"), "");
  EXPECT_THAT(set(kOfBroker, "1", {{bound, "1000"}}), HasSubstr("only be set for all brokers"));
  EXPECT_NE(set(kOfBroker, "", {{bound, "999"}}), "");
  ASSERT_EQ(set(kOfBroker, "", {{bound, "3000"}}), "");
  EXPECT_THAT(set(lock, "2500"), HasSubstr("3000 to 60000"));
  EXPECT_EQ(set("taffrail.share.order", "key"), "") << "the stored value blocks no other change";
  EXPECT_EQ(queue_config(image, "g", {}).lock_duration, 2_s);

  EXPECT_NE(set("streams.num.standby.replicas", "3"), "");
  static_configs["group.streams.max.standby.replicas"] = "3";
  EXPECT_EQ(set("streams.num.standby.replicas", "3"), "");
}

TEST_F(ShareConfigs, AWiderConfigObeysOnlyBoundsThatAreSet) {
  const std::string lock = "taffrail.share.record.lock.duration.ms";
  ASSERT_EQ(set(lock, "7200000"), "");
  ASSERT_EQ(set("taffrail.share.delivery.count.limit", "1"), "");
  EXPECT_EQ(queue_config(image, "g", {}).lock_duration, 7200_s);
  EXPECT_EQ(queue_config(image, "g", {}).delivery_limit, 1);
  EXPECT_THAT(set("share.delivery.count.limit", "3"), HasSubstr("remove one of the two"));
  static_configs["group.share.max.record.lock.duration.ms"] = "60000";
  EXPECT_THAT(set(lock, "60001"), HasSubstr("group.share.max.record.lock.duration.ms"));
}

TEST_F(ShareConfigs, ValuesMustFitEachOther) {
  static_configs["group.share.min.session.timeout.ms"] = "1";
  EXPECT_THAT(set("share.session.timeout.ms", "5000"), HasSubstr("is not more than"));
  static_configs["group.share.heartbeat.interval.ms"] = "100";
  EXPECT_EQ(set("share.session.timeout.ms", "5000"), "");
  EXPECT_THAT(set("share.heartbeat.interval.ms", "5000"), HasSubstr("is not more than"));
  EXPECT_THAT(set("taffrail.share.backoff.ms", "900001"), HasSubstr("backoff.max.ms"));
}

TEST_F(ShareConfigs, MalformedTextsAreRefused) {
  for (const char* value : {"", "none", "Latest", "by_duration", "by_duration:", "by_duration:P",
                            "by_duration:-PT1H", "by_duration:P1DT", "by_duration:PT1S1M"})
    EXPECT_NE(set("share.auto.offset.reset", value), "") << value;
  for (const char* value : {"key", "value=a", "header.=a", "key=(", "key=a{1000}b{1000}c{1000}"})
    EXPECT_NE(set(kShareFilterConfig, value), "") << value;
  EXPECT_NE(set("share.isolation.level", "READ_COMMITTED"), "");
  EXPECT_NE(set("taffrail.share.order", "partition"), "");
  EXPECT_TRUE(image.settings().groups.empty());
}

TEST_F(ShareConfigs, OneRequestCompilesFewFilters) {
  AlterConfigsCommand command;
  for (size_t i = 0; i <= kFiltersPerRequestMax; ++i)
    command.resources.push_back(
        {kOfGroup, std::to_string(i), {{std::string(kShareFilterConfig), Op::kSet, "key=a"}}});
  EXPECT_EQ(run(command).items.back().error, ErrorCode::kPolicyViolation);
  EXPECT_EQ(image.settings().groups.size(), kFiltersPerRequestMax);
}

TEST_F(ShareConfigs, ADeadLetterTopicHasThePrefixAndIsNotInternal) {
  EXPECT_THAT(set(kDeadLetterTopicConfig, "dead"), HasSubstr("must begin with \"dlq.\""));
  ASSERT_EQ(set(kOfBroker, "", {{std::string(kDeadLetterPrefixConfig), ""}}), "");
  EXPECT_EQ(set(kDeadLetterTopicConfig, "dead"), "");
  for (const char* name : {"__consumer_offsets", " __transaction_state", "__x", "_schemas", "a b"})
    EXPECT_NE(set(kDeadLetterTopicConfig, name), "") << name;
}

TEST_F(ShareConfigs, DeadLettersNeedATopicThatAllowsThem) {
  const auto target = [this] { return dead_letter_target(image, BrokerId(1), {}, "dlq.a"); };
  EXPECT_THAT(target().problem, HasSubstr("does not exist"));
  EXPECT_FALSE(target().is_to_be_created);
  ASSERT_EQ(set(kOfBroker, "", {{std::string(kDeadLetterCreationConfig), "true"}}), "");
  EXPECT_TRUE(target().is_to_be_created);
  ASSERT_EQ(create("dlq.a"), "");
  EXPECT_EQ(target().topic, nullptr);
  EXPECT_FALSE(target().is_to_be_created);
  ASSERT_EQ(set(kOfTopic, "dlq.a", {{std::string(kDeadLetterEnableConfig), "true"}}), "");
  EXPECT_EQ(target().topic, image.find_topic("dlq.a"));
}

}  // namespace group_configs_test
}  // namespace taffrail
