// Goal: to a share consumer, a broker of several shards is one broker. The limits of a fetch hold
// for all its partitions together, every partition gets its turn, no waiting fetch misses a record,
// and no record stays locked for a connection that is gone.
// Method: a simulated broker of three shards, with two partitions on each.
#include <deque>

#include "broker/support/queue_world.h"
#include "node/shard/shard.h"

namespace taffrail::test {
namespace queue_shards {

using namespace protocol;
using enum ErrorCode;

constexpr int32_t kPartitions = 6;

QueueSetup three_shards() {
  QueueSetup setup{.brokers = 1, .partitions = kPartitions};
  setup.config.shards = 3;
  setup.config.server.move_after = 2;
  return setup;
}

void produce_everywhere(QueueCluster& w, size_t records) {
  for (int32_t p = 0; p < kPartitions; ++p) w.produce(records, p);
}

TEST(QueuesOnShards, MaxRecordsHoldsForAllShardsTogether) {
  QueueCluster w(three_shards());
  w.play([&] {
    produce_everywhere(w, 4);
    QueueWorker a(w, "a", kPartitions);
    std::set<Delivery> all;
    for (const size_t expected : {10u, 10u, 4u, 0u}) {
      const std::vector<Delivery> got = deliveries_in(a.ask(a.next_fetch(10)));
      EXPECT_EQ(got.size(), expected);
      all.insert(got.begin(), got.end());
    }
    EXPECT_EQ(all.size(), 24u);
  });
}

TEST(QueuesOnShards, OnlyTheFirstBatchMayExceedMaxBytes) {
  QueueCluster w(three_shards());
  w.play([&] {
    produce_everywhere(w, 4);
    QueueWorker a(w, "a", kPartitions);
    ShareFetchRequest request = a.next_fetch(500);
    request.max_bytes = 1;
    EXPECT_EQ(deliveries_in(a.ask(request)).size(), 4u);
  });
}

TEST(QueuesOnShards, EveryPartitionGetsItsTurn) {
  QueueCluster w(three_shards());
  w.play([&] {
    produce_everywhere(w, 20);
    QueueWorker a(w, "a", kPartitions);
    std::set<int32_t> served;
    for (int32_t round = 0; round < kPartitions; ++round)
      served.insert(deliveries_in(a.ask(a.next_fetch(1))).at(0).partition);
    EXPECT_EQ(served.size(), size_t{kPartitions});
  });
}

TEST(QueuesOnShards, AcknowledgementsReachEveryShardWhicheverAcquires) {
  QueueCluster w(three_shards());
  w.play([&] {
    produce_everywhere(w, 1);
    QueueWorker a(w, "a", kPartitions);
    EXPECT_EQ(a.take(), "0:1 1/0:1 2/0:1 3/0:1 4/0:1 5/0:1");
    produce_everywhere(w, 1);
    ShareFetchRequest request = a.next_fetch(1, {}, {accepts(0, 0)});
    for (int32_t p = 1; p < kPartitions; ++p)
      request.topics[0].partitions.push_back({p, {accepts(0, 0)}});
    const ShareFetchResponse answer = a.ask(request);
    EXPECT_EQ(deliveries_in(answer).size(), 1u);
    EXPECT_EQ(answer.responses.at(0).partitions.size(), size_t{kPartitions});
    for (int32_t p = 0; p < kPartitions; ++p) EXPECT_EQ(w.lag(p), 1);
  });
}

TEST(QueuesOnShards, ARecordInAnyPartitionEndsTheWait) {
  QueueCluster w(three_shards());
  w.play([&] {
    QueueWorker a(w, "a", kPartitions);
    for (int32_t p = 0; p < kPartitions; ++p) {
      a.begin(a.next_fetch(500, 10_s));
      w.pause(100_ms);
      const Instant began = w.world.now();
      w.produce(1, p);
      EXPECT_EQ(deliveries_in(a.finish()), (std::vector<Delivery>{{p, 0, 1}}));
      EXPECT_LT(w.world.now() - began, 1_s);
    }
    const Instant began = w.world.now();
    EXPECT_EQ(a.take(500, 2_s), "");
    EXPECT_GE(w.world.now() - began, 1900_ms);
    w.pause(100_ms);
    for (BrokerShard* shard : w.cluster.node(0)->shards()) EXPECT_EQ(shard->jobs().count(), 0u);
  });
}

// Several queues wake the same worker, which takes one record and leaves the rest to the others.
TEST(QueuesOnShards, AsManyRecordsAsWaitingWorkersEndEveryWait) {
  QueueCluster w(three_shards());
  w.play([&] {
    std::deque<QueueWorker> workers;
    for (int32_t p = 0; p < kPartitions; ++p)
      workers.emplace_back(w, std::to_string(p), kPartitions);
    for (int round = 0; round < 10; ++round) {
      for (QueueWorker& worker : workers) worker.begin(worker.next_fetch(1, 10_s));
      w.pause(100_ms);
      ProduceRequest request = produce_request("t", 0, batch_of({"v"}));
      for (int32_t p = 1; p < kPartitions; ++p)
        request.topic_data[0].partition_data.push_back({p, batch_of({"v"}), {}});
      const Instant began = w.world.now();
      w.wire_to(0).ask(request, 8);
      for (QueueWorker& worker : workers) EXPECT_EQ(deliveries_in(worker.finish()).size(), 1u);
      EXPECT_LT(w.world.now() - began, 1_s);
    }
  });
}

TEST(QueuesOnShards, TheEndOfAConnectionReleasesOnEveryShard) {
  QueueCluster w(three_shards());
  w.play([&] {
    produce_everywhere(w, 1);
    QueueWorker a(w, "a", kPartitions);
    EXPECT_EQ(a.take(), "0:1 1/0:1 2/0:1 3/0:1 4/0:1 5/0:1");
    a.wire.socket().close();
    w.pause(500_ms);
    EXPECT_EQ(QueueWorker(w, "b", kPartitions).take(), "0:2 1/0:2 2/0:2 3/0:2 4/0:2 5/0:2");
  });
}

// Produce requests for one partition take the connection to that partition's shard.
TEST(QueuesOnShards, ASessionOutlivesAMoveOfItsConnectionAndEndsWithIt) {
  QueueCluster w(three_shards());
  w.create_topic("other", 3);
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    QueueWorker b(w, "b");
    EXPECT_EQ(a.take(), "0:1");
    for (int32_t p = 0; p < 3; ++p)
      for (int i = 0; i < 20; ++i) a.wire.produce("other", batch_of({"v"}), -1, 8, p);
    EXPECT_EQ(a.take(), "");
    EXPECT_EQ(b.take(), "");
    a.wire.socket().close();
    EXPECT_EQ(b.take(500, 1_s), "0:2");
  });
}

// The session was opened on another connection, so its end releases nothing.
TEST(QueuesOnShards, RecordsThatWereAcquiredForAClosedConnectionAreReleased) {
  for (const int32_t partitions : {1, kPartitions}) {
    QueueSetup setup = three_shards();
    setup.knobs.disk.sync = {50_ms, {}};
    QueueCluster w(setup);
    w.play([&] {
      QueueWorker a(w, "a", partitions);
      EXPECT_EQ(a.take(), "");
      produce_everywhere(w, 1);
      QueueWorker same(w, "a", partitions);
      same.epoch = a.epoch;
      same.begin(same.next_fetch(500));
      w.pause(20_ms);
      same.wire.socket().close();
      w.pause(1_s);
      QueueWorker b(w, "b", partitions);
      const std::vector<Delivery> got = deliveries_in(b.ask(b.next_fetch(500)));
      EXPECT_EQ(got.size(), static_cast<size_t>(partitions));
      for (const Delivery& delivery : got) EXPECT_EQ(delivery.count, 2);
    });
  }
}

// Each of these small requests takes megabytes. A shard has the memory for two or three of them.
TEST(QueuesOnShards, WaitingFetchesOfALargeSessionStayWithinTheMemory) {
  QueueSetup setup{.brokers = 1};
  setup.config.server.memory = 32_MiB;
  QueueCluster w(setup);
  w.play([&] {
    std::deque<QueueWorker> others;
    for (int i = 0; i < 12; ++i) {
      QueueWorker& same = others.emplace_back(w, "a", ShareSessions::kPartitionsMax);
      const auto opened = same.ask(same.next_fetch(1));
      ASSERT_EQ(opened.responses.size(), 1u);
      EXPECT_EQ(opened.responses[0].partitions.size(), ShareSessions::kPartitionsMax);
      same.begin(same.next_fetch(1, 100_s));
      w.pause(100_ms);
    }
    int waiting = 0;
    for (QueueWorker& same : others) waiting += same.wire.receive(2_s) ? 0 : 1;
    EXPECT_GE(waiting, 1);
    EXPECT_LE(waiting, 6);
  });
}

TEST(QueuesOnShards, ALargeSessionFetchesInOneRequestAtATime) {
  constexpr size_t kLarge = ShareSessions::kOwnPartitions + 1;
  QueueCluster w({.brokers = 1});
  w.play([&] {
    // Each partition that does not exist has an error in the response.
    const auto listed = [](const auto& got) { return got.responses.at(0).partitions.size(); };
    w.produce(1);
    QueueWorker first(w, "a", kLarge);
    EXPECT_EQ(listed(first.ask(first.next_fetch(1))), kLarge);
    first.begin(first.next_fetch(1, 5_s));
    w.pause(100_ms);
    QueueWorker second(w, "a");
    second.epoch = 2;
    EXPECT_EQ(listed(second.ask(second.next_fetch(1, {}, {accepts(0, 0)}))), 1u);
    EXPECT_EQ(w.lag(), 0);
    EXPECT_EQ(listed(first.finish()), kLarge - 1);
    EXPECT_EQ(listed(second.ask(second.next_fetch(1))), kLarge - 1);
  });
}

}  // namespace queue_shards
}  // namespace taffrail::test
