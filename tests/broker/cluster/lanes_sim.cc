// Goal: every shard replicates over its own lanes, so shard 0 does no more work than the others,
// and a lane that fails delays only the partitions of its shard. Method: three simulated brokers,
// with a writer for each partition; the simulator counts the work and breaks single connections.
#include <gtest/gtest.h>

#include <ranges>

#include "broker/support/broker_world.h"
#include "crypto/tls_context.h"
#include "node/shard/shard.h"
#include "security/credentials.h"

namespace taffrail::test {
namespace {

class Lanes : public testing::Test {
 protected:
  static constexpr uint32_t kShards = 4;
  static constexpr int32_t kPartitions = 12;
  /// Three brokers, each with three shards that dial two others.
  static constexpr uint64_t kAllLanes = 18;
  /// Far more than a write takes, and less than any timeout.
  static constexpr Duration kUndisturbed = 50_ms;

  struct Writer {
    uint64_t acknowledged = 0;
    uint64_t failed = 0;
    Duration longest{};
  };
  struct Load {
    Slice batch = batch_of({std::string(100, 'v')});
    Duration pause = 10_ms;
  };
  /// The work of shard 0 in per cent of the mean of all shards.
  struct Share {
    uint64_t turns = 0;
    uint64_t calls = 0;
    uint64_t bytes = 0;
  };

  static NodeConfig config() {
    NodeConfig made;
    made.shards = kShards;
    return made;
  }
  void start(const NodeConfig& with = config()) { brokers_.emplace(1, 3, with); }
  sim::World& world() { return brokers_->world; }
  sim::SimCluster& cluster() { return brokers_->cluster; }
  sim::SimNet::Dialler dialler(uint32_t from, uint32_t shard, uint32_t to) {
    return {cluster().broker(from).value, shard, cluster().broker(to).value};
  }
  void reset(const sim::SimNet::Dialler& which) {
    EXPECT_GT(world().net().reset_connections(which, world().stream(sim::StreamKind::kFault)), 0u);
  }
  void restart(uint32_t broker) {
    world().restart(cluster().broker(broker));
    ASSERT_TRUE(cluster().await_serving(30_s));
    // Some follower is always one entry behind while the writers go on.
    const Duration pause = std::exchange(load_.pause, 500_ms);
    ASSERT_EQ(cluster().await_settled(30_s), std::nullopt);
    world().run_for(load_.pause);
    load_.pause = pause;
  }

  void create_topic(const char* min_in_sync = "2") {
    topic_ =
        brokers_->create_topic("orders", kPartitions, 3, {{"min.insync.replicas", min_in_sync}});
  }
  // Each writer keeps its connection, so a change of leaders shows as failed writes.
  void start_writers() {
    for (int32_t p = 0; p < kPartitions; ++p) {
      const Endpoint at = cluster().bootstrap().bootstrap[brokers_->leader_of("orders", p)];
      world().spawn(cluster().client(0), "writer", [=, this](Task& task, Runtime& runtime) {
        Wire wire(task, runtime, runtime.net().connect(task, at, Instant::never()).value());
        while (runtime.sleep_for(task, load_.pause)) {
          const Instant began = runtime.now();
          auto request = produce_request("orders", p, load_.batch);
          request.timeout_ms = 15'000;
          const auto answer = wire.try_ask(request, 8);
          if (!answer) return;
          Writer& writer = writers_[p];
          const auto error = answer->responses.at(0).partition_responses.at(0).error_code;
          ++(error == protocol::ErrorCode::kNone ? writer.acknowledged : writer.failed);
          writer.longest = std::max(writer.longest, runtime.now() - began);
        }
      });
    }
    world().run_for(1_s);
    writers_.clear();
  }
  // No write has failed, and only the partitions of `shard` may have waited, for up to `most`.
  void expect_delay_only_on(uint32_t shard, Duration most) {
    for (int32_t p = 0; p < kPartitions; ++p) {
      const bool is_struck = shard_of({topic_, p}, kShards) == ShardId(shard);
      EXPECT_GT(writers_[p].acknowledged, 50u) << p;
      EXPECT_EQ(writers_[p].failed, 0u) << p;
      EXPECT_LE(writers_[p].longest.ms(), (is_struck ? most : kUndisturbed).ms()) << p;
    }
  }
  Duration longest_wait() const {
    Duration longest{};
    for (const auto& [p, writer] : writers_) longest = std::max(longest, writer.longest);
    return longest;
  }

  LaneCounts lanes() {
    LaneCounts all;
    for (uint32_t i = 0; i < 3; ++i)
      for (const BrokerShard* shard : cluster().node(i)->shards()) {
        all.up += shard->channel().lanes().up;
        all.down += shard->channel().lanes().down;
        all.breaks += shard->channel().lanes().breaks;
        all.sent_bytes += shard->channel().lanes().sent_bytes;
      }
    return all;
  }

  // The measures of work are the turns of a shard's loop (a fiber runs, or a message of another
  // shard is handled), its calls to read and write sockets, and the bytes of those calls.
  Share measure_shard_0() {
    const auto count = [&] {
      std::vector<Share> shards(kShards);
      for (uint32_t i = 0; i < 3; ++i)
        for (uint32_t s = 0; s < kShards; ++s) {
          const sim::ShardTraffic traffic = world().net().traffic(cluster().broker(i).value, s);
          shards[s].turns += world().turns(cluster().broker(i)).at(s);
          shards[s].calls += traffic.calls;
          shards[s].bytes += traffic.bytes;
        }
      return shards;
    };
    create_topic();
    start_writers();
    load_ = {batch_of({std::string(16_KiB, 'v')}), 10_ms};
    const std::vector<Share> before = count();
    world().run_for(1_s);
    const std::vector<Share> after = count();
    load_ = {.pause = 50_ms};
    expect_delay_only_on(0, kUndisturbed);
    const auto share_of = [&](uint64_t Share::* measure) {
      uint64_t all = 0;
      for (uint32_t s = 0; s < kShards; ++s) all += after[s].*measure - before[s].*measure;
      return (100 * kShards * (after[0].*measure - before[0].*measure) + all / 2) / all;
    };
    const Share share{share_of(&Share::turns), share_of(&Share::calls), share_of(&Share::bytes)};
    RecordProperty("shard_0_per_cent", fmt::format("turns {}, calls {}, bytes {}", share.turns,
                                                   share.calls, share.bytes));
    return share;
  }

  void set_secrets(std::string_view letters) {
    std::vector<std::string> secrets;
    for (const char letter : letters) secrets.emplace_back(32, letter);
    for (uint32_t i = 0; i < 3; ++i)
      world().run_fiber(cluster().broker(i), [&](Task&, Runtime& runtime) {
        auto credentials = std::make_shared<security::Credentials>();
        credentials->internal = crypto::make_secret_context(runtime.entropy(), secrets).value();
        cluster().node(i)->set_credentials(std::move(credentials));
      });
    world().run_for(2_s);
  }

  Load load_;
  std::map<int32_t, Writer> writers_;
  TopicId topic_;
  std::optional<BrokerWorld> brokers_;
};

TEST_F(Lanes, Shard0DoesNoMoreWorkThanTheOthers) {
  start();
  const Share share = measure_shard_0();
  EXPECT_EQ(lanes().up, kAllLanes);
  EXPECT_LE(share.turns, 105u);
  EXPECT_LE(share.calls, 105u);
  EXPECT_LE(share.bytes, 105u);
}

TEST_F(Lanes, Shard0CarriesAllReplicationWhileNoLaneCanConnect) {
  start();
  for (uint32_t from = 0; from < 3; ++from)
    for (uint32_t to = 0; to < 3; ++to)
      for (uint32_t shard = 1; shard < kShards; ++shard)
        world().net().reject(dialler(from, shard, to));
  const Share share = measure_shard_0();
  EXPECT_EQ(lanes().down, kAllLanes);
  EXPECT_GT(share.turns, 130u);
  EXPECT_GT(share.bytes, 300u);
  world().run_for(6_s);
  EXPECT_EQ(brokers_->log_lines("cannot connect").size(), kAllLanes) << "each is logged once";

  world().net().heal();
  world().run_for(10_s);
  EXPECT_EQ(lanes().up, kAllLanes);
  expect_delay_only_on(0, kUndisturbed);
}

TEST_F(Lanes, AreDialledOnlyByShardsThatShareAPartition) {
  start();
  world().run_for(2_s);
  EXPECT_EQ(lanes().up + lanes().down, 0u);
}

TEST_F(Lanes, ThatPassTheMetadataStillElectThePreferredLeadersAtOnce) {
  start();
  create_topic();
  world().run_for(1_s);
  ASSERT_EQ(lanes().up, kAllLanes);
  for (int round = 0; round < 5; ++round) {
    const Instant began = world().now();
    const std::string name = fmt::format("later-{}", round);
    const TopicId topic = brokers_->create_topic(name, kPartitions, 3);
    EXPECT_LT((world().now() - began).ms(), config().raft.election_min.ms());
    const ClusterImage& image = cluster().node(0)->context().controller().image();
    for (int32_t p = 0; p < kPartitions; ++p)
      EXPECT_EQ(static_cast<int32_t>(brokers_->leader_of(name, p)) + 1,
                image.find_partition({topic, p})->replicas.front().node.value);
  }
}

TEST_F(Lanes, AResetDelaysOnlyThePartitionsOfItsShard) {
  start();
  create_topic("3");
  start_writers();
  for (uint64_t round = 1; round <= 4; ++round) {
    // The stall makes sure that the reset loses messages.
    world().net().hold(dialler(0, 2, 1));
    world().run_for(100_ms);
    reset(dialler(0, 2, 1));
    world().net().release(dialler(0, 2, 1));
    world().run_for(2_s);
    EXPECT_EQ(lanes().breaks, round);
    EXPECT_EQ(lanes().up, kAllLanes);
  }
  // A leader repeats an entry after an election timeout if the follower's reply was lost.
  expect_delay_only_on(2, config().raft.election_max + 200_ms);
  EXPECT_GT(longest_wait(), kUndisturbed);
  EXPECT_TRUE(brokers_->log_lines("link to node 2 at n2:9093 broke").empty());
}

TEST_F(Lanes, ABlackHoleDelaysNoPartitionThatCanSpareAReplica) {
  start();
  create_topic();
  start_writers();
  ASSERT_EQ(world().net().black_hole(dialler(0, 2, 1)), 1u);
  world().run_for(9_s);
  EXPECT_EQ(lanes().breaks, 1u);
  EXPECT_EQ(lanes().up, kAllLanes);
  expect_delay_only_on(2, kUndisturbed);
}

TEST_F(Lanes, ABlackHoleDelaysTheOtherPartitionsOfItsShardUntilItIsNoticed) {
  start();
  create_topic("3");
  start_writers();
  ASSERT_EQ(world().net().black_hole(dialler(0, 2, 1)), 1u);
  world().run_for(10_s);
  expect_delay_only_on(2, 9_s);
  EXPECT_GT(longest_wait(), 2_s);
}

TEST_F(Lanes, OutliveABlackHoleOfTheirLinkUntilItIsNoticed) {
  start();
  create_topic();
  start_writers();
  ASSERT_EQ(world().net().black_hole(dialler(0, 0, 1)), 1u);
  const uint64_t begun = world().noted(*NoteKind::find("lane.begin"));
  world().run_for(9_s);
  EXPECT_EQ(world().noted(*NoteKind::find("lane.begin")), begun + kShards - 1);
  EXPECT_EQ(lanes().up, kAllLanes);
  EXPECT_EQ(lanes().breaks, 0u);
  expect_delay_only_on(0, kUndisturbed);
}

TEST_F(Lanes, LateHeartbeatsOfAKilledBrokerDoNotDelayTheElections) {
  start();
  create_topic();
  start_writers();
  for (uint32_t to = 1; to < 3; ++to)
    for (uint32_t shard = 1; shard < kShards; ++shard) world().net().hold(dialler(0, shard, to));
  world().run_for(config().raft.heartbeat * 2);
  world().kill(cluster().broker(0));
  world().run_for(2_ms);
  world().net().heal();
  world().run_for(config().raft.election_min / 4 + 20_ms);
  for (int32_t p = 0; p < kPartitions; ++p)
    EXPECT_TRUE(cluster().leader_of({topic_, p}).has_value()) << p;
}

TEST_F(Lanes, ConnectBrokersThatDifferInShardsAndFollowTheirRestarts) {
  NodeConfig two_disks = config();
  two_disks.data_dirs = {"/a", "/b"};
  start(two_disks);
  create_topic("3");
  cluster().set_shards(1, 2);
  cluster().readdress(1);
  restart(1);
  cluster().set_shards(2, 3);
  restart(2);
  world().run_for(3_s);
  start_writers();
  const ByteCount before = lanes().sent_bytes;
  world().run_for(1_s);
  // Two followers have no lane between them unless they have exchanged votes.
  for (uint32_t i = 0; i < 3; ++i)
    for (const BrokerShard* shard : cluster().node(i)->shards() | std::views::drop(1))
      EXPECT_GE(shard->channel().lanes().up, 1u) << i;
  EXPECT_EQ(lanes().down, 0u);
  EXPECT_GT(lanes().sent_bytes, before + 100_KiB);
  expect_delay_only_on(0, kUndisturbed);
}

TEST_F(Lanes, BeginOnceTheLastBrokerIsUpgraded) {
  NodeConfig old = config();
  old.format_limit = 2;
  start(old);
  create_topic();
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_EQ(world().noted(*NoteKind::find("lane.begin")), 0u);
    cluster().set_format_limit(i, 3);
    restart(i);
    start_writers();
  }
  world().run_for(3_s);
  const ByteCount before = lanes().sent_bytes;
  world().run_for(1_s);
  EXPECT_GT(lanes().sent_bytes, before + 100_KiB);
  EXPECT_EQ(lanes().down, 0u);
}

TEST_F(Lanes, ProveTheSecretAndEndWhenItIsRemoved) {
  start();
  create_topic();
  set_secrets("ab");
  bool seen_plain = false;
  world().net().on_segment = [&](uint32_t from, uint32_t to, ByteView bytes) {
    if (from < 3 && to < 3 && as_text(bytes).contains("vvvvvvvv")) seen_plain = true;
  };
  start_writers();
  ASSERT_EQ(lanes().up, kAllLanes);

  // One lane is dialled with the second secret, while its link keeps the first.
  set_secrets("ba");
  reset(dialler(0, 2, 1));
  world().run_for(2_s);
  const uint64_t breaks = lanes().breaks;
  set_secrets("a");
  EXPECT_EQ(lanes().breaks, breaks + 1);
  EXPECT_EQ(lanes().up, kAllLanes);
  expect_delay_only_on(2, kUndisturbed);
  EXPECT_FALSE(seen_plain);
  world().net().on_segment = nullptr;
}

TEST_F(Lanes, DoNotHoldUpAStopWhateverTheirState) {
  start();
  create_topic();
  world().run_for(1_s);
  // One lane is a black hole, one hangs in its greeting, and one waits for its switch.
  world().net().black_hole(dialler(0, 1, 1));
  world().net().hold(dialler(0, 2, 1));
  reset(dialler(0, 2, 1));
  world().net().hold(dialler(2, 0, 0));
  reset(dialler(2, 3, 0));
  world().run_for(400_ms);
  bool stopped = false;
  cluster().stop(0, [&] {
    stopped = true;
    world().kill(cluster().broker(0));
  });
  EXPECT_TRUE(world().run_until([&] { return stopped; }, 6_s));
}

TEST(LeadersOfATopic, AreSpreadOverTheShardsOfEachBroker) {
  NodeConfig config = small_config();
  config.shards = 4;
  BrokerWorld brokers(1, 4, config);
  brokers.world.run_for(1_s);
  brokers.create_topic("orders", 16, 3);
  for (uint32_t i = 0; i < 4; ++i)
    for (const BrokerShard* shard : brokers.cluster.node(i)->shards())
      EXPECT_EQ(std::ranges::count_if(shard->partitions(), &Partition::is_leader), 1);
}

}  // namespace
}  // namespace taffrail::test
