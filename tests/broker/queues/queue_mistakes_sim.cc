// Goal: the mistakes that other brokers have made in their queues are not made here.
// Method: each test tells the story of a public bug report, with workers and simulated brokers.
#include "broker/support/queue_world.h"

namespace taffrail::test {
namespace queue_mistakes {

using namespace protocol;
using enum ErrorCode;

// KAFKA-18494, KAFKA-19954. A failover follows each of the steps, which split one batch ever more.
TEST(QueueMistakes, ANewLeaderHasNeitherGapsNorOverlaps) {
  const std::vector<QueueWorker::Batches> steps = {
      {accepts(2, 3)}, {releases(5, 6)}, {rejects(0, 0), accepts(7, 7)}};
  const std::vector<std::string> left = {"0-7:2 8-9:1", "0-1:2 4-7:2 8-9:1", "0-1:2 4-7:2 8-9:1",
                                         "1:2 4-6:2 8-9:1"};
  for (size_t done = 0; done <= steps.size(); ++done) {
    QueueCluster w;
    w.play([&] {
      w.produce(10);
      QueueWorker a(w, "a");
      EXPECT_EQ(a.take(8), "0-7:1");
      for (size_t i = 0; i < done; ++i) EXPECT_EQ(a.acknowledge(steps[i]), kNone);
      w.fail_over();
      EXPECT_EQ(QueueWorker(w, "b").take(500, 5_s), left[done]);
    });
  }
}

// KAFKA-18084, KAFKA-19476.
TEST(QueueMistakes, AnAcceptanceWhoseCommitComesAfterTheEndOfTheLockCounts) {
  QueueSetup setup;
  setup.knobs.disk.sync = {100_ms, {}};
  QueueCluster w(setup);
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a");
    QueueWorker b(w, "b");
    EXPECT_EQ(a.take(), "0-1:1");
    const Instant locked = w.world.now();
    b.begin(b.next_fetch(500, 40_s));
    w.pause(29'950_ms);
    EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kNone);
    EXPECT_GT(w.world.now() - locked, 30_s);
    EXPECT_EQ(text_of(deliveries_in(b.finish())), "1:2");
    EXPECT_EQ(w.lag(), 1);
  });
}

// KAFKA-17541. The worker crashes whenever it is given the bad record.
TEST(QueueMistakes, ARecordThatAlwaysFailsTakesNoOtherAlong) {
  constexpr int64_t kBad = 123;
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(500);
    std::set<int64_t> accepted;
    int crashes = 0;
    for (int life = 0; life < 10; ++life) {
      QueueWorker worker(w, fmt::format("worker-{}", life));
      for (;;) {
        const std::vector<Delivery> got = deliveries_in(worker.ask(worker.next_fetch(500, 1_s)));
        const bool crashed = std::ranges::count(got, kBad, &Delivery::offset) > 0;
        crashes += crashed;
        if (got.empty() || crashed) break;
        QueueWorker::Batches batches;
        for (const Delivery& one : got) {
          batches.push_back(accepts(one.offset, one.offset));
          EXPECT_TRUE(accepted.insert(one.offset).second);
        }
        ASSERT_EQ(worker.acknowledge(batches), kNone);
      }
    }
    EXPECT_EQ(accepted.size(), 499u);
    EXPECT_EQ(crashes, 5);
    EXPECT_EQ(w.lag(), 0);
  });
}

// KAFKA-19972.
TEST(QueueMistakes, AWorkerThatAlwaysEndsItsSessionReachesTheLimit) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(1);
    for (int attempt = 1; attempt <= 5; ++attempt) {
      QueueWorker a(w, "a");
      EXPECT_EQ(a.take(500, 1_s), fmt::format("0:{}", attempt));
      if (attempt % 2 == 0) {
        EXPECT_EQ(a.close(), kNone);
      }
      a.wire.socket().close();
      w.pause(100_ms);
    }
    EXPECT_EQ(QueueWorker(w, "a").take(500, 1_s), "");
    EXPECT_EQ(w.lag(), 0);
  });
}

// KAFKA-19950.
TEST(QueueMistakes, TheEndOfAnOldConnectionLeavesTheNewSessionAlone) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(2);
    QueueWorker before(w, "a");
    EXPECT_EQ(before.take(1), "0:1");
    QueueWorker after(w, "a");
    EXPECT_EQ(after.take(1), "1:1");
    before.wire.socket().close();
    EXPECT_EQ(QueueWorker(w, "b").take(500, 1_s), "");
    EXPECT_EQ(after.acknowledge({accepts(0, 1)}), kNone);
  });
}

// KAFKA-20742. The records arrive before the group has heard of the partition.
TEST(QueueMistakes, ANewPartitionBeginsAtItsFirstRecord) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    CreatePartitionsRequest grow;
    grow.timeout_ms = 5000;
    grow.topics.push_back({.name = "t", .count = 2, .assignments = std::nullopt});
    EXPECT_EQ(w.wire_to(0).ask(grow, 3).results.at(0).error_code, kNone);
    w.produce(3, 1);
    w.open_queues(2);
    EXPECT_EQ(QueueWorker(w, "a", 2).take(), "1/0-2:1");
  });
}

// KAFKA-17351.
TEST(QueueMistakes, AReleasedRecordThatIsCompactedAwayIsFinished) {
  QueueCluster w({.brokers = 1,
                  .topic = {{"cleanup.policy", "compact"},
                            {"max.compaction.lag.ms", "1000"},
                            {"segment.ms", "1000"}}});
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    w.produce(1);
    EXPECT_EQ(a.take(), "1:1");
    EXPECT_EQ(a.acknowledge({releases(0, 0), accepts(1, 1)}), kNone);
    w.pause(10_s);
    w.produce(1);
    w.pause(60_s);
    EXPECT_EQ(a.take(500, 1_s), "2:1");
    EXPECT_EQ(a.acknowledge({accepts(2, 2)}), kNone);
    EXPECT_EQ(w.lag(), 0);
  });
}

// Pulsar 25540. Every other record waits for an hour, until the queue is at its limit.
TEST(QueueMistakes, TenThousandGapsSurviveAPowerCut) {
  QueueCluster w({.group = {{"taffrail.share.backoff.ms", "3600000"},
                            {"taffrail.share.backoff.max.ms", "3600000"}}});
  int64_t accepted = 0;
  w.play([&] {
    for (int i = 0; i < 30; ++i) w.produce(1000);
    QueueWorker a(w, "a");
    for (;;) {
      QueueWorker::Batches batches;
      for (const Delivery& one : deliveries_in(a.ask(a.next_fetch(1000)))) {
        batches.push_back((one.offset % 2 == 0 ? accepts : releases)(one.offset, one.offset));
        accepted += one.offset % 2 == 0;
      }
      if (batches.empty()) break;
      ASSERT_EQ(a.acknowledge(batches), kNone);
    }
  });
  EXPECT_GE(accepted, 10'000);
  EXPECT_LT(accepted, 15'000) << "the queue waits at its limit";
  w.world.power_cut_all();
  for (const sim::NodeId machine : w.cluster.machines()) w.world.restart(machine);
  ASSERT_TRUE(w.cluster.await_serving(60_s));
  w.play([&] {
    EXPECT_EQ(w.lag(), 30'000 - accepted);
    EXPECT_EQ(QueueWorker(w, "b").take(500, 1_s), "");
  });
}

// Pulsar 10762. Each worker takes one turn and leaves. The first record of one key always fails.
TEST(QueueMistakes, AFailingKeyKeepsItsOrderAndHoldsUpNoOther) {
  QueueCluster w({.brokers = 1, .group = {{"taffrail.share.order", "key"}}});
  w.play([&] {
    BatchBuilder builder;
    for (const char* key : {"bad", "good", "bad", "good", "good"}) builder.add(-1, key, "v");
    w.produce(builder.finish());
    std::vector<Delivery> all;
    for (int turn = 0; turn < 12; ++turn) {
      QueueWorker worker(w, fmt::format("worker-{}", turn));
      QueueWorker::Batches batches;
      for (const Delivery& one : deliveries_in(worker.ask(worker.next_fetch(500, 100_ms)))) {
        batches.push_back((one.offset == 0 ? releases : accepts)(one.offset, one.offset));
        all.push_back(one);
      }
      EXPECT_EQ(worker.close(batches), kNone);
    }
    const auto place = [&](int64_t offset, int16_t count) {
      return std::ranges::find(all, Delivery{0, offset, count}) - all.begin();
    };
    EXPECT_EQ(all.size(), 9u);
    EXPECT_LT(place(1, 1), place(3, 1));
    EXPECT_LT(place(3, 1), place(4, 1));
    EXPECT_LT(place(3, 1), place(0, 5));
    EXPECT_LT(place(0, 5), place(2, 1));
    EXPECT_EQ(w.lag(), 0);
  });
}

}  // namespace queue_mistakes
}  // namespace taffrail::test
