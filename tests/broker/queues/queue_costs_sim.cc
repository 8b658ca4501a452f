// Goal: a fetch with acknowledgements takes one commit, on any number of shards. A record reaches
// an idle worker after two commits, and a rejected record is finished after three.
// Method: syncs take long and all else next to nothing. The time that passes then counts them.
#include "broker/support/queue_world.h"

namespace taffrail::test {
namespace queue_costs {

using namespace protocol;

constexpr Duration kSync = 20_ms;

QueueSetup slow_syncs(uint32_t brokers, int32_t partitions) {
  QueueSetup setup{.brokers = brokers, .partitions = partitions};
  setup.knobs.net.latency = {100_us, {}};
  setup.knobs.disk.sync = {kSync, {}};
  setup.config.storage = {};
  setup.config.shards = 3;
  return setup;
}

int64_t syncs_during(QueueCluster& w, const std::function<void()>& work) {
  // An idle write-ahead log syncs a closing mark after one second, which the work must not meet.
  w.pause(3_s);
  const Instant began = w.world.now();
  work();
  return (w.world.now() - began).ns / kSync.ns;
}

TEST(CostsOfQueues, AFetchWithAcknowledgementsTakesOneCommit) {
  QueueCluster w(slow_syncs(3, 1));
  w.play([&] {
    w.produce(20);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(10), "0-9:1");
    const auto fetch = [&] {
      EXPECT_EQ(text_of(deliveries_in(a.ask(a.next_fetch(10, 1_s, {accepts(0, 9)})))), "10-19:1");
    };
    EXPECT_EQ(syncs_during(w, fetch), 1);
  });
}

TEST(CostsOfQueues, TheNumberOfShardsAddsNoCommit) {
  // Each shard has one partition. The simulator runs fibers in any order, so a second partition
  // could miss the sync of the first.
  constexpr int32_t kPartitions = 3;
  QueueCluster w(slow_syncs(1, kPartitions));
  w.play([&] {
    QueueWorker a(w, "a", kPartitions);
    for (int64_t offset = 0; offset < 4; ++offset) {
      for (int32_t p = 0; p < kPartitions; ++p) w.produce(1, p);
      ShareFetchRequest request = a.next_fetch(500, 1_s);
      if (offset > 0) request.topics.push_back({w.id});
      for (int32_t p = 0; p < kPartitions && offset > 0; ++p)
        request.topics[0].partitions.push_back({p, {accepts(offset - 1, offset - 1)}});
      const auto fetch = [&] { EXPECT_EQ(deliveries_in(a.ask(request)).size(), 3u); };
      EXPECT_EQ(syncs_during(w, fetch), 1);
    }
  });
}

TEST(CostsOfQueues, AProducedRecordReachesAnIdleWorkerAfterTwoCommits) {
  QueueCluster w(slow_syncs(3, 1));
  w.play([&] {
    QueueWorker a(w, "a");
    a.begin(a.next_fetch(500, 10_s));
    const auto deliver = [&] {
      w.produce(1);
      EXPECT_EQ(text_of(deliveries_in(a.finish())), "0:1");
    };
    EXPECT_EQ(syncs_during(w, deliver), 2);
  });
}

TEST(CostsOfQueues, AFetchAndASeparateAcknowledgementTakeTwoCommits) {
  QueueCluster w(slow_syncs(3, 1));
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    const auto work = [&] {
      EXPECT_EQ(a.take(), "0:1");
      EXPECT_EQ(a.acknowledge({accepts(0, 0)}), ErrorCode::kNone);
    };
    EXPECT_EQ(syncs_during(w, work), 2);
    EXPECT_EQ(syncs_during(w, [&] { EXPECT_EQ(a.take(), ""); }), 0);
  });
}

TEST(CostsOfQueues, ADeadLetterTakesThreeCommits) {
  QueueCluster w(slow_syncs(3, 1));
  w.create_topic("dlq.t", 1, 3, {{"errors.deadletterqueue.group.enable", "true"}});
  w.play([&] {
    w.configure({{"errors.deadletterqueue.topic.name", "dlq.t"}});
    w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    // The entries that the leader applies are the rejection, and the end of the record.
    const Partition& source = *w.replica(w.leader(), "t");
    const auto reject = [&] {
      EXPECT_EQ(a.acknowledge({rejects(0, 0)}), ErrorCode::kNone);
      w.pause(1_ms);
      const EntryId rejected = source.applied();
      for (int ms = 0; ms < 5000 && source.applied() == rejected; ++ms) w.pause(1_ms);
    };
    EXPECT_EQ(syncs_during(w, reject), 3);
    EXPECT_EQ(w.lag(), 0);
  });
}

}  // namespace queue_costs
}  // namespace taffrail::test
