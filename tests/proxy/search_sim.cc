// Goal: a read in either direction, with or without a search, returns each matching record once,
// ends in time, and reports what it could not read.
// Method: a Kafka client writes to a simulated cluster, and the test follows the cursors.
#include <fmt/core.h>

#include "base/random.h"
#include "client/admin/admin.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

// Each turn of a fiber takes tens of milliseconds, so a megabyte takes about a second.
constexpr uint32_t kSlowFactor = 20'000;

Reply search(ProxyWorld& w, const std::string& query, const std::string& authorization = {}) {
  return w.get("/api/v1/topics/t/records?" + query, authorization);
}

std::string where(std::string_view condition) {
  return "where=" + http::percent_encoded(condition);
}

Texts found_by(ProxyWorld& w, const std::string& query, std::string_view path = "value/data") {
  Texts all;
  for (std::string from; all.size() < 100'000;) {
    const Reply r = search(w, query + from);
    EXPECT_EQ(r.status, 200) << r.body;
    EXPECT_EQ(at(r, "error"), "missing");
    for (std::string& value : each(r, "records", path)) all.push_back(std::move(value));
    const std::string next = "&from=" + at(r, "cursor");
    if (at(r, "more") != "true" || next == from) break;
    from = next;
  }
  return all;
}

// Writes the keys 0, 1, ... with rising timestamps to random partitions. Returns the keys of the
// values that have "needle", the newest first.
Texts scatter(ProxyWorld& w, uint64_t seed, int32_t partitions, int count, size_t size_max) {
  CounterRandom random(seed);
  const int64_t now = w.world.runtime(w.broker(0)).wall_now().ms;
  std::map<int32_t, std::vector<client::Record>> records;
  Texts needles;
  for (int i = 0; i < count; ++i) {
    const bool is_needle = random.below(10) == 0;
    const auto bound = 1 + random.below(static_cast<uint64_t>(partitions));
    const auto partition = static_cast<int32_t>(random.below(bound));
    const std::string value(random.below(size_max), 'x');
    records[partition].push_back(
        {std::to_string(i), value + (is_needle ? "Needle" : ""), {}, now + i});
    if (is_needle) needles.insert(needles.begin(), std::to_string(i));
  }
  for (const auto& [partition, some] : records) w.write_records("t", partition, some, true);
  return needles;
}

TEST(Newest, MergesThePartitionsByTimeWhateverThePagesAndTheSizes) {
  struct Shape {
    int32_t partitions;
    int count;
    size_t size_max;
    int limit;
  };
  for (const Shape shape : {Shape{1, 300, 20, 7}, {5, 600, 20, 50}, {24, 90, 400'000, 40}}) {
    ProxyWorld w;
    w.create_topic("t", shape.partitions);
    const Texts needles = scatter(w, 7, shape.partitions, shape.count, shape.size_max);
    Texts all = numbered("", shape.count);
    std::ranges::reverse(all);
    const std::string query = fmt::format("order=newest&preview=9&limit={}", shape.limit);
    EXPECT_EQ(found_by(w, query, "key/text"), all);
    EXPECT_EQ(found_by(w, query + "&search=nEEDLE", "key/text"), needles);
  }
}

TEST(Newest, BeginsWhereFromSaysAndCanBeFollowedFromThere) {
  ProxyWorld w;
  w.create_topic("t", 2);
  EXPECT_EQ(at(search(w, "order=newest"), "more"), "false");
  w.write("t", 0, numbered("a", 6));
  w.delete_records("t", 0, 2);
  EXPECT_THAT(found_by(w, "order=newest&limit=3"), ElementsAre("a5", "a4", "a3", "a2"));
  EXPECT_THAT(each(search(w, "order=newest&from=3"), "records", "offset"), ElementsAre("3", "2"));
  EXPECT_THAT(each(search(w, "order=newest&from=start"), "records", "offset"), IsEmpty());
  const std::string from = at(search(w, "order=newest&limit=1"), "from");
  w.write("t", 1, {"b0"});
  EXPECT_THAT(each(search(w, "from=" + from), "records", "value/data"), ElementsAre("b0"));
  for (const char* bad : {"order=newest&follow=true", "follow=true", "preview=0",
                          "partition_count=2", "partition=0&partition_count=1001"})
    EXPECT_EQ(search(w, bad).code(), 400) << bad;
}

TEST(Newest, ReadsARangeOfATopicThatIsTooWideForACursor) {
  ProxyWorld w;
  w.create_topic("t", 1003);
  w.write("t", 1002, {"far"});
  w.write("t", 0, {"near"});
  EXPECT_EQ(search(w, "order=newest").code(), 422);
  EXPECT_THAT(found_by(w, "order=newest&partition=1000&partition_count=3"), ElementsAre("far"));
  EXPECT_THAT(found_by(w, "partition=0&partition_count=1000"), ElementsAre("near"));
  EXPECT_EQ(search(w, "partition=1000&partition_count=4").code(), 40402);
}

TEST(Newest, ShowsWhatItCanWithinSecondsWhileAPartitionHasNoLeader) {
  ProxyWorld w({.brokers = 3});
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).create_topic(task, {"t", 3, 1}, Instant::never()));
  });
  w.world.run_for(3_s);
  for (int32_t i = 0; i < 3; ++i) w.write("t", i, {"p" + std::to_string(i)});
  const sim::NodeId down = w.broker(w.leader_of("t", 1));
  w.world.kill(down);
  const Instant before = w.world.now();
  const Reply r = search(w, "order=newest");
  EXPECT_LT(w.world.now() - before, 6_s);
  EXPECT_THAT(each(r, "records", "value/data"), ElementsAre("p2", "p0"));
  EXPECT_THAT(each(r, "unavailable", "partition"), ElementsAre("1"));
  EXPECT_EQ(at(r, "more"), "true");
  EXPECT_THAT(each(search(w, "search=p"), "records", "value/data"), ElementsAre("p0", "p2"));
  const Background tail = Background::follow(w, "t", "from=" + at(r, "from"));
  w.world.restart(down);
  w.world.run_for(20_s);
  EXPECT_THAT(each(search(w, "order=newest&from=" + at(r, "cursor")), "records", "value/data"),
              ElementsAre("p1"));
  w.write("t", 1, {"new"});
  w.world.run_for(2_s);
  EXPECT_THAT(tail.values(), ElementsAre("new"));
}

TEST(Preview, CutsBetweenCharactersAndStatesTheWholeSize) {
  ProxyWorld w;
  w.create_topic("t");
  w.write_records("t", 0,
                  {{"", "abc\xc3\xa4xyz", {{"h", "1"}, {"i", "2"}}},
                   {"\xff\xff\xff\xff\xff", std::nullopt},
                   {{}, "[1 ]"}});
  const Reply r = search(w, "preview=4");
  EXPECT_EQ(at(r, "records/0/key"), R"({"format":"text","size":0,"cut":false,"text":""})");
  EXPECT_EQ(at(r, "records/0/value"), R"({"format":"text","size":8,"cut":true,"text":"abcä"})");
  EXPECT_EQ(at(r, "records/0/header_count"), "2");
  EXPECT_THAT(each(r, "records/0/headers", "name"), ElementsAre("h"));
  EXPECT_EQ(at(r, "records/1/key"), R"({"format":"base64","size":5,"cut":true,"text":"/////w=="})");
  EXPECT_EQ(at(r, "records/1/value"), "null");
  EXPECT_EQ(at(r, "records/2/value"), R"({"format":"json","size":4,"cut":false,"text":"[1 ]"})");
}

void write_avro_user(ProxyWorld& w, const std::string& topic,
                     const std::string& authorization = {}) {
  const Reply r = w.post("/topics/" + topic,
                         R"({"value_schema": "{\"type\":\"record\",\"name\":\"U\",\"fields\":[)"
                         R"({\"name\":\"n\",\"type\":[\"null\",\"long\"]}]}",)"
                         R"("records": [{"value": {"n": {"long": 9007199254740993}}}]})",
                         "avro", authorization);
  ASSERT_EQ(r.status, 200) << r.body;
}

TEST(Search, FindsTextAndConditionsInDecodedRecords) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {R"({"n": 1})", R"({"n": 9007199254740992})", std::string("\0\0\0\0\7x", 6)});
  w.write_records("t", 0, {{"Key", std::nullopt, {{"trace", "abc"}}}});
  write_avro_user(w, "t");
  for (const std::string order : {"order=oldest&", "order=newest&"}) {
    for (const char* text : {"key", "TRACE", "bc"})
      EXPECT_THAT(found_by(w, order + "search=" + text, "offset"), ElementsAre("3")) << text;
    EXPECT_THAT(found_by(w, order + "search=740993", "offset"), ElementsAre("4"));
    EXPECT_THAT(found_by(w, order + where("value->>'n' = 9007199254740993"), "offset"),
                ElementsAre("4"));
    EXPECT_THAT(found_by(w, order + "search=9007&" + where("offset < 4"), "offset"),
                ElementsAre("1"));
    EXPECT_EQ(at(search(w, order + where("value->>'n' = 1")), "progress"),
              R"({"scanned":5,"undecoded":1,"remaining":0})");
  }
  // The second record spells its number with more bytes than an encoder would.
  w.write("t", 0, {w.values("t").back().substr(0, 5) + std::string("\2\x82\0", 3)});
  EXPECT_THAT(each(search(w, "from=4&preview=99"), "records", "value/reversible"),
              ElementsAre("true", "false"));
  const Reply wrong = search(w, where("'ä' = vlaue"));
  EXPECT_EQ(wrong.code(), 400);
  EXPECT_EQ(at(wrong, "position"), "7");
  const Reply failed = search(w, where("abs(-9223372036854775807 - offset) > 0"));
  EXPECT_THAT(at(failed, "error/message"), HasSubstr("at offset 1 of partition 0"));
  EXPECT_THAT(each(failed, "records", "offset"), ElementsAre("0"));
}

TEST(Search, SendsAPageAsEventsAndFiltersAFollower) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("a", 30));
  const Background page = Background::follow(w, "t", "search=a2&follow=false&limit=3");
  const Background tail = Background::follow(w, "t", "from=end&" + where("offset % 2 = 1"));
  w.world.run_for(40_s);
  EXPECT_TRUE(page.state->ended);
  EXPECT_THAT(page.values(), ElementsAre("a2", "a20", "a21"));
  EXPECT_EQ(page.lines("event: ").front(), "progress");
  EXPECT_EQ(page.lines("event: ").back(), "done");
  w.write("t", 0, numbered("b", 4));
  w.world.run_for(1_s);
  EXPECT_FALSE(tail.state->ended);
  EXPECT_THAT(tail.values(), ElementsAre("b1", "b3"));
}

TEST(Search, StopsWithACursorWithinThirtySeconds) {
  ProxyWorld w;
  w.create_topic("t");
  Texts values(100, std::string(600'000, 'x'));
  values.front() = values.back() = "needle";
  w.write("t", 0, values);
  w.world.slow(w.machine(0), kSlowFactor);
  for (const std::string order : {"order=oldest", "order=newest"}) {
    const Instant before = w.world.now();
    const Reply r = search(w, order + "&search=needle");
    EXPECT_LT(w.world.now() - before, 30_s);
    EXPECT_EQ(each(r, "records", "offset").size(), 1u);
    EXPECT_EQ(at(r, "more"), "true");
    EXPECT_NE(at(r, "progress/remaining"), "0");
    EXPECT_EQ(found_by(w, order + "&search=needle").size(), 2u);
  }
}

Reply sql(ProxyWorld& w, const std::string& query, const std::string& more = {},
          const std::string& authorization = {}) {
  return w.send("POST", "/api/v1/sql", R"({"query":)" + json::Value(query).text() + more + "}",
                authorization);
}

TEST(Sql, ReturnsRowsUpToItsLimitAndAMistakeWithItsPlace) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {R"({"n": 18446744073709551615})", "{\n}", "text"});
  write_avro_user(w, "t");
  const Reply all = sql(w, "select offset, value from t");
  EXPECT_EQ(at(all, "columns"), R"(["offset","value"])");
  EXPECT_THAT(each(all, "rows", "1"), ElementsAre(R"({"n":18446744073709551615})", "{}", "text",
                                                  R"({"n":9007199254740993})"));
  EXPECT_EQ(at(all, "rows/3/1"), at(search(w, "from=3"), "records/0/value/data"));
  EXPECT_EQ(at(all, "progress/scanned"), "4");
  EXPECT_EQ(at(sql(w, "select offset from t", R"(,"limit":4)"), "more"), "false");
  const Reply some = sql(w, "select offset from t", R"(,"limit":2)");
  EXPECT_EQ(at(some, "rows") + at(some, "more") + at(some, "error"), "[[0],[1]]truemissing");
  const Reply wrong = sql(w, "select nothing_such from t");
  EXPECT_EQ(wrong.code(), 400);
  EXPECT_EQ(at(wrong, "position"), "8");
  EXPECT_EQ(sql(w, "select 1", R"(,"limit":0)").code(), 400);
  EXPECT_EQ(sql(w, "select 1", R"(,"timeout_ms":600001)").code(), 400);
}

TEST(Sql, EndsWhenItsCallerGoesAwayAndThenGivesItsTurnBack) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, Texts(40, std::string(600'000, 'x')));
  w.world.slow(w.machine(0), kSlowFactor);
  const std::string body = R"({"query": "select sum(length(value)) from t"})";
  const http::Request slow{.method = "POST",
                           .path = "/api/v1/sql",
                           .headers = {{"Content-Type", "application/json"}},
                           .body = body};
  w.run([&](Task& task, Runtime& runtime) {
    const auto begin = [&](http::Client& client) {
      EXPECT_TRUE(client.begin(task, slow, Instant::never()));
      return client.receive(task, Instant::never()).value().status;
    };
    http::Client first(runtime, w.url()), second(runtime, w.url()), third(runtime, w.url());
    EXPECT_EQ(begin(first), 200);
    EXPECT_EQ(begin(second), 200);
    EXPECT_EQ(begin(third), 429);
    first.close();
    third.close();
    EXPECT_EQ(begin(third), 200);
  });
  w.world.run_for(5_s);
  const Reply late = sql(w, "select sum(length(value)) from t", R"(,"timeout_ms":9000)");
  EXPECT_EQ(at(late, "error/error_code"), "408") << late.body;
}

TEST(Sql, AndSearchesSeeOnlyTheTopicsAndSchemasOfTheirCaller) {
  ProxyWorld w({.logins = true});
  w.create_topic("t");
  w.create_topic("secret");
  write_avro_user(w, "secret", w.basic());
  w.write("t", 0, w.values("secret"));
  w.set_user("ann", "pw");
  const std::string ann = w.basic("ann", "pw");
  w.grant("ann", security::Operation::kDescribe, "t");
  for (const char* query : {"search=x", "order=newest", "where=1"})
    EXPECT_EQ(search(w, query, ann).code(), 40301) << query;
  w.grant("ann", security::Operation::kRead, "t");
  w.world.run_for(10_s);
  const std::string query = "select count(*) from t where value->>'n' > 0";
  EXPECT_EQ(at(sql(w, query, {}, w.basic()), "rows"), "[[1]]");
  EXPECT_EQ(at(sql(w, query, {}, ann), "rows"), "[[0]]");
  for (const std::string& filter : {where("value->>'n' > 0"), std::string("search=740993")}) {
    EXPECT_THAT(each(search(w, filter, w.basic()), "records", "offset"), ElementsAre("0"));
    EXPECT_EQ(at(search(w, filter, ann), "records"), "[]");
  }
  const Reply hidden = sql(w, "select * from secret", {}, ann);
  EXPECT_NE(hidden.status, 200) << hidden.body;
  EXPECT_EQ(sql(w, "select 1").code(), 401);
}

}  // namespace
}  // namespace taffrail::test
