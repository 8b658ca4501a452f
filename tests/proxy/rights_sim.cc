// Goal: each route for records needs the rights that a Kafka client needs. Method: rights are
// granted one at a time in a simulated cluster.
#include "gateway/route.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

using security::Operation;

constexpr auto kGroupResource = security::ResourceType::kGroup;
constexpr const char* kOneRecord = R"({"records":[{"value":1}]})";

struct ProxyRights : testing::Test {
  ProxyRights() {
    w.set_user("ann", "pw");
    w.create_topic("t");
    w.write("t", 0, {"\"classified\""});
  }
  int get(std::string_view path) { return w.get(path, ann).code(); }

  ProxyWorld w{GatewaySetup{.logins = true}};
  const std::string ann = w.basic("ann", "pw");
};

TEST_F(ProxyRights, NoRouteAnswersWithoutALogin) {
  for (const gateway::Route& route : gateway::record_routes()) {
    std::string path(route.path);
    std::erase_if(path, [](char c) { return c == '{' || c == '}'; });
    EXPECT_EQ(w.send(std::string(route.method), path).status, 401) << path;
  }
}

TEST_F(ProxyRights, ListsNeedDescribeAndReadsNeedRead) {
  EXPECT_EQ(w.get("/topics", w.basic()).body, R"(["t"])");
  EXPECT_EQ(w.get("/topics", ann).body, "[]");
  const Texts lists = {"/partitions", "/partitions/0", "/partitions/0/offsets"};
  for (const std::string topic : {"t", "none"}) {
    for (const std::string& list : lists) EXPECT_EQ(get("/topics/" + topic + list), 40301) << list;
    EXPECT_EQ(get("/api/v1/topics/" + topic + "/records"), 40301);
  }
  w.grant("ann", Operation::kDescribe, "t");
  EXPECT_EQ(w.get("/topics", ann).body, R"(["t"])");
  for (const std::string& list : lists) EXPECT_EQ(get("/topics/t" + list), 200) << list;
  EXPECT_EQ(get("/topics/t"), 40301);
  const std::string cursor = at(w.get("/api/v1/topics/t/records?from=end", w.basic()), "cursor");
  EXPECT_EQ(get("/api/v1/topics/t/records?from=" + cursor), 40301);
  EXPECT_EQ(Background::follow(w, "t", "", {}, ann).state->reply.status, 403);
  w.grant("ann", Operation::kDescribeConfigs, "t");
  w.grant("ann", Operation::kRead, "t");
  EXPECT_EQ(get("/topics/t"), 200);
  EXPECT_THAT(w.get("/api/v1/topics/t/records", ann).body, HasSubstr("classified"));
  w.revoke_all("ann");
  for (const std::string& list : lists) EXPECT_EQ(get("/topics/t" + list), 40301) << list;

  // A cursor names its topic by id, and must not lead from an allowed name to a forbidden topic.
  w.create_topic("own");
  w.grant("ann", Operation::kRead, "own");
  EXPECT_EQ(get("/api/v1/topics/own/records?from=" + cursor), 410);
}

TEST_F(ProxyRights, WritingNeedsWriteAndANewTopicNeedsCreate) {
  const auto v3 = [&] {
    return at(reports_in(w.send("POST", w.v3_path("t", ann), "{}", ann).body).at(0), "error_code");
  };
  EXPECT_EQ(w.post("/topics/t", kOneRecord, "json", ann).code(), 40301);
  w.grant("ann", Operation::kRead, "t");
  const Reply refused = w.post("/topics/t/partitions/0", kOneRecord, "json", ann);
  EXPECT_EQ(refused.status, 403);
  EXPECT_EQ(at(refused, "offsets/0/error_code"), "40301");
  EXPECT_EQ(v3(), "40301");
  EXPECT_EQ(w.values("t").size(), 1u);
  w.grant("ann", Operation::kWrite, "t");
  EXPECT_EQ(at(w.post("/topics/t", kOneRecord, "json", ann), "offsets/0/offset"), "1");
  EXPECT_EQ(v3(), "200");

  w.grant("ann", Operation::kWrite, "new");
  EXPECT_EQ(w.post("/topics/new", kOneRecord, "json", ann).code(), 40301);
  EXPECT_EQ(w.get("/topics/new", w.basic()).code(), 40401);
  w.grant("ann", Operation::kCreate, "new");
  EXPECT_EQ(at(w.post("/topics/new", kOneRecord, "json", ann), "offsets/0/offset"), "0");
  w.revoke_all("ann");
  EXPECT_EQ(w.post("/topics/t", kOneRecord, "json", ann).status, 403);
}

TEST_F(ProxyRights, SchemasNeedTheSameRightsAsInTheRegistry) {
  const std::string inline_schema = R"({"value_schema":"\"string\"","records":[{"value":"x"}]})";
  const std::string by_id = R"({"value_schema_id":1,"records":[{"value":"x"}]})";
  EXPECT_EQ(w.post("/topics/t", inline_schema, "avro", ann).code(), 40301);
  w.grant("ann", Operation::kWrite, "t");
  w.grant("ann", Operation::kRead, "t");
  const std::string other_subject =
      R"({"value":{"type":"AVRO","schema":"\"string\"","subject":"other-value","data":"x"}})";
  EXPECT_THAT(w.send("POST", w.v3_path("t", ann), other_subject, ann).body, HasSubstr("40301"));
  EXPECT_EQ(w.get("/subjects", w.basic()).body, "[]");

  const Reply missing = w.post("/topics/t", by_id, "avro", ann);
  EXPECT_EQ(w.post("/topics/other", inline_schema, "avro", w.basic()).status, 200);
  EXPECT_EQ(w.post("/topics/t", by_id, "avro", w.basic()).status, 200);
  const Reply hidden = w.post("/topics/t", by_id, "avro", ann);
  EXPECT_EQ(hidden.code(), 40403);
  EXPECT_EQ(hidden.body, missing.body);
  const auto shown_as = [&] {
    return at(w.get("/api/v1/topics/t/records", ann), "records/1/value/format");
  };
  EXPECT_EQ(shown_as(), "base64");
  w.grant("ann", Operation::kDescribe, "other");
  w.world.run_for(2_s);
  EXPECT_EQ(shown_as(), "avro");
  EXPECT_EQ(w.post("/topics/t", by_id, "avro", ann).status, 200);
  EXPECT_THAT(w.send("POST", w.v3_path("t", ann), other_subject, ann).body,
              HasSubstr(R"("error_code":200)"));
}

TEST_F(ProxyRights, AStreamEndsWithTheRightOrTheLogin) {
  w.grant("ann", Operation::kRead, "t");
  const Background first = Background::follow(w, "t", "", {}, ann);
  w.revoke_all("ann");
  w.write("t", 0, {"after the right"});
  w.world.run_for(3_s);
  EXPECT_TRUE(first.state->ended);
  EXPECT_THAT(first.values(), ElementsAre("classified"));
  EXPECT_THAT(first.state->reply.body, HasSubstr("event: end\ndata: {\"error_code\":40301"));

  w.grant("ann", Operation::kRead, "t");
  const Background second = Background::follow(w, "t", "from=end", {}, ann);
  EXPECT_FALSE(second.state->ended);
  w.remove_user("ann");
  w.world.run_for(2_s);
  w.write("t", 0, {"after the login"});
  w.world.run_for(10_s);
  EXPECT_TRUE(second.state->ended);
  EXPECT_THAT(second.values(), IsEmpty());
}

TEST_F(ProxyRights, AConsumerNeedsReadOnItsGroupAndItsTopics) {
  const std::string topics = R"({"topics":["t"]})";
  const std::string commit = R"({"offsets":[{"topic":"t","partition":0,"offset":5}]})";
  const std::string partitions = R"({"partitions":[{"topic":"t","partition":0}]})";
  EXPECT_EQ(w.post("/consumers/g", "{}", {}, ann).code(), 40301);
  w.grant("ann", Operation::kDescribe, "g", kGroupResource);
  const std::string c = w.consumer("g", "a", {}, ann);
  EXPECT_EQ(w.post(c + "/subscription", topics, {}, ann).code(), 40301);
  EXPECT_EQ(w.post(c + "/assignments", partitions, {}, ann).code(), 40301);
  EXPECT_EQ(w.send("GET", c + "/offsets", partitions, ann).code(), 40301);
  w.grant("ann", Operation::kDescribe, "t");
  EXPECT_EQ(w.post(c + "/subscription", topics, {}, ann).status, 204);
  EXPECT_THAT(w.get(c + "/records?timeout=20000", ann).body,
              HasSubstr("GROUP_AUTHORIZATION_FAILED"));
  EXPECT_EQ(w.post(c + "/offsets", commit, {}, ann).code(), 40301);
  w.grant("ann", Operation::kRead, "g", kGroupResource);
  w.world.run_for(10_s);
  EXPECT_THAT(w.get(c + "/records?timeout=20000", ann).body,
              HasSubstr("TOPIC_AUTHORIZATION_FAILED"));
  EXPECT_EQ(w.post(c + "/offsets", commit, {}, ann).code(), 40301);
  EXPECT_EQ(w.committed("g", "t"), -1);
  w.grant("ann", Operation::kRead, "t");
  w.world.run_for(10_s);
  EXPECT_THAT(w.consume(c, 1, ann), ElementsAre("classified"));
}

TEST_F(ProxyRights, AConsumerBelongsToTheCallerThatMadeIt) {
  const std::string c = w.consumer("g", "a", {}, w.basic());
  w.post(c + "/subscription", R"({"topics":["t"]})", {}, w.basic());
  w.grant("ann", Operation::kRead, "g", kGroupResource);
  EXPECT_EQ(get(c + "/records?timeout=20000"), 40403);
  EXPECT_EQ(w.send("DELETE", c, {}, ann).code(), 40403);
  w.consumer("g", "a", {}, ann);
  EXPECT_EQ(w.get(c + "/subscription", ann).body, R"({"topics":[]})");
  w.remove_user("ann");
  w.world.run_for(60_s);
  EXPECT_EQ(w.noted("gateway.expire"), 1u);
  EXPECT_THAT(w.consume(c, 1, w.basic()), ElementsAre("classified"));
}

}  // namespace
}  // namespace taffrail::test
