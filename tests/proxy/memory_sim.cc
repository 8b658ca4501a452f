// Goal: every way to read through the gateway stays within its caller's share of the memory, and
// skips no record for lack of it. Method: a gateway whose budget leaves each user 6 MiB.
#include "gateway/gateway.h"
#include "proxy/support/proxy_world.h"

namespace taffrail::test {
namespace {

constexpr const char* kMemorySetting = "gateway.memory_bytes";

struct SmallGateway : ProxyWorld {
  explicit SmallGateway(bool logins = false)
      : ProxyWorld({.logins = logins, .adjust_gateway = [](gateway::GatewayOptions& options) {
                      options.memory_bytes = 16_MiB;
                    }}) {
    create_topic("t");
  }
  void write_large(size_t size, char byte = 'v') {
    write_records("t", 0, {{std::nullopt, std::string(size, byte)}}, /*compressed=*/true);
  }
  Reply page(const std::string& query, const std::string& login = {}) {
    return get("/api/v1/topics/t/records?" + query, login);
  }
  Reply sql(const std::string& query) {
    return send("POST", "/api/v1/sql", R"({"query":")" + query + "\"}");
  }
};

TEST(GatewayMemory, ReportsARecordBeyondTheShare) {
  SmallGateway w;
  w.write_large(7_MiB);
  EXPECT_THAT(w.page("preview=9").body, HasSubstr(kMemorySetting));
  EXPECT_THAT(w.sql("select max(timestamp) from t").body, HasSubstr(kMemorySetting));
}

TEST(GatewayMemory, CountsQueriesAndParsedBodies) {
  SmallGateway w;
  EXPECT_THAT(w.sql("with recursive n(i) as (select 1 union all select i + 1 from n limit 100) "
                    "select count(distinct randomblob(100000)) from n")
                  .body,
              HasSubstr(kMemorySetting));
  w.write_records("t", 0, {{"k", "v", {{std::string(1_MiB, '\1'), "v"}}}}, /*compressed=*/true);
  EXPECT_THAT(w.sql("select typeof(headers) from t").body, HasSubstr(kMemorySetting));
  std::string zeros = "[0";
  for (int i = 0; i < 100'000; ++i) zeros += ",0";
  EXPECT_THAT(w.post("/topics/t", R"({"records":[{"value":)" + zeros + "]}]}", "json").body,
              HasSubstr(kMemorySetting));
  EXPECT_THAT(
      w.send("POST", w.v3_path("t"), R"({"value":{"type":"JSON","data":)" + zeros + "]}}").body,
      HasSubstr(kMemorySetting));
}

TEST(GatewayMemory, RefusesAWriteWhosePartsFitOnlyOneByOne) {
  SmallGateway w;
  const auto text = [](size_t size) { return '"' + std::string(size, 'v') + '"'; };
  EXPECT_EQ(w.post("/topics/t", R"({"records":[{"value":)" + text(2_MiB) + "}]}", "json").code(),
            413);
  for (const size_t size : {2_MiB, 4_MiB}) {
    const std::string record = R"({"value":{"type":"JSON","data":)" + text(size) + "}}";
    EXPECT_EQ(at(w.send("POST", w.v3_path("t"), record), "error_code"), "413");
  }
}

TEST(GatewayMemory, CommitsNoRecordThatWasPutBack) {
  SmallGateway w;
  w.create_topic("wide", 6);
  for (int32_t p = 0; p < 6; ++p)
    w.write_records("wide", p, {{std::nullopt, std::string(900_KiB, 'v')}}, /*compressed=*/true);
  Texts partitions;
  for (int i = 0; i < 7; ++i) {
    const std::string path = w.consumer("g", "c", R"("format":"binary")");
    w.post(path + "/subscription", R"({"topics":["wide"]})");
    std::ranges::copy(each(w.get(path + "/records?timeout=20000"), "", "partition"),
                      std::back_inserter(partitions));
    EXPECT_EQ(w.post(path + "/offsets", "{}").status, 200);
    EXPECT_EQ(w.send("DELETE", path).status, 204);
  }
  EXPECT_THAT(partitions, testing::UnorderedElementsAre("0", "1", "2", "3", "4", "5"));
}

TEST(GatewayMemory, DropsAResponseBeyondTheShare) {
  SmallGateway w;
  w.configure("t", "max.message.bytes", "20000000");
  w.configure("t", "compression.type", "uncompressed");
  w.write_records("t", 0,
                  std::vector<client::Record>(70, {std::nullopt, std::string(100'000, 'v')}), true);
  w.write("t", 0, {"last"});
  EXPECT_THAT(w.page("preview=9&limit=1").body, HasSubstr(kMemorySetting));
  EXPECT_EQ(at(w.page("partition=0&from=70"), "records/0/value/data"), "last");
}

TEST(GatewayMemory, APageEndsBeforeARecordWhoseTextDoesNotFit) {
  SmallGateway w;
  w.write("t", 0, {"first"});
  w.write_large(1_MiB, '\1');
  w.write("t", 0, {"last"});
  for (const std::string query : {"format=text", "format=text&order=newest"}) {
    const Reply first = w.page(query);
    EXPECT_EQ(each(first, "records", "offset").size(), 1u) << query;
    EXPECT_EQ(at(first, "more"), "true");
    const std::string next = query + "&from=" + at(first, "cursor");
    EXPECT_EQ(w.page(next).status, 413);
    EXPECT_EQ(at(w.page(next + "&preview=9"), "records/0/offset"), "1");
  }
}

TEST(GatewayMemory, AnIdleConsumerHoldsOnlyItsOwnersShare) {
  SmallGateway w(/*logins=*/true);
  w.set_user("ann", "pw");
  w.grant("ann", security::Operation::kRead, "t");
  w.write_large(1800_KiB);  // It is held three times while it is read: a window and two copies.
  const std::string idle = w.consumer("g", "c", {}, w.basic());
  w.post(idle + "/subscription", R"({"topics":["t"]})", {}, w.basic());
  EXPECT_THAT(w.get(idle + "/records?timeout=20000", w.basic()).body, HasSubstr("not JSON"));
  EXPECT_THAT(w.page("preview=9", w.basic()).body, HasSubstr(kMemorySetting));
  EXPECT_EQ(at(w.page("preview=9", w.basic("ann", "pw")), "records/0/offset"), "0");
  EXPECT_EQ(w.send("DELETE", idle, {}, w.basic()).status, 204);
  EXPECT_EQ(at(w.page("preview=9", w.basic()), "records/0/offset"), "0");
}

TEST(GatewayMemory, AConsumerDoesNotWaitForItsOwnBuffer) {
  SmallGateway w;
  w.create_topic("wide", 6);
  for (int32_t p = 0; p < 6; ++p)
    w.write_records("wide", p, {{std::nullopt, std::string(900_KiB, 'v')}}, /*compressed=*/true);
  w.write("wide", 0, {"last"});
  const std::string path = w.consumer("g", "c", R"("format":"binary")");
  w.post(path + "/subscription", R"({"topics":["wide"]})");
  Texts partitions;
  for (int i = 0; i < 10; ++i)
    if (const Reply read = w.get(path + "/records?timeout=20000"); read.status == 200)
      std::ranges::copy(each(read, "", "partition"), std::back_inserter(partitions));
  EXPECT_THAT(partitions, testing::UnorderedElementsAre("0", "0", "1", "2", "3", "4", "5"));
}

TEST(GatewayMemory, UnreadPagesDelayNoOtherRequest) {
  ProxyWorld w;
  w.create_topic("t");
  w.write_records("t", 0, {{std::nullopt, std::string(12_MiB, '\1')}}, /*compressed=*/true);
  w.run([&](Task& task, Runtime& runtime) {
    const auto ask = [&](const std::string& target) {
      auto link = runtime.net().connect(task, w.url().at, Instant::never()).value();
      const Slice request("GET " + target + " HTTP/1.1\r\nHost: gateway\r\n\r\n");
      link->write(task, {&request, 1}, Instant::never()).value();
      uint8_t first = 0;
      EXPECT_TRUE(link->read(task, {&first, 1}));
      return link;
    };
    const auto one = ask("/api/v1/topics/t/records?format=text");
    const auto two = ask("/api/v1/topics/t/records?format=text");
    runtime.sleep_for(task, 100_ms).value();
    const Instant began = runtime.now();
    ask("/topics");
    EXPECT_LT(runtime.now() - began, 500_ms);
  });
}

}  // namespace
}  // namespace taffrail::test
