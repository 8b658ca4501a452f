// Goal: of a replica whose disk may have lost the end of its log, everybody is told the truth: it
// is not in sync before it is refilled, nobody is named as leader who leads no more, and where
// nobody is left who could refill it, an operator is told so, and can go on without. Method: three
// brokers; a record rots in one write-ahead log while its broker is down.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "consensus/driver/driver.h"
#include "partition/partition.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/find_coordinator.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;

constexpr std::string_view kNeedle = "this record is going to rot";

ErrorCode ask_for_unclean_election(Wire& wire) {
  protocol::ElectLeadersRequest request;
  request.election_type = 1;
  request.timeout_ms = 30'000;
  request.topic_partitions.emplace().push_back({"t", {0}, {}});
  return wire.ask(request, 2).replica_election_results.at(0).partition_result.at(0).error_code;
}

struct DamagedLog : testing::Test {
  DamagedLog() : w(91, 3) {
    topic = w.create_topic("t", 1, 3);
    leader = w.leader_of("t");
    follower = (leader + 1) % 3;
    other = (leader + 2) % 3;
    w.run(
        [&](Wire& wire) {
          EXPECT_EQ(wire.produce("t", batch_of({"first"})).error_code, ErrorCode::kNone);
        },
        leader);
    w.world.run_for(2_s);
  }
  sim::NodeId node(uint32_t broker) const { return w.cluster.broker(broker); }
  void cut(uint32_t a, uint32_t b) {
    w.world.block(node(a), node(b));
    w.world.block(node(b), node(a));
  }
  void join(uint32_t a, uint32_t b) {
    w.world.unblock(node(a), node(b));
    w.world.unblock(node(b), node(a));
  }
  void produce_needle() {
    w.run(
        [&](Wire& wire) {
          EXPECT_EQ(wire.produce("t", batch_of({std::string(kNeedle)})).error_code,
                    ErrorCode::kNone);
        },
        leader);
  }
  void rot_needle(uint32_t broker) {
    size_t found = 0;
    for (const auto& [path, file] : w.world.disk(node(broker)).image().files()) {
      if (!path.ends_with(".wal")) continue;
      const std::string bytes = file->read_durable(0, file->size());
      for (size_t at = bytes.find(kNeedle); at != std::string::npos;
           at = bytes.find(kNeedle, at + 1), ++found)
        sim::DiskImage::rot(*file, at / sim::kPageBytes, 3, w.world.stream(sim::StreamKind::kTest),
                            at % sim::kPageBytes, 8);
    }
    ASSERT_GE(found, 1u) << "the record was to lie in the write-ahead log";
  }
  const Raft* raft(uint32_t broker) {
    Partition* partition = w.replica(broker, "t");
    return partition == nullptr || partition->group() == nullptr ? nullptr
                                                                 : &partition->group()->raft();
  }
  BrokerId named_by(uint32_t broker) {
    BrokerId named = kNoBroker;
    w.run(
        [&](Wire& wire) {
          protocol::MetadataRequest request;
          request.topics.emplace().push_back({{}, "t", {}});
          const auto answer = wire.ask(request, 12);
          named = answer.topics.at(0).partitions.at(0).leader_id;
        },
        broker);
    return named;
  }
  std::string trouble_on(uint32_t broker) {
    std::string what;
    w.run(
        [&](Wire& wire) {
          protocol::DescribeLogDirsRequest request;
          request.topics.emplace();
          for (const auto& directory : wire.ask(request, 4).results)
            for (const auto& trouble : directory.troubles)
              if (trouble.topic == "t") what = trouble.what;
        },
        broker);
    return what;
  }
  ErrorCode elect_unclean(uint32_t broker) {
    ErrorCode error = ErrorCode::kNone;
    w.run([&](Wire& wire) { error = ask_for_unclean_election(wire); }, broker);
    return error;
  }

  BrokerWorld w;
  TopicId topic;
  uint32_t leader = 0;
  uint32_t follower = 0;
  uint32_t other = 0;
};

// What lag it may have does not count for it: it held everything a moment ago, and holds less now.
TEST_F(DamagedLog, AReplicaWithALostTailIsOutOfSyncUntilRefilled) {
  produce_needle();
  w.world.run_for(100_ms);  // The other two may have acknowledged it without this follower.
  w.world.kill(node(follower));
  rot_needle(follower);
  ASSERT_EQ(w.replica(leader, "t")->in_sync().size(), 3u);
  w.world.restart(node(follower));
  EXPECT_TRUE(
      w.world.run_until([&] { return w.replica(leader, "t")->in_sync().size() == 2; }, 3_s));
  EXPECT_TRUE(
      w.world.run_until([&] { return w.replica(leader, "t")->in_sync().size() == 3; }, 3_s));
  ASSERT_EQ(w.cluster.await_settled(10_s), std::nullopt);
  EXPECT_FALSE(raft(follower)->in_doubt());
  EXPECT_EQ(trouble_on(follower), "");
}

// The record is on the leader's disk, which is away, and was on the follower's, where it rotted.
// The third replica is whole and lacks it. The two do not elect it, even after an unclean start.
TEST_F(DamagedLog, ADamagedReplicaWaitsForAnAbsentVoterOrAnUncleanElection) {
  cut(leader, other);
  cut(follower, other);
  produce_needle();
  w.world.kill(node(follower));
  w.world.kill(node(leader));
  rot_needle(follower);
  join(leader, other);
  join(follower, other);
  w.cluster.set_unclean(follower, true);
  w.world.restart(node(follower));
  w.world.run_for(30_s);
  ASSERT_TRUE(raft(follower)->in_doubt());
  EXPECT_EQ(named_by(follower), kNoBroker);
  EXPECT_THAT(trouble_on(follower),
              testing::HasSubstr("waits for broker " + std::to_string(leader + 1)));
  EXPECT_EQ(trouble_on(other), "");

  EXPECT_EQ(elect_unclean(other), ErrorCode::kNone);
  const BrokerId now = named_by(other);
  ASSERT_NE(now, kNoBroker);
  w.run(
      [&](Wire& wire) {
        EXPECT_EQ(wire.produce("t", batch_of({"goes on"})).error_code, ErrorCode::kNone);
      },
      static_cast<uint32_t>(now.value) - 1);
  EXPECT_EQ(elect_unclean(other), ErrorCode::kElectionNotNeeded);
  EXPECT_EQ(trouble_on(follower), "");
}

TEST_F(DamagedLog, ADamagedRecordSurvivesIfTheAbsentVoterReturns) {
  cut(leader, other);
  cut(follower, other);
  produce_needle();
  w.world.kill(node(follower));
  w.world.kill(node(leader));
  rot_needle(follower);
  join(leader, other);
  join(follower, other);
  w.world.restart(node(follower));
  w.world.run_for(15_s);
  w.world.restart(node(leader));
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  w.run([&](Wire& wire) { EXPECT_EQ(wire.offset_at("t", -1).offset.value, 2); }, w.leader_of("t"));
}

// Two of three disks are replaced, so neither group 0 nor the partition can elect a leader.
TEST_F(DamagedLog, TheSurvivorOfALostMajorityBecomesTheVoter) {
  produce_needle();
  w.world.run_for(1_s);
  for (const uint32_t broker : {leader, other}) w.world.kill(node(broker));
  w.world.kill(node(follower));
  w.cluster.set_unclean(follower, true);
  w.world.restart(node(follower));
  w.world.run_for(20_s);
  EXPECT_FALSE(w.cluster.serving(follower)) << "stopped brokers are never outvoted";
  for (const uint32_t broker : {leader, other}) {
    w.world.wipe(node(broker));
    w.world.restart(node(broker));
  }
  ASSERT_TRUE(w.world.run_until(
      [&] { return w.cluster.serving(0) && w.cluster.serving(1) && w.cluster.serving(2); }, 60_s));
  w.world.run_for(5_s);
  EXPECT_EQ(named_by(follower), kNoBroker);
  EXPECT_THAT(trouble_on(follower), testing::HasSubstr("unclean election"));
  EXPECT_EQ(elect_unclean(other), ErrorCode::kNone);
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(raft(follower)->configuration().voters.size(), 3u);
  w.run([&](Wire& wire) { EXPECT_EQ(wire.offset_at("t", -1).offset.value, 2); }, w.leader_of("t"));
}

// With two replicas the survivor holds every record. With one, the partition begins again.
TEST(LostMajority, AnUncleanElectionBringsBackPartitionsOfOneAndTwoReplicas) {
  for (const int16_t replicas : {int16_t{1}, int16_t{2}}) {
    BrokerWorld w(93, 3);
    w.create_topic("t", 1, replicas);
    const uint32_t lost = w.leader_of("t");
    w.run([&](Wire& wire) { wire.produce("t", batch_of({"kept"})); }, lost);
    w.world.wipe(w.cluster.broker(lost));
    w.world.restart(w.cluster.broker(lost));
    ASSERT_TRUE(w.world.run_until([&] { return w.cluster.serving(lost); }, 60_s));
    w.world.run_for(5_s);
    w.run([&](Wire& wire) { EXPECT_EQ(ask_for_unclean_election(wire), ErrorCode::kNone); });
    ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
    w.run([&](Wire& wire) { EXPECT_EQ(wire.offset_at("t", -1).offset.value, replicas - 1); },
          w.leader_of("t"));
  }
}

// Without group 0 no broker serves, and nobody can be asked for anything but at a start.
TEST(LostMajority, AnUncleanStartBringsBackAClusterOfTwoFounders) {
  BrokerWorld w(94, 2);
  w.create_topic("t", 1, 2);
  w.run([&](Wire& wire) { wire.produce("t", batch_of({"kept"})); }, w.leader_of("t"));
  w.world.kill(w.cluster.broker(0));
  w.world.wipe(w.cluster.broker(1));
  w.world.restart(w.cluster.broker(1));
  w.cluster.set_unclean(0, true);
  w.world.restart(w.cluster.broker(0));
  ASSERT_TRUE(
      w.world.run_until([&] { return w.cluster.serving(0) && w.cluster.serving(1); }, 60_s));
  w.world.run_for(5_s);
  w.run([&](Wire& wire) { EXPECT_EQ(ask_for_unclean_election(wire), ErrorCode::kNone); });
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  w.run([&](Wire& wire) { EXPECT_EQ(wire.offset_at("t", -1).offset.value, 1); }, w.leader_of("t"));
}

TEST_F(DamagedLog, AnUncleanStartAcceptsLossInGroup0) {
  const Log& metadata = w.cluster.node(follower)->find_group(kMetadataPartition)->log();
  const auto end = metadata.place_of(metadata.last_index());
  ASSERT_TRUE(end.has_value() && end->segment != 0);
  for (uint32_t i = 0; i < 3; ++i) w.world.power_cut(node(i));
  ASSERT_TRUE(w.world.disk(node(follower))
                  .rot_at(end->file, end->offset, 40, 3, w.world.stream(sim::StreamKind::kTest)));
  w.world.restart(node(follower));
  w.world.restart(node(leader));
  w.world.run_for(30_s);
  EXPECT_FALSE(w.cluster.serving(leader));
  EXPECT_EQ(w.log_lines("start this broker with --unclean").size(), 1u);
  w.cluster.set_unclean(follower, true);
  w.world.kill(node(follower));
  w.world.restart(node(follower));
  EXPECT_EQ(w.cluster.await_settled(60_s, {node(follower), node(leader)}), std::nullopt);
}

// An operator's word is not needed as long as somebody may still say what is missing.
TEST_F(DamagedLog, AnUncleanElectionIsRefusedWhileAVoterMayAnswer) {
  w.world.kill(node(follower));
  w.world.kill(node(other));
  ASSERT_TRUE(w.world.run_until([&] { return raft(leader)->role() != Role::kLeader; }, 10_s));
  EXPECT_EQ(elect_unclean(leader), ErrorCode::kEligibleLeadersNotAvailable);
  w.world.restart(node(follower));
  w.world.restart(node(other));
  EXPECT_EQ(w.cluster.await_settled(60_s), std::nullopt);
}

// The old leader reaches one follower again, before it has noticed that another was elected. The
// follower's rebuke is lost on some seeds, because its own link is not up yet.
TEST(DeposedLeader, IsNotConfirmedByAFollowerOfALaterTerm) {
  int tried = 0;
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    BrokerWorld w(seed, 3);
    w.create_topic("t", 1, 3);
    w.world.run_for(2_s);
    const uint32_t old = w.leader_of("t");
    const sim::NodeId deposed = w.cluster.broker(old);
    uint32_t follower = (old + 1) % 3;
    uint32_t next = (old + 2) % 3;
    for (const uint32_t other : {follower, next})
      w.world.net().reset_connections(deposed.value, w.cluster.broker(other).value,
                                      w.world.stream(sim::StreamKind::kTest));
    w.world.run_for(1_ms);
    for (const uint32_t other : {follower, next}) {
      w.world.block(deposed, w.cluster.broker(other));
      w.world.block(w.cluster.broker(other), deposed);
    }
    const auto leads = [&](uint32_t broker) { return w.replica(broker, "t")->is_leader(); };
    if (!w.world.run_until([&] { return leads(follower) || leads(next); }, 900_ms)) continue;
    if (leads(follower)) std::swap(follower, next);
    w.world.unblock(deposed, w.cluster.broker(follower));
    w.world.unblock(w.cluster.broker(follower), deposed);
    ++tried;
    w.world.run_fiber(deposed, [&](Task& task, Runtime& runtime) {
      RaftGroup* group = w.cluster.node(old)->find_group(w.replica(old, "t")->key());
      EXPECT_FALSE(group->confirm_leads(task, runtime.now(), runtime.now() + 2_s)) << seed;
    });
  }
  EXPECT_GE(tried, 15);
}

void cut_off_from_brokers(BrokerWorld& w, uint32_t broker) {
  for (const uint32_t other : {(broker + 1) % 3, (broker + 2) % 3}) {
    w.world.block(w.cluster.broker(broker), w.cluster.broker(other));
    w.world.block(w.cluster.broker(other), w.cluster.broker(broker));
  }
}

// Its successor may have records that the client means to delete.
TEST(DeposedLeader, AcknowledgesNoDeletionOfAllRecords) {
  BrokerWorld w(93, 3);
  w.create_topic("t", 1, 3);
  w.world.run_for(2_s);
  const uint32_t old = w.leader_of("t");
  const auto deletion = [](Wire& wire) {
    protocol::DeleteRecordsRequest request;
    request.timeout_ms = 0;
    request.topics.push_back({"t", {{0, kNoOffset, {}}}, {}});
    return wire.ask(request, 2).topics.at(0).partitions.at(0).error_code;
  };
  w.run([&](Wire& wire) { EXPECT_EQ(deletion(wire), ErrorCode::kNone); }, old);
  cut_off_from_brokers(w, old);
  w.run([&](Wire& wire) { EXPECT_TRUE(protocol::is_retriable(deletion(wire))); }, old);
}

TEST(DeposedLeader, ReportsNoGroupAsDeleted) {
  BrokerWorld w(94, 3);
  protocol::FindCoordinatorRequest lookup;
  lookup.key = "g";
  uint32_t old = 0;
  w.run([&](Wire& wire) { (void)wire.ask(lookup, 3); });
  w.world.run_for(3_s);
  w.run([&](Wire& wire) { old = wire.ask(lookup, 3).node_id.value - 1; });
  const auto deletion = [](Wire& wire) {
    return wire.ask(protocol::DeleteGroupsRequest{{"g"}, {}}, 2).results.at(0).error_code;
  };
  w.run([&](Wire& wire) { EXPECT_EQ(deletion(wire), ErrorCode::kGroupIdNotFound); }, old);
  cut_off_from_brokers(w, old);
  w.run([&](Wire& wire) { EXPECT_EQ(deletion(wire), ErrorCode::kNotCoordinator); }, old);
}

// The broker is back and leads nothing: those that it once told so do not go on naming it, and
// those that are as new as it do not guess.
void come_back_without_followers(bool all_at_once) {
  BrokerWorld w(92, 3);
  w.create_topic("t", 3, 2);
  for (int32_t p = 0; p < 3; ++p) {
    const uint32_t leader = w.leader_of("t", p);
    uint32_t follower = (leader + 1) % 3;
    if (w.replica(follower, "t", p) == nullptr) follower = (leader + 2) % 3;
    const uint32_t outside = 3 - leader - follower;
    w.world.kill(w.cluster.broker(follower));
    w.world.kill(w.cluster.broker(leader));
    if (all_at_once) {
      w.world.kill(w.cluster.broker(outside));
      w.world.restart(w.cluster.broker(outside));
    }
    w.world.restart(w.cluster.broker(leader));
    w.world.run_for(10_s);
    w.run(
        [&](Wire& wire) {
          protocol::MetadataRequest request;
          request.topics.emplace().push_back({{}, "t", {}});
          EXPECT_EQ(
              wire.ask(request, 12).topics.at(0).partitions.at(static_cast<size_t>(p)).leader_id,
              kNoBroker)
              << p;
        },
        outside);
    w.world.restart(w.cluster.broker(follower));
    ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  }
}

TEST(Leaders, AFormerLeaderThatRestartsAloneIsNotNamed) { come_back_without_followers(false); }

TEST(Leaders, NoLeaderIsGuessedAfterTheFirstElection) { come_back_without_followers(true); }

}  // namespace
}  // namespace taffrail::test
