// Goal: large transfers between brokers break no link, depose no leader and delay no commit.
// Method: three simulated brokers on links of 25 MB/s, of which one falls behind.
#include <gtest/gtest.h>

#include "net/peers.h"
#include "partition/support/partition_world.h"

namespace taffrail::test {
namespace {

constexpr uint32_t kBehind = 2;

sim::Knobs slow_links() {
  sim::Knobs knobs;
  knobs.net.bytes_per_second = 25'000'000;
  knobs.net.segment_bytes = 256 << 10;
  knobs.net.window_bytes = 1 << 20;
  return knobs;
}

// Broker 0 leads all partitions of the topic.
struct SlowCluster {
  SlowCluster(int32_t partitions, uint32_t shards)
      : world(1, slow_links()),
        cluster((world.trace().keep_time_line(true), world),
                {.brokers = 3, .clients = 0, .config = config(), .shards = {shards}}) {
    EXPECT_TRUE(cluster.await_serving(30_s));
    world.run_fiber(cluster.broker(0), [&](Task& task, Runtime& runtime) {
      NewTopic topic;
      topic.name = "t";
      for (int32_t p = 0; p < partitions; ++p)
        topic.assignments.push_back({p, {BrokerId(1), BrokerId(2), BrokerId(3)}});
      topic.configs = {{"max.message.bytes", "200000000"}};
      CreateTopicsCommand command;
      command.topics.push_back(topic);
      ClusterView& view = cluster.node(0)->context().controller();
      ASSERT_TRUE(view.submit(task, command, runtime.now() + 10_s).has_value());
      id = view.image().find_topic(std::string_view("t"))->id;
    });
    EXPECT_EQ(cluster.await_settled(60_s), std::nullopt);
    world.run_fiber(cluster.broker(0), [&](Task& task, Runtime& runtime) {
      for (int32_t p = 0; p < partitions; ++p)
        (void)cluster.node(0)->context().hand_over(task, {id, p}, replica(0, p)->group()->leader(),
                                                   BrokerId(1), Urgency::kOrdered,
                                                   runtime.now() + 5_s);
    });
    EXPECT_EQ(cluster.await_settled(60_s), std::nullopt);
    for (int32_t p = 0; p < partitions; ++p) EXPECT_TRUE(replica(0, p)->is_leader()) << p;
  }
  static NodeConfig config() {
    NodeConfig c;
    c.storage.memory = 2_MiB;
    c.slow_disk_after = 60_s;
    c.pack_small_topics = false;
    return c;
  }
  Partition* replica(uint32_t broker, int32_t partition) {
    return cluster.serving(broker) ? cluster.node(broker)->find_partition({id, partition})
                                   : nullptr;
  }
  // Returns how long the acknowledgement took.
  Duration write(int32_t partition, const Slice& batch) {
    const Instant begun = world.now();
    Partition* leader = replica(0, partition);
    Runtime& runtime = world.runtime(cluster.broker(0),
                                     shard_of({id, partition}, {cluster.shards_of(0), 1}).value);
    Scope scope;
    world.run_fiber(cluster.broker(0), [&](Task&, Runtime& first) {
      first.post(runtime.shard(), [&] {
        runtime.spawn(scope, "write", [&](Task& task) {
          const auto appended = leader->append(Slice(batch.view()), Acks::kAll, true);
          const std::optional<Fault> fault =
              appended
                  ? leader->wait_acknowledged(task, *appended, Acks::kAll, runtime.now() + 30_s)
                  : appended.error();
          EXPECT_FALSE(fault.has_value()) << static_cast<int>(fault->what) << fault->message;
          ++written;
        });
      });
    });
    const size_t wanted = ++asked;
    EXPECT_TRUE(world.run_until([&] { return written == wanted && scope.empty(); }, 60_s));
    return world.now() - begun;
  }
  size_t logged(std::string_view text) {
    return static_cast<size_t>(std::ranges::count_if(world.trace().time_line(), [&](const auto& m) {
      return m.text.find(text) != std::string::npos;
    }));
  }
  bool caught_up(int32_t partitions) {
    for (int32_t p = 0; p < partitions; ++p)
      if (replica(kBehind, p) == nullptr ||
          replica(kBehind, p)->log().next_offset() != replica(0, p)->log().next_offset())
        return false;
    return true;
  }

  sim::World world;
  sim::SimCluster cluster;
  TopicId id;
  size_t asked = 0;
  size_t written = 0;
};

void expect_quiet_catch_up(uint32_t shards) {
  constexpr int32_t kPartitions = 12;
  SlowCluster c(kPartitions, shards);
  c.world.kill(c.cluster.broker(kBehind));
  const Slice batch = timed_batch(-1, 1'000'000);
  for (int32_t i = 0; i < 8 * kPartitions; ++i) c.write(i % kPartitions, batch);
  const size_t broken = c.logged("broke:");
  c.world.restart(c.cluster.broker(kBehind));
  ASSERT_TRUE(c.world.run_until([&] { return c.cluster.serving(kBehind); }, 30_s));
  c.world.run_for(500_ms);
  ASSERT_FALSE(c.caught_up(kPartitions));
  c.write(0, timed_batch(-1));
  const Instant heard = c.world.now();
  bool silent = false;
  EXPECT_TRUE(c.world.run_until(
      [&] {
        silent = silent || c.replica(kBehind, 0) == nullptr ||
                 c.cluster.node(kBehind)->find_group({c.id, 0})->leader() != BrokerId(1);
        return c.caught_up(kPartitions);
      },
      30_s));
  EXPECT_FALSE(silent) << "heartbeats waited behind the entries";
  EXPECT_LT((c.world.now() - heard).ms(), 4500) << "96 MB take 3.9 s if none is sent twice";
  EXPECT_EQ(c.logged("broke:"), broken);
}

TEST(CatchUp, BreaksNoLink) { expect_quiet_catch_up(1); }

TEST(CatchUp, BreaksNoLinkFromSeveralShards) { expect_quiet_catch_up(4); }

TEST(CatchUp, ItsReadsDelayNoCommit) {
  SlowCluster c(9, 1);
  c.world.kill(c.cluster.broker(kBehind));
  const Slice batch = timed_batch(-1, 1'000'000);
  for (int32_t i = 0; i < 64; ++i) c.write(1 + i % 8, batch);
  c.world.run_for(5_s);
  c.world.disk(c.cluster.broker(0)).slow_down(4000, c.world.now() + 60_s);
  c.world.restart(c.cluster.broker(kBehind));
  ASSERT_TRUE(c.world.run_until([&] { return c.cluster.serving(kBehind); }, 30_s));
  // A probe that came before the replica was open is repeated within this time.
  c.world.run_for(1500_ms);
  for (int64_t offset = 1; offset <= 5; ++offset) {
    const Instant begun = c.world.now();
    c.world.run_fiber(c.cluster.broker(0), [&](Task&, Runtime&) {
      EXPECT_TRUE(c.replica(0, 0)->append(timed_batch(-1), Acks::kAll, true).has_value());
    });
    ASSERT_TRUE(c.world.run_until(
        [&] { return c.replica(kBehind, 0)->log().next_offset() == Offset(offset); }, 30_s));
    EXPECT_LT((c.world.now() - begun).ms(), 100);
  }
  EXPECT_FALSE(c.caught_up(9));
}

TEST(CatchUp, AnEntryOfTheLargestSizeDeposesNobody) {
  SlowCluster c(1, 1);
  const Term term = c.replica(0, 0)->epoch();
  c.write(0, timed_batch(-1, PartitionOptions().uncommitted_max - 200));
  EXPECT_TRUE(c.world.run_until([&] { return c.caught_up(1); }, 2_s));
  EXPECT_LT(c.write(0, timed_batch(-1)).ms(), 1000) << "the large entry is not sent again";
  EXPECT_EQ(c.replica(0, 0)->epoch(), term);
  EXPECT_EQ(c.logged("broke:"), 0u);
}

// Snapshots and repairs are answers to calls. These need 3.2 s together, the calls allow 1 s.
TEST(CatchUp, LargeAnswersArriveHoweverLongTheyTake) {
  constexpr int kCalls = 8;
  sim::World world(1, slow_links());
  const Slice state(std::string(10'000'000, 's'));
  const sim::NodeId machines[] = {world.add_node(), world.add_node()};
  std::unique_ptr<Peers> peers[2];
  for (int32_t i = 0; i < 2; ++i) {
    world.start(machines[i]);
    world.run_fiber(machines[i], [&](Task& task, Runtime& runtime) {
      peers[i] = std::make_unique<Peers>(runtime, PeerOptions{});
      peers[i]->serve("snapshot", [&](Task&, const PeerIdentity&, Slice) -> Result<Chain> {
        return Chain{state};
      });
      const PeerIdentity self{{1, 1}, {BrokerId(i), {1, 1}}};
      EXPECT_TRUE(peers[i]->start(task, {world.name(machines[i]), 9093}, self).has_value());
      if (i == 1) peers[i]->set_address(BrokerId(0), {world.name(machines[0]), 9093});
    });
  }
  EXPECT_TRUE(world.run_until([&] { return peers[1]->connected(BrokerId(0)); }, 1_s));
  int whole = 0;
  for (int i = 0; i < kCalls; ++i)
    world.spawn(machines[1], "call", [&](Task& task, Runtime& runtime) {
      const auto answer = peers[1]->call(task, BrokerId(0), "snapshot", {}, runtime.now() + 1_s);
      whole += answer && std::ranges::equal(answer->view(), state.view());
    });
  world.run_for(5_s);
  EXPECT_EQ(whole, kCalls);
  for (int32_t i = 0; i < 2; ++i)
    world.run_fiber(machines[i], [&](Task& task, Runtime&) { peers[i]->stop(task); });
}

}  // namespace
}  // namespace taffrail::test
