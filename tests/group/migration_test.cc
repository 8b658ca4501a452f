// Goal: a group with members moves between the two protocols without anybody losing what it reads
// (KIP-848, "Migration"). Method: members of both protocols and a coordinator whose log the test
// commits.
#include <gtest/gtest.h>

#include "group/consumer/protocol.h"
#include "group/support/consumer.h"
#include "group/support/streams.h"

namespace taffrail::group::test {
namespace {

/// A member of the classic protocol that joins, syncs and heartbeats as consumers do; it leads
/// where it is asked to.
struct Classic {
  std::string id = {};
  std::optional<std::string> instance = {};
  int32_t generation = -1;
  NamedPartitions owned = {};

  JoinGroupResponse join(Bench& bench) {
    JoinGroupRequest request;
    request.group_id = "g";
    request.session_timeout_ms = 10'000;
    request.rebalance_timeout_ms = 20'000;
    request.group_instance_id = instance;
    request.protocol_type = "consumer";
    request.protocols.push_back({"range", subscription({"t"}), {}});
    JoinGroupResponse answer;
    for (int i = 0; i < 3; ++i) {
      request.member_id = id;
      const Token token = bench.join(request);
      if (!bench.answered(token)) bench.pass(1_s);
      answer = bench.get<JoinGroupResponse>(token);
      id = answer.member_id;
      generation = answer.generation_id;
      if (answer.error_code != ErrorCode::kMemberIdRequired) break;
    }
    return answer;
  }
  /// A leader gives everybody in `shares` its own.
  ErrorCode sync(Bench& bench, const std::map<std::string, NamedPartitions>& shares = {}) {
    SyncGroupRequest request;
    request.group_id = "g";
    request.generation_id = generation;
    request.member_id = id;
    request.group_instance_id = instance;
    for (const auto& [member, partitions] : shares)
      request.assignments.push_back({member, make_assignment(0, partitions), {}});
    const auto answer = bench.get<SyncGroupResponse>(bench.sync(request));
    if (answer.error_code == ErrorCode::kNone)
      owned = parse_assignment(answer.assignment.view()).value_or(ClassicAssignment()).partitions;
    return answer.error_code;
  }
  ErrorCode beat(Bench& bench) const {
    return bench.get<HeartbeatResponse>(bench.heartbeat("g", id, generation, instance)).error_code;
  }
  /// Heartbeats, and joins again where it is told to.
  void live(Bench& bench) {
    if (beat(bench) != ErrorCode::kRebalanceInProgress) return;
    owned.clear();
    if (join(bench).error_code == ErrorCode::kNone) (void)sync(bench);
  }
};

Options options_with(Migration policy) {
  Options options = consumer_options();
  options.consumer_migration = policy;
  return options;
}

struct Migrating : Bench {
  explicit Migrating(Migration policy = Migration::kBidirectional)
      : Bench(1, options_with(policy)) {
    topics.set("t", 4);
  }
  /// A classic group of one, which has everything.
  void found(Classic& a) {
    ASSERT_EQ(a.join(*this).error_code, ErrorCode::kNone);
    ASSERT_EQ(a.sync(*this, {{a.id, {{"t", {0, 1, 2, 3}}}}}), ErrorCode::kNone);
    ASSERT_EQ(a.owned.at("t").size(), 4u);
  }
  std::string type() const { return coordinator->list().at(0).group_type; }
  const StoredGroup& stored() const { return *table.find("g"); }
};

TEST(Migration, AConsumerJoinsAClassicGroupAndBothShare) {
  Migrating w;
  Classic a;
  w.found(a);
  (void)w.commit(committing("g", a.id, a.generation, 7));
  Consumer b{.id = "b"};
  EXPECT_EQ(b.beat(w), ErrorCode::kNone);
  EXPECT_EQ(w.type(), "consumer");
  EXPECT_FALSE(w.stored().state.has_value());
  EXPECT_EQ(b.text(w), "");
  // The classic member keeps what it has until it has joined again.
  EXPECT_EQ(a.beat(w), ErrorCode::kRebalanceInProgress);
  for (int i = 0; i < 4; ++i) {
    a.live(w);
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  }
  EXPECT_EQ(b.text(w), "t2 t3");
  EXPECT_EQ(a.owned, (NamedPartitions{{"t", {0, 1}}}));
  EXPECT_EQ(w.consumer_describe("g").group_state, "Stable");
  const auto commit = [&](const std::string& member, int32_t epoch) {
    return w.get<OffsetsReply>(w.commit(committing("g", member, epoch, 8), 8)).error;
  };
  EXPECT_EQ(commit(a.id, a.generation), ErrorCode::kNone);
  EXPECT_EQ(commit(a.id, a.generation - 1), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(w.stored().offsets.size(), 1u);
}

TEST(Migration, WhenTheLastConsumerLeavesTheGroupIsClassicAgain) {
  Migrating w;
  Classic a;
  w.found(a);
  Consumer b{.id = "b"};
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  const int32_t epoch = w.stored().consumers.epoch->epoch;
  EXPECT_EQ(b.leave(w), ErrorCode::kNone);
  EXPECT_EQ(w.type(), "classic");
  EXPECT_TRUE(w.stored().consumers.empty());
  // The next generation is above every epoch that was told.
  EXPECT_NE(a.beat(w), ErrorCode::kNone);
  ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
  EXPECT_GT(a.generation, epoch);
  EXPECT_EQ(a.sync(w, {{a.id, {{"t", {0, 1, 2, 3}}}}}), ErrorCode::kNone);
  EXPECT_EQ(w.stored().state->members.size(), 1u);
}

TEST(Migration, ClassicMembersCanCommitAfterTheLastConsumerHasGone) {
  for (const bool leaves : {true, false}) {
    Migrating w;
    Classic a;
    w.found(a);
    Consumer b{.id = "b"};
    for (int i = 0; i < 4; ++i) {
      ASSERT_EQ(b.beat(w), ErrorCode::kNone);
      a.live(w);
    }
    if (leaves) (void)b.leave(w);
    for (int i = 0; i < 10 && w.type() == "consumer"; ++i) {
      ASSERT_EQ(a.beat(w), ErrorCode::kNone);
      w.pass(5_s);
    }
    ASSERT_EQ(w.type(), "classic");
    EXPECT_EQ(a.beat(w), ErrorCode::kRebalanceInProgress);
    EXPECT_EQ(w.get<OffsetsReply>(w.commit(committing("g", a.id, a.generation, 8))).error,
              ErrorCode::kNone);
  }
}

TEST(Migration, ThereAndBackAgainGivesNoPartitionTwoOwners) {
  Migrating w;
  w.topics.set("t", 6);
  Consumer c{.id = "c"};
  ASSERT_TRUE(settle(w, {&c}));
  Classic a;
  ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
  ASSERT_EQ(a.sync(w), ErrorCode::kNone);
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(c.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  ASSERT_EQ(a.owned.at("t").size(), 3u);
  // The target gives one of a's partitions to b, and c restarts before a has heard of that.
  Classic b;
  ASSERT_EQ(b.join(w).error_code, ErrorCode::kNone);
  ASSERT_EQ(b.sync(w), ErrorCode::kNone);
  ASSERT_EQ(c.leave(w), ErrorCode::kNone);
  Consumer again{.id = "again"};
  ASSERT_EQ(again.beat(w), ErrorCode::kNone);
  ASSERT_EQ(b.join(w).error_code, ErrorCode::kNone);
  ASSERT_EQ(b.sync(w), ErrorCode::kNone);
  for (const int32_t partition : a.owned.at("t")) {
    EXPECT_EQ(std::ranges::count(b.owned["t"], partition), 0) << partition;
    EXPECT_EQ(std::ranges::count(again.owned[w.topics.id("t")], partition), 0) << partition;
  }
}

TEST(Migration, LosingTheLastConsumerMakesTheGroupClassic) {
  Migrating w;
  Classic a;
  w.found(a);
  Consumer b{.id = "b"};
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  for (int i = 0; i < 10 && w.type() == "consumer"; ++i) {
    w.pass(5_s);
    a.live(w);
  }
  EXPECT_EQ(w.type(), "classic");
}

void leave(Migrating& w, const std::string& member) {
  LeaveGroupRequest request;
  request.group_id = "g";
  request.members = {{member, {}, {}, {}}};
  EXPECT_EQ(w.get<LeaveGroupResponse>(w.leave(request)).members.at(0).error_code, ErrorCode::kNone);
}

TEST(Migration, WhereItIsNotAllowedAClassicGroupWithMembersStaysClassic) {
  for (const Migration policy : {Migration::kDisabled, Migration::kDowngrade}) {
    Migrating w(policy);
    Classic a;
    w.found(a);
    Consumer b{.id = "b"};
    EXPECT_EQ(b.beat(w), ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(w.type(), "classic");
    EXPECT_EQ(a.beat(w), ErrorCode::kNone);
    // One without members is anybody's.
    leave(w, a.id);
    ASSERT_TRUE(settle(w, {&b}));
    EXPECT_EQ(w.type(), "consumer");
    EXPECT_EQ(b.text(w), "t0 t1 t2 t3");
  }
}

TEST(Migration, WhereItIsNotAllowedAGroupOfClassicMembersStaysAConsumerGroup) {
  for (const Migration policy : {Migration::kDisabled, Migration::kUpgrade}) {
    Migrating w(policy);
    Consumer b{.id = "b"};
    ASSERT_TRUE(settle(w, {&b}));
    Classic a;
    ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
    ASSERT_EQ(a.sync(w), ErrorCode::kNone);
    EXPECT_EQ(b.leave(w), ErrorCode::kNone);
    EXPECT_EQ(w.type(), "consumer");
    for (int i = 0; i < 4; ++i) a.live(w);
    EXPECT_EQ(a.owned, (NamedPartitions{{"t", {0, 1, 2, 3}}}));
    w.fail_over();
    EXPECT_EQ(a.beat(w), ErrorCode::kNone);
    EXPECT_EQ(w.type(), "consumer");
    leave(w, a.id);
    Classic c;
    EXPECT_EQ(c.join(w).error_code, ErrorCode::kNone);
    EXPECT_EQ(w.type(), "classic") << "without members it is anybody's";
  }
}

TEST(Migration, EachPolicyHasKafkasNameAndAllowsItsOwnWay) {
  const auto is = [](std::string_view name, bool up, bool down) {
    const auto policy = find_migration(name);
    ASSERT_TRUE(policy.has_value()) << name;
    EXPECT_EQ(migration_name(*policy), name);
    EXPECT_EQ(allows_upgrade(*policy), up) << name;
    EXPECT_EQ(allows_downgrade(*policy), down) << name;
    Migrating w(*policy);
    Classic a;
    w.found(a);
    Consumer b{.id = "b"};
    EXPECT_EQ(b.beat(w) == ErrorCode::kNone, up) << name;
  };
  is("disabled", false, false);
  is("upgrade", true, false);
  is("downgrade", false, true);
  is("bidirectional", true, true);
  EXPECT_FALSE(find_migration("UPGRADE").has_value());
  EXPECT_EQ(Options().consumer_migration, Migration::kBidirectional);
}

TEST(Migration, AStaticMemberChangesItsProtocolInPlace) {
  Migrating w;
  Classic a{.instance = "i"};
  w.found(a);
  Consumer b{.id = "b", .instance = "i"};
  ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  ASSERT_TRUE(settle(w, {&b}));
  EXPECT_EQ(b.text(w), "t0 t1 t2 t3");
  EXPECT_EQ(w.stored().consumers.members.size(), 1u);
  EXPECT_EQ(a.beat(w), ErrorCode::kFencedInstanceId);
  // And back: it was the only one of the newer protocol.
  Classic c{.instance = "i"};
  EXPECT_EQ(c.join(w).error_code, ErrorCode::kNone);
  EXPECT_EQ(w.type(), "classic");
}

TEST(Migration, GroupsThatAreNotUnderstoodStayClassic) {
  Migrating w;
  Member m;  // What it gives is no assignment.
  m.join(w);
  w.pass(1_s);
  ASSERT_EQ(m.joined(w), ErrorCode::kNone);
  m.sync(w);
  Consumer b{.id = "b"};
  EXPECT_EQ(b.beat(w), ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(w.type(), "classic");
  EXPECT_EQ(w.get<HeartbeatResponse>(w.heartbeat("g", m.id, m.generation)).error_code,
            ErrorCode::kNone);
}

// Numbers are told once, whatever they are called.
TEST(Migration, NumbersGoOnThroughEmptyGroups) {
  Migrating w;
  Consumer b{.id = "b"};
  ASSERT_TRUE(settle(w, {&b}));
  (void)b.leave(w);
  const int32_t epoch = w.stored().consumers.epoch->epoch;
  Classic a;
  ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
  EXPECT_GT(a.generation, epoch);
  EXPECT_EQ(a.sync(w, {{a.id, {{"t", {0, 1, 2, 3}}}}}), ErrorCode::kNone);
  LeaveGroupRequest leave;
  leave.group_id = "g";
  leave.members = {{a.id, {}, {}, {}}};
  (void)w.leave(leave);
  const int32_t generation = w.stored().state->generation;
  Consumer c{.id = "c"};
  ASSERT_TRUE(settle(w, {&c}));
  EXPECT_GT(c.epoch, generation);
}

TEST(Migration, AClassicMemberJoinsAConsumerGroup) {
  Migrating w;
  Consumer b{.id = "b"};
  ASSERT_TRUE(settle(w, {&b}));
  Classic a;
  const auto joined = a.join(w);
  EXPECT_EQ(joined.error_code, ErrorCode::kNone);
  EXPECT_EQ(joined.leader, "");
  EXPECT_EQ(joined.protocol_name, "range");
  EXPECT_TRUE(joined.members.empty());
  EXPECT_EQ(a.sync(w), ErrorCode::kNone);
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  EXPECT_EQ(a.owned.at("t").size() + b.owned.begin()->second.size(), 4u);
  Classic outsider;
  JoinGroupRequest other;
  other.group_id = "g";
  other.session_timeout_ms = 10'000;
  other.protocol_type = "connect";
  other.protocols.push_back({"x", Slice("?"), {}});
  EXPECT_EQ(w.get<JoinGroupResponse>(w.join(other)).error_code,
            ErrorCode::kInconsistentGroupProtocol);
  LeaveGroupRequest leave;
  leave.group_id = "g";
  leave.members = {{a.id, {}, {}, {}}, {"b", {}, {}, {}}};
  const auto left = w.get<LeaveGroupResponse>(w.leave(leave));
  EXPECT_EQ(left.members[0].error_code, ErrorCode::kNone);
  EXPECT_EQ(left.members[1].error_code, ErrorCode::kUnknownMemberId);
  ASSERT_TRUE(settle(w, {&b}));
  EXPECT_EQ(b.text(w), "t0 t1 t2 t3");
}

TEST(Migration, AClassicMemberThatDoesNotComeBackIsOut) {
  Migrating w;
  Classic a;
  w.found(a);
  Consumer b{.id = "b"};
  ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  for (int i = 0; i < 5; ++i) {
    w.pass(5_s);
    (void)a.beat(w);  // It is there, and does not join.
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  }
  EXPECT_EQ(b.text(w), "t0 t1 t2 t3");
  EXPECT_EQ(a.beat(w), ErrorCode::kUnknownMemberId);
}

TEST(Migration, AMoveThatCouldNotBeAppendedDidNotHappen) {
  Migrating w;
  Classic a;
  w.found(a);
  w.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  Consumer b{.id = "b"};
  EXPECT_EQ(b.beat(w), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(w.type(), "classic");
  EXPECT_EQ(a.beat(w), ErrorCode::kNone);
  w.refuse_appends = ErrorCode::kNone;
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  w.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  EXPECT_EQ(b.leave(w), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(w.type(), "consumer");
  w.refuse_appends = ErrorCode::kNone;
  EXPECT_EQ(b.beat(w), ErrorCode::kNone);
  EXPECT_EQ(a.beat(w), ErrorCode::kNone);
}

TEST(Migration, AFailoverInTheMiddleGoesOn) {
  Migrating w;
  Classic a;
  w.found(a);
  Consumer b{.id = "b"};
  ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  w.fail_over();
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(b.beat(w), ErrorCode::kNone);
    a.live(w);
  }
  EXPECT_EQ(b.text(w), "t2 t3");
  (void)b.leave(w);
  w.fail_over();
  ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
  EXPECT_EQ(w.type(), "classic");
}

// The log ends before `end`, and no client returns.
void expect_a_whole_retention(const Bench& from, size_t end) {
  SCOPED_TRACE(end);
  Migrating w;
  w.wall = from.wall;
  for (size_t i = 0; i < end; ++i) w.table.apply(from.log[i]);
  w.fail_over();
  w.expire(WallTime());  // Too few brokers have reported their time.
  for (int i = 0; i < 2; ++i) {
    w.pass(60_s);
    w.expire();
  }
  ASSERT_NE(w.table.find("g"), nullptr);
  EXPECT_EQ(w.stored().offsets.size(), 1u);
  w.pass(w.options.offsets_retention);
  w.expire();
  EXPECT_EQ(w.table.find("g"), nullptr);
}

TEST(Migration, AConversionThatIsCutShortExpiresNoOffsetEarly) {
  Migrating w;
  Classic a;
  w.found(a);
  (void)w.commit(committing("g", a.id, a.generation, 7));
  w.wall.ms += w.options.offsets_retention.ms();
  const size_t first = w.log.size();
  Consumer b{.id = "b"};
  ASSERT_EQ(b.beat(w), ErrorCode::kNone);
  ASSERT_EQ(b.leave(w), ErrorCode::kNone);
  ASSERT_EQ(w.type(), "classic");
  // No batch ends between a tombstone and a value.
  for (size_t end = first; end < w.log.size(); ++end)
    if (encode(w.log[end - 1]).second || !encode(w.log[end]).second)
      expect_a_whole_retention(w, end);
}

TEST(Migration, AStreamsGroupThatIsCutAfterItsTopologyExpiresNoOffsetEarly) {
  Migrating w;
  (void)w.commit(committing("g", "", -1, 7));
  w.wall.ms += w.options.offsets_retention.ms();
  w.log.push_back(StreamsTopologyRecord{"g", protocol::StreamsGroupTopologyValue()});
  expect_a_whole_retention(w, w.log.size());
}

TEST(Migration, AClassicMemberThatJoinsWhileACutGroupIsDatedLeavesNothingOfIt) {
  for (const Record& rest : std::vector<Record>{
           StreamsTopologyRecord{"g", protocol::StreamsGroupTopologyValue()},
           RegexRecord{"g", "t.*", protocol::ConsumerGroupRegularExpressionValue()}}) {
    Migrating w;
    (void)w.commit(committing("g", "", -1, 7));
    w.table.apply(rest);
    w.fail_over();
    w.commits_at_once = false;
    w.expire();
    w.commits_at_once = true;
    Classic a;
    w.found(a);
    EXPECT_TRUE(w.stored().streams.empty() && w.stored().consumers.empty());
    w.wall.ms += w.options.offsets_retention.ms();
    w.pass(60_s);  // The member's session ends.
    w.expire();
    ASSERT_NE(w.table.find("g"), nullptr);
    EXPECT_EQ(w.stored().offsets.size(), 1u);
  }
}

// Calls `check` for logs in which a failover has left one record of a group, and no epoch.
void for_each_group_without_an_epoch(void (*check)(Migrating&)) {
  protocol::ConsumerGroupMemberMetadataValue member;
  member.subscribed_topic_names = {"t"};
  for (const Record& rest : std::vector<Record>{
           MemberRecord{"g", "gone", member},
           RegexRecord{"g", "t.*", protocol::ConsumerGroupRegularExpressionValue()}}) {
    SCOPED_TRACE(rest.index());
    Migrating w;
    (void)w.commit(committing("g", "", -1, 7));
    w.table.apply(rest);
    w.fail_over();
    check(w);
  }
}

TEST(Migration, AGroupWithoutAnEpochDoesNotTakeItsIdBackFromAClassicMember) {
  for_each_group_without_an_epoch([](Migrating& w) {
    Classic a;
    ASSERT_EQ(a.join(w).error_code, ErrorCode::kNone);
    ASSERT_EQ(a.sync(w, {{a.id, {{"t", {0, 1, 2, 3}}}}}), ErrorCode::kNone);
    for (int i = 0; i < 20; ++i) {
      w.pass(5_s);
      w.expire();
      ASSERT_NE(a.beat(w), ErrorCode::kUnknownMemberId);
      a.live(w);
    }
    EXPECT_EQ(w.type(), "classic");
    EXPECT_TRUE(w.stored().consumers.empty());
  });
}

TEST(Migration, AGroupWithoutAnEpochDoesNotShareItsIdWithAStreamsGroup) {
  for_each_group_without_an_epoch([](Migrating& w) {
    EXPECT_EQ(w.type(), "consumer");
    StreamThread thread{.id = "s"};
    EXPECT_EQ(thread.beat(w), ErrorCode::kGroupIdNotFound);
    EXPECT_TRUE(w.stored().streams.empty());
  });
}

TEST(Migration, AGroupWithoutAnEpochLeavesNoMemberInTheLog) {
  for_each_group_without_an_epoch([](Migrating& w) {
    Consumer b{.id = "b"};
    for (int i = 0; i < 20; ++i) {
      ASSERT_EQ(b.beat(w), ErrorCode::kNone);
      w.pass(5_s);
    }
    EXPECT_EQ(b.text(w), "t0 t1 t2 t3");
    ASSERT_EQ(b.leave(w), ErrorCode::kNone);
    EXPECT_TRUE(w.stored().consumers.members.empty());
  });
}

TEST(Migration, TwoKindsOfGroupUnderOneIdExpireNoOffset) {
  Migrating w;
  Classic a;
  w.found(a);
  (void)w.commit(committing("g", a.id, a.generation, 7));
  w.table.apply(MemberRecord{"g", "gone", protocol::ConsumerGroupMemberMetadataValue()});
  w.wall.ms += w.options.offsets_retention.ms();
  w.fail_over();
  w.expire();
  EXPECT_EQ(w.stored().offsets.size(), 1u);
}

}  // namespace
}  // namespace taffrail::group::test
