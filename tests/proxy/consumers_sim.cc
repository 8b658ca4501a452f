// Goal: a consumer of v2 loses no record, and commits none that its client has not received.
// Method: what it delivers is compared with what its group has committed.
#include "client/producer/transactional_producer.h"
#include "gateway/consumers.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

constexpr const char* kSubscribeToT = R"({"topics":["t"]})";
constexpr const char* kPartitionT0 = R"({"partitions":[{"topic":"t","partition":0}]})";

// Each record has one byte.
Texts read_some(ProxyWorld& w, const std::string& consumer, int count) {
  return each(w.get(consumer + "/records?timeout=20000&max_bytes=" + std::to_string(count)), "",
              "value");
}

TEST(Consumers, SubscribeReadCommitAndContinueInANewInstance) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("", 6));
  const std::string c = w.consumer("g", "a", R"("auto.commit.enable":false)");
  EXPECT_EQ(w.get(c + "/records").code(), 40903);
  EXPECT_EQ(w.post(c + "/subscription", kSubscribeToT).status, 204);
  EXPECT_EQ(w.get(c + "/records?timeout=20000&max_bytes=1").body,
            R"([{"topic":"t","key":null,"value":0,"partition":0,"offset":0}])");
  EXPECT_EQ(w.get(c + "/subscription").body, kSubscribeToT);
  EXPECT_EQ(w.get(c + "/assignments").body, kPartitionT0);
  EXPECT_EQ(w.post(c + "/assignments", kPartitionT0).code(), 40903);
  EXPECT_THAT(read_some(w, c, 2), ElementsAre("1", "2"));
  w.world.run_for(20_s);
  EXPECT_EQ(w.send("GET", c + "/offsets", kPartitionT0).body, R"({"offsets":[]})");
  EXPECT_EQ(w.post(c + "/offsets", "").status, 200);
  EXPECT_EQ(w.committed("g", "t"), 3);
  EXPECT_EQ(w.post(c + "/offsets",
                   R"({"offsets":[{"topic":"t","partition":0,"offset":3,"metadata":"m"}]})")
                .status,
            200);
  EXPECT_EQ(w.send("GET", c + "/offsets", kPartitionT0).body,
            R"({"offsets":[{"topic":"t","partition":0,"offset":4,"metadata":"m"}]})");
  EXPECT_EQ(w.send("DELETE", c).status, 204);
  EXPECT_EQ(w.get(c + "/records").code(), 40403);
  const std::string next = w.consumer("g", "a", R"("format":"binary")");
  w.post(next + "/subscription", kSubscribeToT);
  EXPECT_THAT(w.consume(next, 2), ElementsAre("NA==", "NQ=="));
  EXPECT_EQ(w.send({.method = "GET",
                    .path = next + "/records",
                    .headers = {{"Accept", "application/vnd.kafka.json.v2+json"}}})
                .code(),
            40601);
}

TEST(Consumers, AutoCommitStoresOnlyWhatWasDeliveredAndConfirmed) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("", 9));
  const std::string c = w.consumer("g", "a");
  w.post(c + "/subscription", kSubscribeToT);
  EXPECT_EQ(read_some(w, c, 2), numbered("", 2));
  w.world.run_for(20_s);
  EXPECT_LE(w.committed("g", "t"), 0);
  EXPECT_EQ(read_some(w, c, 2), numbered("", 2, 2));
  w.world.run_for(20_s);
  EXPECT_EQ(w.committed("g", "t"), 2);
  EXPECT_EQ(w.send("DELETE", c).status, 204);
  EXPECT_EQ(w.committed("g", "t"), 4);

  w.post(w.consumer("g", "a") + "/subscription", kSubscribeToT);
  EXPECT_EQ(read_some(w, c, 2), numbered("", 2, 4));
  w.world.run_for(gateway::Consumers::kIdleTime - 5_s);
  EXPECT_EQ(w.noted("gateway.expire"), 0u);
  w.world.run_for(10_s);
  EXPECT_EQ(w.get(c + "/records").code(), 40403);
  EXPECT_EQ(w.committed("g", "t"), 4);
}

TEST(Consumers, RecordsForAClientThatHasGivenUpAreDeliveredByTheNextRead) {
  ProxyWorld w;
  w.create_topic("t");
  const std::string c = w.consumer("g", "a");
  w.post(c + "/assignments", kPartitionT0);
  w.run([&](Task& task, Runtime& runtime) {
    http::Client client(runtime, w.url());
    EXPECT_FALSE(client.send(task,
                             {.method = "GET", .path = c + "/records", .query = "timeout=20000"},
                             runtime.now() + 1_s));
  });
  w.write("t", 0, {"1"});
  w.world.run_for(1_s);
  EXPECT_THAT(w.consume(c, 1), ElementsAre("1"));
}

TEST(Consumers, AReadConfirmsNoRecordsThatWereDeliveredAfterItBegan) {
  ProxyWorld w;
  w.create_topic("t");
  const std::string c = w.consumer("g", "a");
  w.post(c + "/assignments", kPartitionT0);
  const http::Request read{.method = "GET", .path = c + "/records", .query = "timeout=20000"};
  // The gateway cannot tell whether the client still waits for both.
  const Background first(w, read);
  const Background repeated(w, read);
  w.world.run_for(1_s);
  w.write("t", 0, {"1"});
  w.world.run_for(30_s);
  EXPECT_THAT((Texts{at(first.state->reply, "0/value"), at(repeated.state->reply, "0/value")}),
              testing::UnorderedElementsAre("1", "missing"));
  EXPECT_LE(w.committed("g", "t"), 0);
  EXPECT_EQ(w.get(c + "/records").body, "[]");
  w.world.run_for(10_s);
  EXPECT_EQ(w.committed("g", "t"), 1);
}

TEST(Consumers, ARecordThatDoesNotDecodeIsNeitherSkippedNorCommitted) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {"0", "not json", "2"});
  const std::string c = w.consumer("g", "a");
  w.post(c + "/subscription", kSubscribeToT);
  EXPECT_THAT(w.consume(c, 1), ElementsAre("0"));
  for (int i = 0; i < 2; ++i) {
    const Reply r = w.get(c + "/records");
    EXPECT_EQ(r.code(), 50002);
    EXPECT_THAT(r.body, HasSubstr("offset 1 of t-0"));
    w.world.run_for(10_s);
    EXPECT_EQ(w.committed("g", "t"), 1);
    EXPECT_EQ(w.post(c + "/offsets", "").status, 200);
  }
  EXPECT_EQ(
      w.post(c + "/positions", R"({"offsets":[{"topic":"t","partition":0,"offset":2}]})").status,
      204);
  EXPECT_THAT(w.consume(c, 1), ElementsAre("2"));
}

TEST(Consumers, MoveWithinPartitionsThatAreAssignedByHand) {
  ProxyWorld w;
  w.create_topic("t", 2);
  w.write("t", 0, numbered("", 4));
  const std::string c = w.consumer("g", "a");
  EXPECT_EQ(w.post(c + "/positions/end", kPartitionT0).code(), 40903);
  EXPECT_EQ(w.post(c + "/assignments", R"({"partitions":[{"topic":"t","partition":2}]})").code(),
            40402);
  EXPECT_EQ(w.post(c + "/assignments", kPartitionT0).status, 204);
  EXPECT_EQ(w.post(c + "/subscription", kSubscribeToT).code(), 40903);
  EXPECT_THAT(read_some(w, c, 1), ElementsAre("0"));
  EXPECT_EQ(w.post(c + "/positions/end", kPartitionT0).status, 204);
  w.write("t", 0, {"4"});
  EXPECT_THAT(w.consume(c, 1), ElementsAre("4"));
  EXPECT_EQ(w.post(c + "/positions/beginning", kPartitionT0).status, 204);
  EXPECT_EQ(w.consume(c, 5), numbered("", 5));
  EXPECT_EQ(
      w.post(c + "/positions",
             R"({"timestamps":[{"topic":"t","partition":0,"timestamp":"2001-01-01T00:00:00Z"}]})")
          .status,
      204);
  EXPECT_THAT(read_some(w, c, 1), ElementsAre("0"));
  EXPECT_EQ(w.send("DELETE", c + "/subscription").status, 204);
  EXPECT_EQ(w.committed("g", "t"), 1);
  EXPECT_EQ(w.get(c + "/assignments").body, R"({"partitions":[]})");
}

TEST(Consumers, APatternFindsTopicsThatAreCreatedLater) {
  ProxyWorld w;
  const std::string c = w.consumer("g", "a");
  EXPECT_EQ(w.post(c + "/subscription", R"({"topic_pattern":"("})").code(), 422);
  EXPECT_EQ(w.post(c + "/subscription", R"({"topic_pattern":"log.*"})").status, 204);
  for (const std::string topic : {"blog", "log1", "log2"}) {
    w.create_topic(topic);
    w.write(topic, 0, {'"' + topic + '"'});
    EXPECT_EQ(w.consume(c, 1), topic == "blog" ? Texts() : Texts{topic});
  }
  EXPECT_EQ(w.get(c + "/subscription").body, R"({"topics":["log1","log2"]})");
}

TEST(Consumers, AnIdleMemberDoesNotHoldUpItsGroupAndLosesNoRecord) {
  ProxyWorld w({.brokers = 3});
  w.create_topic("t", 2);
  for (const int32_t partition : {0, 1}) w.write("t", partition, numbered("", 3, 3 * partition));
  const std::string a = w.consumer("g", "a");
  w.post(a + "/subscription", kSubscribeToT);
  const size_t first = read_some(w, a, 2).size();
  ASSERT_EQ(first, 2u);
  const std::string b = w.consumer("g", "b");
  w.post(b + "/subscription", kSubscribeToT);
  // The client of "a" has not confirmed its records, so they come again.
  Texts all = w.consume(b, 3);
  EXPECT_EQ(w.post(a + "/offsets", "").code(), 40903);
  for (const std::string& value : w.consume(a, 3)) all.push_back(value);
  EXPECT_THAT(all, testing::UnorderedElementsAreArray(numbered("", 6)));
  EXPECT_EQ(w.send("DELETE", a).status, 204);
  w.world.kill(w.broker(w.leader_of("t")));
  for (const int32_t partition : {0, 1}) w.write("t", partition, {std::to_string(6 + partition)});
  Texts later;
  for (int i = 0; i < 10 && std::ranges::count(later, "6") + std::ranges::count(later, "7") < 2;
       ++i)
    for (const std::string& value : w.consume(b, 1)) later.push_back(value);
  EXPECT_THAT(later, testing::IsSupersetOf({"6", "7"}));
}

TEST(Consumers, ARebalanceAfterTheFirstReadFromTheEndSkipsNoRecord) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {"0"});
  const auto join = [&](const std::string& name) {
    w.post("/consumers/g", R"({"format":"json","name":")" + name + "\"}");
    w.post("/consumers/g/instances/" + name + "/subscription", kSubscribeToT);
    return "/consumers/g/instances/" + name;
  };
  const std::string a = join("a");
  w.world.run_for(10_s);
  // The same poll finds the end of the partition and the first record after it.
  const Background first(w, {.method = "GET", .path = a + "/records", .query = "timeout=20000"});
  w.world.run_for(50_ms);
  w.write("t", 0, {"1"});
  w.world.run_for(1_s);
  ASSERT_EQ(at(first.state->reply, "0/value"), "1");
  w.write("t", 0, {"2"});
  const std::string b = join("b");
  w.world.run_for(20_s);
  Texts all = w.consume(a, 2);
  for (const std::string& value : w.consume(b, 2)) all.push_back(value);
  EXPECT_THAT(all, ElementsAre("1", "2"));
}

TEST(Consumers, ACommitOfOnePartitionKeepsWhereTheOthersBegan) {
  ProxyWorld w;
  w.create_topic("t", 2);
  w.post("/consumers/g", R"({"format":"json","name":"a"})");
  const std::string a = "/consumers/g/instances/a";
  w.post(a + "/subscription", kSubscribeToT);
  w.world.run_for(10_s);
  EXPECT_EQ(w.get(a + "/records?timeout=100").body, "[]");
  ASSERT_EQ(w.committed("g", "t", 1), -1);
  EXPECT_EQ(
      w.post(a + "/offsets", R"({"offsets":[{"topic":"t","partition":0,"offset":-1}]})").status,
      200);
  w.write("t", 1, {"1"});
  w.post("/consumers/g", R"({"format":"json","name":"b"})");
  const std::string b = "/consumers/g/instances/b";
  w.post(b + "/subscription", kSubscribeToT);
  w.world.run_for(20_s);
  Texts all = w.consume(a, 1);
  for (const std::string& value : w.consume(b, 1)) all.push_back(value);
  EXPECT_THAT(all, ElementsAre("1"));
}

// A consumer of group "g" that begins at the end.
std::string subscriber_from_end(ProxyWorld& w, const std::string& name,
                                const std::string& subscription,
                                const std::string& auto_commit = "true") {
  w.post("/consumers/g",
         R"({"format":"json","name":")" + name + R"(","auto.commit.enable":)" + auto_commit + "}");
  const std::string path = "/consumers/g/instances/" + name;
  EXPECT_EQ(w.post(path + "/subscription", subscription).status, 204);
  return path;
}

TEST(Consumers, AFirstCommitThatFailsAtARebalanceSkipsNoRecord) {
  ProxyWorld w;
  w.create_topic("t", 2);
  for (const int32_t partition : {0, 1}) w.write("t", partition, {"0"});
  const std::string a = subscriber_from_end(w, "a", kSubscribeToT, "false");
  EXPECT_THAT(w.consume(a, 1), IsEmpty());
  for (const int32_t partition : {0, 1}) w.write("t", partition, {"1"});
  EXPECT_THAT(w.consume(a, 2), ElementsAre("1", "1"));
  const std::string b = subscriber_from_end(w, "b", kSubscribeToT, "false");
  w.world.run_for(20_s);
  EXPECT_EQ(w.post(a + "/offsets", "").code(), 40903);
  for (const int32_t partition : {0, 1}) w.write("t", partition, {"2"});
  EXPECT_THAT(w.consume(a, 2), ElementsAre("1", "2"));
  EXPECT_THAT(w.consume(b, 2), ElementsAre("1", "2"));
  EXPECT_EQ(w.committed("g", "t"), -1);
  // The member that is left has never owned one of the partitions.
  EXPECT_EQ(w.send("DELETE", a).status, 204);
  w.world.run_for(20_s);
  EXPECT_THAT(w.consume(b, 4), testing::UnorderedElementsAre("1", "1", "2", "2"));
}

TEST(Consumers, AutoCommitStoresTheBeginningBeforeTheFirstDelivery) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, {"0"});
  const std::string a = subscriber_from_end(w, "a", kSubscribeToT);
  w.world.run_for(10_s);
  EXPECT_EQ(w.get(a + "/records?timeout=100").body, "[]");
  w.write("t", 0, {"1"});
  ASSERT_EQ(w.committed("g", "t"), -1);
  EXPECT_THAT(w.consume(a, 1), ElementsAre("1"));
  EXPECT_EQ(w.committed("g", "t"), 1);
}

TEST(Consumers, TopicsThatAreNewerThanTheSubscriptionAreReadFromTheirStart) {
  for (const char* subscription :
       {R"({"topic_pattern":"t-.*"})", R"({"topics":["t-first","t-second"]})"}) {
    ProxyWorld w;
    w.create_topic("t-first");
    w.write("t-first", 0, {"-1"});
    const std::string c = subscriber_from_end(w, "a", subscription);
    for (const int first : {0, 100}) {
      w.create_topic("t-second");
      w.write("t-second", 0, numbered("", 20, first));
      EXPECT_EQ(w.consume(c, 20), numbered("", 20, first)) << subscription;
      w.delete_topic("t-second");
      w.world.run_for(20_s);
    }
  }
}

TEST(Consumers, ADeletedTopicStopsNeitherReadsNorCommitsOfTheOthers) {
  ProxyWorld w;
  w.create_topic("gone", 20);
  w.create_topic("t");
  w.write("gone", 0, {"-1"});
  const std::string c = w.consumer("g", "a");
  w.post(c + "/subscription", R"({"topics":["gone","t"]})");
  EXPECT_THAT(w.consume(c, 1), ElementsAre("-1"));
  w.delete_topic("gone");
  for (const std::string& value : numbered("", 15)) {
    w.write("t", 0, {value});
    w.world.run_for(2_s);
    EXPECT_THAT(each(w.get(c + "/records"), "", "value"), ElementsAre(value));
  }
  EXPECT_EQ(w.get(c + "/assignments").body, kPartitionT0);
  EXPECT_EQ(w.post(c + "/offsets", "").status, 200);
  EXPECT_EQ(w.committed("g", "t"), 15);
}

TEST(Consumers, ReadCommittedLeavesOutAbortedAndOpenTransactions) {
  ProxyWorld w;
  w.create_topic("t");
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    client::TransactionalProducer producer(kafka, {"tx"});
    EXPECT_TRUE(producer.init(task, Instant::never()));
    for (const std::string value : {"0", "1", "2"}) {
      EXPECT_TRUE(producer.begin());
      EXPECT_TRUE(producer.send(task, "t", 0, {{}, value}).value().wait(task));
      if (value == "2") break;
      EXPECT_TRUE(value == "0" ? producer.abort(task, Instant::never())
                               : producer.commit(task, Instant::never()));
    }
    producer.close(task);
  });
  const std::string all = w.consumer("all", "a");
  const std::string c = w.consumer("g", "a", R"("isolation.level":"read_committed")");
  for (const std::string& consumer : {all, c}) w.post(consumer + "/assignments", kPartitionT0);
  EXPECT_EQ(w.consume(all, 3), numbered("", 3));
  EXPECT_THAT(w.consume(c, 3), ElementsAre("1"));
  // The end is before the open transaction, whose records may yet be committed.
  EXPECT_EQ(w.post(c + "/positions/end", kPartitionT0).status, 204);
  EXPECT_EQ(w.post(c + "/offsets", "").status, 200);
  EXPECT_EQ(w.committed("g", "t"), 4);
}

TEST(Consumers, ASeekSurvivesARebalanceWithAutoCommit) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("", 3));
  const std::string a = w.consumer("g", "a");
  w.post(a + "/subscription", kSubscribeToT);
  EXPECT_EQ(w.consume(a, 4), numbered("", 3));
  ASSERT_EQ(w.committed("g", "t"), 3);
  EXPECT_EQ(
      w.post(a + "/positions", R"({"offsets":[{"topic":"t","partition":0,"offset":1}]})").status,
      204);
  const std::string b = w.consumer("g", "b");
  w.post(b + "/subscription", kSubscribeToT);
  w.world.run_for(20_s);
  Texts all = w.consume(a, 2);
  for (const std::string& value : w.consume(b, 2)) all.push_back(value);
  EXPECT_THAT(all, ElementsAre("1", "2"));
}

// Returns a consumer that has been given 3 of the 4 records of a topic that was then created again.
std::string reader_of_deleted_topic(ProxyWorld& w, bool subscribes, const std::string& settings) {
  w.create_topic("t");
  w.write("t", 0, numbered("", 4));
  const std::string c = w.consumer("g", "a", settings);
  w.post(c + (subscribes ? "/subscription" : "/assignments"),
         subscribes ? kSubscribeToT : kPartitionT0);
  EXPECT_EQ(read_some(w, c, 3), numbered("", 3));
  w.delete_topic("t");
  w.create_topic("t");
  w.write("t", 0, numbered("", 5, 10));
  return c;
}

TEST(Consumers, AutoCommitStoresNoOffsetOfADeletedTopicForItsSuccessor) {
  for (const bool subscribes : {false, true}) {
    ProxyWorld w;
    const std::string c = reader_of_deleted_topic(w, subscribes, "");
    EXPECT_THAT(read_some(w, c, 1), ElementsAre("3"));
    w.world.run_for(20_s);
    EXPECT_EQ(w.committed("g", "t"), -1);
    EXPECT_EQ(w.consume(c, 5), numbered("", 5, 10));
    EXPECT_EQ(w.send("DELETE", c).status, 204);
    EXPECT_EQ(w.committed("g", "t"), 5);
  }
}

TEST(Consumers, ACommitOfOffsetsOfADeletedTopicIsRefused) {
  for (const char* body : {"", R"({"offsets":[{"topic":"t","partition":0,"offset":2}]})"}) {
    ProxyWorld w;
    const std::string c = reader_of_deleted_topic(w, false, R"("auto.commit.enable":false)");
    EXPECT_EQ(w.post(c + "/offsets", body).code(), 40401);
    EXPECT_EQ(w.committed("g", "t"), -1);
    EXPECT_THAT(read_some(w, c, 1), ElementsAre("3"));
    for (const char* value : {"10", "11", "12"})
      EXPECT_THAT(read_some(w, c, 1), ElementsAre(value));
    EXPECT_EQ(w.post(c + "/offsets", body).status, 200);
    EXPECT_EQ(w.committed("g", "t"), 3);
  }
}

TEST(Consumers, APositionThatWasNeverReadDoesNotCarryOverToANewTopic) {
  ProxyWorld w;
  w.create_topic("t");
  w.write("t", 0, numbered("", 3));
  const std::string c = w.consumer("g", "a");
  w.post(c + "/offsets", R"({"offsets":[{"topic":"t","partition":0,"offset":2}]})");
  w.post(c + "/assignments", kPartitionT0);
  w.delete_topic("t");
  w.create_topic("t");
  w.write("t", 0, numbered("", 5, 10));
  EXPECT_EQ(w.post(c + "/assignments", kPartitionT0).status, 204);
  EXPECT_EQ(w.consume(c, 5), numbered("", 5, 10));
}

TEST(Consumers, ConcurrentRequestsOnOneInstanceGetEachRecordOnce) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    ProxyWorld w({.seed = seed});
    w.create_topic("t");
    w.write("t", 0, numbered("", 8));
    const std::string c = w.consumer("g", "a");
    w.post(c + "/subscription", kSubscribeToT);
    const http::Request read{
        .method = "GET", .path = c + "/records", .query = "timeout=25000&max_bytes=1"};
    std::vector<Background> reads;
    for (int i = 0; i < 10; ++i) {
      reads.emplace_back(w, read);
      Background(w, w.v2(c + "/offsets", ""));
    }
    w.world.run_for(15_s);
    Background(w, w.v2(c + "/subscription", R"({"topics":["u"]})"));
    Background(w, w.v2(c + "/assignments", kPartitionT0));
    EXPECT_EQ(w.send("DELETE", c).status, 204);
    w.world.run_for(1_s);
    Texts got;
    for (const Background& each_read : reads) {
      const Reply& r = each_read.state->reply;
      got.push_back(r.status == 200 ? at(r, "0/value") : std::to_string(r.code()));
    }
    EXPECT_THAT(got, testing::UnorderedElementsAre("0", "1", "2", "3", "4", "5", "6", "7", "40403",
                                                   "40403"));
    EXPECT_EQ(w.committed("g", "t"), 8);
  }
}

TEST(Consumers, AreLimitedInNumberAndRefuseBadSettings) {
  ProxyWorld w;
  for (const char* bad :
       {R"({"auto.offset.reset":"none"})", R"({"auto.commit.enable":1})", R"({"name":""})",
        R"({"isolation.level":"committed"})", R"({"fetch.min.bytes":"many"})"})
    EXPECT_EQ(w.post("/consumers/g", bad).code(), 42204) << bad;
  const Reply named = w.post("/consumers/g%2F1", R"({"name":"a b"})");
  EXPECT_EQ(at(named, "base_uri"), "http://gateway1:8081/consumers/g%2F1/instances/a%20b");
  EXPECT_EQ(w.post("/consumers/g%2F1", R"({"name":"a b"})").code(), 40902);
  for (size_t i = 1; i < gateway::Consumers::kInstancesPerCallerMax; ++i)
    ASSERT_EQ(w.post("/consumers/g", "").status, 200);
  EXPECT_EQ(w.post("/consumers/g", "").code(), 429);
  EXPECT_EQ(w.send("DELETE", "/consumers/g%2F1/instances/a%20b").status, 204);
  EXPECT_EQ(w.post("/consumers/g", "").status, 200);
}

}  // namespace
}  // namespace taffrail::test
