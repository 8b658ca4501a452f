// Goal: a session has exactly the rights of its login, and ends at a logout, at its limits of time
// and number, and with its credentials. Method: gateways of a simulated cluster with logins, and
// the table of sessions by itself for the limits.
#include <gmock/gmock.h>

#include "gateway/console/sessions.h"
#include "gateway/support/gateway_world.h"

namespace taffrail::gateway::console {
namespace {

std::string session_of(test::GatewayWorld& w, const std::string& authorization) {
  const test::Reply reply = w.send("POST", "/api/v1/session", "", authorization);
  const json::Value body = reply.json();
  EXPECT_EQ(reply.status, 200) << reply.body;
  return reply.status == 200 ? "Session " + *body.find("session")->string() : "";
}

TEST(ConsoleSessions, ASessionHasTheRightsOfItsUserAtItsOwnGateway) {
  test::GatewayWorld w({.gateways = 2, .logins = true});
  w.set_user("ann", "pw");
  for (const char* topic : {"hers", "others"}) w.create_topic(topic);
  w.grant("ann", security::Operation::kDescribe, "hers");
  EXPECT_EQ(w.send("POST", "/api/v1/session", "", w.basic("ann", "wrong")).status, 401);
  const std::string session = session_of(w, w.basic("ann", "pw"));
  EXPECT_EQ(w.get("/topics", session).body, R"(["hers"])");
  EXPECT_EQ(w.get("/topics", session + "x").status, 401);
  EXPECT_EQ(w.send("POST", "/api/v1/session", "", session).status, 400);
  const test::Reply elsewhere = w.get("/topics", session, 1);
  EXPECT_EQ(elsewhere.status, 401);
  EXPECT_THAT(elsewhere.body, testing::HasSubstr("load balancer"));
  EXPECT_EQ(elsewhere.header("www-authenticate"), R"(Session realm="taffrail")");
}

TEST(ConsoleSessions, ALogoutNeedsNoBrokerAndEndsOnlyItsOwnSession) {
  test::GatewayWorld w({.logins = true});
  const std::string first = session_of(w, w.basic());
  const std::string second = session_of(w, w.basic());
  const std::string third = session_of(w, w.basic());
  EXPECT_EQ(w.send("DELETE", "/api/v1/session", "", first).status, 204);
  EXPECT_EQ(w.get("/topics", first).status, 401);
  EXPECT_EQ(w.get("/topics", second).status, 200);
  w.world.kill(w.broker(0));
  w.world.run_for(30_s);
  EXPECT_EQ(w.get("/topics", second).code(), 50003);
  EXPECT_EQ(w.noted("gateway.session_end"), 1u) << "an outage ends no session";
  EXPECT_EQ(w.send("DELETE", "/api/v1/session", "", third).status, 204);
}

TEST(ConsoleSessions, AStreamEndsWithItsSession) {
  test::GatewayWorld w({.logins = true});
  w.create_topic("orders");
  const std::string session = session_of(w, w.basic());
  w.run([&](Task& task, Runtime& runtime) {
    http::Client tail(runtime, w.url()), other(runtime, w.url());
    const Instant deadline = runtime.now() + 120_s;
    ASSERT_TRUE(tail.begin(task,
                           {.method = "GET",
                            .path = "/api/v1/topics/orders/records",
                            .authorization = session,
                            .headers = {{"Accept", "text/event-stream"}}},
                           deadline));
    ASSERT_EQ(tail.receive(task, deadline).value().status, 200);
    ASSERT_EQ(other.send(task, {"DELETE", "/api/v1/session", session}, deadline).value().status,
              204);
    for (Result<std::string> bytes = "."; bytes && !bytes->empty();)
      bytes = tail.read(task, deadline);
    EXPECT_LT(runtime.now(), deadline);
  });
}

TEST(ConsoleSessions, ASessionEndsForGoodWhenTheBrokersRefuseItsPassword) {
  test::GatewayWorld w({.logins = true});
  w.set_user("ann", "pw");
  const std::string session = session_of(w, w.basic("ann", "pw"));
  w.set_user("ann", "other");
  w.world.run_for(16_s);
  EXPECT_EQ(w.get("/topics", session).status, 401);
  w.set_user("ann", "pw");
  EXPECT_EQ(w.get("/topics", w.basic("ann", "pw")).status, 200);
  EXPECT_EQ(w.get("/topics", session).status, 401);
}

TEST(ConsoleSessions, SessionsExpireAndTheirNumberIsBounded) {
  test::GatewayWorld w({.gateways = 0});
  w.world.kill(w.broker(0));
  const auto body = [](Task& task, Runtime& runtime) {
    Sessions sessions(runtime);
    const auto start = [&](const std::string& user) {
      return "Session " + sessions.start(user, "secret").value();
    };
    const std::string idle = start("ann");
    const std::string busy = start("ann");
    for (int half_hours = 1; half_hours <= 24; ++half_hours) {
      (void)runtime.sleep_for(task, 30_min);
      EXPECT_EQ(sessions.find(busy).has_value(), half_hours < 24);
      if (half_hours != 2) continue;
      EXPECT_FALSE(sessions.find(idle));
    }
    const std::string bob = start("bob");
    const std::string oldest = start("ann");
    (void)runtime.sleep_for(task, 1_s);
    const std::string newer = start("ann");
    for (size_t i = 1; i < Sessions::kSessionsOfUserMax; ++i) start("ann");
    EXPECT_FALSE(sessions.find(oldest));
    EXPECT_TRUE(sessions.find(newer));
    size_t count = 0;
    while (sessions.start("", std::to_string(count))) ++count;
    EXPECT_EQ(count, Sessions::kSessionsMax / 2) << "tokens";
    while (sessions.start(std::to_string(count), "secret")) ++count;
    EXPECT_EQ(1 + Sessions::kSessionsOfUserMax + count, Sessions::kSessionsMax);
    EXPECT_TRUE(sessions.find(bob));
  };
  w.run(body, 800_min);
}

}  // namespace
}  // namespace taffrail::gateway::console
