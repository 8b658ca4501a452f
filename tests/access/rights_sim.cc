// Goal: a client neither learns nor changes anything beyond its rights, in the cases that one
// refusal for each request does not cover. Method: examples against a broker of three shards.
#include "access/support/ruled_broker.h"
#include "api/access/audit.h"
#include "api/access/quotas.h"
#include "api/fetch_sessions.h"
#include "protocol/messages.h"

namespace taffrail::test {
namespace rights {

using namespace protocol;
using enum security::Operation;
using Codes = std::set<int>;
constexpr auto kTopic = security::ResourceType::kTopic;
constexpr auto kGroup = security::ResourceType::kGroup;
constexpr auto kTransactionalId = security::ResourceType::kTransactionalId;

ProduceRequest produce_to(const std::vector<std::string>& topics) {
  ProduceRequest request{.acks = -1, .timeout_ms = 5000};
  for (const std::string& name : topics)
    request.topic_data.push_back({.name = name, .partition_data = {{.records = one_record()}}});
  return request;
}

FetchRequest fetch_of_t() {
  FetchRequest request;
  auto& topic = request.topics.emplace_back();
  topic.topic = "t";
  for (int32_t index = 0; index < 4; ++index)
    topic.partitions.push_back({.partition = index, .partition_max_bytes = 10'000});
  return request;
}

struct Rights : testing::Test, RuledBroker {
  void create_coordinator(CoordinatorType type, std::string key) {
    ask(FindCoordinatorRequest{.key = std::move(key), .key_type = type}, 3);
    EXPECT_EQ(cluster.await_settled(60_s), std::nullopt);
    world.run_for(1_s);
  }
};

TEST_F(Rights, AShareSessionLosesItsTopicWithTheRight) {
  set_rules({allow(kRead, kGroup, "g"), allow(kRead, kTopic, "t")});
  // The group has no queue, so a fetch with the right waits for one.
  ShareFetchRequest request{.group_id = "g", .member_id = "m", .max_records = 1};
  request.topics = {{id_of("t"), {{0}, {1}, {2}, {3}}}};
  world.spawn(cluster.broker(0), "revoke", [&](Task& task, Runtime& runtime) {
    (void)runtime.sleep_for(task, 2_s);
    EXPECT_TRUE(broker().controller().submit(task, DeleteRulesCommand{{{}}}, runtime.now() + 5_s));
    const CreateRulesCommand group_alone{{allow(kRead, kGroup, "g")}};
    EXPECT_TRUE(broker().controller().submit(task, group_alone, runtime.now() + 5_s));
  });
  connected([&](Task& task, client::KafkaConnection& connection) {
    const auto next = [&](int32_t max_wait_ms) {
      request.max_wait_ms = max_wait_ms;
      const Codes codes = codes_in(connection.call(task, request, Instant::never()).value());
      request.topics.clear();
      ++request.share_session_epoch;
      return codes;
    };
    EXPECT_EQ(next(0), Codes{78});
    EXPECT_EQ(next(10'000), Codes{29});
    (void)world.runtime(cluster.client(0)).sleep_for(task, 1_s);
    EXPECT_EQ(next(0), Codes{29});
  });
}

TEST_F(Rights, AWaitingShareFetchEndsWithTheRightToItsGroup) {
  set_rules({allow(kRead, kGroup, "g"), allow(kRead, kTopic, "t")});
  ShareFetchRequest request{
      .group_id = "g", .member_id = "m", .max_wait_ms = 20'000, .max_records = 1};
  request.topics = {{id_of("t"), {{0}, {1}, {2}, {3}}}};
  world.spawn(cluster.broker(0), "revoke", [&](Task& task, Runtime& runtime) {
    (void)runtime.sleep_for(task, 2_s);
    // The right to the topic never lapses, since that would end the wait too.
    DeleteRulesCommand of_groups{{{}}};
    of_groups.filters[0].type = kGroup;
    EXPECT_TRUE(broker().controller().submit(task, of_groups, runtime.now() + 5_s));
  });
  connected([&](Task& task, client::KafkaConnection& connection) {
    const Instant began = world.now();
    EXPECT_EQ(codes_in(connection.call(task, request, Instant::never()).value()), Codes{78});
    EXPECT_LT(world.now() - began, 10_s);
    request.share_session_epoch = 1;
    EXPECT_EQ(codes_in(connection.call(task, request, Instant::never()).value()), Codes{30});
  });
}

TEST_F(Rights, MetadataHidesWhetherATopicExists) {
  set_rules({allow(kRead, kTopic, "t"), allow(kDescribe, kTopic, "new")});
  MetadataRequest request{.include_topic_authorized_operations = true};
  const auto all = ask(request, 12).topics;
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].topic_authorized_operations, 1 << 3 | 1 << 8);
  EXPECT_EQ(ask(DescribeTopicPartitionsRequest{}, 0).topics.size(), 1u);
  request.topics = {{{{}, "u"}, {{}, "none"}, {{}, "new"}, {id_of("u"), {}}}};
  const auto named = ask(request, 12).topics;
  ASSERT_EQ(named.size(), 4u);
  for (const auto& topic : named) {
    EXPECT_EQ(codes_in(topic), Codes{29});
    EXPECT_NE(topic.name.has_value(), !topic.topic_id.is_zero());
  }
  world.run_for(2_s);
  EXPECT_EQ(image().topics().size(), 2u);
  set_rules({allow(kDescribe, kTopic, "new"), allow(kCreate, kTopic, "new")});
  ask(request, 12);
  world.run_for(2_s);
  EXPECT_EQ(image().topics().size(), 3u);
}

TEST_F(Rights, AProduceIsRefusedTopicByTopic) {
  set_rules({allow(kWrite, kTopic, "t")});
  const auto topics = ask(produce_to({"u", "t", "none"}), 9).responses;
  ASSERT_EQ(topics.size(), 3u);
  EXPECT_EQ(topics[0].partition_responses[0].error_message,
            "User:ANONYMOUS needs Write on Topic u.");
  EXPECT_EQ(codes_in(topics[1]), Codes{});
  EXPECT_EQ(codes_in(topics[2]), Codes{29});
  ProduceRequest unnamed = produce_to({"t"});
  unnamed.topic_data[0].partition_data[0].records = one_record(ProducerId(7), ProducerEpoch(0));
  EXPECT_EQ(codes_in(ask(unnamed, 12)), Codes{53});
  unnamed.topic_data[0].name = "u";
  EXPECT_EQ(codes_in(ask(unnamed, 12)), Codes{53}) << "the missing id comes before the topic";
  connected([&](Task& task, client::KafkaConnection& connection) {
    ProduceRequest silent = produce_to({"u"});
    silent.acks = 0;
    EXPECT_FALSE(connection.call(task, silent, Instant::never(), 9).has_value());
  });
  EXPECT_EQ(lines_with("acks=0 was refused"), 1u);
  set_rules({allow(kAll, kTopic, "*")});
  EXPECT_EQ(ask(produce_to({"u"}), 9).responses[0].partition_responses[0].base_offset, Offset(0));
}

TEST_F(Rights, ARefusalByIdNamesTheTopicOnlyWithDescribe) {
  ProduceRequest produce = produce_to({"", ""});
  produce.topic_data[0].topic_id = id_of("u");
  produce.topic_data[1].topic_id = {7, 7};
  const auto topics = ask(produce, 13).responses;
  EXPECT_EQ(topics.at(0).partition_responses[0].error_message,
            "User:ANONYMOUS needs Write on Topic " + id_of("u").text() + ".");
  // The message shows that the guard has answered, and not a shard that may know the id.
  EXPECT_EQ(topics.at(1).partition_responses[0].error_message,
            "This server does not host this topic ID.");
  set_rules({allow(kDescribe, kTopic, "t")});
  const auto deleted =
      ask(DeleteTopicsRequest{.topics = {{{}, id_of("t")}, {{}, id_of("u")}}}, 6).responses;
  EXPECT_EQ(deleted.at(0).name, "t");
  EXPECT_EQ(deleted.at(1).name, std::nullopt);
  EXPECT_EQ(codes_in(deleted), Codes{29});
}

TEST_F(Rights, ARevocationReachesASessionAndAWaitingFetch) {
  set_rules({allow(kAll, kTopic, "t"), allow_on_cluster(kAlter)});
  connected([&](Task& task, client::KafkaConnection& connection) {
    FetchRequest first = fetch_of_t();
    first.session_epoch = 0;
    const FetchResponse opened = connection.call(task, first, Instant::never(), 12).value();
    ASSERT_EQ(codes_in(opened), Codes{});
    ASSERT_NE(opened.session_id, 0);
    const FetchRequest next{
        .max_wait_ms = 5000, .min_bytes = 1, .session_id = opened.session_id, .session_epoch = 1};
    const auto waiting = connection.submit(next, 12).value();
    const DeleteAclsRequest revoke{
        .filters = {{.resource_type_filter = 2, .operation = 1, .permission_type = 1}}};
    ASSERT_TRUE(connection.submit(revoke, 3).has_value());
    EXPECT_EQ(codes_in(connection.receive<FetchResponse>(task, *waiting, Instant::never()).value()),
              Codes{29});
  });
}

TEST(FetchSession, BelongsToItsPrincipal) {
  CounterRandom random(1);
  FetchSessions sessions(random, {});
  FetchRequest first = fetch_of_t();
  first.session_epoch = 0;
  const int32_t id = sessions.begin(first, 12, {}, "User:a").session;
  const auto turn = [&](int32_t epoch, std::string_view principal) {
    FetchRequest request{.session_id = id, .session_epoch = epoch};
    return sessions.begin(request, 12, {}, principal).refused;
  };
  EXPECT_EQ(turn(1, "User:b"), ErrorCode::kFetchSessionIdNotFound);
  turn(-1, "User:b");
  EXPECT_EQ(turn(1, "User:a"), ErrorCode::kNone);
}

TEST_F(Rights, ListsOfGroupsAndOffsetsAreFiltered) {
  set_rules({allow(kAll, kTopic, "*"), allow(kAll, kGroup, "*")});
  create_coordinator(CoordinatorType::kGroup, "g");
  for (const char* group : {"g", "h"}) {
    OffsetCommitRequest commit{.group_id = group};
    for (const char* name : {"t", "u"}) commit.topics.push_back({.name = name, .partitions = {{}}});
    ASSERT_EQ(codes_in(ask(commit, 8)), Codes{});
  }
  set_rules({allow(kDescribe, kTopic, "t"), allow(kDescribe, kGroup, "g")});
  EXPECT_EQ(ask(ListGroupsRequest{}, 4).groups.size(), 1u);
  EXPECT_EQ(ask(OffsetFetchRequest{.group_id = "g", .topics = std::nullopt}, 7).topics.size(), 1u);
  OffsetFetchRequest twice;
  twice.groups = {{.group_id = "g", .topics = std::nullopt}, {.group_id = "g"}};
  EXPECT_EQ(ask(twice, 9).groups.at(0).topics.size(), 1u);
  const DescribeGroupsRequest describe{.groups = {"g"}, .include_authorized_operations = true};
  EXPECT_EQ(ask(describe, 5).groups.at(0).authorized_operations, 1 << 8);
  set_rules({allow_on_cluster(kDescribe)});
  EXPECT_EQ(ask(ListGroupsRequest{}, 4).groups.size(), 2u);
}

TEST_F(Rights, ARegularExpressionFollowsTheRules) {
  set_rules({allow(kDescribe, kTopic, "t"), allow(kRead, kGroup, "g")});
  create_coordinator(CoordinatorType::kGroup, "g");
  ConsumerGroupHeartbeatRequest join{
      .group_id = "g", .member_id = "m", .rebalance_timeout_ms = 1000};
  join.subscribed_topic_regex = "[tu]";
  join.topic_partitions.emplace();
  EXPECT_EQ(ask(join, 1).assignment.value().topic_partitions.size(), 1u);
  set_rules({allow(kDescribe, kTopic, "*"), allow(kRead, kGroup, "g")});
  world.run_for(11_s);
  EXPECT_EQ(ask(join, 1).assignment.value().topic_partitions.size(), 2u);
  set_rules({allow(kDescribe, kTopic, "t"), allow(kRead, kGroup, "g")});
  EXPECT_EQ(codes_in(ask(ConsumerGroupDescribeRequest{.group_ids = {"g"}}, 1)), Codes{29});
}

TEST_F(Rights, WhatIsRefusedNeverJoinsATransaction) {
  set_rules({allow(kWrite, kTopic, "t"), allow(kWrite, kTransactionalId, "x")});
  create_coordinator(CoordinatorType::kTransaction, "x");
  const auto producer =
      ask(InitProducerIdRequest{.transactional_id = "x", .transaction_timeout_ms = 60'000}, 5);
  ASSERT_EQ(codes_in(producer), Codes{});
  const AddPartitionsToTxnRequest add{.v3_and_below_transactional_id = "x",
                                      .v3_and_below_producer_id = producer.producer_id,
                                      .v3_and_below_producer_epoch = producer.producer_epoch,
                                      .v3_and_below_topics = {{"t", {1}}, {"u", {1}}}};
  EXPECT_EQ(codes_in(ask(add, 3)), (Codes{29, 55}));
  ProduceRequest produce = produce_to({"t", "u"});
  produce.transactional_id = "x";
  for (auto& topic : produce.topic_data)
    topic.partition_data[0].records = one_record(producer.producer_id, producer.producer_epoch);
  EXPECT_EQ(codes_in(ask(produce, 12)), Codes{29});
  const auto joined = [&] {
    return ask(DescribeTransactionsRequest{{"x"}}, 0).transaction_states.at(0).topics;
  };
  set_rules({allow(kDescribe, kTopic, "*"), allow(kDescribe, kTransactionalId, "x")});
  EXPECT_EQ(joined(), (std::vector<DescribeTransactionsResponse::Topic>{{"t", {0}}}));
  EXPECT_EQ(ask(ListTransactionsRequest{}, 0).transaction_states.size(), 1u);
  set_rules({allow(kDescribe, kTransactionalId, "x")});
  EXPECT_TRUE(joined().empty());
  set_rules({});
  EXPECT_TRUE(ask(ListTransactionsRequest{}, 0).transaction_states.empty());
}

TEST_F(Rights, CreateTopicsShowsConfigsOnlyWithDescribeConfigs) {
  set_rules({allow_on_cluster(kCreate), allow(kDescribeConfigs, kTopic, "a")});
  const auto topics = ask(CreateTopicsRequest{{{"a", 1, 1}, {"b", 1, 1}}}, 7).topics;
  EXPECT_FALSE(topics.at(0).configs.value().empty());
  EXPECT_EQ(topics.at(1).topic_config_error_code, ErrorCode::kTopicAuthorizationFailed);
  EXPECT_TRUE(topics.at(1).configs.value().empty());
  EXPECT_EQ(lines_with("request=CreateTopics: create topic b"), 1u);
}

TEST_F(Rights, RulesAreCreatedDescribedAndDeletedByRequests) {
  set_rules({allow_on_cluster(kAlter)});
  const CreateAclsRequest create{{{2, "t", 3, "User:ANONYMOUS", "*", 4, 3},
                                  {2, "t", 3, "User:b\n", "10.0.0.0/8", 3, 2},
                                  {2, "", 3, "User:b", "*", 3, 3}}};
  const DeleteAclsRequest erase{{{2, "t", 2, "User:ANONYMOUS", {}, 1, 1}}};
  connected([&](Task& task, client::KafkaConnection& connection) {
    const auto codes = [&](const auto& request) {
      return codes_in(connection.call(task, request, Instant::never(), 9).value());
    };
    EXPECT_EQ(codes(create), Codes{42});
    EXPECT_EQ(codes(produce_to({"t"})), Codes{});
    EXPECT_EQ(codes(erase), Codes{});
    EXPECT_EQ(codes(produce_to({"t"})), Codes{29}) << "the connection forgets its rights";
  });
  const auto resources = ask(DescribeAclsRequest{2, "t", 2, {}, {}, 1, 1}, 3).resources;
  ASSERT_EQ(resources.size(), 1u);
  EXPECT_EQ(resources[0].acls,
            (std::vector<DescribeAclsResponse::Acl>{{"User:b\n", "10.0.0.0/8", 3, 2}}));
  EXPECT_EQ(lines_with("request=CreateAcls: add the rule"), 3u);
  EXPECT_EQ(lines_with("User:b\n"), 0u);
}

TEST_F(Rights, RepeatedRefusalsAreCountedIntoOneLine) {
  connected([&](Task& task, client::KafkaConnection& connection) {
    for (int i = 0; i < 5; ++i)
      ASSERT_TRUE(connection.call(task, produce_to({"t"}), Instant::never(), 9).has_value());
  });
  EXPECT_EQ(lines_with("request=Produce needs="), 1u);
  world.run_for(Audit::kInterval);
  EXPECT_EQ(lines_with("no rule allows it (repeated 4 times)"), 1u);
  std::vector<std::string> many;
  for (size_t i = 0; i < Audit::kLinesMax + 7; ++i) many.push_back(std::to_string(i));
  ask(produce_to(many), 9);
  world.run_for(Audit::kInterval);
  EXPECT_EQ(lines_with("7 more logins and refusals were not written"), 1u);
}

TEST_F(Rights, AFloodOfChangesIsCutShortAndHidesNoOtherRequest) {
  set_rules({allow_on_cluster(kAll)});
  DeleteTopicsRequest absent;
  for (size_t i = 0; i < Audit::kLinesMax + 7; ++i) absent.topic_names.push_back(std::to_string(i));
  ask(absent, 4);
  const CreateAclsRequest create{{{2, "t", 3, "User:b", "*", 4, 3}}};
  for (int i = 0; i < 2; ++i) ask(create, 3);
  world.run_for(Audit::kInterval);
  EXPECT_EQ(lines_with("request=DeleteTopics: delete topic"), Audit::kLinesMax);
  EXPECT_EQ(lines_with("7 more changes were not written for User:ANONYMOUS"), 1u);
  EXPECT_EQ(lines_with("request=CreateAcls: add the rule"), 2u);
  EXPECT_EQ(lines_with("(repeated"), 0u);
}

TEST(AclModes, WarnOnlyLogsExceptForChangesOfRules) {
  RuledBroker b(security::AclMode::kWarn);
  EXPECT_EQ(codes_in(b.ask(produce_to({"t"}), 9)), Codes{});
  EXPECT_EQ(codes_in(b.ask(fetch_of_t(), 12)), Codes{});
  EXPECT_EQ(b.ask(MetadataRequest{}, 12).topics.size(), 2u);
  EXPECT_EQ(codes_in(b.ask(CreateAclsRequest{.creations = {{}}}, 3)), Codes{31});
  b.world.run_for(Audit::kInterval + 1_s);
  EXPECT_EQ(b.broker().audit().warnings().count, 4u) << "the produce, and the fetch on 3 shards";
}

TEST(AclModes, OffPermitsEverythingAndStoresNoRule) {
  RuledBroker b(security::AclMode::kOff);
  EXPECT_EQ(codes_in(b.ask(produce_to({"t"}), 9)), Codes{});
  EXPECT_EQ(codes_in(b.ask(CreateAclsRequest{.creations = {{}}}, 3)), Codes{54});
  EXPECT_EQ(b.lines_with("principal="), 0u);
}

TEST(UserQuotas, HaveABucketForEachUser) {
  ClusterSettings settings;
  settings.quotas[{{"user", std::nullopt}}]["producer_byte_rate"] = 1;
  settings.quotas[{{"user", "a"}}]["producer_byte_rate"] = 2;
  const auto limit = [&](std::string_view user) {
    return find_quota(settings, QuotaKind::kProduce, user, "client").value();
  };
  EXPECT_EQ(limit("a").per_1000_s, 2000);
  EXPECT_EQ(limit("b").per_1000_s, 1000);
  EXPECT_NE(limit("b").bucket, limit("c").bucket);
}

}  // namespace rights
}  // namespace taffrail::test
