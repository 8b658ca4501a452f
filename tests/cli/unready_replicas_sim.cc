// Goal: `cluster health` names a replica that runs and cannot be relied on, and `cluster
// safe-to-restart` does not count it. Method: commands as they are typed, against simulated
// clusters in which one replica is in doubt, in quarantine, has holes, or misreads its log.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "consensus/raft/wire.h"
#include "coordinator/kinds.h"
#include "partition/partition.h"
#include "protocol/messages/find_coordinator.h"
#include "record/builder.h"
#include "txn/service.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

struct UnreadyReplica : testing::Test {
  static NodeConfig scrubbing_config() {
    NodeConfig config;
    config.housekeeping_interval = 200_ms;
    config.scrub_round = 2_s;
    config.storage.flush_bytes = 4_KiB;
    config.storage.wal_segments_kept = 1;
    config.storage.write_once = false;
    config.transactions.partitions = 1;
    return config;
  }
  UnreadyReplica() : t(21, 3, scrubbing_config()) {
    t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
    t.ok({"produce", "t", "-v", "first"});
    settle();
    key = t.cluster.node(0)->partitions().front()->key();
    leader = t.cluster.leader_of(key).value();
    victim = (leader + 1) % 3;
    other = (leader + 2) % 3;
  }
  void settle() {
    ASSERT_TRUE(t.cluster.await_serving(60_s));
    ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
    t.ok({"cluster", "health"});
  }
  sim::NodeId machine(uint32_t broker) const { return t.cluster.broker(broker); }
  /// Flips bits in each copy of `text` in the broker's files whose names end with `suffix`.
  void rot(uint32_t broker, std::string_view suffix, std::string_view text) {
    size_t found = 0;
    for (const auto& [path, file] : t.world.disk(machine(broker)).image().files()) {
      if (!path.ends_with(suffix)) continue;
      const std::string bytes = file->read_durable(0, file->size());
      for (size_t at = bytes.find(text); at != std::string::npos;
           at = bytes.find(text, at + 1), ++found)
        sim::DiskImage::rot(*file, at / sim::kPageBytes, 3, t.world.stream(sim::StreamKind::kTest),
                            at % sim::kPageBytes, 8);
    }
    ASSERT_GE(found, 1u) << "the record was to lie in a " << suffix << " file";
  }
  /// Both commands blame the victim for the reason `why`.
  void expect_reported(const std::string& finding, const std::string& why) {
    const std::string name = "broker " + std::to_string(victim + 1);
    const Said health = t.type({"cluster", "health"});
    EXPECT_EQ(health.code, ExitCode::kUnhealthy);
    EXPECT_THAT(health.out, AllOf(HasSubstr(finding), HasSubstr(" on " + name), HasSubstr(why)));
    const Said restart = t.type({"cluster", "safe-to-restart", std::to_string(other + 1)});
    EXPECT_EQ(restart.code, ExitCode::kUnhealthy);
    EXPECT_THAT(restart.out, AllOf(HasSubstr("; " + name + ": "), HasSubstr(why)));
  }

  Terminal t;
  PartitionKey key;
  uint32_t leader = 0;
  uint32_t victim = 0;
  uint32_t other = 0;
};

// Only the leader, which is away, could refill the victim.
TEST_F(UnreadyReplica, OneInDoubtIsReported) {
  for (const uint32_t from : {leader, victim}) t.world.block(machine(from), machine(other));
  t.ok({"produce", "t", "-v", "this record rots"});
  t.world.kill(machine(victim));
  t.world.kill(machine(leader));
  rot(victim, ".wal", "this record rots");
  t.world.unblock(machine(victim), machine(other));
  t.world.restart(machine(victim));
  t.world.run_for(20_s);
  ASSERT_TRUE(t.cluster.replica(victim, key)->raft().in_doubt());
  expect_reported("replica damaged", "waits for broker " + std::to_string(leader + 1));
}

// The leader seems to contradict an entry that is committed.
TEST_F(UnreadyReplica, OneInQuarantineIsReported) {
  const RaftGroup& replica = *t.cluster.replica(victim, key);
  t.world.run_fiber(machine(victim), [&](Task&, Runtime&) {
    PeerIdentity sender;
    sender.replica = t.cluster.replica(leader, key)->raft().self();
    const AppendRequest request{
        .term = replica.term() + 1, .serial = 99, .prev = {replica.commit(), replica.term() + 1}};
    ByteWriter body;
    body.sized(encode_envelope({key, sender.replica, replica.raft().self(), request, {}}));
    t.cluster.node(victim)->context().driver()->on_message(sender, PeerKind::kRaft,
                                                           Slice(body.view()));
  });
  ASSERT_NE(replica.quarantine(), "");
  expect_reported("replica damaged", "breaks an invariant");
  t.ok({"cluster", "safe-to-restart", std::to_string(victim + 1)});
}

// The record rots on all replicas, so that none can repair another.
TEST_F(UnreadyReplica, OneWithHolesIsReported) {
  t.ok({"produce", "t", "-v", "this record rots" + std::string(6'000, 'x')});
  // These push the record out of the write-ahead log.
  for (int i = 0; i < 16; ++i) t.ok({"produce", "t", "-v", std::string(900'000, 'y')});
  t.world.run_for(3_s);
  for (uint32_t i = 0; i < 3; ++i) t.world.kill(machine(i));
  for (uint32_t i = 0; i < 3; ++i) {
    rot(i, ".log", "this record rots");
    t.world.restart(machine(i));
  }
  t.world.run_for(20_s);
  ASSERT_FALSE(t.cluster.replica(victim, key)->log().holes().empty());
  expect_reported("replica damaged", "are damaged or missing");
}

TEST_F(UnreadyReplica, ATransactionCoordinatorThatDoesNotUnderstandItsLogIsReported) {
  t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    protocol::FindCoordinatorRequest request;
    request.key = "id";
    request.key_type = protocol::CoordinatorType::kTransaction;
    const auto connection = cluster.connect_any(task, runtime.now() + 10_s);
    EXPECT_TRUE(connection && (*connection)->call(task, request, runtime.now() + 10_s, 3));
    cluster.close(task);
  });
  t.world.run_for(3_s);
  settle();
  // The key of a transaction, cut short.
  const uint8_t bytes[] = {0, 0, 0x7f};
  BatchBuilder builder;
  builder.add(0, ByteView(bytes), ByteView(bytes));
  const Slice batch = builder.finish();
  t.cluster.node(victim)->context().coordinators().all<txn::Service>().at(0)->apply(
      *BatchView::parse(batch.view()), {});
  expect_reported("coordinator broken", "cannot read its log");
  t.ok({"cluster", "safe-to-restart", std::to_string(victim + 1)});
}

}  // namespace
}  // namespace taffrail::cli::test
