// Goal: the console's routes for the cluster, its brokers and its topics report true figures, and
// delete only what was named. Method: HTTP requests to a gateway of simulated brokers.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "admin/deletion.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/producer/producer.h"
#include "client/security.h"
#include "gateway/gateway.h"
#include "gateway/support/gateway_world.h"
#include "protocol/messages/describe_quorum.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test::cluster_pages {
namespace {

using security::Operation;
using testing::HasSubstr;
using testing::Not;

/// The JSON text at a path such as "items/0/name". A "*" collects the rest from each element.
std::string at(const json::Value& value, std::string_view path) {
  if (path.empty()) return value.string() ? *value.string() : value.text();
  const std::string step(path.substr(0, path.find('/')));
  path.remove_prefix(std::min(step.size() + 1, path.size()));
  if (const json::Array* items = value.array()) {
    if (step != "*")
      return std::stoul(step) < items->size() ? at((*items)[std::stoul(step)], path) : "absent";
    std::string all;
    for (const json::Value& item : *items) all += (all.empty() ? "" : " ") + at(item, path);
    return all;
  }
  const json::Value* member = value.find(step);
  return member == nullptr ? "absent" : at(*member, path);
}

class RequestCounter final : public client::WireObserver {
 public:
  explicit RequestCounter(std::shared_ptr<int> count) : count_(std::move(count)) {}
  void on_request(const std::vector<Slice>&) override { ++*count_; }
  void on_response(const Slice&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }

 private:
  std::shared_ptr<int> count_;
};

struct Pages : GatewayWorld {
  using GatewayWorld::GatewayWorld;
  std::string login;

  json::Value read(const std::string& path) {
    const Reply reply = get("/api/v1/" + path, login);
    EXPECT_EQ(reply.status, 200) << path << ": " << reply.body;
    return reply.json();
  }
  std::string read(const std::string& path, std::string_view member) {
    return at(read(path), member);
  }
  Reply change(const char* method, const std::string& path, std::string body = {}) {
    return send(method, "/api/v1/" + path, std::move(body), login);
  }
  Reply trim(const std::string& topic, const std::string& id, std::string_view cuts) {
    return change("POST", "topics/" + topic + "/trim",
                  fmt::format(R"({{"topic_id": "{}", "partitions": [{}]}})", id, cuts));
  }
  /// The records' timestamps lie `age` in the past.
  static void write(Task& task, client::Cluster& kafka, const std::string& topic, int32_t partition,
                    int count, Duration age = {}) {
    client::Producer producer(kafka, {});
    const client::Record record{"key", "value", {}, kafka.runtime().wall_now().ms - age.ms()};
    for (int i = 0; i < count; ++i) EXPECT_TRUE(producer.send(task, topic, partition, record));
    EXPECT_TRUE(producer.flush(task));
    producer.close(task);
  }
  void write(const std::string& topic, int32_t partition, int count, Duration age = {}) {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      write(task, kafka, topic, partition, count, age);
    });
  }
};

TEST(ClusterPages, TheTopicOfTheSchemasIsListedAsInternal) {
  Pages w;
  w.create_topic("_schemas", 1);
  w.create_topic("orders", 1);
  EXPECT_EQ(w.read("topics", "items/*/name"), "orders");
  EXPECT_EQ(w.read("cluster", "topics"), "1");
  const json::Value all = w.read("topics?internal=true&search=_schemas");
  EXPECT_EQ(at(all, "items/*/internal") + " " + at(all, "items/*/holds_schemas"), "true true");
  EXPECT_EQ(w.read("brokers/1/partitions", "items/0/topic"), "orders");
  EXPECT_EQ(w.read("brokers/1/partitions?sort=-topic", "items/0/topic"), "orders");
}

TEST(ClusterPages, ATopicReportsItsCleanupPolicy) {
  Pages w;
  w.create_topic("t", 1);
  EXPECT_EQ(w.read("topics/t", "cleanup_policy"), "delete");
  w.change("PATCH", "topics/t/configs", R"({"configs": {"cleanup.policy": "compact"}})");
  EXPECT_EQ(w.read("topics/t", "cleanup_policy"), "compact");
}

TEST(ClusterPages, TopicsAreListedWithTheirFigures) {
  Pages w({.brokers = 3});
  w.create_topic("orders", 3);
  w.create_topic("audit", 1);
  w.write("orders", 1, 5);
  w.write("orders", 2, 2);
  w.write("audit", 0, 3);
  const json::Value list = w.read("topics?search=D&sort=-records");
  EXPECT_EQ(at(list, "items/*/name"), "orders audit");
  EXPECT_EQ(at(list, "items/*/records"), "7 3");
  EXPECT_EQ(at(list, "items/*/health"), "healthy healthy");
  EXPECT_EQ(at(list, "items/0/replication_factor"), "3");
  EXPECT_EQ(at(list, "missing"), "[]");
  const json::Value second = w.read("topics?search=d&offset=1&limit=1");
  EXPECT_EQ(at(second, "items/*/records") + " of " + at(second, "total"), "7 of 2");
  EXPECT_EQ(w.read("topics?offset=9223372036854775807", "items"), "[]");

  const json::Value partitions = w.read("topics/orders/partitions?sort=-size_bytes");
  EXPECT_EQ(at(partitions, "items/*/partition"), "1 2 0");
  EXPECT_EQ(at(partitions, "items/*/end_offset"), "5 2 0");
  EXPECT_EQ(w.read("topics/orders/partitions?offset=2", "items/*/records"), "2");
  EXPECT_EQ(w.read("cluster", "records"), "10");
  EXPECT_EQ(w.read("cluster/health", "healthy"), "true");
  for (const char* query : {"sort=age", "limit=1001", "limit=-1", "offset=-1"})
    EXPECT_EQ(w.get(std::string("/api/v1/topics?") + query).code(), 400) << query;
  for (const char* path : {"topics/none", "topics/%3Cb%3E", "brokers/9", "brokers/x/configs",
                           "topics/orders/partitions/3/raft"})
    EXPECT_EQ(w.get(std::string("/api/v1/") + path).status, 404) << path;
}

TEST(ClusterPages, AChangeIsVisibleToTheNextRequest) {
  Pages w({.brokers = 3});
  for (int i = 0; i < 5; ++i) {
    const Reply created = w.change(
        "POST", "topics", R"({"name": "t", "partitions": 2, "configs": {"retention.ms": "5000"}})");
    ASSERT_EQ(created.status, 200) << created.body;
    const std::string id = at(created.json(), "id");
    EXPECT_EQ(w.read("topics/t", "id"), id);
    EXPECT_EQ(w.change("POST", "topics/t/partitions", R"({"total": 4})").status, 200);
    EXPECT_EQ(w.read("topics/t", "partitions"), "4");
    const json::Value set = w.read("topics/t/configs?sort=source");
    EXPECT_EQ(at(set, "items/0/value") + " " + at(set, "items/0/source"), "5000 topic");
    EXPECT_THAT(at(set, "items/0/help"), HasSubstr(" "));
    EXPECT_EQ(w.change("PATCH", "topics/t/configs", R"({"configs": {"retention.ms": null}})").body,
              created.body);
    EXPECT_EQ(w.read("topics/t/configs?search=retention.ms", "items/2/value"),
              at(set, "items/0/inherited_value"));
    EXPECT_EQ(w.change("DELETE", "topics/t?topic_id=" + id).status, 200);
    EXPECT_EQ(w.get("/api/v1/topics/t").code(), 40401);
  }
}

TEST(ClusterPages, AWrongChangeIsRefusedWithItsReason) {
  Pages w;
  w.create_topic("t", 2);
  const auto refusal = [&](const char* method, const char* path, const char* body) {
    const Reply reply = w.change(method, path, body);
    return fmt::format("{} {}", reply.code(), at(reply.json(), "message"));
  };
  EXPECT_THAT(refusal("POST", "topics", R"({"name": "t"})"), HasSubstr("409 "));
  EXPECT_THAT(refusal("POST", "topics", R"({"name": "a b"})"), HasSubstr("not a topic name"));
  EXPECT_THAT(refusal("POST", "topics", R"({"name": "u", "partitions": 4294967297})"),
              HasSubstr("400 "));
  EXPECT_THAT(refusal("POST", "topics", R"({"name": "u", "replication_factor": 2})"),
              HasSubstr("422 INVALID_REPLICATION_FACTOR"));
  EXPECT_THAT(refusal("POST", "topics", R"({"name": "u", "configs": {"retention.ms": null}})"),
              HasSubstr("must be a string"));
  EXPECT_THAT(refusal("POST", "topics/t/partitions", R"({"total": 1})"), HasSubstr("422 "));
  EXPECT_THAT(refusal("PATCH", "topics/t/configs", R"({"configs": {"retention.m": null}})"),
              HasSubstr("did you mean \"retention.ms\""));
  EXPECT_THAT(refusal("PATCH", "topics/t/configs", R"({"configs": {"retention.ms": "x"}})"),
              HasSubstr("422 INVALID_CONFIG"));
  EXPECT_THAT(refusal("DELETE", "topics/t", ""), HasSubstr("\"topic_id\" is required"));
}

TEST(ClusterPages, ATrimIsCheckedWholeBeforeAnythingIsDeleted) {
  Pages w({.brokers = 3});
  w.create_topic("t", 2);
  w.write("t", 0, 5);
  w.write("t", 1, 5);
  const std::string id = w.read("topics/t", "id");
  const std::string first = R"({"partition": 0, "before": 2}, )";
  EXPECT_EQ(w.trim("t", id, first + R"({"partition": 1, "before": 6})").code(), 422);
  EXPECT_EQ(w.trim("t", id, first + R"({"partition": 1, "before": -1})").code(), 400);
  EXPECT_EQ(w.trim("t", id, first + R"({"partition": 2, "before": 1})").code(), 40402);
  EXPECT_EQ(w.trim("t", id, first + R"({"partition": 0, "before": 1})").code(), 400);
  EXPECT_EQ(w.read("topics/t", "records"), "10");
  const Reply done = w.trim("t", id, first + R"({"partition": 1, "before": 5})");
  EXPECT_EQ(at(done.json(), "partitions/*/outcome"), "deleted deleted") << done.body;
  EXPECT_EQ(w.read("topics/t/partitions", "items/*/begin_offset"), "2 5");
  w.change("PATCH", "topics/t/configs", R"({"configs": {"cleanup.policy": "compact"}})");
  w.world.run_for(1_s);
  EXPECT_THAT(w.trim("t", id, R"({"partition": 0, "before": 3})").body, HasSubstr("compacted"));
}

TEST(ClusterPages, NothingIsDeletedFromATopicThatHasTakenOverTheName) {
  Pages w;
  w.create_topic("t");
  const std::string old_id = w.read("topics/t", "id");
  client::TopicView old;
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    admin::Inquiry inquiry(kafka);
    old = admin::survey_topic(task, inquiry, "t").value();
  });
  ASSERT_EQ(w.change("DELETE", "topics/t?topic_id=" + old_id).status, 200);
  w.create_topic("t");
  w.write("t", 0, 3);
  EXPECT_EQ(w.change("DELETE", "topics/t?topic_id=" + old_id).code(), 409);
  EXPECT_EQ(w.trim("t", old_id, R"({"partition": 0, "before": 1})").code(), 409);
  const std::string shorter =
      R"({"configs": {"retention.ms": "1"}, "topic_id": ")" + old_id + "\"}";
  EXPECT_EQ(w.change("PATCH", "topics/t/configs", shorter).code(), 409);
  // The brokers check the id too, because the topic may change after the gateway's check.
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    admin::Inquiry inquiry(kafka);
    ASSERT_TRUE(admin::survey_brokers(task, inquiry));
    EXPECT_EQ(admin::delete_records(task, inquiry, old, {{0, 2}}).at(0).outcome,
              admin::Trimmed::kNotDeleted);
    EXPECT_FALSE(admin::delete_topic_by_id(task, kafka, old.id, kafka.runtime().now() + 20_s));
  });
  EXPECT_EQ(w.read("topics/t", "records"), "3");
}

TEST(ClusterPages, TheHistoryCountsStoredRecordsByTheirTimestamps) {
  Pages w;
  w.create_topic("t", 2);
  w.write("t", 0, 9, 7200_s);
  w.write("t", 0, 4, 3570_s);
  w.write("t", 1, 2, 3570_s);
  w.write("t", 0, 3, 10_s);
  w.write("t", 1, 1, 0_s - 1800_s);
  w.write("t", 1, 5);
  const json::Value history = w.read("cluster/throughput/history");
  std::string expected = "6";
  for (int i = 0; i < 58; ++i) expected += " 0";
  EXPECT_EQ(at(history, "records/*"), expected + " 3");
  EXPECT_EQ(at(history, "step_ms"), "60000");
  EXPECT_EQ(at(history, "records_ahead"), "6");
  w.trim("t", w.read("topics/t", "id"), R"({"partition": 0, "before": 12})");
  EXPECT_EQ(w.read("cluster/throughput/history", "records/0"), "3");
  EXPECT_EQ(w.get("/api/v1/cluster/throughput/history?minutes=0").code(), 400);
}

TEST(ClusterPages, ASampleIgnoresTimestampsTrimsAndReplacedTopics) {
  Pages w;
  w.create_topic("busy");
  w.create_topic("replaced");
  w.write("busy", 0, 50);
  w.write("replaced", 0, 5);
  w.world.spawn(w.cluster().client(0), "writer", [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(runtime.sleep_for(task, 1_s));
    client::Cluster kafka(runtime, w.admin());
    const Instant deadline = runtime.now() + 20_s;
    Pages::write(task, kafka, "busy", 0, 7, 7200_s);
    EXPECT_TRUE(client::ClusterAdmin(kafka).trim(task, {"busy", 0}, Offset(55), deadline));
    EXPECT_TRUE(client::Admin(kafka).delete_topic(task, "replaced", deadline));
    EXPECT_TRUE(client::Admin(kafka).create_topic(task, {"replaced"}, deadline));
    Pages::write(task, kafka, "replaced", 0, 20);
    kafka.close(task);
  });
  const json::Value sample = w.read("cluster/throughput?seconds=10");
  EXPECT_EQ(at(sample, "records"), "7");
  EXPECT_EQ(at(sample, "busiest_topics/*/name"), "busy");
  EXPECT_EQ(w.read("topics/replaced", "records"), "20");
}

TEST(ClusterPages, TheRaftStateShowsALaggingReplicaAndAGroupWithoutLeader) {
  Pages w({.brokers = 3, .adjust_cluster = [](sim::ClusterOptions& o, auto&) { o.shards = {2}; }});
  w.create_topic("t", 4);
  w.write("t", 0, 3);
  w.world.run_for(2_s);
  for (const char* path : {"topics/t/partitions/0/raft", "topics/t/partitions/1/raft",
                           "topics/t/partitions/2/raft", "cluster/raft"}) {
    const json::Value state = w.read(path);
    EXPECT_EQ(at(state, "replicas/*/membership"), "voter voter voter") << path;
    EXPECT_EQ(at(state, "replicas/*/lag_entries"), "0 0 0") << path;
    const int leader = std::stoi(at(state, "leader"));
    EXPECT_EQ(at(state, fmt::format("replicas/{}/role", leader - 1)), "leader");
    EXPECT_EQ(at(state, "replicas/0/last_index"), at(state, "commit_index"));
  }
  const std::string path = "topics/t/partitions/0/raft";
  const uint32_t leader = static_cast<uint32_t>(std::stoi(w.read(path, "leader"))) - 1;
  const uint32_t follower = (leader + 1) % 3;
  w.world.kill(w.broker(follower));
  w.world.run_for(15_s);
  w.write("t", 0, 1);
  const json::Value lagging = w.read(path);
  EXPECT_EQ(at(lagging, "high_watermark"), "4");
  EXPECT_EQ(at(lagging, fmt::format("replicas/{}/role", follower)), "null");
  EXPECT_GE(std::stoi(at(lagging, fmt::format("replicas/{}/lag_entries", follower))), 1);
  EXPECT_GE(std::stoi(at(lagging, fmt::format("replicas/{}/silent_ms", follower))), 15'000);

  w.world.kill(w.broker(leader));
  w.world.run_for(15_s);
  const json::Value leaderless = w.read(path);
  EXPECT_EQ(at(leaderless, "leader"), "null");
  EXPECT_THAT(at(leaderless, "replicas/*/role"), HasSubstr("candidate"));
  EXPECT_EQ(at(leaderless, "replicas/*/lag_entries"), "null null null");
  EXPECT_EQ(w.read("topics/t", "records"), "null");
  EXPECT_EQ(w.read("cluster/health", "healthy"), "false");
}

TEST(ClusterPages, ABrokerReportsItsOwnReplicaOfExactlyOnePartition) {
  Pages w;
  w.create_topic("t");
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    const Instant deadline = kafka.runtime().now() + 20_s;
    const auto ask = [&](std::vector<protocol::DescribeQuorumRequest::Topic> topics) {
      const protocol::DescribeQuorumRequest request{std::move(topics), true};
      return kafka.connect_any(task, deadline).value()->call(task, request, deadline)->error_code;
    };
    using enum protocol::ErrorCode;
    EXPECT_EQ(ask({{"t", {{0}}}}), kNone);
    EXPECT_EQ(ask({}), kInvalidRequest);
    EXPECT_EQ(ask({{"t", {}}}), kInvalidRequest);
    EXPECT_EQ(ask({{"t", {{0}}}, {"t", {{0}}}}), kInvalidRequest);
    EXPECT_EQ(ask({{"t", {{-1}}}}), kUnknownTopicOrPartition);
    EXPECT_EQ(ask({{kMetadataTopic, {{1}}}}), kUnknownTopicOrPartition);
  });
}

/// Each route that only reads, with the number of requests that it sends to three brokers.
constexpr std::pair<const char*, int> kReads[] = {
    {"cluster", 11},
    {"cluster/health", 23},
    {"cluster/throughput?seconds=1", 8},
    {"cluster/throughput/history", 7},
    {"cluster/raft", 4},
    {"brokers", 11},
    {"brokers/1", 5},
    {"brokers/1/configs", 2},
    {"brokers/1/partitions", 3},
    {"topics", 10},
    {"topics?sort=-size_bytes", 10},
    {"topics/t", 11},
    {"topics/t/partitions", 10},
    {"topics/t/partitions/0/raft", 5},
    {"topics/t/configs", 2},
};

TEST(ClusterPages, TheRequestsToBrokersDoNotGrowWithTheCluster) {
  for (const int size : {1, 10}) {
    const auto count = std::make_shared<int>(0);
    Pages w({.brokers = 3, .adjust_gateway = [count](gateway::GatewayOptions& options) {
               client::ClusterOptions counted = options.callers();
               counted.connection.observe = [count](const Endpoint&, const std::string&) {
                 return std::make_unique<RequestCounter>(count);
               };
               options.callers = [counted] { return counted; };
             }});
    w.create_topic("t", 6 * size);
    for (int i = 0; i < size; ++i) w.create_topic(fmt::format("u{}", i), 3);
    w.read("cluster");
    const auto cost = [&](const std::function<void()>& request) {
      *count = 0;
      request();
      return *count;
    };
    for (const auto& [path, requests] : kReads)
      EXPECT_EQ(cost([&] { w.read(path); }), requests) << path << " at size " << size;

    const std::string id = w.read("topics/t", "id");
    std::string cuts;
    for (int i = 0; i < 6 * size; ++i) {
      w.write("t", i, 1, 1800_s);
      cuts += fmt::format(R"({}{{"partition": {}, "before": 1}})", i == 0 ? "" : ",", i);
    }
    // A search is needed only in a step in which records were written.
    EXPECT_LE(cost([&] { w.read("cluster/throughput/history"); }), 16);
    const auto changes = [&](const char* method, const std::string& path, const char* body) {
      return cost([&] { EXPECT_EQ(w.change(method, path, body).status, 200) << path; });
    };
    EXPECT_EQ(cost([&] { EXPECT_EQ(w.trim("t", id, cuts).status, 200); }), 8);
    EXPECT_EQ(changes("POST", "topics", R"({"name": "new"})"), 2);
    EXPECT_EQ(changes("POST", "topics/t/partitions", R"({"total": 61})"), 3);
    EXPECT_EQ(changes("PATCH", "topics/t/configs", R"({"configs": {"retention.ms": "-1"}})"), 3);
    EXPECT_EQ(changes("DELETE", "topics/t?topic_id=" + id, ""), 3);
  }
}

TEST(ClusterPages, EveryRouteRespondsSoonAfterABrokerHasFallenSilent) {
  Pages w({.brokers = 3});
  w.create_topic("t", 3);
  for (const auto& [path, requests] : kReads)
    for (const uint32_t silent : {1u, 2u}) {
      w.read("cluster");
      w.world.pause(w.broker(silent));
      const Instant begin = w.world.now();
      w.read(path);
      EXPECT_LT((w.world.now() - begin).ms(), 7000) << path;
      w.world.resume(w.broker(silent));
      ASSERT_EQ(w.cluster().await_settled(60_s), std::nullopt);
    }
}

/// Sends all `requests` at the same time, and returns their statuses.
std::vector<int> send_at_once(Pages& w, const std::vector<http::Request>& requests) {
  std::vector<int> statuses(requests.size());
  w.run([&](Task& task, Runtime& runtime) {
    Scope senders;
    for (size_t i = 0; i < requests.size(); ++i)
      runtime.spawn(senders, "sender", [&, i](Task& inner) {
        http::Client client(runtime, w.url(), {});
        const auto response = client.send(inner, requests[i], runtime.now() + 60_s);
        statuses[i] = response ? response->status : 0;
      });
    senders.join(task);
  });
  return statuses;
}

http::Request write_over_http(std::string record) {
  return {.method = "POST",
          .path = "/topics/t",
          .headers = {{"Content-Type", "application/vnd.kafka.json.v2+json"}},
          .body = R"({"records": [)" + record + "]}"};
}

TEST(ClusterPages, AThrottledWriteDoesNotMakeItsBrokerSeemSilent) {
  Pages w;
  w.create_topic("t");
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    const client::ConfigAdmin::QuotaChange quota{{{"client-id"}}, {{"producer_byte_rate", 1000}}};
    EXPECT_TRUE(client::ConfigAdmin(kafka).alter_quotas(task, quota, kafka.runtime().now() + 10_s));
  });
  w.world.run_for(2_s);
  EXPECT_EQ(w.send(write_over_http(R"({"value": ")" + std::string(30'000, 'v') + R"("})")).status,
            200);
  const Instant begin = w.world.now();
  EXPECT_EQ(w.read("cluster", "records"), "1");
  EXPECT_LT((w.world.now() - begin).ms(), 1000);
}

TEST(ClusterPages, AWriteUsesThePartitionsThatTheConsoleHasSeen) {
  Pages w;
  w.create_topic("t");
  EXPECT_EQ(w.send(write_over_http(R"({"value": 0})")).status, 200);
  EXPECT_EQ(w.change("POST", "topics/t/partitions", R"({"total": 2})").status, 200);
  EXPECT_EQ(w.read("topics/t", "partitions"), "2");
  for (int key = 0; key < 10; ++key)
    EXPECT_EQ(w.send(write_over_http(fmt::format(R"({{"key": {}, "value": 0}})", key))).status,
              200);
  EXPECT_NE(w.read("topics/t/partitions", "items/1/records"), "0");
}

TEST(ClusterPages, ACallerRunsOnlySomeRequestsAtATime) {
  Pages w;
  const auto samples = [&](const char* query) {
    const http::Request sample{
        .method = "GET", .path = "/api/v1/cluster/throughput", .query = query};
    return send_at_once(w, std::vector(40, sample));
  };
  EXPECT_EQ(std::ranges::count(samples("seconds=1"), 200), 40) << "the others wait for a turn";
  const std::vector<int> slow = samples("seconds=7");
  EXPECT_EQ(std::ranges::count(slow, 200), 32);
  EXPECT_EQ(std::ranges::count(slow, 429), 8);
}

TEST(ClusterPages, FiguresOfABrokerThatIsDownAreUnknownAndExplained) {
  Pages w({.brokers = 3});
  w.create_topic("t", 3);
  ASSERT_EQ(
      w.change("POST", "topics", R"({"name": "single", "partitions": 3, "replication_factor": 1})")
          .status,
      200);
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::ClusterAdmin(kafka).alter_configs(
        task, BrokerId(1), {{"taffrail.retire", "leaders"}}, kafka.runtime().now() + 20_s));
  });
  w.world.run_for(20_s);
  EXPECT_EQ(w.read("brokers", "items/*/state"), "drained up up");
  // Only the gateway loses the broker.
  w.world.block(w.machine(0), w.broker(2));
  EXPECT_EQ(w.read("brokers/3", "state"), "unreachable");
  w.world.kill(w.broker(2));
  w.world.run_for(20_s);
  const json::Value brokers = w.read("brokers?sort=-id");
  EXPECT_EQ(at(brokers, "items/0/state") + " " + at(brokers, "items/0/disks"), "down null");
  EXPECT_EQ(at(brokers, "items/1/disks/0/state"), "ok");
  EXPECT_THAT(at(brokers, "missing"), HasSubstr("Broker 3 is down"));
  EXPECT_EQ(w.read("brokers/3/partitions?search=single", "items/*/size_bytes"), "null");
  EXPECT_EQ(w.get("/api/v1/brokers/3/configs").code(), 50003);
  const json::Value topics = w.read("topics?sort=health");
  EXPECT_EQ(at(topics, "items/0/name") + " " + at(topics, "items/0/health"), "single no_leader");
  EXPECT_EQ(at(topics, "items/0/records") + " " + at(topics, "items/0/size_bytes"), "null null");
  EXPECT_THAT(at(topics, "missing"), HasSubstr("there is no leader"));
  EXPECT_EQ(w.read("topics/t", "health"), "under_replicated");
  EXPECT_EQ(w.read("topics/t", "records"), "0");
  const json::Value health = w.read("cluster/health");
  EXPECT_EQ(at(health, "items/0/what"), "broker away");
  EXPECT_EQ(at(health, "healthy"), "false");
  EXPECT_THAT(at(health, "items/*/what"), HasSubstr("not all in sync"));
  EXPECT_THAT(at(health, "items/*/what"), Not(HasSubstr("not all in sync not all in sync")));
}

TEST(ClusterPages, ACallerSeesAndChangesOnlyWhatItsRightsAllow) {
  Pages w({.logins = true});
  w.create_topic("mine");
  w.create_topic("hidden");
  w.write("hidden", 0, 3);
  w.set_user("ann", "pw");
  w.grant("ann", Operation::kDescribe, "mine");
  w.login = w.basic();
  EXPECT_EQ(w.read("cluster", "records"), "3");
  w.login = w.basic("ann", "pw");
  const json::Value topics = w.read("topics?internal=true");
  EXPECT_EQ(at(topics, "items/*/name") + " " + at(topics, "items/0/size_bytes"), "mine null");
  EXPECT_THAT(at(topics, "missing"), HasSubstr("Describe on the cluster"));
  EXPECT_EQ(w.read("cluster", "records"), "0");
  EXPECT_EQ(w.read("cluster/throughput/history", "records/59"), "0");
  EXPECT_EQ(w.read("brokers", "items/0/disks"), "null");
  const std::string id = at(topics, "items/0/id");
  const auto needs = [](const Reply& reply) {
    return reply.code() == 40301 ? at(reply.json(), "message") : reply.body;
  };
  for (const char* path : {"cluster/health", "cluster/raft", "topics/mine/partitions/0/raft"})
    EXPECT_EQ(needs(w.change("GET", path)), "This needs Describe on the cluster.") << path;
  EXPECT_EQ(needs(w.change("GET", "topics/hidden")), "This needs Describe on Topic hidden.");
  EXPECT_EQ(needs(w.change("GET", "topics/mine/configs")),
            "This needs DescribeConfigs on Topic mine.");
  EXPECT_EQ(needs(w.change("GET", "brokers/1/configs")),
            "This needs DescribeConfigs on the cluster.");
  EXPECT_EQ(needs(w.change("POST", "topics", R"({"name": "x"})")), "This needs Create on Topic x.");
  EXPECT_EQ(needs(w.change("POST", "topics/mine/partitions", R"({"total": 2})")),
            "This needs Alter on Topic mine.");
  EXPECT_EQ(
      needs(w.change("PATCH", "topics/mine/configs", R"({"configs": {"retention.ms": "1"}})")),
      "This needs AlterConfigs on Topic mine.");
  EXPECT_EQ(needs(w.change("DELETE", "topics/mine?topic_id=" + id)),
            "This needs Delete on Topic mine.");
  EXPECT_EQ(needs(w.trim("mine", id, R"({"partition": 0, "before": 0})")),
            "This needs Delete on Topic mine.");

  w.grant("ann", Operation::kDescribe, security::kClusterName, security::ResourceType::kCluster);
  EXPECT_EQ(w.read("topics/mine/partitions/0/raft", "leader"), "1");
  EXPECT_EQ(w.read("cluster/health", "healthy"), "null");
  EXPECT_THAT(w.read("brokers/1/partitions").text(), Not(HasSubstr("hidden")));
  w.run([&](Task& task, Runtime& runtime) {
    client::ClusterOptions options = w.admin();
    options.connection.security = std::make_shared<client::ClientSecurity>(client::ClientSecurity{
        .mechanism = security::Mechanism::kScramSha512, .user = "ann", .password = "pw"});
    client::Cluster kafka(runtime, options);
    const Instant deadline = runtime.now() + 20_s;
    const protocol::DescribeQuorumRequest request{{{"hidden", {{0}}}}, true};
    EXPECT_EQ(kafka.connect_any(task, deadline).value()->call(task, request, deadline)->error_code,
              protocol::ErrorCode::kTopicAuthorizationFailed);
    kafka.close(task);
  });
}

}  // namespace
}  // namespace taffrail::test::cluster_pages
