// Goal: where rules are enforced, only a user with Describe on the cluster reads /metrics, and only
// over TLS, while probes need neither. Method: the HTTP server beside a simulated broker.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "access/support/keys.h"
#include "base/base64.h"
#include "monitoring/operations.h"
#include "net/http/client.h"
#include "security/directory.h"
#include "security/scram.h"
#include "security/support/issuer.h"

namespace taffrail::http {
namespace {

struct ProtectedSite : testing::Test {
  ProtectedSite() {
    options.brokers = 1;
    options.config.http = {"0.0.0.0", 9644};
    options.config.security.http_tls = true;
    options.config.security.acls = security::AclMode::kEnforce;
    options.config.security.super_users = {"User:admin"};
    for (const char* name : {"admin", "billing"})
      keys.common.users[name][security::ScramHash::kSha256] =
          security::make_scram_keys(security::ScramHash::kSha256, "a:b", "salt", 4096);
    keys.common.expiries = {{"the certificate", {2'000'000'000'000}}};
  }
  void start() {
    cluster.emplace(world, options);
    ASSERT_TRUE(cluster->await_serving(60_s));
    world.spawn(cluster->broker(0), "site", [this](Task& task, Runtime& runtime) {
      HttpServer site(runtime, std::bind_front(&Operations::answer, &operations));
      operations.protect(site, cluster->node(0)->context());
      EXPECT_TRUE(site.start(task, options.config.http));
      (void)runtime.sleep_until(task, Instant::never());
      site.stop(task);
    });
    world.run_for(1_s);
  }
  void serve() { operations.set(Operations::State::kServing, &cluster->node(0)->context()); }
  Response ask(const std::string& url, const std::string& authorization = {}) {
    const ClientOptions with{.tls = keys.client()->tls, .authorization = authorization};
    Response response{0};
    EXPECT_TRUE(world.run_fiber(cluster->client(0), [&](Task& task, Runtime& runtime) {
      response = get(task, runtime, url, with, runtime.now() + 20_s).value();
    }));
    return response;
  }
  static std::string basic(std::string_view both) { return "Basic " + to_base64(both); }

  const std::string metrics = "https://n1:9644/metrics";
  Operations operations{Program{}};
  sim::World world{6};
  test::Keys keys{world};
  sim::ClusterOptions options = keys.cluster(security::Protocol::kSaslSsl);
  std::optional<sim::SimCluster> cluster;
};

TEST_F(ProtectedSite, MetricsNeedTlsALoginAndTheRight) {
  start();
  EXPECT_EQ(ask(metrics).status, 503);
  serve();
  for (const std::string& wrong : {std::string(), basic("admin:wrong"), basic("nobody:a:b"),
                                   basic("admin"), std::string("Basic !"), std::string("Bearer x")})
    EXPECT_EQ(ask(metrics, wrong).status, 401) << wrong;
  EXPECT_EQ(ask(metrics, basic("billing:a:b")).status, 403);
  EXPECT_EQ(ask("http://n1:9644/metrics", basic("admin:a:b")).status, 400);
  const Response response = ask(metrics, basic("admin:a:b"));
  EXPECT_EQ(response.status, 200);
  for (const char* sample : {"taffrail_logins_total{result=\"failed\"} 3\n",
                             "taffrail_access_refusals_total{mode=\"enforce\"} 1\n",
                             "taffrail_certificate_expiry_timestamp_seconds{certificate=\"the "
                             "certificate\"} 2000000000\n"})
    EXPECT_THAT(response.body, testing::HasSubstr(sample));
  EXPECT_EQ(ask("https://n1:9644/health/ready").status, 200);
  EXPECT_EQ(ask("http://n1:9644/health/ready").status, 200);
}

TEST_F(ProtectedSite, MetricsTakeJaasUsersAndTokensUntilALogout) {
  constexpr auto kHash = security::ScramHash::kSha256;
  for (const char* listener : {"A", "B"})
    keys.common.plain_users[listener]["ops"][kHash] =
        security::make_scram_keys(kHash, listener, "salt", 4096);
  const security::test::Issuer issuer{"one"};
  keys.common.oauth_keys = issuer.key_set();
  keys.common.token_key = "key";
  options.config.security.oauth = security::test::Issuer::config();
  options.config.security.super_users.emplace_back("User:ops");
  start();
  serve();
  const auto submit = [&](const ControllerCommand& command) {
    EXPECT_TRUE(world.run_fiber(cluster->broker(0), [&](Task& task, Runtime&) {
      EXPECT_TRUE(cluster->node(0)->context().controller().submit(task, command, Instant::never()));
    }));
  };
  constexpr WallTime kEnd = test::Keys::kFarFuture;
  submit(CreateTokenCommand{{"id", "User:ops", "User:ops", {}, {1}, kEnd, kEnd}});
  const std::string token = basic("id:" + to_base64(security::token_hmac("key", "id")));
  const auto bearer = [&](const char* name) {
    return "Bearer " + issuer.token(name, 1, kEnd.ms / 1000);
  };
  for (const std::string& login : {basic("ops:A"), basic("ops:B"), token, bearer("ops")})
    EXPECT_EQ(ask(metrics, login).status, 200) << login;
  for (const std::string& login : {basic("ops:C"), basic("id:A"), bearer("admin")})
    EXPECT_EQ(ask(metrics, login).status, 401) << login;
  submit(LogOutCommand{"User:ops", {2000}});
  for (const std::string& login : {token, bearer("ops")})
    EXPECT_EQ(ask(metrics, login).status, 401) << login;
}

TEST_F(ProtectedSite, MetricsOnLoopbackNeedNoLogin) {
  options.config.http.host = "127.0.0.1";
  start();
  serve();
  EXPECT_EQ(ask(metrics).status, 200);
}

}  // namespace
}  // namespace taffrail::http
