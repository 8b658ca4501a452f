// Goal: a job that cannot run holds back no other, and a job is not run again without a cause.
// Method: each test keeps one record or key stuck, or has a worker believe something else than the
// broker.
#include <gtest/gtest.h>

#include "queue/headers.h"
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

class Neighbours : public testing::Test {
 protected:
  Neighbours() { w.at.may_park = true; }
  void set(const Config& config) {
    w.config = config;
    w.reconfigure();
  }
  /// Each job is due a millisecond after the one before it.
  void schedule(int64_t count, Duration first) {
    std::vector<Sent> jobs;
    for (int64_t i = 0; i < count; ++i)
      jobs.push_back({.headers = {{std::string(kDeliverAtHeader),
                                   std::to_string(w.at.wall.ms + first.ms() + i)}}});
    w.produce(jobs);
  }

  /// Accepts whatever comes within 100 seconds, and returns the number of jobs.
  int drain() {
    int jobs = 0;
    for (int second = 0; second < 100; ++second, w.pass(1_s)) {
      for (const int64_t offset : w.fetch("x", 500).offsets())
        jobs += w.acknowledge("x", offset, offset, kAccept) == "ok";
      w.admit_parked();
    }
    return jobs;
  }

  QueueWorld w{{}, true};
};

TEST_F(Neighbours, JobsForTomorrowTakeNoMemoryAndDelayNoEarlierJob) {
  schedule(12'000, 60_min * 24);
  schedule(1, 5_s);
  w.produce_many(1);
  EXPECT_EQ(w.take("x"), "12001");
  EXPECT_EQ(w.lag(), 12'002);
  EXPECT_LT(w.decider->memory_bytes(), 8_KiB);
  w.pass(4'999_ms);
  w.admit_parked();
  EXPECT_EQ(w.take("x"), "");
  w.pass(1_ms);
  EXPECT_EQ(w.take("x"), "12000");
  schedule(1, {});
  EXPECT_EQ(w.take("x"), "12002") << "a job that is due needs no search";
}

TEST_F(Neighbours, NothingIsParkedWhileOlderBrokersMustReadTheLog) {
  w.at.may_park = false;
  schedule(100, 60_min);
  EXPECT_EQ(w.take("x"), "");
  EXPECT_FALSE(w.cancel(99));
  EXPECT_TRUE(w.queue().parking.empty());
}

TEST_F(Neighbours, AQueueWorksWhenOthersHaveUsedUpTheMemory) {
  w.at.has_memory = false;
  schedule(1'000, 60_min);
  w.produce_many(3);
  EXPECT_EQ(w.take("x"), "1000..1002");
}

TEST_F(Neighbours, NewJobsGetHalfOfTheTurnsWhileManyParkedOnesAreDue) {
  set({.waiting_max = 20});
  schedule(500, 2_s);
  EXPECT_EQ(w.take("x"), "");
  w.pass(5_s);
  for (int i = 0; i < 500; ++i) w.produce_many(1);
  int fresh = 0;
  for (int i = 0; i < 200; ++i) {
    w.admit_parked();
    fresh += w.fetch("x", 1).offsets().at(0) >= 500;
  }
  EXPECT_NEAR(fresh, 100, 15);
}

TEST_F(Neighbours, CancellingACompactedJobEndsItsWait) {
  schedule(33, 60_min);
  w.take("x");
  for (int64_t offset = 0; offset < 33; ++offset) {
    w.compact(offset);
    EXPECT_FALSE(w.cancel(offset));
  }
  w.admit_parked();
  EXPECT_EQ(w.queue().first_unfinished(), Offset(33));
}

TEST_F(Neighbours, AFailingKeyHoldsUpOnlyItself) {
  set({.backoff = 5_min, .orders_by_key = true});
  w.produce_keys(std::string(10'001, 'a') + "b");
  EXPECT_EQ(w.take("x", 1), "0");
  EXPECT_EQ(w.acknowledge("x", 0, 0, kRelease), "ok");
  EXPECT_EQ(w.take("x"), "10001");
  EXPECT_EQ(w.lag(), 10'002);
}

TEST_F(Neighbours, OtherJobsPassALastAttemptForWhichNoWorkerIsFree) {
  set({.delivery_limit = 2});
  w.produce_many(3);
  EXPECT_EQ(w.take("x", 2), "0..1");
  EXPECT_EQ(w.acknowledge("x", 1, 1, kRelease), "ok");
  EXPECT_EQ(w.take("x"), "");
  w.pass(3_s);
  EXPECT_EQ(w.take("x"), "2");
  EXPECT_EQ(w.stall(), Stall::kLastAttempt);
  EXPECT_EQ(w.take("y"), "1x2");
}

TEST_F(Neighbours, AWorkerThatFetchesAheadGetsALastAttemptDespiteABacklog) {
  set({.delivery_limit = 2});
  w.produce_many(100);
  w.take("x", 2);
  w.acknowledge("x", 0, 0, kRelease);
  for (int64_t held = 1; held != 0;) {
    ASSERT_LT(held, 20);
    w.pass(4_s);
    const std::vector<int64_t> ahead = w.fetch("x", 1).offsets();
    w.acknowledge("x", held, held, kAccept);
    held = ahead.empty() ? w.fetch("x", 1).offsets().at(0) : ahead[0];
  }
}

TEST_F(Neighbours, AHorizonBeyondALostEndCoversTheNewRecordsThere) {
  schedule(40, 60_min);
  const Sent soon{
      .headers = {{std::string(kDeliverAtHeader), std::to_string(w.at.wall.ms + 5'000)}}};
  w.produce(std::vector(10, soon));
  EXPECT_EQ(drain(), 10);
  w.table.rewind(Offset(40));
  w.log.pop_back();
  w.at.last_stable = w.at.high_watermark = Offset(40);
  w.fail_over();
  w.produce(std::vector(20, soon));
  EXPECT_EQ(drain(), 20);
}

TEST_F(Neighbours, ParkingEndsIfAReplayRestoresNoneOfItsKeys) {
  set({.waiting_max = 8, .orders_by_key = true});
  w.produce_keys("aaaaaaaa");
  w.take("x");
  w.produce_keys("b");
  w.take("x");
  const Slice replayed = w.history.back();
  drain();
  w.table.rewind(Offset(8));
  w.table.apply(Change::decode(replayed).value());
  w.fail_over();
  drain();
  EXPECT_EQ(w.queue().first_unfinished(), Offset(9));
}

TEST_F(Neighbours, ASearchThatATrimHasOvertakenMovesNoRowBack) {
  set({.waiting_max = 8, .orders_by_key = true});
  w.produce_keys(std::string(16, 'a'));
  for (int i = 0; i < 4; ++i) {
    w.take("x");
    w.acknowledge("x", i, i, kAccept);
  }
  const Search search = w.decider->begin_search(w.at);
  w.delete_below(16);
  w.produce_keys("bbbbbaa");
  EXPECT_EQ(w.take("x"), "16 21");
  w.end_search(search);
  w.acknowledge("x", 21, 21, kAccept);
  w.admit_parked();
  EXPECT_EQ(w.take("x"), "22");
}

TEST_F(Neighbours, ParkedJobsThatATrimDeletesAreCounted) {
  schedule(100, 60_min);
  w.produce_many(10);
  EXPECT_EQ(drain(), 10);
  w.delete_below(33);
  EXPECT_EQ(w.finished(Reason::kDeleted), 33u);
  w.delete_below(110);
  EXPECT_EQ(w.finished(Reason::kDeleted), 100u);
}

TEST_F(Neighbours, TheRecordLimitHoldsForAClientThatAsksForWholeBatches) {
  set({.limits_records = true});
  w.produce_many(300);
  EXPECT_EQ(w.fetch("x", {.records = 1, .bytes = 1_MiB}).text(), "0");
}

TEST_F(Neighbours, AJobThatHasADeadLetterCannotBeAccepted) {
  set({.delivery_limit = 1, .dead_letter_topic = "dead"});
  w.produce_many(1);
  EXPECT_EQ(w.take("x"), "0");
  w.pass(30_s);
  w.decider->finish_dying(kAllOffsets, /*has_letter=*/true);
  EXPECT_EQ(w.acknowledge("x", 0, 0, kAccept), "not held");
}

TEST_F(Neighbours, AChosenDelayReplacesTheBackOffAndOutlastsAFailover) {
  set({.backoff = 1_s});
  w.produce_many(2);
  EXPECT_EQ(w.take("x"), "0..1");
  const auto release = [&](int64_t offset, int64_t delay_ms) {
    return w.acknowledge("x", {{Offset(offset), Offset(offset), {2}, delay_ms}});
  };
  EXPECT_EQ(release(0, kReleaseDelayMaxMs + 1), "invalid");
  EXPECT_EQ(release(0, 20'000), "ok");
  EXPECT_EQ(release(1, 0), "ok");
  w.fail_over();
  EXPECT_EQ(w.take("x"), "1x2");
  w.pass(19'999_ms);
  EXPECT_EQ(w.take("x"), "");
  w.pass(1_ms);
  EXPECT_EQ(w.take("x"), "0x2");
}

TEST_F(Neighbours, OnlyTheFirstOrderlyStopsCostNoAttempt) {
  set({.delivery_limit = 1, .free_closes = 2});
  w.produce_many(1);
  for (const char* delivery : {"0", "0x2", "0x3", ""}) {
    EXPECT_EQ(w.take("x"), delivery);
    w.end_session("x", SessionEnd::kClosed);
  }
}

}  // namespace
}  // namespace taffrail::queue::test
