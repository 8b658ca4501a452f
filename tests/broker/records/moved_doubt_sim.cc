// Goal: damage never takes a replica back to an older membership, and a replica that came by a move
// recovers as a founder does. Method: clusters that have grown from one node, and partitions that
// have moved; then an entry before the present membership rots, or a directory is lost.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"
#include "consensus/driver/driver.h"
#include "partition/partition.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using testing::HasSubstr;

struct GrownCluster : testing::Test {
  GrownCluster() : w(94, 3, config(), {}, /*seeds=*/1) {
    w.create_topic("t", 1, 1);
    founder = w.leader_of("t");
    added = (founder + 1) % 3;
    for (const char* value : {"first", "second"})
      EXPECT_EQ(produce(value, founder), ErrorCode::kNone);
    w.world.run_for(5_s);
  }
  static NodeConfig config() {
    NodeConfig c = small_config();
    c.metadata_snapshot_entries = 10'000;  // The first entries stay in the write-ahead log.
    return c;
  }
  sim::NodeId node(uint32_t broker) const { return w.cluster.broker(broker); }
  ErrorCode produce(const std::string& value, uint32_t broker) {
    ErrorCode error = ErrorCode::kUnknownServerError;
    w.run([&](Wire& wire) { error = wire.produce("t", batch_of({value})).error_code; }, broker);
    return error;
  }
  void move_to(const std::vector<uint32_t>& brokers) {
    std::vector<BrokerId> ids;
    for (const uint32_t broker : brokers) ids.emplace_back(static_cast<int32_t>(broker + 1));
    w.run([&](Wire& wire) {
      protocol::AlterPartitionReassignmentsRequest request;
      request.topics.push_back({"t", {{0, ids, {}}}, {}});
      EXPECT_EQ(wire.ask(request, 1).responses.at(0).partitions.at(0).error_code, ErrorCode::kNone);
    });
    w.world.run_for(5_s);
    ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  }
  void kill_and_rot_entry(uint32_t broker, const PartitionKey& key, int64_t index) {
    const auto place = w.cluster.replica(broker, key)->log().place_of(LogIndex(index));
    ASSERT_TRUE(place.has_value() && place->segment != 0);
    w.world.power_cut(node(broker));
    ASSERT_TRUE(
        w.world.disk(node(broker))
            .rot_at(place->file, place->offset, 40, 3, w.world.stream(sim::StreamKind::kTest)));
  }
  void remove_files(uint32_t broker, const std::vector<std::string_view>& parts_of_names) {
    sim::DiskImage& image = w.world.disk(node(broker)).image();
    ASSERT_TRUE(image.remove("shard-0/journaled", false));  // files() omits empty ones.
    for (const auto& [path, file] : image.files())
      if (std::ranges::any_of(parts_of_names, [&](auto part) { return path.contains(part); })) {
        ASSERT_TRUE(image.remove(path, false));
      }
  }
  void expect_refusal(std::string_view why) {
    for (size_t starts = 1; starts <= 2; ++starts) {
      w.world.restart(node(0));
      ASSERT_TRUE(w.world.run_until([&] { return w.world.stops().size() == starts; }, 20_s));
      EXPECT_THAT(w.world.stops().back().why, HasSubstr(why));
    }
    EXPECT_THAT(w.log_lines("this broker's replica"), testing::IsEmpty());
  }
  int64_t end_offset() {
    int64_t end = -1;
    w.run([&](Wire& wire) { end = wire.offset_at("t", -1).offset.value; }, w.leader_of("t"));
    return end;
  }

  BrokerWorld w;
  uint32_t founder = 0;
  uint32_t added = 0;
};

TEST_F(GrownCluster, AnAddedReplicaVotesAlthoughItsLogLostItsArrival) {
  move_to({founder, added});
  kill_and_rot_entry(added, w.replica(added, "t")->key(), 2);
  w.world.run_for(5_s);
  w.world.restart(node(added));
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(end_offset(), 2);
}

TEST_F(GrownCluster, AMovedSingleReplicaLeadsWithWhatIsLeft) {
  move_to({added});
  kill_and_rot_entry(added, w.replica(added, "t")->key(), 3);
  w.world.restart(node(added));
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(produce("third", added), ErrorCode::kNone);
  EXPECT_EQ(end_offset(), 2);
}

TEST_F(GrownCluster, AMovedSingleReplicaBeginsAgainOnANewDisk) {
  move_to({added});
  w.world.wipe(node(added));
  w.world.restart(node(added));
  ASSERT_TRUE(w.world.run_until([&] { return w.cluster.serving(added); }, 60_s));
  w.world.run_for(5_s);
  w.run([&](Wire& wire) {
    protocol::ElectLeadersRequest request;
    request.election_type = 1;
    request.timeout_ms = 30'000;
    request.topic_partitions.emplace().push_back({"t", {0}, {}});
    EXPECT_EQ(wire.ask(request, 2).replica_election_results.at(0).partition_result.at(0).error_code,
              ErrorCode::kNone);
  });
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(produce("anew", added), ErrorCode::kNone);
}

TEST_F(GrownCluster, AnUncleanStartOfTheFounderOutvotesNoStoppedNode) {
  kill_and_rot_entry(0, kMetadataPartition, 2);
  for (const uint32_t other : {1u, 2u}) w.world.kill(node(other));
  w.cluster.set_unclean(0, true);
  w.world.restart(node(0));
  w.world.run_for(30_s);
  EXPECT_FALSE(w.cluster.serving(0));
  for (const uint32_t other : {1u, 2u}) w.world.restart(node(other));
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  EXPECT_EQ(end_offset(), 2);
}

TEST_F(GrownCluster, TheFounderDoesNotStartWithoutItsShard) {
  w.world.kill(node(0));
  remove_files(0, {"shard-0/"});
  expect_refusal("metadata is lost");
}

TEST_F(GrownCluster, TheFounderDoesNotStartWithEarlyMetadataAndNoJournal) {
  kill_and_rot_entry(0, kMetadataPartition, 2);
  remove_files(0, {"promises-"});
  expect_refusal("lacks node");
}

}  // namespace
}  // namespace taffrail::test
