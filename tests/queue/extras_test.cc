// Goal: back-off, delays, filters, redrive and order per key hold across failovers, wrong clocks
// and limits. Method: examples on a log in memory.
#include "queue/headers.h"
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

Sent due_at(const std::string& time, std::optional<std::string> key = {}) {
  return {std::move(key), {{std::string(kDeliverAtHeader), time}}};
}

TEST(BackOff, DoublesUpToItsMaximumAndSurvivesAFailover) {
  QueueWorld w({.delivery_limit = 10, .backoff = 1_s, .backoff_max = 5_s});
  w.produce_many(1);
  w.take("a");
  for (const Duration wait : {1_s, 2_s, 4_s, 5_s, 5_s}) {
    w.acknowledge("a", 0, 0, kRelease);
    w.pass(wait / 2);
    w.fail_over();
    w.pass(wait / 2 - 1_ms);
    ASSERT_FALSE(w.has_work());
    w.pass(1_ms);
    ASSERT_TRUE(w.has_work());
    w.take("a");
  }
}

TEST(BackOff, AWrongClockNeverMakesItLonger) {
  constexpr int64_t kYearMs = 365LL * 86'400'000;
  QueueWorld w({.backoff = 10_s});
  w.produce_many(2);
  w.take("a");
  w.at.wall.ms += kYearMs;
  w.acknowledge("a", 0, 0, kRelease);
  w.at.wall.ms -= kYearMs;
  w.pass(10_s);
  EXPECT_EQ(w.take("a"), "0x2");
  w.at.wall.ms += kYearMs;
  w.acknowledge("a", {{Offset(0), Offset(1), {1, 2}}});
  w.at.wall.ms -= kYearMs;
  w.fail_over();
  w.pass(10_s);
  EXPECT_EQ(w.take("a"), "1x2");
}

TEST(BackOff, SwitchingItOffFreesTheRecords) {
  QueueWorld w({.backoff = 10_min});
  w.produce_many(1);
  w.take("a");
  w.acknowledge("a", 0, 0, kRelease);
  w.config.backoff = {};
  w.reconfigure();
  EXPECT_EQ(w.take("a"), "0x2");
}

TEST(BackOff, FailuresInOneLargeBatchStayWithinTheLimitOfRanges) {
  for (const AcknowledgeType failure : {kRelease, kReject}) {
    QueueWorld w({.locks_max = 10, .dead_letter_topic = "dead", .backoff = 1_s, .waiting_max = 50});
    w.produce_many(2000);
    size_t most = 0;
    for (int round = 0; w.lag() > 0; ++round) {
      ASSERT_LT(round, 1000);
      while (w.has_work())
        for (const auto& [span, deliveries] : w.fetch("a", 10).acquired)
          for (int64_t i = span.first.value; i < span.end.value; ++i)
            w.acknowledge("a", i, i, deliveries == 1 && i % 2 == 0 ? failure : kAccept);
      most = std::max(most, w.queue().ranges());
      if (round == 0) {
        EXPECT_EQ(w.stall(), Stall::kWaiting);
      }
      w.decider->finish_dying(kAllOffsets, /*has_letter=*/true);
      w.pass(1_s);
    }
    EXPECT_LE(most, 71u);
    EXPECT_EQ(w.finished(Reason::kAccepted), failure == kRelease ? 2000u : 1000u);
  }
}

TEST(Delay, HoldsBatchesBackByTheirTimestampWithoutMemory) {
  QueueWorld w({.delay = 10_s});
  w.produce_many(2);
  w.pass(4_s);
  w.produce_many(2);
  EXPECT_EQ(w.take("a"), "");
  EXPECT_FALSE(w.has_work());
  EXPECT_EQ(w.decider->memory_bytes(), 0u);
  w.pass(5999_ms);
  EXPECT_FALSE(w.has_work());
  EXPECT_EQ(w.decider->next_event(w.at), w.at.now + 1_ms);
  w.pass(1_ms);
  EXPECT_EQ(w.take("a"), "0..1");
  w.fail_over();
  EXPECT_EQ(w.take("a"), "0..1x2");
  w.pass(4_s);
  EXPECT_EQ(w.take("a"), "2..3");
}

TEST(Delay, CountsFromTheArrivalIfTheTimestampIsMissingOrLater) {
  QueueWorld w({.delay = 10_s});
  w.store(batch_of({{}}, INT64_MAX));
  w.store(batch_of({{}}, -1));
  EXPECT_EQ(w.take("a"), "");
  w.pass(9_s);
  EXPECT_EQ(w.take("a"), "");
  w.pass(1_s);
  EXPECT_EQ(w.take("a"), "0..1");
}

TEST(DeliverAt, ATimeMayHaveAFractionOrBeADate) {
  QueueWorld w({}, /*headers=*/true);
  w.produce(
      {due_at("1700000005000.25"), due_at(" 1700000005000"), due_at("2023-11-14T23:13:25+01:00")});
  w.pass(4999_ms);
  EXPECT_EQ(w.take("a"), "");
  w.pass(1_ms);
  EXPECT_EQ(w.take("a"), "0..2");
}

TEST(DeliverAt, ARecordWaitsForItsTimeAndAMalformedTimeDeliversAtOnce) {
  QueueWorld w({}, /*headers=*/true);
  const std::string later = std::to_string(w.at.wall.ms + 5000);
  w.produce({due_at(later), due_at("soon"), due_at(later + "x"), due_at("-7"), due_at(""),
             due_at("99999999999999999999"), due_at("1"), due_at(std::to_string(INT64_MAX))},
            {.codec = Codec::kGzip});
  EXPECT_EQ(w.take("a"), "1..6");
  EXPECT_EQ(w.decider->counters().malformed_times, 5u);
  w.acknowledge("a", 1, 6, kAccept);
  w.fail_over();
  w.pass(4999_ms);
  EXPECT_EQ(w.take("a"), "");
  w.pass(1_ms);
  EXPECT_TRUE(w.has_work());
  EXPECT_EQ(w.take("a"), "0");
  w.obeys_headers = false;
  w.reconfigure();
  EXPECT_EQ(w.take("a"), "7");
}

TEST(DeliverAt, AFullQueueKeepsEveryRangeAndLaterRecordsAreLate) {
  QueueWorld w({}, /*headers=*/true);
  std::vector<Sent> records;
  for (int i = 0; i < 24'000; ++i)
    records.push_back(i % 2 == 1 ? Sent{} : due_at(std::to_string(w.at.wall.ms + 60'000)));
  w.produce(records);
  std::vector<int> accepted(records.size());
  const auto drain = [&] {
    while (w.has_work()) {
      std::vector<Acknowledgement> all;
      for (const int64_t offset : w.fetch("a", 2000).offsets()) {
        ++accepted[static_cast<size_t>(offset)];
        all.push_back({Offset(offset), Offset(offset), {1}});
      }
      ASSERT_EQ(w.acknowledge("a", all), "ok");
    }
  };
  drain();
  EXPECT_EQ(w.stall(), Stall::kWaiting);
  EXPECT_EQ(w.queue().waiting.ranges(), 10'000u);
  w.fail_over();
  w.pass(60_s);
  drain();
  EXPECT_EQ(accepted, std::vector<int>(records.size(), 1));
}

TEST(DeliverAt, ManyBatchesWithOneTimeTakeTheMemoryOfOneRange) {
  QueueWorld w({.waiting_max = 50}, /*headers=*/true);
  for (int i = 0; i < 1000; ++i) w.produce({due_at(std::to_string(w.at.wall.ms + 5000))});
  EXPECT_EQ(w.take("a"), "");
  EXPECT_EQ(w.queue().waiting.offsets(), 1000);
  EXPECT_LT(w.decider->memory_bytes(), 1_KiB);
  w.pass(4999_ms);
  EXPECT_FALSE(w.has_work());
  w.pass(1_ms);
  EXPECT_EQ(w.take("a", 2000), "0..999");
}

TEST(DeliverAt, TheTimersOfDeletedRecordsGo) {
  QueueWorld w({}, /*headers=*/true);
  for (int i = 0; i < 100; ++i) w.produce({due_at(std::to_string(INT64_MAX - i))});
  w.take("a");
  w.delete_below(100);
  EXPECT_EQ(w.decider->memory_bytes(), 0u);
}

TEST(Redrive, OtherGroupsSkipARecordOnlyIfTheTopicObeysHeaders) {
  const std::string name(kGroupHeader);
  for (const bool obeys : {false, true}) {
    QueueWorld w({}, obeys);
    w.produce({{{}, {{name, "g"}}}, {{}, {{name, "h"}}}, {}});
    EXPECT_EQ(w.take("a"), obeys ? "0 2" : "0..2");
    EXPECT_EQ(w.finished(Reason::kOtherGroup), obeys ? 1u : 0u);
  }
}

TEST(Filters, TakeWholeMatchesOfTheKeyOrOfTheLastHeader) {
  const std::vector<Sent> records{{"eu-1", {{"to", "a=b"}}},
                                  {"xeu-1", {{"to", "a=b"}, {"to", "c"}}},
                                  {},
                                  {"eu-", {{"too", "a=b"}}}};
  for (const auto& [filter, expected] :
       {std::pair("key=eu-.*", "0 3"), {"header.to=a=b", "0"}, {"key=.*", "0..1 3"}}) {
    QueueWorld w({.filter = filter});
    w.produce(records, {.codec = Codec::kSnappy});
    EXPECT_EQ(w.take("a"), expected) << filter;
  }
}

TEST(Filters, ADotMatchesAnyByte) {
  for (const auto& [filter, expected] :
       {std::pair("key=.*", "0..3"), {"key=x|a.b", "1..2"}, {"key=\\xff.", "0"}, {"key=.", "3"}}) {
    QueueWorld w({.filter = filter});
    w.produce({{"\xff\x01"},
               {"a\nb"},
               {"a\xe9"
                "b"},
               {"\xc3\xa9"}});
    EXPECT_EQ(w.take("a"), expected) << filter;
  }
}

TEST(Filters, AnExpressionOverBytesMatchesAKeyThatIsNotText) {
  for (const auto& [filter, expected] :
       {std::pair("key=\\C{3}", "0..2"), {"key=\xc3\xa9\\C*", "1..2"}}) {
    QueueWorld w({.filter = filter});
    w.produce({{"\x01\x02\xff"}, {"\xc3\xa9\xff"}, {"\xc3\xa9\x01"}, {"\xff"}});
    EXPECT_EQ(w.take("a"), expected) << filter;
  }
}

TEST(Filters, AnInvalidOneStopsTheQueueAndDropsNothing) {
  for (const char* filter : {"key=(", "value=x", "header.=x", "key"}) {
    QueueWorld w({.filter = filter});
    w.produce_keys("ab");
    EXPECT_EQ(w.take("a"), "");
    EXPECT_EQ(w.stall(), Stall::kFilter) << filter;
    w.config.filter = "key=b";
    w.reconfigure();
    EXPECT_EQ(w.take("a"), "1");
  }
}

TEST(Filters, ANewOneActsOnWaitingRecordsAndAHugeKeyPassesUntested) {
  QueueWorld w;
  w.produce({{"a"}, {"b"}, {"a"}, {std::string(2_MiB, 'b')}});
  w.take("a", 1);
  w.config.filter = "key=a";
  w.reconfigure();
  EXPECT_EQ(w.take("a"), "2..3");
}

TEST(Filters, ANewOneSplitsAWaitingRangeOnlyWithinTheLimit) {
  QueueWorld w({.waiting_max = 10}, /*headers=*/true);
  std::vector<Sent> records;
  for (int i = 0; i < 100; ++i)
    records.push_back(due_at(std::to_string(w.at.wall.ms + 1000), i % 2 == 0 ? "a" : "b"));
  w.produce(records);
  EXPECT_EQ(w.take("x"), "");
  w.compact(50);
  w.config.filter = "key=a";
  w.reconfigure();
  w.produce_keys("a");
  EXPECT_EQ(w.take("x"), "100");
  EXPECT_EQ(w.queue().waiting.ranges(), 5u);
  w.pass(1_s);
  EXPECT_EQ(w.take("x"), "0 2 4 6 8..49 51..99");
}

TEST(Filters, OneFetchPassesOverABoundedAmount) {
  QueueWorld w({.filter = "key=x"});
  for (int i = 0; i < 100; ++i) w.produce({{"a", {}, std::string(100_KiB, 'v')}});
  w.produce_keys("x");
  EXPECT_EQ(w.take("a"), "");
  EXPECT_LT(w.reads, 15u);
  std::string got;
  while (w.has_work()) got += w.take("a");
  EXPECT_EQ(got, "100");
}

TEST(KeyOrder, ANewLeaderHonoursARenewalForALongerTime) {
  QueueWorld w({.lock_duration = 15_s, .orders_by_key = true});
  w.produce_keys("aa");
  EXPECT_EQ(w.take("x"), "0");
  w.config.lock_duration = 60_s;
  w.reconfigure();
  EXPECT_EQ(w.acknowledge("x", 0, 0, kRenew), "ok");
  w.config.lock_duration = 15_s;
  w.fail_over();
  w.pass(59_s);
  EXPECT_EQ(w.take("y"), "");
  w.pass(1_s);
  EXPECT_EQ(w.take("y"), "0x2");
}

TEST(KeyOrder, OnlyTheOldestUnfinishedRecordOfAKeyIsHandedOut) {
  QueueWorld w({.dead_letter_topic = "dead", .orders_by_key = true});
  w.produce_keys("aaba");
  w.produce_many(2);
  EXPECT_EQ(w.take("x"), "0 2 4..5");
  w.acknowledge("x", 0, 0, kRelease);
  EXPECT_EQ(w.take("y"), "0x2");
  w.acknowledge("y", 0, 0, kAccept);
  EXPECT_EQ(w.take("x"), "1");
  w.acknowledge("x", 1, 1, kReject);
  EXPECT_FALSE(w.has_work());
  w.decider->finish_dying(kAllOffsets, /*has_letter=*/true);
  EXPECT_EQ(w.take("y"), "3");
}

TEST(KeyOrder, ANewLeaderLetsLocksRunOutForTheirWholeDuration) {
  QueueWorld w({.delivery_limit = 1, .orders_by_key = true});
  w.produce_keys("aab");
  EXPECT_EQ(w.take("x", 1), "0");
  w.config.lock_duration = 5_s;
  w.fail_over();
  EXPECT_EQ(w.take("y"), "2");
  w.acknowledge("y", 2, 2, kAccept);
  w.pass(29_s);
  EXPECT_EQ(w.take("y"), "");
  w.pass(1_s);
  EXPECT_EQ(w.take("y"), "0x2");
}

TEST(KeyOrder, ABrokenConnectionLeavesItsLocksAndAClosedSessionDoesNot) {
  QueueWorld w({.orders_by_key = true});
  w.produce_keys("a");
  w.take("x");
  w.end_session("x", SessionEnd::kDisconnected);
  EXPECT_EQ(w.take("y"), "");
  w.end_session("x", SessionEnd::kClosed);
  EXPECT_EQ(w.take("y"), "0x2");
}

TEST(KeyOrder, ALockedRecordThatIsGoneHoldsBackAllLaterOnesOfANewLeader) {
  for (const bool compacts : {false, true}) {
    QueueWorld w({.orders_by_key = true});
    w.produce_keys("aa");
    w.take("x");
    compacts ? w.compact(0) : w.delete_below(1);
    EXPECT_EQ(w.take("y"), "");
    w.fail_over();
    EXPECT_EQ(w.take("y"), "");
    EXPECT_EQ(w.stall(), Stall::kUnknownKey);
    EXPECT_FALSE(w.has_work());
    w.pass(30_s);
    EXPECT_EQ(w.take("y"), "1");
  }
}

TEST(KeyOrder, AFailingKeyStopsNoOtherAndCausesNoRereading) {
  QueueWorld w({.backoff = 10_min, .orders_by_key = true});
  for (int i = 0; i < 200; ++i) w.produce_keys("ab");
  for (int64_t i = 0; i < 200; ++i) {
    const std::string member = std::to_string(i);
    ASSERT_EQ(w.fetch(member, 500).offsets().back(), 2 * i + 1);
    w.acknowledge(member, 2 * i + 1, 2 * i + 1, kAccept);
    w.end_session(member, SessionEnd::kClosed);
  }
  EXPECT_EQ(w.lag(), 200);
  EXPECT_EQ(w.unpacked, 200u);
  EXPECT_LE(w.reads, 400u);
}

TEST(KeyOrder, AHotKeyFillsTheLimitAlsoWhenTheOrderIsSwitchedOnLater) {
  QueueWorld w({.locks_max = 10, .waiting_max = 50});
  w.produce_keys(std::string(1000, 'a') + "b");
  w.take("x", 1);
  w.config.orders_by_key = true;
  w.reconfigure();
  EXPECT_EQ(w.take("y"), "");
  EXPECT_EQ(w.stall(), Stall::kWaiting);
  EXPECT_LT(w.decider->memory_bytes(), 10_KiB);
  for (int64_t offset = 0; offset < 900; ++offset) {
    ASSERT_EQ(w.acknowledge("x", offset, offset, kAccept), "ok");
    ASSERT_EQ(w.take("x"), std::to_string(offset + 1));
  }
}

}  // namespace
}  // namespace taffrail::queue::test
