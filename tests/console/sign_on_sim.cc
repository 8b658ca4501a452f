// Goal: single sign-on trusts only what the provider has issued for this very login, survives the
// provider's outages, and lets callers cause little work. Method: simulated gateways, and a
// provider whose responses the tests change. sign_on_test.js uses a real provider.
#include <gmock/gmock.h>

#include "base/text/strings.h"
#include "gateway/gateway.h"
#include "gateway/support/gateway_world.h"
#include "net/http/server.h"
#include "security/credentials.h"
#include "security/support/issuer.h"
#include "sim/kafka/cluster.h"

namespace taffrail::gateway::console {
namespace {

using security::test::Issuer;
using ::testing::HasSubstr;

class SingleSignOn : public testing::Test {
 protected:
  SingleSignOn() {
    const sim::NodeId machine = w.world.add_node();
    w.world.start(machine);
    w.world.spawn(machine, "provider", [this](Task& task, Runtime& runtime) {
      const auto handler = [&](Task& t, http::Request& request) {
        return answer(t, runtime, request);
      };
      http::HttpServer server(runtime, handler, {.body_size_max = 1_KiB, .bodies_size_max = 1_MiB});
      ASSERT_TRUE(server.start(task, {"0.0.0.0", 80}));
      (void)runtime.sleep_until(task, Instant::never());
      server.stop(task);
    });
    config.issuer = "http://" + w.world.name(machine);
    for (const uint32_t i : {0u, 1u}) w.restart_gateway(i);
  }

  http::Response answer(Task& task, Runtime& runtime, http::Request& request) {
    ++asked[request.path];
    if (request.method == "POST") form = request.more->read_all(task).value_or("");
    (void)runtime.sleep_for(task, delay);
    if (refusal) return *refusal;
    if (request.path == "/keys") return {200, published.key_set()};
    if (request.path != "/token")
      return {200, fmt::format(R"({{"issuer":"{0}","authorization_endpoint":"{0}/in",)"
                               R"("token_endpoint":"{0}/token","jwks_uri":"{0}/keys",)"
                               R"("end_session_endpoint":"{0}/out"{1}}})",
                               config.issuer, metadata)};
    const int64_t expires = runtime.wall_now().ms / 1000 + 100;
    const std::string id = signer.sign(
        fmt::format(R"({{"iss":"{}","aud":"console","sub":"ann","nonce":"{}","exp":{}{}}})",
                    config.issuer, nonce, expires, claims));
    const std::string access = Issuer{"one"}.sign(
        fmt::format(R"({{"aud":"{}","sub":"ann","exp":{}}})", audience, expires));
    return {200, fmt::format(R"({{"id_token":"{}","access_token":"{}","expires_in":100,)"
                             R"("refresh_token":"r{}"{}}})",
                             id, access, asked["/token"], grant)};
  }

  /// The second gateway begins the login, and the first finishes it.
  http::Request callback(const std::string& after_state = "") {
    const json::Value begun = w.send("POST", "/api/v1/sso", "", "", 1).json();
    const auto parameter = [&](std::string_view name) {
      return std::string(split_at(split_at(*begun.find("url")->string(), name).at(1), "&")[0]);
    };
    nonce = parameter("&nonce=");
    return {.method = "POST",
            .path = "/api/v1/sso/session",
            .authorization = "Verifier " + *begun.find("verifier")->string(),
            .query = "code=c&state=" + parameter("&state=") + after_state};
  }
  std::string log_in() {
    const test::Reply reply = w.send(callback());
    EXPECT_EQ(reply.status, 200) << reply.body;
    return reply.status == 200 ? "Session " + *reply.json().find("session")->string() : "";
  }
  /// Counts the statuses.
  std::map<int, int> send_at_once(int count, const http::Request& request) {
    std::map<int, int> statuses;
    w.run([&](Task& task, Runtime& runtime) {
      Scope scope;
      for (int i = 0; i < count; ++i)
        runtime.spawn(scope, "browser", [&](Task& t) {
          ++statuses[http::Client(runtime, w.url()).send(t, request, Instant::never())->status];
        });
      scope.join(task);
    });
    return statuses;
  }

  security::SsoConfig config{.client_id = "console", .plaintext = true};
  Issuer published{"one"};
  Issuer signer{"one"};
  // These members of JSON replace those of the same name.
  std::string metadata;
  std::string claims;
  std::string grant;
  std::string audience = "kafka";
  std::string nonce;
  std::optional<http::Response> refusal;
  Duration delay = 10_ms;
  std::map<std::string, int> asked;
  std::string form;
  test::GatewayWorld w{{.gateways = 2,
                        .logins = true,
                        .adjust_cluster =
                            [](sim::ClusterOptions& options, security::Credentials& keys) {
                              options.config.listeners["PLAINTEXT"].security.mechanisms.push_back(
                                  security::Mechanism::kOauthBearer);
                              options.config.security.oauth.any_issuer = true;
                              options.config.security.oauth.audiences = {"kafka", "console"};
                              options.config.security.oauth.groups_claim = "groups";
                              keys.oauth_keys = Issuer{"one"}.key_set();
                            },
                        .adjust_gateway =
                            [this](GatewayOptions& options) {
                              options.sso = {config, [] { return SsoOptions::Keys(); }};
                            }}};
};

TEST_F(SingleSignOn, RefusesWhatWasNotIssuedForThisLogin) {
  EXPECT_THAT(w.send(callback("x")).body, HasSubstr("the state"));
  EXPECT_THAT(w.send(callback("&iss=other")).body, HasSubstr("issuer"));
  EXPECT_EQ(asked["/token"], 0);
  for (const auto& [wrong, reason] : {std::pair(R"(,"nonce":"x")", "the nonce"),
                                      {R"(,"nonce":null)", "the nonce"},
                                      {R"(,"iss":"x")", "issuer"},
                                      {R"(,"aud":"x")", "audience"},
                                      {R"(,"azp":"x")", "another client"},
                                      {R"(,"exp":1)", "expired"}}) {
    claims = wrong;
    EXPECT_THAT(w.send(callback()).body, HasSubstr(reason));
  }
  claims = "";
  signer = {"two"};
  EXPECT_THAT(w.send(callback()).body, HasSubstr("no key"));
  published = signer;
  audience = "x";
  EXPECT_THAT(w.send(callback()).body, HasSubstr("The brokers refuse"));
  EXPECT_EQ(w.noted("gateway.session_start"), 0u);
  audience = "kafka";
  EXPECT_EQ(w.get("/topics", log_in()).status, 200);
}

TEST_F(SingleSignOn, AuditsEveryRefusedLogin) {
  const auto audit_of = [&](const http::Request& request) {
    w.warnings.clear();
    EXPECT_EQ(w.send(request).status, 401);
    return w.warnings;
  };
  const auto fails_by = [](const char* reason) {
    return testing::AllOf(HasSubstr("failed-login"), HasSubstr(reason));
  };
  EXPECT_THAT(audit_of({"POST", "/api/v1/sso/session", "Verifier x"}), fails_by("VERIFIER"));
  EXPECT_THAT(audit_of({"GET", "/topics", "Basic x"}), fails_by("USER:PASSWORD"));
  EXPECT_EQ(audit_of({"GET", "/topics"}), "");
  claims = R"(,"nonce":"x")";
  EXPECT_THAT(audit_of(callback()), fails_by("the nonce"));
  claims = "";
  const http::Request request = callback();
  grant = fmt::format(R"(,"id_token":"{}")", Issuer{"two"}.sign(R"({"alg":"EdDSA"})", "{}"));
  EXPECT_THAT(audit_of(request), fails_by("signature"));
  refusal = http::Response{400, R"({"error":"invalid_grant"})"};
  EXPECT_THAT(audit_of(request), fails_by("no longer accepts"));
}

TEST_F(SingleSignOn, RefusesAProviderThatNamesAnotherIssuerOrAnUnsafeAddress) {
  const auto warning = [&] {
    w.restart_gateway(0);
    EXPECT_EQ(w.send("POST", "/api/v1/sso").status, 503);
    return std::exchange(w.warnings, {});
  };
  metadata = R"(,"issuer":"x")";
  EXPECT_THAT(warning(), HasSubstr("names the issuer \"x\""));
  metadata = R"(,"end_session_endpoint":"javascript:1")";
  EXPECT_THAT(warning(), HasSubstr("end_session_endpoint"));
  metadata = "";
  config.plaintext = false;
  EXPECT_THAT(warning(), HasSubstr("does not use https"));
}

TEST_F(SingleSignOn, RenewsOnceForAllRequestsAndOutlastsAnOutage) {
  const std::string session = log_in();
  w.world.run_for(200_s);
  EXPECT_EQ(send_at_once(8, {"GET", "/topics", session})[200], 8);
  EXPECT_EQ(asked["/token"], 2);
  refusal = http::Response{500};
  for (const int status : {200, 503}) {
    w.world.run_for(60_s);
    EXPECT_EQ(w.get("/topics", session).status, status);
  }
  refusal.reset();
  w.world.run_for(10_s);
  EXPECT_EQ(w.get("/topics", session).status, 200);
  EXPECT_EQ(form, "grant_type=refresh_token&refresh_token=r2&client_id=console");
}

TEST_F(SingleSignOn, ASessionEndsIfItsRenewalIsRefusedOrNamesAnotherUser) {
  const std::string first = log_in();
  const std::string second = log_in();
  w.world.run_for(60_s);
  claims = R"(,"sub":"bob")";
  EXPECT_EQ(w.get("/topics", first).status, 401);
  refusal = http::Response{400, R"({"error":"invalid_grant"})"};
  EXPECT_EQ(w.get("/topics", second).status, 401);
  EXPECT_EQ(w.noted("gateway.session_end"), 2u);
}

TEST_F(SingleSignOn, OnlyAnErrorAboutTheUserEndsASession) {
  const auto status_after = [&](int status, std::string_view error) {
    const std::string session = log_in();
    w.world.run_for(200_s);
    refusal = http::Response{status, fmt::format(R"({{"error":"{}"}})", error)};
    const int seen = w.get("/topics", session).status;
    refusal.reset();
    w.world.run_for(10_s);
    EXPECT_EQ(w.get("/topics", session).status, seen == 401 ? 401 : 200) << error;
    return seen;
  };
  for (const char* error : {"interaction_required", "consent_required", "access_denied"})
    EXPECT_EQ(status_after(400, error), 401) << error;
  EXPECT_EQ(status_after(403, "mfa_required"), 401);
  EXPECT_EQ(status_after(401, "invalid_client"), 503);
  EXPECT_EQ(status_after(400, "temporarily_unavailable"), 503);
  EXPECT_EQ(status_after(429, "too_many_requests"), 503);
}

TEST_F(SingleSignOn, ARenewalDoesNotUndoALogout) {
  const std::string session = log_in();
  w.world.run_for(60_s);
  delay = 3_s;
  w.run([&](Task& task, Runtime& runtime) {
    http::Client reading(runtime, w.url());
    ASSERT_TRUE(reading.begin(task, {"GET", "/topics", session}, Instant::never()));
    (void)runtime.sleep_for(task, 1_s);
    const http::Request logout{"DELETE", "/api/v1/session", session};
    EXPECT_THAT(http::Client(runtime, w.url()).send(task, logout, Instant::never())->body,
                HasSubstr("id_token_hint"));
    EXPECT_EQ(reading.receive(task, Instant::never())->status, 401);
  });
  EXPECT_EQ(w.get("/topics", session).status, 401);
}

TEST_F(SingleSignOn, AnIdTokenThatServesAsTheLoginIsNotShownToTheBrowser) {
  config.use_id_token = true;
  audience = "x";
  w.restart_gateway(0);
  EXPECT_THAT(w.send("DELETE", "/api/v1/session", "", log_in()).body,
              testing::AllOf(HasSubstr("/out?"), testing::Not(HasSubstr("id_token_hint"))));
}

TEST_F(SingleSignOn, AnIdTokenWithTheAudienceOfTheLoginIsNotShownToTheBrowser) {
  const auto has_no_hint = testing::AllOf(HasSubstr("/out?"), testing::Not(HasSubstr("hint")));
  audience = "console";
  EXPECT_THAT(w.send("DELETE", "/api/v1/session", "", log_in()).body, has_no_hint);
  audience = "kafka";
  claims = R"(,"aud":["console","kafka"])";
  EXPECT_THAT(w.send("DELETE", "/api/v1/session", "", log_in()).body, has_no_hint);
}

TEST_F(SingleSignOn, ARenewalNeedsNeitherALifetimeNorAnIdToken) {
  const std::string session = log_in();
  grant = R"(,"id_token":null,"expires_in":null)";
  delay = 2_s;
  for (const Duration pause : {200_s, 10_s}) {
    w.world.run_for(pause);
    EXPECT_EQ(w.get("/topics", session).status, 200);
  }
  EXPECT_EQ(asked["/token"], 2);
}

TEST_F(SingleSignOn, AConsumerDoesNotLendItsRightsToAnotherLoginOfItsUser) {
  using security::Operation;
  w.create_topic("pay");
  w.set_user("ann", "pw");
  w.grant("ann", Operation::kAll, "pay");
  w.grant("ann", Operation::kRead, "g", security::ResourceType::kGroup);
  w.add_rule(
      {.name = "pay", .principal = "Group:interns", .permission = security::Permission::kDeny});
  const auto post = [&](const std::string& path, const std::string& body) {
    http::Request request{"POST", path, w.basic("ann", "pw")};
    request.body = body;
    request.headers = {{"Content-Type", "application/vnd.kafka.binary.v2+json"}};
    const test::Reply reply = w.send(request);
    EXPECT_EQ(reply.status / 100, 2) << reply.body;
  };
  post("/topics/pay", R"({"records":[{"value":"c2VjcmV0"}]})");
  post("/consumers/g", R"({"name":"c","auto.offset.reset":"earliest"})");
  post("/consumers/g/instances/c/assignments", R"({"partitions":[{"topic":"pay","partition":0}]})");
  const auto read_as = [&](std::string_view group) {
    const std::string token = signer.sign(
        fmt::format(R"({{"aud":"kafka","sub":"ann","exp":9999999999,"groups":"{}"}})", group));
    return w.get("/consumers/g/instances/c/records?timeout=9000", "Bearer " + token).body;
  };
  const test::Reply first =
      w.get("/consumers/g/instances/c/records?timeout=9000", w.basic("ann", "pw"));
  ASSERT_THAT(first.body, HasSubstr("c2VjcmV0"));
  post("/topics/pay", R"({"records":[{"value":"bGF0ZXIh"}]})");
  EXPECT_THAT(read_as("interns"), HasSubstr("40301"));
  EXPECT_THAT(read_as("staff"), HasSubstr("bGF0ZXIh"));
}

TEST_F(SingleSignOn, AnonymousCallersCauseFewRequestsToTheProvider) {
  EXPECT_TRUE(asked.empty());
  refusal = http::Response{500};
  EXPECT_EQ(send_at_once(100, {"POST", "/api/v1/sso"})[503], 100);
  refusal.reset();
  w.world.run_for(5_s);
  EXPECT_EQ(send_at_once(100, {"POST", "/api/v1/sso"})[200], 100);
  EXPECT_EQ(asked["/.well-known/openid-configuration"], 2);
  const http::Request guess = callback();
  delay = 8_s;
  EXPECT_EQ(send_at_once(100, guess)[429], 96);
  EXPECT_EQ(asked["/token"], 4);
}

TEST_F(SingleSignOn, TheGatewayTakesTheLongestTokenThatBrokersTake) {
  const std::string token = signer.sign(
      fmt::format(R"({{"aud":"kafka","sub":"ann","exp":9999999999,"x":"{:24400}"}})", ""));
  ASSERT_GT(token.size(), 32'700u);
  EXPECT_EQ(w.get("/topics", "Bearer " + token).status, 200);
}

}  // namespace
}  // namespace taffrail::gateway::console
