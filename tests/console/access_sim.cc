// Goal: the console's routes for schemas, users and rules change exactly what was shown, show each
// caller only what it may see, warn before a lockout, and never repeat a password. Method: HTTP
// requests to a gateway of a simulated cluster.
#include <gmock/gmock.h>

#include "gateway/support/gateway_world.h"

namespace taffrail::test {
namespace access_routes {
namespace {

using security::Operation;
using security::ResourceType;
using testing::HasSubstr;
using testing::Not;

std::string member(const Reply& reply, std::string_view name) {
  const json::Value body = reply.json();
  return body.find(name) ? body.find(name)->text() : "missing in " + reply.body;
}

Reply as_admin(GatewayWorld& w, std::string method, std::string_view target,
               std::string body = {}) {
  return w.send(std::move(method), target, std::move(body), w.basic());
}

/// Applies the rules of a preview.
Reply change(GatewayWorld& w, const std::string& action, const std::string& terms,
             const std::string& login = GatewayWorld::basic(), bool force = false) {
  const Reply preview = w.send("POST", "/api/v1/rules/preview",
                               R"({"action":")" + action + "\"," + terms + "}", login);
  if (preview.status != 200) return preview;
  return w.send("POST", "/api/v1/rules/" + action,
                R"({"rules":)" + member(preview, "rules") + (force ? R"(,"force":true})" : "}"),
                login);
}

void add_manager(GatewayWorld& w) {
  w.set_user("ann", "pw");
  for (const Operation operation : {Operation::kAlter, Operation::kDescribeConfigs})
    w.grant("ann", operation, security::kClusterName, ResourceType::kCluster);
}

void register_record(GatewayWorld& w, const std::string& subject, const std::string& fields) {
  const std::string schema = R"({"type":"record","name":"R","fields":[)" + fields + "]}";
  const Reply reply = as_admin(w, "POST", "/subjects/" + subject + "/versions",
                               json::Value(json::Object{{"schema", schema}}).text());
  ASSERT_EQ(reply.status, 200) << reply.body;
}

const std::string kFieldA = R"({"name":"a","type":"long","default":9007199254740993})";
const std::string kFieldB = R"({"name":"b","type":"int","default":0})";

TEST(ConsoleUsers, AUserIsCreatedChangedAndDeletedAndNoPasswordIsRepeated) {
  GatewayWorld w({.brokers = 3, .logins = true});
  std::string seen;
  const auto send = [&](std::string method, std::string_view target, std::string body = {}) {
    const Reply reply = as_admin(w, std::move(method), target, std::move(body));
    seen += reply.body;
    return reply;
  };
  const std::string creation = R"({"name":"<b>/x","password":"hunter-1"})";
  EXPECT_EQ(member(send("POST", "/api/v1/users", creation), "unconfirmed"), "[]");
  EXPECT_EQ(w.get("/subjects", w.basic("<b>/x", "hunter-1")).status, 200);
  EXPECT_EQ(send("POST", "/api/v1/users", creation).status, 409);
  EXPECT_THAT(member(send("GET", "/api/v1/users?search=%3CB"), "items"),
              HasSubstr(R"({"name":"SCRAM-SHA-256","iterations":4096},{"name":"SCRAM-SHA-512")"));

  const std::string path = "/api/v1/users/%3Cb%3E%2Fx";
  for (const char* bad : {R"({"password":"hunter\n2"})", R"({"password":"hunter-2)",
                          R"({"password":hunter})", R"({"password":["hunter"]})", "{}"})
    EXPECT_EQ(send("PUT", path + "/password", bad).status / 100, 4) << bad;
  EXPECT_EQ(send("PUT", path + "/password?password=hunter", "{}").status, 400);
  EXPECT_EQ(send("PUT", "/api/v1/users/nobody/password", R"({"password":"hunter"})").status, 404);
  EXPECT_EQ(send("POST", "/api/v1/users", R"({"name":"*","password":"hunter"})").status, 400);
  EXPECT_EQ(member(send("PUT", path + "/password", R"({"password":"hunter-2"})"), "unconfirmed"),
            "[]");
  EXPECT_EQ(w.get("/subjects", w.basic("<b>/x", "hunter-2")).status, 200);

  w.grant("<b>/x", Operation::kRead, "orders");
  EXPECT_THAT(member(send("DELETE", path), "notes"), HasSubstr("would get the 1 access rule "));
  EXPECT_EQ(member(send("GET", path), "stored"), "false");
  EXPECT_EQ(send("DELETE", path).status, 404);
  EXPECT_THAT(seen + w.warnings, Not(HasSubstr("hunter")));
}

TEST(ConsoleUsers, AMissingRightIsNamedAndUnknownQuotasAreNull) {
  GatewayWorld w({.logins = true});
  w.set_user("ann", "pw");
  const std::string ann = w.basic("ann", "pw");
  for (const char* path : {"/api/v1/users", "/api/v1/users/ann", "/api/v1/rules"})
    EXPECT_THAT(w.get(path, ann).body, HasSubstr("needs Describe on the cluster"));
  w.grant("ann", Operation::kDescribe, security::kClusterName, ResourceType::kCluster);
  const Reply own = w.get("/api/v1/users/ann", ann);
  EXPECT_EQ(member(own, "quotas"), "null");
  EXPECT_EQ(member(own, "super_user"), "null");
  EXPECT_THAT(member(own, "quotas_unknown"), HasSubstr("DescribeConfigs"));
  EXPECT_THAT(w.send("PUT", "/api/v1/users/ann/password", R"({"password":"x"})", ann).body,
              HasSubstr("needs Alter on the cluster"));
  EXPECT_EQ(change(w, "grant", R"("user":"ann","consumer_of":["*"])", ann).code(), 40301);
}

TEST(ConsoleRules, AGrantAddsThePreviewedRulesAndWhyNamesThem) {
  GatewayWorld w({.brokers = 3, .logins = true});
  const std::string why =
      "/api/v1/rules/why?user=bob&operation=Read&resource_type=Topic&resource_name=orders-eu";
  EXPECT_THAT(member(as_admin(w, "GET", why), "command"), HasSubstr("taffrail acl grant bob"));
  const std::string terms = R"("user":"bob","consumer_of":["orders-*"])";
  const Reply preview =
      as_admin(w, "POST", "/api/v1/rules/preview", R"({"action":"grant",)" + terms + "}");
  EXPECT_THAT(member(preview, "notes"), HasSubstr("a consumer also needs"));
  EXPECT_EQ(member(as_admin(w, "GET", "/api/v1/rules?user=bob"), "total"), "0");

  EXPECT_EQ(member(change(w, "grant", terms), "rules"), member(preview, "rules"));
  EXPECT_EQ("[" + member(as_admin(w, "GET", why), "rule") + "]", member(preview, "rules"));
  ASSERT_EQ(change(w, "grant", terms + R"(,"groups":["g"],"hosts":["10.0.0.0/8"])").status, 200);
  const auto total = [&](const std::string& query) {
    return member(as_admin(w, "GET", "/api/v1/rules?" + query), "total");
  };
  EXPECT_EQ(total("user=bob"), "3");
  EXPECT_EQ(total("resource_type=Topic&resource_name=orders-eu"), "2");
  EXPECT_EQ(total("resource_type=Topic&resource_name=other"), "0");
  EXPECT_EQ(total("search=ORDERS"), "2");

  EXPECT_EQ(member(change(w, "revoke", terms), "unconfirmed"), "[]");
  EXPECT_EQ(total("user=bob"), "1") << "the right goes for every host";

  const Reply all = as_admin(w, "POST", "/api/v1/rules/preview",
                             R"({"action":"revoke","user":"bob","all":true})");
  w.grant("bob", Operation::kWrite, "later");
  as_admin(w, "POST", "/api/v1/rules/revoke", R"({"rules":)" + member(all, "rules") + "}");
  EXPECT_EQ(total("user=bob"), "1");
  EXPECT_EQ(total("search=later"), "1") << "a rule that was not shown stays";
}

TEST(ConsoleRules, BadTermsAreRefused) {
  GatewayWorld w({.logins = true});
  std::string many = R"("a")";
  for (int i = 0; i < 40; ++i) many += ",\"t" + std::to_string(i) + "\"";
  for (const std::string& terms : std::vector<std::string>{
           R"("user":"a")", R"("user":"","groups":["g"])", R"("user":"a","groups":[1])",
           R"("user":"a","consumer_of":["a b"])", R"("user":"a","all":true)", R"("rules":[])",
           R"("user":"a","groups":["g"],"hosts":["example.org"])",
           R"("user":"a","groups":["g"],"operations":["Write"])",
           R"("user":"a","groups":[")" + std::string(40'000, 'g') + "\"]",
           R"("user":"a","groups":[)" + many + R"(],"hosts":[)" + many + "]"})
    EXPECT_EQ(change(w, "grant", terms).status, 400) << terms.substr(0, 100);
  // "Any" would make the rule a filter, which removes rules that were never shown.
  EXPECT_EQ(as_admin(w, "POST", "/api/v1/rules/revoke",
                     R"({"rules":[{"principal":"User:a","permission":"Allow","operation":"Any",)"
                     R"("resource_type":"Topic","resource_name":"t","pattern":"Literal",)"
                     R"("host":"*"}]})")
                .status,
            400);
}

TEST(ConsoleRules, AChangeThatLocksTheCallerOutNeedsForce) {
  GatewayWorld w({.logins = true});
  add_manager(w);
  const std::string ann = w.basic("ann", "pw");
  const std::string alter = R"("cluster":true,"operations":["Alter"])";
  EXPECT_EQ(change(w, "grant", R"("user":"bob",)" + alter, ann).status, 200);
  EXPECT_EQ(change(w, "revoke", R"("user":"bob",)" + alter, ann).status, 200);
  EXPECT_EQ(change(w, "grant", R"("user":"*","deny":true,)" + alter, ann).code(), 40910);
  // The gateway's callers have only the rights that they have at every address.
  EXPECT_EQ(
      change(w, "grant", R"("user":"ann","deny":true,"hosts":["10.9.9.9"],)" + alter, ann).code(),
      40910);
  EXPECT_EQ(change(w, "revoke", R"("user":"ann","all":true)", ann).code(), 40910);
  EXPECT_EQ(w.send("DELETE", "/api/v1/users/ann", {}, ann).code(), 40910);
  EXPECT_EQ(member(w.get("/api/v1/users/ann", ann), "rules"), "2");
  EXPECT_EQ(change(w, "grant", R"("user":"admin","deny":true,)" + alter).status, 200)
      << "rules have no effect on a super user";

  EXPECT_EQ(change(w, "revoke", R"("user":"ann",)" + alter, ann, true).status, 200);
  EXPECT_EQ(w.get("/api/v1/rules", ann).code(), 40301);
}

TEST(ConsoleRules, ABrokerThatIsDownIsNamed) {
  GatewayWorld w({.brokers = 3, .logins = true});
  w.grant("bob", Operation::kRead, "t");
  ASSERT_EQ(as_admin(w, "GET", "/api/v1/users").status, 200);
  w.world.kill(w.broker(0));
  EXPECT_EQ(as_admin(w, "GET", "/api/v1/users").status, 200);
  const Reply revoked = change(w, "revoke", R"("user":"bob","all":true)");
  EXPECT_THAT(member(revoked, "unconfirmed"), HasSubstr("could not be asked"));
}

TEST(ConsoleRules, TheListsAppearWithinSecondsWhileAnyBrokerIsSilent) {
  for (uint32_t silent = 0; silent < 3; ++silent) {
    GatewayWorld w({.brokers = 3, .logins = true});
    w.grant("bob", Operation::kRead, "t");
    ASSERT_EQ(as_admin(w, "GET", "/api/v1/users").status, 200);
    w.world.pause(w.broker(silent));
    for (const char* path : {"/api/v1/rules?user=bob", "/api/v1/users?search=bob"}) {
      const Instant began = w.world.now();
      EXPECT_EQ(member(as_admin(w, "GET", path), "total"), "1") << silent;
      EXPECT_LT((w.world.now() - began).ms(), 7000) << silent << path;
    }
  }
}

TEST(ConsoleRules, AClusterWithoutLoginsAndRulesSaysSo) {
  GatewayWorld w;
  for (const char* path : {"/api/v1/users", "/api/v1/rules"}) {
    EXPECT_EQ(member(w.get(path), "logins"), "false");
    EXPECT_EQ(member(w.get(path), "rules_mode"), "\"off\"");
  }
  EXPECT_THAT(change(w, "grant", R"("user":"a","groups":["g"])").body, HasSubstr("security.acls"));
}

TEST(ConsoleSubjects, ACallerSeesOnlyItsSubjectsAndLevels) {
  GatewayWorld w({.logins = true});
  register_record(w, "orders-value", kFieldA);
  register_record(w, "orders-value", kFieldA + "," + kFieldB);
  const Reply referrer = as_admin(
      w, "POST", "/subjects/hidden-value/versions",
      R"({"schema":"[\"null\",\"R\"]","references":[{"name":"R","subject":"orders-value","version":1}]})");
  ASSERT_EQ(referrer.status, 200) << referrer.body;
  w.set_user("ann", "pw");
  w.grant("ann", Operation::kRead, "orders");
  const std::string ann = w.basic("ann", "pw");
  EXPECT_EQ(w.get("/api/v1/subjects", ann).body,
            R"({"items":[{"name":"orders-value","type":"AVRO","version":2,"id":2,"versions":2,)"
            R"("deleted":false,"compatibility":"BACKWARD","own_compatibility":false}],"total":1})");
  EXPECT_THAT(as_admin(w, "GET", "/api/v1/subjects").body, HasSubstr("BACKWARD"));
  const std::string first = "/api/v1/subjects/orders-value/versions/1";
  EXPECT_THAT(member(as_admin(w, "GET", first), "referenced_by"), HasSubstr("hidden-value"));
  EXPECT_EQ(member(w.get(first, ann), "referenced_by"), R"({"items":[],"total":0})");
  EXPECT_THAT(member(w.get(first, ann), "formatted"), HasSubstr("9007199254740993"));
  for (const std::string rest : {"", "/versions", "/versions/1", "/diff?from=1&to=1"})
    EXPECT_EQ(w.get("/api/v1/subjects/hidden-value" + rest, ann).code(), 40301) << rest;
  EXPECT_THAT(member(w.get("/api/v1/subjects/orders-value/diff?from=2&to=1", ann), "diff"),
              HasSubstr(R"(\n-    {\"name\": \"b\")"));
  EXPECT_EQ(w.send("DELETE", "/api/v1/subjects/orders-value?version=2&id=2", {}, ann).code(),
            40301);
}

TEST(ConsoleSubjects, ADeletionAppliesOnlyToWhatWasShown) {
  GatewayWorld w;
  const auto remove = [&](const std::string& rest) {
    return w.send("DELETE", "/api/v1/subjects/s" + rest);
  };
  register_record(w, "s", kFieldA);
  register_record(w, "s", kFieldA + "," + kFieldB);
  EXPECT_EQ(remove("").status, 400);
  EXPECT_EQ(remove("?version=1&id=1").code(), 40911);
  EXPECT_EQ(remove("?version=2&id=2").body, R"({"versions":[1,2]})");
  EXPECT_EQ(member(w.get("/api/v1/subjects"), "total"), "0");
  EXPECT_EQ(member(w.get("/api/v1/subjects?deleted=true"), "total"), "1");
  EXPECT_EQ(remove("?version=2&id=2&permanent=true").status, 200);
  register_record(w, "s", kFieldB);
  EXPECT_EQ(remove("/versions/1?id=1").code(), 40911) << "version 1 is now another schema";
  EXPECT_EQ(remove("/versions/1?id=3").body, R"({"versions":[1]})");
}

}  // namespace
}  // namespace access_routes
}  // namespace taffrail::test
