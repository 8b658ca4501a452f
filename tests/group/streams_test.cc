// Goal: a streams group revokes a task before it assigns it, fences offsets, tells its members what
// they need to know, and lives beside the other types of groups. Method: examples against a
// coordinator whose log and clock the test holds.
#include "group/support/streams.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "group/support/consumer.h"

namespace taffrail::group::test {
namespace {

class StreamsGroups : public testing::Test {
 protected:
  using Request = StreamsGroupHeartbeatRequest;
  using enum StreamsStatusCode;

  StreamsGroups() {
    bench.topics.streams = bench.options.streams;
    bench.topics.set("t", 2);
    bench.topics.set("log", 2);
  }

  ErrorCode code_of(const Request& request) {
    return bench.get<StreamsBeatReply>(bench.streams_beat(request)).error_code;
  }
  ErrorCode commit(const std::string& member, int32_t epoch, int32_t partition) {
    return bench.get<OffsetsReply>(bench.commit(committing("g", member, epoch, 7, partition)))
        .error;
  }
  /// Decides about offsets in a transaction, and appends nothing.
  ErrorCode stage(const std::string& member, int32_t epoch, int32_t partition) {
    CommitRequest request = committing("g", member, epoch, 7, partition);
    request.transaction.emplace();
    const Effects effects = bench.coordinator->commit({1, 5, bench.now, bench.wall}, request);
    return std::get<OffsetsReply>(effects.replies.at(0).answer).error;
  }
  size_t offsets() { return bench.get<FetchReply>(bench.fetch("g", std::nullopt)).items.size(); }
  std::string listed() {
    std::string text;
    for (const auto& one : bench.coordinator->list())
      text += one.group_type + " " + one.group_state;
    return text;
  }
  /// Leaves `a` running both tasks, although it has been told to give 0_1 to `b`.
  void begin_revocation() {
    ASSERT_TRUE(stabilize(bench, {&a}));
    ASSERT_EQ(b.beat(bench), ErrorCode::kNone);
    ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
    ASSERT_EQ(names_of(a.given.active), "0_0");
  }

  Bench bench{1, streams_options()};
  StreamThread a{"a"};
  StreamThread b{"b"};
};

TEST_F(StreamsGroups, AMemberWithAStaleTopologyCreatesNoTopics) {
  bench.topics.drop("log");
  Request newer = a.request();
  newer.topology->epoch = 1;
  EXPECT_EQ(bench.get<StreamsBeatReply>(bench.streams_beat(newer)).missing_topics.size(), 1u);
  ASSERT_EQ(b.beat(bench), ErrorCode::kNone);
  EXPECT_THAT(b.statuses(), testing::IsSupersetOf({kStaleTopology, kMissingInternalTopics}));
  EXPECT_TRUE(b.last.missing_topics.empty());
}

TEST_F(StreamsGroups, WaitForTheirTopicsAndTheInitialDelay) {
  bench.topics.streams->initial_rebalance_delay = 3_s;
  bench.topics.drop("t");
  bench.topics.drop("log");
  ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(a.epoch, 1);
  EXPECT_THAT(a.statuses(), testing::ElementsAre(kAssignmentDelayed, kMissingSourceTopics));
  EXPECT_EQ(listed(), "streams NotReady");
  bench.pass(3_s);
  bench.topics.set("t", 3);
  a.beat(bench);
  EXPECT_THAT(a.statuses(), testing::ElementsAre(kMissingInternalTopics));
  EXPECT_EQ(a.last.missing_topics, (std::vector<StreamsTopicInfo>{{"log", 3}}));
  EXPECT_TRUE(a.owned.active.empty());
  bench.topics.set("log", 3);
  a.beat(bench);
  EXPECT_TRUE(a.statuses().empty());
  EXPECT_EQ(names_of(a.owned.active), "0_0 0_1 0_2");
  const auto parts = bench.streams_describe("g").topology.value().subtopologies.value();
  EXPECT_EQ(parts.at(0).state_changelog_topics.at(0).partitions, 3);

  const size_t records = bench.log.size();
  a.beat(bench);
  a.beat(bench);
  EXPECT_EQ(bench.log.size(), records);
  EXPECT_FALSE(a.last.active_tasks);
}

TEST_F(StreamsGroups, RevokeATaskBeforeTheyAssignIt) {
  begin_revocation();
  for (int round = 0; round < 2; ++round) {
    a.beat(bench);
    b.beat(bench);
    EXPECT_EQ(names_of(b.owned.active), "");
    EXPECT_EQ(listed(), "streams Reconciling");
    bench.fail_over();
  }
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  EXPECT_EQ(names_of(b.owned.active), "0_1");
}

TEST_F(StreamsGroups, EvictAMemberThatDoesNotRevokeOrIsSilent) {
  begin_revocation();
  bench.pass(29_s);
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(b.beat(bench), ErrorCode::kNone);
  bench.pass(1_s);
  EXPECT_EQ(a.beat(bench), ErrorCode::kUnknownMemberId);
  b.beat(bench);
  EXPECT_EQ(names_of(b.owned.active), "0_0 0_1");
  bench.pass(45_s);
  EXPECT_EQ(listed(), "streams Empty");
}

TEST_F(StreamsGroups, TakeBackADecisionWhoseAppendWasRefused) {
  ASSERT_TRUE(stabilize(bench, {&a}));
  const auto before = bench.streams_describe("g");
  bench.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  EXPECT_EQ(b.beat(bench), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(bench.streams_describe("g"), before);
  bench.pass(45_s);
  EXPECT_EQ(bench.streams_describe("g"), before);
}

TEST_F(StreamsGroups, SendTasksAgainAfterALostResponse) {
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  ASSERT_EQ(b.leave(bench), ErrorCode::kNone);
  ASSERT_EQ(code_of(a.request()), ErrorCode::kNone);
  EXPECT_EQ(code_of(a.request()), ErrorCode::kFencedMemberEpoch) << "it does not say what it has";
  bench.fail_over();
  a.reported.reset();
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(names_of(a.owned.active), "0_0 0_1");
}

TEST_F(StreamsGroups, FenceOffsetsByTheEpochOfTheirTask) {
  begin_revocation();
  const int32_t first = a.epoch;
  EXPECT_EQ(stage("a", first, 1), ErrorCode::kNone) << "it commits while it revokes";
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  EXPECT_EQ(commit("a", first, 0), ErrorCode::kNone);
  EXPECT_EQ(stage("a", first, 0), ErrorCode::kNone);
  EXPECT_EQ(commit("a", first, 1), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(stage("a", first, 1), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(stage("a", a.epoch, 1), ErrorCode::kIllegalGeneration) << "the task is b's";
  EXPECT_EQ(commit("a", a.epoch + 1, 0), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(commit("", -1, 0), ErrorCode::kUnknownMemberId);
  b.leave(bench);
  EXPECT_EQ(stage("a", a.epoch, 1), ErrorCode::kIllegalGeneration) << "the task is nobody's";
  ASSERT_TRUE(stabilize(bench, {&a}));
  bench.fail_over();
  EXPECT_EQ(stage("b", a.epoch, 1), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(stage("a", first, 1), ErrorCode::kIllegalGeneration) << "b had it in between";
  EXPECT_EQ(stage("a", first, 0), ErrorCode::kNone);
  EXPECT_EQ(stage("a", a.epoch, 1), ErrorCode::kNone);
}

// A thread reports only the assignments that it has finished applying.
TEST_F(StreamsGroups, FenceOnlyTheTaskThatAMemberStartedAfterItHadMoved) {
  ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
  ASSERT_EQ(names_of(a.given.active), "0_0 0_1");
  ASSERT_EQ(b.beat(bench), ErrorCode::kNone);
  a.owned = {};
  a.reported.reset();
  ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
  ASSERT_EQ(b.beat(bench), ErrorCode::kNone);
  ASSERT_EQ(names_of(b.owned.active), "0_1");

  a.owned.active.insert({"0", 1});
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(stage("a", a.epoch, 1), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(commit("a", a.epoch, 0), ErrorCode::kNone);
  EXPECT_EQ(commit("b", b.epoch, 1), ErrorCode::kNone);
  ASSERT_EQ(a.leave(bench), ErrorCode::kNone);
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  EXPECT_EQ(commit("a", a.epoch, a.owned.active.begin()->partition), ErrorCode::kNone);
}

TEST_F(StreamsGroups, FollowTheNumberOfStandbys) {
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  bench.topics.streams->standby_replicas = 1;
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  EXPECT_EQ(names_of(a.owned.standby), "0_1");
  EXPECT_EQ(names_of(b.owned.standby), "0_0");
  b.leave(bench);
  ASSERT_TRUE(stabilize(bench, {&a}));
  EXPECT_EQ(a.owned, (TaskRoles{{{"0", 0}, {"0", 1}}, {}}));
}

TEST_F(StreamsGroups, TellTheEndpointsWhenTheyChange) {
  StreamThread watcher{"c"};
  a.endpoint = b.endpoint = StreamsEndpoint{"host", 80};
  b.process = a.process;
  ASSERT_TRUE(stabilize(bench, {&a, &b, &watcher}));
  EXPECT_FALSE(watcher.last.partitions_by_user_endpoint);
  watcher.endpoint_epoch = -1;
  watcher.beat(bench);
  ASSERT_EQ(watcher.last.partitions_by_user_endpoint.value().size(), 1u);
  EXPECT_EQ(watcher.last.partitions_by_user_endpoint->at(0).active_partitions,
            (std::vector<StreamsGroupHeartbeatResponse::TopicPartitions>{{"t", {0, 1}}}));
  a.leave(bench);
  b.leave(bench);
  bench.fail_over();
  watcher.beat(bench);
  EXPECT_TRUE(watcher.last.partitions_by_user_endpoint.value().empty());
}

TEST_F(StreamsGroups, PassOnAShutdownUntilAllHaveLeft) {
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  a.leave(bench, true);
  b.beat(bench);
  EXPECT_THAT(b.statuses(), testing::ElementsAre(kShutdownApplication));
  b.leave(bench);
  a.beat(bench);
  EXPECT_TRUE(a.statuses().empty());
}

TEST_F(StreamsGroups, KeepTheTasksOfAStaticMemberForItsSuccessor) {
  a.instance = "one";
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  const TaskRoles tasks = a.owned;
  const int32_t epoch = a.epoch;
  const Request late = a.request();
  StreamThread next{.id = "next", .process = "a", .endpoint = {{"moved", 80}}, .instance = "one"};
  EXPECT_EQ(next.beat(bench), ErrorCode::kUnreleasedInstanceId);

  ASSERT_EQ(a.leave(bench), ErrorCode::kNone);
  bench.fail_over();
  EXPECT_EQ(code_of(late), ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(commit("a", epoch, 0), ErrorCode::kStaleMemberEpoch);
  b.beat(bench);
  EXPECT_EQ(names_of(b.given.active), "0_1");

  ASSERT_EQ(next.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(next.given, tasks);
  EXPECT_EQ(next.epoch, epoch) << "there was no rebalance";
  EXPECT_EQ(commit("next", epoch, 0), ErrorCode::kNone);
  EXPECT_EQ(code_of(late), ErrorCode::kFencedInstanceId);
  const auto described = bench.streams_describe("g");
  EXPECT_EQ(described.group_state, "Stable");
  ASSERT_EQ(described.members.size(), 2u);
  EXPECT_EQ(described.members[1].instance_id, "one");
}

TEST_F(StreamsGroups, GiveAwayTheTasksOfAStaticMemberThatStaysAway) {
  a.instance = "one";
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  const Request late = a.request();
  a.leave(bench);
  for (int i = 0; i < 2; ++i) {
    bench.pass(30_s);
    b.beat(bench);
  }
  EXPECT_EQ(names_of(b.given.active), "0_0 0_1");
  EXPECT_EQ(code_of(late), ErrorCode::kUnknownMemberId);
}

TEST_F(StreamsGroups, LetStaticMembersStartAgainAfterAShutdown) {
  a.instance = "one";
  ASSERT_TRUE(stabilize(bench, {&a}));
  a.leave(bench, true);
  b.instance = "one";
  ASSERT_EQ(b.beat(bench), ErrorCode::kNone);
  EXPECT_TRUE(b.statuses().empty());
}

TEST_F(StreamsGroups, GiveATaskToTheProcessThatReportsItsStores) {
  bench.topics.streams->initial_rebalance_delay = 3_s;
  const auto join = [&](StreamThread& thread, std::vector<StreamsTaskOffset> offsets) {
    Request request = thread.request();
    request.task_offsets = std::move(offsets);
    return thread.hear(bench.get<StreamsBeatReply>(bench.streams_beat(request)));
  };
  ASSERT_EQ(join(a, {{"0", 1, 9}, {"0", 0, 2}, {"gone", 0, 1}}), ErrorCode::kNone);
  ASSERT_EQ(join(b, {{"0", 0, 7}}), ErrorCode::kNone);
  bench.pass(3_s);
  ASSERT_TRUE(stabilize(bench, {&a, &b}));
  EXPECT_EQ(names_of(a.given.active), "0_1");
  EXPECT_EQ(names_of(b.given.active), "0_0");
  EXPECT_EQ(bench.streams_describe("g").members.at(1).task_offsets,
            (std::vector<StreamsTaskOffset>{{"0", 0, 7}}));
}

TEST_F(StreamsGroups, RefuseBadHeartbeatsAndChangeNothing) {
  bench.topics.streams->size_max = 2;
  ASSERT_TRUE(stabilize(bench, {&a}));
  const size_t records = bench.log.size();
  const auto changed = [&](StreamThread thread, const std::function<void(Request&)>& change) {
    thread.reported.reset();
    Request request = thread.request();
    change(request);
    return code_of(request);
  };
  const std::function<void(Request&)> bad_joins[] = {
      [](Request& r) { r.member_id = ""; },
      [](Request& r) { r.member_id.resize(256, 'm'); },
      [](Request& r) { r.process_id = std::string(256, 'p'); },
      [](Request& r) { r.user_endpoint = StreamsEndpoint{std::string(256, 'h'), 80}; },
      [](Request& r) { r.instance_id = ""; },
      [](Request& r) { r.task_offsets = {{{"0", 1, 5}, {"0", 1, 6}}}; },
      [](Request& r) { r.task_end_offsets = {{{std::string(65, 's'), 0, 5}}}; },
      [](Request& r) { r.task_offsets.emplace(kStreamsTasksMax + 1); },
      [](Request& r) { r.warmup_tasks = {{{"0", {0}}}}; },
      [](Request& r) { r.rebalance_timeout_ms = -1; },
      [](Request& r) { r.topology.reset(); },
      [](Request& r) { r.topology->epoch = 1; },
      [](Request& r) { r.topology->subtopologies[0].source_topics = {"u"}; },
      [](Request& r) { r.topology->subtopologies[0].source_topic_regex = {".*"}; },
      [](Request& r) { r.active_tasks = {{{"0", {0}}}}; },
      [](Request& r) { r.standby_tasks.reset(); },
      [](Request& r) { r.member_epoch = -2; }};
  for (const auto& change : bad_joins) EXPECT_EQ(changed(b, change), ErrorCode::kInvalidRequest);
  EXPECT_EQ(changed(b, [](Request& r) { r.topology->subtopologies[0].source_topics.clear(); }),
            ErrorCode::kStreamsInvalidTopology);
  EXPECT_EQ(changed(a, [](Request& r) { r.active_tasks->at(0).partitions = {2}; }),
            ErrorCode::kInvalidRequest);
  EXPECT_EQ(changed(a, [](Request& r) { ++r.member_epoch; }), ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(changed(a, [](Request& r) { r.group_id = "h"; }), ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(b.leave(bench), ErrorCode::kUnknownMemberId);
  bench.topics.streams->size_max = 1;
  EXPECT_EQ(b.beat(bench), ErrorCode::kGroupMaxSizeReached);
  EXPECT_EQ(bench.log.size(), records);
  EXPECT_EQ(listed(), "streams Stable");
}

TEST_F(StreamsGroups, KeepOffsetsWhileTheyHaveMembers) {
  const auto forget = [&] {
    const Token token = bench.forget({"g", {{{"t", 0}, ErrorCode::kNone}}});
    return bench.get<OffsetsReply>(token).items.at(0);
  };
  const auto remove = [&] {
    return bench.get<DeleteGroupsResponse::Deleted>(bench.remove("g")).error_code;
  };
  const int64_t retention_ms = bench.options.offsets_retention.ms();
  ASSERT_TRUE(stabilize(bench, {&a}));
  ASSERT_EQ(commit("a", a.epoch, 0), ErrorCode::kNone);
  ASSERT_EQ(commit("a", a.epoch, 1), ErrorCode::kNone);
  EXPECT_EQ(forget(), ErrorCode::kGroupSubscribedToTopic);
  EXPECT_EQ(remove(), ErrorCode::kNonEmptyGroup);
  bench.wall.ms += 2 * retention_ms;
  bench.expire();
  a.leave(bench);
  bench.fail_over();
  bench.wall.ms += retention_ms - 1;
  bench.expire();
  EXPECT_EQ(offsets(), 2u);
  EXPECT_EQ(forget(), ErrorCode::kNone);
  EXPECT_EQ(offsets(), 1u);
  bench.wall.ms += 1;
  bench.expire();
  EXPECT_TRUE(bench.table.groups().empty());

  ASSERT_TRUE(stabilize(bench, {&a}));
  a.leave(bench);
  EXPECT_EQ(remove(), ErrorCode::kNone);
  EXPECT_TRUE(bench.table.groups().empty());
  EXPECT_EQ(listed(), "");
}

TEST_F(StreamsGroups, ComeFromAndBecomeEmptyClassicGroups) {
  Member classic;
  classic.join(bench);
  bench.pass(1_s);
  ASSERT_EQ(classic.joined(bench), ErrorCode::kNone);
  classic.sync(bench);
  ASSERT_EQ(commit(classic.id, classic.generation, 0), ErrorCode::kNone);
  EXPECT_EQ(a.beat(bench), ErrorCode::kGroupIdNotFound);
  bench.pass(10_s);

  bench.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  EXPECT_EQ(a.beat(bench), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(listed(), "classic Empty");
  bench.refuse_appends = ErrorCode::kNone;
  ASSERT_TRUE(stabilize(bench, {&a}));
  EXPECT_GT(a.epoch, classic.generation + 1) << "I-G7";
  EXPECT_FALSE(bench.table.find("g")->state);
  EXPECT_EQ(bench.describe("g").error_code, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(Consumer{"c"}.beat(bench), ErrorCode::kGroupIdNotFound);
  Member next;
  next.join(bench);
  EXPECT_EQ(next.joined(bench), ErrorCode::kInconsistentGroupProtocol);

  const int32_t epoch = a.epoch;
  a.leave(bench);
  bench.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  next.join(bench);
  EXPECT_EQ(listed(), "streams Empty");
  bench.refuse_appends = ErrorCode::kNone;
  next.join(bench);
  bench.pass(1_s);
  ASSERT_EQ(next.joined(bench), ErrorCode::kNone);
  EXPECT_GT(next.generation, epoch) << "I-G7";
  EXPECT_TRUE(bench.table.find("g")->streams.empty());
  EXPECT_EQ(offsets(), 1u);
}

TEST_F(StreamsGroups, DoNotTakeOverAConsumerGroup) {
  Consumer consumer{"c"};
  ASSERT_EQ(consumer.beat(bench), ErrorCode::kNone);
  consumer.leave(bench);
  EXPECT_EQ(a.beat(bench), ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(bench.streams_describe("g").error_code, ErrorCode::kGroupIdNotFound);
}

}  // namespace
}  // namespace taffrail::group::test
