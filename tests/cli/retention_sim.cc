// Goal: no single broker's setting deletes for all, and a change of retention says what it deletes.
// Method: commands as they are typed, against brokers whose configurations differ.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"
#include "partition/partition.h"

namespace taffrail::cli::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

// Four brokers that look often for what has expired. `first` changes only the first of them.
Terminal with_odd_broker(const std::function<void(NodeConfig&)>& first) {
  return {1, [=](sim::World&) {
            sim::ClusterOptions options{.brokers = 4, .seeds = 3, .config = {}};
            NodeConfig& all = options.config;
            all.housekeeping_interval = all.groups.retention_check =
                all.transactions.expiration_check = 500_ms;
            all.groups.offsets_retention = all.producer_expiration =
                all.transactions.id_expiration = 3_s;
            all.groups.offsets_partitions = all.transactions.partitions = 1;
            options.adjust = [=](uint32_t i, NodeConfig& config) {
              if (i == 0) first(config);
            };
            return options;
          }};
}

void produce_ancient(Terminal& t, const std::string& topic) {
  t.ok({"produce", topic, "-f", "%d %k %v\\n"}, "1000 k a\n1000 k b\n");
}

std::string records_after_a_while(Terminal& t, const std::string& topic) {
  t.world.run_for(5_s);
  return t.ok({"consume", topic, "-e"});
}

TEST(DifferingSettings, AnAddedBrokerDeletesNothingThatOthersKeep) {
  Terminal t = with_odd_broker([](NodeConfig& c) { c.static_configs["log.retention.ms"] = "-1"; });
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "4:2:3"});
  t.world.kill(t.cluster.broker(0));
  t.world.run_for(10_s);
  produce_ancient(t, "t");
  ASSERT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--topic", "t", "--all"}),
              HasSubstr(" retention.ms=-1 "));
  EXPECT_THAT(t.type({"cluster", "health", "-o", "json"}).out,
              HasSubstr("the value of broker 1 applies"));
  const auto refusal = HasSubstr("log.retention.ms would then change from -1 to 604800000");
  EXPECT_THAT(t.type({"cluster", "decommission", "1"}).error, refusal);
  EXPECT_THAT(t.type({"kafka-cluster", "unregister", "--id", "1"}).error, refusal);
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  t.ok({"cluster", "decommission", "1"});
  EXPECT_EQ(t.type({"cluster", "config", "--broker", "4", "-C", "log.retention.ms=1000"}).error,
            "");
  EXPECT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.type({"cluster", "config", "--default", "log.retention.ms"}).error,
              HasSubstr("deletes up to 2 records of topic t\n"));
  EXPECT_EQ(records_after_a_while(t, "t"), "");
}

TEST(DifferingSettings, NoBrokerCompactsWhileOneHasItsCleanerOff) {
  Terminal t =
      with_odd_broker([](NodeConfig& c) { c.static_configs["log.cleaner.threads"] = "0"; });
  t.ok({"cluster", "config", "-C", "log.cleaner.backoff.ms=500"});
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "4", "--config",
        "cleanup.policy=compact", "--config", "max.compaction.lag.ms=1000"});
  produce_ancient(t, "t");
  ASSERT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.type({"cluster", "decommission", "1"}).error,
              HasSubstr("log.cleaner.threads would then change from 0 to 1"));
  t.ok({"cluster", "config", "-C", "log.cleaner.threads=1"});
  EXPECT_EQ(records_after_a_while(t, "t"), "b\n");
}

TEST(DifferingSettings, CountBeforeTheFormatLevelRises) {
  Terminal t(2, [](sim::World&) {
    sim::ClusterOptions options;
    options.config.housekeeping_interval = 500_ms;
    options.config.format_limit = 4;
    options.adjust = [](uint32_t i, NodeConfig& config) {
      if (i == 0) config.static_configs["log.cleanup.policy"] = "compact";
    };
    return options;
  });
  for (const uint32_t i : {0U, 1U}) {
    t.cluster.set_format_limit(i, INT16_MAX);
    t.world.kill(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
    ASSERT_TRUE(t.cluster.await_serving(60_s));
  }
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "2"});
  produce_ancient(t, "t");
  EXPECT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.ok({"cluster", "health", "-o", "json"}), HasSubstr("no policy in common"));
}

TEST(DifferingSettings, ANewBrokerWaitsForThoseOfAnEarlierRelease) {
  Terminal t(4, [](sim::World&) {
    sim::ClusterOptions options;
    options.config.housekeeping_interval = 500_ms;
    options.config.format_limit = 4;
    options.adjust = [](uint32_t i, NodeConfig& config) {
      if (i == 0) config.static_configs["log.retention.ms"] = "-1";
    };
    return options;
  });
  const auto upgrade = [&](uint32_t i) {
    t.cluster.set_format_limit(i, INT16_MAX);
    t.world.kill(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
    ASSERT_TRUE(t.cluster.await_serving(60_s));
    t.world.run_for(2_s);
  };
  t.world.kill(t.cluster.broker(2));
  t.world.wipe(t.cluster.broker(2));
  for (const uint32_t i : {2U, 1U, 2U, 1U}) upgrade(i);
  for (const std::string broker : {"2", "3"}) {
    t.ok({"kafka-topics", "--create", "--topic", "on" + broker, "--replica-assignment", broker});
    produce_ancient(t, "on" + broker);
  }
  EXPECT_EQ(records_after_a_while(t, "on2"), "");
  ASSERT_EQ(records_after_a_while(t, "on3"), "a\nb\n");
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("retention waits"));
  upgrade(0);
  EXPECT_EQ(records_after_a_while(t, "on3"), "a\nb\n");
  EXPECT_FALSE(t.ok({"cluster", "health"}).contains("retention waits"));
  t.ok({"cluster", "config", "-C", "log.retention.ms=1"});
  EXPECT_EQ(records_after_a_while(t, "on3"), "");
}

TEST(DifferingSettings, ABrokerOfAnEarlierReleaseStaysUntilTheValuesAreChosen) {
  Terminal t(5, [](sim::World&) {
    sim::ClusterOptions options{.brokers = 4, .seeds = 3, .config = {}};
    options.config.housekeeping_interval = 500_ms;
    options.config.format_limit = 4;
    options.adjust = [](uint32_t i, NodeConfig& config) {
      if (i == 0) config.static_configs["log.retention.ms"] = "-1";
    };
    return options;
  });
  for (const uint32_t i : {1U, 2U, 3U}) {
    t.cluster.set_format_limit(i, INT16_MAX);
    t.world.kill(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
    ASSERT_TRUE(t.cluster.await_serving(60_s));
  }
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1"});
  produce_ancient(t, "t");
  ASSERT_THAT(t.type({"cluster", "decommission", "1"}).error,
              HasSubstr("-C log.cleanup.policy=delete -C log.retention.ms=604800000`"));
  t.ok({"cluster", "config", "-C", "log.cleaner.delete.retention.ms=86400000", "-C",
        "log.cleaner.min.compaction.lag.ms=0", "-C", "log.cleanup.policy=delete", "-C",
        "log.retention.ms=-1"});
  t.ok({"cluster", "decommission", "1"});
  EXPECT_EQ(records_after_a_while(t, "t"), "a\nb\n");
}

TEST(DifferingSettings, AnUpgradeThatReplacesAllBrokersPausesRetention) {
  bool keeps = true;
  Terminal t(6, [&](sim::World&) {
    sim::ClusterOptions options;
    options.config.housekeeping_interval = 500_ms;
    options.config.format_limit = 4;
    options.adjust = [&](uint32_t, NodeConfig& config) {
      if (keeps) config.static_configs["log.retention.ms"] = "-1";
    };
    return options;
  });
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  produce_ancient(t, "t");
  keeps = false;
  for (const uint32_t i : {0U, 1U, 2U}) {
    t.cluster.set_format_limit(i, INT16_MAX);
    t.world.kill(t.cluster.broker(i));
    t.world.wipe(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
    ASSERT_TRUE(t.cluster.await_serving(60_s));
    t.world.run_for(20_s);
  }
  ASSERT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.type({"cluster", "health", "-o", "json"}).out, HasSubstr("replaced all brokers"));
  EXPECT_THAT(t.type({"cluster", "config", "--default", "taffrail.retention.paused"}).error,
              HasSubstr("deletes up to 2 records of topic t\n"));
  EXPECT_EQ(records_after_a_while(t, "t"), "");
}

// A node may register before it has applied its earlier registration.
TEST(DifferingSettings, AnUpgradeOfAllBrokersAtOnceIsRecognized) {
  for (const uint32_t brokers : {1U, 3U}) {
    SCOPED_TRACE(brokers);
    Terminal t(7, [&](sim::World&) {
      sim::ClusterOptions options{.brokers = brokers, .seeds = brokers, .config = {}};
      options.config.format_limit = 4;
      return options;
    });
    for (uint32_t i = 0; i < brokers; ++i) {
      t.cluster.set_format_limit(i, INT16_MAX);
      t.world.kill(t.cluster.broker(i));
      t.world.restart(t.cluster.broker(i));
    }
    ASSERT_TRUE(t.cluster.await_serving(60_s));
    t.world.run_for(5_s);
    const std::string configs = t.ok({"cluster", "config"});
    EXPECT_THAT(configs, ContainsRegex("taffrail.strict +false"));
    EXPECT_FALSE(configs.contains("taffrail.retention.paused"));
  }
}

TEST(DifferingSettings, AReplacedMachineShortensNothing) {
  bool keeps = true;
  Terminal t = with_odd_broker([&](NodeConfig& c) {
    if (keeps) c.static_configs["log.retention.ms"] = "-1";
  });
  t.ok({"topic", "create", "t", "-p", "1"});
  produce_ancient(t, "t");
  keeps = false;
  t.world.kill(t.cluster.broker(0));
  t.world.wipe(t.cluster.broker(0));
  t.world.restart(t.cluster.broker(0));
  t.world.run_for(15_s);
  ASSERT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  ASSERT_FALSE(t.world.stops().empty());
  EXPECT_THAT(t.world.stops().back().why, HasSubstr("from -1 to 604800000"));
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  if (!t.world.up(t.cluster.broker(0))) t.world.restart(t.cluster.broker(0));
  EXPECT_TRUE(t.cluster.await_serving(60_s));
}

TEST(DifferingSettings, TheLongestExpiriesApply) {
  bool keeps = true;
  Terminal t = with_odd_broker([&](NodeConfig& c) {
    if (keeps)
      c.groups.offsets_retention = c.producer_expiration = c.transactions.id_expiration = 600_s;
  });
  t.ok({"cluster", "drain", "1"});
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "4"});
  t.ok({"produce", "t", "-v", "1", "--txn", "the-id"});
  t.ok({"consume", "t", "--group", "the-group", "-n", "1"});
  EXPECT_THAT(t.ok({"cluster", "config", "--broker", "4", "--all"}),
              ContainsRegex("offsets.retention.minutes +10 "));
  const auto expect_kept = [&] {
    t.world.run_for(10_s);
    EXPECT_EQ(t.ok({"group", "ls"}).contains("the-group"), keeps);
    EXPECT_EQ(t.ok({"txn", "ls"}).contains("the-id"), keeps);
    const auto replicas = t.cluster.node(3)->partitions();
    EXPECT_EQ(
        std::ranges::any_of(replicas, [](const Partition* p) { return !p->producers().empty(); }),
        keeps);
  };
  expect_kept();
  keeps = false;
  t.world.kill(t.cluster.broker(0));
  t.world.restart(t.cluster.broker(0));
  expect_kept();
}

TEST(RetentionChange, WarnsOfAPausedTopicOnlyWhenThePauseEnds) {
  Terminal t(3);
  t.ok({"topic", "create", "t", "-C", "retention.ms=-1"});
  produce_ancient(t, "t");
  const std::string pause = "taffrail.retention.paused";
  EXPECT_EQ(t.type({"topic", "alter", "t", "-C", "retention.ms=1d", "-C", pause + "=true"}).error,
            "");
  EXPECT_EQ(t.type({"topic", "alter", "t", "-C", "retention.ms=1h"}).error, "");
  EXPECT_EQ(records_after_a_while(t, "t"), "a\nb\n");
  EXPECT_THAT(t.type({"topic", "alter", "t", "--default", pause}).error,
              HasSubstr("up to 2 records"));
}

TEST(RetentionChange, AsksOnATerminalAndWarnsElsewhere) {
  Terminal t(3);
  t.ok({"topic", "create", "t", "-C", "retention.ms=-1"});
  produce_ancient(t, "t");
  t.ok({"produce", "t"}, "c\n");
  t.host.on_terminal = true;
  const auto declined = [&](const std::string& flag, const std::string& change) {
    const Said said = t.type({"topic", "alter", "t", flag, change}, "\n");
    EXPECT_NE(said.code, ExitCode::kOk);
    return said.error;
  };
  EXPECT_THAT(declined("-C", "retention.ms=7"), HasSubstr("up to 3 records of topic t. Continue?"));
  EXPECT_THAT(declined("--default", "retention.ms"), HasSubstr("up to 2 records"));
  EXPECT_THAT(declined("-C", "retention.bytes=0"), HasSubstr("about 3 records"));
  EXPECT_THAT(declined("-C", "cleanup.policy=compact"),
              HasSubstr("each key among up to 3 records"));
  t.ok({"cluster", "config", "-C", "log.retention.ms=7"});
  t.ok({"topic", "alter", "t", "-C", "cleanup.policy=", "-C", "retention.ms=7"});
  EXPECT_THAT(declined("--default", "cleanup.policy"), HasSubstr("up to 3 records"));
  EXPECT_EQ(records_after_a_while(t, "t"), "a\nb\nc\n");
  for (const std::string way : {"answer", "flag", "script"}) {
    t.host.on_terminal = way != "script";
    t.ok({"topic", "create", way, "-C", "retention.ms=-1"});
    produce_ancient(t, way);
    std::vector<std::string> words{"topic", "alter", way, "-C", "retention.ms=1d"};
    if (way == "flag") words.emplace_back("--yes");
    EXPECT_THAT(t.type(words, way == "answer" ? "y\n" : "").error, HasSubstr("up to 2 records"));
    EXPECT_EQ(records_after_a_while(t, way), "");
  }
}

TEST(RetentionChange, AnAnswerDoesNotCoverALaterTopicOfTheSameName) {
  const auto replace = [](Task& task, client::Cluster& cluster, Instant deadline) {
    EXPECT_TRUE(client::Admin(cluster).delete_topic(task, "t", deadline));
    EXPECT_TRUE(client::Admin(cluster).create_topic(task, {"t", 1, 3}, deadline));
    client::Producer producer(cluster, {});
    EXPECT_TRUE(producer.send(task, "t", 0, {"k", "new"}).value().wait(task, deadline));
    producer.close(task);
  };
  const std::vector<std::string> commands[] = {{"topic", "alter", "t", "-C", "retention.ms=7"},
                                               {"cluster", "config", "-C", "log.retention.ms=7"},
                                               {"topic", "move", "t", "0", "1"}};
  for (const auto& words : commands) {
    Terminal t(3, 3);
    t.ok({"produce", "t"}, "old\n");
    t.host.on_terminal = true;
    const Said refused = t.type_with_step(words, replace, "y\n");
    EXPECT_THAT(refused.error, HasSubstr("a topic that the question did not cover"));
    EXPECT_NE(refused.code, ExitCode::kOk);
    EXPECT_EQ(records_after_a_while(t, "t"), "new\n");
    t.ok(words, "y\n");
  }
}

}  // namespace
}  // namespace taffrail::cli::test
