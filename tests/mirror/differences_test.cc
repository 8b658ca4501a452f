// Goal: the comparison of two clusters names each difference with its effect on a promotion, and
// nothing else. Method: two equal descriptions, of which each test changes one thing.
#include "mirror/rounds/differences.h"

#include <gmock/gmock.h>

#include "admin/mirror/verdict.h"

namespace taffrail::mirror {
namespace {

using testing::HasSubstr;
using Origin = SiteDescription::Position::Origin;

class Differences : public testing::Test {
 protected:
  Differences() {
    add_topic("t", 1);
    source.groups["g"] = {.topics = {"t"}, .positions = {{{"t", 0}, {Offset(40)}}}};
    position() = {Offset(40), Origin::kCopied};
  }
  void add_topic(const std::string& name, uint64_t id) {
    source.topics[name] = {{1, id}, {}, {{Offset(10), Offset(50)}}, {}, true};
    here.topics[name] = {{2, id},
                         {.role = MirrorRole::kFollowing, .mirror = "m", .source_id = {1, id}},
                         {{Offset(10), Offset(50)}}};
  }
  SiteDescription::Position& position() { return here.groups["g"].positions[{"t", 0}]; }
  /// Such as "refuses records:t;".
  std::string verdict() const {
    constexpr const char* kEffects[] = {"warns ", "waits ", "refuses "};
    std::string text;
    for (const MirrorDifference& one : compare_sites(mirror, source, here))
      text += kEffects[static_cast<size_t>(one.effect)] + one.name + ";";
    return text;
  }
  std::string first_text() const { return compare_sites(mirror, source, here).at(0).text; }

  MirrorRecord mirror{{"m", "m", ".*", "", ".*"}};
  SiteDescription source;
  SiteDescription here{.cluster = "here"};
};

TEST_F(Differences, EqualClustersHaveNone) { EXPECT_EQ(verdict(), ""); }

TEST_F(Differences, ANamesakeRefusesUnlessOtherTopicsArePromoted) {
  add_topic("u", 2);
  here.topics["u"].role = {};
  EXPECT_EQ(verdict(), "refuses records:u;");
  EXPECT_EQ(compare_sites(mirror, source, here, std::set<std::string>{"t"}).size(), 0U);
  here.topics.erase("u");
  EXPECT_EQ(verdict(), "waits records:u;");
  source.topics["u"].is_selected = false;
  EXPECT_EQ(verdict(), "");
}

TEST_F(Differences, DeletedRecordsMustGoUnlessTheCopyIsMeantToKeepThem) {
  source.topics["t"].partitions[0].start = Offset(20);
  EXPECT_EQ(verdict(), "waits deletions:t;");
  here.topics["t"].keeps_deleted = true;
  EXPECT_EQ(verdict(), "warns deletions:t;");
}

TEST_F(Differences, AnUnknownPartitionIsNeverEqual) {
  here.topics["t"].partitions[0] = {};
  EXPECT_EQ(verdict(), "waits ;");
}

TEST_F(Differences, SkippedSchemasRefuseWhereSkippedRecordsWarn) {
  add_topic("_schemas", 2);
  for (auto& [name, topic] : here.topics) topic.partitions[0].missed_end = Offset(30);
  EXPECT_EQ(verdict(), "refuses schemas;warns records:t;");
}

TEST_F(Differences, AMovedGroupRefusesOnlyIfTheSourceHasGoneOn) {
  position() = {Offset(45), Origin::kLocal, 40};
  EXPECT_EQ(verdict(), "warns offsets:g;");
  position() = {Offset(45), Origin::kLocal, 30};
  EXPECT_EQ(verdict(), "refuses offsets:g;") << "a trial has read ahead";
  position() = {Offset(30), Origin::kLocal, 40};
  EXPECT_EQ(verdict(), "refuses offsets:g;") << "a stray commit has come last";
  position() = {Offset(30), Origin::kLocal, 30};
  EXPECT_EQ(verdict(), "refuses offsets:g;");
  EXPECT_THAT(first_text(), HasSubstr("at offset 40 of t-0 in the source, and at 30 here"));
  position() = {Offset(30), Origin::kCopied};
  EXPECT_EQ(verdict(), "waits offsets:g;");
  here.groups["g"].has_members = true;
  EXPECT_EQ(verdict(), "refuses offsets:g;");
}

TEST_F(Differences, ACommitOfTheLastReleaseIsJudgedByItsOffset) {
  position() = {Offset(45), Origin::kLocal};
  EXPECT_EQ(verdict(), "warns offsets:g;");
  position() = {Offset(30), Origin::kLocal};
  EXPECT_EQ(verdict(), "refuses offsets:g;");
}

TEST_F(Differences, OnlyAGroupOfCopiedTopicsHoldsAPromotionUp) {
  source.groups["other"] = {.has_members = true, .topics = {"hidden"}};
  EXPECT_EQ(verdict(), "");
  source.groups["g"].has_members = true;
  EXPECT_EQ(verdict(), "waits offsets:g;");
  source.groups["other"].unknown[""] = {"no right", true};
  EXPECT_EQ(verdict(), "refuses offsets:other;waits offsets:g;");
}

TEST_F(Differences, RecordsAfterTheForkAreStranded) {
  mirror.is_finished = true;
  here.topics["t"].role.role = MirrorRole::kWritable;
  EXPECT_EQ(verdict(), "warns stranded:t;");
  here.topics["t"].partitions[0].fork = Offset(50);
  EXPECT_EQ(verdict(), "");
  source.topics["t"].partitions[0].end = Offset(51);
  EXPECT_EQ(verdict(), "refuses stranded:t;");
  source.topics["t"].role = {.role = MirrorRole::kFollowing, .source_cluster = "here"};
  EXPECT_EQ(verdict(), "");
  source.topics["t"].role.source_cluster = "third";
  EXPECT_EQ(verdict(), "refuses stranded:t;");
  here.topics["t"].role = {};
  EXPECT_EQ(verdict(), "refuses stranded:t;") << "an accepted namesake stays reported";
}

TEST_F(Differences, ARevokedRuleRefusesOnceItsCopyingHasEnded) {
  source.access.is_known = true;
  here.access.rules = {{.name = "t", .principal = "User:ann"}};
  EXPECT_EQ(verdict(), "warns rights;");
  mirror.spec.copies_access = true;
  EXPECT_EQ(verdict(), "waits rights;");
  mirror.was_promoted = true;
  EXPECT_EQ(verdict(), "refuses rights;");
}

TEST_F(Differences, EqualRulesThatActDifferentlyWarn) {
  source.access = {.is_known = true, .rules = {{.name = "u", .principal = "User:ann"}}};
  here.access = source.access;
  EXPECT_THAT(first_text(), HasSubstr("does not list: u."));
  add_topic("u", 2);
  EXPECT_EQ(verdict(), "");
  source.may_allow_without_rules = true;
  EXPECT_THAT(first_text(),
              HasSubstr("may lose each topic and group that no rule covers, such as t"));
  source.access.rules[0].host = here.access.rules[0].host = "127.0.0.0/8";
  EXPECT_THAT(first_text(), HasSubstr("matches nobody"));
  mirror.source.is_taffrail = true;
  EXPECT_EQ(verdict(), "warns rights:effect;");
}

TEST_F(Differences, OmittedOnesStillRefuse) {
  admin::Accepted accepted;
  for (int i = 0; i < 1001; ++i) {
    source.groups[std::to_string(i)].unknown[""] = {"no right", true};
    accepted.push_back("offsets:" + std::to_string(i));
  }
  const auto found = compare_sites(mirror, source, here);
  EXPECT_EQ(found.size(), 1001U);
  EXPECT_FALSE(admin::refuse_losses(found, accepted, ""));
  EXPECT_TRUE(admin::refuse_losses(found, {"offsets"}, ""));
  EXPECT_FALSE(admin::check_accepted({"orders"}));
}

TEST(Standstill, NamesWhatStillMoves) {
  const admin::MirroredTopics topics{{{"calm", {1, 1}}}, {{"slow", {1, 2}}}};
  MirrorReply seen{.partitions = {{.key = {{1, 1}, 0}, .source_end = Offset(5)},
                                  {.key = {{1, 2}, 0}, .source_end = Offset(5)}},
                   .offsets = {{.group = "g", .key = {{1, 1}, 0}, .offset = Offset(1)}}};
  admin::Standstill open(10_s, false, {});
  admin::Standstill sealed(10_s, true, {});
  const auto see = [&](admin::Standstill& watch, Duration at) {
    return watch.see(seen, topics, Instant{} + at, Instant{} + at);
  };
  EXPECT_NE(see(open, 0_s), "");
  EXPECT_EQ(see(sealed, 0_s), "");
  ++seen.partitions[1].source_end;
  ++seen.offsets[0].offset;
  EXPECT_THAT(see(open, 6_s), testing::EndsWith("still do: group g, topic slow"));
  EXPECT_THAT(see(sealed, 6_s), testing::EndsWith("still do: group g"));
  EXPECT_NE(see(open, 15_s), "");
  EXPECT_EQ(see(open, 16_s), "");
  seen.offsets[0].offset = Offset(5);
  EXPECT_EQ(see(sealed, 7_s), "") << "it has read all of a sealed topic";
}

}  // namespace
}  // namespace taffrail::mirror
