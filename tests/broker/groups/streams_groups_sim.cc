// Goal: a streams group works over the wire: its heartbeat creates the internal topics or says why
// it cannot, and its members keep their tasks and epochs when the coordinator is killed. Method:
// three simulated brokers of two shards, and raw connections.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"

namespace taffrail::test {
namespace streams_groups {

using namespace protocol;
using Beat = StreamsGroupHeartbeatRequest;

Beat joining_with(const std::string& group, StreamsTopicInfo changelog) {
  Beat request{.group_id = group, .member_id = "thread", .rebalance_timeout_ms = 10'000};
  request.topology = Beat::Topology();
  request.topology->subtopologies.push_back(
      {.subtopology_id = "0", .source_topics = {"t"}, .state_changelog_topics = {changelog}});
  request.active_tasks = request.standby_tasks = request.warmup_tasks.emplace();
  return request;
}

/// Sends the heartbeat to the live brokers in turn until one is the coordinator, whose number is
/// left in `at`.
StreamsGroupHeartbeatResponse to_coordinator(BrokerWorld& w, uint32_t& at, const Beat& request,
                                             std::optional<uint32_t> dead = {}) {
  StreamsGroupHeartbeatResponse response;
  for (int attempt = 0; attempt < 100; ++attempt, at = (at + 1) % 3) {
    if (at == dead) continue;
    w.run(
        [&](Wire& wire) {
          (void)wire.ask(FindCoordinatorRequest{.key = request.group_id}, 3);
          response = wire.ask(request, request.task_offsets ? 1 : 0);
        },
        at);
    const int code = static_cast<int>(response.error_code);
    if (code < 14 || code > 16) break;
    w.world.run_for(100_ms);
  }
  return response;
}

TEST(StreamsGroupsInACluster, CreateTheirTopicsAndOutliveTheirCoordinator) {
  NodeConfig config = small_config();
  config.shards = 2;
  config.groups.offsets_partitions = 4;
  config.groups.streams.initial_rebalance_delay = {};
  BrokerWorld w(7, 3, config);
  w.create_topic("t", 2, 3);
  uint32_t at = 0;

  const auto internal = to_coordinator(w, at, joining_with("bad", {"__consumer_offsets"}));
  EXPECT_EQ(internal.error_code, ErrorCode::kStreamsInvalidTopology);
  const auto too_wide = to_coordinator(w, at, joining_with("bad", {"bad-log", 0, 9}));
  EXPECT_THAT(too_wide.status.value().at(0).status_detail,
              testing::HasSubstr("bad-log could not be created (INVALID_REPLICATION_FACTOR)"));
  w.run([](Wire& wire) {
    (void)wire.ask(
        IncrementalAlterConfigsRequest{
            {{ConfigResourceType::kBroker,
              "",
              {{"taffrail.topic.limits.small", AlterConfigOp::kSet, "partitions=1"}}}}},
        1);
  });
  const auto limited = to_coordinator(w, at, joining_with("small", {"small-log", 0, 3}));
  EXPECT_THAT(limited.status.value().at(0).status_detail,
              testing::HasSubstr("taffrail.topic.limits.small allows only partitions=1"));

  const Beat join = joining_with("g", {"g-log", 0, 3, {{"cleanup.policy", "compact"}}});
  const auto joined = to_coordinator(w, at, join);
  EXPECT_EQ(joined.status.value().at(0).status_detail, "Internal topics are missing: g-log");
  w.world.run_for(2_s);
  Beat beat{.group_id = "g", .member_id = "thread", .member_epoch = joined.member_epoch};
  const auto ready = to_coordinator(w, at, beat);
  const std::vector<StreamsTaskIds> tasks{{"0", {0, 1}}};
  EXPECT_EQ(ready.active_tasks, tasks);

  const uint32_t killed = at;
  w.world.kill(w.cluster.broker(killed));
  beat.member_epoch = ready.member_epoch;
  beat.task_offsets = {{{"0", 1, 42}}};
  const auto later = to_coordinator(w, at, beat, killed);
  EXPECT_EQ(later.task_offset_interval_ms, 60'000);
  EXPECT_FALSE(later.topology_description_required);
  EXPECT_EQ(later.error_code, ErrorCode::kNone);
  EXPECT_EQ(later.member_epoch, ready.member_epoch);
  w.run(
      [&](Wire& wire) {
        EXPECT_EQ(wire.config_of("g-log", "cleanup.policy"), "compact");
        const auto described = wire.ask(StreamsGroupDescribeRequest{{"g"}}, 0).groups.at(0);
        EXPECT_EQ(described.group_state, "Stable");
        EXPECT_EQ(described.members.at(0).assignment.active_tasks, tasks);
        EXPECT_EQ(described.members.at(0).task_offsets, beat.task_offsets);
        using enum StreamsGroupDescribeResponse::DescriptionStatus;
        const auto newer =
            wire.ask(StreamsGroupDescribeRequest{{"g"}, false, true}, 1).groups.at(0);
        EXPECT_EQ(newer.assignor_name, "sticky");
        EXPECT_EQ(newer.topology_description_status, kNotStored);
        const auto commit_in = [&](int32_t epoch) {
          OffsetCommitRequest request{.group_id = "g"};
          request.member_id = "thread";
          request.generation_id_or_member_epoch = epoch;
          request.topics.push_back({"t", {}, {{0, Offset(5)}}, {}});
          return wire.ask(request, 9).topics.at(0).partitions.at(0).error_code;
        };
        EXPECT_EQ(commit_in(joined.member_epoch), ErrorCode::kStaleMemberEpoch);
        EXPECT_EQ(commit_in(ready.member_epoch), ErrorCode::kNone);
      },
      at);
}

}  // namespace streams_groups
}  // namespace taffrail::test
