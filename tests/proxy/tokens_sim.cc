// Goal: what a user has in a gateway belongs to the user, whichever token the user presents.
// Method: a simulated cluster accepts the short-lived tokens of a test issuer.
#include "base/base64.h"
#include "client/admin/access_admin.h"
#include "client/admin/queue_admin.h"
#include "client/admin/token_admin.h"
#include "gateway/caller_login.h"
#include "proxy/support/proxy_world.h"
#include "security/credentials.h"
#include "security/support/issuer.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {
namespace {

// The user "app" may read the topic "t" in the group "g".
struct TokenWorld : ProxyWorld {
  TokenWorld() : ProxyWorld({.logins = true, .adjust_cluster = accept_tokens}) {
    create_topic("t");
    grant("app", security::Operation::kRead, "t");
    grant("app", security::Operation::kRead, "g", security::ResourceType::kGroup);
  }
  static void accept_tokens(sim::ClusterOptions& options, security::Credentials& keys) {
    options.config.listeners["PLAINTEXT"].security.mechanisms.push_back(
        security::Mechanism::kOauthBearer);
    options.config.security.oauth = security::test::Issuer::config();
    options.config.security.oauth.clock_skew = {};
    options.config.security.oauth.groups_claim = "groups";
    keys.oauth_keys = security::test::Issuer{"one"}.key_set();
    keys.token_key = "the key of delegation tokens";
  }
  std::string token(int64_t lifetime_s, std::string_view user = "app") {
    const int64_t now_s = world.runtime(broker(0)).wall_now().ms / 1000;
    return "Bearer " + security::test::Issuer{"one"}.token(user, now_s + lifetime_s);
  }
  std::string token_in(std::string_view group) {
    const int64_t now_s = world.runtime(broker(0)).wall_now().ms / 1000;
    return "Bearer " +
           security::test::Issuer{"one"}.sign(fmt::format(
               R"({{"iss":"https://issuer","aud":"kafka","sub":"app","exp":{},"groups":["{}"]}})",
               now_s + 600, group));
  }
  std::string delegation_token() {
    std::string login;
    with_kafka([&](Task& task, client::Cluster& kafka) {
      const auto made =
          client::TokenAdmin(kafka).create(task, "User:app", {}, -1, Instant::never());
      login = basic(made.value().token.id, to_base64(made->hmac));
    });
    world.run_for(1_s);
    return login;
  }
  void open_queue(const std::string& topic = "t") {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(client::QueueAdmin(kafka).set_offsets(task, "g", {{{topic, 0}, Offset(0)}},
                                                        Instant::never()));
    });
  }
  // The rule applies to every delegation token, and to no password.
  void deny_reading_to_a_group() {
    add_rule({.type = security::ResourceType::kTopic,
              .name = "t",
              .principal = "Group:interns",
              .operation = security::Operation::kRead,
              .permission = security::Permission::kDeny});
  }
};

TEST(TokenUsers, KeepAConsumerFromOneTokenToTheNext) {
  TokenWorld w;
  std::string token = w.token(30);
  const std::string c = w.consumer("g", "a", "", token);
  EXPECT_EQ(w.post(c + "/subscription", R"({"topics":["t"]})", {}, token).status, 204);
  // The last two pauses outlast the token, and the last also the membership in the group.
  for (const int pause_s : {0, 20, 21, 22, 35, 120}) {
    w.world.run_for(1_s * pause_s);
    w.write("t", 0, {std::to_string(pause_s)});
    token = w.token(30);
    EXPECT_THAT(w.consume(c, 1, token), ElementsAre(std::to_string(pause_s)));
    EXPECT_EQ(w.post(c + "/offsets", "", {}, token).code(), 200) << pause_s;
  }
  EXPECT_EQ(w.get(c + "/records", w.token(30, "other")).code(), 40403);
  EXPECT_EQ(w.send("DELETE", c, "", w.token(40)).code(), 204);
}

TEST(TokenUsers, FinishAJobThatOutlastsItsToken) {
  TokenWorld w;
  w.open_queue();
  w.write("t", 0, {"a"});
  const Reply job = w.send("POST", "/api/v1/queues/g/take?wait_ms=3000", "", w.token(5));
  const std::string accept = "/api/v1/queues/g/accept?receipt=" + at(job, "jobs/0/receipt");
  w.world.run_for(25_s);
  EXPECT_EQ(w.send("POST", accept, "", w.token(30, "other")).code(), 40301);
  const Reply accepted = w.send("POST", accept, "", w.token(30));
  EXPECT_EQ(accepted.code(), 204) << accepted.body;
}

TEST(TokenUsers, DoNotCommitWithTheRightsOfAnEarlierPassword) {
  TokenWorld w;
  w.set_user("app", "secret");
  w.deny_reading_to_a_group();
  const std::string offsets = w.consumer("g", "a", "", w.basic("app")) + "/offsets";
  const std::string body = R"({"offsets":[{"topic":"t","partition":0,"offset":0}]})";
  EXPECT_EQ(w.post(offsets, body, {}, w.basic("app")).code(), 200);
  EXPECT_EQ(w.post(offsets, body, {}, w.delegation_token()).code(), 40301);
  EXPECT_EQ(w.post(offsets, body, {}, w.basic("app")).code(), 200);
}

TEST(TokenUsers, DoNotMoveOffsetsWithTheRightsOfAnotherToken) {
  using enum security::ResourceType;
  for (const auto& [type, name] : {std::pair(kTopic, "t"), {kGroup, "g"}}) {
    SCOPED_TRACE(name);
    TokenWorld w;
    w.add_rule({.type = type,
                .name = name,
                .principal = "Group:interns",
                .operation = security::Operation::kRead,
                .permission = security::Permission::kDeny});
    w.write("t", 0, {"a", "b", "c"});
    const std::string strong = w.token_in("staff");
    const std::string weak = w.token_in("interns");
    const std::string c = w.consumer("g", "a", "", strong);
    const auto offsets = [](int offset) {
      return fmt::format(R"({{"offsets":[{{"topic":"t","partition":0,"offset":{}}}]}})", offset);
    };
    const std::string partitions = R"({"partitions":[{"topic":"t","partition":0}]})";
    EXPECT_EQ(w.post(c + "/offsets", offsets(0), {}, strong).code(), 200);
    EXPECT_EQ(w.post(c + "/offsets", offsets(2), {}, weak).code(), 40301);
    EXPECT_EQ(w.post(c + "/assignments", partitions, {}, strong).code(), 204);
    EXPECT_EQ(w.post(c + "/positions", offsets(3), {}, weak).code(), 40301);
    EXPECT_EQ(w.post(c + "/offsets", "", {}, weak).code(), 40301);
    EXPECT_EQ(w.send("DELETE", c, "", weak).code(), 40301);
    w.world.run_for(10_s);
    EXPECT_EQ(at(w.send("GET", c + "/offsets", partitions, strong), "offsets/0/offset"), "1");
    EXPECT_EQ(w.post(c + "/offsets", offsets(1), {}, w.token_in("other")).code(), 200);
  }
}

TEST(TokenUsers, DoNotTakeJobsWithTheRightsOfAnEarlierPassword) {
  TokenWorld w;
  w.set_user("app", "secret");
  w.deny_reading_to_a_group();
  const std::string token = w.delegation_token();
  w.open_queue();
  w.write("t", 0, {"a", "b"});
  const std::string take = "/api/v1/queues/g/take?wait_ms=3000";
  const Reply job = w.send("POST", take, "", w.basic("app"));
  const std::string accept = "/api/v1/queues/g/accept?receipt=" + at(job, "jobs/0/receipt");
  const Reply refused = w.send("POST", accept, "", token);
  EXPECT_EQ(refused.code(), 410);
  EXPECT_THAT(refused.body, testing::HasSubstr("another kind of login"));
  EXPECT_EQ(w.send("POST", take, "", token).code(), 40301);
}

TEST(TokenUsers, DoNotWaitForJobsWithTheRightsOfAnotherToken) {
  TokenWorld w;
  w.create_topic("open");
  w.grant("app", security::Operation::kRead, "open");
  w.add_rule({.type = security::ResourceType::kTopic,
              .name = "t",
              .principal = "Group:interns",
              .operation = security::Operation::kAll,
              .permission = security::Permission::kDeny});
  w.open_queue();
  w.open_queue("open");
  w.write("t", 0, {"secret"});
  w.write("open", 0, {"a"});
  const std::string strong = w.token_in("staff");
  http::Request take{.method = "POST",
                     .path = "/api/v1/queues/g/take",
                     .authorization = w.token_in("interns"),
                     .query = "wait_ms=20000"};
  const std::string accept =
      "/api/v1/queues/g/accept?receipt=" + at(w.send(take), "jobs/0/receipt");
  const Background waiting(w, take);
  w.world.run_for(1_s);
  EXPECT_EQ(w.send("POST", accept, "", strong).code(), 204);
  w.world.run_for(10_s);
  w.write("open", 0, {"b"});
  w.world.run_for(2_s);
  EXPECT_THAT(each(waiting.state->reply, "jobs", "value/data"), ElementsAre("b"));
  take.authorization = strong;
  EXPECT_THAT(each(w.send(take), "jobs", "value/data"), ElementsAre("secret"));
}

TEST(TokenUsers, CostNoJobAnAttemptWhenTheTokenChangesDuringATake) {
  TokenWorld w;
  w.open_queue();
  w.write("t", 0, {"a"});
  const http::Request take{.method = "POST",
                           .path = "/api/v1/queues/g/take",
                           .authorization = w.token(60),
                           .query = "wait_ms=20000"};
  const std::string release =
      "/api/v1/queues/g/release?delay_ms=0&receipt=" + at(w.send(take), "jobs/0/receipt");
  const Background waiting(w, take);
  w.world.run_for(200_ms);
  EXPECT_EQ(w.send("POST", release, "", w.token(90)).code(), 204);
  w.world.run_for(2_s);
  EXPECT_THAT(each(waiting.state->reply, "jobs", "delivery_count"), ElementsAre("2"));
}

TEST(TokenUsers, FinishAJobWithANewPassword) {
  TokenWorld w;
  w.set_user("app", "secret");
  w.open_queue();
  w.write("t", 0, {"a"});
  const Reply job = w.send("POST", "/api/v1/queues/g/take?wait_ms=3000", "", w.basic("app"));
  w.set_user("app", "newer");
  const std::string accept = "/api/v1/queues/g/accept?receipt=" + at(job, "jobs/0/receipt");
  EXPECT_EQ(w.send("POST", accept, "", w.basic("app", "newer")).code(), 204);
}

TEST(TokenUsers, KeepTheirJobsWhenAPasswordThatSettledAnotherJobEnds) {
  TokenWorld w;
  w.set_user("app", "secret");
  w.open_queue();
  const auto take = [&](const std::string& value) {
    w.write("t", 0, {value});
    const Reply job = w.send("POST", "/api/v1/queues/g/take?wait_ms=3000", "", w.basic("app"));
    return "/api/v1/queues/g/accept?receipt=" + at(job, "jobs/0/receipt");
  };
  const std::string first = take("a");
  const std::string second = take("b");
  w.set_user("app", "newer");
  EXPECT_EQ(w.send("POST", first, "", w.basic("app", "newer")).code(), 204);
  w.set_user("app", "secret");
  w.world.run_for(20_s);
  EXPECT_EQ(w.send("POST", "/api/v1/queues/g/take", "", w.basic("app", "newer")).status, 401);
  w.world.run_for(2_s);
  EXPECT_EQ(w.send("POST", second, "", w.basic("app")).code(), 204);
}

TEST(TokenUsers, HaveOneShareOfTheQueriesForAllTheirTokens) {
  TokenWorld w;
  const auto query = [](const std::string& sql, const std::string& login) {
    return http::Request{.method = "POST",
                         .path = "/api/v1/sql",
                         .authorization = login,
                         .headers = {{"Content-Type", "application/json"}},
                         .body = R"({"limit":9999999,"query":")" + sql + "\"}"};
  };
  const std::string endless =
      "with recursive n(i) as (select 1 union all select i from n) "
      "select hex(zeroblob(30000)) from n";
  const Texts logins{w.token(100), w.token(101), w.token(102), w.token(103), w.basic()};
  w.run([&](Task& task, Runtime& runtime) {
    std::vector<std::unique_ptr<http::Client>> unread;
    std::vector<int> statuses;
    for (const std::string& login : logins) {
      auto& client = *unread.emplace_back(std::make_unique<http::Client>(runtime, w.url()));
      EXPECT_TRUE(client.begin(task, query(endless, login), Instant::never()));
      statuses.push_back(client.receive(task, Instant::never()).value().status);
    }
    EXPECT_THAT(statuses, ElementsAre(200, 200, 429, 429, 200));
  });
}

TEST(TokenUsers, LoseTheirTokensAndSessionsAtALogout) {
  TokenWorld w;
  w.set_user("app", "secret");
  const auto new_session = [&] {
    return "Session " + at(w.send("POST", "/api/v1/session", "", w.basic("app")), "session");
  };
  const Texts logins{w.token(3600), new_session(), w.delegation_token()};
  // This route asks the brokers for nothing but the login.
  for (const std::string& login : logins) EXPECT_EQ(w.get("/schemas/types", login).code(), 200);
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::AccessAdmin(kafka).log_out(task, "app", Instant::never()));
  });
  w.world.run_for(gateway::kLoginTime);
  for (const std::string& login : logins) EXPECT_EQ(w.get("/schemas/types", login).code(), 401);
  EXPECT_EQ(w.get("/schemas/types", new_session()).code(), 200);
}

}  // namespace
}  // namespace taffrail::test
