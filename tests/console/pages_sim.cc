// Goal: a browser gets the console's files and nothing more, and the settings of the console hold
// for every route. Method: requests with the headers of browsers and of programs.
#include <gmock/gmock.h>

#include "gateway/gateway.h"
#include "gateway/router.h"
#include "gateway/support/gateway_world.h"

namespace taffrail::gateway {
namespace {

using testing::HasSubstr;

constexpr const char* kPagesSchema = R"({"schema":"\"int\""})";

test::Reply get_with_headers(test::GatewayWorld& w, std::string path,
                             std::vector<http::Header> headers) {
  return w.send({.method = "GET", .path = std::move(path), .headers = std::move(headers)});
}

TEST(ConsolePages, FilesHaveTheirTypesTagsAndPolicyAndNeedNoLogin) {
  test::GatewayWorld w({.logins = true});
  const test::Reply page = w.get("/console/groups/a%2Fb?sort=lag");
  EXPECT_EQ(page.type, "text/html; charset=utf-8");
  EXPECT_THAT(page.body, testing::EndsWith("</html>\n"));
  for (const char* rule :
       {"default-src 'self';", "frame-ancestors 'none'", "require-trusted-types-for 'script'"})
    EXPECT_THAT(page.header("content-security-policy").value_or(""), HasSubstr(rule));
  EXPECT_EQ(w.get("/console/static/lib/dom.js").type, "text/javascript; charset=utf-8");
  EXPECT_EQ(w.get("/console/static/frame.css").type, "text/css; charset=utf-8");
  EXPECT_EQ(w.get("/console/static/icon.svg").type, "image/svg+xml");
  const std::string tag(page.header("etag").value());
  EXPECT_EQ(get_with_headers(w, "/console/", {{"If-None-Match", "W/" + tag}}).status, 304);
  EXPECT_EQ(get_with_headers(w, "/console/static/main.js", {{"If-None-Match", tag}}).status, 200);
  for (const char* path :
       {"/console/static/", "/console/static/lib", "/console/static/../policy.txt"})
    EXPECT_EQ(w.get(path).status, 404) << path;
  EXPECT_EQ(w.send("POST", "/console/", "{}").status, 405);
}

TEST(ConsolePages, OnlyABrowserIsLedFromTheRootToTheConsole) {
  test::GatewayWorld w;
  EXPECT_EQ(get_with_headers(w, "/", {{"Accept", "text/html, image/gif, */*; q=.2"}}).body, "{}");
  EXPECT_EQ(get_with_headers(w, "/", {{"Sec-Fetch-Mode", "cors"}}).body, "{}");
  EXPECT_EQ(get_with_headers(w, "/", {{"Sec-Fetch-Mode", "navigate"}}).header("location"),
            "/console/");
  EXPECT_EQ(get_with_headers(w, "/", {{"Upgrade-Insecure-Requests", "1"}}).status, 302);
  EXPECT_EQ(w.get("/console").header("location"), "/console/");
}

TEST(ConsolePages, AnotherSiteMayLinkToAPageAndDoNothingElse) {
  test::GatewayWorld w;
  const auto status = [&](const char* path, const char* destination) {
    return get_with_headers(w, path,
                            {{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Dest", destination}})
        .status;
  };
  EXPECT_EQ(status("/console/topics", "document"), 200);
  EXPECT_EQ(status("/console/topics", "iframe"), 403);
  EXPECT_EQ(status("/console/static/main.js", "script"), 403);
  EXPECT_EQ(status("/subjects", "document"), 403);
  EXPECT_EQ(status("/api/v1/console", "document"), 403);
  EXPECT_EQ(
      get_with_headers(w, "/console/", {{"Host", "example.org"}, {"Sec-Fetch-Dest", "document"}})
          .status,
      403);
}

TEST(ConsolePages, ADollarSpellsTheNamesThatABrowserCannotSend) {
  test::GatewayWorld w;
  for (const char* path : {"/subjects/../versions", "/subjects/$../versions"})
    ASSERT_EQ(w.send("POST", path, kPagesSchema).status, 200);
  const auto subject = [&](const std::string& spelled) {
    return get_with_headers(w, "/subjects/" + spelled + "/versions/1", {{"Taffrail-Console", "1"}})
        .body;
  };
  EXPECT_THAT(subject("$.."), HasSubstr(R"("subject":"..")"));
  EXPECT_THAT(subject("%24.."), HasSubstr(R"("subject":"$..")"));
}

TEST(ConsoleSettings, AReadOnlyConsoleIsRefusedEveryChangeAndProgramsAreNot) {
  test::GatewayWorld w({.adjust_gateway = [](GatewayOptions& o) { o.console_read_only = true; }});
  for (const Route& route : routes()) {
    SCOPED_TRACE(std::string(route.method) + " " + std::string(route.path));
    if (route.method == "GET") continue;
    std::string path;
    for (const std::string_view segment : segments_of(route.path))
      path.append("/").append(segment.starts_with('{') ? "1" : segment);
    const auto is_refused = [&](std::vector<http::Header> headers) {
      const test::Reply reply =
          w.send({.method = std::string(route.method), .path = path, .headers = headers});
      return reply.status == 403 && reply.body.contains("read-only");
    };
    EXPECT_EQ(is_refused({{"Origin", "http://gateway1:8081"}}), !route.changes_nothing);
    EXPECT_EQ(is_refused({}), route.of_console && !route.changes_nothing);
  }
  const auto from_browser = [&](const char* path) {
    return w
        .send({.method = "POST",
               .path = path,
               .headers = {{"Origin", "http://gateway1:8081"}},
               .body = kPagesSchema})
        .status;
  };
  EXPECT_EQ(from_browser("/subjects/a/versions"), 403);
  EXPECT_EQ(w.get("/subjects").body, "[]");
  EXPECT_EQ(w.send("POST", "/subjects/a/versions", kPagesSchema).status, 200);
  EXPECT_EQ(from_browser("/compatibility/subjects/a/versions"), 200);
  EXPECT_THAT(w.get("/api/v1/console").body, HasSubstr(R"("read_only":true)"));
}

TEST(ConsoleSettings, WithoutTheConsoleItsPagesAndRoutesAreGone) {
  test::GatewayWorld w({.adjust_gateway = [](GatewayOptions& o) { o.console = false; }});
  for (const char* path : {"/console/", "/console/static/main.js", "/api/v1/console"}) {
    EXPECT_EQ(w.get(path).status, 404) << path;
    EXPECT_THAT(w.get(path).body, HasSubstr("gateway.console")) << path;
  }
  EXPECT_EQ(get_with_headers(w, "/", {{"Sec-Fetch-Mode", "navigate"}}).body, "{}");
  w.create_topic("orders");
  EXPECT_EQ(w.get("/api/v1/topics/orders/records").status, 200);
}

}  // namespace
}  // namespace taffrail::gateway
