// Goal: a queue hands out, takes back and gives up records as Kafka's share partitions do, and
// avoids the mistakes that other brokers have made. Method: examples on a log in memory, whose
// entries rebuild the table after every step.
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

TEST(Fetching, TheRecordLimitIsExactOrGoesToTheEndOfTheBatch) {
  QueueWorld w;
  for (int i = 0; i < 4; ++i) w.produce_many(10);
  EXPECT_EQ(w.take("a", 3), "0..2");
  EXPECT_EQ(w.fetch("b", {.records = 8, .bytes = 1_MiB}).text(), "3..19");
  EXPECT_EQ(w.take("a", 12), "20..31");
  EXPECT_EQ(w.take("a", 0), "");
  EXPECT_EQ(w.lag(), 40);
}

TEST(Fetching, OnlyTheFirstBatchOfAResponseMayExceedTheBytes) {
  QueueWorld w;
  for (int i = 0; i < 4; ++i) w.produce_many(10);
  const ByteCount one = w.log.front().bytes.size();
  EXPECT_EQ(w.fetch("a", {.records = 99, .bytes = one - 1, .is_first = false}).text(), "");
  EXPECT_EQ(w.fetch("a", {.records = 99, .bytes = 0}).text(), "0..9");
  EXPECT_EQ(w.fetch("a", {.records = 99, .bytes = 3 * one - 1, .is_first = false}).text(),
            "10..29");
}

TEST(Fetching, DueRecordsComeBeforeNewOnesWithTheirDeliveryCounts) {
  QueueWorld w;
  w.produce_many(5);
  w.produce_many(5);
  EXPECT_EQ(w.take("a", 5), "0..4");
  EXPECT_EQ(w.acknowledge("a", {{Offset(0), Offset(4), {1, 2, 2, 3, 2}}}), "ok");
  EXPECT_EQ(w.take("b", 5), "1..2x2 4x2 5..6");
  EXPECT_EQ(w.finished(Reason::kAccepted), 1u);
  EXPECT_EQ(w.finished(Reason::kRejected), 1u);
}

TEST(Fetching, ALastAttemptThatWaitsForALockIsAStall) {
  Config config{.locks_max = 1};
  config.delivery_limit = 2;
  config.backoff = config.backoff_max = 1_s;
  QueueWorld w(config);
  w.produce_many(2);
  ASSERT_EQ(w.take("a", 1), "0");
  ASSERT_EQ(w.acknowledge("a", 0, 0, kRelease), "ok");
  ASSERT_EQ(w.take("a", 1), "1");
  w.pass(2_s);
  EXPECT_EQ(w.stall(), Stall::kLocks);
}

TEST(Fetching, ASlowRecordDoesNotStopThePartitionButTheNumberOfLocksDoes) {
  QueueWorld w({.locks_max = 100});
  for (int i = 0; i < 100; ++i) w.produce_many(99);
  EXPECT_EQ(w.take("slow", 1), "0");
  for (int64_t first = 1; first < 9000; first += 99) {
    ASSERT_EQ(w.fetch("a", {.records = 500, .bytes = 1_MiB}).offsets().size(), 99u);
    ASSERT_FALSE(w.has_work());
    ASSERT_EQ(w.stall(), Stall::kLocks);
    ASSERT_EQ(w.acknowledge("a", first, first + 98, kAccept), "ok");
  }
  EXPECT_EQ(w.queue().first_unfinished(), Offset(0));
  EXPECT_EQ(w.stall(), Stall::kNone);
}

TEST(Fetching, ABacklogCostsByTheBatchAndTakesNoMemory) {
  QueueWorld w;
  for (int i = 0; i < 1000; ++i) w.produce_many(100);
  for (int64_t first = 0; first < 100'000; first += 500) {
    ASSERT_EQ(w.fetch("a", 500).acquired.size(), 1u);
    ASSERT_LE(w.decider->memory_bytes(), 2 * kRangeBytes);
    ASSERT_EQ(w.acknowledge("a", first, first + 499, kAccept), "ok");
  }
  EXPECT_EQ(w.lag(), 0);
  EXPECT_EQ(w.reads, 1000u);
  EXPECT_EQ(w.unpacked, 0u);
  EXPECT_LT(w.entry_bytes, 400u * 32);
}

TEST(Fetching, AFewRecordsOfAnUncompressedBatchTravelWithoutTheRest) {
  QueueWorld w;
  const std::vector<Sent> records(150, {.value = std::string(100, 'v')});
  w.produce(records);
  w.produce(records, {.codec = Codec::kLz4});
  w.take("a", 7);
  const Slice part = w.fetch("b", 1).batches.at(0);
  const BatchView batch = BatchView::parse(part).value();
  EXPECT_TRUE(batch.check_crc());
  EXPECT_EQ(batch.record_count(), 1);
  EXPECT_EQ(RecordWalk::open(batch)->next().value()->offset, Offset(7));
  EXPECT_EQ(part, *filter_records(w.log[0].bytes, [](auto& r) { return r.offset == Offset(7); }));
  EXPECT_EQ(w.fetch("c", 143).batches, (std::vector{w.log[0].bytes, w.log[1].bytes}));
}

TEST(Fetching, MarkersAndAbortedRecordsAreNeverAcquired) {
  QueueWorld w({.read_committed = true});
  w.store(batch_of({{}, {}}, 0), /*aborted=*/true);
  w.marker();
  w.produce_many(2);
  w.marker();
  w.produce_many(2);
  w.at.last_stable = Offset(6);
  EXPECT_EQ(w.take("a"), "3..4");
  EXPECT_EQ(w.stall(), Stall::kTransaction);
  EXPECT_EQ(w.finished(Reason::kAborted), 2u);
  w.config.read_committed = false;
  w.reconfigure();
  EXPECT_EQ(w.take("a"), "6..7");
}

TEST(Fetching, RecordsThatCannotBeDecodedAreDeliveredForTheMembersToGiveUp) {
  QueueWorld w({.orders_by_key = true, .filter = "key=x"});
  const Slice batch = batch_of({{"a"}, {"a"}}, 0, {.codec = Codec::kZstd});
  batch.mutable_view()[BatchLayout::kRecords] ^= 0xff;
  w.store(batch);
  EXPECT_EQ(w.take("a"), "0..1");
}

TEST(Fetching, WithoutMemoryAQueueKeepsOnlyItsOwnRanges) {
  QueueWorld w({.backoff = 1_min});
  w.at.has_memory = false;
  for (int64_t i = 0; i < kOwnRanges; ++i) {
    w.produce_many(1);
    ASSERT_EQ(w.take("a"), std::to_string(i));
    w.acknowledge("a", i, i, kRelease);
    w.pass(1_ms);
  }
  w.produce_many(1);
  EXPECT_EQ(w.take("a"), "");
  EXPECT_EQ(w.stall(), Stall::kMemory);
  w.at.has_memory = true;
  EXPECT_EQ(w.take("a"), "64");
}

TEST(Acknowledging, BadRequestsGetKafkasErrorsAndChangeNothing) {
  QueueWorld w;
  w.produce_many(20);
  EXPECT_EQ(w.acknowledge("a", 0, 0, kAccept), "not held");
  w.take("a", 10);
  w.take("b", 5);
  const Queue before = w.queue();
  const auto of = [](int64_t first, int64_t last, std::vector<int8_t> types = {1}) {
    return Acknowledgement{Offset(first), Offset(last), std::move(types)};
  };
  const std::pair<std::vector<Acknowledgement>, const char*> cases[] = {
      {{of(3, 2)}, "invalid"},
      {{of(-5, 2)}, "invalid"},
      {{of(INT64_MIN, INT64_MAX, {1, 1})}, "invalid"},
      {{of(0, INT64_MAX)}, "invalid"},
      {{of(0, 4), of(3, 5)}, "invalid"},
      {{of(5, 6), of(0, 1)}, "invalid"},
      {{of(0, 1, {})}, "invalid"},
      {{of(0, 2, {1, 1})}, "invalid"},
      {{of(0, 0), of(1, 1, {5})}, "invalid"},
      {{of(0, 0, {-1})}, "invalid"},
      {{of(0, 4), of(4, 5)}, "not held"},
      {{of(0, 10)}, "not held"},
      {{of(0, 4), of(12, 12)}, "not held"},
      {{of(0, 4), of(17, 17)}, "not held"}};
  for (const auto& [all, expected] : cases) {
    EXPECT_EQ(w.acknowledge("a", all), expected) << all.back().first.value;
    EXPECT_TRUE(w.queue() == before);
  }
  EXPECT_EQ(w.acknowledge("a", {of(0, 0, {4})}, /*may_renew=*/false), "invalid");
  EXPECT_EQ(w.acknowledge("a", {of(0, 4), of(5, 9, {0})}), "ok");
  EXPECT_EQ(w.finished(Reason::kGap), 5u);
}

TEST(Acknowledging, OffsetsBelowTheStartSucceedButOnlyDeletedOnesAreRenewed) {
  QueueWorld w;
  w.produce_many(6);
  w.take("a");
  EXPECT_EQ(w.acknowledge("a", {{Offset(0), Offset(1), {1}}, {Offset(3), Offset(3), {1}}}), "ok");
  EXPECT_EQ(w.acknowledge("b", 0, 1, kRelease), "ok");
  EXPECT_EQ(w.acknowledge("a", 3, 3, kAccept), "not held");
  EXPECT_EQ(w.acknowledge("a", 1, 1, kRenew), "not held");
  w.delete_below(5);
  EXPECT_EQ(w.acknowledge("a", 1, 1, kRenew), "ok");
  EXPECT_EQ(w.acknowledge("a", 0, 5, kRelease), "ok");
  EXPECT_EQ(w.take("a"), "5x2");
  EXPECT_EQ(w.finished(Reason::kDeleted), 2u);
}

TEST(Locks, ARenewalWritesNothingAndKeepsTheLock) {
  QueueWorld w;
  w.produce_many(2);
  w.take("a");
  w.pass(29_s);
  const uint64_t entries = w.appended;
  EXPECT_EQ(w.acknowledge("a", 1, 1, kRenew), "ok");
  EXPECT_EQ(w.appended, entries);
  w.pass(1_s);
  EXPECT_EQ(w.take("b"), "0x2");
  EXPECT_EQ(w.decider->counters().timeouts, 1u);
  w.config.allows_renewal = false;
  w.reconfigure();
  EXPECT_EQ(w.acknowledge("a", 1, 1, kRenew), "not held");
  w.pass(29_s);
  EXPECT_EQ(w.take("b"), "1x2");
}

TEST(Locks, TheTimeOfALockStartsAtItsCommit) {
  QueueWorld w;
  w.produce_many(1);
  w.commits_at_once = false;
  w.take("a");
  w.pass(5_min);
  EXPECT_EQ(w.take("b"), "");
  EXPECT_EQ(w.acknowledge("a", 0, 0, kAccept), "not held");
  // The first commit must not start the time of the second lock.
  w.end_session("a", SessionEnd::kClosed);
  EXPECT_EQ(w.take("b"), "0x2");
  w.commit(1);
  w.pass(5_min);
  w.commit();
  w.pass(29_s);
  EXPECT_EQ(w.take("c"), "");
  w.pass(1_s);
  EXPECT_EQ(w.take("c"), "0x3");
}

TEST(Locks, AFailoverRedeliversOnlyLockedRecordsAndUsesUpNoAttempt) {
  QueueWorld w({.delivery_limit = 2});
  w.produce_many(5);
  w.take("a");
  w.acknowledge("a", 1, 3, kAccept);
  for (int deliveries = 2; deliveries < 9; ++deliveries) {
    w.fail_over();
    EXPECT_EQ(w.acknowledge("a", 0, 0, kAccept), "not held");
    const std::string count = "x" + std::to_string(deliveries);
    EXPECT_EQ(w.take("a"), "0" + count + " 4" + count);
  }
}

TEST(Failures, AnUnseenRecordKeepsItsAttemptsAtAnyLevelAndDeliveryCount) {
  for (const bool is_level_5 : {false, true}) {
    QueueWorld w({.delivery_limit = 1});
    w.at.may_park = is_level_5;
    w.produce_many(1);
    for (int i = 0; i < (is_level_5 ? INT16_MAX + 2 : 3); ++i) {
      ASSERT_NE(w.take("a"), "") << i;
      w.decider->give_back(member_of("a"), kAllOffsets, w.at);
      w.settle();
    }
    EXPECT_EQ(w.lag(), 1);
  }
}

TEST(Failures, AWorkerThatAlwaysCrashesReachesTheLimit) {
  QueueWorld w;
  w.produce_many(1);
  for (int i = 0; i < 5; ++i) {
    ASSERT_NE(w.take("a"), "");
    w.end_session("a", i % 2 == 0 ? SessionEnd::kClosed : SessionEnd::kDisconnected);
  }
  EXPECT_EQ(w.lag(), 0);
  EXPECT_EQ(w.finished(Reason::kExhausted), 1u);
}

TEST(Failures, OfFiveHundredRecordsOnlyTheBadOneDies) {
  for (const int32_t limit : {2, 3, 5, 10})
    for (const int64_t bad : {0, 137, 499}) {
      QueueWorld w({.delivery_limit = limit});
      w.produce_many(500);
      while (w.has_work()) {
        const Delivery got = w.fetch("a", {.records = 500, .bytes = 1_MiB});
        if (std::ranges::count(got.offsets(), bad) > 0)
          w.end_session("a", SessionEnd::kDisconnected);
        else
          for (const auto& [span, count] : got.acquired)
            w.acknowledge("a", span.first.value, span.end.value - 1, kAccept);
      }
      EXPECT_EQ(w.finished(Reason::kAccepted), 499u) << limit << " " << bad;
      EXPECT_EQ(w.finished(Reason::kExhausted), 1u);
    }
}

TEST(Failures, PortionsShrinkFromHalfTheLimitAndTheLastAttemptHasItsOwnResponse) {
  QueueWorld w({.delivery_limit = 6});
  w.produce_many(400);
  for (const int64_t expected : {400, 400, 400, 200, 100}) {
    ASSERT_EQ(std::ssize(w.fetch("a", 500).offsets()), expected);
    w.acknowledge("a", 0, expected - 1, kRelease);
  }
  EXPECT_EQ(w.fetch("b", {.records = 500, .bytes = 1_MiB, .is_first = false}).text(), "100..174x5");
  const Delivery last = w.fetch("a", 500);
  EXPECT_EQ(last.text(), "0x6");
  EXPECT_TRUE(last.is_last_attempt);
}

TEST(Failures, ALastAttemptIsItsMembersOnlyRecord) {
  QueueWorld w({.delivery_limit = 2});
  w.produce_many(4);
  EXPECT_EQ(w.take("a", 2), "0..1");
  EXPECT_EQ(w.take("b", 1), "2");
  w.end_session("a", SessionEnd::kDisconnected);
  EXPECT_FALSE(w.has_work("b"));
  EXPECT_EQ(w.take("b"), "");
  EXPECT_EQ(w.take("a"), "0x2");
  EXPECT_EQ(w.take("a"), "");
  w.acknowledge("b", 2, 2, kAccept);
  EXPECT_EQ(w.take("b"), "1x2");
  EXPECT_EQ(w.take("b"), "");
  w.end_session("a", SessionEnd::kDisconnected);
  w.acknowledge("b", 1, 1, kAccept);
  EXPECT_EQ(w.take("b"), "3");
  EXPECT_EQ(w.finished(Reason::kExhausted), 1u);
}

TEST(Failures, ARecordThatIsCalledAGapGetsADeadLetter) {
  QueueWorld w({.dead_letter_topic = "dead"});
  w.produce_many(1);
  w.take("a");
  EXPECT_EQ(w.acknowledge("a", 0, 0, kGap), "ok");
  EXPECT_EQ(w.queue().dying.offsets(), 1);
}

TEST(Failures, ADyingRecordOutlastsFailoversAndDeletionUntilItHasItsLetter) {
  QueueWorld w({.delivery_limit = 1, .dead_letter_topic = "dead"});
  w.produce_many(3);
  w.take("a");
  w.acknowledge("a", {{Offset(0), Offset(2), {3, 2, 1}}});
  w.pass(60_min);
  w.delete_below(3);
  w.fail_over();
  EXPECT_EQ(w.queue().dying.first_in(kAllOffsets)->value.reason, Reason::kRejected);
  EXPECT_EQ(w.lag(), 2);
  w.decider->finish_dying({Offset(0), Offset(1)}, /*has_letter=*/true);
  w.decider->finish_dying(kAllOffsets, /*has_letter=*/false);
  EXPECT_EQ(w.finished(Reason::kDeadLettered), 1u);
  EXPECT_EQ(w.finished(Reason::kExhausted), 1u);
}

TEST(Compaction, ARemovedRecordIsNeverAcquiredAndTheLagReachesZero) {
  QueueWorld w;
  w.produce_many(3);
  w.produce_many(1);
  w.produce_many(3);
  w.produce_many(1);
  w.take("a", 4);
  w.acknowledge("a", 0, 3, kRelease);
  for (const int64_t offset : {1, 3, 4, 6, 7}) w.compact(offset);
  EXPECT_EQ(w.take("a"), "0x2 2x2 5");
  for (const int64_t offset : {0, 2, 5}) w.acknowledge("a", offset, offset, kAccept);
  EXPECT_EQ(w.lag(), 0);
  EXPECT_EQ(w.finished(Reason::kCompacted), 5u);
}

}  // namespace
}  // namespace taffrail::queue::test
