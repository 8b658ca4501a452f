// Goal: seeds draw queues, a run with queues does its work, and the oracles of replicas and of
// streams groups can fail. Method: scenarios are drawn and run, and evidence is made up.
#include <gtest/gtest.h>

#include "partition/command.h"
#include "sim/kafka/queues/queue_watch.h"
#include "sim/kafka/queues/streams_history.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

TEST(QueueScenario, AboutOneOrdinarySeedInTenHasQueues) {
  int with = 0;
  for (uint64_t seed = 0; seed < 400; ++seed) with += has_queues(ordinary_scenario(seed)) ? 1 : 0;
  EXPECT_NEAR(with, 40, 15);
}

TEST(QueueScenario, AFileWithoutTheSettingsHasNoQueues) {
  for (uint64_t seed = 0; seed < 50; ++seed)
    for (const int format : {1, 2}) {
      const auto read =
          Scenario::parse(fmt::format("taffrail scenario, format {}\nseed {}\n", format, seed));
      EXPECT_FALSE(read.value().print().contains("queues.")) << seed;
      EXPECT_FALSE(read.value().print().contains("streams.")) << seed;
    }
}

TEST(QueueScenario, WorkersFinishAllRecordsAcrossAFailover) {
  const auto scenario = Scenario::parse(R"(taffrail scenario, format 2
seed 1
operations 20
set queues.workers 3
set queues.records 150
set queues.start earliest
set queues.lock 300ms
set queues.dead_letters copied
set queues.resets 1
set streams.members 3
fault 1 pause_leader at=4s for=2s amount=-5
expect pause_leader>0
expect records accepted>50
expect records redelivered>0
expect dead letters written>0
expect share groups reset>0
expect share groups deleted>0
expect queues drained>3
expect streams groups converged>0
)");
  const RunReport report = run_scenario(scenario.value());
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_EQ(run_scenario(Scenario::parse(scenario->print()).value()).hash, report.hash);
}

TEST(QueueScenario, ConfigsChangeAndLettersAreRedrivenUnderAStaleLeader) {
  const auto scenario = Scenario::parse(R"(taffrail scenario, format 2
seed 2
operations 20
set queues.workers 3
set queues.records 150
set queues.start earliest
set queues.lock 300ms
set queues.dead_letters copied
set queues.changes 20
set queues.redrivers 2
fault 1 stale_leader at=3s for=2s amount=-5
fault 2 stale_leader at=6s for=2s amount=-5
expect stale_leader>0
expect queue configs changed>5
expect letters redriven>0
expect redrives interrupted>0
expect queues drained>1
)");
  EXPECT_EQ(line_of(run_scenario(scenario.value()).violation), "");
}

void append_change(AppliedLog& log, const queue::Change& change, int64_t term = 1) {
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kQueue;
  command.change = change;
  Entry& entry = log[LogIndex(std::ssize(log) + 1)];
  entry.meta.kind = EntryKind::kCommand;
  entry.meta.term = Term(term);
  entry.payload = command.encode();
}

TEST(QueueReplay, AReleaseIsAFailureUnlessTheLeaderHasChanged) {
  const auto change = [](queue::State state, int16_t failures) {
    const queue::Status status{.state = state, .deliveries = 1, .failures = failures};
    return queue::Change{
        .group = "g", .next = Offset(1), .outcomes = {{{Offset(0), Offset(1)}, status}}};
  };
  for (const int64_t term : {1, 2})
    for (const int16_t failures : {0, 1}) {
      AppliedLog log;
      append_change(log, change(queue::State::kLocked, 0));
      append_change(log, change(queue::State::kWaiting, failures), term);
      QueueReplay replay;
      replay.extend(log);
      EXPECT_EQ(replay.miscounted().has_value(), (term == 1) == (failures == 0));
    }
}

TEST(QueueReplay, AReplicaMustHaveTheQueuesOfItsEntries) {
  const queue::Change open{.kind = queue::Change::Kind::kOpen, .group = "g", .serial = 1};
  const queue::Change wait{
      .group = "g", .next = Offset(2), .outcomes = {{{Offset(0), Offset(2)}, {}}}};
  AppliedLog log;
  append_change(log, open);
  append_change(log, wait);
  QueueReplay replay;
  replay.extend(log);
  queue::Table live;
  live.apply(open);
  EXPECT_EQ(line_of(replay.compare(live, LogIndex(1), 0)), "");
  live.apply({.group = "g", .next = Offset(2)});
  EXPECT_EQ(replay.compare(live, LogIndex(2), 0).value().invariant, "I-Q7");
  live.apply(wait);
  EXPECT_EQ(line_of(replay.compare(live, LogIndex(2), 0)), "");
}

TEST(QueueReplay, AQueueIsOpenedOnceWithEachSerial) {
  AppliedLog log;
  QueueReplay replay;
  for (const int64_t serial : {1, 2, 2}) {
    EXPECT_FALSE(replay.reopened());
    append_change(log, {.kind = queue::Change::Kind::kOpen, .group = "g", .serial = serial});
    replay.extend(log);
  }
  EXPECT_TRUE(replay.reopened());
}

TEST(StreamsHistory, ATaskMovesOnlyAfterItsMemberHasStoppedItOrIsGone) {
  const std::set<StreamsTask> task{{"0", 0}};
  const auto at = [](int64_t ms) { return Instant{} + 1_ms * ms; };
  const StreamsHistory both{"g",
                            {{"a", at(0), {}, at(1), 1, task},
                             {"a", at(2), task, at(3), 1},
                             {"b", at(4), {}, at(5), 1, task},
                             {"a", at(6), {}, at(7), 1}}};
  EXPECT_EQ(both.check().value().invariant, "I-G9");
  const std::function<void(StreamsHistory&)> excuses[] = {
      [](StreamsHistory& h) { h.heartbeats[1].running.clear(); },
      [](StreamsHistory& h) { h.heartbeats[1].answered = Instant::never(); },
      [](StreamsHistory& h) { h.heartbeats[2].term = 2; },
      [](StreamsHistory& h) { h.heartbeats[3].term = -1; }};
  for (const auto& excuse : excuses) {
    StreamsHistory changed = both;
    excuse(changed);
    EXPECT_EQ(line_of(changed.check()), "");
  }
}

}  // namespace
}  // namespace taffrail::sim
