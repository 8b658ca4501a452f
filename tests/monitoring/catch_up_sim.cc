// Goal: /health/caught-up answers 200 only when the next broker can be stopped safely, and always
// does so in the end. Method: simulated clusters in which a broker restarts; the probe is asked
// every few milliseconds, and its first 200 is compared with the replicas' logs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "monitoring/operations.h"

namespace taffrail::http {
namespace {

using testing::HasSubstr;

class ProbedCluster {
 public:
  explicit ProbedCluster(uint64_t seed, uint32_t brokers = 3, uint32_t shards = 1)
      : t(seed,
          [=](sim::World&) {
            sim::ClusterOptions options{.brokers = brokers, .config = {}, .shards = {shards}};
            options.config.balances = false;
            options.config.pack_small_topics = false;
            return options;
          }),
        probes_(brokers) {
    t.cluster.on_start = [this](uint32_t i) { probes_[i].reset(); };
  }

  sim::NodeId machine(uint32_t i) const { return t.cluster.broker(i); }
  void settle() {
    ASSERT_TRUE(t.cluster.await_serving(60_s));
    ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  }
  /// Creates the topic t, with a replica of each partition on brokers 1 to 3.
  void create(const std::string& partitions) {
    t.ok({"topic", "create", "t", "-p", partitions, "-r", "3"});
    settle();
  }
  void produce(size_t kilobytes) {
    std::string lines;
    for (size_t i = 0; i < kilobytes; ++i) lines += std::string(1023, 'x') + "\n";
    t.ok({"produce", "t"}, lines);
  }
  Operations& probe(uint32_t i) {
    if (!probes_[i]) probes_[i] = std::make_unique<Operations>(Program());
    if (t.cluster.serving(i) && !stopping)
      probes_[i]->set(Operations::State::kServing, &t.cluster.node(i)->context());
    return *probes_[i];
  }
  Response ask(uint32_t i) {
    Request request;
    request.method = "GET";
    request.path = "/health/caught-up";
    Response response{0};
    Operations& operations = probe(i);
    EXPECT_TRUE(t.world.run_fiber(
        machine(i), [&](Task& task, Runtime&) { response = operations.answer(task, request); }));
    return response;
  }
  /// Returns the first 200, or the last response.
  Response await(uint32_t i, Duration limit = 60_s) {
    const Instant end = t.world.now() + limit;
    for (;; t.world.run_for(3_ms))
      if (const Response response = ask(i); response.status == 200 || t.world.now() > end)
        return response;
  }
  std::map<PartitionKey, LogIndex> commits(uint32_t i) {
    std::map<PartitionKey, LogIndex> all;
    for (const Partition* partition : t.cluster.node(i)->partitions())
      all[partition->key()] = partition->group()->commit();
    return all;
  }
  void expect_holds(uint32_t i, const std::map<PartitionKey, LogIndex>& committed) {
    for (const auto& [key, index] : committed) {
      const RaftGroup* replica = t.cluster.replica(i, key);
      ASSERT_NE(replica, nullptr);
      EXPECT_GE(replica->log().durable_index(), index);
      EXPECT_TRUE(replica->configuration().is_voter(replica->raft().self()));
    }
  }

  cli::test::Terminal t;
  bool stopping = false;

 private:
  std::vector<std::unique_ptr<Operations>> probes_;
};

TEST(CaughtUp, WaitsForTheRecordsThatARestartedOrEmptiedBrokerLacks) {
  for (uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    ProbedCluster c(seed, 3, 1 + seed % 2);
    c.create("4");
    seed % 3 == 0 ? c.t.world.kill(c.machine(2)) : c.t.world.power_cut(c.machine(2));
    if (seed % 3 == 2) c.t.world.wipe(c.machine(2));
    c.produce(1000);
    c.t.world.run_for(1_s);
    const auto committed = c.commits(0);
    for (const uint32_t from : {0u, 1u})
      c.t.world.net().slow(c.machine(from).value, c.machine(2).value, 50);
    c.t.world.restart(c.machine(2));
    EXPECT_EQ(c.ask(2).body, "starting\n");
    ASSERT_TRUE(c.t.cluster.await_serving(60_s));
    ASSERT_EQ(c.await(2).body, "caught up\n");
    c.expect_holds(2, committed);
  }
}

TEST(CaughtUp, EveryBrokerCatchesUpWhenAllStartAtOnce) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    SCOPED_TRACE(seed);
    ProbedCluster c(seed, 3 + seed % 4, 1 + seed % 2);
    const uint32_t brokers = c.t.cluster.broker_count();
    for (uint32_t i = 0; i < brokers; ++i) EXPECT_EQ(c.await(i).body, "caught up\n");
    c.create("6");
    c.t.ok({"topic", "create", "empty", "-p", "6", "-r", "1"});
    c.produce(10);
    for (uint32_t i = 0; i < brokers; ++i) c.t.world.power_cut(c.machine(i));
    for (uint32_t i = 0; i < brokers; ++i) c.t.world.restart(c.machine(i));
    for (uint32_t i = 0; i < brokers; ++i) EXPECT_EQ(c.await(i).body, "caught up\n");
  }
}

TEST(CaughtUp, DoesNotWaitForABrokerThatIsDownWhileAMajorityRuns) {
  ProbedCluster c(1);
  c.create("6");
  c.t.world.power_cut(c.machine(0));
  c.t.world.kill(c.machine(2));
  c.t.world.restart(c.machine(2));
  EXPECT_EQ(c.await(2).body, "caught up\n");
}

TEST(CaughtUp, WaitsForAPartitionWithoutAMajorityAndStaysCaughtUpAfterwards) {
  ProbedCluster c(2, 5);
  c.t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  c.t.ok({"topic", "move", "t", "0", "1", "2", "3"});
  c.settle();
  for (const uint32_t i : {0u, 1u, 2u}) c.t.world.kill(c.machine(i));
  c.t.world.restart(c.machine(2));
  EXPECT_EQ(c.await(2, 20_s).body, "catching up: 1 replica is without a leader\n");
  EXPECT_EQ(c.await(3).status, 200) << "it has no replica of that partition";
  c.t.world.restart(c.machine(1));
  EXPECT_EQ(c.await(2).status, 200);
  c.t.world.kill(c.machine(1));
  c.t.world.run_for(10_s);
  EXPECT_EQ(c.ask(2).status, 200);
  c.stopping = true;
  c.probe(2).set(Operations::State::kStopping);
  EXPECT_EQ(c.ask(2).body, "stopping\n");
}

// Two of the three replicas may have lost records that they acknowledged from memory.
TEST(CaughtUp, WaitsForAReplicaInDoubt) {
  ProbedCluster c(5, 5);
  c.t.ok({"topic", "create", "t", "-p", "1", "-r", "3", "-C", "write.caching=true"});
  c.t.ok({"topic", "move", "t", "0", "1", "2", "3"});
  c.settle();
  c.produce(10);
  for (const uint32_t i : {0u, 1u, 2u}) c.t.world.power_cut(c.machine(i));
  for (const uint32_t i : {1u, 2u}) c.t.world.restart(c.machine(i));
  EXPECT_EQ(c.await(2, 20_s).body, "catching up: 1 replica is in doubt\n");
  c.t.world.restart(c.machine(0));
  for (const uint32_t i : {0u, 1u, 2u}) EXPECT_EQ(c.await(i).body, "caught up\n");
}

// The two followers could not elect a leader if the leader were stopped next.
TEST(CaughtUp, WaitsUntilItHearsTheOtherFollower) {
  ProbedCluster c(3);
  c.create("1");
  const uint32_t hub = c.t.cluster.leader_of(kMetadataPartition).value();
  const uint32_t restarted = (hub + 1) % 3;
  const uint32_t other = (hub + 2) % 3;
  const auto id = [](uint32_t i) { return std::to_string(i + 1); };
  c.t.ok({"topic", "move", "t", "0", id(hub), id(restarted), id(other)});
  c.t.ok({"topic", "elect", "t", "0"});
  c.t.world.kill(c.machine(restarted));
  c.t.world.block(c.machine(other), c.machine(restarted));
  c.t.world.restart(c.machine(restarted));
  EXPECT_THAT(c.await(restarted, 20_s).body, HasSubstr("1 replica is out of contact"));
  c.t.world.unblock(c.machine(other), c.machine(restarted));
  EXPECT_EQ(c.await(restarted).status, 200);
}

TEST(CaughtUp, DoesNotWaitForAReplicaThatAMoveIsAdding) {
  ProbedCluster c(4, 4);
  c.t.ok({"topic", "create", "t", "-p", "1", "-r", "1"});
  c.t.ok({"topic", "move", "t", "0", "1"});
  c.settle();
  c.t.world.kill(c.machine(3));
  c.t.type({"topic", "move", "t", "0", "4", "--timeout", "2"});
  c.t.world.kill(c.machine(0));
  c.t.world.restart(c.machine(3));
  EXPECT_EQ(c.await(3).body, "caught up\n");
  c.t.world.run_for(1_s);
  EXPECT_EQ(c.t.cluster.node(3)->partitions().size(), 1u) << "the move is under way";
}

}  // namespace
}  // namespace taffrail::http
