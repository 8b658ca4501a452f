// Goal: HTTP gives a caller no more than the Kafka protocol does, and stops giving it within the
// stated times. Method: users and rules change in a simulated cluster while requests go on.
#include <gmock/gmock.h>

#include "access/support/keys.h"
#include "gateway/probe_world.h"
#include "security/credentials.h"
#include "security/scram.h"
#include "security/support/issuer.h"
#include "sim/kafka/cluster.h"

namespace taffrail::gateway {
namespace {

using security::Operation;

const std::string kAnn = test::GatewayWorld::basic("ann", "p:w");

// Ann may write the topic "orders", which does not exist.
struct AnnsWorld : ProbeWorld {
  explicit AnnsWorld(test::GatewaySetup setup = {.logins = true}) : ProbeWorld(std::move(setup)) {
    set_user("ann", "p:w");
    grant("ann", Operation::kWrite, "orders");
  }
  int reads(const std::string& subject = "orders-value", const std::string& login = kAnn) {
    return get("/s/" + subject, login).code();
  }
  int writes(const std::string& subject = "orders-value", const std::string& login = kAnn) {
    return send("PUT", "/s/" + subject, "{}", login).code();
  }
};

TEST(Callers, NeedTheirOwnPasswordAndTheRightOnTheTopicOfASubject) {
  AnnsWorld w;
  for (const char* subject : {"orders-value", "orders-key", "orders"})
    EXPECT_EQ(w.writes(subject), 200);
  for (const char* subject : {"orders-values", "other-value", "-value", "*", "a%2Fb"})
    EXPECT_EQ(w.reads(subject), 40301) << subject;
  for (const std::string& login :
       {w.basic("ann", "p"), w.basic("bob", "p:w"), w.basic("", ""), std::string("Basic !"),
        std::string("Bearer a"), std::string(), w.basic(std::string("ann\0", 4), "p:w")})
    EXPECT_EQ(w.reads("orders", login), 401) << login;

  w.grant("ann", Operation::kDescribe, "a/b c");
  EXPECT_EQ(w.reads("a%2Fb%20c-key"), 200) << "no topic can have this name";
  EXPECT_THAT(w.send("PUT", "/s/a%2Fb%20c", "{}", kAnn).body,
              testing::HasSubstr("User:ann needs Write on Topic a/b c."));
  EXPECT_EQ(w.get("/list?text=x&text=orders-key&text=y&text=a/b+c&text=orders", kAnn).body,
            "orders-key a/b c orders ");
  EXPECT_EQ(w.send("DELETE", "/config", "", kAnn).code(), 40301);
  for (const Operation operation : {Operation::kDescribe, Operation::kAlterConfigs})
    w.grant("ann", operation, security::kClusterName, security::ResourceType::kCluster);
  EXPECT_EQ(w.send("DELETE", "/config", "", kAnn).code(), 200);
  EXPECT_EQ(w.writes("new-value", w.basic()), 200);
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(kafka.list_topics(task, Instant::never()).value().empty()) << "none is created";
  });
}

TEST(Callers, ARuleForTheGatewaysAddressGrantsNothing) {
  AnnsWorld w;
  w.add_rule({.name = "local", .principal = "User:ann", .host = "0.0.0.0/0"});
  EXPECT_EQ(w.reads("local"), 40301);
}

TEST(Callers, LoseARightWithinFiveSecondsAndALoginWithinFifteen) {
  AnnsWorld w;
  EXPECT_EQ(w.writes(), 200);
  const uint64_t logins = w.noted("gateway.login");
  w.revoke_all("ann");
  w.world.run_for(kRightsTime);
  EXPECT_EQ(w.writes(), 40301);
  EXPECT_EQ(w.get("/list?text=orders", kAnn).body, "");
  EXPECT_EQ(w.noted("gateway.login"), logins);

  w.set_user("ann", "new");
  w.world.run_for(kLoginTime);
  EXPECT_EQ(w.get("/s/fixed", kAnn).code(), 401);
  EXPECT_EQ(w.get("/s/fixed", w.basic("ann", "new")).code(), 200);
  w.remove_user("ann");
  w.world.run_for(kLoginTime);
  EXPECT_EQ(w.get("/s/fixed", w.basic("ann", "new")).code(), 401);
  EXPECT_THAT(w.warnings, testing::Not(testing::HasSubstr("p:w")));
}

TEST(Callers, AStreamEndsWithItsToken) {
  const security::test::Issuer issuer{"one"};
  ProbeWorld w({.logins = true,
                .adjust_cluster = [&](sim::ClusterOptions& options, security::Credentials& keys) {
                  options.config.listeners["PLAINTEXT"].security.mechanisms = {
                      security::Mechanism::kOauthBearer};
                  options.config.security.oauth = security::test::Issuer::config();
                  options.config.security.oauth.clock_skew = {};
                  keys.oauth_keys = issuer.key_set();
                }});
  const int64_t expires = w.world.runtime(w.broker(0)).wall_now().ms / 1000 + 100;
  const std::string token = "Bearer " + issuer.token("app", expires);
  EXPECT_EQ(w.get("/s/fixed", w.basic()).header("www-authenticate"), "Bearer realm=\"taffrail\"");
  EXPECT_EQ(
      w.get("/s/fixed", "Bearer " + security::test::Issuer{"two"}.token("app", expires)).code(),
      401);
  const Instant began = w.world.now();
  EXPECT_THAT(w.get("/ticks", token).body, testing::HasSubstr("before the end of its body"));
  EXPECT_GE(w.world.now() - began, 98_s);
  EXPECT_LE(w.world.now() - began, 101_s + kLoginTime);
  EXPECT_EQ(w.get("/s/fixed", token).code(), 401);
}

TEST(Callers, APasswordThatOnlyPlainAcceptsWorks) {
  ProbeWorld w({.logins = true,
                .adjust_cluster = [](sim::ClusterOptions& options, security::Credentials& keys) {
                  options.config.listeners["PLAINTEXT"].security.mechanisms.push_back(
                      security::Mechanism::kPlain);
                  keys.plain_users["PLAINTEXT"]["jaas"] = keys.users["admin"];
                }});
  EXPECT_EQ(w.get("/s/fixed", w.basic("jaas", "secret")).code(), 200);
}

TEST(Callers, WithoutABrokerOnlyConfirmedReadingGoesOnAndOnlyForFiveMinutes) {
  for (const bool is_silent : {false, true}) {
    AnnsWorld w({.brokers = 3, .logins = true});
    const auto lose = [&](uint32_t i) {
      is_silent ? w.world.isolate(w.broker(i)) : w.world.kill(w.broker(i));
    };
    EXPECT_EQ(w.writes(), 200);
    lose(0);
    lose(1);
    w.world.run_for(60_s);
    EXPECT_EQ(w.writes(), 200) << "one broker without a majority confirms logins and rights";
    lose(2);
    w.world.run_for(kLoginTime);
    const Instant began = w.world.now();
    EXPECT_EQ(w.reads(), 200);
    EXPECT_EQ(w.get("/list?text=orders", kAnn).body, "orders ");
    EXPECT_LE(w.world.now() - began, 3_s);
    EXPECT_EQ(w.writes(), 50003);
    EXPECT_EQ(w.reads("unknown"), 50003);
    EXPECT_EQ(w.get("/s/fixed", kAnn).code(), 50003);
    EXPECT_EQ(w.reads("orders", w.basic("ann", "wrong")), 50003);
    w.world.run_for(200_s);
    EXPECT_EQ(w.reads(), 200);
    w.world.run_for(90_s);
    EXPECT_EQ(w.reads(), 50003);
    w.world.heal();
    for (uint32_t i = 0; i < 3 && !is_silent; ++i) w.world.restart(w.broker(i));
    w.world.run_for(30_s);
    EXPECT_EQ(w.writes(), 200);
  }
}

TEST(Callers, AnonymousCallersHaveTheRightsOfTheRules) {
  ProbeWorld ruled({.rules = true});
  EXPECT_EQ(ruled.get("/s/orders", ruled.basic()).code(), 40301);
  ruled.grant("ANONYMOUS", Operation::kRead, "orders");
  EXPECT_EQ(ruled.get("/s/orders").code(), 200);
  EXPECT_EQ(ruled.send("PUT", "/s/orders").code(), 40301);

  ProbeWorld warned({.adjust_cluster = [](sim::ClusterOptions& options, security::Credentials&) {
    options.config.security.acls = security::AclMode::kWarn;
  }});
  EXPECT_EQ(warned.send("PUT", "/s/orders").code(), 200);
  EXPECT_EQ(warned.send("DELETE", "/config").code(), 200);

  ProbeWorld open;
  open.world.run_for(600_s);
  open.world.kill(open.broker(0));
  open.world.run_for(60_s);
  EXPECT_EQ(open.get("/s/never-asked-for").code(), 200);
}

TEST(Callers, AFloodOfWrongPasswordsDelaysNeitherKnownCallersNorOtherAddresses) {
  AnnsWorld w;
  EXPECT_EQ(w.reads(), 200);
  const sim::NodeId flooder = w.world.add_node();
  w.world.start(flooder);
  std::map<int, int> statuses;
  for (int i = 0; i < 300; ++i)
    w.world.spawn(flooder, "flood", [&, i](Task& task, Runtime& runtime) {
      const http::Request request{"GET", "/s/fixed", w.basic("ann", std::to_string(i))};
      const auto response = http::Client(runtime, w.url()).send(task, request, Instant::never());
      ++statuses[response ? response->status : 0];
    });
  w.world.run_for(200_ms);
  const Instant began = w.world.now();
  EXPECT_EQ(w.reads(), 200);
  EXPECT_EQ(w.reads("orders", w.basic()), 200);
  EXPECT_LT(w.world.now() - began, 1_s);
  EXPECT_EQ(statuses[503], 300 - 256);
  w.world.kill(flooder);
}

TEST(Callers, ConcurrentRequestsShareOneLoginWhichIsClosedWhenIdle) {
  AnnsWorld w;
  const auto fibers = [&] { return w.world.runtime(w.machine(0)).scheduler().fiber_count(); };
  const size_t before = fibers();
  w.run([&](Task& task, Runtime& runtime) {
    Scope scope;
    for (int i = 0; i < 50; ++i)
      runtime.spawn(scope, "request", [&](Task& inner) {
        const http::Request request{"GET", "/s/orders", kAnn};
        EXPECT_EQ(
            http::Client(runtime, w.url()).send(inner, request, Instant::never()).value().status,
            200);
      });
    scope.join(task);
  });
  EXPECT_EQ(w.noted("gateway.login"), 1u);
  w.world.run_for(60_s);
  EXPECT_GT(fibers(), before);
  w.world.run_for(kOutageTime);
  EXPECT_EQ(fibers(), before);
}

TEST(Callers, ABrokerThatIsCutOffKeepsNoRevokedRightAlive) {
  for (uint32_t lost = 0; lost < 3; ++lost) {
    test::GatewayWorld w({.brokers = 3, .logins = true});
    const auto registers = [&](const std::string& subject) {
      return w.send("POST", "/subjects/" + subject + "/versions", R"({"schema":"\"int\""})", kAnn)
          .code();
    };
    w.set_user("ann", "p:w");
    w.grant("ann", Operation::kWrite, "orders");
    ASSERT_EQ(registers("orders-key"), 200);
    for (const uint32_t other : {(lost + 1) % 3, (lost + 2) % 3}) {
      w.world.block(w.broker(lost), w.broker(other));
      w.world.block(w.broker(other), w.broker(lost));
    }
    w.world.run_for(10_s);
    const uint32_t healthy = (lost + 1) % 3;
    w.world.run_fiber(w.broker(healthy), [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(w.cluster().node(healthy)->context().controller().submit(
          task, DeleteRulesCommand{{{.principal = "User:ann"}}}, runtime.now() + 20_s));
    });
    w.world.run_for(kLoginTime);
    EXPECT_EQ(registers("orders-value"), 40301) << "broker " << lost << " is cut off";
  }
}

TEST(Callers, OneUserGetsOnlyHalfOfTheStreamsAndOfTheConnections) {
  AnnsWorld w;
  w.run([&](Task& task, Runtime& runtime) {
    std::vector<std::unique_ptr<http::Client>> open;
    const auto begin = [&](const http::Request& request) -> http::Client& {
      open.push_back(std::make_unique<http::Client>(runtime, w.url()));
      EXPECT_TRUE(open.back()->begin(task, request, Instant::never()));
      return *open.back();
    };
    const auto status = [&](const std::string& path, const std::string& login) {
      return begin({"GET", path, login}).receive(task, Instant::never()).value().status;
    };
    for (size_t i = 0; i < Dispatcher::kStreamsOfUserMax; ++i)
      ASSERT_EQ(status("/ticks", kAnn), 200);
    EXPECT_EQ(status("/ticks", kAnn), 429);
    EXPECT_EQ(status("/ticks", w.basic()), 200);
    EXPECT_EQ(status("/s/fixed", kAnn), 200);

    std::vector<std::unique_ptr<Connection>> stalled;
    for (size_t i = Dispatcher::kStreamsOfUserMax; i < Dispatcher::kRequestsOfUserMax; ++i) {
      stalled.push_back(runtime.net().connect(task, w.url().at, Instant::never()).value());
      EXPECT_TRUE(stalled.back()->write(
          task, Slice("PUT /s/orders HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\n"
                      "Content-Length: 2\r\nAuthorization: " +
                      kAnn + "\r\n\r\n")));
    }
    (void)runtime.sleep_for(task, 100_ms);
    EXPECT_EQ(status("/s/fixed", kAnn), 429);
    EXPECT_EQ(status("/s/fixed", w.basic()), 200);
    open.clear();
    (void)runtime.sleep_for(task, 100_ms);
    EXPECT_EQ(status("/ticks", kAnn), 200);
  });
}

TEST(Callers, OneUsersLargeBodiesLeaveMemoryForThoseOfOthers) {
  test::GatewayWorld w({.logins = true});
  w.set_user("ann", "p:w");
  w.run([&](Task& task, Runtime& runtime) {
    std::vector<std::unique_ptr<Connection>> open;
    // The gateway invites a body once it has memory for it.
    const auto is_invited = [&](const std::string& login) {
      Connection& to =
          *open.emplace_back(runtime.net().connect(task, w.url().at, Instant::never()).value());
      EXPECT_TRUE(to.write(
          task, Slice("POST /subjects/s HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\n"
                      "Expect: 100-continue\r\nContent-Length: 8000000\r\nAuthorization: " +
                      login + "\r\n\r\n")));
      uint8_t byte[1];
      return to.read(task, byte, runtime.now() + 500_ms).has_value();
    };
    for (int i = 0; i < 8; ++i) EXPECT_EQ(is_invited(kAnn), i < 3);
    EXPECT_TRUE(is_invited(w.basic()));
  });
}

TEST(Callers, NoticeNoChangeOfTheBrokersAuthority) {
  sim::World key_maker(1);
  std::optional<test::Keys> keys(key_maker);
  security::Credentials common;
  test::GatewayWorld w({.logins = true,
                        .adjust_cluster =
                            [&](sim::ClusterOptions& options, security::Credentials& own) {
                              own.listeners = keys->credentials("unused")->listeners;
                              common = own;
                              options.config.listeners["PLAINTEXT"].security.protocol =
                                  security::Protocol::kSaslSsl;
                            },
                        .adjust_gateway =
                            [&](GatewayOptions& options) {
                              options.own = options.callers = [&, plain = options.callers()] {
                                client::ClusterOptions trusting = plain;
                                trusting.connection.security = keys->client();
                                return trusting;
                              };
                            }});
  for (int i = 0; i < 2; ++i) {
    keys.emplace(key_maker);
    keys->secret.clear();
    keys->common = common;
    w.cluster().node(0)->set_credentials(keys->credentials(w.world.name(w.broker(0))));
    w.world.run_for(kLoginTime);
    EXPECT_EQ(w.get("/topics", w.basic()).code(), 200);
  }
}

}  // namespace
}  // namespace taffrail::gateway
