// Goal: a streams group neither creates a topic for a client that may not create it, nor shows a
// topology to a client that may not describe its topics. Method: a broker that checks rights, whose
// rules the test changes between requests.
#include <gmock/gmock.h>

#include "access/support/ruled_broker.h"
#include "protocol/messages.h"

namespace taffrail::test {
namespace streams_rights {

using namespace protocol;
using enum security::Operation;
constexpr auto kGroup = security::ResourceType::kGroup;
constexpr auto kTopic = security::ResourceType::kTopic;

TEST(StreamsRights, InternalTopicsNeedTheMembersRights) {
  RuledBroker broker;
  std::vector<security::Rule> rules = {allow(kRead, kGroup, "g"), allow(kDescribe, kTopic, "t"),
                                       allow(kDescribe, kTopic, "log")};
  broker.set_rules(rules);
  (void)broker.ask(FindCoordinatorRequest{.key = "g"}, 3);
  broker.world.run_for(5_s);
  StreamsGroupHeartbeatRequest join{
      .group_id = "g", .member_id = "m", .rebalance_timeout_ms = 1000};
  join.topology = StreamsGroupHeartbeatRequest::Topology();
  join.topology->subtopologies.push_back(
      {.subtopology_id = "0", .source_topics = {"t"}, .state_changelog_topics = {{"log"}}});
  join.active_tasks = join.standby_tasks = join.warmup_tasks.emplace();

  const auto refused = broker.ask(join, 0);
  ASSERT_EQ(refused.error_code, ErrorCode::kNone);
  EXPECT_THAT(refused.status.value().back().status_detail,
              testing::HasSubstr("needs Create on Topic log"));
  broker.world.run_for(1_s);
  EXPECT_EQ(broker.image().find_topic("log"), nullptr);

  rules.push_back(allow(kCreate, kTopic, "log"));
  broker.set_rules(rules);
  (void)broker.ask(join, 0);
  broker.world.run_for(1_s);
  ASSERT_NE(broker.image().find_topic("log"), nullptr);
  EXPECT_EQ(broker.image().find_topic("log")->partitions.size(), 4u);

  const StreamsGroupDescribeRequest describe{{"g"}};
  EXPECT_TRUE(broker.ask(describe, 0).groups.at(0).topology);
  rules.resize(2);
  broker.set_rules(rules);
  const auto hidden = broker.ask(describe, 0).groups.at(0);
  EXPECT_EQ(hidden.error_code, ErrorCode::kTopicAuthorizationFailed);
  EXPECT_FALSE(hidden.topology);
  EXPECT_TRUE(hidden.members.empty());
}

}  // namespace streams_rights
}  // namespace taffrail::test
