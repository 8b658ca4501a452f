// Goal: the console's routes for groups and transactions report the true lag and the first cause
// that stops a reader, change only what was shown, and send a bounded number of requests.
//
// Method: each test builds a situation with real clients in a simulated cluster, and asks over
// HTTP.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "admin/transactions.h"
#include "base/text/times.h"
#include "client/admin/admin.h"
#include "client/admin/group_admin.h"
#include "client/consumer/consumer_member.h"
#include "client/producer/transactional_producer.h"
#include "client/security.h"
#include "gateway/gateway.h"
#include "gateway/support/gateway_world.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/hidden_transactions.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/list_transactions.h"
#include "sim/kafka/cluster.h"

namespace taffrail::group_api_test {
namespace {

using client::TopicPartition;
using security::Operation;
using security::ResourceType;
using test::Reply;
using testing::AllOf;
using testing::Ge;
using testing::HasSubstr;
using testing::Le;
using testing::Not;

// The value at a path such as "items/0/lag", as text. Strings lose their quotes.
std::string at(const Reply& reply, std::string_view path) {
  const json::Value root = reply.json();
  const json::Value* value = &root;
  while (!path.empty() && value != nullptr) {
    const std::string step(path.substr(0, path.find('/')));
    path.remove_prefix(std::min(step.size() + 1, path.size()));
    if (const json::Array* items = value->array())
      value = std::stoul(step) < items->size() ? &(*items)[std::stoul(step)] : nullptr;
    else
      value = value->find(step);
  }
  if (value == nullptr) return "absent in " + reply.body;
  return value->string() != nullptr ? *value->string() : value->text();
}

int64_t seconds_at(const Reply& reply, std::string_view path) {
  const std::string text = at(reply, path);
  EXPECT_TRUE(std::isdigit(text[0])) << reply.body;
  return std::atoll(text.c_str()) / 1000;
}

class RequestCounter final : public client::WireObserver {
 public:
  explicit RequestCounter(std::shared_ptr<int> count) : count_(std::move(count)) {}
  void on_request(const std::vector<Slice>& frame) override {
    if (frame[0].view()[5] != static_cast<uint8_t>(protocol::ApiKey::kApiVersions)) ++*count_;
  }
  void on_response(const Slice&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }

 private:
  std::shared_ptr<int> count_;
};

struct Scene : test::GatewayWorld {
  explicit Scene(test::GatewaySetup setup = {},
                 std::shared_ptr<int> count = std::make_shared<int>())
      : GatewayWorld(counting(setup, count)), requests(count), login(setup.logins ? basic() : "") {}

  static test::GatewaySetup counting(test::GatewaySetup setup, const std::shared_ptr<int>& count) {
    setup.adjust_gateway = [count](gateway::GatewayOptions& options) {
      client::ClusterOptions plain = options.callers();
      plain.connection.observe = [count](const Endpoint&, const std::string&) {
        return std::make_unique<RequestCounter>(count);
      };
      options.callers = [plain] { return plain; };
    };
    return setup;
  }

  Reply api(const std::string& path) { return get("/api/v1/" + path, login); }
  Reply post(const std::string& path, const std::string& body) {
    return send("POST", "/api/v1/" + path, body, login);
  }
  Reply remove(const std::string& path) { return send("DELETE", "/api/v1/" + path, "", login); }
  std::string cause(const std::string& group) {
    return at(api("groups/" + group), "stalls/0/cause");
  }
  std::string stalls(const std::string& group) { return at(api("groups/" + group), "stalls"); }

  using Body = std::function<void(Task&, client::Cluster&, Instant)>;
  void kafka(const Body& body) {
    with_kafka([&](Task& task, client::Cluster& c) { body(task, c, c.runtime().now() + 300_s); });
  }
  void topic(client::NewTopic wanted) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      ASSERT_TRUE(client::Admin(c).create_topic(task, wanted, due));
    });
    world.run_for(2_s);
  }
  void delete_topic(const std::string& name) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      ASSERT_TRUE(client::Admin(c).delete_topic(task, name, due));
    });
    world.run_for(2_s);
  }
  // Writes a batch with one record for each character of `keys`, `age` in the past.
  void write(const TopicPartition& to, std::string_view keys, Duration age = {}, size_t size = 1) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      client::Producer producer(c, {.batch_bytes = 1_MiB});
      const int64_t time = c.runtime().wall_now().ms - age.ms();
      for (const char key : keys)
        ASSERT_TRUE(producer.send(task, to.topic, to.partition,
                                  {std::string(1, key), std::string(size, 'v'), {}, time}));
      EXPECT_TRUE(producer.flush(task, due));
      EXPECT_EQ(producer.counts().failed, 0u);
      producer.close(task);
    });
  }
  enum Ending { kCommit, kAbort, kLeaveOpen };
  void transact(const std::string& id, const std::vector<TopicPartition>& to, Ending ending) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      client::TransactionalProducer producer(c, {.id = id, .timeout = 10_min});
      EXPECT_TRUE(producer.init(task, due) && producer.begin());
      for (const TopicPartition& each : to) {
        const auto sent = producer.send(task, each.topic, each.partition, {"k", "v"});
        EXPECT_TRUE(sent && sent->wait(task));
      }
      EXPECT_TRUE(ending == kLeaveOpen ||
                  (ending == kCommit ? producer.commit(task, due) : producer.abort(task, due)));
      producer.close(task);
    });
    world.run_for(100_ms);
  }
  void commit(const std::string& group, const TopicPartition& in, int64_t offset) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      ASSERT_TRUE(client::GroupAdmin(c).set_offsets(task, group, {{in, Offset(offset)}}, due));
    });
  }
  void trim(const TopicPartition& in, int64_t before) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      const protocol::DeleteRecordsRequest request{{{in.topic, {{in.partition, Offset(before)}}}},
                                                   5000};
      const auto connection = c.connect(task, c.leader(task, in, due).value().broker, due);
      ASSERT_TRUE(connection.value()->call(task, request, due));
    });
  }
  // The member's process then hangs. A classic group keeps it for 20 minutes.
  template <class Member = client::GroupMember>
  void join(const std::string& group, const std::string& name,
            const std::map<TopicPartition, Offset>& commits = {}) {
    kafka([&](Task& task, client::Cluster& c, Instant due) {
      Member member(c, {.group = group, .topics = {name}, .session_timeout = 20_min});
      for (int i = 0; i < 10 && member.owned().empty(); ++i)
        EXPECT_TRUE(member.poll(task, c.runtime().now() + 1_s));
      EXPECT_TRUE(commits.empty() || member.commit(task, commits, due));
      member.close(task);
    });
  }
  // Previews a reset, and returns the body that applies it.
  std::string previewed(const std::string& group, const std::string& reset) {
    const Reply preview = post("groups/" + group + "/reset-preview", reset);
    EXPECT_EQ(preview.status, 200) << preview.body;
    const json::Value all = preview.json();
    json::Array offsets;
    for (json::Value item : preview.status == 200 ? *all.find("items")->array() : json::Array()) {
      std::erase_if(*item.object(), [](const json::Member& member) {
        return !std::set<std::string>{"topic", "topic_id", "partition", "old_offset", "new_offset"}
                    .contains(member.first);
      });
      offsets.push_back(item);
    }
    return json::Value(json::Object{{"offsets", offsets}}).text();
  }
  std::string abort_body(const std::string& id) {
    const Reply shown = api("transactions/" + id);
    return fmt::format(R"({{"producer_id": {}, "producer_epoch": {}, "start_timestamp": {}}})",
                       at(shown, "producer_id"), at(shown, "producer_epoch"),
                       at(shown, "start_timestamp"));
  }

  std::shared_ptr<int> requests;
  std::string login;
};

const TopicPartition kT0{"t", 0};
const TopicPartition kT1{"t", 1};

TEST(GroupLag, IsTheAgeOfTheFirstUnreadRecord) {
  Scene s({.adjust_cluster = [](sim::ClusterOptions& o, auto&) { o.shards = {2}; }});
  EXPECT_EQ(at(s.api("groups"), "total"), "0");
  s.create_topic("t", 4);
  s.write(kT0, "ab", 60_min);
  s.write(kT0, "cd", 10_min, 400'000);
  s.write(kT1, "e", Duration() - 30_min);
  for (const int64_t offset : {0, 1, 3, 4}) s.commit(fmt::format("at{}", offset), kT0, offset);
  s.commit("at3", kT1, 0);
  const Reply list = s.api("groups");
  const int64_t lags[] = {4, 3, 1, 0};
  const int64_t ages[] = {3600, 3600, 600, 0};
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(at(list, fmt::format("items/{}/lag", i)), std::to_string(lags[i] + (i == 2)));
    EXPECT_THAT(seconds_at(list, fmt::format("items/{}/lag_ms", i)),
                AllOf(Ge(ages[i]), Le(ages[i] + 5)));
    EXPECT_EQ(at(list, fmt::format("items/{}/lag_ms_complete", i)), "true");
  }
  EXPECT_EQ(at(s.api("groups/at3/partitions"), "items/1/lag_ms"), "1") << "it lies in the future";
  EXPECT_EQ(at(s.api("groups?sort=lag&limit=1"), "items/0/name"), "at4");
  EXPECT_EQ(at(s.api("groups?search=T3&state=Empty"), "total"), "1");
  EXPECT_EQ(at(s.api("groups?state=Stable"), "states"), R"({"Empty":4})");
  EXPECT_EQ(s.api("groups/nobody").status, 404);
}

TEST(GroupLag, SkipsMarkersAndAbortedRecords) {
  Scene s;
  s.create_topic("t");
  s.transact("x", {kT0}, Scene::kCommit);
  s.commit("g", kT0, 1);
  s.transact("x", {kT0, kT0}, Scene::kAbort);
  s.world.run_for(5_min);
  Reply r = s.api("groups/g/partitions");
  EXPECT_EQ(at(r, "items/0/lag"), "4");
  EXPECT_EQ(at(r, "items/0/lag_ms"), "0");
  EXPECT_EQ(at(r, "items/0/stall"), "null") << "nothing is left to read";
  s.write(kT0, "a", 20_s);
  r = s.api("groups/g/partitions");
  EXPECT_EQ(at(r, "items/0/first_unread_offset"), "5");
  EXPECT_EQ(seconds_at(r, "items/0/lag_ms"), 20);
}

TEST(GroupLag, BeginsAfterDeletedAndCompactedRecords) {
  Scene s;
  s.create_topic("t");
  s.write(kT0, "ab", 60_min);
  s.write(kT0, "c", 10_min);
  s.commit("g", kT0, 1);
  s.trim(kT0, 2);
  EXPECT_EQ(at(s.api("groups/g"), "lag"), "1");
  EXPECT_THAT(seconds_at(s.api("groups/g"), "lag_ms"), AllOf(Ge(600), Le(605)));

  s.topic(
      {"c",
       1,
       1,
       {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1000"}, {"segment.ms", "1000"}}});
  s.write({"c", 0}, "aaa", 600_min);
  s.write({"c", 0}, "a");
  s.commit("h", {"c", 0}, 1);
  for (int i = 0; i < 5; ++i) {
    s.world.run_for(1_min);
    s.write({"c", 0}, std::to_string(i));
  }
  const Reply r = s.api("groups/h/partitions");
  EXPECT_EQ(at(r, "items/0/first_unread_offset"), "3");
  EXPECT_THAT(seconds_at(r, "items/0/lag_ms"), AllOf(Ge(300), Le(310)));
}

TEST(GroupLag, ShowsOnlyWhatTheCallerMaySee) {
  Scene s({.logins = true});
  s.create_topic("t");
  s.create_topic("secret");
  s.write(kT0, "ab", 10_min);
  for (const char* group : {"g", "hidden"}) s.commit(group, kT0, 0);
  s.commit("g", {"secret", 0}, 0);
  s.set_user("ann", "pw");
  s.grant("ann", Operation::kDescribe, "g", ResourceType::kGroup);
  s.grant("ann", Operation::kDescribe, "t");
  const std::string both = s.previewed("g", R"({"to": "end"})");
  s.login = s.basic("ann", "pw");
  const Reply r = s.api("groups");
  EXPECT_THAT(r.body, AllOf(Not(HasSubstr("hidden")), Not(HasSubstr("secret"))));
  EXPECT_EQ(at(r, "items/0/lag"), "2");
  EXPECT_EQ(at(r, "items/0/lag_ms"), "null");
  EXPECT_EQ(at(r, "items/0/why_incomplete"), "The right Read on topic t is missing.");
  EXPECT_THAT(s.api("groups/hidden").body,
              AllOf(HasSubstr("40301"), HasSubstr("Describe on group hidden")));
  EXPECT_THAT(s.api("groups?topic=secret").body, HasSubstr("Describe on topic secret"));
  EXPECT_THAT(s.remove("groups/g").body, HasSubstr("Delete on group g"));

  s.grant("ann", Operation::kRead, "t");
  EXPECT_THAT(s.post("groups/g/offsets", s.previewed("g", R"({"to": "end"})")).body,
              HasSubstr("Read on group g"));
  s.grant("ann", Operation::kRead, "g", ResourceType::kGroup);
  s.grant("ann", Operation::kDescribe, "secret");
  EXPECT_EQ(s.post("groups/g/offsets", both).status, 403);
  EXPECT_EQ(at(s.api("groups/g"), "lag"), "2") << "a refused reset changes no topic";
}

TEST(GroupLag, OfATopicIncludesMembersThatNeverCommitted) {
  Scene s;
  s.create_topic("t", 2);
  s.create_topic("other");
  s.write(kT0, "abc");
  s.write({"other", 0}, "abc");
  s.commit("both", kT0, 2);
  for (const char* group : {"both", "elsewhere"}) s.commit(group, {"other", 0}, 0);
  s.join("classic", "t");
  s.join<client::ConsumerMember>("modern", "t");
  const Reply r = s.api("groups?topic=t");
  EXPECT_EQ(at(r, "total"), "3");
  EXPECT_EQ(at(r, "items/0/lag"), "1");
  EXPECT_EQ(at(r, "items/2/type"), "consumer");
  for (const std::string group : {"classic", "modern"}) {
    const Reply members = s.api("groups/" + group + "/members");
    EXPECT_EQ(at(members, "items/0/assignment"), R"([{"topic":"t","partitions":[0,1]}])");
    EXPECT_EQ(at(members, "items/0/lag"), "3");
  }
  EXPECT_EQ(s.api("groups?topic=none").status, 404);
}

TEST(Stall, NoLeaderAndTheListStillAppears) {
  for (const bool is_silent : {false, true}) {
    Scene s({.brokers = 3});
    s.topic({.name = "t", .replicas = {{BrokerId(1)}, {BrokerId(3)}}});
    s.write(kT0, "ab");
    for (const TopicPartition& each : {kT0, kT1}) s.commit("g", each, 0);
    EXPECT_EQ(at(s.api("groups"), "items/0/lag_complete"), "true");
    is_silent ? s.world.pause(s.broker(2)) : s.world.kill(s.broker(2));
    for (const Duration wait : {0_s, 20_s}) {
      s.world.run_for(wait);
      const Instant before = s.world.now();
      EXPECT_EQ(s.api("groups").status, 200);
      EXPECT_LT(s.world.now() - before, 5_s);
      EXPECT_EQ(s.cause("g"), "no_leader");
    }
    const Reply r = s.api("groups");
    EXPECT_THAT(at(r, "items/0/stalls/0/reason"), HasSubstr("t-1"));
    EXPECT_EQ(at(r, "items/0/lag"), "2");
    EXPECT_EQ(at(r, "items/0/lag_complete"), "false");
    EXPECT_EQ(at(s.api("groups/g/partitions"), "items/1/lag"), "null");
    EXPECT_EQ(s.post("groups/g/reset-preview", R"({"to": "end"})").code(), 50003);

    s.world.kill(s.broker(1));
    s.world.run_for(20_s);
    EXPECT_THAT(at(s.api("groups"), "missing/0"), HasSubstr(" missing"));
    EXPECT_THAT(at(s.api("groups/g"), "stalls/0/reason"), HasSubstr("coordinator"));
  }
}

TEST(Stall, RebalanceOfBothProtocols) {
  Scene s;
  s.create_topic("t", 2);
  s.join("classic", "t");
  EXPECT_EQ(s.stalls("classic"), "[]");
  s.kafka([](Task& task, client::Cluster& c, Instant) {
    protocol::JoinGroupRequest request;
    request.group_id = "classic";
    request.session_timeout_ms = request.rebalance_timeout_ms = 60'000;
    request.protocol_type = "consumer";
    request.protocols.push_back({"range", client::encode_subscription({"t"}), {}});
    client::CoordinatorLink link(c, "classic");
    EXPECT_FALSE(link.ask(task, request, c.runtime().now() + 1_s, 3)) << "the first member hangs";
    link.close(task);
  });
  EXPECT_EQ(s.cause("classic"), "rebalance");

  s.join<client::ConsumerMember>("modern", "t");
  EXPECT_EQ(s.stalls("modern"), "[]");
  s.join<client::ConsumerMember>("modern", "t");
  EXPECT_EQ(s.cause("modern"), "rebalance");
  EXPECT_EQ(at(s.api("groups/modern"), "stalls/0/partitions"), "1");
}

TEST(Stall, NoOwnerUnlessTheGroupCommitsWithoutJoining) {
  Scene s;
  s.create_topic("t");
  s.create_topic("other");
  s.write(kT0, "ab");
  s.commit("g", kT0, 1);
  EXPECT_EQ(s.stalls("g"), "[]");
  s.world.run_for(2_min);
  EXPECT_THAT(s.stalls("g"), AllOf(HasSubstr("no_owner"), HasSubstr("no members")));
  s.join("g", "other");
  EXPECT_THAT(s.stalls("g"), AllOf(HasSubstr("no_owner"), HasSubstr("t-0")));
}

TEST(Stall, OffsetThatWasDeletedOrIsAfterTheEnd) {
  Scene s;
  s.create_topic("t");
  s.write(kT0, "abcd");
  s.join("g", "t", {{kT0, Offset(1)}});
  s.trim(kT0, 1);
  EXPECT_EQ(s.stalls("g"), "[]");
  s.trim(kT0, 3);
  EXPECT_THAT(s.stalls("g"),
              AllOf(HasSubstr("offset_out_of_range"), HasSubstr("begins at offset 3")));
  s.commit("ahead", kT0, 9);
  EXPECT_THAT(s.stalls("ahead"), HasSubstr("after the end"));
}

TEST(Stall, OpenTransactionWithItsIdAndAge) {
  Scene s({.logins = true});
  s.create_topic("t");
  s.transact("done", {kT0}, Scene::kCommit);
  s.transact("stuck", {kT0}, Scene::kLeaveOpen);
  s.write(kT0, "ab");
  s.join("g", "t", {{kT0, Offset(1)}});
  EXPECT_EQ(s.stalls("g"), "[]") << "the transaction is young";
  s.transact("younger", {kT0}, Scene::kLeaveOpen);
  s.join("slow", "t", {{kT0, Offset(0)}});
  s.join("uncommitted", "t", {{kT0, Offset(4)}});
  s.api("groups");
  s.world.run_for(2_min);
  const Reply r = s.api("groups/g");
  EXPECT_EQ(at(r, "stalls/0/cause"), "open_transaction");
  EXPECT_EQ(at(r, "stalls/0/transactional_id"), "stuck");
  EXPECT_THAT(seconds_at(r, "stalls/0/age_ms"), AllOf(Ge(120), Le(140)));
  for (const char* group : {"slow", "uncommitted"}) EXPECT_EQ(s.cause(group), "not_committing");

  const Reply held = s.api("transactions/stuck/groups");
  EXPECT_EQ(at(held, "total"), "2");
  EXPECT_EQ(
      at(held, "items/0"),
      R"({"name":"g","state":"Stable","partitions":1,"waiting_partitions":1,"held_offsets":4})");
  EXPECT_EQ(at(held, "items/1/waiting_partitions"), "0");
  EXPECT_EQ(at(s.api("transactions/younger/partitions"), "items/0/first_offset"), "5");

  s.set_user("ann", "pw");
  s.grant("ann", Operation::kDescribe, "g", ResourceType::kGroup);
  s.grant("ann", Operation::kRead, "t");
  s.grant("ann", Operation::kAlter, security::kClusterName, ResourceType::kCluster);
  s.login = s.basic("ann", "pw");
  EXPECT_THAT(s.stalls("g"), AllOf(HasSubstr("open_transaction"), Not(HasSubstr("stuck"))));
  EXPECT_EQ(at(s.api("transactions"), "total"), "0");
  EXPECT_EQ(s.api("transactions/stuck").status, 403);
  EXPECT_EQ(s.api("hanging-transactions").status, 403) << "a hidden transaction would seem to hang";
}

TEST(Stall, MemberThatDoesNotCommit) {
  Scene s;
  s.create_topic("t");
  s.write(kT0, "ab", 60_min);
  s.join("g", "t", {{kT0, Offset(1)}});
  s.join("idle", "t", {{kT0, Offset(2)}});
  s.join("never", "t");
  EXPECT_EQ(s.stalls("g"), "[]") << "it reads old records, and has just committed";
  EXPECT_EQ(s.cause("never"), "awaiting_commit") << "it has had no time to commit";
  s.commit("resumed", kT0, 1);
  s.world.run_for(3_min);
  EXPECT_THAT(s.stalls("g"), AllOf(HasSubstr("not_committing"), HasSubstr("was 3 min ago")));
  EXPECT_THAT(s.stalls("never"), AllOf(HasSubstr("not_committing"), HasSubstr("never committed")));
  EXPECT_EQ(s.cause("resumed"), "no_owner");
  s.join("resumed", "t");
  EXPECT_EQ(s.cause("resumed"), "awaiting_commit") << "the old commit is not this member's";
  s.world.run_for(80_s);
  EXPECT_EQ(s.cause("resumed"), "awaiting_commit");
  s.world.run_for(20_s);
  EXPECT_EQ(s.cause("resumed"), "not_committing");
  s.write(kT0, "c");
  EXPECT_EQ(s.stalls("idle"), "[]") << "its unread record is new";
}

TEST(Reset, PreviewsEachKindAndChangesNothing) {
  Scene s;
  s.create_topic("t", 2);
  s.write(kT0, "abcdef", 60_min);
  s.write(kT0, "ghij", 10_min);
  s.trim(kT0, 2);
  s.commit("g", kT0, 5);
  const auto preview = [&](const std::string& body) {
    const Reply r = s.post("groups/g/reset-preview", body);
    if (r.status != 200) return std::to_string(r.status);
    return fmt::format("{}: to {}, skips {}, repeats {}, asked {}", at(r, "total"),
                       at(r, "items/0/new_offset"), at(r, "items/0/skipped"),
                       at(r, "items/0/repeated"), at(r, "items/0/requested_offset"));
  };
  EXPECT_EQ(preview(R"({"to": "start"})"), "1: to 2, skips 0, repeats 3, asked null");
  EXPECT_EQ(preview(R"({"to": "end", "topics": [{"topic": "t"}]})"),
            "2: to 10, skips 5, repeats 0, asked null");
  EXPECT_EQ(preview(R"({"to": "offset", "offset": 9007199254740993})"),
            "1: to 10, skips 5, repeats 0, asked 9007199254740993");
  EXPECT_EQ(preview(R"({"to": "shift", "shift": -1})"), "1: to 4, skips 0, repeats 1, asked null");
  EXPECT_EQ(preview(R"({"to": "shift", "shift": -9223372036854775808})"),
            "1: to 2, skips 0, repeats 3, asked -9223372036854775803");
  const Reply next = s.post("groups/g/reset-preview", R"({"to": "offset", "offset": 7})");
  const std::string time = to_rfc3339({std::atoll(at(next, "items/0/next_timestamp").c_str())});
  EXPECT_EQ(preview(R"({"to": "time", "time": ")" + time + "\"}"),
            "1: to 6, skips 1, repeats 0, asked null");
  EXPECT_EQ(preview(R"({"to": "end", "topics": [{"topic": "t", "partitions": [1]}]})"),
            "1: to 0, skips null, repeats null, asked null");
  for (const char* bad : {R"({"to": "middle"})", R"({"to": "offset"})",
                          R"({"to": "end", "shift": 1})", R"({"to": "offset", "offset": -1})",
                          R"({"to": "time", "time": "noon"})", R"({"to": "end", "topics": []})",
                          R"({"to": "end", "topics": [{"topic": "t", "partitions": ["0"]}]})"})
    EXPECT_EQ(preview(bad), "400") << bad;
  EXPECT_EQ(preview(R"({"to": "end", "topics": [{"topic": "t", "partitions": [2]}]})"), "404");
  EXPECT_EQ(preview(R"({"to": "shift", "shift": 1, "topics": [{"topic": "t"}]})"), "422");
  EXPECT_EQ(at(s.api("groups/g/partitions"), "items/0/committed_offset"), "5");
}

TEST(Reset, AppliesThePreviewUnlessSomethingHasMoved) {
  Scene s;
  s.create_topic("t");
  s.write(kT0, "abcd");
  s.commit("g", kT0, 1);
  const auto committed = [&] {
    return at(s.api("groups/g/partitions"), "items/0/committed_offset");
  };
  const auto refusal = [&](const std::string& body) {
    const Reply r = s.post("groups/g/offsets", body);
    EXPECT_EQ(r.status, 409);
    return r.body;
  };
  std::string plan = s.previewed("g", R"({"to": "end"})");
  s.write(kT0, "ef");
  EXPECT_EQ(s.post("groups/g/offsets", plan).status, 200);
  EXPECT_EQ(committed(), "4") << "records that came after the preview are not skipped";

  plan = s.previewed("g", R"({"to": "start"})");
  s.commit("g", kT0, 5);
  EXPECT_THAT(refusal(plan), HasSubstr("moved from 4 to 5"));
  plan = s.previewed("g", R"({"to": "start"})");
  s.trim(kT0, 1);
  EXPECT_THAT(refusal(plan), HasSubstr("outside"));
  plan = s.previewed("g", R"({"to": "start"})");
  s.join("g", "t");
  EXPECT_THAT(refusal(plan), HasSubstr("members"));
  EXPECT_EQ(committed(), "5");

  plan = s.previewed("new", R"({"to": "start", "topics": [{"topic": "t"}]})");
  s.delete_topic("t");
  s.create_topic("t");
  s.write(kT0, "abcd");
  EXPECT_THAT(s.post("groups/new/offsets", plan).body, HasSubstr("created again"));
}

TEST(GroupDeletion, TakesOnlyTheOffsetsThatWereShown) {
  Scene s;
  s.create_topic("t");
  s.create_topic("other");
  s.write(kT0, "ab");
  for (const char* group : {"g", "busy"})
    for (const char* topic : {"other", "t"}) s.commit(group, {topic, 0}, 0);
  Reply shown = s.api("groups/g");
  s.commit("g", kT0, 1);
  const auto digest = [&](const std::string& of) {
    return "?offsets_digest=" + at(shown, of + "offsets_digest");
  };
  EXPECT_EQ(s.remove("groups/g" + digest("")).status, 409);
  EXPECT_EQ(s.remove("groups/g/offsets/t" + digest("topics/1/")).status, 409);
  EXPECT_EQ(s.remove("groups/g/offsets/other" + digest("topics/0/")).status, 200);
  EXPECT_EQ(s.remove("groups/g/offsets/other").status, 404);
  shown = s.api("groups/g");
  EXPECT_EQ(at(shown, "partitions"), "1");
  EXPECT_EQ(s.remove("groups/g" + digest("")).status, 200);
  EXPECT_EQ(s.api("groups/g").status, 404);

  s.join("busy", "t");
  EXPECT_EQ(s.remove("groups/busy").status, 409);
  EXPECT_EQ(s.remove("groups/busy/offsets/t").status, 409);
  EXPECT_EQ(s.remove("groups/busy/offsets/other").status, 200);
}

TEST(Transactions, AbortEndsOnlyTheTransactionThatWasShown) {
  Scene s;
  EXPECT_EQ(at(s.api("transactions"), "total"), "0");
  s.create_topic("t", 2);
  s.transact("a-done", {kT0}, Scene::kCommit);
  s.transact("x", {kT0}, Scene::kLeaveOpen);
  const std::string earlier = s.abort_body("x");
  s.transact("x", {kT0, kT1}, Scene::kLeaveOpen);
  EXPECT_EQ(at(s.api("transactions"), "items/0/partitions"), "2");
  EXPECT_EQ(at(s.api("transactions?open=true"), "total"), "1");
  EXPECT_EQ(s.post("transactions/x/abort", earlier).status, 409);
  EXPECT_EQ(at(s.api("transactions/x"), "state"), "Ongoing");
  const std::string current = s.abort_body("x");
  EXPECT_EQ(s.post("transactions/x/abort", current).status, 200);
  s.world.run_for(1_s);
  EXPECT_EQ(at(s.api("transactions?open=true"), "total"), "0");
  EXPECT_EQ(s.post("transactions/x/abort", current).status, 409);
  EXPECT_EQ(s.api("transactions/nobody").status, 404);
}

TEST(Transactions, AbortSparesATransactionThatBeginsAfterTheCheck) {
  Scene s;
  s.create_topic("t", 2);
  s.kafka([&](Task& task, client::Cluster& c, Instant due) {
    const auto write = [&](client::TransactionalProducer& producer) {
      const auto sent = producer.send(task, "t", 0, {"k", "v"});
      return sent && sent->wait(task);
    };
    const auto shown = [&] { return client::TxnAdmin(c).describe(task, "x", due).value(); };
    const auto is_refused = [&](const client::TxnDescription& stale) {
      const Result<> aborted = admin::abort_by_epoch(task, c, stale, due);
      return !aborted && aborted.error().code == Errc::kFenced;
    };
    client::TransactionalProducer first(c, {.id = "x"});
    EXPECT_TRUE(first.init(task, due) && first.begin() && write(first));
    client::TxnDescription stale = shown();
    EXPECT_TRUE(first.commit(task, due));
    EXPECT_TRUE(is_refused(stale)) << "it is committed";
    EXPECT_TRUE(first.begin() && write(first));
    EXPECT_TRUE(is_refused(stale)) << "the producer has begun its next transaction";
    EXPECT_TRUE(first.commit(task, due) && first.begin() && write(first));

    stale = shown();
    client::TransactionalProducer older_client(c, {.id = "x", .version = 1});
    EXPECT_TRUE(older_client.init(task, due) && older_client.begin() && write(older_client));
    EXPECT_TRUE(is_refused(stale)) << "another producer has taken over";
    EXPECT_TRUE(admin::abort_by_epoch(task, c, shown(), due));
    EXPECT_TRUE(c.runtime().sleep_for(task, 1_s));
    (void)older_client.send(task, "t", 1, {"k", "v"}, 0, c.runtime().now() + 1_s);
    EXPECT_EQ(shown().state, "CompleteAbort") << "the rest of the records begin no transaction";
    EXPECT_FALSE(older_client.commit(task, due));
    first.close(task);
    older_client.close(task);
  });
}

TEST(Transactions, OnlyAHangingOneIsAbortedInItsPartition) {
  Scene s({.brokers = 3});
  s.create_topic("t");
  s.transact("lost", {kT0}, Scene::kLeaveOpen);
  s.join("g", "t", {{kT0, Offset(0)}});
  const std::string body =
      fmt::format(R"({{"topic": "t", "partition": 0, "first_offset": 0, "producer_id": {}}})",
                  at(s.api("transactions/lost"), "producer_id"));
  EXPECT_EQ(at(s.api("hanging-transactions"), "total"), "0");
  EXPECT_EQ(s.post("hanging-transactions/abort", body).status, 409);
  s.cluster().force_deletion_of_transactions();
  s.world.run_for(20_s);
  EXPECT_THAT(s.stalls("g"), AllOf(HasSubstr("transaction of producer"), HasSubstr("hangs")));
  EXPECT_EQ(at(s.api("hanging-transactions"), "items/0/first_offset"), "0");
  EXPECT_EQ(s.post("hanging-transactions/abort", body).status, 200);
  EXPECT_EQ(s.stalls("g"), "[]");
}

// An abort in one partition would tear a transaction that its producer then commits.
TEST(Transactions, OneThatIsHiddenFromTheCallerDoesNotHang) {
  Scene s({.brokers = 3, .logins = true});
  s.create_topic("t");
  s.transact("pay", {kT0}, Scene::kLeaveOpen);
  const std::string body =
      fmt::format(R"({{"topic": "t", "partition": 0, "first_offset": 0, "producer_id": {}}})",
                  at(s.api("transactions/pay"), "producer_id"));
  for (const char* user : {"ann", "bob"}) {
    s.set_user(user, "pw");
    s.grant(user, Operation::kRead, "t");
    s.grant(user, Operation::kAlter, security::kClusterName, ResourceType::kCluster);
    s.grant(user, Operation::kDescribe, "*", ResourceType::kTransactionalId);
  }
  s.login = s.basic("ann", "pw");
  EXPECT_EQ(at(s.api("hanging-transactions"), "total"), "0")
      << "ann sees the id, but not the topic";
  EXPECT_EQ(s.post("hanging-transactions/abort", body).status, 409);

  s.grant("bob", Operation::kDescribe, "__transaction_state");
  s.login = s.basic("bob", "pw");
  EXPECT_EQ(at(s.api("hanging-transactions"), "total"), "0");
  s.add_rule({ResourceType::kTransactionalId, security::PatternType::kLiteral, "pay", "User:bob",
              "*", Operation::kDescribe, security::Permission::kDeny});
  EXPECT_THAT(s.api("hanging-transactions").body, HasSubstr("ids are hidden"));
  EXPECT_EQ(s.post("hanging-transactions/abort", body).status, 403);
  EXPECT_THAT(s.api("cluster/health").body,
              AllOf(HasSubstr("not checked"), Not(HasSubstr("abort --"))));

  s.cluster().force_deletion_of_transactions();
  s.world.run_for(20_s);
  EXPECT_EQ(at(s.api("hanging-transactions"), "total"), "1");
  s.login = s.basic("ann", "pw");
  EXPECT_THAT(s.api("hanging-transactions").body, HasSubstr("without Describe on topic"));
}

TEST(Transactions, AFilterRevealsNothingAboutHiddenIds) {
  Scene s({.logins = true});
  s.create_topic("t");
  s.transact("pay", {kT0}, Scene::kLeaveOpen);
  s.set_user("ann", "pw");
  s.run([&](Task& task, Runtime& runtime) {
    client::ClusterOptions options = s.admin();
    options.connection.security = std::make_shared<client::ClientSecurity>(client::ClientSecurity{
        options.connection.security->tls, security::Mechanism::kScramSha512, "ann", "pw"});
    client::Cluster cluster(runtime, options);
    const Instant due = runtime.now() + 10_s;
    const auto reveals = [&](protocol::ListTransactionsRequest request, bool asks = true) {
      if (asks) request.unknown_tags.add(protocol::kHiddenTransactionsTag, "");
      const auto listed = cluster.connect_any(task, due).value()->call(task, request, due).value();
      EXPECT_TRUE(listed.transaction_states.empty());
      return listed.unknown_tags.contains(protocol::kHiddenTransactionsTag);
    };
    EXPECT_TRUE(reveals({}));
    EXPECT_FALSE(reveals({}, false));
    EXPECT_FALSE(reveals({.transactional_id_pattern = "p.*"}));
    EXPECT_FALSE(reveals({.duration_filter = 0}));
    protocol::ListTransactionsRequest by_producer;
    for (int64_t id = 0; id < 10'000; ++id) by_producer.producer_id_filters.push_back(id);
    EXPECT_FALSE(reveals(by_producer));
    cluster.close(task);
  });
}

// With one broker the counts are exact. More brokers multiply those of leaders and coordinators.
TEST(GroupRoutes, SendAsManyRequestsForManyGroupsAndPartitionsAsForFew) {
  for (const int size : {2, 60}) {
    SCOPED_TRACE(size);
    Scene s;
    s.create_topic("t", size);
    std::vector<TopicPartition> all;
    for (int i = 0; i < size; ++i) all.push_back({"t", i});
    s.transact("done", all, Scene::kCommit);
    for (int i = 0; i < size; ++i) s.transact(fmt::format("x{}", i), {all[0]}, Scene::kCommit);
    s.transact("open", all, Scene::kLeaveOpen);
    s.kafka([&](Task& task, client::Cluster& c, Instant due) {
      std::map<TopicPartition, Offset> offsets;
      for (const TopicPartition& each : all) offsets[each] = Offset(0);
      for (int i = 0; i < size * 5; ++i)
        ASSERT_TRUE(client::GroupAdmin(c).set_offsets(task, fmt::format("g{}", i), offsets, due));
    });
    s.join("live", "t");
    const std::string plan = s.previewed("g0", R"({"to": "end"})");
    const std::string abort = s.abort_body("open");
    const std::string digest = at(s.api("groups/g2"), "offsets_digest");
    *s.requests = 0;
    const auto cost = [&](const Reply& reply, int status = 200) {
      EXPECT_EQ(reply.status, status) << reply.body;
      return std::exchange(*s.requests, 0);
    };
    EXPECT_EQ(cost(s.api("groups")), 9);
    EXPECT_EQ(cost(s.api("groups?sort=-lag")), 9);
    EXPECT_EQ(cost(s.api("groups?topic=t")), 10);
    EXPECT_EQ(cost(s.api("groups/g0")), 8);
    EXPECT_EQ(cost(s.api("groups/live/members")), 8);
    EXPECT_EQ(cost(s.api("groups/g0/partitions")), 8);
    EXPECT_EQ(cost(s.post("groups/g0/reset-preview", R"({"to": "start"})")), 9);
    EXPECT_EQ(cost(s.post("groups/g0/offsets", plan)), 10);
    EXPECT_EQ(cost(s.remove("groups/g1/offsets/t")), 4);
    EXPECT_EQ(cost(s.remove("groups/g2?offsets_digest=" + digest)), 4);
    EXPECT_EQ(cost(s.api("transactions")), 3);
    EXPECT_EQ(cost(s.api("transactions/open")), 2);
    EXPECT_EQ(cost(s.api("transactions/open/partitions")), 7);
    EXPECT_EQ(cost(s.api("transactions/open/groups")), 14);
    EXPECT_EQ(cost(s.api("hanging-transactions")), 6);
    EXPECT_EQ(cost(s.post("hanging-transactions/abort",
                          R"({"topic": "t", "partition": 0, "first_offset": 0, "producer_id": 0})"),
                   409),
              8);
    EXPECT_EQ(cost(s.post("transactions/open/abort", abort)), 3);
  }
}

}  // namespace
}  // namespace taffrail::group_api_test
