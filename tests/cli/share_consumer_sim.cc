// Goal: the share consumer keeps its record limit, reports what became of each acknowledgement, and
// goes on after a failover. Method: it works on a queue of simulated brokers.
#include <gmock/gmock.h>

#include "cli/support/queues.h"
#include "client/share/consumer.h"

namespace taffrail::cli::test {
namespace {

using client::AcknowledgeType;
using client::ShareConsumer;
using client::SharedRecords;

void as_share_consumer(Terminal& t, client::ShareConsumerOptions options,
                       const std::function<void(Task&, Runtime&, ShareConsumer&)>& body) {
  options.group = "jobs";
  options.topics = {"jobs"};
  as_queue_client(t, [&](Task& task, Runtime& runtime, client::Cluster& cluster) {
    ShareConsumer consumer(cluster, options);
    body(task, runtime, consumer);
    EXPECT_TRUE(consumer.leave(task, runtime.now() + 20_s));
    consumer.close(task);
  });
}

std::vector<SharedRecords> poll_shared(Task& task, Runtime& runtime, ShareConsumer& consumer,
                                       int32_t limit, Duration wait = 10_s) {
  auto polled = consumer.poll(task, limit, runtime.now() + wait);
  EXPECT_TRUE(polled) << polled.error().text();
  return std::move(polled).value_or(std::vector<SharedRecords>());
}

Result<> commit_shared(Task& task, Runtime& runtime, ShareConsumer& consumer) {
  const auto results = TRY(consumer.commit(task, runtime.now() + 10_s));
  if (results.size() != 1) return fail(Errc::kNotFound, "one partition has acknowledgements");
  return results.begin()->second;
}

TEST(ShareConsumer, KeepsItsLimitAndAcknowledgesWithTheNextPoll) {
  for (const auto limit : {client::ShareLimit::kPerLeader, client::ShareLimit::kTotal}) {
    Terminal t(1, 3);
    t.ok({"queue", "create", "jobs", "-p", "6", "--backoff", "0"});
    for (int p = 0; p < 6; ++p) t.ok({"produce", "jobs", "-p", std::to_string(p)}, job_lines(20));
    int64_t confirmed = 0;
    const auto count = [&](const client::Acknowledged& outcome) {
      EXPECT_TRUE(outcome.result);
      for (const auto& batch : outcome.batches)
        confirmed += batch.last_offset - batch.first_offset + 1;
    };
    as_share_consumer(
        t, {.group = {}, .topics = {}, .limit = limit, .on_acknowledged = count},
        [&](Task& task, Runtime& runtime, ShareConsumer& consumer) {
          for (size_t taken = 1; taken > 0;) {
            taken = 0;
            for (const SharedRecords& part : poll_shared(task, runtime, consumer, 7)) {
              taken += part.records.size();
              EXPECT_THAT(part.delivery_counts, testing::Each(1));
              EXPECT_TRUE(consumer.acknowledge(part, AcknowledgeType::kAccept));
            }
            EXPECT_LE(taken, 7u);
          }
          EXPECT_EQ(confirmed, 120);
        });
  }
}

TEST(ShareConsumer, ARenewalKeepsALockThatWouldRunOut) {
  Terminal t(2);
  t.ok({"queue", "create", "jobs", "-p", "1", "--lock", "15s", "--backoff", "0"});
  t.ok({"produce", "jobs"}, "renewed\nexpired\n");
  as_share_consumer(t, {}, [](Task& task, Runtime& runtime, ShareConsumer& consumer) {
    const auto polled = poll_shared(task, runtime, consumer, 2);
    ASSERT_EQ(polled.size(), 1u);
    EXPECT_EQ(consumer.lock_duration(), 15_s);
    EXPECT_TRUE(runtime.sleep_for(task, 10_s));
    EXPECT_TRUE(consumer.acknowledge(polled[0], Offset(0), AcknowledgeType::kRenew));
    EXPECT_TRUE(commit_shared(task, runtime, consumer));
    EXPECT_TRUE(runtime.sleep_for(task, 10_s));
    EXPECT_TRUE(consumer.acknowledge(polled[0], Offset(0), AcknowledgeType::kAccept));
    EXPECT_TRUE(commit_shared(task, runtime, consumer));
    EXPECT_FALSE(consumer.acknowledge(polled[0], Offset(0), AcknowledgeType::kAccept));
    EXPECT_TRUE(consumer.acknowledge(polled[0], Offset(1), AcknowledgeType::kAccept));
    const Result<> late = commit_shared(task, runtime, consumer);
    EXPECT_TRUE(!late && late.error().code == Errc::kFenced);
  });
  EXPECT_EQ(take_all(t, "jobs"), "expired\n");
}

TEST(ShareConsumer, AReleasedRecordWaitsForItsDelay) {
  Terminal t(2);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  EXPECT_EQ(t.ok({"queue", "take", "jobs", "-n", "1", "--release", "--delay", "1m"}), "a\n");
  t.world.run_for(50_s);
  EXPECT_EQ(take_all(t, "jobs"), "");
  t.world.run_for(10_s);
  EXPECT_EQ(take_all(t, "jobs"), "a\n");
}

TEST(ShareConsumer, GoesOnSoonAfterItsLeaderDies) {
  for (const bool is_silent : {false, true}) {
    Terminal t(3, 3);
    t.ok({"queue", "create", "jobs", "-p", "1"});
    t.ok({"produce", "jobs", "-v", "a"});
    as_share_consumer(t, {}, [&](Task& task, Runtime& runtime, ShareConsumer& consumer) {
      const auto before = poll_shared(task, runtime, consumer, 1);
      ASSERT_EQ(before.size(), 1u);
      const sim::NodeId leader =
          t.cluster.broker(static_cast<uint32_t>(before[0].leader.value - 1));
      t.world.after(1_ms, [&t, leader, is_silent] {
        is_silent ? t.world.power_cut(leader) : t.world.kill(leader);
      });
      EXPECT_TRUE(runtime.sleep_for(task, 2_ms));
      EXPECT_TRUE(consumer.acknowledge(before[0], AcknowledgeType::kAccept));
      EXPECT_FALSE(commit_shared(task, runtime, consumer));
      const auto after = poll_shared(task, runtime, consumer, 1);
      ASSERT_EQ(after.size(), 1u);
      EXPECT_EQ(after[0].delivery_counts, std::vector<int16_t>{2});
      EXPECT_FALSE(consumer.acknowledge(before[0], AcknowledgeType::kAccept));
      EXPECT_TRUE(consumer.acknowledge(after[0], AcknowledgeType::kAccept));
      EXPECT_TRUE(commit_shared(task, runtime, consumer));
    });
  }
}

TEST(ShareConsumer, ReportsAGroupOfAnotherType) {
  Terminal t(4);
  t.ok({"produce", "jobs", "-v", "a"});
  t.ok({"consume", "jobs", "-e", "-g", "jobs"});
  as_share_consumer(t, {}, [](Task& task, Runtime& runtime, ShareConsumer& consumer) {
    const auto polled = consumer.poll(task, 1, runtime.now() + 10_s);
    EXPECT_TRUE(!polled && polled.error().code == Errc::kInvalid);
  });
}

}  // namespace
}  // namespace taffrail::cli::test
