// Goal: neither a planned change of leader nor the idle limit of connections takes a running job
// from its worker, and no worker can hold up an operator for ever.
// Method: a worker holds a lock in a simulated cluster while the leadership is asked to move.
#include "broker/support/queue_world.h"
#include "node/shard/shard.h"

namespace taffrail::test {
namespace queue_hand_over {

using namespace protocol;
using enum ErrorCode;

QueueSetup long_locks(bool returns_leaders = false) {
  QueueSetup setup{.group = {{"share.record.lock.duration.ms", "60000"}}};
  setup.config.queues.drain_max = 40_s;
  setup.config.leader_return = returns_leaders;
  setup.config.leader_return_seconds = 5;
  return setup;
}

/// The orders that take t-0 from its present leader. None waits for its result.
struct Orders {
  BrokerId after(uint32_t steps) const {
    return BrokerId(static_cast<int32_t>((old + steps) % 3 + 1));
  }
  void place(std::vector<BrokerId> brokers) {
    AlterPartitionReassignmentsRequest request;
    request.topics.push_back({"t", {{0, std::move(brokers)}}});
    EXPECT_EQ(wire.ask(request, 0).responses.at(0).partitions.at(0).error_code, kNone);
    w.pause(1_s);
  }
  void prefer_another() { place({after(1), after(2), after(0)}); }
  void move() { place({after(1), after(2)}); }
  void elect() {
    prefer_another();
    ElectLeadersRequest request{.timeout_ms = timeout_ms};
    request.topic_partitions = {{{"t", {0}}}};
    wire.send(wire.frame_of(request, 2));
  }
  ElectLeadersResponse::Partition election() {
    const auto response = wire.read<ElectLeadersResponse>(wire.receive(60_s).value(), 2);
    return response.value().replica_election_results.at(0).partition_result.at(0);
  }
  void drain() {
    IncrementalAlterConfigsRequest request;
    request.resources.push_back({ConfigResourceType::kBroker, std::to_string(old + 1)});
    request.resources[0].configs.push_back({"taffrail.retire", AlterConfigOp::kSet, "leaders"});
    EXPECT_EQ(wire.ask(request, 1).responses.at(0).error_code, kNone);
  }
  void stop() {
    w.cluster.stop(old, [&c = w, broker = old] { c.world.kill(c.cluster.broker(broker)); });
  }
  bool has_moved() {
    for (uint32_t broker = 0; broker < 3; ++broker)
      if (broker != old && w.replica(broker, "t")->is_leader()) return true;
    return false;
  }

  QueueCluster& w;
  int32_t timeout_ms = 60'000;
  uint32_t old = w.leader();
  Wire wire = w.wire_to(old);
};

void renew_for(QueueCluster& w, QueueWorker& worker, int seconds) {
  for (int second = 0; second < seconds; ++second, w.pause(1_s))
    ASSERT_EQ(worker.acknowledge({renews(0, 0)}), kNone) << second;
}

void expect_waits_for_job(void (Orders::*order)(), const QueueSetup& setup = long_locks()) {
  QueueCluster w(setup);
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a"), b(w, "b");
    ASSERT_EQ(a.take(1), "0:1");
    Orders orders{w};
    Wire client = w.wire_to(orders.old);
    (orders.*order)();
    w.pause(8_s);
    EXPECT_EQ(b.take(1, 5_s), "");
    EXPECT_EQ(client.produce("t", batch_of({"v"})).error_code, kNone);
    EXPECT_EQ(client.fetch("t", 0).high_watermark, Offset(3));
    EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kNone);
    w.pause(1_s);
    EXPECT_TRUE(orders.has_moved());
    EXPECT_EQ(QueueWorker(w, "c").take(), "1-2:1");
    if (order != &Orders::elect) return;
    EXPECT_EQ(orders.election().error_code, kNone);
  });
}

TEST(QueueHandOver, AnElectionWaitsForARunningJob) { expect_waits_for_job(&Orders::elect); }
TEST(QueueHandOver, AMoveWaitsForARunningJob) { expect_waits_for_job(&Orders::move); }
TEST(QueueHandOver, ADrainWaitsForARunningJob) { expect_waits_for_job(&Orders::drain); }
TEST(QueueHandOver, AStopWaitsForARunningJob) { expect_waits_for_job(&Orders::stop); }
TEST(QueueHandOver, ALeadersReturnWaitsForARunningJob) {
  expect_waits_for_job(&Orders::prefer_another, long_locks(/*returns_leaders=*/true));
}

void expect_waits_at_most(void (Orders::*order)(), int seconds, const std::string& setting) {
  QueueCluster w(long_locks());
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    ASSERT_EQ(a.take(1), "0:1");
    Orders orders{w};
    (orders.*order)();
    renew_for(w, a, seconds - 3);
    w.pause(5_s);
    EXPECT_TRUE(orders.has_moved());
    EXPECT_EQ(QueueWorker(w, "b").take(), "0:2");
  });
  EXPECT_EQ(w.log_lines("still running after " + setting).size(), 1u);
}

TEST(QueueHandOver, RenewalsDoNotExtendTheWait) {
  for (const auto order : {&Orders::elect, &Orders::move, &Orders::drain})
    expect_waits_at_most(order, 40, "share.drain_ms");
  expect_waits_at_most(&Orders::stop, 30, "share.stop_ms");
}

TEST(QueueHandOver, BalancingGivesWayToALongJob) {
  QueueCluster w(long_locks(/*returns_leaders=*/true));
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a"), b(w, "b");
    ASSERT_EQ(a.take(1), "0:1");
    Orders orders{w};
    orders.prefer_another();
    renew_for(w, a, 50);
    EXPECT_EQ(b.take(1), "1:1");
    EXPECT_EQ(b.acknowledge({accepts(1, 1)}), kNone);
    EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kNone);
    w.pause(7_s);
    EXPECT_TRUE(orders.has_moved());
  });
}

TEST(QueueHandOver, DeliveriesResumeAfterAnElectionHasTimedOut) {
  QueueCluster w(long_locks());
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a"), b(w, "b");
    ASSERT_EQ(a.take(1), "0:1");
    Orders orders{w, 3000};
    orders.elect();
    const auto result = orders.election();
    EXPECT_EQ(result.error_code, kRequestTimedOut);
    EXPECT_EQ(result.error_message, "the leader waits for the running jobs of a queue");
    const int64_t asked_ms = w.wall_ms();
    EXPECT_EQ(b.take(1, 20_s), "1:1");
    EXPECT_LT(w.wall_ms() - asked_ms, 3000);
  });
}

TEST(QueueHandOver, ASoleBrokerStopsAfterItsRunningJob) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    ASSERT_EQ(a.take(1), "0:1");
    Orders{w}.stop();
    w.pause(10_s);
    EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kNone);
    w.pause(1_s);
    EXPECT_FALSE(w.world.up(w.cluster.broker(0)));
  });
}

TEST(IdleWorker, KeepsItsConnectionOnlyWhileItHoldsALock) {
  QueueSetup setup{.brokers = 1};
  setup.config.server.idle_max = 3_s;
  QueueCluster w(setup);
  const auto closed = [&] { return w.log_lines("idle for").size(); };
  w.play([&] {
    w.produce(2);
    w.pause(5_s);
    const size_t before = closed();
    QueueWorker slow(w, "slow"), dead(w, "dead"), idle(w, "idle");
    ASSERT_EQ(slow.take(1), "0:1");
    ASSERT_EQ(dead.take(1), "1:1");
    ASSERT_EQ(idle.take(1), "");
    w.pause(25_s);
    EXPECT_EQ(closed(), before + 1);
    EXPECT_EQ(slow.acknowledge({accepts(0, 0)}), kNone);
    w.pause(10_s);
    EXPECT_EQ(closed(), before + 3);
  });
}

}  // namespace queue_hand_over
}  // namespace taffrail::test
