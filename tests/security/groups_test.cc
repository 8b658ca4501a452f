// Goal: a user has the rules of exactly the groups that the token names, and no login escapes a
// group's Deny. Method: examples. Simulated runs compare random rules with a model.
#include <gtest/gtest.h>

#include "base/text/strings.h"
#include "security/authorizer.h"
#include "security/jwt.h"
#include "security/support/issuer.h"

namespace taffrail::security {
namespace {

std::string groups_in_token(const std::string& claim, const std::string& members) {
  const test::Issuer issuer{"one"};
  OauthConfig config = test::Issuer::config();
  config.groups_claim = claim;
  const auto identity =
      TokenKeys::parse(issuer.key_set())
          ->verify(issuer.sign(R"({"iss":"https://issuer","aud":"kafka","sub":"a","exp":9,)" +
                               members + "}"),
                   config, WallTime{0});
  return identity ? joined(identity->groups) : "refused";
}

TEST(GroupsOfUsers, ComeFromTheConfiguredClaim) {
  EXPECT_EQ(groups_in_token("", R"("groups":["a"],"":["a"])"), "");
  EXPECT_EQ(groups_in_token("groups", R"("roles":["a"])"), "");
  EXPECT_EQ(groups_in_token("groups", R"("groups":["b","a"])"), "Group:a, Group:b");
  EXPECT_EQ(groups_in_token("groups", R"("groups":"a b")"), "Group:a b");
  EXPECT_EQ(groups_in_token("of.a.b.roles", R"("of":{"a.b":{"roles":["a"]}})"), "Group:a");
  EXPECT_EQ(groups_in_token("a.b.roles", R"("a":{},"a.b":{"roles":["a"]})"), "Group:a");
  EXPECT_EQ(groups_in_token("https://x.test/g", R"("https://x.test/g":["a"])"), "Group:a");
  for (const char* doubtful : {R"("groups":["a",1])", R"("groups":{"a":1})", R"("hasgroups":true)",
                               R"("_claim_names":{"groups":"src1"})"})
    EXPECT_EQ(groups_in_token("groups", doubtful), "refused") << doubtful;
}

TEST(GroupsOfUsers, AllowTheirMembersAndDenyDelegationTokensToo) {
  Rules rules;
  for (const char* topic : {"own", "pay"}) rules.add({.name = topic, .principal = "User:ann"});
  rules.add({.name = "team", .principal = "Group:b"});
  rules.add({.name = "pay", .principal = "Group:d", .permission = Permission::kDeny});
  SecurityConfig config;
  config.oauth.groups_claim = "groups";
  const auto readable = [&](const Identity& who) {
    const Authorizer authorizer(rules, config, who.principal, "", false, groups_of(who, config));
    std::string topics;
    for (const char* topic : {"own", "pay", "team"}) {
      const Right right{Operation::kRead, ResourceType::kTopic, topic};
      EXPECT_EQ(authorizer.explain(right).allowed(), authorizer.allows(right));
      if (authorizer.allows(right)) append_item(topics, topic);
    }
    EXPECT_NE(authorizer.allows_on_any(Operation::kRead, ResourceType::kTopic), topics.empty());
    return topics;
  };
  EXPECT_EQ(readable({.principal = "User:ann"}), "own, pay");
  EXPECT_EQ(readable({.principal = "User:ann",
                      .groups = {"Group:a", "Group:b", "Group:c", "Group:d", "Group:e"}}),
            "own, team");
  EXPECT_EQ(readable({.principal = "User:bob", .groups = {"Group:b"}}), "team");
  EXPECT_EQ(readable({.principal = "User:b", .groups = {"Group:ann"}}), "");
  EXPECT_EQ(readable({.principal = "User:bob", .token_id = "t"}), "");
  EXPECT_EQ(readable({.principal = "User:ann", .token_id = "t"}), "own");
  config.oauth.groups_claim.clear();
  EXPECT_EQ(readable({.principal = "User:ann", .token_id = "t"}), "own, pay");
}

}  // namespace
}  // namespace taffrail::security
