// Goal: each change of a mirror keeps its conditions, also when requests are late or repeated.
// Method: single decisions on an image, which must survive a snapshot after each.
#include <gtest/gtest.h>

#include "controller/configs/features.h"
#include "controller/mirror/messages.h"
#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

using protocol::ErrorCode;
using enum MirrorChange::Kind;

constexpr ErrorCode kDone = ErrorCode::kNone;
constexpr ErrorCode kForbidden = ErrorCode::kPolicyViolation;
constexpr ErrorCode kStale = ErrorCode::kInvalidUpdateVersion;

class MirrorDecisions : public testing::Test {
 protected:
  MirrorDecisions() {
    EXPECT_TRUE(cluster.image.apply(SetFeature{std::string(kFormatVersion), 5}, LogIndex(3)));
    cluster.quorum.epoch = 7;
    cluster.run(CreateTopicsCommand{{{.name = "own"}}});
    EXPECT_EQ(run({kAdd, east}), kDone);
    EXPECT_EQ(run(change(kSync, {{"a", {}, 1}, {"b", {}, 2}})), kDone);
  }

  ErrorCode run(const MirrorChange& wanted) {
    items = cluster.run(make_mirror_command(wanted)).items;
    EXPECT_TRUE(ClusterImage::decode(image.encode()).value() == image);
    return items.at(0).error;
  }
  const MirrorRecord& record() const { return *image.find_mirror("east"); }
  MirrorChange change(MirrorChange::Kind kind, std::vector<MirrorTopic> topics = {}) const {
    return {
        .kind = kind, .mirror = record(), .topics = std::move(topics), .round = int64_t{7} << 32};
  }
  MirrorTopic topic(const std::string& name) const {
    const TopicRecord& found = *image.find_topic(name);
    return {name, found.id, static_cast<int32_t>(found.partitions.size()), found.mirror,
            found.configs};
  }
  ErrorCode force(const std::string& name, int32_t first_schema_id = 0) {
    return run({kPromote, east, {topic(name)}, true, false, first_schema_id});
  }
  ErrorCode seal(MirrorChange::Kind kind, int64_t token, TopicId copy = {1, 1}) {
    MirrorTopic own = topic("own");
    own.mirror = {.sealed_for = copy, .seal_token = token};
    return run({kind, {}, {own}});
  }
  void copy_access(const MirrorAccess& access) {
    MirrorChange round = change(kSync);
    round.access = access;
    EXPECT_EQ(run(round), kDone);
  }

  SmallCluster cluster{3};
  const ClusterImage& image = cluster.image;
  MirrorRecord east{{.name = "east", .source = "east", .topics = ".*", .copies_access = true},
                    {"kafka"}};
  std::vector<ItemReply> items;
};

TEST_F(MirrorDecisions, NeedLevel5AndAWellFormedChange) {
  EXPECT_EQ(SmallCluster(1).run(make_mirror_command({kAdd, east})).items.at(0).error,
            ErrorCode::kUnsupportedVersion);
  EXPECT_EQ(cluster.run(MirrorCommand{"\1x"}).items.at(0).error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(run(change(kPause, {topic("a"), topic("a")})), ErrorCode::kInvalidRequest);
  EXPECT_EQ(run(change(kPause, {topic("a"), topic("own")})), kForbidden);
  EXPECT_FALSE(topic("a").mirror.is_paused);
  EXPECT_EQ(run({kPause, {{"west"}}}), ErrorCode::kResourceNotFound);
  east.spec.source = "../east";
  EXPECT_EQ(run({kAdd, east}), ErrorCode::kInvalidRequest);
}

TEST_F(MirrorDecisions, AFollowedMirrorChangesOnlyItsFilters) {
  EXPECT_GE(image.next_producer_id(), int64_t{1} << 40);
  EXPECT_EQ(run({kAdd, east}), kDone);
  EXPECT_TRUE(cluster.records.empty());
  east.spec.topics = "a";
  EXPECT_EQ(run({kAdd, east}), kDone);
  EXPECT_EQ(record().spec.topics, "a");
  east.source.cluster = "other";
  EXPECT_EQ(run({kAdd, east}), kForbidden);
  EXPECT_EQ(run({kRemove, east}), kForbidden);
  east.spec.name = "second-with-access";
  EXPECT_EQ(run({kAdd, east}), kForbidden);
}

TEST_F(MirrorDecisions, ACancelledPromotionCannotCommitDuringTheNext) {
  EXPECT_EQ(run(change(kPromote, {topic("a")})), kForbidden);
  EXPECT_EQ(run(change(kBeginPromotion, {topic("a")})), kDone);
  const MirrorTopic first = topic("a");
  EXPECT_EQ(run(change(kCancelPromotion, {first})), kDone);
  EXPECT_EQ(run(change(kBeginPromotion, {topic("a")})), kDone);
  EXPECT_EQ(run(change(kPromote, {first})), kStale);
  const MirrorTopic second = topic("a");
  EXPECT_EQ(run(change(kPromote, {second})), kDone);
  EXPECT_EQ(run(change(kCancelPromotion, {second})), kStale);
  EXPECT_EQ(topic("a").mirror.role, MirrorRole::kWritable);
  EXPECT_FALSE(record().is_finished);
  EXPECT_EQ(force("b"), kDone);
  EXPECT_EQ(run(change(kSync, {{"late", {}, 1}})), kDone);
  EXPECT_EQ(image.find_topic("late"), nullptr);
  EXPECT_EQ(run({kRemove, east}), kDone);
}

TEST_F(MirrorDecisions, LateSealsAndUnsealsFail) {
  EXPECT_EQ(seal(kUnseal, 11), kDone);
  EXPECT_EQ(seal(kSeal, 10), kForbidden);
  EXPECT_EQ(seal(kSeal, 12), kDone);
  EXPECT_EQ(seal(kUnseal, 11), kForbidden);
  EXPECT_EQ(seal(kUnseal, 99, {2, 2}), kForbidden);
  MirrorTopic own = topic("own");
  own.mirror.source_topic = "own";
  EXPECT_EQ(run(change(kFollow, {own})), ErrorCode::kInvalidRequest);
  own.mirror.first_offsets = {5};
  EXPECT_EQ(run(change(kFollow, {own})), kDone);
  EXPECT_EQ(topic("own").mirror.since, topic("own").mirror.serial);
  EXPECT_EQ(seal(kUnseal, 99), kForbidden);
  EXPECT_EQ(force("own"), kDone);
  EXPECT_EQ(seal(kSeal, 12), kForbidden);
}

TEST_F(MirrorDecisions, LateAndPausedRoundsAreRefused) {
  const MirrorChange round = change(kSync, {{"c", {}, 1}});
  cluster.quorum.epoch = 8;
  EXPECT_EQ(run(round), ErrorCode::kNotController);
  cluster.quorum.epoch = 7;
  EXPECT_EQ(run(change(kPause)), kDone);
  EXPECT_EQ(run(change(kSync)), kForbidden);
  EXPECT_EQ(run(change(kResume, {topic("a")})), kDone);
  EXPECT_EQ(topic("a").mirror.resumed, topic("a").mirror.serial);
  EXPECT_EQ(run(change(kBeginPromotion, {topic("b")})), kForbidden);
  EXPECT_EQ(run(round), kStale);
  EXPECT_EQ(run(change(kSync)), kDone);
}

TEST_F(MirrorDecisions, OnlyARoundGrowsACopyAndItAdoptsNoTopic) {
  EXPECT_EQ(cluster.run(CreatePartitionsCommand{{{"a", 3, {}}}}).items.at(0).error, kForbidden);
  std::vector<MirrorTopic> read{topic("a"), topic("b"), {"own", {}, 1}};
  read[0].partitions = 3;
  read[0].configs = {{"retention.ms", "5"}};
  read[1].configs = {{"retention.ms", "5"}, {"cleanup.policy", "never"}};
  EXPECT_EQ(run(change(kSync, read)), kDone);
  ASSERT_EQ(items.size(), 3U);
  EXPECT_EQ(items[1].error, ErrorCode::kTopicAlreadyExists);
  EXPECT_EQ(items[2].name, "b");
  EXPECT_EQ(topic("a").partitions, 3);
  EXPECT_EQ(topic("a").mirror, read[0].mirror);
  EXPECT_TRUE(topic("b").configs.empty());
  EXPECT_EQ(topic("own").mirror.serial, 0);
  EXPECT_EQ(force("a"), kDone);
  read[0].configs = {{"retention.ms", "1"}};
  EXPECT_EQ(run(change(kSync, {read[0]})), kDone);
  EXPECT_EQ(topic("a").configs.at("retention.ms"), "5");
}

TEST_F(MirrorDecisions, ARoundReplacesAllConfigsOfAGroup) {
  MirrorChange round = change(kSync);
  for (const ConfigMap& configs : {ConfigMap{{"share.delivery.count.limit", "3"}}, ConfigMap{}}) {
    round.groups = {{"g", configs}};
    EXPECT_EQ(run(round), kDone);
    EXPECT_EQ(image.settings().configs_of_group("g"), configs);
  }
}

TEST_F(MirrorDecisions, OnlyTheMirrorCreatesTheSchemasThatItCopies) {
  const CreateTopicsCommand trial{.topics = {{.name = "_schemas"}}, .validate_only = true};
  EXPECT_EQ(cluster.run(trial).items.at(0).error, kForbidden);
  east.spec.exclude = "_schemas";
  EXPECT_EQ(run({kAdd, east}), kDone);
  EXPECT_EQ(cluster.run(trial).items.at(0).error, kDone);
  east.spec.exclude = "";
  EXPECT_EQ(run({kAdd, east}), kDone);
  EXPECT_EQ(force("a"), kDone);
  EXPECT_EQ(cluster.run(trial).items.at(0).error, kForbidden);
  EXPECT_EQ(force("b"), kDone);
  EXPECT_EQ(cluster.run(trial).items.at(0).error, kDone);
}

TEST_F(MirrorDecisions, SchemasBecomeWritableTogetherWithTheirFloor) {
  EXPECT_EQ(run(change(kSync, {{"_schemas", {}, 1, {}, {{"taffrail.check.offsets", "true"}}}})),
            kDone);
  EXPECT_FALSE(topic("_schemas").configs.contains("taffrail.check.offsets"));
  EXPECT_EQ(force("_schemas", 10'007), kDone);
  EXPECT_TRUE(topic("_schemas").configs.contains("taffrail.check.offsets"));
  EXPECT_EQ(force("a"), kDone);
  EXPECT_EQ(image.mirror_floors().schema_id, 10'007);
}

TEST_F(MirrorDecisions, AccessIsCopiedWholeOrNotAtAllUntilAPromotion) {
  const std::string key(32, 'k');
  const security::ScramKeys keys{"salt", key, key};
  MirrorAccess access{.is_known = true, .has_keys = true, .salt_key = key};
  access.rules.push_back({.name = "a", .principal = "User:ann"});
  access.quotas.push_back({{{"user", "ann"}}, {{"producer_byte_rate", 1000}}});
  access.users = {{.user = "ann", .keys = keys}, {.user = "root", .keys = keys}};
  copy_access(access);
  EXPECT_EQ(cluster.records.size(), 5U);
  const ClusterImage copied = image;
  copy_access(access);
  EXPECT_TRUE(cluster.records.empty());
  copy_access({});
  MirrorAccess invalid = access;
  invalid.rules.clear();
  invalid.users[0].keys->iterations = 1;
  copy_access(invalid);
  EXPECT_EQ(items.size(), 2U);
  EXPECT_TRUE(image == copied);
  copy_access({.is_known = true});
  EXPECT_EQ(image.rules().size() + image.settings().quotas.size(), 0U);
  EXPECT_EQ(image.accounts().users.size(), 2U);
  copy_access({.is_known = true, .has_keys = true, .kept_users = {"root"}});
  EXPECT_TRUE(image.accounts().users.contains("root") && !image.accounts().users.contains("ann"));
  EXPECT_EQ(force("a"), kDone);
  copy_access(access);
  EXPECT_TRUE(cluster.records.empty());
}

TEST_F(MirrorDecisions, ARestoreMayTakeAReservedNameBesideSchemasThatNoMirrorCopies) {
  const MirrorChange creation{
      kCreate,
      {},
      {{"r", {}, 1, {.source_id = {1, 1}}}, {"_schemas", {}, 1, {.source_id = {2, 2}}}}};
  EXPECT_EQ(run(creation), kForbidden);
  east.spec.exclude = "_schemas";
  EXPECT_EQ(run({kAdd, east}), kDone);
  EXPECT_EQ(run(creation), kDone);
}

TEST_F(MirrorDecisions, OnlyTheSameUndeleteMayRepeatItsCreation) {
  MirrorChange creation{kCreate, {}, {{"u", {}, 1, {.source_id = {1, 1}}}}};
  EXPECT_EQ(run(creation), kDone);
  EXPECT_EQ(run(creation), kDone);
  creation.topics[0].mirror.source_id = {2, 2};
  EXPECT_EQ(run(creation), ErrorCode::kTopicAlreadyExists);
  EXPECT_EQ(run({kPromote, {}, {topic("a")}, true}), kForbidden);
  EXPECT_EQ(run({kPromote, {}, {topic("u")}, true}), kDone);
}

}  // namespace
}  // namespace taffrail
