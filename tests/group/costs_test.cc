// Goal: no decision of a coordinator does work for more than what has changed, and long work is
// done in turns. Method: large groups and tables; lookups of topics, records and turns are counted.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "group/support/consumer.h"
#include "regex/regex.h"

namespace taffrail::group::test {
namespace {

constexpr size_t kManyTopics = 300;

std::string numbered_topic(size_t number) { return fmt::format("topic-{:04}", number); }

std::string repeated_text(std::string_view text, int times) {
  std::string out;
  for (int i = 0; i < times; ++i) out += text;
  return out;
}

struct ManyTopics : Bench {
  ManyTopics() {
    for (size_t i = 0; i < kManyTopics; ++i) {
      names.push_back(numbered_topic(i));
      topics.set(names.back(), 1);
    }
  }
  /// The lookups that one heartbeat of each member takes.
  size_t round(std::vector<Consumer>& members) {
    const size_t before = topics.lookups;
    for (Consumer& member : members) EXPECT_EQ(member.beat(*this), ErrorCode::kNone);
    return topics.lookups - before;
  }
  const ConsumerState& state() const { return table.find("g")->consumers; }

  std::vector<std::string> names;
};

TEST(GroupCosts, AJoinDoesNotLookAtTheSubscriptionsOfOthers) {
  ManyTopics w;
  std::vector<Consumer> members;
  for (int i = 0; i < 50; ++i) members.push_back({.id = std::to_string(i), .topics = w.names});
  // The hash, one assignment, and the first member's partitions.
  EXPECT_LE(w.round(members), 4 * kManyTopics);
  w.pass(2_s);
  EXPECT_LE(w.round(members), 4 * kManyTopics);
}

TEST(GroupCosts, AnUnrelatedTopicCostsOnePassForAllMembers) {
  ManyTopics w;
  std::vector<Consumer> members;
  for (int i = 0; i < 50; ++i)
    members.push_back({.id = std::to_string(i), .topics = {}, .regex = "topic-.*"});
  for (int i = 0; i < 5; ++i) {
    w.round(members);
    w.pass(1_s);
  }
  ASSERT_EQ(w.consumer_describe("g").group_state, "Stable");
  w.topics.set("unrelated", 1);
  EXPECT_LE(w.round(members), kManyTopics);
  EXPECT_EQ(w.round(members), 0u);
}

TEST(GroupCosts, AnExpensiveExpressionIsMatchedInTurns) {
  const std::string expression = "(?:.?){200}0";
  const int64_t work = Regex::compile(expression)->work_to_match(numbered_topic(0)) * kManyTopics;
  ASSERT_GT(work, 5 * Regex::kWorkPerTurn);
  for (const bool fails_over : {false, true}) {
    ManyTopics w;
    Consumer a{.id = "a", .topics = {}, .regex = expression};
    ASSERT_EQ(a.beat(w), ErrorCode::kNone);
    if (fails_over) {
      w.fail_over();
      ASSERT_EQ(a.beat(w), ErrorCode::kNone);
    }
    int64_t turns = 1;
    for (; w.state().regexes.at(expression).topics.empty() && turns < 1000; ++turns) w.pass(1_ms);
    EXPECT_GE(turns, work / Regex::kWorkPerTurn - 2);
    w.pass(1_s);
    ASSERT_TRUE(settle(w, {&a}));
    EXPECT_EQ(a.owned.size(), kManyTopics / 10);
  }
}

TEST(GroupCosts, AMatchWhoseRecordWasRefusedIsRepeated) {
  ManyTopics w;
  Consumer a{.id = "a", .topics = {}, .regex = "(?:.?){200}0"};
  ASSERT_EQ(a.beat(w), ErrorCode::kNone);
  w.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  w.pass(1_s);
  w.refuse_appends = ErrorCode::kNone;
  ASSERT_EQ(a.beat(w), ErrorCode::kNone);
  w.pass(1_s);
  ASSERT_TRUE(settle(w, {&a}));
  EXPECT_EQ(a.owned.size(), kManyTopics / 10);
}

TEST(GroupCosts, NoOffsetExpiresWhileAnExpressionIsBeingMatched) {
  ManyTopics w;
  (void)w.commit(committing("g", "", -1, 5));
  ASSERT_EQ(w.table.find("g")->offsets.size(), 1u);
  w.pass(consumer_options().offsets_retention + 1_s);
  Consumer a{.id = "a", .topics = {}, .regex = "(?:.?){200}#"};
  ASSERT_EQ(a.beat(w), ErrorCode::kNone);
  w.fail_over();
  w.expire();
  EXPECT_EQ(w.table.find("g")->offsets.size(), 1u);
  ASSERT_EQ(a.beat(w), ErrorCode::kNone);
  w.pass(1_s);
  w.expire();
  EXPECT_EQ(w.table.find("g")->offsets.size(), 0u) << "the expression matches nothing";
}

TEST(GroupCosts, ExpressionsPastALimitAreRefused) {
  ManyTopics w;
  const auto code = [&](const std::string& expression) {
    return Consumer{.id = "a", .topics = {}, .regex = expression}.beat(w);
  };
  for (const std::string& expression :
       {repeated_text("(?:.?){1000}", 3), std::string("(?:.?){1000}"),
        repeated_text("\\pL", 10'900), repeated_text("\\pL|", 17), repeated_text("a{0,1000}", 800),
        repeated_text("a?", 1001), std::string(9000, 'a'),
        "(?i)" + repeated_text("[a-\\x{10ffff}]", 100), "(?i)" + repeated_text("[\\0-\\777]", 9)})
    EXPECT_EQ(code(expression), ErrorCode::kInvalidRegularExpression) << expression.substr(0, 40);
  std::string listed = "none";
  for (const std::string& name : w.names) listed += "|" + name;
  for (const std::string& expression :
       {listed, std::string("[a-zA-Z0-9._-]{1,249}"), std::string("(?i)\\pL+-\\d{4}")})
    EXPECT_EQ(code(expression), ErrorCode::kNone) << expression.substr(0, 40);
}

TEST(GroupCosts, ADeletedTopicCostsOnlyItsOwnOffsetsAndThoseInTurns) {
  ManyTopics w;
  const auto store = [&](const std::string& group, const std::string& topic) {
    OffsetCommitValue value;
    value.topic_id = w.topics.id(topic);
    for (int32_t p = 0; p < 20; ++p) w.table.apply(OffsetRecord{group, {topic, p}, value});
  };
  for (size_t i = 1; i < kManyTopics; ++i) store("wide", w.names[i]);
  for (int i = 0; i < 100; ++i) store(fmt::format("narrow-{}", i), w.names[0]);
  w.topics.set("unread", 1);
  w.topics.drop("unread");
  EXPECT_TRUE(w.coordinator->unknown_topics().empty());

  for (size_t i = 1; i <= 200; ++i) w.topics.drop(w.names[i]);
  const std::set<TopicId> unknown = w.coordinator->unknown_topics();
  EXPECT_EQ(w.coordinator->groups_with(unknown), std::set<std::string>{"wide"});
  std::string after;
  for (int turn = 0; turn < 4; ++turn) {
    const Effects effects = w.coordinator->forget_topics("wide", unknown, after);
    EXPECT_EQ(effects.records.size(), Coordinator::kRecordsPerTurn);
    for (const Record& record : effects.records) w.table.apply(record);
  }
  EXPECT_TRUE(w.coordinator->unknown_topics().empty());
  EXPECT_EQ(w.table.find("wide")->offsets.size(), 99u * 20);
  EXPECT_EQ(w.table.readers().size(), 100u);
}

}  // namespace
}  // namespace taffrail::group::test
