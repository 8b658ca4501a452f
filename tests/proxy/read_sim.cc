// Goal: pages and server-sent events show each record once, unchanged, or report why they cannot.
// Method: a Kafka client writes to a simulated cluster.
#include "client/producer/transactional_producer.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

Reply page(ProxyWorld& w, const std::string& query, uint32_t gateway = 0) {
  return w.get("/api/v1/topics/t/records?" + query, {}, gateway);
}

Texts values_in(const Reply& reply) { return each(reply, "records", "value/data"); }

TEST(Read, BeginsWhereFromSays) {
  ProxyWorld w;
  w.create_topic("t", 2);
  std::vector<client::Record> records;
  const int64_t second = w.world.runtime(w.broker(0)).wall_now().ms / 1000;
  for (int i = 0; i < 5; ++i)
    records.push_back({{}, "a" + std::to_string(i), {}, (second + i) * 1000});
  w.write_records("t", 0, records);
  w.write("t", 1, {"b0"});
  EXPECT_THAT(values_in(page(w, "")), ElementsAre("a0", "b0", "a1", "a2", "a3", "a4"));
  EXPECT_THAT(values_in(page(w, "from=3&partition=0")), ElementsAre("a3", "a4"));
  EXPECT_THAT(values_in(page(w, "from=-2")), ElementsAre("a3", "b0", "a4"));
  EXPECT_THAT(values_in(page(w, "from=@" + std::to_string(second + 4))), ElementsAre("a4"));
  EXPECT_THAT(values_in(page(w, "from=@2001-01-01T00:00:00Z&partition=1")), ElementsAre("b0"));
  const Reply end = page(w, "from=end");
  EXPECT_THAT(values_in(end), IsEmpty());
  EXPECT_EQ(at(end, "more"), "false");
  EXPECT_EQ(at(page(w, "limit=5"), "more"), "true");
  EXPECT_EQ(at(page(w, "limit=6"), "more"), "false");
  w.write("t", 1, {"b1"});
  const std::string cursor = at(end, "cursor");
  EXPECT_THAT(values_in(page(w, "from=" + cursor)), ElementsAre("b1"));
  EXPECT_EQ(page(w, "from=6&partition=0").code(), 416);
  EXPECT_EQ(page(w, "partition=2").code(), 40402);
  for (const std::string& bad :
       Texts{"from=soon", "from=@-1", "limit=0", "limit=10001", "format=xml", "order=up",
             "from=" + cursor.substr(0, 20), "partition=0&from=" + cursor})
    EXPECT_EQ(page(w, bad).code(), 400) << bad;
}

TEST(Read, StatesTheFormatAndLosesNoByte) {
  ProxyWorld w;
  w.create_topic("t");
  const std::string unknown_id("\0\0\0\0\7x", 6);
  w.write(
      "t", 0,
      {R"({"a": 1.50})", "{\n}", "plain", "\xff", std::string("1\0}", 3), " 1", "", unknown_id});
  w.write_records("t", 0,
                  {{"k", std::nullopt, {{"h", "1"}, {"\xff", "\xff"}, {"n", std::nullopt}}}});
  const Reply all = page(w, "");
  EXPECT_THAT(all.body, HasSubstr(R"({"format":"json","data":{"a": 1.50}})"));
  EXPECT_THAT(
      each(all, "records", "value/format"),
      ElementsAre("json", "text", "text", "base64", "base64", "text", "text", "base64", "missing"));
  EXPECT_EQ(at(all, "records/1/value/data"), "{\n}");
  EXPECT_EQ(at(all, "records/7/value/data"), "AAAAAAd4");
  EXPECT_NE(at(all, "records/7/value/reason"), "missing");
  EXPECT_EQ(at(all, "records/8/value"), "null");
  EXPECT_EQ(
      at(all, "records/8/headers"),
      R"([{"name":"h","value":{"format":"text","data":"1"}},{"name_base64":"/w==","value":)"
      R"({"format":"base64","data":"/w==","reason":"it is not UTF-8"}},{"name":"n","value":null}])");
  EXPECT_THAT(each(page(w, "format=json&limit=5"), "records", "value/format"),
              ElementsAre("json", "json", "base64", "base64", "base64"));
  EXPECT_THAT(each(page(w, "format=text&limit=4"), "records", "value/format"),
              ElementsAre("text", "text", "text", "base64"));
  EXPECT_EQ(at(page(w, "format=base64"), "records/2/value/data"), "cGxhaW4=");
}

TEST(Read, ACursorContinuesOnAnotherGatewayThroughAFailoverAndIntoNewPartitions) {
  ProxyWorld w({.brokers = 3, .gateways = 2});
  w.create_topic("t", 2);
  w.write("t", 0, numbered("a", 20));
  w.write("t", 1, numbered("b", 20));
  std::map<char, Texts> seen;
  std::string from = "start";
  for (uint32_t i = 0, more = 1; more; ++i) {
    ASSERT_LT(i, 40u);
    if (i == 1) w.restart_gateway(0);
    if (i == 2) w.grow_topic("t", 3);
    if (i == 2) w.write("t", 2, numbered("c", 20));
    if (i == 4) w.world.kill(w.broker(w.leader_of("t")));
    const Reply r = page(w, "limit=7&from=" + from, i % 2);
    ASSERT_EQ(r.status, 200) << r.body;
    for (const std::string& value : values_in(r)) seen[value[0]].push_back(value);
    from = at(r, "cursor");
    more = at(r, "more") == "true";
  }
  for (const char* prefix : {"a", "b", "c"}) EXPECT_EQ(seen[*prefix], numbered(prefix, 20));
}

TEST(Read, NoPartitionStarvesWhateverTheSizeOfItsBatches) {
  ProxyWorld w;
  w.create_topic("t", 4);
  for (const int32_t partition : {1, 3})
    w.write("t", partition, Texts(4, std::string(700'000, 'x')));
  w.write("t", 2, numbered("", 100));
  Texts served;
  std::string from = "start";
  for (int i = 0; i < 9; ++i) {
    const Reply r = page(w, "limit=1&from=" + from);
    served.push_back(at(r, "records/0/partition"));
    from = at(r, "cursor");
  }
  for (const char* partition : {"1", "2", "3"})
    EXPECT_GE(std::ranges::count(served, partition), 2) << partition;
}

TEST(Read, APageIsBoundedAlthoughASmallBatchHoldsMuch) {
  ProxyWorld w;
  w.create_topic("t");
  w.write_records("t", 0, std::vector<client::Record>(120, {{}, std::string(100'000, 'x')}), true);
  Texts offsets;
  for (std::string from = "start"; offsets.size() < 120;) {
    const Reply r = page(w, "limit=1000&from=" + from);
    ASSERT_LT(r.body.size(), 4_MiB + 101'000);
    const Texts more = each(r, "records", "offset");
    ASSERT_THAT(more, Not(IsEmpty()));
    offsets.insert(offsets.end(), more.begin(), more.end());
    from = at(r, "cursor");
  }
  EXPECT_EQ(offsets, numbered("", 120));
}

TEST(Read, ShowsOnlyCommittedRecordsByDefault) {
  ProxyWorld w;
  w.create_topic("t");
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    client::TransactionalProducer producer(kafka, {"tx"});
    EXPECT_TRUE(producer.init(task, Instant::never()));
    for (const std::string value : {"aborted", "committed", "open"}) {
      EXPECT_TRUE(producer.begin());
      EXPECT_TRUE(producer.send(task, "t", 0, {{}, value}).value().wait(task));
      if (value == "open") break;
      EXPECT_TRUE(value == "aborted" ? producer.abort(task, Instant::never())
                                     : producer.commit(task, Instant::never()));
    }
    producer.close(task);
  });
  const Reply committed = page(w, "");
  EXPECT_THAT(values_in(committed), ElementsAre("committed"));
  EXPECT_EQ(at(committed, "more"), "false");
  EXPECT_THAT(values_in(page(w, "isolation=read_uncommitted")),
              ElementsAre("aborted", "committed", "open"));
}

TEST(Read, ReportsRecordsThatWereDeletedBeforeTheyWereRead) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("v", 6));
  const std::string cursor = at(page(w, "limit=1"), "cursor");
  w.delete_records("t", 0, 4);
  const std::string lost = R"([{"partition":0,"first_offset":1,"last_offset":3}])";
  const Reply r = page(w, "from=" + cursor);
  EXPECT_EQ(at(r, "lost"), lost);
  EXPECT_THAT(values_in(r), ElementsAre("v4", "v5"));
  EXPECT_EQ(at(page(w, ""), "lost"), "[]");
  const Background stream = Background::follow(w, "t", "from=" + cursor);
  EXPECT_THAT(stream.state->reply.body, HasSubstr("event: lost\ndata: " + lost + "\n"));
  EXPECT_THAT(stream.values(), ElementsAre("v4", "v5"));
}

TEST(Read, RefusesTheCursorOfATopicThatWasCreatedAgain) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {"old"});
  const std::string cursor = at(page(w, ""), "cursor");
  const Background stream = Background::follow(w, "t");
  w.delete_topic("t");
  EXPECT_EQ(page(w, "from=" + cursor).code(), 40401);
  w.create_topic("t");
  w.write("t", 0, numbered("new", 3));
  EXPECT_EQ(page(w, "from=" + cursor).code(), 410);
  EXPECT_TRUE(stream.state->ended);
  EXPECT_THAT(stream.lines("event: "), ElementsAre("end"));
  EXPECT_THAT(stream.values(), ElementsAre("old"));
}

TEST(Follow, SendsNewRecordsAtOnceAndResumesAtTheLastEventOnAnotherGateway) {
  ProxyWorld w({.brokers = 3, .gateways = 2});
  w.create_topic("t");
  w.write("t", 0, numbered("v", 3));
  const Background first = Background::follow(w, "t");
  EXPECT_EQ(first.state->reply.type, "text/event-stream");
  w.world.run_for(25_s);
  EXPECT_EQ(first.lines(": keep-alive").size(), 3u);
  w.write("t", 0, {"v3"});
  w.world.run_for(50_ms);
  EXPECT_EQ(first.values(), numbered("v", 4));
  w.grow_topic("t", 2);
  w.write("t", 1, {"v4"});
  w.world.run_for(7_s);
  w.world.kill(w.broker(w.leader_of("t")));
  w.write("t", 0, {"v5"});
  w.world.run_for(10_s);
  EXPECT_EQ(first.values(), numbered("v", 6));

  const std::string after_v1 = first.lines("id: ").at(2);  // The first id is that of a comment.
  const Background second =
      Background::follow(w, "t", "from=end&limit=4", {{"Last-Event-ID", after_v1}}, {}, 1);
  w.world.run_for(20_s);
  EXPECT_THAT(second.values(), testing::UnorderedElementsAreArray(numbered("v", 4, 2)));
  EXPECT_TRUE(second.state->ended);
  EXPECT_EQ(Background::follow(w, "t", "", {{"Last-Event-ID", "7"}}).state->reply.status, 400);
}

TEST(Follow, WaitingReadersDoNotHoldUpTheCallersOtherRequests) {
  ProxyWorld w;
  w.create_topic("quiet");
  w.create_topic("t");
  const Background stream = Background::follow(w, "quiet");
  const std::string consumer = w.consumer("g", "c");
  w.post(consumer + "/assignments", R"({"partitions":[{"topic":"quiet","partition":0}]})");
  const Background read(w,
                        {.method = "GET", .path = consumer + "/records", .query = "timeout=20000"});
  w.post("/topics/t", R"({"records":[{}]})", "json");
  const Instant began = w.world.now();
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(w.post("/topics/t", R"({"records":[{}]})", "json").status, 200);
    EXPECT_EQ(page(w, "from=end").status, 200);
  }
  EXPECT_LT((w.world.now() - began).ms(), 450);  // In simulated time; one fetch waits 500 ms.
  EXPECT_FALSE(stream.state->ended || read.state->ended);
}

}  // namespace
}  // namespace taffrail::test
