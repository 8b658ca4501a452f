// Goal: no id or version is given twice or lost (I-H1, I-H2), and each version is checked against
// its real predecessor (I-H3). Method: several gateways on a simulated cluster, under faults.
#include "controller/controller.h"
#include "registry/support/registry_world.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {
namespace {

uint32_t schemas_leader(RegistryWorld& w) {
  const TopicRecord* topic =
      w.cluster().newest_controller()->image().find_topic(std::string_view("_schemas"));
  return w.cluster().leader_of({topic->id, 0}).value();
}

/// Sends all bodies at once, through the gateways in turn.
std::vector<Reply> register_at_once(RegistryWorld& w, uint32_t gateways,
                                    const std::vector<std::pair<std::string, std::string>>& all) {
  std::vector<Reply> replies(all.size());
  w.run([&](Task& task, Runtime& runtime) {
    Scope scope;
    for (uint32_t i = 0; i < all.size(); ++i)
      runtime.spawn(scope, "writer", [&, i](Task& writer) {
        const http::Request request{.method = "POST",
                                    .path = fmt::format("/subjects/{}/versions", all[i].first),
                                    .headers = {{"Content-Type", "application/json"}},
                                    .body = schema_body(all[i].second)};
        http::Client client(runtime, w.url(i % gateways));
        replies[i] = {client.send(writer, request, w.soon()).value_or(http::Response{0})};
      });
    scope.join(task);
  });
  return replies;
}

TEST(RegistryCommits, CompetingGatewaysGiveNothingTwiceThroughFailovers) {
  uint64_t conflicts = 0;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    RegistryWorld w({.brokers = 3, .gateways = 3, .seed = seed});
    std::vector<std::pair<std::string, std::string>> all;
    for (int i = 0; i < 60; ++i)
      all.emplace_back(fmt::format("s{}", i % 4), order_with(fmt::format("f{}", i)));
    uint64_t appends = 0;
    w.world.on_note = [&](const NoteKind& kind, sim::NodeId, Task*) {
      if (kind.name() != "registry.append" || ++appends != 20 + 7 * seed) return;
      w.world.after(Duration{static_cast<int64_t>(seed) * 200'000}, [&] {
        const sim::NodeId leader = w.broker(schemas_leader(w));
        seed % 2 == 0 ? w.world.kill(leader) : w.world.isolate(leader);
      });
    };
    const std::vector<Reply> replies = register_at_once(w, 3, all);
    w.world.on_note = nullptr;
    std::set<int64_t> ids;
    for (size_t i = 0; i < all.size(); ++i) {
      ASSERT_EQ(replies[i].status, 200) << seed << replies[i].body;
      const json::Value given = replies[i].json();
      EXPECT_TRUE(ids.insert(*given.find("id")->integer()).second) << seed;
      const json::Value stored = w.read(fmt::format("/subjects/{}/versions/{}", all[i].first,
                                                    given.find("version")->text()),
                                        static_cast<uint32_t>(i + 1) % 3)
                                     .json();
      EXPECT_EQ(*stored.find("id"), *given.find("id")) << seed;
      EXPECT_EQ(*stored.find("schema")->string(), all[i].second) << seed;
    }
    EXPECT_EQ(*ids.rbegin(), 60) << seed;
    conflicts += w.noted("registry.conflict");
  }
  EXPECT_GT(conflicts, 0u);
}

TEST(RegistryCommits, AWriterDoesNotWaitForABatchThatAReaderHasFetched) {
  RegistryWorld w({.gateways = 1});
  w.add("first", order_with("f"));
  w.run([&](Task& task, Runtime& runtime) {
    Scope scope;
    Duration longest;
    runtime.spawn(scope, "reader", [&](Task& reader) {
      http::Client client(runtime, w.url(0));
      for (Instant began = runtime.now();
           client.send(reader, {.method = "GET", .path = "/subjects"}, w.soon());)
        longest = std::max(longest, runtime.now() - std::exchange(began, runtime.now()));
    });
    http::Client client(runtime, w.url(0));
    for (int i = 0; i < 40; ++i)
      EXPECT_TRUE(client.send(task,
                              {.method = "POST",
                               .path = fmt::format("/subjects/s{}/versions", i),
                               .headers = {{"Content-Type", "application/json"}},
                               .body = schema_body(order_with("f"))},
                              w.soon()));
    scope.cancel();
    scope.join(task);
    EXPECT_GT(longest, Duration());
    EXPECT_LT(longest.ms(), 80);
  });
}

TEST(RegistryCommits, OnlyOneOfSeveralIncompatibleSchemasFollowsAVersion) {
  RegistryWorld w({.gateways = 2});
  w.add("a", order_with("first"));
  std::vector<std::pair<std::string, std::string>> all;
  for (const char* name : {"A", "B", "C", "D"})
    all.emplace_back("b", fmt::format(R"({{"type":"record","name":"{}","fields":[]}})", name));
  std::multiset<int> codes;
  for (const Reply& reply : register_at_once(w, 2, all)) codes.insert(reply.code());
  EXPECT_EQ(codes, (std::multiset{200, 40901, 40901, 40901}));
  EXPECT_GT(w.noted("registry.recheck"), 0u);
}

TEST(RegistryCommits, AnUnansweredDeletionOfTheLatestVersionDeletesOne) {
  RegistryWorld w({.brokers = 3});
  for (const char* field : {"a", "b", "c"}) w.add("s", order_with(field));
  const sim::NodeId leader = w.broker(schemas_leader(w));
  w.world.on_note = [&](const NoteKind& kind, sim::NodeId, Task*) {
    if (kind.name() != "registry.append") return;
    w.world.after(Duration(), [&] {
      w.world.on_note = nullptr;
      w.world.block(leader, w.machine(0));
      w.world.after(8_s, [&] { w.world.heal(); });
    });
  };
  EXPECT_EQ(w.remove("/subjects/s/versions/latest").body, "3");
  EXPECT_EQ(w.read("/subjects/s/versions").body, "[1,2]");
  EXPECT_EQ(w.noted("registry.recognize"), 1u);
}

TEST(RegistryCommits, ADeposedLeaderAnswersNoReadButKnownIdsAreServed) {
  RegistryWorld w({.brokers = 3, .gateways = 2});
  w.add("s", order_with("a"));
  const uint32_t leader = schemas_leader(w);
  for (uint32_t i = 0; i < 3; ++i) {
    if (i == leader) continue;
    for (const sim::NodeId cut_off : {w.broker(leader), w.machine(0)}) {
      w.world.block(cut_off, w.broker(i));
      w.world.block(w.broker(i), cut_off);
    }
  }
  w.world.pause(w.broker(leader));
  EXPECT_EQ(w.remove("/subjects/s", 1).body, "[1]");
  w.world.resume(w.broker(leader));
  EXPECT_EQ(w.add("s", order_with("a")), -50001);
  EXPECT_EQ(w.read("/schemas/ids/1").status, 200);
  w.world.heal();
  EXPECT_EQ(w.read("/subjects").body, "[]");
}

TEST(RegistryCommits, AGatewayThatMissedATombstoneForgetsTheSchema) {
  RegistryWorld w({.gateways = 2});
  w.add("kept", order_with("a"));
  w.add("gone", order_with("b"));
  w.alter_schemas({{"segment.ms", "1000"},
                   {"delete.retention.ms", "0"},
                   {"min.cleanable.dirty.ratio", "0"},
                   {"max.compaction.lag.ms", "1000"}});
  EXPECT_EQ(w.read("/subjects", 1).body, R"(["gone","kept"])");
  w.world.pause(w.machine(1));
  w.remove("/subjects/gone");
  w.remove("/subjects/gone?permanent=true");
  for (const char* level : {"NONE", "FULL", "NONE", "FULL"}) {
    w.put("/config", fmt::format(R"({{"compatibility":"{}"}})", level));
    w.world.run_for(90_s);
  }
  w.world.resume(w.machine(1));
  EXPECT_EQ(w.read("/subjects?deleted=true", 1).body, R"(["kept"])");
  EXPECT_EQ(w.noted("registry.reload"), 1u);
  w.restart_gateway(0);
  EXPECT_EQ(w.add("new", order_with("c")), 3);
}

TEST(RegistryCommits, ATopicThatIsCreatedAgainIsReadAgain) {
  RegistryWorld w({.gateways = 2});
  w.add("old", order_with("a"), {}, 1);
  EXPECT_EQ(w.read("/subjects").body, R"(["old"])");
  w.world.pause(w.machine(1));
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).delete_topic(task, "_schemas", w.soon()));
  });
  EXPECT_EQ(w.read("/subjects").body, "[]");
  EXPECT_EQ(w.add("new", order_with("b")), 2) << "a running gateway reuses no id that it has seen";
  w.world.resume(w.machine(1));
  EXPECT_EQ(w.read("/subjects", 1).body, R"(["new"])");
  EXPECT_THAT(w.warnings, testing::HasSubstr("the topic was deleted and created again"));
}

TEST(RegistryCommits, ALogThatAnUncleanElectionCutIsReadAgain) {
  RegistryWorld w({.brokers = 3, .gateways = 2});
  w.add("kept", order_with("a"));
  w.world.run_for(1_s);
  const uint32_t survivor = (schemas_leader(w) + 1) % 3;
  w.world.kill(w.broker(survivor));
  EXPECT_EQ(w.add("lost", order_with("b"), {}, 1), 2);
  w.world.pause(w.machine(1));
  w.cluster().set_unclean(survivor, true);
  for (const uint32_t i : {(survivor + 1) % 3, (survivor + 2) % 3}) {
    w.world.kill(w.broker(i));
    w.world.wipe(w.broker(i));
  }
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.broker(i));
  ASSERT_TRUE(w.cluster().await_serving(120_s));
  w.world.run_for(5_s);
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    const Result<> done = client::Admin(kafka).elect_unclean(task, {"_schemas", 0}, w.soon());
    EXPECT_TRUE(done) << done.error().text();
  });
  EXPECT_GT(w.add("new", order_with("c")), 0) << w.last_body;
  EXPECT_GT(w.add("new", order_with("d")), 0);
  w.world.resume(w.machine(1));
  EXPECT_EQ(w.read("/subjects", 1).body, R"(["kept","new"])");
  EXPECT_EQ(w.read("/subjects/new/versions", 1).body, "[1,2]");
}

TEST(RegistryCommits, TheTopicGetsThreeReplicasAlthoughABrokerIsDownAndTheDefaultIsOne) {
  RegistryWorld w({.brokers = 3, .adjust_cluster = [](sim::ClusterOptions& options, auto&) {
                     options.config.default_replication_factor = 1;
                   }});
  w.world.kill(w.broker(2));
  w.world.run_for(30_s);
  EXPECT_EQ(w.add("a", order_with("a")), 1) << w.last_body;
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_EQ(kafka.topic(task, "_schemas", w.soon())->partitions[0].replicas.size(), 3u);
  });
}

}  // namespace
}  // namespace taffrail::test
