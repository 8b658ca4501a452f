// Goal: a handler sees only requests that fit its route, every refusal says what to change, and a
// page of another site can do nothing. Method: requests to routes that report what reaches them,
// and to every route of the real table.
#include <gmock/gmock.h>

#include <set>

#include "gateway/probe_world.h"

namespace taffrail::gateway {
namespace {

using testing::HasSubstr;

std::string code_and_message(const test::Reply& reply) {
  const json::Value body = reply.json();
  const json::Value* message = body.find("message");
  return std::to_string(reply.code()) + " " + (message ? *message->string() : reply.body);
}

std::string with_names_filled(std::string_view pattern) {
  std::string path;
  for (const std::string_view segment : segments_of(pattern))
    path.append("/").append(segment.starts_with('{') ? "1" : segment);
  return path.empty() ? "/" : path;
}

TEST(Dispatch, PathsAreSplitBeforeTheyAreDecoded) {
  ProbeWorld w;
  EXPECT_EQ(w.get("/s/a%2Fb+%C3%BC").body, "read subject=a/b+ü");
  EXPECT_EQ(w.get("/s/a/").body, "read subject=a");
  EXPECT_EQ(w.get("/s/fixed").body, "fixed");
  EXPECT_EQ(w.send("PUT", "/s/fixed").body, "write subject=fixed {}");
  for (const char* path : {"/s/a/b", "/s//", "//s/a", "/s"})
    EXPECT_EQ(w.get(path).code(), 404) << path;
  for (const char* path : {"/s/%", "/s/%4", "/s/%zz", "/s/%-1", "/s/%ff"})
    EXPECT_EQ(w.get(path).code(), 400) << path;
  const test::Reply refused = w.send("POST", "/s/a");
  EXPECT_EQ(refused.code(), 405);
  EXPECT_EQ(refused.header("allow"), "GET, HEAD, PUT");
  EXPECT_EQ(w.send("HEAD", "/s/a").header("content-length"), "14");
  EXPECT_EQ(w.send("HEAD", "/consumers/c").header("allow"), "GET") << "it would lose records";
}

TEST(Dispatch, ATextWithTwoValuesIsRefusedExceptInConfluentsDialects) {
  constexpr Field kFields[] = {{"where", Field::kString, ""}};
  const auto twice = parse_query("where=A&where=B", kFields, Dialect::kOwn);
  ASSERT_FALSE(twice.has_value());
  EXPECT_EQ(twice.error().status(), 400);
  EXPECT_EQ(twice.error().message, "The query parameter \"where\" has two different values.");
  EXPECT_TRUE(parse_query("where=A&where=%41", kFields, Dialect::kOwn).has_value());
  EXPECT_EQ(parse_query("where=A&where=B", kFields, Dialect::kRegistry).value().size(), 2u);
}

TEST(Dispatch, ParametersAndMembersAreThoseOfTheRoute) {
  ProbeWorld w;
  const auto get = [&](const std::string& query) {
    return code_and_message(w.get("/s/a?" + query));
  };
  EXPECT_EQ(get("text=a+b%26&count=-1&all=False&old=x&"),
            "200 read subject=a text=a b& count=-1 some");
  EXPECT_EQ(get("cuont=1"),
            "400 The query parameter \"cuont\" is not known; did you mean \"count\"?");
  for (const char* query : {"count=1x", "count=", "all", "all=1", "all=true&all=false", "text=%"})
    EXPECT_THAT(get(query), testing::StartsWith("400 ")) << query;

  const auto put = [&](const char* body) { return code_and_message(w.send("PUT", "/s/a", body)); };
  EXPECT_EQ(put(R"({"name":null,"items":[{"id":1,"value":null}]})"),
            R"(200 write subject=a {"items":[{"id":1,"value":null}]})");
  EXPECT_EQ(put(R"({"items":[{"id":1},{"id":null}]})"),
            "422 The member \"items[1].id\" is required.");
  EXPECT_EQ(put(R"({"name":1})"), "422 The member \"name\" must be a string, but is a number.");
  EXPECT_EQ(put(R"({"name":"a","name":null})"), "422 The member \"name\" occurs twice.");
  EXPECT_EQ(put("[]"), "422 The body must be an object, but is an array.");
  EXPECT_THAT(put(R"({"colour":1})"), HasSubstr("422 The member \"colour\" is not known"));
  EXPECT_THAT(put("{"), HasSubstr("400 The body cannot be read as JSON"));
  EXPECT_EQ(w.send("POST", "/v3", R"({"name":1})").code(), 400);
  EXPECT_EQ(w.send("PUT", "/s/a", std::string(200, '[')).code(), 413);
  EXPECT_EQ(w.send("PUT", "/s/a", std::string(2_MiB, ' ')).code(), 413);
  EXPECT_EQ(w.send("DELETE", "/config", "null").code(), 200);
  EXPECT_EQ(w.send("DELETE", "/config", R"({"a":1})").code(), 422);
  for (const char* body : {R"({"timeout":1})", "{"})
    EXPECT_EQ(w.send("GET", "/consumers/c", body).body, "poll name=c");
  EXPECT_EQ(w.send("GET", "/ticks", R"({"a":1})").code(), 400);
}

TEST(Dispatch, MediaTypesAreNegotiatedAndThoseOfFormsAreRefused) {
  ProbeWorld w;
  const auto put = [&](const char* name, const char* value) {
    return w.send({.method = "PUT", .path = "/s/a", .headers = {{name, value}}, .body = "{}"});
  };
  EXPECT_EQ(put("Content-Type", "Application/JSON ; charset=UTF-8").code(), 200);
  for (const char* type : {"application/x-www-form-urlencoded", "text/plain", "multipart/form-data",
                           "", "text/plain; application/json"})
    EXPECT_THAT(
        code_and_message(put("Content-Type", type)),
        testing::MatchesRegex("415 .*\"Content-Type: application/vnd.schemaregistry.v1.json\"."));
  EXPECT_EQ(put("Content-Encoding", "gzip").code(), 415);
  EXPECT_EQ(put("Accept", "text/html, *; q=.2, */*; q=.2").type,
            "application/vnd.schemaregistry.v1+json");
  EXPECT_EQ(put("Accept", "*/*, application/json").type, "application/json");
  EXPECT_EQ(put("Accept", "text/html, application/json;q=0.0").code(), 406);
}

TEST(Dispatch, PagesOfOtherSitesAreRefused) {
  ProbeWorld w;
  const auto with = [&](std::vector<http::Header> headers) {
    return w.send({.method = "GET", .path = "/s/a", .headers = std::move(headers)});
  };
  for (const char* host :
       {"localhost", "10.0.0.1:8081", "[::1]:8081", "registry.EXAMPLE.org:1",
        "registry.kafka.svc.cluster.local", "a.cluster.local.:1", "host.docker.internal"})
    EXPECT_EQ(with({{"Host", host}}).code(), 200) << host;
  for (const char* host : {"example.org", "10.0.0.1.example.org:8081", "a.registry.example.org",
                           "org.", "a.local.example.org", "a.nonlocal"})
    EXPECT_THAT(code_and_message(with({{"Host", host}})),
                testing::MatchesRegex("403 .*gateway.hosts."));
  for (const char* host : {"", "a/b", "a:b", "[a]", "a@b", "a\"b"})
    EXPECT_EQ(with({{"Host", host}}).code(), 400) << host;
  EXPECT_EQ(with({{"Origin", "http://gateway1:8081"}, {"Sec-Fetch-Site", "same-origin"}}).code(),
            200);
  EXPECT_EQ(with({{"Sec-Fetch-Site", "none"}}).code(), 200);
  for (const char* origin :
       {"http://gateway1:8082", "http://gateway1", "null", "https://example.org"})
    EXPECT_EQ(with({{"Origin", origin}}).code(), 403) << origin;
  for (const char* site : {"cross-site", "same-site"})
    EXPECT_EQ(with({{"Sec-Fetch-Site", site}}).code(), 403) << site;
}

TEST(RouteTable, EveryRouteButFiveRefusesACallerWithoutAValidLogin) {
  test::GatewayWorld w({.logins = true});
  const Router router(routes());
  std::vector<std::string_view> open;
  for (const Route& route : routes()) {
    SCOPED_TRACE(std::string(route.method) + " " + std::string(route.path));
    const std::string path = with_names_filled(route.path);
    EXPECT_EQ(router.find(route.method, path).value().route, &route) << "another route hides it";
    const bool names_operation =
        route.need.kind != Need::kNothing && route.need.kind != Need::kBrokers;
    EXPECT_EQ(route.need.operation != security::Operation::kAny, names_operation);
    EXPECT_TRUE(route.need.kind != Need::kSubject || route.path.contains("{subject}"));
    const test::Reply reply = w.send(std::string(route.method), path);
    EXPECT_EQ(reply.header("x-content-type-options"), "nosniff");
    if (reply.status != 401) {
      open.push_back(route.path);
      continue;
    }
    EXPECT_THAT(reply.header("www-authenticate").value_or(""), testing::StartsWith("Basic "));
    EXPECT_EQ(w.send(std::string(route.method), path, "", w.basic("admin", "wrong")).code(), 401);
  }
  EXPECT_THAT(open, testing::ElementsAre("/", "/openapi.json", "/api/v1/console", "/api/v1/sso",
                                         "/api/v1/sso/session"));
  EXPECT_EQ(w.get("/").body, "{}");
  EXPECT_EQ(w.send("GET", "/", "{}").code(), 400);
  EXPECT_EQ(w.get("/" + std::string(48_KiB, 'a')).code(), 431);
}

TEST(RouteTable, OpenApiDescribesEveryRoute) {
  const json::Value document = test::GatewayWorld().get("/openapi.json").json();
  ASSERT_NE(document.find("paths"), nullptr);
  std::set<std::string> shapes;
  size_t operations = 0;
  for (const auto& [path, item] : *document.find("paths")->object()) {
    EXPECT_TRUE(shapes.insert(with_names_filled(path)).second)
        << path << ": OpenAPI forbids paths that differ only in their names";
    operations += item.object()->size();
  }
  EXPECT_EQ(operations, routes().size());

  const json::Value probe = json::parse(openapi_document(probe_routes())).value();
  const json::Value& item = *probe.find("paths")->find("/s/{subject}");
  EXPECT_THAT(item.find("get")->text(),
              HasSubstr(R"({"name":"subject","in":"path","required":true)"));
  EXPECT_THAT(item.find("get")->text(),
              HasSubstr(R"({"name":"count","in":"query","required":false)"));
  EXPECT_THAT(item.find("put")->text(), HasSubstr(R"("required":["id"])"));
  EXPECT_THAT(item.find("put")->text(), HasSubstr("It needs Write on the topic of the subject."));
}

}  // namespace
}  // namespace taffrail::gateway
