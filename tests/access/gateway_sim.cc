// Goal: the gateway's own login works at every broker and gives rights on _schemas only, and a
// relayed connection gains nothing from its address.
// Method: our client, with the options that a node makes, against nodes in a simulated world.
#include <gmock/gmock.h>

#include "access/support/login_world.h"
#include "access/support/ruled_broker.h"
#include "api/access/gateway_access.h"
#include "client/admin/admin.h"
#include "client/gateway_options.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/metadata.h"
#include "security/identity.h"

namespace taffrail::test {
namespace gateway_login {
namespace {

using client::KafkaConnection;
using security::AclMode;
using security::Operation;
using security::Protocol;
using ::testing::HasSubstr;

void hand_out(LoginWorld& w, uint32_t broker, std::vector<std::string> keys) {
  auto credentials =
      std::make_shared<security::Credentials>(*w.cluster->node(broker)->context().credentials());
  credentials->gateway_keys = std::move(keys);
  w.world.spawn(w.cluster->broker(broker), "operator", [&w, broker, credentials](Task&, Runtime&) {
    w.cluster->node(broker)->set_credentials(credentials);
  });
  w.world.run_for(1_s);
}

void start(LoginWorld& w, AclMode mode) {
  w.options.config.security.acls = mode;
  w.options.config.security.super_users = {"User:admin"};
  w.options.config.security.allow_without_rules = true;
  w.keys.common.gateway_keys = {"old"};
  w.keys.common.token_key = "key";
  if (has_tls(w.listener().protocol))
    w.keys.common.broker_authorities["PLAINTEXT"] = w.keys.authority.chain_pem;
  w.start();
}

/// The options that the first node gives its gateway.
client::ClusterOptions own(LoginWorld& w) {
  return client::options_for_schemas(w.world.entropy(),
                                     [&w] { return gateway_access(w.cluster->node(0)->context()); })
      .value();
}

/// The operations that the broker reports for the topic; 0 if it is hidden.
uint32_t operations_on(Task& task, KafkaConnection& connection, const std::string& topic) {
  protocol::MetadataRequest request;
  request.topics.emplace().emplace_back().name = topic;
  request.allow_auto_topic_creation = false;
  request.include_topic_authorized_operations = true;
  const auto found = connection.call(task, request, Instant::never()).value().topics.at(0);
  if (found.error_code == protocol::ErrorCode::kTopicAuthorizationFailed) return 0;
  return static_cast<uint32_t>(found.topic_authorized_operations);
}

TEST(GatewayLogin, HasItsFixedRightsAtEveryBrokerOnEveryKindOfListener) {
  using enum Operation;
  for (const auto& [protocol, mode] : {std::pair{Protocol::kPlaintext, AclMode::kEnforce},
                                       {Protocol::kSsl, AclMode::kWarn},
                                       {Protocol::kSaslPlaintext, AclMode::kOff},
                                       {Protocol::kSaslSsl, AclMode::kEnforce}}) {
    SCOPED_TRACE(name_of(protocol));
    LoginWorld w(protocol, 3);
    if (has_sasl(protocol)) w.listener().mechanisms = {security::Mechanism::kOauthBearer};
    if (has_sasl(protocol)) w.listener().reauth_max = 1_s;
    start(w, mode);
    const client::ClusterOptions options = own(w);
    w.run([&](Task& task, Runtime& runtime) {
      client::Cluster cluster(runtime, options);
      client::Admin admin(cluster);
      const Instant deadline = runtime.now() + 60_s;
      const auto refused = [](const auto& r) { return !r && r.error().code == Errc::kRefused; };
      EXPECT_TRUE(admin.create_topic(task, {"_schemas"}, deadline));
      w.pause(task, 2_s);
      EXPECT_TRUE(admin.alter_topic(task, "_schemas", {{"cleanup.policy", "compact"}}, deadline));
      EXPECT_TRUE(refused(admin.create_topic(task, {"_schemas2"}, deadline)));
      EXPECT_TRUE(refused(admin.delete_topic(task, "_schemas", deadline)));
      EXPECT_TRUE(refused(admin.grow_topic(task, "_schemas", 2, deadline)));
      cluster.close(task);
      const auto check = [&](Task& t, KafkaConnection& c) {
        EXPECT_EQ(operations_on(t, c, "_schemas"),
                  bit_of(kCreate) | bit_of(kDescribe) | bit_of(kRead) | bit_of(kWrite) |
                      bit_of(kDescribeConfigs) | bit_of(kAlterConfigs));
        EXPECT_EQ(operations_on(t, c, "orders"), 0u);
        EXPECT_EQ(c.call(t, protocol::DescribeAclsRequest(), deadline).value().error_code,
                  protocol::ErrorCode::kClusterAuthorizationFailed);
        EXPECT_NE(c.call(t, protocol::CreateDelegationTokenRequest(), deadline).value().error_code,
                  protocol::ErrorCode::kNone);
      };
      for (uint32_t broker = 0; broker < 3; ++broker)
        EXPECT_FALSE(w.connect(task, options.connection.security, check, broker));
    });
  }
}

TEST(GatewayLogin, FollowsTheSecretAndEndsWithIt) {
  LoginWorld w(Protocol::kSaslPlaintext, 2);
  start(w, AclMode::kEnforce);
  const LoginWorld::Security login = own(w).connection.security;
  for (const std::vector<std::string>& keys :
       {std::vector<std::string>{"old", "new"}, {"new", "old"}, {"new"}})
    for (uint32_t changed = 0; changed < 2; ++changed) {
      hand_out(w, changed, keys);
      EXPECT_EQ(w.outcome(login, 0) + w.outcome(login, 1), "servedserved");
    }
  hand_out(w, 1, {"other"});
  EXPECT_THAT(w.outcome(login, 1), HasSubstr("needs the same secret on every node"));
  hand_out(w, 1, {});
  EXPECT_THAT(w.outcome(login, 1), HasSubstr("needs the same secret on every node"));

  w.with(login, [&](Task& task, KafkaConnection& connection) {
    w.keys.common.gateway_keys = {"newest"};
    w.world.spawn(w.cluster->broker(0), "operator", [&](Task&, Runtime&) {
      w.cluster->node(0)->set_credentials(w.keys.credentials("unused"));
    });
    w.pause(task, 1_s);
    EXPECT_FALSE(w.is_served(task, connection));
  });
}

TEST(GatewayLogin, IsNotNeededWhereAListenerAsksForNoLogin) {
  LoginWorld w(Protocol::kPlaintext, 2);
  start(w, AclMode::kOff);
  hand_out(w, 1, {});
  EXPECT_EQ(w.outcome(own(w).connection.security, 1), "served");
}

TEST(GatewayLogin, NoUserOrTokenHasItsPrincipal) {
  LoginWorld w(Protocol::kSaslPlaintext);
  const std::string name(security::kGatewayPrincipal);
  w.keys.common.users[name] = w.keys.common.users["admin"];
  w.options.config.security.acls = AclMode::kEnforce;
  w.options.config.security.super_users = {"User:admin"};
  w.keys.common.token_key = "key";
  w.start();
  w.with(w.as(name, "secret", security::Mechanism::kPlain),
         [](Task& task, KafkaConnection& c) { EXPECT_EQ(operations_on(task, c, "_schemas"), 0u); });
  w.with(w.as(), [](Task& task, KafkaConnection& c) {
    protocol::CreateDelegationTokenRequest request;
    request.owner_principal_type = "Gateway";
    request.owner_principal_name = "_schemas";
    EXPECT_EQ(c.call(task, request, Instant::never()).value().error_code,
              protocol::ErrorCode::kInvalidPrincipalType);
  });
}

TEST(RelayedConnection, HasOnlyTheRightsThatHoldAtEveryAddress) {
  RuledBroker b;
  const auto may_read = [&](bool relayed) {
    bool allowed = false;
    EXPECT_TRUE(b.world.run_fiber(b.cluster.client(0), [&](Task& task, Runtime& runtime) {
      const auto connection =
          KafkaConnection::dial(task, runtime, b.cluster.bootstrap().bootstrap[0],
                                {.relayed = relayed}, Instant::never())
              .value();
      allowed = (operations_on(task, *connection, "t") & bit_of(Operation::kRead)) != 0;
      connection->close(task);
    }));
    return allowed;
  };
  const security::Rule anywhere = allow(Operation::kRead, security::ResourceType::kTopic, "t");
  security::Rule here = anywhere;
  here.host = b.world.name(b.cluster.client(0));
  security::Rule not_elsewhere = anywhere;
  not_elsewhere.host = "192.0.2.1";
  not_elsewhere.permission = security::Permission::kDeny;

  b.set_rules({anywhere});
  EXPECT_TRUE(may_read(true));
  for (const std::vector<security::Rule>& rules : {std::vector{here}, {anywhere, not_elsewhere}}) {
    b.set_rules(rules);
    EXPECT_TRUE(may_read(false));
    EXPECT_FALSE(may_read(true));
  }
}

}  // namespace
}  // namespace gateway_login
}  // namespace taffrail::test
