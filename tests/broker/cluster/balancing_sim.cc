// Goal: a broker that joins gets its share by itself, within the throttles, and no accident on the
// way costs a copy or fills a disk. Method: simulated clusters, whose last broker starts late.
#include <gmock/gmock.h>

#include <algorithm>

#include "admin/health/health.h"
#include "broker/support/broker_world.h"
#include "client/admin/admin.h"
#include "client/admin/balance_admin.h"
#include "client/admin/cluster_admin.h"
#include "consensus/driver/driver.h"
#include "controller/balance/balancing.h"
#include "controller/controller.h"
#include "sim/kafka/watches/balance_watch.h"

namespace taffrail::test {
namespace {

using protocol::BalancingStatus;
using testing::HasSubstr;

struct AddedBroker : testing::Test {
  static constexpr uint32_t kNew = 3;

  void begin(int32_t partitions, int16_t replicas, ByteCount bytes_each, uint32_t shards = 2,
             const std::map<std::string, std::string>& configs = {}) {
    sim::ClusterOptions options{.brokers = 4, .seeds = 3, .config = config};
    options.config.shards = shards;
    options.config.replica_lag_max = 10_s;
    options.adjust = [](uint32_t, NodeConfig& each) { each.balances = true; };
    cluster.emplace(world, options);
    watch.emplace(*cluster);
    world.kill(cluster->broker(kNew));
    world.run_for(3_s);
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      topic = client::Admin(view)
                  .create_topic(task, {"t", partitions, replicas, configs}, deadline)
                  .value()
                  .id;
    });
    for (int32_t p = 0; p < partitions; ++p) produce(p, bytes_each);
  }
  void TearDown() override {
    EXPECT_FALSE(watch->check_now().has_value()) << watch->check_now()->text;
    EXPECT_FALSE(world.failure().has_value());
  }

  void run(const std::function<void(Task&, client::Cluster&, Instant)>& body) {
    EXPECT_TRUE(world.run_fiber(
        cluster->client(0),
        [&](Task& task, Runtime& runtime) {
          client::Cluster view(runtime, cluster->bootstrap());
          body(task, view, runtime.now() + 20_s);
          view.close(task);
        },
        60_s));
  }
  void produce(int32_t partition, ByteCount bytes) {
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      for (ByteCount done = 0; done < bytes; done += 10'000) {
        BatchBuilder builder;
        builder.add(view.runtime().wall_now().ms, std::to_string(next_key++),
                    std::string(10'000, 'x'));
        const BrokerId leader = view.leader(task, {"t", partition}, deadline).value().broker;
        (void)view.connect(task, leader, deadline)
            .value()
            ->call(task, produce_request("t", partition, builder.finish()), deadline, 12);
      }
    });
  }
  void set(std::optional<BrokerId> broker, const std::string& key,
           std::optional<std::string> value) {
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      EXPECT_TRUE(client::ClusterAdmin(view).alter_configs(task, broker, {{key, value}}, deadline));
    });
  }
  BalancingStatus status() {
    BalancingStatus said;
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      said = client::BalanceAdmin(view).describe(task, deadline).value();
    });
    return said;
  }
  const ClusterImage& image() { return cluster->newest_controller()->image(); }
  bool is_moving() {
    const MovesInProgress moves = moves_in_progress(image());
    return !moves.of_balancer.empty() || !moves.other.empty();
  }
  [[nodiscard]] bool run_until(const std::function<bool()>& done, Duration limit) {
    const Instant end = world.now() + limit;
    while (!done() && world.now() < end && !watch->check_now()) world.run_for(20_ms);
    return done();
  }
  void join() {
    world.restart(cluster->broker(kNew));
    ASSERT_TRUE(run_until([&] { return cluster->serving(kNew); }, 10_s));
  }
  void join_and_await_moves() {
    join();
    ASSERT_TRUE(run_until([&] { return is_moving(); }, 4_s));
  }
  /// A running move that copies a replica to the new broker.
  RunningMove copying_move() {
    std::vector<RunningMove> moves = moves_in_progress(image()).of_balancer;
    std::erase_if(moves, [](const RunningMove& m) { return added_brokers(m.from, m.to).empty(); });
    return moves.at(0);
  }
  static uint32_t index_of(BrokerId id) { return static_cast<uint32_t>(id.value) - 1; }
  /// Records soon lie only in segments, and the scrub soon finds their damage. Call before begin().
  void scrub_often() {
    config.housekeeping_interval = config.scrub_round = 2_s;
    config.storage.memory = config.storage.flush_bytes = 4_KiB;
    config.storage.wal_segments_kept = 1;
    config.storage.wal_segment_bytes = 64_KiB;
  }
  /// Damages four pages of each of the broker's segments of the topic.
  void damage(uint32_t i, size_t first_page) {
    for (const auto& [path, file] : world.disk(cluster->broker(i)).image().files()) {
      if (!path.ends_with(".log") || path.contains("__cluster_metadata")) continue;
      const auto pages = sim::DiskImage::pages_at_rest(*file);
      for (size_t page = first_page; page < std::min(first_page + 4, pages.size()); ++page)
        sim::DiskImage::rot(*file, pages[page], 3, world.stream(sim::StreamKind::kTest));
    }
  }
  bool is_damaged(uint32_t i, const PartitionKey& key) {
    const RaftGroup* group = cluster->replica(i, key);
    return group != nullptr && !group->log().holes().empty();
  }
  size_t replicas_on(uint32_t i) { return cluster->node(i)->partitions().size(); }
  int64_t leaders_on(uint32_t i) {
    return std::ranges::count_if(cluster->node(i)->partitions(), &Partition::is_leader);
  }
  /// How long the moves in progress take, in ms.
  int64_t time_of_moves() {
    const Instant began = world.now();
    EXPECT_TRUE(run_until([&] { return !is_moving(); }, 100_s));
    return (world.now() - began).ms();
  }
  /// As kafka-reassign-partitions --throttle does it, for all partitions of a topic of one replica.
  void reassign_to_new_broker(const std::string& side, int64_t rate) {
    set(std::nullopt, "taffrail.balance", "false");
    join();
    for (int32_t id = 1; id <= 4; ++id)
      set(BrokerId(id), side + ".replication.throttled.rate", std::to_string(rate));
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      for (int32_t p = 0; p < std::ssize(image().find_topic(topic)->partitions); ++p)
        EXPECT_TRUE(client::Admin(view).move_partition(task, {"t", p}, {{BrokerId(4)}}, deadline));
    });
  }

  NodeConfig config = small_config();
  sim::World world{1, {}};
  std::optional<sim::SimCluster> cluster;
  std::optional<sim::BalanceWatch> watch;
  TopicId topic;
  int next_key = 0;
};

TEST_F(AddedBroker, GetsItsReplicasAndLeadersWithinSecondsByTheFewestCopies) {
  begin(48, 3, 10'000);
  // The first elections do not always choose the preferred replicas.
  ASSERT_TRUE(run_until([&] { return leaders_on(0) == 16 && leaders_on(1) == 16; }, 310_s));
  world.run_for(2_s);
  join();
  ASSERT_TRUE(run_until([&] { return replicas_on(kNew) == 36 && leaders_on(kNew) == 12; }, 7_s));
  world.run_for(2_s);
  for (uint32_t i = 0; i < 4; ++i) {
    EXPECT_EQ(replicas_on(i), 36u);
    EXPECT_EQ(leaders_on(i), 12);
  }
  EXPECT_EQ(status().state, "balanced");
  EXPECT_EQ(watch->reached["replicas balanced"], 36u);
  const LogIndex applied = cluster->newest_controller()->applied();
  world.run_for(70_s);
  EXPECT_EQ(cluster->newest_controller()->applied(), applied);
}

TEST_F(AddedBroker, CausesNoProblemOfHealthWhileItIsFilled) {
  begin(192, 3, 0);
  join_and_await_moves();
  int checks = 0;
  for (; is_moving() || replicas_on(kNew) < 144; ++checks) {
    ASSERT_LT(checks, 200);
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      const admin::Health health = admin::check_health(task, view, deadline).value();
      for (const admin::Finding& finding : health.findings.all)
        EXPECT_NE(finding.what, "not all in sync") << finding.where << ": " << finding.why;
    });
  }
  EXPECT_GT(checks, 1);
}

TEST_F(AddedBroker, ReceivesAtTheRateOfTheWholeBrokerWhateverItsShards) {
  begin(4, 3, 300'000, 4);
  set(std::nullopt, "follower.replication.throttled.rate", "100000");
  join_and_await_moves();
  world.run_for(3_s);
  const BalancingStatus half = status();
  EXPECT_EQ(half.state, "balancing");
  EXPECT_NEAR(static_cast<double>(half.remaining_bytes), 600'000, 100'000);
  EXPECT_NEAR(static_cast<double>(time_of_moves()), 6'000, 1'200);
}

TEST_F(AddedBroker, IsFilledAlthoughThePartitionsGrowFasterThanTheThrottle) {
  begin(2, 3, 50'000);
  set(std::nullopt, "follower.replication.throttled.rate", "20000");
  join_and_await_moves();
  const PartitionKey moved = copying_move().key;
  for (int i = 0; i < 50 && is_moving(); ++i) {
    produce(moved.partition, 20'000);
    world.run_for(100_ms);
  }
  EXPECT_FALSE(is_moving());
}

TEST_F(AddedBroker, IsFilledByAReassignmentAtTheRateOfEachLeader) {
  begin(6, 1, 200'000, 2, {{"leader.replication.throttled.replicas", "*"}});
  reassign_to_new_broker("leader", 100'000);
  // Each leader sends for four seconds. It begins a second later if its first message arrives
  // before the new replica is open.
  EXPECT_NEAR(static_cast<double>(time_of_moves()), 4'700, 800);
}

TEST_F(AddedBroker, IsFilledWithoutBursts) {
  begin(1, 1, 2'000'000, 1, {{"follower.replication.throttled.replicas", "*"}});
  reassign_to_new_broker("follower", 1);
  world.run_for(2_s);
  set(BrokerId(4), "follower.replication.throttled.rate", "10000000");
  uint64_t most = 0;
  for (int i = 0; i < 200 && is_moving(); ++i) {
    const uint64_t before = world.net().stats().bytes;
    world.run_for(10_ms);
    most = std::max(most, world.net().stats().bytes - before);
  }
  EXPECT_FALSE(is_moving());
  EXPECT_GT(most, 100'000u);
  EXPECT_LT(most, 300'000u) << "two requests";
}

TEST_F(AddedBroker, IsFilledAtOnceWhenTheThrottleIsRemoved) {
  begin(2, 1, 200'000, 2, {{"follower.replication.throttled.replicas", "0:4"}});
  reassign_to_new_broker("follower", 1);
  world.run_for(10_s);
  EXPECT_EQ(moves_in_progress(image()).other, "t-0");
  EXPECT_FALSE(image().find_partition({topic, 1})->moving());
  set(BrokerId(4), "follower.replication.throttled.rate", std::nullopt);
  EXPECT_LT(time_of_moves(), 1'500);
}

TEST_F(AddedBroker, CopiesACompactedFileAtTheThrottledRate) {
  begin(1, 1, 1'500'000, 1,
        {{"follower.replication.throttled.replicas", "*"},
         {"cleanup.policy", "compact"},
         {"segment.ms", "1000"},
         {"min.cleanable.dirty.ratio", "0"}});
  const auto is_compacted = [&] {
    produce(0, 1);
    const RaftGroup* group = cluster->replica(cluster->leader_of({topic, 0}).value(), {topic, 0});
    return group->log().compacted() && group->log().prefix().index > LogIndex(150);
  };
  for (int i = 0; i < 20 && !is_compacted(); ++i) world.run_for(10_s);
  ASSERT_TRUE(is_compacted());
  reassign_to_new_broker("follower", 100'000);
  EXPECT_NEAR(static_cast<double>(time_of_moves()), 16'500, 2'500);
}

TEST_F(AddedBroker, ThatDiesDuringItsMovesIsGivenUpOnAndFilledAfterItsReturn) {
  begin(4, 3, 100'000);
  set(std::nullopt, "follower.replication.throttled.rate", "10000");
  join_and_await_moves();
  world.run_for(1_s);
  world.kill(cluster->broker(kNew));
  ASSERT_TRUE(run_until([&] { return !is_moving(); }, 15_s));
  for (uint32_t i = 0; i < kNew; ++i) EXPECT_EQ(replicas_on(i), 4u);
  EXPECT_EQ(status().reason, "broker 4 is away");
  set(std::nullopt, "follower.replication.throttled.rate", std::nullopt);
  join();
  EXPECT_TRUE(run_until([&] { return status().state == "balanced"; }, 10_s));
  EXPECT_EQ(replicas_on(kNew), 3u);
}

TEST_F(AddedBroker, ReplacesNoReplicaWhileAnotherOfThePartitionIsAway) {
  begin(2, 3, 30'000);
  set(std::nullopt, "follower.replication.throttled.rate", "10000");
  join_and_await_moves();
  const RunningMove move = copying_move();
  const BrokerId stays = move.to[0] == BrokerId(4) ? move.to[1] : move.to[0];
  const auto victim = index_of(stays);
  world.kill(cluster->broker(victim));
  EXPECT_FALSE(run_until([&] { return !image().find_partition(move.key)->moving(); }, 20_s));
  for (uint32_t i = 0; i < 4; ++i) EXPECT_TRUE(i == victim || cluster->replica(i, move.key));
  world.restart(cluster->broker(victim));
  EXPECT_TRUE(run_until([&] { return status().state == "balanced"; }, 15_s));
}

// The replica that leaves holds the only good copy of the first record, and is down for a while.
TEST_F(AddedBroker, ReplacesNoReplicaWhileThoseThatStayAreDamaged) {
  scrub_often();
  begin(2, 3, 600'000, 1);
  set(std::nullopt, "follower.replication.throttled.rate", "100000");
  join_and_await_moves();
  const RunningMove move = copying_move();
  const uint32_t leaving = index_of(added_brokers(move.to, move.from).at(0));
  world.run_for(4_s);
  set(std::nullopt, "follower.replication.throttled.rate", "0");
  world.kill(cluster->broker(leaving));
  for (const BrokerId id : move.to) damage(index_of(id), 1);
  for (const BrokerId id : move.to)
    ASSERT_TRUE(run_until([&] { return is_damaged(index_of(id), move.key); }, 6_s));
  set(std::nullopt, "follower.replication.throttled.rate", std::nullopt);
  world.run_for(8_s);
  ASSERT_EQ(cluster->replica(kNew, move.key)->log().last_index(),
            cluster->replica(cluster->leader_of(move.key).value(), move.key)->log().last_index());
  EXPECT_TRUE(image().find_partition(move.key)->moving());
  world.restart(cluster->broker(leaving));
  EXPECT_TRUE(run_until([&] { return status().state == "balanced"; }, 15_s));
  for (const BrokerId id : move.to) EXPECT_FALSE(is_damaged(index_of(id), move.key));
}

// No replica that leaves can help here, but the balancer leaves the decision to an operator.
TEST_F(AddedBroker, ReplacesNoReplicaWhileAllAreDamaged) {
  scrub_often();
  begin(2, 3, 600'000, 1);
  set(std::nullopt, "follower.replication.throttled.rate", "100000");
  join_and_await_moves();
  const RunningMove move = copying_move();
  world.run_for(4_s);
  set(std::nullopt, "follower.replication.throttled.rate", "0");
  for (uint32_t i = 0; i < 4; ++i) damage(i, 1);
  for (uint32_t i = 0; i < 4; ++i)
    ASSERT_TRUE(run_until([&] { return is_damaged(i, move.key); }, 6_s));
  set(std::nullopt, "follower.replication.throttled.rate", std::nullopt);
  EXPECT_FALSE(run_until([&] { return !image().find_partition(move.key)->moving(); }, 15_s));
}

// An operator's move takes a partition from brokers 1, 2 and 3 to brokers 1, 2 and 4. Broker 4 has
// most of the log, and the throttle holds back the rest.
struct DamagedMove : AddedBroker {
  static constexpr uint32_t kLeaving = 2;

  void begin_move(bool by_decommission = false) {
    scrub_often();
    begin(1, 3, 600'000, 1,
          {{"leader.replication.throttled.replicas", "*"},
           {"follower.replication.throttled.replicas", "*"}});
    key = {topic, 0};
    if (config.format_limit >= 3) set(std::nullopt, "taffrail.balance", "false");
    join();
    throttle("100000");
    if (by_decommission)
      set(BrokerId(3), "taffrail.retire", "replicas");
    else
      move({{BrokerId(1), BrokerId(2), BrokerId(4)}});
    world.run_for(4_s);
    throttle("0");
    ASSERT_TRUE(is_moving());
  }
  void move(const std::optional<std::vector<BrokerId>>& to) {
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      EXPECT_TRUE(client::Admin(view).move_partition(task, {"t", 0}, to, deadline));
    });
  }
  void throttle(std::optional<std::string> rate) {
    for (const char* side : {"leader", "follower"})
      set(std::nullopt, std::string(side) + ".replication.throttled.rate", rate);
  }
  void damage_and_await(const std::vector<uint32_t>& brokers) {
    for (const uint32_t i : brokers) damage(i, 1);
    for (const uint32_t i : brokers)
      ASSERT_TRUE(run_until([&] { return is_damaged(i, key); }, 6_s));
  }
  /// The broker that leaves is down, and has the only intact copy of the first record.
  void damage_all_that_stay() {
    world.kill(cluster->broker(kLeaving));
    damage_and_await({0, 1, kNew});
    throttle(std::nullopt);
    EXPECT_FALSE(ends_within(15_s));
  }
  [[nodiscard]] bool ends_within(Duration limit) {
    return run_until([&] { return !is_moving(); }, limit);
  }
  void expect_repair_after_return() {
    world.restart(cluster->broker(kLeaving));
    EXPECT_TRUE(ends_within(15_s));
    world.run_for(3_s);
    for (const uint32_t i : {0u, 1u, kNew}) EXPECT_FALSE(is_damaged(i, key)) << i;
  }
  std::string why_it_waits() {
    std::string why;
    run([&](Task& task, client::Cluster& view, Instant deadline) {
      const admin::Health health = admin::check_health(task, view, deadline).value();
      for (const admin::Finding& finding : health.findings.all)
        if (finding.what == "move waits") why = finding.why;
    });
    return why;
  }

  PartitionKey key;
};

TEST_F(DamagedMove, OfAnOperatorKeepsTheOnlyIntactCopy) {
  begin_move();
  EXPECT_EQ(why_it_waits(), "");
  damage_all_that_stay();
  EXPECT_THAT(why_it_waits(), HasSubstr("the replica on broker 3 is kept"));
  // The new replica votes in the meantime.
  const Configuration& members = cluster->replica(kNew, key)->configuration();
  EXPECT_EQ(brokers_of(members.learners), std::vector{BrokerId(3)});
  expect_repair_after_return();
}

TEST_F(DamagedMove, OfADecommissionKeepsTheOnlyIntactCopy) {
  begin_move(/*by_decommission=*/true);
  damage_all_that_stay();
  expect_repair_after_return();
}

TEST_F(DamagedMove, KeepsTheOnlyIntactCopyBeforeTheUpgradeIsComplete) {
  config.format_limit = 2;
  begin_move();
  damage_all_that_stay();
  expect_repair_after_return();
}

TEST_F(DamagedMove, OfTheBalancerKeepsTheOnlyIntactCopyAfterADiskWasReplaced) {
  scrub_often();
  begin(2, 3, 600'000, 1, {{"follower.replication.throttled.replicas", "*"}});
  throttle("100000");
  join_and_await_moves();
  const RunningMove running = copying_move();
  key = running.key;
  world.wipe(cluster->broker(kNew));
  join();
  ASSERT_TRUE(run_until([&] { return !image().find_partition(key)->by_balancer; }, 10_s));
  world.run_for(4_s);
  throttle("0");
  const uint32_t leaving = index_of(added_brokers(running.to, running.from).at(0));
  world.kill(cluster->broker(leaving));
  damage_and_await({index_of(running.to[0]), index_of(running.to[1]), index_of(running.to[2])});
  throttle(std::nullopt);
  world.run_for(15_s);
  EXPECT_TRUE(image().find_partition(key)->moving());
  world.restart(cluster->broker(leaving));
  EXPECT_TRUE(run_until([&] { return !image().find_partition(key)->moving(); }, 15_s));
  world.run_for(3_s);
  for (const BrokerId id : running.to) EXPECT_FALSE(is_damaged(index_of(id), key));
}

// Without a controller the move cannot end, although the old replica has left the group.
TEST_F(DamagedMove, ThatHasRemovedItsOldReplicaKeepsItForACancellation) {
  scrub_often();
  begin(1, 1, 600'000, 1, {{"follower.replication.throttled.replicas", "*"}});
  key = {topic, 0};
  const uint32_t source = index_of(image().find_partition(key)->replicas[0].node);
  reassign_to_new_broker("follower", 100'000);
  world.run_for(2_s);
  for (uint32_t i = 0; i < kNew; ++i)
    if (i != source) world.kill(cluster->broker(i));
  world.run_for(15_s);
  ASSERT_FALSE(cluster->replica(kNew, key)->configuration().is_member(
      cluster->replica(source, key)->raft().self()));
  damage_and_await({kNew});
  world.run_for(6_s);
  for (uint32_t i = 0; i < kNew; ++i)
    if (i != source) world.restart(cluster->broker(i));
  world.run_for(15_s);
  EXPECT_THAT(why_it_waits(), HasSubstr("topic move t 0 --back"));
  move(std::nullopt);
  EXPECT_TRUE(ends_within(15_s));
  ASSERT_NE(cluster->replica(source, key), nullptr);
  EXPECT_FALSE(is_damaged(source, key));
}

TEST_F(DamagedMove, ThatIsCancelledKeepsTheOnlyIntactCopyOnTheNewBroker) {
  begin_move();
  world.kill(cluster->broker(kNew));
  damage_and_await({0, 1, 2});
  move(std::nullopt);
  EXPECT_FALSE(ends_within(15_s));
  world.restart(cluster->broker(kNew));
  EXPECT_TRUE(ends_within(15_s));
  world.run_for(3_s);
  for (const uint32_t i : {0u, 1u, 2u}) EXPECT_FALSE(is_damaged(i, key)) << i;
}

TEST_F(DamagedMove, EndsWhenTheDiskWithTheOnlyIntactCopyIsReplaced) {
  begin_move();
  damage_all_that_stay();
  world.wipe(cluster->broker(kLeaving));
  world.restart(cluster->broker(kLeaving));
  EXPECT_TRUE(ends_within(30_s));
}

TEST_F(DamagedMove, EndsWhenTheDamagedRecordsAreTrimmed) {
  begin_move();
  damage_all_that_stay();
  run([&](Task& task, client::Cluster& view, Instant deadline) {
    EXPECT_TRUE(client::ClusterAdmin(view).trim(task, {"t", 0}, Offset(60), deadline));
  });
  EXPECT_TRUE(ends_within(60_s));
}

TEST_F(DamagedMove, DropsAReplicaThatLacksTheSameEntries) {
  begin_move();
  damage_and_await({0, 1, 2, kNew});
  throttle(std::nullopt);
  EXPECT_TRUE(ends_within(15_s));
}

TEST_F(DamagedMove, DropsADeadReplicaIfOneThatStaysIsIntact) {
  begin_move();
  world.kill(cluster->broker(kLeaving));
  damage(0, 1);
  damage(1, 1);
  world.run_for(3_s);
  throttle(std::nullopt);
  EXPECT_TRUE(ends_within(15_s));
  world.run_for(3_s);
  for (const uint32_t i : {0u, 1u, kNew}) EXPECT_FALSE(is_damaged(i, key)) << i;
}

TEST_F(AddedBroker, GivesUpAMoveWhoseOnlySourceIsDamaged) {
  scrub_often();
  begin(4, 1, 300'000, 1);
  set(std::nullopt, "follower.replication.throttled.rate", "0");
  join_and_await_moves();
  const RunningMove move = copying_move();
  damage(index_of(move.from.at(0)), 8);
  ASSERT_TRUE(run_until([&] { return is_damaged(index_of(move.from.at(0)), move.key); }, 6_s));
  set(std::nullopt, "follower.replication.throttled.rate", std::nullopt);
  EXPECT_THAT(status().reason, HasSubstr("has a damaged replica"));
  ASSERT_TRUE(run_until([&] { return !is_moving(); }, 30_s));
  EXPECT_EQ(brokers_of(image().find_partition(move.key)->replicas), move.from);
  world.run_for(5_s);
  EXPECT_THAT(status().reason, HasSubstr("damaged"));
}

TEST_F(AddedBroker, ForgetsTheMovesOfATopicThatIsDeletedAndCreatedAgain) {
  begin(8, 3, 50'000);
  set(std::nullopt, "follower.replication.throttled.rate", "1000");
  join_and_await_moves();
  run([&](Task& task, client::Cluster& view, Instant deadline) {
    EXPECT_TRUE(client::Admin(view).delete_topic(task, "t", deadline));
    EXPECT_TRUE(client::Admin(view).create_topic(task, {"t", 4, 3}, deadline));
  });
  EXPECT_TRUE(run_until([&] { return status().state == "balanced"; }, 10_s));
  for (uint32_t i = 0; i < 4; ++i) EXPECT_EQ(replicas_on(i), 3u);
}

TEST_F(AddedBroker, CanBeDecommissionedWhileItIsFilled) {
  begin(4, 3, 100'000);
  set(std::nullopt, "follower.replication.throttled.rate", "1000");
  join_and_await_moves();
  set(BrokerId(4), "taffrail.retire", "replicas");
  ASSERT_TRUE(run_until([&] { return image().find_broker(BrokerId(4)) == nullptr; }, 10_s));
  EXPECT_TRUE(run_until([&] { return status().state == "balanced"; }, 10_s));
  EXPECT_TRUE(status().manual_topics.empty());
  for (uint32_t i = 0; i < kNew; ++i) EXPECT_EQ(replicas_on(i), 4u);
}

TEST_F(AddedBroker, GetsNothingWhileAnotherBrokerIsAway) {
  begin(12, 1, 0);
  world.kill(cluster->broker(2));
  join();
  EXPECT_FALSE(run_until([&] { return replicas_on(kNew) > 0; }, 20_s));
  const BalancingStatus said = status();
  EXPECT_EQ(said.state + ": " + said.reason, "paused: broker 3 is away");
  EXPECT_EQ(said.waiting_moves, 3);
  world.restart(cluster->broker(2));
  EXPECT_TRUE(run_until([&] { return replicas_on(kNew) == 3; }, 10_s));
}

TEST_F(AddedBroker, GetsOnlyWhatItsDiskHasSpaceFor) {
  begin(4, 3, 1'000'000, 1);
  set(std::nullopt, "taffrail.balance", "false");
  join();
  const ByteCount reserve = world.knobs().disk.capacity_bytes / 100 * 20;
  world.disk(cluster->broker(kNew)).limit_space(reserve + 2'000'000);
  set(std::nullopt, "taffrail.balance", "true");
  ASSERT_TRUE(run_until([&] { return status().state == "blocked"; }, 20_s));
  EXPECT_THAT(status().reason,
              testing::ContainsRegex("^a disk of broker 4 is 8[01]% full, .* limit of 80%"));
  EXPECT_EQ(replicas_on(kNew), 1u);
  world.disk(cluster->broker(kNew)).unlimit_space();
  EXPECT_TRUE(run_until([&] { return replicas_on(kNew) == 3; }, 45_s));
}

TEST_F(AddedBroker, LosesItsUnfinishedCopiesWhenTheBalancerIsStopped) {
  begin(4, 3, 100'000);
  set(std::nullopt, "follower.replication.throttled.rate", "1000");
  join_and_await_moves();
  set(std::nullopt, "taffrail.balance", "false");
  EXPECT_TRUE(run_until([&] { return !is_moving() && replicas_on(kNew) == 0; }, 3_s));
  const BalancingStatus said = status();
  EXPECT_EQ(said.state, "stopped");
  EXPECT_EQ(said.brokers.at(kNew).planned_replicas, 3);
}

TEST_F(AddedBroker, IsFilledByTheNextControllerIfTheFirstIsRestarted) {
  begin(48, 3, 10'000);
  set(std::nullopt, "follower.replication.throttled.rate", "100000");
  join_and_await_moves();
  const auto controller = cluster->broker(cluster->leader_of(kMetadataPartition).value());
  world.kill(controller);
  world.restart(controller);
  EXPECT_TRUE(run_until([&] { return !is_moving() && status().state == "balanced"; }, 30_s));
  EXPECT_EQ(watch->reached["replicas balanced"], 36u);
}

TEST_F(AddedBroker, IsNotRefilledWhileAnOperatorMovesTopicsOffIt) {
  config.housekeeping_interval = 30_s;
  begin(1, 1, 0);
  run([&](Task& task, client::Cluster& view, Instant deadline) {
    for (const char* name : {"a", "b", "c", "d", "e", "f", "g"})
      EXPECT_TRUE(client::Admin(view).create_topic(task, {name, 1, 1}, deadline));
  });
  join();
  ASSERT_TRUE(run_until([&] { return status().state == "balanced"; }, 10_s));
  world.run_for(1_s);
  ASSERT_EQ(replicas_on(kNew), 2u);
  std::vector<std::string> names;
  for (const Partition* partition : cluster->node(kNew)->partitions())
    names.push_back(partition->topic_name());
  run([&](Task& task, client::Cluster& view, Instant deadline) {
    for (const std::string& name : names)
      EXPECT_TRUE(client::Admin(view).move_partition(task, {name, 0}, {{BrokerId(1)}}, deadline));
  });
  world.run_for(200_s);
  EXPECT_EQ(replicas_on(kNew), 0u);
  const BalancingStatus said = status();
  EXPECT_THAT(said.reason, HasSubstr("reassigned manually"));
  EXPECT_THAT(said.manual_topics, testing::UnorderedElementsAreArray(names));
}

}  // namespace
}  // namespace taffrail::test
