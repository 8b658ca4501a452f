// Goal: rules have Kafka's meaning and names. Method: examples.
#include <gtest/gtest.h>

#include "security/authorizer.h"

namespace taffrail::security {
namespace {

constexpr Right kWriteOrders{Operation::kWrite, ResourceType::kTopic, "orders"};

bool host_matches(const std::string& rule_host, std::string_view client) {
  Rules rules;
  EXPECT_TRUE(rules.add({.name = "orders", .principal = "User:a", .host = rule_host}));
  return Authorizer(rules, {}, "User:a", client).allows(kWriteOrders);
}

TEST(Acl, HostsAreAddressesOrRanges) {
  EXPECT_TRUE(host_matches("0:0:0:0:0:0:0:1", "::1"));
  EXPECT_TRUE(host_matches("10.0.0.0/9", "10.127.255.255"));
  EXPECT_FALSE(host_matches("10.0.0.0/9", "10.128.0.0"));
  EXPECT_TRUE(host_matches("10.0.0.0/8", "::ffff:10.1.2.3"));
  EXPECT_TRUE(host_matches("fe80::/10", "fe80::1%eth0"));
  EXPECT_FALSE(host_matches("::/0", "10.0.0.1"));
  EXPECT_FALSE(host_matches("0.0.0.0/0", "::1"));
  EXPECT_FALSE(host_matches("localhost", "127.0.0.1"));
  EXPECT_FALSE(host_matches("", ""));
  for (const char* bad : {"10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "::/129", "a/8", "::/8/8"})
    EXPECT_TRUE(why_invalid(Rule{.name = "t", .principal = "User:a", .host = bad})) << bad;
}

TEST(Acl, ASuperUserIsNeverDenied) {
  Rules rules;
  rules.add({.name = "*", .principal = "User:*", .permission = Permission::kDeny});
  SecurityConfig config;
  config.super_users = {"User:root"};
  EXPECT_TRUE(Authorizer(rules, config, "User:root", "").allows(kWriteOrders));
  EXPECT_EQ(Authorizer(rules, config, "User:a", "").explain(kWriteOrders).text(),
            "it is denied by the rule \"Deny User:* All on every Topic from any host\"");
  EXPECT_EQ(Authorizer({}, config, "User:a\n", "").explain(kWriteOrders).rule->text(),
            "Allow User:a\\x0a Write on Topic orders from any host");
}

TEST(Acl, AMatchFilterSelectsTheRulesThatApply) {
  const RuleFilter filter{.pattern = PatternType::kMatch, .name = "orders"};
  EXPECT_TRUE(filter.matches({.name = "*"}));
  EXPECT_TRUE(filter.matches({.pattern = PatternType::kPrefixed, .name = "ord"}));
  EXPECT_FALSE(filter.matches({.name = "ord"}));
  EXPECT_FALSE(filter.matches({.pattern = PatternType::kPrefixed, .name = "*"}));
  EXPECT_FALSE((RuleFilter{.name = "orders"}.matches({.name = "*"})));
}

TEST(Acl, NamesAreKafkas) {
  EXPECT_EQ(constant_name(name_of(ResourceType::kTransactionalId)), "TRANSACTIONAL_ID");
  EXPECT_EQ(parse_operation("describe-configs"), Operation::kDescribeConfigs);
  EXPECT_EQ(parse_operation("TWO_PHASE_COMMIT"), Operation::kTwoPhaseCommit);
  EXPECT_EQ(parse_operation("Unknown"), std::nullopt);
  EXPECT_EQ(why_invalid(Rule{.type = static_cast<ResourceType>(-3)}),
            "Invalid resourceType UNKNOWN");
}

}  // namespace
}  // namespace taffrail::security
