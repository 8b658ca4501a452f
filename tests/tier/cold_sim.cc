// Goal: every reader gets from the bucket what it got from the disk, or an error, and the private
// request checks its rights. Method: a simulated cluster with tiny objects is read before and after
// its local records are dropped.
#include <fmt/core.h>

#include "admin/mirror/mirrors.h"
#include "admin/tier/tiers.h"
#include "api/context.h"
#include "api/tiers.h"
#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/consumer/fetched.h"
#include "client/producer/transactional_producer.h"
#include "client/share/consumer.h"
#include "partition/tier/tiering.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/tier_tags.h"
#include "query/database.h"
#include "tier/object/object.h"
#include "tier/support/site.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using Action = TierRequest::Action;
using Texts = std::vector<std::string>;
using Trouble = sim::ObjectStore::Trouble;

Instant soon(client::Cluster& at) { return at.runtime().now() + 60_s; }

protocol::FetchRequest fetch_of(client::Cluster& at, Task& task, const std::string& topic,
                                Offset from) {
  protocol::FetchRequest request;
  request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.topics.push_back({topic, at.topic(task, topic, soon(at)).value().id, {}, {}});
  request.topics[0].partitions.push_back({.fetch_offset = from, .partition_max_bytes = 1500});
  return request;
}

struct Reading {
  Texts values;
  ErrorCode error = {};
  int empty_answers = 0;
  int32_t epoch = -1;
};

// It asks for no wait, as SQL and the gateway do.
Reading read_from(Task& task, client::Cluster& at, Offset from = {}) {
  Reading out;
  for (;;) {
    const auto response = at.call(task, {}, fetch_of(at, task, "t", from), soon(at)).value();
    const auto& part = response.responses.at(0).partitions.at(0);
    out.error = part.error_code;
    if (out.error != ErrorCode::kNone || from >= part.last_stable_offset) return out;
    std::vector<client::AbortedRange> aborted;
    for (const auto& one : *part.aborted_transactions)
      aborted.push_back({one.producer_id, one.first_offset});
    const auto got = client::read_fetched(part.records.flat(), from, aborted).value();
    EXPECT_EQ(part.unknown_tags.contains(protocol::kLoadingTag), got.next == from);
    if (got.next == from) ++out.empty_answers;
    if (from == Offset(0)) out.epoch = got.leader_epoch;
    for (const auto& record : got.records) out.values.push_back(*record.value);
    from = got.next;
  }
}

/// Two producers have interleaved transactions in the topic "t", and have aborted a third of them.
struct ColdSite : Site {
  explicit ColdSite(const sim::ClusterOptions& options = tiny_objects(1)) : Site(1, options) {
    run([&](Task& task, client::Cluster& at) {
      ASSERT_TRUE(client::Admin(at).create_topic(
          task, {"t", 1, 1, {{"remote.storage.enable", "true"}}}, soon(at)));
      first_ms = at.runtime().wall_now().ms - 10'000;
      client::TransactionalProducer producers[]{{at, {"a"}}, {at, {"b"}}};
      for (auto& producer : producers) ASSERT_TRUE(producer.init(task, soon(at)));
      for (int i = 0; i < 180; ++i) {
        auto& producer = producers[i % 2];
        const bool commits = (i / 6 + i % 2) % 3 != 0;
        const std::string value = fmt::format("{:<200}", i);
        ASSERT_TRUE(i % 6 >= 2 || producer.begin());
        const client::Record record{{}, value, {}, first_ms + (i == 100 ? 999 : i + i * 7 % 20)};
        ASSERT_TRUE(producer.send(task, "t", 0, record).value().wait(task));
        ASSERT_TRUE(i % 6 < 4 ||
                    (commits ? producer.commit(task, soon(at)) : producer.abort(task, soon(at))));
        if (commits) committed.push_back(value);
      }
      for (auto& producer : producers) producer.close(task);
    });
    world.run_for(1_s);
  }

  static Partition& replica(sim::SimCluster& of) {
    return *of.node(0)->find_partition(
        {of.newest_controller()->image().find_topic(std::string_view("t"))->id, 0});
  }
  void drop() {
    run([](Task& task, client::Cluster& at) {
      ASSERT_TRUE(
          client::Admin(at).alter_topic(task, "t", {{"local.retention.ms", "1"}}, soon(at)));
    });
    ASSERT_TRUE(
        world.run_until([&] { return replica(cluster).log().start_offset() == kEnd; }, 60_s));
  }
  Reading read(sim::SimCluster& of, Offset from = {}) {
    Reading out;
    run(of, [&](Task& task, client::Cluster& at) { out = read_from(task, at, from); });
    return out;
  }
  /// The keys of the objects of "t", by offset.
  Texts keys() {
    Texts all;
    for (const auto& [key, object] : store.objects)
      if (key.contains(replica(cluster).key().topic.text())) all.push_back(key);
    return all;
  }
  TierFigures figures() { return cluster.node(0)->context().tiers().figures().value(); }

  static constexpr Offset kEnd{240};
  Texts committed;
  int64_t first_ms = 0;
};

void submit(Site& site, const ControllerCommand& command) {
  site.world.run_fiber(site.cluster.broker(0), [&](Task& task, Runtime& runtime) {
    ClusterView& controller = site.cluster.node(0)->context().controller();
    EXPECT_EQ(controller.submit(task, command, runtime.now() + 10_s).value().items.at(0).message,
              "");
  });
}

TEST(ColdReads, FetchesAndLookupsGiveTheSameAnswersFromEitherTier) {
  ColdSite site;
  const auto answers = [&] {
    std::vector<std::pair<Texts, Offset>> all;
    site.run([&](Task& task, client::Cluster& at) {
      for (int i = -3; i < 240; i += i < 0 ? 1 : 7)
        all.emplace_back(read_from(task, at, Offset(std::max(i, 0))).values,
                         client::Admin(at)
                             .find_offset(task, {"t", 0}, i < 0 ? i : site.first_ms + i, soon(at))
                             .value());
    });
    return all;
  };
  const auto before = answers();
  EXPECT_EQ(before[0].first, site.committed);
  EXPECT_EQ(site.figures().cold_read_bytes, 0U);
  site.drop();
  EXPECT_EQ(site.read(site.cluster).empty_answers, 0);
  EXPECT_EQ(answers(), before);
  size_t stored = 0;
  for (const std::string& key : site.keys()) stored += site.store.objects[key].bytes.size();
  EXPECT_LT(site.figures().cold_read_bytes, stored) << "each block is loaded once";
  site.run([&](Task& task, client::Cluster& at) {
    for (const auto& [which, offset] : {std::pair(-4, 240), {-5, 239}, {-6, 240}})
      EXPECT_EQ(client::Admin(at).find_offset(task, {"t", 0}, which, soon(at)).value().value,
                offset);
  });
}

TEST(ColdReads, ManyReadersShareMemoryForThreeBlocks) {
  sim::ClusterOptions options = tiny_objects(1);
  options.config.tier.memory = 16_KiB;
  ColdSite site(options);
  site.drop();
  site.run([&](Task& task, client::Cluster& at) {
    Scope readers;
    for (int i = 0; i < 30; ++i)
      at.runtime().spawn(readers, "reader", [&, i](Task& reader) {
        client::Cluster own(at.runtime(), site.cluster.bootstrap());
        const Reading got = read_from(reader, own, Offset(i * 8));
        EXPECT_EQ(got.error, ErrorCode::kNone);
        EXPECT_TRUE(std::equal(got.values.rbegin(), got.values.rend(), site.committed.rbegin()));
        EXPECT_LE(site.figures().memory_bytes, 10'000);
        own.close(reader);
      });
    readers.join(task);
  });
  site.world.run_for(40_s);
  EXPECT_LE(site.figures().memory_bytes, 3000) << "only a footer stays";
  site.run([&](Task& task, client::Cluster& at) {
    EXPECT_TRUE(client::ClusterAdmin(at).trim(task, {"t", 0}, Offset(240), soon(at)));
  });
  site.world.run_for(10_s);
  EXPECT_EQ(site.figures().memory_bytes, 0) << "the footer goes with its records";
}

TEST(ColdReads, DamageIsAnErrorUntilTheObjectIsBack) {
  ColdSite site;
  site.drop();
  const Texts keys = site.keys();
  const auto good = site.store.objects;
  site.store.objects[keys.at(2)].bytes[100] ^= 1;
  site.store.objects.erase(keys.at(5));
  const Reading got = site.read(site.cluster);
  EXPECT_EQ(got.error, ErrorCode::kKafkaStorageError);
  EXPECT_TRUE(std::equal(got.values.begin(), got.values.end(), site.committed.begin()));
  const Offset behind = tier::parse_key(keys[5].substr(5)).value().id.end;
  EXPECT_EQ(site.read(site.cluster, behind).error, ErrorCode::kNone);
  site.run([&](Task& task, client::Cluster& at) {
    const auto found = admin::verify_objects(task, at, "t", soon(at)).value().findings;
    ASSERT_EQ(found.size(), 2U);
    EXPECT_TRUE(found[0].text.contains(keys[2].substr(5))) << found[0].text;
    EXPECT_TRUE(found[1].text.contains(keys[5].substr(5))) << found[1].text;
    const auto status = admin::ask_tiers(task, at, {}, soon(at)).value().findings;
    EXPECT_EQ(std::ranges::count(status, "object damaged", &TierFinding::name), 2);
  });
  for (const std::string& key : keys) site.store.objects[key] = good.at(key);
  site.world.run_for(15_s);
  EXPECT_EQ(site.figures().damaged_objects, 0);
  EXPECT_EQ(site.read(site.cluster).values, site.committed);
}

TEST(ColdReads, AnOutageEndsInAnErrorAndDelaysNoOtherPartition) {
  ColdSite site;
  site.drop();
  site.store.suffer(Trouble::kAway, 300_s);
  site.run([&](Task& task, client::Cluster& at) {
    ASSERT_TRUE(client::Admin(at).create_topic(task, {"hot", 1}, soon(at)));
    client::Producer producer(at, {});
    EXPECT_TRUE(producer.send(task, "hot", 0, {{}, "new"}).value().wait(task));
    producer.close(task);
    protocol::FetchRequest both = fetch_of(at, task, "t", {});
    both.topics.push_back(fetch_of(at, task, "hot", {}).topics[0]);
    const Instant asked = at.runtime().now();
    EXPECT_GT(at.call(task, {}, both, soon(at))
                  .value()
                  .responses.at(1)
                  .partitions[0]
                  .records.size_bytes(),
              0U);
    EXPECT_LT(at.runtime().now() - asked, 100_ms);
    const Reading got = read_from(task, at);
    EXPECT_EQ(got.error, ErrorCode::kKafkaStorageError);
    EXPECT_LE(got.empty_answers, 10);
    EXPECT_FALSE(client::Admin(at).find_offset(task, {"t", 0}, site.first_ms, soon(at)));
  });
  EXPECT_EQ(site.figures().damaged_objects, 0);
  site.store.heal();
  site.world.run_for(15_s);
  EXPECT_EQ(site.read(site.cluster).values, site.committed);
}

TEST(ColdReads, ObeyKafkasFetchRate) {
  sim::ClusterOptions options = tiny_objects(1);
  options.config.static_configs["remote.log.manager.fetch.max.bytes.per.second"] = "5000";
  ColdSite site(options);
  site.drop();
  const Instant began = site.world.now();
  EXPECT_EQ(site.read(site.cluster).values, site.committed);
  const int64_t rate =
      static_cast<int64_t>(site.figures().cold_read_bytes) * 1000 / (site.world.now() - began).ms();
  EXPECT_GT(rate, 4000);
  EXPECT_LT(rate, 5300);
}

TEST(ColdReads, AQueueDeliversOnlyCommittedRecords) {
  ColdSite site;
  site.drop();
  site.run([&](Task& task, client::Cluster& at) {
    protocol::IncrementalAlterConfigsRequest request;
    auto& group = request.resources.emplace_back();
    group.resource_type = protocol::ConfigResourceType::kGroup;
    group.resource_name = "g";
    group.configs.push_back({.name = "share.auto.offset.reset", .value = "earliest"});
    group.configs.push_back({.name = "share.isolation.level", .value = "read_committed"});
    ASSERT_TRUE(at.call(task, {}, request, soon(at)));
    client::ShareConsumer worker(at, {"g", {"t"}});
    Texts got;
    for (const Instant until = soon(at); at.runtime().now() < until;) {
      const auto polled = worker.poll(task, 7, at.runtime().now() + 1_s).value();
      for (const client::SharedRecords& some : polled) {
        for (const auto& record : some.records) got.push_back(*record.value);
        EXPECT_TRUE(worker.acknowledge(some, client::AcknowledgeType::kAccept));
      }
    }
    worker.close(task);
    EXPECT_EQ(got, site.committed);
  });
}

TEST(ColdReads, SqlAndMirrorsDoNotTakeAnEmptyAnswerForTheEnd) {
  struct Count : query::Rows {
    Result<> columns(Task&, std::span<const std::string>) override { return {}; }
    Result<> row(Task&, std::span<const query::Cell>) override {
      ++rows;
      return {};
    }
    size_t rows = 0;
  } count;
  ColdSite site;
  site.drop();
  site.store.suffer(Trouble::kAway, 3_s);
  site.run([&](Task& task, client::Cluster& at) {
    EXPECT_TRUE(query::run(task, at, nullptr, "SELECT * FROM t", {}, count));
  });
  EXPECT_EQ(count.rows, site.committed.size());
  sim::SimCluster& copy = site.add_second(tiny_objects(1), "");
  copy.mirror_sources = [&](uint32_t, const std::string&) { return site.cluster.bootstrap(); };
  site.world.run_for(40_s);
  site.store.suffer(Trouble::kAway, 25_s);
  site.run(copy, [](Task& task, client::Cluster& at) {
    ASSERT_TRUE(admin::add_mirror(task, at, {.name = "m", .source = "m", .topics = "t"}, soon(at)));
  });
  site.world.run_for(60_s);
  EXPECT_EQ(site.read(copy).values, site.committed);
}

TEST(Borrowing, HistoryIsReadableAtOnceAndOutlivesItsSource) {
  ColdSite site;
  site.drop();
  site.run([](Task& task, client::Cluster& at) {
    ASSERT_TRUE(admin::create_backup(task, at, true, soon(at)));
  });
  const std::string bad = site.keys().at(3);
  site.store.objects[bad].bytes[100] ^= 1;
  sim::SimCluster& copy = site.add_second(tiny_objects(1));
  site.run(copy, [&](Task& task, client::Cluster& at) {
    ASSERT_TRUE(admin::restore_backup(task, at, {.source = "prod"}, {}, soon(at)));
    EXPECT_EQ(read_from(task, at).epoch, 0);
  });
  EXPECT_GE(site.replica(copy).epoch_end(0).end, ColdSite::kEnd);
  site.world.run_for(20_s);
  const auto copied_end = [&] { return site.replica(copy).tiering().applied()->copied_end; };
  EXPECT_EQ(copied_end(), tier::parse_key(site.keys()[2].substr(5)).value().id.end);
  EXPECT_EQ(site.read(copy, Offset(120)).values, site.read(site.cluster, Offset(120)).values);
  site.store.objects[bad].bytes[100] ^= 1;
  site.world.run_for(60_s);
  EXPECT_EQ(copied_end(), ColdSite::kEnd);
  for (const std::string& key : site.keys()) site.store.objects.erase(key);
  EXPECT_EQ(site.read(copy).values, site.committed);
}

ErrorCode code_of(Site& site, const TierRequest& request) {
  ErrorCode code = {};
  site.run([&](Task& task, client::Cluster& at) {
    if (const auto got = admin::ask_tiers(task, at, request, soon(at)); !got)
      code = client::kafka_code(got.error());
  });
  return code;
}

TEST(TierRequests, EachActionNeedsItsRight) {
  constexpr ErrorCode kDenied = ErrorCode::kClusterAuthorizationFailed;
  sim::ClusterOptions options = tiny_objects(1);
  options.config.security.acls = security::AclMode::kEnforce;
  Site site(1, options);
  const auto needs = [&](security::Operation operation, const std::vector<TierRequest>& requests) {
    for (const TierRequest& request : requests) EXPECT_EQ(code_of(site, request), kDenied);
    submit(site, CreateRulesCommand{{{.type = security::ResourceType::kCluster,
                                      .name = "kafka-cluster",
                                      .principal = "User:*",
                                      .operation = operation}}});
    for (const TierRequest& request : requests) EXPECT_NE(code_of(site, request), kDenied);
  };
  needs(security::Operation::kDescribe, {{Action::kStatus}, {Action::kBackups}, {Action::kLines}});
  needs(security::Operation::kAlter, {{Action::kCheck},
                                      {Action::kVerify},
                                      {Action::kCreate},
                                      {Action::kKeep},
                                      {.action = Action::kBackups, .restore = {.source = "prod"}}});
  for (const Action action : {Action::kRemove, Action::kClaim, Action::kPurge, Action::kRestore})
    EXPECT_EQ(code_of(site, {action}), kDenied);
  EXPECT_EQ(code_of(site, {Action::kHold}), ErrorCode::kInvalidRequest);
  EXPECT_EQ(code_of(site, {.action = Action::kBackups, .restore = {.source = "../prod"}}),
            ErrorCode::kInvalidRequest);
  EXPECT_EQ(code_of(site, {.name = std::string(1_MiB, 'x')}), ErrorCode::kMessageTooLarge);
}

TEST(TierRequests, ReachAllShardsThroughAControllerWithoutWaitingForADeadBroker) {
  sim::ClusterOptions options = tiny_objects(4);
  options.seeds = options.controllers = 1;
  options.shards = {1, 2, 3};
  Site site(1, options);
  site.run([](Task& task, client::Cluster& at) {
    ASSERT_TRUE(client::Admin(at).create_topic(task, {"t", 24, 3, {{"taffrail.backup", "true"}}},
                                               soon(at)));
  });
  site.world.run_for(2_s);
  site.world.power_cut(site.cluster.broker(3));
  site.world.run_for(4_s);
  site.run([&](Task& task, client::Cluster& at) {
    EXPECT_EQ(admin::verify_objects(task, at, "t", soon(at)).value().partitions.size(), 24U);
    const Instant asked = at.runtime().now();
    const auto partitions = admin::ask_tiers(task, at, {}, soon(at)).value().partitions;
    EXPECT_LT(at.runtime().now() - asked, 1_s);
    EXPECT_EQ(partitions.size(), 24U);
    EXPECT_EQ(std::ranges::count(partitions, kNoBroker, &TierPartition::leader), 0);
    const auto nodes = admin::ask_tiers(task, at, {Action::kCheck}, soon(at)).value().findings;
    EXPECT_EQ(nodes.size(), 4U);
    EXPECT_EQ(std::ranges::count(nodes, true, &TierFinding::is_problem), 1);
  });
}

}  // namespace
}  // namespace taffrail::test
