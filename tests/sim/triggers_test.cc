// Goal: a fault that waits for a note strikes the node that makes it, at the moment that the line
// says, and a hold stops one fiber alone. Method: three servers whose fibers count their steps.
#include <gmock/gmock.h>

#include <map>
#include <memory>

#include "sim/faults/nemesis.h"

namespace taffrail::sim {
namespace {

const NoteKind kNoteTestStep("test.step");

class Triggers : public testing::Test {
 protected:
  // Server i makes a note every (i + 1) * 100 ms: the first ones at 100, 200 and 300 ms.
  void release(std::string_view lines) {
    const std::vector<Fault> faults = parse_faults(lines).value();
    EXPECT_EQ(parse_faults(print_faults(faults)).value(), faults);
    for (int i = 0; i < 3; ++i) {
      nodes.push_back(world.add_node());
      world.start(nodes.back(), [this, i](Runtime& rt) -> std::shared_ptr<void> {
        auto scope = std::make_shared<Scope>();
        rt.spawn(*scope, "stepper", [this, i, &rt](Task& task) {
          while (makes_notes && rt.sleep_for(task, 100_ms * (i + 1))) {
            rt.note(kNoteTestStep, [](Note&) {});
            ++steps[i];
          }
        });
        for (int k = 0; k < 12; ++k)
          rt.spawn(*scope, std::string(1, static_cast<char>('a' + k)),
                   [this, i, k, &rt](Task& task) {
                     while (rt.sleep_for(task, 10_ms)) ++ticks[i][k];
                   });
        return scope;
      });
    }
    nemesis = std::make_unique<Nemesis>(world, nodes, faults, Nemesis::Options{});
    nemesis->on_trigger = [this](const Fault& fault) { struck.push_back(fault); };
    nemesis->release();
  }

  bool makes_notes = true;
  int steps[3] = {};
  int ticks[3][12] = {};
  World world{1};
  std::vector<NodeId> nodes;
  std::vector<Fault> struck;
  std::unique_ptr<Nemesis> nemesis;
};

TEST_F(Triggers, TheNodeThatMakesTheNoteIsStruckAtTheEndOfItsTurn) {
  // From 450 ms on, the notes come at 500 ms from n1, and at 600 ms from all three.
  release("fault 1 kill at=450ms when=test.step#1\nfault 2 kill nodes=3 when=test.step#3\n");
  world.run_for(2_s);
  EXPECT_THAT(steps, testing::ElementsAre(5, 9, 3));
  ASSERT_EQ(struck.size(), 2u);
  EXPECT_EQ(struck[0].nodes, std::vector{0u});
  EXPECT_TRUE(world.up(nodes[1]));
}

TEST_F(Triggers, ADelayPostponesTheStrike) {
  release("fault 1 kill when=test.step delay=250ms\n");
  world.run_for(2_s);
  EXPECT_EQ(steps[0], 3);
}

TEST_F(Triggers, TheNamedNodesAreTheOtherEndOfALink) {
  release("fault 1 one_way nodes=1 when=test.step#1 for=1s\n");
  world.run_for(500_ms);
  EXPECT_TRUE(world.net().blocked(1, 0));
  EXPECT_FALSE(world.net().blocked(0, 1));
}

TEST_F(Triggers, AHealEndsTheWaitAndTheHold) {
  release(
      "fault 1 kill when=test.step#30\nfault 2 hold when=test.step for=60s\nfault 3 heal at=1s\n");
  world.run_for(5050_ms);
  EXPECT_EQ(nemesis->took_effect(FaultKind::kKill), 0u);
  EXPECT_EQ(steps[0], 42);
}

TEST_F(Triggers, AHoldStopsOnlyTheFiberThatMadeTheNote) {
  release("fault 1 hold when=test.step#1 for=2s\n");
  world.run_for(2050_ms);
  EXPECT_EQ(steps[0], 1);
  EXPECT_THAT(ticks[0], testing::Each(testing::Gt(200)));
  world.run_for(100_ms);
  EXPECT_EQ(steps[0], 2);
}

TEST_F(Triggers, AHoldWithoutANoteDrawsOneFiberOfItsNode) {
  makes_notes = false;
  release("fault 1 hold nodes=2 at=105ms for=1s\n");
  world.run_for(2_s);
  const auto is_late = [](int count) { return count < 110; };
  EXPECT_EQ(std::ranges::count_if(ticks[1], is_late), 1);
  EXPECT_EQ(std::ranges::count_if(ticks[0], is_late), 0);
}

TEST_F(Triggers, AHoldWithAnAmountReturnsToTheSameFiber) {
  makes_notes = false;
  release("fault 1 hold nodes=2 at=105ms for=300ms amount=2\n");
  world.run_for(2_s);
  EXPECT_EQ(struck.size(), 3U);
  EXPECT_EQ(std::ranges::count_if(ticks[1], [](int count) { return count < 120; }), 1);
}

TEST(TriggerLines, MistakesAreRefusedWithTheirReason) {
  const std::pair<const char*, const char*> kWrong[] = {
      {"fault 1 kill when=test.stop#1", "no kind of note \"test.stop\"; did you mean test.step?"},
      {"fault 1 kill when=test.step#0", "needs a number from 1"},
      {"fault 1 kill nodes=1 delay=1ms", "delay= needs when="},
      {"fault 1 heal when=test.step", "heal cannot wait for a note"},
      {"fault 1 one_way when=test.step", "one_way needs more machines"},
      {"fault 1 kill nodes=1 salt=3", "kill does not take \"salt=3\""}};
  for (const auto& [line, why] : kWrong) {
    const auto read = parse_faults(line);
    ASSERT_FALSE(read.has_value()) << line;
    EXPECT_THAT(read.error().message, testing::HasSubstr(why));
  }
}

}  // namespace
}  // namespace taffrail::sim
