// Goal: a configuration means what it says or is refused with the place and the remedy.
// Method: files as people write them, and with every mistake that they make.
#include "cli/node/node_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "settings/shard_defaults.h"

namespace taffrail::cli {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

constexpr std::string_view kGood = R"([node]
id = 2
rack = "b"
data = "/var/lib/taffrail"
shards = 2

[cluster]
seeds = ["tf-1:19092", "tf-2:19092", "tf-3:19092"]

[internal]
bind = "0.0.0.0:19092"
advertise = "tf-2:19092"

[listen.PLAINTEXT]
bind = "0.0.0.0:9092"
advertise = "kafka-2.example.org:9092"

[listen.LOCAL]
bind = "127.0.0.1:9093"

[topics]
partitions = 6
auto_create = false

[raft]
heartbeat_ms = 50

[limits]
idle_ms = 60000
)";

TEST(NodeFile, KeysAreReadIntoTheConfig) {
  const auto config = parse_node_file(kGood, "node.toml");
  ASSERT_TRUE(config) << config.error().text();
  EXPECT_EQ(config->id, BrokerId(2));
  EXPECT_EQ(config->rack, "b");
  EXPECT_EQ(config->data_dirs, std::vector<std::string>{"/var/lib/taffrail"});
  EXPECT_EQ(config->shards, 2u);
  ASSERT_EQ(config->seeds.size(), 3u);
  EXPECT_EQ(config->seeds[2], (Endpoint{"tf-3", 19092}));
  EXPECT_EQ(config->internal.advertised, (Endpoint{"tf-2", 19092}));
  ASSERT_EQ(config->listeners.size(), 2u);
  EXPECT_EQ(config->listeners.at("PLAINTEXT").advertised, (Endpoint{"kafka-2.example.org", 9092}));
  EXPECT_EQ(config->listeners.at("LOCAL").advertised.host, "");
  EXPECT_EQ(config->default_partitions, 6);
  EXPECT_FALSE(config->auto_create_topics);
  EXPECT_EQ(config->raft.heartbeat, 50_ms);
  EXPECT_EQ(config->server.idle_max, 60_s);
  EXPECT_EQ(config->raft.election_min, RaftConfig().election_min)
      << "what is not given has its default";
}

TEST(NodeFile, AWrittenFileReadsBackTheSame) {
  const auto config = parse_node_file(kGood, "node.toml");
  ASSERT_TRUE(config);
  const std::string written = write_node_file(*config);
  const auto again = parse_node_file(written, "written");
  ASSERT_TRUE(again) << again.error().text() << "\n" << written;
  EXPECT_EQ(*again, *config);
}

TEST(NodeFile, FlagsWinOverTheFile) {
  const std::vector<std::string> set{"node.id=7", "listen.PLAINTEXT.bind=127.0.0.1:1",
                                     "cluster.seeds=a:1,b:2", "topics.auto_create=true"};
  const auto config = parse_node_file(kGood, "node.toml", set);
  ASSERT_TRUE(config) << config.error().text();
  EXPECT_EQ(config->id, BrokerId(7));
  EXPECT_EQ(config->listeners.at("PLAINTEXT").bind, (Endpoint{"127.0.0.1", 1}));
  EXPECT_EQ(config->seeds.size(), 2u);
  EXPECT_TRUE(config->auto_create_topics);
}

// No quotes come through a shell.
TEST(NodeFile, ATextOnTheCommandLineMayLookLikeANumber) {
  for (const std::string rack : {"1", "true", "a,b"}) {
    const auto config =
        parse_node_file(kGood, "node.toml", std::vector<std::string>{"node.rack=" + rack});
    ASSERT_TRUE(config) << config.error().text();
    EXPECT_EQ(config->rack, rack);
  }
}

TEST(NodeFile, ANodeMayBeSaidToHaveRunBefore) {
  EXPECT_TRUE(parse_node_file(kGood, "node.toml")->may_be_new);
  const auto config =
      parse_node_file(kGood, "node.toml", std::vector<std::string>{"node.new=false"});
  ASSERT_TRUE(config);
  EXPECT_FALSE(config->may_be_new);
  const auto again = parse_node_file(write_node_file(*config), "again");
  ASSERT_TRUE(again);
  EXPECT_FALSE(again->may_be_new);
}

std::string message(std::string text) {
  const auto config = parse_node_file(text, "node.toml");
  EXPECT_FALSE(config) << text;
  return config ? "" : config.error().message;
}

TEST(NodeFile, AnUnknownKeyIsRefusedWithItsPlaceAndTheNearestName) {
  const std::string text = message("[node]\nid = 1\n  rak = \"b\"\n");
  EXPECT_THAT(text, StartsWith("node.toml:3:"));
  EXPECT_THAT(text, HasSubstr("unknown key \"node.rak\"; did you mean \"node.rack\"?"));
  EXPECT_THAT(message("[listen.WEB]\nbnd = \"a:1\"\n"),
              HasSubstr("did you mean \"listen.WEB.bind\"?"));
  EXPECT_THAT(message("[nodes]\nid = 1\n"), HasSubstr("did you mean \"node.id\"?"));
  EXPECT_THAT(message("nonsense = 1\n"), EndsWith("unknown key \"nonsense\""));
  EXPECT_THAT(message("[broker]\nid = 1\n"), HasSubstr("Kafka's broker.id is node.id here"));
}

TEST(NodeFile, MistakesAreNamedWithTheirPlace) {
  EXPECT_THAT(message("[node]\nid = \n"), StartsWith("node.toml:"));
  EXPECT_THAT(message("[node]\nid = \"one\"\n"),
              HasSubstr("node.toml:2:1: node.id must be a number"));
  EXPECT_THAT(message("[node]\nid = -1\n"), HasSubstr("a number from 0"));
  EXPECT_THAT(message("[internal]\nbind = \"nowhere\"\n"), HasSubstr("\"HOST:PORT\""));
  EXPECT_THAT(message("[cluster]\nseeds = [1]\n"), HasSubstr("a list of strings"));
  EXPECT_THAT(message("[topics]\nauto_create = 1\n"), HasSubstr("true or false"));
  EXPECT_THAT(message("[groups]\nconsumer_migration = \"both\"\n"),
              HasSubstr("upgrade, downgrade, bidirectional or disabled"));
  EXPECT_THAT(message("[node]\nid = 1.5\n"), HasSubstr("node.id"));
}

TEST(NodeFile, MissingKeysAreNamed) {
  EXPECT_THAT(message(""), HasSubstr("node.id is missing"));
  std::string text(kGood);
  const size_t at = text.find("[listen.LOCAL]\nbind = \"127.0.0.1:9093\"");
  text.replace(at, 38, "[listen.LOCAL]\nadvertise = \"x:1\"     ");
  EXPECT_THAT(message(text), HasSubstr("listen.LOCAL.bind is missing"));
}

TEST(NodeFile, TimesThatCannotWorkTogetherAreRefused) {
  std::string text(kGood);
  text.replace(text.find("heartbeat_ms = 50"), 17, "heartbeat_ms = 400");
  EXPECT_THAT(message(text), HasSubstr("raft.heartbeat_ms"));
}

NodeConfig on_machine(uint32_t cores, std::optional<uint32_t> stored,
                      const std::vector<std::string>& set = {},
                      std::optional<ByteCount> limit = {}) {
  std::set<std::string> given;
  NodeConfig config = parse_node_file(example_node_file(), "node.toml", set, &given).value();
  fit_to_machine(config, given, {cores, limit}, stored);
  return config;
}

TEST(NodeFile, ANewNodeHasAShardForEachCoreAndKeepsThem) {
  EXPECT_EQ(on_machine(6, {}).shards, 6u);
  EXPECT_EQ(on_machine(96, {}).shards, 16u);
  EXPECT_EQ(on_machine(1, {}, {"node.data=a,b"}).shards, 2u);
  EXPECT_EQ(on_machine(6, 1).shards, 1u);
  EXPECT_EQ(on_machine(6, 4, {"node.shards=1"}).shards, 1u);
}

TEST(NodeFile, DefaultSizesAreBoundedForTheNode) {
  EXPECT_EQ(on_machine(1, {}).storage, StorageConfig());
  for (uint32_t shards = 1; shards <= 64; ++shards) {
    const NodeConfig config = on_machine(1, shards);
    EXPECT_LE(config.storage.memory * shards, shards <= 4 ? 32_MiB : 128_MiB);
    EXPECT_LE(config.storage.compaction_memory, 128_MiB);
    EXPECT_LE(config.storage.wal_segment_bytes * shards, 64_MiB);
  }
  EXPECT_EQ(on_machine(8, {}, {"storage.memory_bytes=33554432"}).storage.memory, 32_MiB);
}

TEST(NodeFile, RecentRecordsGetAnEighthOfTheMemory) {
  const auto of_shard = [](const Machine& machine, const std::vector<std::string>& set = {}) {
    std::set<std::string> given;
    NodeConfig config = parse_node_file(example_node_file(), "node.toml", set, &given).value();
    fit_to_machine(config, given, machine, {});
    EXPECT_LE(budgeted_memory(config) * machine.nodes,
              machine.memory_limit.value_or(UINT64_MAX) / 2);
    return config.storage.memory;
  };
  EXPECT_EQ(of_shard({4, {}, 2_GiB}), 64_MiB);
  EXPECT_EQ(of_shard({4, {}, 256_GiB}), 128_MiB);
  EXPECT_EQ(of_shard({1, {}, 128_MiB}), 32_MiB);
  EXPECT_EQ(of_shard({4, 1_GiB, 256_GiB}), 32_MiB);
  EXPECT_EQ(of_shard({4, 256_GiB, 1_GiB}), 32_MiB);
  EXPECT_EQ(of_shard({1, {}, 2_GiB, 4}), 64_MiB);
  EXPECT_LT(of_shard({1, 256_MiB, 256_GiB, 3}), 16_MiB);
  EXPECT_EQ(of_shard({4, {}, 256_GiB}, {"storage.memory_bytes=1GiB"}), 1_GiB);
}

TEST(NodeFile, AWrittenFileLeavesTheMemoryToTheMachine) {
  const NodeConfig config = parse_node_file(example_node_file(), "node.toml").value();
  EXPECT_THAT(write_node_file(config), testing::Not(HasSubstr("memory_bytes")));
}

TEST(NodeFile, DefaultBudgetsFitTheContainer) {
  for (ByteCount limit = 64_MiB; limit <= 4_GiB; limit *= 2)
    for (uint32_t shards = 1; shards <= 16; ++shards) {
      const NodeConfig config = on_machine(1, shards, {}, limit);
      EXPECT_LE(budgeted_memory(config), limit / 2) << shards << " shards";
      EXPECT_EQ(find_memory_excess(config, {1, limit}), std::nullopt);
    }
  EXPECT_EQ(on_machine(64, {}, {"share.memory_bytes=64MiB"}, 1_GiB), on_machine(64, {}));
  EXPECT_EQ(on_machine(64, {}, {}, 1_GiB).queues.memory, 8_MiB);
  EXPECT_EQ(on_machine(64, {}, {}, 256_MiB).shards, 4u);
}

TEST(NodeFile, TheMemoryOfMirrorsFitsTheContainer) {
  const NodeConfig config = on_machine(4, {}, {"mirror.sources_dir=s"}, 256_MiB);
  EXPECT_LE(config.mirror.memory * config.shards, 64_MiB);
  EXPECT_LE(budgeted_memory(config), 128_MiB);
}

TEST(NodeFile, GivenBudgetsStayAndAreReportedIfTheyCannotFit) {
  const NodeConfig fits = on_machine(4, {}, {"limits.memory_bytes=104857600"}, 256_MiB);
  EXPECT_EQ(fits.server.memory, 100_MiB);
  EXPECT_LE(budgeted_memory(fits), 128_MiB);
  const NodeConfig large = on_machine(4, {}, {"storage.memory_bytes=67108864"}, 256_MiB);
  EXPECT_EQ(large.storage.memory, 64_MiB);
  EXPECT_THAT(find_memory_excess(large, {4, 256_MiB}).value_or(""),
              HasSubstr("come to 258 MiB, and the cgroup allows 256 MiB"));
  EXPECT_EQ(find_memory_excess(large, {4}), std::nullopt);
}

TEST(TierTable, IsCompleteAndEachOfItsSettingsActs) {
  const std::string table =
      "[tier]\nurl = 's3://logs/a'\nendpoint = 'http://127.0.0.1:1'\nregion = 'r'\n"
      "path_style = true\ncredentials_file = 'keys'\n";
  const std::string node(example_node_file());
  const NodeConfig config = parse_node_file(node + table, "n").value();
  EXPECT_TRUE(parse_tier_file(table, "s").value() == config.tier);
  EXPECT_TRUE(parse_node_file(write_node_file(config), "n").value().tier == config.tier);
  EXPECT_FALSE(parse_tier_file(node + table, "s"));
  EXPECT_FALSE(parse_tier_file("", "s"));
  EXPECT_FALSE(parse_node_file(node + "[tier]\nregion = 'r'", "n"));
  for (const std::string wrong :
       {"url=logs", "url=s3://logs//a", "endpoint=http://127.0.0.1:1/logs", "region=a/b",
        "path_style=false", "credentials=container", "credentials=instance", "role=a",
        "credentials_url=http://127.0.0.1:1", "trusted_file=a"}) {
    const auto refused = parse_node_file(node + table, "n", std::vector{"tier." + wrong});
    ASSERT_FALSE(refused) << wrong;
    EXPECT_THAT(refused.error().message, HasSubstr("tier." + wrong.substr(0, wrong.find('='))));
  }
}

}  // namespace
}  // namespace taffrail::cli
