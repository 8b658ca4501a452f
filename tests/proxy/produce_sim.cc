// Goal: each report of v2 and v3 is true. Method: it is compared with what a Kafka client then
// finds in the log of a simulated cluster.
#include <fmt/core.h>

#include "base/schema_id.h"
#include "client/producer/producer.h"
#include "gateway/records/encoder.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

constexpr std::string_view kUserAvro =
    R"({"type":"record","name":"User","fields":[{"name":"n","type":"long"}]})";

std::string with_schema(std::string_view schema, std::string_view records) {
  return fmt::format(R"({{"value_schema":{},"records":{}}})", json::Value(schema).text(), records);
}

TEST(Produce, StoresJsonDigitForDigitAndBinaryByteForByte) {
  ProxyWorld w;
  w.create_topic("t");
  const Reply r =
      w.post("/topics/t",
             R"({"records":[{"key":"k","value":{"b": 1.50, "a": 123456789012345678901234567890}},
                                                    {"key":1e2,"value":null}]})",
             "json");
  EXPECT_EQ(r.body, R"({"offsets":[{"partition":0,"offset":0,"error_code":null,"error":null},)"
                    R"({"partition":0,"offset":1,"error_code":null,"error":null}],)"
                    R"("key_schema_id":null,"value_schema_id":null})");
  EXPECT_EQ(w.post("/topics/t/partitions/0",
                   R"({"records":[{"value":"AP8="},{"value":"AP8"},{"value":""}]})", "binary")
                .status,
            200);
  const std::string bytes("\0\xff", 2);
  EXPECT_THAT(w.values("t"), ElementsAre(R"({"b":1.50,"a":123456789012345678901234567890})",
                                         "(null)", bytes, bytes, ""));
  const auto stored = w.records("t");
  EXPECT_EQ(stored[0].key, "\"k\"");
  EXPECT_EQ(stored[1].key, "1e2");
  EXPECT_EQ(stored[2].key, std::nullopt);
}

TEST(Produce, PlacesKeysAsKafkaDoesAndKeepsTheOrderInEachPartition) {
  ProxyWorld w;
  w.create_topic("t", 3);
  std::string body = R"({"records":[)";
  std::vector<Texts> expected(3);
  for (int i = 0; i < 300; ++i) {
    const std::string value = std::to_string(i) + std::string(1000, 'x');  // Several batches each.
    body += fmt::format(R"({}{{"key":{},"value":"{}"}})", i == 0 ? "" : ",", i % 17, value);
    expected[client::partition_of_key(std::to_string(i % 17), 3)].push_back('"' + value + '"');
  }
  EXPECT_EQ(each(w.post("/topics/t", body + "]}", "json"), "offsets", "error"), Texts(300, "null"));
  for (int32_t p = 0; p < 3; ++p) EXPECT_EQ(w.values("t", p), expected[p]);
  w.grow_topic("t", 4);
  EXPECT_EQ(at(w.post("/topics/t/partitions/3", R"({"records":[{"value":1}]})", "json"),
               "offsets/0/partition"),
            "3");
}

TEST(Produce, WritesAndRegistersNothingIfARequestCannotBeConverted) {
  ProxyWorld w;
  w.create_topic("t");
  const auto code = [&](std::string_view format, std::string body, std::string path = "/topics/t") {
    return w.post(std::move(path), std::move(body), format).code();
  };
  const std::string one = R"({"records":[{"value":1}]})";
  EXPECT_EQ(code("binary", R"({"records":[{"value":"YQ=="},{"value":"no base64"}]})"), 422);
  EXPECT_EQ(code("json", R"({"records":[]})"), 422);
  EXPECT_EQ(code("json", R"({"records":[{"value":1},{"value":1,"partition":1}]})"), 40402);
  EXPECT_EQ(code("json", R"({"records":[{"value":1,"partition":-1}]})"), 422);
  EXPECT_EQ(code("json", R"({"records":[{"partition":1}]})", "/topics/t/partitions/0"), 422);
  EXPECT_EQ(code("json", one, "/topics/t/partitions/x"), 40402);
  EXPECT_EQ(code("json", one, "/topics/a%20b"), 40002);
  EXPECT_EQ(code("", one), 415);
  EXPECT_EQ(code("json", with_schema(kUserAvro, R"([{"value":{"n":1}}])")), 422);
  EXPECT_EQ(code("avro", one), 42202);
  EXPECT_EQ(code("avro", with_schema(kUserAvro, R"([{"key":1,"value":{"n":1}}])")), 42201);
  EXPECT_EQ(code("avro", with_schema("{", R"([{"value":1}])")), 42205);
  EXPECT_EQ(code("avro", R"({"value_schema_id":7,"records":[{"value":1}]})"), 40403);
  const Reply r = w.post(
      "/topics/new", with_schema(kUserAvro, R"([{"value":{"n":1}},{"value":{"n":"x"}}])"), "avro");
  EXPECT_EQ(r.code(), 42203);
  EXPECT_THAT(r.body, HasSubstr("records[1].value"));
  EXPECT_THAT(w.values("t"), IsEmpty());
  EXPECT_EQ(w.get("/subjects").body, "[]");
  EXPECT_EQ(w.get("/topics/new").code(), 40401);
}

TEST(Produce, EncodesWithEachKindOfSchemaInlineAndById) {
  ProxyWorld w;
  struct Case {
    std::string format, schema, payload;
  };
  for (const Case& c : {Case{"avro", std::string(kUserAvro), "\x0e"},
                        Case{"protobuf", "syntax = \"proto3\"; message M { int32 n = 1; }",
                             std::string("\0\x08\x07", 3)},
                        Case{"jsonschema", R"({"type":"object"})", R"({"n":7})"}}) {
    const std::string path = "/topics/" + c.format;
    const Reply first = w.post(path, with_schema(c.schema, R"([{"value":{"n":7}}])"), c.format);
    ASSERT_EQ(first.status, 200) << first.body;
    const std::string id = at(first, "value_schema_id");
    EXPECT_EQ(at(w.get("/subjects/" + c.format + "-value/versions/1"), "id"), id);
    const std::string by_id =
        R"({"value_schema_id":)" + id + R"(,"records":[{"value":{"n":7}},{}]})";
    EXPECT_EQ(w.post(path, by_id, c.format).status, 200);
    EXPECT_EQ(w.post(path, by_id, c.format == "avro" ? "protobuf" : "avro").code(), 42205);
    std::string framed;
    append_schema_id(framed, std::stoi(id));
    EXPECT_THAT(w.values(c.format), ElementsAre(framed + c.payload, framed + c.payload, "(null)"));

    EXPECT_EQ(at(w.get("/api/v1" + path + "/records"), "records/0/value"),
              fmt::format(R"({{"format":"{}","schema_id":{},"data":{{"n":7}}}})", c.format, id));
    const std::string consumer = w.consumer(c.format, "c", R"("format":")" + c.format + "\"");
    w.post(consumer + "/subscription", R"({"topics":[")" + c.format + "\"]}");
    EXPECT_THAT(w.consume(consumer, 3), ElementsAre(R"({"n":7})", R"({"n":7})", "null"));
  }
  EXPECT_EQ(w.post("/topics/avro", with_schema(R"("string")", R"([{"value":"x"}])"), "avro").status,
            409);
  EXPECT_EQ(w.values("avro").size(), 3u);
}

TEST(Produce, ARefusedRecordDoesNotFailAnotherRequestThatSharesTheProducer) {
  ProxyWorld w;
  w.create_topic("t");
  w.configure("t", "cleanup.policy", "compact");  // It refuses records without a key.
  std::vector<Background> requests;
  for (int i = 0; i < 10; ++i)
    requests.emplace_back(w, w.v2("/topics/t",
                                  i % 2 == 0 ? R"({"records":[{"value":0}]})"
                                             : R"({"records":[{"key":1,"value":1}]})",
                                  "json"));
  w.world.run_for(20_s);
  for (int i = 0; i < 10; ++i) {
    const Reply& r = requests[i].state->reply;
    EXPECT_EQ(at(r, "offsets/0/error_code"), i % 2 == 0 ? "50002" : "null") << r.body;
    EXPECT_EQ(at(r, "offsets/0/outcome"), i % 2 == 0 ? "not_written" : "missing");
  }
  EXPECT_EQ(w.values("t"), Texts(5, "1"));
}

TEST(Produce, WritesEachAcknowledgedRecordOnceAndInOrderWhenTheLeaderIsKilled) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    ProxyWorld w({.brokers = 3, .seed = seed});
    w.create_topic("t");
    const sim::NodeId leader = w.broker(w.leader_of("t"));
    for (int i = 0; i < 30; ++i) {
      if (i == 10)
        w.world.after(500_us * static_cast<int64_t>(seed), [&] { w.world.kill(leader); });
      const Reply r =
          w.post("/topics/t",
                 fmt::format(R"({{"records":[{{"value":{}}},{{"value":{}}}]}})", 2 * i, 2 * i + 1),
                 "json");
      ASSERT_EQ(each(r, "offsets", "offset"), numbered("", 2, 2 * i)) << r.body;
    }
    EXPECT_FALSE(w.world.up(leader));
    EXPECT_EQ(w.values("t"), numbered("", 60));
  }
}

TEST(Produce, ReportsARecordWithoutAnAnswerAsUnknown) {
  ProxyWorld w;
  w.create_topic("t");
  const auto post = [&](int value) {
    return w.post("/topics/t", fmt::format(R"({{"records":[{{"value":{}}}]}})", value), "json");
  };
  EXPECT_EQ(at(post(0), "offsets/0/offset"), "0");
  w.world.pause(w.broker(0));
  const Reply unanswered = post(1);
  EXPECT_EQ(at(unanswered, "offsets/0/outcome"), "unknown") << unanswered.body;
  EXPECT_EQ(at(unanswered, "offsets/0/offset"), "null");
  const Reply unsent = post(2);
  EXPECT_TRUE(unsent.code() == 50003 || at(unsent, "offsets/0/outcome") == "not_written")
      << unsent.body;
  w.world.resume(w.broker(0));
  w.world.run_for(10_s);
  EXPECT_EQ(at(post(3), "offsets/0/error"), "null");
  Texts stored = w.values("t");
  std::erase(stored, "1");
  EXPECT_THAT(stored, ElementsAre("0", "3"));
}

TEST(Produce, GoesOnWithoutLossAfterAnIdlePartitionWasForgotten) {
  ProxyWorld w;
  w.create_topic("t");
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    client::Producer producer(kafka, {.idle_max = 5_s});
    for (int i = 0; i < 3; ++i) {
      const client::PlacedRecord record{0, {std::nullopt, std::to_string(i)}};
      EXPECT_EQ(
          producer.send_together(task, "t", {&record, 1}, Instant::never()).value()[0].wait(task),
          Offset(i));
      EXPECT_EQ(producer.partition_count(), 1u);
      (void)kafka.runtime().sleep_for(task, 6_s);
      EXPECT_EQ(producer.partition_count(), 0u);
    }
    producer.close(task);
  });
  EXPECT_EQ(w.values("t"), numbered("", 3));
}

TEST(Produce, ATopicThatTakesNoRecordsFillsOnlyItsShareOfTheBuffer) {
  ProxyWorld w;
  w.create_topic("good");
  w.create_topic("stuck");
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    // The leader of "stuck" is replaced by a broker that cannot be reached.
    ASSERT_TRUE(kafka.refresh(task, {"good", "stuck"}, Instant::never()));
    kafka.learn_broker(BrokerId(9), {kafka.brokers().begin()->second.at.host, 1}, {});
    ASSERT_TRUE(kafka.learn_leader({"stuck", 0}, BrokerId(9), 1000));
    client::Producer producer(kafka, {.buffer_bytes = 8_KiB});
    const client::PlacedRecord record{0, {std::nullopt, std::string(1500, 'x')}};
    const auto send = [&](const std::string& topic, Duration time) {
      return producer.send_together(task, topic, {&record, 1}, kafka.runtime().now() + time);
    };
    EXPECT_TRUE(send("stuck", 60_s));
    EXPECT_FALSE(send("stuck", 1_s));
    EXPECT_EQ(send("good", 5_s).value()[0].wait(task), Offset(0));
    producer.close(task);
  });
}

TEST(ProduceV3, ReportsOnEachRecordInOrderAndGoesOnAfterARefusedOne) {
  ProxyWorld w;
  w.create_topic("t");
  const std::string path = w.v3_path("t");
  const Reply r = w.send("POST", path, R"(
    {"key":{"type":"STRING","data":"k"},"value":{"type":"JSON","data":{"a":1.0}},"partition_id":0,
     "headers":[{"name":"h","value":"AP8="},{"name":"h"}],"timestamp":"2001-09-09T01:46:40.5Z"}
    {"value":{"type":"BINARY","data":"!"}} {"value":{"type":"JSON","data":1},"partition_id":1}
    {"valu":1} {"value":{"type":"JSON","schema_id":1}} {"timestamp":"today"}
    {"value":{"data":1}} {"a"}
    {"value":{"type":"BINARY","data":"YQ=="}} {"value":)");
  ASSERT_EQ(r.status, 200) << r.body;
  const auto reports = reports_in(r.body);
  Texts codes;
  for (const json::Value& report : reports) codes.push_back(at(report, "error_code"));
  ASSERT_THAT(
      codes, ElementsAre("200", "400", "40402", "400", "400", "400", "40401", "400", "200", "400"));
  EXPECT_THAT(
      reports[0].text(),
      HasSubstr(
          R"("topic_name":"t","partition_id":0,"offset":0,"timestamp":"2001-09-09T01:46:40.500Z",)"
          R"("key":{"type":"STRING","size":1},"value":{"type":"JSON","size":9}})"));
  EXPECT_EQ(at(reports[8], "offset"), "1");
  EXPECT_THAT(w.values("t"), ElementsAre(R"({"a":1.0})", "a"));
  const client::ConsumedRecord first = w.records("t").at(0);
  EXPECT_EQ(first.timestamp_ms, 1'000'000'000'500);
  EXPECT_EQ(first.headers,
            (std::vector<client::Header>{{"h", std::string("\0\xff", 2)}, {"h", std::nullopt}}));
  EXPECT_EQ(w.send("POST", "/v3/clusters/other/topics/t/records", "{}").code(), 404);
  const Reply large = w.send(
      "POST", path, R"({"value":{"type":"STRING","data":")" + std::string(4_MiB, 'x') + "\"}}");
  EXPECT_THAT(large.body, HasSubstr(R"("error_code":413)"));
}

TEST(ProduceV3, AnswersEachRecordWhileTheRequestIsStillOpen) {
  ProxyWorld w;
  const std::string path = w.v3_path("made");
  w.run([&](Task& task, Runtime& runtime) {
    const Instant deadline = runtime.now() + 200_s;
    http::Client client(runtime, w.url());
    ASSERT_TRUE(client.begin(
        task, {.method = "POST", .path = path, .headers = {{"Content-Type", "application/json"}}},
        deadline, true));
    ASSERT_EQ(client.receive(task, deadline).value().status, 200);
    for (int i = 0; i < 3; ++i) {
      ASSERT_TRUE(client.write(task, R"({"value":{"type":"JS)", deadline));
      (void)runtime.sleep_for(task, 40_s);  // The stream outlasts the time of a request.
      ASSERT_TRUE(client.write(task, fmt::format(R"(ON","data":{}}}}})", i), deadline));
      EXPECT_THAT(client.read(task, deadline).value(),
                  HasSubstr(fmt::format(R"("offset":{},)", i)));
    }
    ASSERT_TRUE(client.write(task, "", deadline));
    EXPECT_EQ(client.read(task, deadline).value(), "");
  });
  EXPECT_EQ(w.values("made"), numbered("", 3));
}

TEST(ProduceV3, FindsSchemasByTextIdVersionAndStrategy) {
  ProxyWorld w;
  const std::string path = w.v3_path("t");
  const auto outcome = [&](const std::string& members) {
    const json::Value report =
        reports_in(w.send("POST", path, R"({"value":{"data":{"n":1})" + members + "}}").body).at(0);
    if (at(report, "error_code") != "200") return at(report, "error_code");
    return at(report, "value/type") + " " + at(report, "value/subject") + " " +
           at(report, "value/schema_id") + " " + at(report, "value/schema_version");
  };
  const std::string text = R"(,"type":"AVRO","schema":)" + json::Value(kUserAvro).text();
  EXPECT_EQ(outcome(text + R"(,"subject_name_strategy":"RECORD_NAME")"), "AVRO User 1 1");
  EXPECT_EQ(outcome(R"(,"schema_id":1)"), "AVRO User 1 1");
  EXPECT_EQ(outcome(R"(,"schema_id":1,"subject_name_strategy":"TOPIC_RECORD_NAME")"), "40403");
  EXPECT_EQ(outcome(text + R"(,"subject_name_strategy":"TOPIC_RECORD_NAME")"), "AVRO t-User 1 1");
  EXPECT_EQ(outcome(text), "AVRO t-value 1 1");
  EXPECT_EQ(outcome(""), "AVRO t-value 1 1");
  EXPECT_EQ(outcome(R"(,"schema_version":1,"subject":"User")"), "AVRO User 1 1");
  EXPECT_EQ(outcome(R"(,"schema_version":2)"), "40402");
  EXPECT_EQ(outcome(R"(,"subject_name_strategy":"RECORD_NAME")"), "400");
  EXPECT_EQ(outcome(R"(,"type":"PROTOBUF","schema_id":1)"), "400");
  EXPECT_EQ(w.values("t"), Texts(6, std::string("\0\0\0\0\1\2", 6)));
}

TEST(ProduceV3, OtherFibersRunBetweenSchemasThatAreParsed) {
  ProxyWorld w;
  w.run([&](Task& task, Runtime& runtime) {
    int turns = 0;
    Scope scope;
    runtime.spawn(scope, "other", [&](Task& other) {
      for (; !other.cancelled(); ++turns) (void)runtime.sleep_for(other, 1_ms);
    });
    registry::Registry schemas(runtime, nullptr, "_schemas");
    registry::Access access;
    access.deadline = Instant::never();
    for (const std::string& text : numbered("invalid", 20))
      EXPECT_FALSE(gateway::Encoder::with_inline_schema(task, schemas, access,
                                                        gateway::Format::kAvro, text));
    EXPECT_GT(turns, 0);
    scope.cancel();
    scope.join(task);
  });
}

TEST(Lists, ShowTopicsPartitionsOffsetsAndBrokers) {
  ProxyWorld w;
  w.create_topic("t", 2);
  w.write("t", 1, numbered("", 5));
  w.delete_records("t", 1, 2);
  w.configure("t", "retention.ms", "123456789");
  EXPECT_EQ(w.get("/topics").body, R"(["t"])");
  const std::string id = at(w.get("/brokers"), "brokers/0");
  const std::string second = fmt::format(
      R"({{"partition":1,"leader":{0},"replicas":[{{"broker":{0},"leader":true,"in_sync":true}}]}})",
      id);
  EXPECT_EQ(w.get("/topics/t/partitions/1").body, second);
  EXPECT_EQ(at(w.get("/topics/t/partitions"), "1"), second);
  EXPECT_EQ(at(w.get("/topics/t"), "configs/retention.ms"), "123456789");
  EXPECT_EQ(w.get("/topics/t/partitions/1/offsets").body,
            R"({"beginning_offset":2,"end_offset":5})");
  EXPECT_EQ(w.get("/topics/t/partitions/2").code(), 40402);
  EXPECT_EQ(w.get("/topics/none/partitions").code(), 40401);
  w.delete_topic("t");
  EXPECT_EQ(w.get("/topics/t/partitions").code(), 40401);
  EXPECT_EQ(w.get("/topics").body, "[]");
}

}  // namespace
}  // namespace taffrail::test
