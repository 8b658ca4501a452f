// Goal: a copy keeps what its source keeps, and no config is added without deciding on its copying.
// Method: the values that a mirror would set, for answers like those of Kafka and Taffrail.
#include "mirror/rounds/configs.h"

#include <gtest/gtest.h>

#include <set>

#include "base/text/strings.h"

namespace taffrail::mirror::rounds {
namespace {

constexpr std::string_view kLocalConfigs =
    // These name the brokers of one cluster, or depend on their number and disks.
    "follower.replication.throttled.replicas leader.replication.throttled.replicas "
    "min.insync.replicas flush.ms write.caching taffrail.deliver.cached taffrail.relay "
    // Each cluster has its own bucket, or none.
    "local.retention.bytes local.retention.ms remote.log.copy.disable remote.log.delete.on.disable "
    "remote.storage.enable taffrail.backup remote.copy.lag.bytes remote.copy.lag.ms "
    // Kafka's default would empty the trash after a minute.
    "file.delete.delay.ms";

TEST(MirrorConfigs, EveryConfigThatActsIsCopiedOrExcused) {
  const auto listed = split_at(kLocalConfigs, " ");
  std::set<std::string_view> excused(listed.begin(), listed.end());
  for (const TopicConfigKey& key : topic_config_keys()) {
    const ConfigMap source{{std::string(key.name), "7654321"}};
    const bool is_copied = configs_to_set({}, "t", source, nullptr) == source;
    EXPECT_EQ(is_copied, key.acts && excused.erase(key.name) == 0) << key.name;
  }
  EXPECT_EQ(joined(excused), "");
}

TEST(MirrorConfigs, ADefaultIsSetIfThisClusterCouldHaveAnother) {
  const ConfigMap source{{"retention.ms", "604800000"}, {"taffrail.share.retain", "false"}};
  TopicRecord copy;
  copy.configs = configs_to_set({}, "t", source, nullptr);
  EXPECT_EQ(copy.configs, (ConfigMap{{"retention.ms", "604800000"}}));
  EXPECT_EQ(configs_to_set({}, "t", source, &copy), ConfigMap());
}

TEST(MirrorConfigs, NoLimitOnRecordsIsSetOnlyToLiftOne) {
  const ConfigMap source{{"max.decompressed.message.bytes", "2147483639"}};
  EXPECT_EQ(configs_to_set({}, "t", source, nullptr), ConfigMap());
  TopicRecord copy;
  copy.configs = {{"max.decompressed.message.bytes", "1000"}};
  EXPECT_EQ(configs_to_set({}, "t", source, &copy), source);
}

TEST(MirrorConfigs, OnlyATaffrailSourceUnsetsTaffrailsConfigs) {
  TopicRecord copy;
  copy.configs = {{"taffrail.share.retain", "true"}, {"taffrail.check.offsets", "true"}};
  EXPECT_EQ(configs_to_set({}, "t", {}, &copy), ConfigMap());
  EXPECT_EQ(configs_to_set({.source = {"east", true}}, "t", {}, &copy),
            (ConfigMap{{"taffrail.check.offsets", "false"}}));
  EXPECT_EQ(configs_to_set({}, "_schemas", {{"taffrail.check.offsets", "true"}}, nullptr),
            ConfigMap());
}

TEST(MirrorConfigs, OwnRetentionIsSetOnceAndIsUnlimitedForARescue) {
  MirrorRecord mirror{.spec = {.has_own_retention = true}};
  const ConfigMap source{{"retention.ms", "1000"}};
  TopicRecord copy;
  EXPECT_EQ(configs_to_set(mirror, "t", source, nullptr), source);
  EXPECT_EQ(configs_to_set(mirror, "t", source, &copy), ConfigMap());
  mirror.spec.from = MirrorFrom::kFork;
  EXPECT_EQ(configs_to_set(mirror, "t", source, nullptr), (ConfigMap{{"retention.ms", "-1"}}));
}

TEST(MirrorConfigs, OwnRetentionTakesAPauseOnlyAgainstCompactionAndNeverEndsIt) {
  const MirrorRecord mirror{.spec = {.has_own_retention = true}, .source = {"east", true}};
  const ConfigMap pause{{"taffrail.retention.paused", "true"}};
  TopicRecord copy;
  EXPECT_EQ(configs_to_set(mirror, "t", pause, &copy), ConfigMap());
  ConfigMap source = pause;
  source["cleanup.policy"] = "compact";
  EXPECT_EQ(configs_to_set(mirror, "t", source, &copy), source);
  copy.configs = source;
  EXPECT_EQ(configs_to_set(mirror, "t", {{"cleanup.policy", "compact"}}, &copy), ConfigMap());
}

TEST(MirrorConfigs, TheValuesOfKafka3AreTranslated) {
  const ConfigMap source{{"segment.bytes", "1024"},
                         {"message.timestamp.difference.max.ms", "5"},
                         {"message.timestamp.after.max.ms", "3"}};
  EXPECT_EQ(remark_on_segments("t", source),
            "Topic t gets the minimum segment.bytes of 1048576, not the source's 1024.");
  EXPECT_FALSE(remark_on_segments("t", {{"segment.bytes", "1048576"}}));
  EXPECT_EQ(configs_to_set({}, "t", source, nullptr),
            (ConfigMap{{"segment.bytes", "1048576"},
                       {"message.timestamp.before.max.ms", "5"},
                       {"message.timestamp.after.max.ms", "3"}}));
}

}  // namespace
}  // namespace taffrail::mirror::rounds
