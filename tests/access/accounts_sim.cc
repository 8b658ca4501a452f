// Goal: users and delegation tokens are managed as in Kafka, and take effect on every broker.
// Method: Kafka's requests to real nodes in a simulated world, and logins with the results.
#include <gmock/gmock.h>

#include "access/support/login_world.h"
#include "api/access/audit.h"
#include "api/access/security_notices.h"
#include "base/base64.h"
#include "client/admin/admin_calls.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/describe_user_scram_credentials.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/renew_delegation_token.h"
#include "security/support/issuer.h"

namespace taffrail::test {
namespace accounts {
namespace {

using client::KafkaConnection;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using enum protocol::ErrorCode;
using Alter = protocol::AlterUserScramCredentialsRequest;
using Create = protocol::CreateDelegationTokenRequest;
using Expire = protocol::ExpireDelegationTokenRequest;
using Renew = protocol::RenewDelegationTokenRequest;

Alter::Upsertion upsertion(std::string user, std::string_view password, int32_t iterations = 4096) {
  return {
      std::move(user), 1, iterations, Slice("salt"),
      Slice(security::salted_password(security::ScramHash::kSha256, password, "salt", iterations))};
}

template <class Request>
typename Request::Response ask(LoginWorld& w, LoginWorld::Security who, const Request& request) {
  typename Request::Response response;
  w.with(who, [&](Task& task, KafkaConnection& c) {
    response = c.call(task, request, Instant::never()).value();
  });
  w.world.run_for(1_s);
  return response;
}

std::vector<protocol::ErrorCode> alter(LoginWorld& w, const Alter& request) {
  std::vector<protocol::ErrorCode> codes;
  for (const auto& result : ask(w, w.as(), request).results) codes.push_back(result.error_code);
  return codes;
}

TEST(Accounts, AStoredUserLogsInEverywhereAndAFilesUserCannotBeChanged) {
  LoginWorld w(security::Protocol::kSaslPlaintext, 3);
  w.start();
  Alter::Upsertion empty = upsertion("empty", "x");
  empty.salted_password = {};
  EXPECT_THAT(alter(w, {{{"none", 1}, {"twice", 1}},
                        {upsertion("ann", "one", 8192), upsertion("twice", "x"),
                         upsertion("few", "x", 100), upsertion("admin", "x"), empty}}),
              ElementsAre(kResourceNotFound, kResourceNotFound, kNone, kUnacceptableCredential,
                          kPolicyViolation, kUnacceptableCredential));
  for (uint32_t broker = 0; broker < 3; ++broker)
    EXPECT_EQ(w.outcome(w.as("ann", "one"), broker), "served");
  EXPECT_EQ(w.outcome(w.as("ann", "one", security::Mechanism::kPlain)), "served");
  const auto all = ask(w, w.as(), protocol::DescribeUserScramCredentialsRequest());
  ASSERT_EQ(all.results.size(), 1u);
  EXPECT_EQ(all.results[0].user, "ann");
  EXPECT_EQ(all.results[0].credential_infos.at(0).iterations, 8192);
}

TEST(Accounts, ASessionSurvivesANewPasswordButNotANewUserOfItsName) {
  LoginWorld w(security::Protocol::kSaslPlaintext);
  w.start();
  alter(w, {{}, {upsertion("ann", "one")}});
  w.with(w.as("ann", "one"), [&](Task& task, KafkaConnection& c) {
    const auto change = [&](const Alter& request) {
      EXPECT_EQ(c.call(task, request, Instant::never()).value().results.at(0).error_code, kNone);
    };
    change({{}, {upsertion("ann", "two")}});
    EXPECT_TRUE(w.is_served(task, c));
    w.connect(task, w.as(), [&](Task&, KafkaConnection& admin) {
      EXPECT_TRUE(admin.call(task, Alter{{{"ann", 1}}}, Instant::never()));
      EXPECT_TRUE(admin.call(task, Alter{{}, {upsertion("ann", "two")}}, Instant::never()));
    });
    w.pause(task, 1_s);
    EXPECT_FALSE(w.is_served(task, c));
  });
  EXPECT_THAT(w.outcome(w.as("ann", "one")), HasSubstr("SASL_AUTHENTICATION_FAILED"));
  EXPECT_EQ(w.outcome(w.as("ann", "two")), "served");
}

LoginWorld::Security with_token(LoginWorld& w, const Create::Response& token) {
  auto made = w.as(token.token_id, to_base64(as_text(token.hmac)));
  made->is_delegation_token = true;
  return made;
}

TEST(Accounts, ADelegationTokenIsForItsOwnerAndItsRenewers) {
  LoginWorld w(security::Protocol::kSaslPlaintext, 3);
  w.keys.common.token_key = "the key of tokens";
  // Even the mode that only warns must not give away another user's login.
  w.options.config.security.acls = security::AclMode::kWarn;
  w.options.config.security.super_users = {"User:admin"};
  w.start();
  alter(w, {{}, {upsertion("ann", "x"), upsertion("bob", "x"), upsertion("eve", "x")}});
  const auto ann = w.as("ann", "x");
  const auto bob = w.as("bob", "x");
  const auto eve = w.as("eve", "x");
  EXPECT_EQ(ask(w, eve, Create{"User", "ann"}).error_code, kDelegationTokenAuthorizationFailed);
  EXPECT_EQ(ask(w, ann, Create{{}, {}, {{"Group", "x"}}}).error_code, kInvalidPrincipalType);
  const auto token = ask(w, w.as(), Create{"User", "ann", {{"User", "bob"}}, 3'600'000});
  ASSERT_EQ(token.error_code, kNone);
  EXPECT_EQ(token.max_timestamp_ms, token.issue_timestamp_ms + 3'600'000);
  EXPECT_EQ(token.expiry_timestamp_ms, token.max_timestamp_ms);
  EXPECT_EQ(w.outcome(with_token(w, token), 2), "served");

  const protocol::DescribeDelegationTokenRequest all{std::nullopt};
  EXPECT_EQ(ask(w, bob, all).tokens.at(0).hmac, token.hmac);
  EXPECT_THAT(ask(w, eve, all).tokens, testing::IsEmpty());
  EXPECT_THAT(ask(w, ann, protocol::DescribeDelegationTokenRequest()).tokens, testing::IsEmpty());
  EXPECT_EQ(ask(w, with_token(w, token), Create()).error_code, kDelegationTokenRequestNotAllowed);
  EXPECT_EQ(ask(w, with_token(w, token), Renew{token.hmac}).error_code,
            kDelegationTokenRequestNotAllowed);
  EXPECT_EQ(ask(w, eve, Renew{token.hmac}).error_code, kDelegationTokenOwnerMismatch);
  EXPECT_EQ(ask(w, bob, Renew{Slice("other")}).error_code, kDelegationTokenNotFound);
  EXPECT_LT(ask(w, bob, Renew{token.hmac, 60'000}).expiry_timestamp_ms, token.max_timestamp_ms);
  EXPECT_EQ(ask(w, ann, Expire{token.hmac, INT64_MAX}).expiry_timestamp_ms, token.max_timestamp_ms);

  w.with(with_token(w, token), [&](Task& task, KafkaConnection& c) {
    w.connect(task, ann, [&](Task&, KafkaConnection& owner) {
      EXPECT_EQ(owner.call(task, Expire{token.hmac, -1}, Instant::never())->error_code, kNone);
    });
    w.pause(task, 1_s);
    EXPECT_FALSE(w.is_served(task, c));
  });
  EXPECT_THAT(w.outcome(with_token(w, token)), HasSubstr("SASL_AUTHENTICATION_FAILED"));
}

/// Three brokers with tokens of both kinds, the super user "admin", and the stored user "ann".
struct EndedLogins : testing::Test {
  void start() {
    w.keys.common.token_key = "the key of tokens";
    w.keys.common.oauth_keys = issuer.key_set();
    w.options.config.security.oauth = security::test::Issuer::config();
    w.options.config.security.acls = security::AclMode::kEnforce;
    w.options.config.security.super_users = {"User:admin"};
    w.listener().mechanisms.push_back(security::Mechanism::kOauthBearer);
    w.start();
    alter(w, {{}, {upsertion("ann", "x")}});
  }
  int64_t now_s() { return w.world.runtime(w.cluster->broker(0)).wall_now().ms / 1000; }
  LoginWorld::Security presenting(const std::string& token) {
    auto made = w.as("", "", security::Mechanism::kOauthBearer);
    made->bearer_token = [token](Task&) { return token; };
    return made;
  }
  LoginWorld::Security issued(std::string_view user, int64_t lifetime_s = 3600) {
    return presenting(issuer.token(user, now_s(), now_s() + lifetime_s));
  }
  bool is_refused(const LoginWorld::Security& who) {
    return w.outcome(who, 2).starts_with("refused");
  }
  /// Whether a session at the last broker survives a request of the super user to the first.
  bool survives(const LoginWorld::Security& who, const auto& request) {
    bool is_served = false;
    const auto session = [&](Task& task, KafkaConnection& c) {
      w.connect(task, w.as(), [&](Task&, KafkaConnection& admin) {
        EXPECT_TRUE(admin.call(task, request, Instant::never()));
      });
      w.pause(task, 1_s);
      is_served = w.is_served(task, c);
    };
    w.run([&](Task& task, Runtime&) { EXPECT_FALSE(w.connect(task, who, session, 2)); });
    return is_served;
  }
  void restart_brokers() {
    for (uint32_t i = 0; i < 3; ++i) {
      w.world.restart(w.cluster->broker(i));
      ASSERT_TRUE(w.cluster->await_serving(60_s));
    }
    w.world.run_for(10_s);
  }

  const security::test::Issuer issuer{"one"};
  LoginWorld w{security::Protocol::kSaslPlaintext, 3};
  const LoginWorld::Security ann = w.as("ann", "x");
};

TEST_F(EndedLogins, ATokenEndsWithItsStoredUser) {
  start();
  const auto token = with_token(w, ask(w, ann, Create()));
  EXPECT_TRUE(survives(token, Alter{{}, {upsertion("ann", "new")}}));
  EXPECT_FALSE(survives(token, Alter{{{"ann", 1}}}));
  alter(w, {{}, {upsertion("ann", "x")}});
  EXPECT_TRUE(is_refused(token));
}

TEST_F(EndedLogins, ATokenEndsWithTheUserOfAFile) {
  start();
  const auto own = with_token(w, ask(w, w.as(), Create()));
  const auto for_ann = with_token(w, ask(w, w.as(), Create{"User", "ann"}));
  const auto of_ann = with_token(w, ask(w, ann, Create()));
  EXPECT_FALSE(is_refused(own));
  w.keys.common.users.clear();
  restart_brokers();
  EXPECT_TRUE(is_refused(own));
  EXPECT_TRUE(is_refused(for_ann));
  EXPECT_EQ(w.outcome(of_ann), "served");
}

TEST_F(EndedLogins, ATokenEndsWithTheIssuersToken) {
  start();
  const auto token = ask(w, issued("ann", 12), Create());
  EXPECT_EQ(w.outcome(with_token(w, token)), "served");
  EXPECT_EQ(ask(w, ann, Renew{token.hmac}).error_code, kNone);
  w.world.run_for(60_s);
  EXPECT_TRUE(is_refused(with_token(w, token)));
}

TEST_F(EndedLogins, AnAdministratorExpiresAnyToken) {
  start();
  const auto token = ask(w, ann, Create());
  EXPECT_EQ(ask(w, issued("eve"), Expire{token.hmac, -1}).error_code,
            kDelegationTokenOwnerMismatch);
  EXPECT_EQ(ask(w, w.as(), Renew{token.hmac}).error_code, kDelegationTokenOwnerMismatch);
  EXPECT_FALSE(survives(with_token(w, token), Expire{token.hmac, -1}));
}

TEST_F(EndedLogins, ALogoutEndsSessionsAndTokensOfOnlyItsUser) {
  start();
  const Alter logout{.logout = "ann"};
  EXPECT_EQ(ask(w, ann, logout).results.at(0).error_code, kClusterAuthorizationFailed);
  const auto bearer = issued("ann");
  const auto token = with_token(w, ask(w, ann, Create()));
  EXPECT_FALSE(survives(bearer, logout));
  EXPECT_FALSE(survives(ann, logout));
  EXPECT_TRUE(survives(issued("bob"), logout));
  restart_brokers();
  w.world.run_for(60_s);
  EXPECT_TRUE(is_refused(bearer));
  EXPECT_TRUE(is_refused(token));
  EXPECT_TRUE(is_refused(presenting(issuer.token("ann", now_s() + 60)))) << "it has no iat";
  EXPECT_EQ(w.outcome(issued("ann")), "served");
  EXPECT_EQ(w.outcome(with_token(w, ask(w, ann, Create()))), "served");
}

TEST(Accounts, ALogoutClosesTheConnectionOfACertificate) {
  LoginWorld w(security::Protocol::kSsl);
  w.start();
  w.with(w.keys.client("app"), [&](Task& task, KafkaConnection& c) {
    EXPECT_TRUE(c.call(task, Alter{.logout = "CN=app"}, Instant::never()));
    EXPECT_FALSE(w.is_served(task, c));
  });
  EXPECT_EQ(w.outcome(w.keys.client("app")), "served");
}

TEST_F(EndedLogins, AnIssuerCannotNameTheUserOfAFile) {
  start();
  EXPECT_TRUE(is_refused(issued("admin")));
  EXPECT_THAT(w.warnings, HasSubstr("the token of admin names a user of security.users_file"));
}

TEST_F(EndedLogins, AnUpgradedClusterWarnsUntilItsOperatorOptsIn) {
  w.options.config.format_limit = 4;
  start();
  EXPECT_EQ(w.outcome(issued("admin")), "served");
  EXPECT_THAT(alter(w, {.logout = "ann"}), ElementsAre(kUnsupportedVersion));
  for (uint32_t i = 0; i < 3; ++i) w.cluster->set_format_limit(i, 5);
  restart_brokers();
  EXPECT_THAT(alter(w, {.logout = "ann"}), ElementsAre(kNone));
  w.warnings.clear();
  EXPECT_GT(ask(w, issued("admin", 12), Create()).expiry_timestamp_ms / 1000, now_s() + 3600);
  EXPECT_THAT(w.warnings, testing::AllOf(HasSubstr("would-refuse"), HasSubstr("users_file"),
                                         HasSubstr("CreateDelegationToken")));
  const auto reports = [&] {
    return std::ranges::any_of(security_notices(w.cluster->node(0)->context()),
                               [](const auto& notice) { return notice.why.contains("strict"); });
  };
  EXPECT_TRUE(reports());
  ask(w, w.as(),
      client::calls::alteration(protocol::ConfigResourceType::kBroker, "",
                                {{"taffrail.strict", "true"}}));
  EXPECT_TRUE(is_refused(issued("admin")));
  EXPECT_FALSE(reports());
}

TEST(Accounts, ANewKeyEndsTheSessionsOfTokens) {
  LoginWorld w(security::Protocol::kSaslPlaintext);
  w.keys.common.token_key = "the key of tokens";
  w.start();
  w.with(with_token(w, ask(w, w.as(), Create())), [&](Task& task, KafkaConnection& c) {
    for (const bool is_new : {false, true}) {
      if (is_new) w.keys.common.token_key = "another key";
      w.cluster->node(0)->set_credentials(w.keys.credentials("unused"));
      w.pause(task, 1_s);
      EXPECT_EQ(w.is_served(task, c), !is_new);
    }
  });
}

TEST(Accounts, AnExpiredTokenIsRefusedAndLaterRemoved) {
  LoginWorld w(security::Protocol::kSaslPlaintext);
  w.keys.common.token_key = "the key of tokens";
  w.start();
  const auto token = ask(w, w.as(), Create{{}, {}, {}, 500});
  EXPECT_THAT(w.outcome(with_token(w, token)), HasSubstr("SASL_AUTHENTICATION_FAILED"));
  EXPECT_EQ(ask(w, w.as(), Renew{token.hmac}).error_code, kDelegationTokenExpired);
  w.world.run_for(60_min);
  EXPECT_EQ(ask(w, w.as(), Renew{token.hmac}).error_code, kDelegationTokenNotFound);
}

TEST(Accounts, OneUserCannotCrowdAnotherOutOfTheAuditLog) {
  LoginWorld w(security::Protocol::kSaslPlaintext);
  w.start();
  w.run([&](Task&, Runtime&) {
    Audit& audit = w.cluster->node(0)->context().audit();
    for (size_t i = 0; i < 10 * Audit::kLinesMax; ++i)
      audit.refusal({"User:eve", "h"}, "Produce", std::to_string(i), "no rule", true);
    audit.refusal({"User:ann", "h"}, "Produce", "Write", "no rule", true);
    EXPECT_EQ(audit.counts().lost_lines, 9 * Audit::kLinesMax);
  });
  EXPECT_THAT(w.warnings, HasSubstr("User:ann"));
}

TEST(Accounts, TokensNeedAKeyAndAnIdentity) {
  LoginWorld w(security::Protocol::kSsl);
  w.start();
  EXPECT_EQ(ask(w, w.keys.client(), Create()).error_code, kDelegationTokenRequestNotAllowed);
  EXPECT_EQ(ask(w, w.keys.client("app"), Create()).error_code, kDelegationTokenAuthDisabled);
}

}  // namespace
}  // namespace accounts
}  // namespace taffrail::test
