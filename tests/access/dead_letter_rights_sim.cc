// Goal: a group's configs let no client write to a topic, or read records, beyond its rights.
// Method: a client that may alter the group "g" sets its dead-letter configs with various rights.
#include "access/support/ruled_broker.h"
#include "api/guard.h"
#include "controller/configs/group_configs.h"
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "security/identity.h"

namespace taffrail::handlers {
Ruling<protocol::IncrementalAlterConfigsResponse> alters_configs(
    Guard& guard, protocol::IncrementalAlterConfigsRequest& message);
}  // namespace taffrail::handlers

namespace taffrail::test {
namespace dead_letter_rights {

using namespace protocol;
using enum security::Operation;
using Codes = std::set<int>;
using Changes = std::vector<std::pair<std::string_view, std::optional<std::string>>>;

security::Rule on(security::Operation operation, std::string topic) {
  return allow(operation, security::ResourceType::kTopic, std::move(topic));
}

struct DeadLetterRights : testing::Test, RuledBroker {
  void grant(std::vector<security::Rule> rules) {
    rules.push_back(allow(kAlterConfigs, security::ResourceType::kGroup, "g"));
    set_rules(std::move(rules));
  }
  static IncrementalAlterConfigsRequest request_of(const Changes& changes) {
    IncrementalAlterConfigsRequest request;
    request.resources.push_back({ConfigResourceType::kGroup, "g"});
    for (const auto& [name, value] : changes)
      request.resources[0].configs.push_back(
          {std::string(name), value ? AlterConfigOp::kSet : AlterConfigOp::kDelete, value});
    return request;
  }
  Codes alter(const Changes& changes) { return codes_in(ask(request_of(changes), 1)); }
  static AlterConfigsCommand administrators_copying() {
    using Op = AlterConfigsCommand::Op;
    return {{{static_cast<int8_t>(ConfigResourceType::kGroup),
              "g",
              {{std::string(kDeadLetterTopicConfig), Op::kSet, "dlq.safe"},
               {std::string(kDeadLetterCopyConfig), Op::kSet, "true"}}}}};
  }
  queue::Config stored() { return queue_config(image(), "g", {}); }
};

TEST_F(DeadLetterRights, NamingTheTopicNeedsWriteOnIt) {
  grant({on(kWrite, "dlq.mine")});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, "dlq.other"}}), Codes{29});
  AlterConfigsRequest replace;
  replace.resources.push_back(
      {ConfigResourceType::kGroup, "g", {{std::string(kDeadLetterTopicConfig), "dlq.other"}}});
  EXPECT_EQ(codes_in(ask(replace, 2)), Codes{29});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, " dlq.mine "}}), Codes{});
  EXPECT_EQ(image().settings().configs_of_group("g").size(), 1u);
  grant({});
  EXPECT_EQ(alter({{"share.delivery.count.limit", "3"}}), Codes{});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, std::nullopt}}), Codes{});
}

TEST_F(DeadLetterRights, CopyingNeedsReadOnEveryTopic) {
  const Changes both = {{kDeadLetterTopicConfig, "dlq.mine"}, {kDeadLetterCopyConfig, "TRUE"}};
  grant({on(kWrite, "dlq.mine"), on(kRead, "t"), on(kRead, "u")});
  EXPECT_EQ(alter(both), Codes{29});
  EXPECT_EQ(alter({{kDeadLetterCopyConfig, "true"}}), Codes{29});
  security::Rule secret = on(kRead, "u");
  secret.permission = security::Permission::kDeny;
  grant({on(kWrite, "dlq.mine"), on(kRead, "*"), secret});
  EXPECT_EQ(ask(request_of(both), 1).responses.at(0).error_message,
            "User:ANONYMOUS needs Read on every topic to use "
            "errors.deadletterqueue.copy.record.enable, unless taffrail.share.copy.topics lists "
            "the queue's topics.");
  grant({on(kWrite, "dlq.mine"), on(kRead, "*")});
  EXPECT_EQ(alter(both), Codes{});
  EXPECT_TRUE(stored().copies_dead_records);
}

TEST_F(DeadLetterRights, CopyingFromListedTopicsNeedsReadOnThose) {
  grant({on(kWrite, "dlq.mine"), on(kRead, "t")});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, "dlq.mine"},
                   {kDeadLetterCopyConfig, "true"},
                   {kCopiedTopicsConfig, "t"}}),
            Codes{});
  for (const char* wider : {"t, u", "", " ", ",", "*"})
    EXPECT_EQ(alter({{kCopiedTopicsConfig, wider}}), Codes{29}) << wider;
  EXPECT_EQ(alter({{kCopiedTopicsConfig, std::nullopt}}), Codes{29});
  EXPECT_EQ(alter({{kDeadLetterCopyConfig, "false"}, {kCopiedTopicsConfig, "u"}}), Codes{});
  EXPECT_EQ(alter({{kDeadLetterCopyConfig, "true"}}), Codes{29});
}

TEST_F(DeadLetterRights, ARuleProtectsATopicThatDoesNotExistYet) {
  for (const auto pattern : {security::PatternType::kLiteral, security::PatternType::kPrefixed}) {
    security::Rule secret = on(kRead, "later");
    secret.permission = security::Permission::kDeny;
    secret.pattern = pattern;
    grant({on(kRead, "*"), secret});
    EXPECT_EQ(alter({{kDeadLetterCopyConfig, "true"}}), Codes{29});
    EXPECT_EQ(alter({{kDeadLetterCopyConfig, "true"}, {kCopiedTopicsConfig, "later"}}), Codes{29});
  }
  EXPECT_EQ(alter({{kDeadLetterCopyConfig, "true"}, {kCopiedTopicsConfig, "t"}}), Codes{});
}

TEST_F(DeadLetterRights, OpeningAQueueNeedsReadInAStrictCluster) {
  grant({on(kDescribe, "t"), allow(kRead, security::ResourceType::kGroup, "g")});
  ShareGroupHeartbeatRequest join{"g", "member"};
  join.subscribed_topic_names = {{"t"}};
  EXPECT_EQ(ask(join, 1).error_message, "User:ANONYMOUS needs Read on Topic t.");
  submit(AlterConfigsCommand{{{static_cast<int8_t>(ConfigResourceType::kBroker),
                               "",
                               {{"taffrail.strict", AlterConfigsCommand::Op::kSet, "false"}}}}});
  world.run_for(1_s);
  EXPECT_NE(ask(join, 1).error_code, ErrorCode::kTopicAuthorizationFailed);
  EXPECT_EQ(lines_with("until taffrail.strict is true"), 1u);
}

TEST_F(DeadLetterRights, CopiesCannotBeRedirected) {
  submit(administrators_copying());
  grant({on(kWrite, "dlq.mine")});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, "dlq.mine"}}), Codes{29});
  EXPECT_EQ(alter({{kDeadLetterTopicConfig, "dlq.mine"}, {kDeadLetterCopyConfig, "false"}}),
            Codes{});
}

// The administrator's change is decided after the guard has run, and before the client's change.
TEST_F(DeadLetterRights, CopyingThatIsTurnedOnMeanwhileIsNotRedirected) {
  grant({on(kWrite, "dlq.mine")});
  IncrementalAlterConfigsRequest guarded = request_of({{kDeadLetterTopicConfig, "dlq.mine"}});
  ASSERT_TRUE(world.run_fiber(cluster.broker(0), [&](Task& task, Runtime&) {
    ConnectionInfo connection;
    connection.identity = std::make_shared<security::Identity>();
    handlers::Guard guard(task, {broker(), connection, 1}, "IncrementalAlterConfigs");
    EXPECT_TRUE(handlers::alters_configs(guard, guarded).runs_handler);
  }));
  submit(administrators_copying());
  grant({on(kAll, "*")});
  EXPECT_EQ(codes_in(ask(guarded, 1)), Codes{});
  EXPECT_EQ(stored().dead_letter_topic, "dlq.mine");
  EXPECT_FALSE(stored().copies_dead_records);
}

}  // namespace dead_letter_rights
}  // namespace taffrail::test
