// Goal: no decision of a queue leaves a leader before its commit, decisions share commits, waiting
// members are woken in turn, and dead letters are never dropped. Method: three replicas in a
// simulated world, asked directly, with a host made by hand.
#include <gmock/gmock.h>

#include "partition/support/queue_world.h"
#include "partition/support/transactional.h"
#include "queue/headers.h"
#include "queue/orders.h"

namespace taffrail::test {
namespace {

using enum queue::AcknowledgeType;
using queue::Stall;

TEST(Queues, OrderPerKeyWaitsAtABatchThatIsTooLargeToDecompress) {
  QueueWorld w(340, {{"max.message.bytes", "50000000"}});
  w.group_config.orders_by_key = true;
  w.reconfigure();
  w.produce("a");
  BatchBuilder builder({.codec = Codec::kZstd});
  builder.add(w.wall_ms(0), "a", std::string(33_MiB, 'v'));
  ASSERT_FALSE(w.write(*w.leader(), builder.finish()));
  w.set("max.message.bytes", std::nullopt);
  w.world.run_for(1_s);
  EXPECT_EQ(w.take("x"), "0");
  EXPECT_EQ(w.take("y"), "fault");
  EXPECT_THAT(w.describe().why,
              testing::HasSubstr("offset 1; raise the topic's max.message.bytes"));
  w.set("max.message.bytes", "50000000");
  w.world.run_for(1_s);
  EXPECT_EQ(w.take("y"), "");
  ASSERT_TRUE(w.acknowledge("x", 0, 0, kAccept));
  EXPECT_EQ(w.take("y"), "1");
}

TEST(Queues, OrderPerKeyNamesTheBrokersLimitOfMemory) {
  QueueWorld w(340, {{"max.message.bytes", "200000000"}});
  BatchBuilder builder({.codec = Codec::kZstd});
  builder.add(w.wall_ms(0), std::string(129_MiB, 'k'), "v");
  ASSERT_FALSE(w.write(*w.leader(), builder.finish()));
  w.group_config.orders_by_key = true;
  w.reconfigure();
  EXPECT_EQ(w.take("x"), "fault");
  EXPECT_THAT(w.describe().why,
              testing::HasSubstr("offset 0; raise the broker's limits.decompressed_bytes"));
}

TEST(Queues, AFailoverRedeliversOnlyTheLockedRecords) {
  QueueWorld w(301);
  w.produce("abcdef");
  EXPECT_EQ(w.take("x", 4), "0..3");
  ASSERT_TRUE(w.acknowledge("x", 1, 2, kAccept));
  EXPECT_EQ(fault_in(w.acknowledge("y", 0, 0, kAccept)), QueueFault::kNotHeld);
  const QueueDescription before = w.describe();
  EXPECT_EQ(std::tuple(before.start, before.lag, before.locked), std::tuple(Offset(0), 4, 2));
  const uint32_t old = *w.leader();
  w.world.kill(w.cluster.broker(old));
  w.await_leader_but(old);
  EXPECT_EQ(w.take("y"), "0x2 3x2 4..5");
  w.world.restart(w.cluster.broker(old));
  w.expect_equal_tables();
}

TEST(Queues, OrdersOpenWhereTheySayAndOnlyOnce) {
  using Start = QueueOrder::Start;
  QueueWorld w(302);
  w.produce("ab");
  w.world.run_for(1_s);
  const int64_t between = w.wall_ms(*w.leader());
  w.produce("cd");
  EXPECT_EQ(w.order({.start = Start::kLatest}).value(), Offset(4));
  EXPECT_EQ(w.order({.start = Start::kTime, .at = between}).value(), Offset(2));
  EXPECT_EQ(w.order({.start = Start::kTime, .at = INT64_MAX}).value(), Offset(4));
  EXPECT_EQ(fault_in(w.order({.start = Start::kOffset, .at = INT64_MAX})), QueueFault::kInvalid);
  EXPECT_EQ(w.order({.serial = 77, .start = Start::kOffset, .at = 1}).value(), Offset(1));
  EXPECT_EQ(w.take("x", 1), "1");
  ASSERT_TRUE(w.acknowledge("x", 1, 1, kAccept));
  EXPECT_EQ(w.order({.serial = 77, .start = Start::kOffset, .at = 1}).value(), Offset(2));
  ASSERT_TRUE(w.order({.kind = QueueOrder::Kind::kDrop}));
  w.cut_power();
  EXPECT_EQ(fault_in(w.order({.coordinator = {{}, {LogIndex(1), Term(1)}}})), QueueFault::kStale);
  EXPECT_EQ(w.take("x"), "fault");
  EXPECT_TRUE(w.replica(*w.leader())->queues().table().queues().empty());
}

TEST(Queues, AGroupBeyondTheLimitIsRefusedAndNamed) {
  QueueWorld w(303);
  for (size_t i = 1; i < queue::kQueuesMax; ++i) ASSERT_TRUE(w.order({.group = std::to_string(i)}));
  EXPECT_EQ(fault_in(w.order({.group = "late"})), QueueFault::kTooMany);
  EXPECT_THAT(w.replica(*w.leader())->queues().refused_groups(), testing::ElementsAre("late"));
}

TEST(Queues, ALeaderWithoutItsMajorityConfirmsAndDeliversNothing) {
  QueueWorld w(304);
  w.produce("abc");
  EXPECT_EQ(w.take("x", 2), "0..1");
  const uint32_t old = *w.leader();
  w.world.run_for(1_s);
  w.world.isolate(w.cluster.broker(old));
  w.on(old, [&](Task& task, Runtime& runtime) {
    Queues& queues = w.replica(old)->queues();
    const QueueTicket tickets[] = {queues.acknowledge("g", "x", w.of(0, 0, kRenew), true).value(),
                                   queues.acknowledge("g", "x", w.of(1, 1, kAccept), true).value(),
                                   queues.acquire(task, "g", "x", w.up_to(1)).value().ticket};
    for (const QueueTicket& ticket : tickets)
      EXPECT_EQ(fault_in(queues.wait(task, ticket, runtime.now() + 50_ms)), QueueFault::kTimedOut);
    EXPECT_EQ(fault_in(queues.wait(task, tickets[2], Instant::never())), QueueFault::kNotLeader);
  });
  w.await_leader_but(old);
  EXPECT_EQ(w.take("y"), "0..1x2 2");
}

TEST(Queues, TheDecisionsOfManyMembersShareOneEntryThatWakesNoLongPoll) {
  QueueWorld w(305);
  w.produce(std::string(200, 'k'), 10);
  EXPECT_EQ(w.take("x", 10), "0..9");
  Partition& p = *w.replica(*w.leader());
  const LogIndex before = p.log().last_index();
  w.with_leader([&](Task& task, Runtime& runtime, Queues& queues) {
    FetchWatch polls[] = {FetchWatch(false), FetchWatch(true)};
    for (FetchWatch& poll : polls) p.watch(poll);
    std::vector<QueueTicket> tickets{
        queues.acknowledge("g", "x", w.of(0, 9, kAccept), true).value()};
    for (int i = 0; i < 64; ++i)
      tickets.push_back(queues.acquire(task, "g", std::to_string(i), w.up_to(1)).value().ticket);
    for (const QueueTicket& ticket : tickets)
      EXPECT_TRUE(queues.wait(task, ticket, runtime.now() + 5_s));
    for (FetchWatch& poll : polls) {
      EXPECT_FALSE(poll.wait(task, runtime.now() + 10_ms));
      p.unwatch(poll);
    }
  });
  EXPECT_EQ(p.log().last_index(), before + 1);
}

TEST(Queues, LocksRunOutWithoutARequestAndAnIdleQueueWritesNothing) {
  QueueWorld w(306);
  w.produce("a");
  w.take("x");
  w.world.run_for(29_s);
  EXPECT_EQ(w.describe().locked, 1);
  w.world.run_for(2_s);
  EXPECT_EQ(w.describe().waiting, 1);
  const LogIndex last = w.replica(*w.leader())->log().last_index();
  w.world.run_for(60_s);
  EXPECT_EQ(w.replica(*w.leader())->log().last_index(), last);
  w.with_leader([&](Task& task, Runtime&, Queues& queues) {
    EXPECT_GT(queues.oldest_age(task, "g").value(), 89_s);
  });
}

TEST(Queues, TheLongestWaiterIsWokenAloneAndAnAbsentOneLosesItsTurn) {
  QueueWorld w(307);
  std::array<FetchWatch, 3> watches;
  const auto woken = [&](Task& task, Runtime& runtime) {
    std::string which;
    for (size_t i = 0; i < watches.size(); ++i)
      if (watches[i].wait(task, runtime.now() + 1_us)) which += std::to_string(i);
    return which;
  };
  w.with_leader([&](Task& task, Runtime& runtime, Queues& queues) {
    for (const size_t i : {2u, 0u, 1u})
      ASSERT_TRUE(
          queues.watch("g", std::to_string(i), watches[i], Instant{static_cast<int64_t>(i)}));
    EXPECT_EQ(woken(task, runtime), "");
    ASSERT_TRUE(
        w.replica(*w.leader())->append(timed_batch(runtime.wall_now().ms), Acks::kAll, true));
    EXPECT_TRUE(watches[0].wait(task, runtime.now() + 5_s));
    EXPECT_EQ(woken(task, runtime), "");
    EXPECT_TRUE(watches[1].wait(task, runtime.now() + 1_s));
    EXPECT_EQ(queues.acquire(task, "g", "1", w.up_to(1)).value().records, 1);
    EXPECT_FALSE(watches[2].wait(task, runtime.now() + 1_s));
    queues.end_session("g", "1", queue::SessionEnd::kClosed);
    EXPECT_EQ(woken(task, runtime), "2");
    for (FetchWatch& watch : watches) queues.unwatch("g", watch);
  });
}

TEST(Queues, ReadCommittedWaitsForATransactionAndPassesItsAbortedRecords) {
  CoordinatorsByHand coordinators;
  coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
  QueueWorld w(308);
  w.group_config.read_committed = true;
  w.reconfigure();
  Partition& p = *w.replica(*w.leader());
  p.set_coordinators(&coordinators);
  w.on(*w.leader(),
       [&](Task&, Runtime&) { p.join({"tx", ProducerId(7), ProducerEpoch(0)}, [](auto) {}); });
  ASSERT_FALSE(w.write(*w.leader(), transactional_batch(7, 0, 0, 2)));
  w.produce("a");
  EXPECT_EQ(w.take("x"), "");
  EXPECT_EQ(w.describe().stall, Stall::kTransaction);
  w.on(*w.leader(), [&](Task&, Runtime&) {
    p.mark({ProducerId(7), ProducerEpoch(1), false, 2, 0, Term(1), {}}, [](Marked) {});
  });
  w.world.run_for(1_s);
  EXPECT_EQ(w.take("x"), "2");
  ASSERT_TRUE(w.acknowledge("x", 2, 2, kAccept));
  EXPECT_EQ(w.describe().lag, 0);
}

TEST(Queues, AnIdleQueuePassesAbortedRecordsAndMarkersButNoRecord) {
  CoordinatorsByHand coordinators;
  coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
  QueueWorld w(308);
  w.group_config.read_committed = true;
  w.reconfigure();
  Partition& p = *w.replica(*w.leader());
  p.set_coordinators(&coordinators);
  w.on(*w.leader(),
       [&](Task&, Runtime&) { p.join({"tx", ProducerId(7), ProducerEpoch(0)}, [](auto) {}); });
  ASSERT_FALSE(w.write(*w.leader(), transactional_batch(7, 0, 0, 2)));
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().start, Offset(0)) << "the transaction is open";
  w.on(*w.leader(), [&](Task&, Runtime&) {
    p.mark({ProducerId(7), ProducerEpoch(1), false, 2, 0, Term(1), {}}, [](Marked) {});
  });
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().lag, 0);
  EXPECT_EQ(p.queues().oldest_needed(), Offset(3));
  w.produce("a");
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().next, Offset(3));
  EXPECT_EQ(w.take("x"), "3");
}

TEST(Queues, TheIdlePollEndsWithTheLastQueueAndReturnsWithTheNext) {
  QueueWorld w(309);
  const auto fibers = [&] {
    w.world.run_for(5_s);
    size_t count = 0;
    w.on(*w.leader(), [&](Task& task, Runtime&) { count = task.scheduler().fiber_count(); });
    return count;
  };
  w.world.run_for(15_s);  // The fibers of the start end.
  const size_t with_queue = fibers();
  ASSERT_TRUE(w.order({.kind = QueueOrder::Kind::kDrop}));
  EXPECT_EQ(fibers(), with_queue - 1);
  ASSERT_TRUE(w.order({}));
  ASSERT_TRUE(w.order({.group = "h"}));
  EXPECT_EQ(fibers(), with_queue);
}

TEST(Queues, AtTheShardsLimitASmallQueueGoesOnAndTheMemoryComesBack) {
  QueueWorld w(309);
  QueueBudget& budget = w.hosts[*w.leader()].budget;
  w.produce("a");
  w.produce("b");
  EXPECT_EQ(w.take("x", 1), "0");
  budget.table_bytes_max = 1;
  EXPECT_EQ(w.take("x"), "1");
  ASSERT_TRUE(w.acknowledge("x", 0, 1, kAccept));
  w.world.run_for(2_s);
  EXPECT_EQ(budget.table_bytes + budget.kept_bytes, 0u);
}

TEST(Queues, ALeaderWhoseClockIsAheadDeliversNothingEarly) {
  QueueWorld w(310, {{"taffrail.share.headers", "true"}});
  const int64_t now = w.wall_ms(*w.leader());
  const std::string due = std::to_string(now + 60'000);
  const RecordHeader header{as_bytes(queue::kDeliverAtHeader), as_bytes(due)};
  BatchBuilder builder;
  builder.add(now, std::nullopt, as_bytes("v"), {&header, 1});
  ASSERT_FALSE(w.write(*w.leader(), builder.finish()));
  w.world.run_for(5_s);
  w.world.jump_clock(w.cluster.broker(*w.leader()), 60_min);
  EXPECT_EQ(w.take("x"), "");
  w.world.run_for(50_s);
  EXPECT_EQ(w.take("x"), "");
  w.world.run_for(10_s);
  EXPECT_EQ(w.take("x"), "0");
}

// "value" or the reason for its absence, for each letter.
std::vector<std::string> letter_values(const QueueWorld& w) {
  std::vector<std::string> values;
  for (const Slice& batch : w.letters)
    for (auto walk = *RecordWalk::open(*BatchView::parse(batch)); auto record = *walk.next();) {
      const auto omitted = queue::last_header(*record, queue::kOmittedHeader);
      values.emplace_back(as_text(omitted ? *omitted->value : record->value.value()));
    }
  return values;
}

void reject_three_without_a_topic(QueueWorld& w) {
  w.group_config = {.dead_letter_topic = "dead", .copies_dead_records = true};
  w.refuses_letters = true;
  w.reconfigure();
  w.produce("abc");
  w.take("x");
  ASSERT_TRUE(w.acknowledge("x", 0, 2, kReject));
}

TEST(Queues, DeadLettersOutlastAnHourWithoutTheirTopicAPowerCutAndADeletion) {
  QueueWorld w(311);
  reject_three_without_a_topic(w);
  w.world.run_for(60_min);
  EXPECT_EQ(w.describe().stall, Stall::kDeadLetters);
  EXPECT_THAT(w.describe().why, testing::HasSubstr("the topic has no leader"));
  w.on(*w.leader(), [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(w.replica(*w.leader())->delete_records(task, Offset(1), runtime.now() + 5_s));
  });
  const uint32_t old = *w.leader();
  w.world.power_cut(w.cluster.broker(old));
  w.await_leader_but(old);
  EXPECT_EQ(w.describe().dying, 3);
  w.refuses_letters = false;
  w.world.run_for(10_s);
  EXPECT_THAT(letter_values(w), testing::ElementsAre("record deleted", "v", "v"));
  EXPECT_EQ(w.describe().lag, 0);
  EXPECT_EQ(w.describe().stall, Stall::kNone);
}

TEST(Queues, AResetOrADropWaitsForTheDeadLetters) {
  QueueWorld w(313);
  reject_three_without_a_topic(w);
  EXPECT_EQ(fault_in(w.order({})), QueueFault::kNotReady);
  EXPECT_EQ(fault_in(w.order({.kind = QueueOrder::Kind::kDrop})), QueueFault::kNotReady);
  w.refuses_letters = false;
  w.world.run_for(10_s);
  EXPECT_TRUE(w.order({.kind = QueueOrder::Kind::kDrop}));
  EXPECT_EQ(letter_values(w).size(), 3u);
}

TEST(Queues, ANewLeaderWithOtherConfigsConfirmsThemBeforeItServes) {
  for (const bool differs : {false, true}) {
    QueueWorld w(314);
    w.group_config.orders_by_key = true;
    w.reconfigure();
    w.produce("a");
    EXPECT_EQ(w.take("x"), "0");
    w.group_config.orders_by_key = !differs;
    w.with_leader([&](Task&, Runtime&, Queues& queues) {
      queues.end_leadership();
      queues.on_applied();
      EXPECT_EQ(queues.describe("g").value().stall, differs ? Stall::kConfigs : Stall::kNone);
    });
    w.world.run_for(5_s);
    EXPECT_EQ(w.take("y"), differs ? "0x2" : "");
    w.expect_equal_tables();
  }
}

TEST(Queues, ANewLeaderAlsoConfirmsTheDeliveryLimitAndTheUseOfHeaders) {
  for (const bool of_topic : {false, true}) {
    QueueWorld w(315);
    Partition& p = *w.replica(*w.leader());
    const auto set = [&](bool is_changed) {
      TopicConfig config = p.config();
      config.obeys_share_headers = of_topic && is_changed;
      w.group_config.delivery_limit = !of_topic && is_changed ? 10 : 5;
      p.set_config(config);
      p.queues().on_config_change();
    };
    w.with_leader([&](Task&, Runtime&, Queues&) { set(true); });
    for (const bool is_stale : {false, true}) {
      w.world.run_for(1_s);
      w.with_leader([&](Task&, Runtime&, Queues& queues) {
        queues.end_leadership();
        set(!is_stale);
        queues.on_applied();
        EXPECT_EQ(queues.describe("g").value().stall, is_stale ? Stall::kConfigs : Stall::kNone);
      });
    }
    w.world.run_for(5_s);
    EXPECT_EQ(w.describe().stall, Stall::kNone);
  }
}

TEST(Queues, DyingRecordsEndWithoutLettersOnceThoseAreSwitchedOff) {
  QueueWorld w(312);
  reject_three_without_a_topic(w);
  w.group_config = {};
  w.reconfigure();
  w.world.run_for(10_s);
  EXPECT_EQ(w.describe().counters.finished_as(queue::Reason::kRejected), 3u);
  EXPECT_TRUE(w.letters.empty());
}

}  // namespace
}  // namespace taffrail::test
