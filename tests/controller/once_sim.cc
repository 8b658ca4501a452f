// Goal: a forwarded command takes effect at most once, and never on what came after it.
// Method: a follower forwards a command, the question or the answer is held up or lost, and the
// metadata changes before the command arrives or is repeated.
#include <gtest/gtest.h>

#include "controller/support/controller_group.h"

namespace taffrail {
namespace {

struct AtMostOnce : testing::Test {
  AtMostOnce() : world(1), group(world, 3) {
    group.await_leader();
    group.register_all();
    leader = group.await_leader();
    asker = (leader + 1) % 3;
  }
  static CreateTopicsCommand create() {
    return {{{.name = "t", .assignments = {{0, {BrokerId(1)}}}}}, false};
  }
  static DeleteTopicsCommand erase() { return {{{"t", {}}}}; }
  static AlterConfigsCommand retention(const std::string& ms) {
    return {{{2, "t", {{"retention.ms", AlterConfigsCommand::Op::kSet, ms}}}}, false};
  }
  static MovePartitionsCommand move_to(int32_t broker) {
    return {{{"t", 0, std::vector{BrokerId(broker)}}}};
  }
  void at_leader(const ControllerCommand& command) {
    const auto reply = group.ask(leader, command);
    ASSERT_TRUE(reply.has_value()) << reply.error().text();
    ASSERT_EQ(reply->items[0].error, protocol::ErrorCode::kNone) << reply->items[0].message;
  }
  void begin(const ControllerCommand& command, Duration limit) {
    outcome.reset();
    world.spawn(group.node(asker), "ask", [=, this](Task& task, Runtime& runtime) {
      outcome = group.controller(asker)->submit(task, command, runtime.now() + limit);
    });
  }
  // The leader carries `command` out and its answer is lost. Then come `later`, and the retry.
  void expect_no_repetition(const ControllerCommand& command,
                            const std::vector<ControllerCommand>& later) {
    world.run_for(2_s);
    const LogIndex before = group.controller(leader)->applied();
    world.block(group.node(leader), group.node(asker));
    begin(command, 60_s);
    ASSERT_TRUE(world.run_until([&] { return group.controller(leader)->applied() > before; }, 1_s));
    for (const ControllerCommand& one : later) at_leader(one);
    const ClusterImage expected = image();
    world.run_for(6_s);
    ASSERT_FALSE(outcome.has_value());
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 60_s));
    EXPECT_TRUE(image() == expected);
  }
  const ClusterImage& image() { return group.controller(leader)->image(); }

  sim::World world;
  ControllerGroup group;
  uint32_t leader = 0;
  uint32_t asker = 0;
  std::optional<Result<ControllerReply>> outcome;
};

TEST_F(AtMostOnce, ARetryDeletesNoSecondTopic) {
  at_leader(create());
  expect_no_repetition(erase(), {create()});
  ASSERT_FALSE(outcome->has_value());
  EXPECT_EQ(outcome->error().code, Errc::kTimedOut);
}

// Clients repeat a request after any error but a timeout.
TEST_F(AtMostOnce, ALeaderThatLosesItsMajorityReportsATimeout) {
  at_leader(create());
  world.isolate(group.node(leader));
  asker = leader;
  begin(erase(), 10_s);
  ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 11_s));
  ASSERT_FALSE(outcome->has_value());
  EXPECT_EQ(outcome->error().code, Errc::kTimedOut);
  // The next command goes nowhere, and may be repeated.
  begin(erase(), 1_s);
  ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 2_s));
  ASSERT_FALSE(outcome->has_value());
  EXPECT_EQ(outcome->error().code, Errc::kUnavailable);
}

TEST_F(AtMostOnce, AnAskerThatIsCutOffAfterItsQuestionReportsATimeout) {
  at_leader(create());
  world.run_for(2_s);
  for (uint32_t i = 0; i < 3; ++i)
    if (i != asker) world.block(group.node(i), group.node(asker));
  begin(erase(), 10_s);
  ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 11_s));
  ASSERT_EQ(image().find_topic(std::string_view("t")), nullptr);
  ASSERT_FALSE(outcome->has_value());
  EXPECT_EQ(outcome->error().code, Errc::kTimedOut);
}

TEST_F(AtMostOnce, ARetryUndoesNoLaterChange) {
  expect_no_repetition(create(), {erase()});
  at_leader(create());
  expect_no_repetition(retention("1"), {retention("-1")});
  expect_no_repetition(retention("1"), {erase(), create()});
  expect_no_repetition(move_to(2), {move_to(3)});
  expect_no_repetition(CreatePartitionsCommand{{{"t", 2, {}}}}, {erase(), create()});
}

TEST_F(AtMostOnce, ARepeatedGrantUndoesNoRevocation) {
  group.controller(leader)->formats = [this] {
    std::map<BrokerId, FormatSupport> all;
    for (const auto& [id, broker] : image().brokers()) all[id] = {3, broker.incarnation};
    return all;
  };
  at_leader(UpdateFeaturesCommand{{{"taffrail.version", 3}}});
  const CreateRulesCommand grant{{{.name = "t", .principal = "User:a"}}};
  expect_no_repetition(grant, {DeleteRulesCommand{{{}}}});
  EXPECT_EQ(image().rules().size(), 0u);
  at_leader(grant);
  expect_no_repetition(DeleteRulesCommand{{{}}}, {grant});
  EXPECT_EQ(image().rules().size(), 1u);
}

TEST_F(AtMostOnce, ARetryThatChangesNothingSucceeds) {
  at_leader(create());
  expect_no_repetition(retention("1"), {});
  EXPECT_TRUE(outcome->has_value());
}

TEST_F(AtMostOnce, ACopyThatArrivesAfterItsAskerGaveUpDoesNothing) {
  at_leader(create());
  world.run_for(1_s);
  world.block(group.node(asker), group.node(leader));
  begin(erase(), 200_ms);
  ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 1_s));
  at_leader(erase());
  at_leader(create());
  world.heal();
  world.run_for(5_s);
  EXPECT_NE(image().find_topic(std::string_view("t")), nullptr);
}

TEST_F(AtMostOnce, ADeposedLeaderAcknowledgesNothing) {
  at_leader(create());
  at_leader(retention("-1"));
  world.isolate(group.node(leader));
  // The others may elect a leader, and store another retention, before this one notices.
  EXPECT_FALSE(group.ask(leader, retention("-1"), 3_s).has_value());
}

TEST_F(AtMostOnce, AnAskerThatLagsIsNotRefused) {
  at_leader(create());
  world.run_for(1_s);
  world.block(group.node(leader), group.node(asker));
  at_leader(retention("1"));
  begin(retention("2"), 30_s);
  world.run_for(100_ms);
  world.heal();
  ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 30_s));
  ASSERT_TRUE(outcome->has_value()) << outcome->error().text();
  EXPECT_EQ(image().find_topic(std::string_view("t"))->configs.at("retention.ms"), "2");
}

}  // namespace
}  // namespace taffrail
