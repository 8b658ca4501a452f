// Goal: the commands for rules, users and tokens give Kafka's answers, and their results survive a
// snapshot. Method: single decisions, with commands, records and replies passed through bytes.
#include <gtest/gtest.h>

#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

using protocol::ErrorCode;
using security::Rule;
using security::ScramHash;

struct DecideAccess : testing::Test {
  DecideAccess() { EXPECT_TRUE(image.apply(SetFeature{"taffrail.version", 3}, LogIndex(1))); }

  ControllerReply run(const ControllerCommand& command) {
    const ControllerReply reply = cluster.run(decode_command(encode_command(command)).value());
    EXPECT_TRUE(decode_reply(encode_reply(reply)).value() == reply);
    EXPECT_TRUE(decode_records(encode_records(cluster.records)).value() == cluster.records);
    EXPECT_TRUE(ClusterImage::decode(image.encode()).value() == image);
    return reply;
  }
  std::vector<int> codes(const ControllerCommand& command) {
    std::vector<int> out;
    for (const ItemReply& item : run(command).items) out.push_back(static_cast<int>(item.error));
    return out;
  }
  static Rule rule(std::string topic) { return {.name = std::move(topic), .principal = "User:a"}; }
  static SetCredential password(std::string user, int32_t iterations = 4096) {
    const std::string key(32, 'k');
    return {std::move(user), ScramHash::kSha256, {{"salt", key, key, iterations}}};
  }
  static CreateTokenCommand token(std::string id, int64_t at) {
    return {{std::move(id), "User:o", "User:q", {"User:r"}, {at}, {at + 10}, {at + 100}}};
  }

  SmallCluster cluster{1};
  ClusterImage& image = cluster.image;
  const std::string salt_key = std::string(32, 's');
};

TEST_F(DecideAccess, RulesAreCreatedOnceAndDeletedByFilter) {
  const std::string before(as_text(image.encode()));
  EXPECT_EQ(codes(CreateRulesCommand{{rule("a"), rule("a"), rule(""), rule("b")}}),
            (std::vector{0, 0, 42, 0}));
  EXPECT_EQ(image.rules().size(), 2u);
  EXPECT_EQ(codes(CreateRulesCommand{{Rule{.host = ""}}}), std::vector{42});
  const ControllerReply reply = run(DeleteRulesCommand{{{.name = "a"}, {}, {.name = "c"}}});
  EXPECT_EQ(reply.items[0].rules, std::vector{rule("a")});
  EXPECT_EQ(reply.items[1].rules, (std::vector{rule("a"), rule("b")}));
  EXPECT_TRUE(reply.items[2].rules.empty());
  EXPECT_EQ(as_text(image.encode()), before);
}

TEST_F(DecideAccess, AHundredThousandRulesFitAndOneIsFoundWithoutAScan) {
  CreateRulesCommand command;
  for (int i = 0; i < 100'000; ++i) command.rules.push_back(rule(std::to_string(i)));
  cluster.run(command);
  ASSERT_EQ(image.rules().size(), 100'000u);
  size_t steps = 0;
  EXPECT_EQ(image.rules().matching({.name = "7", .principal = "User:a"}, &steps).size(), 1u);
  EXPECT_LT(steps, 10u);
  EXPECT_EQ(codes(DeleteRulesCommand{{{}, {.name = "7"}}}), (std::vector{44, 0}));
  EXPECT_EQ(image.rules().size(), 99'999u);
}

TEST_F(DecideAccess, CredentialsGetKafkasErrors) {
  EXPECT_EQ(codes(AlterCredentialsCommand{{{"gone"},
                                           {"odd", static_cast<ScramHash>(7)},
                                           password("twice"),
                                           password("twice"),
                                           password(""),
                                           password("few", 4095),
                                           password("many", 16385),
                                           password("good")},
                                          salt_key}),
            (std::vector{91, 33, 92, 93, 93, 93, 0}));
  EXPECT_EQ(image.accounts().users.size(), 1u);
  run(AlterCredentialsCommand{{{"good"}, password("next")}, std::string(32, 'x')});
  EXPECT_EQ(image.accounts().salt_key, salt_key);
  EXPECT_FALSE(image.accounts().users.contains("good"));
}

TEST_F(DecideAccess, TokensAreRenewedByTheirRenewersUntilTheyExpire) {
  EXPECT_EQ(codes(token("t", 0)), std::vector{0});
  EXPECT_EQ(codes(ChangeTokenCommand{"u", "User:o", {5}, {{50}}}), std::vector{62});
  EXPECT_EQ(codes(ChangeTokenCommand{"t", "User:x", {5}, {}}), std::vector{63});
  EXPECT_EQ(codes(ChangeTokenCommand{"t", "User:r", {11}, {{50}}}), std::vector{66});
  EXPECT_EQ(codes(ChangeTokenCommand{"t", "User:r", {5}, {{500}}}), std::vector{0});
  run(RemoveExpiredTokensCommand{{100}});
  EXPECT_EQ(image.accounts().tokens.at("t").expires, WallTime{100});
  run(token("u", 101));
  EXPECT_FALSE(image.accounts().tokens.contains("t"));
  run(ChangeTokenCommand{"u", "User:o", {102}, {}});
  EXPECT_TRUE(image.accounts().tokens.empty());
}

TEST_F(DecideAccess, ASessionThatHasEndedGetsNoToken) {
  EXPECT_EQ(codes(LogOutCommand{"User:q", {5}}), std::vector{35});
  ASSERT_TRUE(image.apply(SetFeature{"taffrail.version", 5}, LogIndex(2)));
  run(AlterCredentialsCommand{{password("q")}, salt_key});
  CreateTokenCommand create = token("t", 0);
  create.token.file_users = {"o"};
  create.session = {0, std::nullopt};
  EXPECT_EQ(codes(create), std::vector{0});
  run(LogOutCommand{"User:q", {5}});
  EXPECT_EQ(codes(create), std::vector{64});
  create.session->logout = WallTime{5};
  EXPECT_EQ(codes(create), std::vector{0});
  run(LogOutCommand{"User:q", {5}});
  EXPECT_TRUE(cluster.records.empty()) << "a repeated command spares newer tokens";
  run(AlterCredentialsCommand{{{"q"}}, salt_key});
  EXPECT_EQ(codes(create), std::vector{64});
}

TEST_F(DecideAccess, AFullTableOfLogoutsForgetsOnlyOldOnes) {
  ASSERT_TRUE(image.apply(SetFeature{"taffrail.version", 5}, LogIndex(2)));
  for (int64_t i = 0; i < int64_t{kLogoutsMax}; ++i)
    ASSERT_TRUE(image.apply(SetLogout{"User:" + std::to_string(i), {{i}}}, LogIndex(2)));
  constexpr int64_t kDayMs = 86'400'000;
  EXPECT_EQ(codes(LogOutCommand{"User:new", {89 * kDayMs}}), std::vector{44});
  EXPECT_EQ(codes(LogOutCommand{"User:0", {89 * kDayMs}}), std::vector{0});
  EXPECT_EQ(codes(LogOutCommand{"User:new", {91 * kDayMs}}), std::vector{0});
  EXPECT_FALSE(image.accounts().logout_of("User:1"));
  EXPECT_EQ(image.accounts().logouts.size(), kLogoutsMax);
}

TEST_F(DecideAccess, NothingIsStoredBelowLevelThree) {
  ASSERT_TRUE(image.apply(SetFeature{"taffrail.version", 2}, LogIndex(2)));
  EXPECT_EQ(codes(CreateRulesCommand{{rule("a")}}), std::vector{35});
  EXPECT_EQ(codes(AlterCredentialsCommand{{password("a")}, salt_key}), std::vector{35});
  EXPECT_EQ(codes(token("t", 0)), std::vector{35});
}

}  // namespace
}  // namespace taffrail
