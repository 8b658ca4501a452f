// Goal: the messages, bytes and table entries of a cluster grow as docs/internals/large-clusters.md
// says. Method: clusters of 10 and of 20 brokers, with 12 partitions for each broker, in a world
// without jitter. The brokers' counters are compared with formulas, which hold whichever replica
// wins an election.
#include <gtest/gtest.h>

#include <iterator>
#include <set>

#include "broker/support/broker_world.h"
#include "consensus/driver/counts.h"
#include "node/shard/announcer.h"
#include "node/shard/reconciler.h"
#include "node/shard/shard.h"

namespace taffrail::test {
namespace {

using protocol::ConfigResourceType;

constexpr uint64_t kPartitionsPerBroker = 12;
constexpr uint64_t kHeartbeatsPerSecond = 10;
// The sizes of message bodies (docs/internals/formats.md).
constexpr uint64_t kEmptyHeartbeatBytes = 39;
constexpr uint64_t kMoreBytesOfLeader = 26;  // It omits its list, and gets an answer.
constexpr uint64_t kAnnouncementBytes = 6;
constexpr uint64_t kLeadershipBytes = 54;  // With three replicas in sync.

sim::Knobs knobs_without_jitter() {
  sim::Knobs knobs;
  knobs.net.latency = {200_us, {}};
  knobs.disk.sync = {1_ms, {}};
  knobs.cpu.slice = {Duration{100}, {}};
  knobs.clock.drift_ppm_max = 0;
  return knobs;
}

NodeConfig config_with_default_timeouts(uint32_t shards = 1) {
  NodeConfig config = small_config();
  config.raft = NodeConfig().raft;
  config.shards = shards;
  config.leader_return = false;
  return config;
}

struct ClusterCounts : DriverCounts, LeaderAnnouncer::Counts {
  uint64_t partitions_reconciled = 0;
};

class BigCluster : public BrokerWorld {
 public:
  explicit BigCluster(uint32_t size, const NodeConfig& config = config_with_default_timeouts())
      : BrokerWorld(1, size, config, knobs_without_jitter(), std::min(size, 5u)),
        brokers(size),
        partitions(size * kPartitionsPerBroker) {
    world.trace().keep_time_line(false);
    topic = create_topic("t", static_cast<int32_t>(partitions), 3);
    world.run_for(1_s);
  }

  std::vector<BrokerShard*> shards() const {
    std::vector<BrokerShard*> all;
    for (uint32_t i = 0; i < brokers; ++i)
      if (cluster.serving(i)) std::ranges::copy(cluster.node(i)->shards(), std::back_inserter(all));
    return all;
  }
  /// The counts of all brokers while `action` runs. No broker may stop meanwhile.
  ClusterCounts count(const std::function<void()>& action) const {
    ClusterCounts sum;
    add_counts(sum, UINT64_MAX);
    action();
    add_counts(sum, 1);
    return sum;
  }
  ClusterCounts count_one_second(const std::function<void()>& action) {
    return count([&] {
      const Instant end = world.now() + 1_s;
      action();
      world.run_for(end - world.now());
    });
  }
  /// The ordered pairs of brokers of which the first leads a group that the second follows.
  uint64_t leading_pairs() const {
    std::set<std::pair<BrokerId, BrokerId>> pairs;
    for (BrokerShard* shard : shards()) {
      std::vector<const RaftGroup*> groups{shard->driver()->find(kMetadataPartition)};
      for (const Partition* partition : shard->partitions()) groups.push_back(partition->group());
      for (const RaftGroup* group : groups)
        if (group->leader() != shard->id()) pairs.emplace(group->leader(), shard->id());
    }
    return pairs.size();
  }
  /// Whether every running broker names a running leader for every partition.
  bool all_know_live_leaders() const {
    for (const BrokerShard* shard : shards())
      for (const auto& [key, known] : shard->leaders().all())
        if (known.leader == kNoBroker || !cluster.serving(known.leader.value - 1)) return false;
    return true;
  }
  void begin_transfer(const PartitionKey& key, const ReplicaId& to) const {
    for (BrokerShard* shard : cluster.node(cluster.leader_of(key).value())->shards())
      if (Partition* partition = shard->find_partition(key))
        shard->run("transfer", [=](Task&) { partition->group()->transfer_leadership(to); });
  }
  uint64_t links() const { return uint64_t{brokers} * (brokers - 1); }

  const uint32_t brokers;
  const uint64_t partitions;
  TopicId topic;

 private:
  // A factor of UINT64_MAX subtracts.
  void add_counts(ClusterCounts& sum, uint64_t factor) const {
    for (BrokerShard* shard : shards()) {
      const DriverCounts& raft = shard->driver()->counts();
      sum.heartbeats += factor * raft.heartbeats;
      sum.heartbeat_bytes += factor * raft.heartbeat_bytes;
      sum.listings += factor * raft.listings;
      sum.differences += factor * raft.differences;
      sum.leader_messages_sent += factor * shard->announcer().counts().leader_messages_sent;
      sum.leader_bytes_sent += factor * shard->announcer().counts().leader_bytes_sent;
      sum.partitions_reconciled += factor * shard->reconciler().partitions_reconciled();
    }
  }
};

TEST(BigClusters, IdleMessagesGrowWithThePairsOfBrokersAndNotWithThePartitions) {
  std::vector<uint64_t> messages;
  for (const uint32_t size : {10, 20}) {
    BigCluster c(size);
    const uint64_t wire_bytes = c.world.net().stats().bytes;
    const ClusterCounts idle = c.count_one_second([] {});
    EXPECT_EQ(idle.heartbeats, kHeartbeatsPerSecond * c.links());
    EXPECT_EQ(idle.heartbeat_bytes,
              kHeartbeatsPerSecond *
                  (kEmptyHeartbeatBytes * c.links() + kMoreBytesOfLeader * c.leading_pairs()));
    EXPECT_EQ(idle.listings + idle.leader_messages_sent + idle.partitions_reconciled, 0u);
    // Frames and all other messages together add less than a half.
    EXPECT_LT(c.world.net().stats().bytes - wire_bytes, idle.heartbeat_bytes * 3 / 2);
    messages.push_back(idle.heartbeats);
  }
  EXPECT_EQ(messages, (std::vector<uint64_t>{900, 3800})) << "twice the brokers, 4.2 times as many";
}

TEST(BigClusters, ANewPartitionCostsTwoListingsAndOneAnnouncementToEachBroker) {
  std::vector<uint64_t> bytes;
  for (const uint32_t size : {10, 20}) {
    BigCluster c(size);
    const ClusterCounts one = c.count_one_second([&] { c.create_topic("one", 1, 3); });
    EXPECT_EQ(one.listings, 2u);
    // Each follower gets one early heartbeat, and may answer it and the next one separately.
    EXPECT_LE(one.heartbeats, kHeartbeatsPerSecond * c.links() + 2 * 3);
    EXPECT_EQ(one.leader_messages_sent, size - 1);
    EXPECT_EQ(one.leader_bytes_sent, (size - 1) * (kAnnouncementBytes + kLeadershipBytes));
    EXPECT_EQ(one.partitions_reconciled, size) << "each broker examines only the new partition";

    const ClusterCounts many =
        c.count_one_second([&] { c.create_topic("many", static_cast<int32_t>(c.partitions), 3); });
    bytes.push_back(many.leader_bytes_sent - kAnnouncementBytes * many.leader_messages_sent);
    EXPECT_EQ(bytes.back(), (size - 1) * c.partitions * kLeadershipBytes);
    EXPECT_EQ(many.partitions_reconciled, size * c.partitions);
    EXPECT_GT(many.differences, 0u);
    // A listing is repeated while it is unconfirmed.
    EXPECT_GE(many.listings, 2 * c.partitions);
    EXPECT_LE(many.listings, 4 * c.partitions);
  }
  EXPECT_EQ(bytes, (std::vector<uint64_t>{58'320, 246'240})) << "4.2 times as many";
}

TEST(BigClusters, AFailoverTakesUnder300MsAndARestartAtMostFiveTables) {
  for (const uint32_t size : {10, 20}) {
    BigCluster c(size);
    // First a broker without a vote in group 0, and then the leader of group 0.
    for (const uint32_t victim : {size - 1, c.cluster.leader_of(kMetadataPartition).value()}) {
      const Instant killed = c.world.now();
      c.world.kill(c.cluster.broker(victim));
      ASSERT_FALSE(c.all_know_live_leaders());
      while (!c.all_know_live_leaders() && c.world.now() < killed + 2_s) c.world.run_for(10_ms);
      EXPECT_LT(c.world.now() - killed, 300_ms) << size;

      c.world.run_for(500_ms);
      c.world.restart(c.cluster.broker(victim));
      ASSERT_TRUE(c.cluster.await_serving(10_s));
      ASSERT_EQ(c.cluster.await_settled(10_s), std::nullopt);
      c.world.run_for(1_s);
      const LeaderAnnouncer::Counts& counts =
          c.cluster.node(victim)->shards().front()->announcer().counts();
      const uint64_t table = c.partitions * kLeadershipBytes;
      EXPECT_GE(counts.leader_bytes_received, table);
      EXPECT_LE(counts.leader_bytes_received + counts.leader_bytes_sent, 5 * table) << size;
    }
  }
}

TEST(BigClusters, ABrokerStoresEachTopicOnceAndEachLeadershipOnceForEachShard) {
  for (const auto& [size, shards] : {std::pair(5u, 4u), std::pair(10u, 2u)}) {
    BigCluster c(size, config_with_default_timeouts(shards));
    const auto stored_records = [&] {
      std::set<const PartitionRecord*> distinct;
      for (BrokerShard* shard : c.shards())
        for (const auto& [id, topic] : shard->controller().image().topics())
          for (const PartitionRecord& record : topic.partitions) distinct.insert(&record);
      return distinct.size();
    };
    const auto stored_leaderships = [&] {
      size_t sum = 0;
      for (const BrokerShard* shard : c.shards()) sum += shard->leaders().all().size();
      return sum;
    };
    const auto set_retention = [&](ConfigResourceType type, const std::string& name,
                                   const std::string& key) {
      protocol::IncrementalAlterConfigsRequest request;
      request.resources.push_back(
          {type, name, {{key, protocol::AlterConfigOp::kSet, "123456789", {}}}, {}});
      c.run([&](Wire& wire) {
        EXPECT_EQ(wire.ask(request, 1).responses.at(0).error_code, protocol::ErrorCode::kNone);
      });
    };
    c.create_topic("one", 1, 3);
    EXPECT_EQ(c.count_one_second([&] {
                 set_retention(ConfigResourceType::kTopic, "one", "retention.ms");
               }).partitions_reconciled,
              size * shards);
    // A default of the cluster may affect every topic.
    EXPECT_EQ(c.count_one_second([&] {
                 set_retention(ConfigResourceType::kBroker, "", "log.retention.ms");
               }).partitions_reconciled,
              size * shards * (c.partitions + 1));
    EXPECT_EQ(stored_records(), size * (c.partitions + 1));
    EXPECT_EQ(stored_leaderships(), size * shards * (c.partitions + 1));

    protocol::DeleteTopicsRequest request;
    request.timeout_ms = 5000;
    request.topic_names = {"t"};
    c.run([&](Wire& wire) { (void)wire.ask(request, 5); });
    c.world.run_for(1_s);
    EXPECT_EQ(stored_records(), size);
    EXPECT_EQ(stored_leaderships(), size * shards);
  }
}

TEST(BigClusters, NoDifferenceIsSentBelowFormatLevel3) {
  NodeConfig config = config_with_default_timeouts();
  config.format_limit = 2;
  BigCluster c(5, config);
  const ClusterCounts counts = c.count_one_second([&] { c.create_topic("more", 20, 3); });
  EXPECT_GT(counts.listings, 0u);
  EXPECT_EQ(counts.differences, 0u);
}

// A lane that breaks loses the differences in it, and its successor may pass those on the link.
TEST(BigClusters, DifferencesThatBrokenLanesLoseCauseNoElectionAndAreNotRepeatedForEver) {
  BigCluster c(3, config_with_default_timeouts(2));
  const auto sum_of_terms = [&] {
    int64_t sum = 0;
    for (BrokerShard* shard : c.shards())
      for (const Partition* partition : shard->partitions()) sum += partition->epoch().value;
    return sum;
  };
  sim::SimNet& net = c.world.net();
  const sim::SimNet::Dialler lane{c.cluster.broker(0).value, 1, c.cluster.broker(1).value};
  std::vector<PartitionKey> keys;
  for (PartitionKey key{c.topic, 0}; keys.size() < 2; ++key.partition)
    if (shard_of(key, c.shards().front()->runtime().shape()) == ShardId(1)) keys.push_back(key);
  const auto lead_by = [&](const PartitionKey& key, uint32_t broker) {
    c.begin_transfer(key, c.cluster.replica(broker, key)->raft().self());
    c.world.run_for(100_ms);
    ASSERT_EQ(c.cluster.leader_of(key), broker);
  };
  for (const PartitionKey& key : keys)
    if (c.cluster.leader_of(key) != 2u) lead_by(key, 2);
  for (const PartitionKey& key : keys) {
    c.world.run_for(1_s);
    ASSERT_EQ(net.hold(lane), 1u);
    EXPECT_GT(c.count([&] { lead_by(key, 0); }).differences, 0u);
    net.reset_connections(lane, c.world.stream(sim::StreamKind::kTest));
    net.release(lane);
    c.world.run_for(200_ms);
    const int64_t terms = sum_of_terms();
    c.world.run_for(2_s);
    EXPECT_EQ(sum_of_terms(), terms);
    EXPECT_EQ(c.cluster.replica(1, key)->leader(), BrokerId(1));
    EXPECT_EQ(c.count_one_second([] {}).listings, 0u);
  }
}

// A partition, and an observer that has no replica of it. None of the four leads group 0.
struct LeaderOutOfReach : testing::Test {
  LeaderOutOfReach() {
    const uint32_t controller = c.cluster.leader_of(kMetadataPartition).value();
    for (key = {c.topic, 0};; ++key.partition) {
      replicas = c.shards().front()->controller().image().find_partition(key)->replicas;
      if (!has_replica(controller)) break;
    }
    while (observer == controller || has_replica(observer)) ++observer;
  }
  bool has_replica(uint32_t broker) const {
    return std::ranges::count(replicas, BrokerId(static_cast<int32_t>(broker) + 1),
                              &ReplicaId::node) > 0;
  }
  uint32_t broker_of(size_t replica) const { return replicas[replica].node.value - 1; }
  void lead_by(size_t replica) {
    c.begin_transfer(key, replicas[replica]);
    c.world.run_for(500_ms);
    ASSERT_EQ(c.cluster.leader_of(key), broker_of(replica));
  }
  void set_link(size_t replica, bool up) {
    const uint32_t a = c.cluster.broker(observer).value;
    const uint32_t b = c.cluster.broker(broker_of(replica)).value;
    sim::SimNet& net = c.world.net();
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)})
      up ? net.admit(from, to) : net.reject(from, to);
    if (!up) net.reset_connections(a, b, c.world.stream(sim::StreamKind::kTest));
    c.world.run_for(2_s);
  }
  /// Only the replica's broker can dial again, so the observer cannot ask for a correction.
  void admit_link_to_observer(size_t replica) {
    c.world.net().admit(c.cluster.broker(broker_of(replica)).value,
                        c.cluster.broker(observer).value);
    c.world.run_for(2_s);
  }
  void restart(uint32_t broker) {
    c.world.kill(c.cluster.broker(broker));
    c.world.restart(c.cluster.broker(broker));
    ASSERT_TRUE(c.cluster.await_serving(10_s));
    c.world.run_for(2_s);
  }
  BrokerId observed_leader() const {
    const Leadership* known = c.cluster.node(observer)->context().leaders().find(key);
    return known == nullptr ? kNoBroker : known->leader;
  }
  /// The observer misses the transfer from the second replica to the third.
  void miss_a_transfer() {
    lead_by(1);
    set_link(1, false);
    set_link(2, false);
    lead_by(2);
    ASSERT_EQ(observed_leader(), replicas[1].node);
  }

  BigCluster c{6};
  PartitionKey key;
  std::vector<ReplicaId> replicas;
  uint32_t observer = 0;
};

TEST_F(LeaderOutOfReach, IsReportedByItsPredecessor) {
  miss_a_transfer();
  admit_link_to_observer(1);
  EXPECT_EQ(observed_leader(), replicas[2].node);
}

TEST_F(LeaderOutOfReach, IsReportedByAPredecessorThatHasRestarted) {
  miss_a_transfer();
  restart(broker_of(1));
  set_link(1, true);
  EXPECT_EQ(observed_leader(), replicas[2].node);
}

TEST_F(LeaderOutOfReach, IsKnownToARestartedBrokerThatReachesNoReplica) {
  lead_by(2);
  for (size_t replica = 0; replica < replicas.size(); ++replica) set_link(replica, false);
  restart(observer);
  EXPECT_EQ(observed_leader(), replicas[2].node);
}

}  // namespace
}  // namespace taffrail::test
