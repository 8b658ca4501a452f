// Goal: a duration or size with a unit means exactly what it says wherever the command line takes
// one, or is refused. Method: examples, and commands as they are typed.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/app.h"
#include "cli/base/quantity.h"
#include "cli/node/node_file.h"
#include "cli/support/typed.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

/// The plain number, or the reason for the refusal.
std::string converted(std::string_view text, BaseUnit base) {
  const Result<std::string> plain = without_unit(text, base);
  return plain ? *plain : plain.error().message;
}

TEST(Units, ConvertExactly) {
  const std::map<std::string, int64_t> durations{{"0s", 0},
                                                 {"250ms", 250},
                                                 {"90s", 90'000},
                                                 {"5m", 300'000},
                                                 {"1.5h", 5'400'000},
                                                 {"7d", 604'800'000},
                                                 {"2w", 1'209'600'000},
                                                 {".001s", 1},
                                                 {"9223372036854775807ms", INT64_MAX},
                                                 {"1.00000000000000000000000s", 1000}};
  for (const auto& [text, ms] : durations)
    EXPECT_EQ(converted(text, BaseUnit::kMilliseconds), std::to_string(ms)) << text;
  const std::map<std::string, int64_t> sizes{{"7B", 7},
                                             {"1KiB", 1024},
                                             {"0.5MiB", 524'288},
                                             {"1GiB", 1 << 30},
                                             {"1TiB", 1LL << 40},
                                             {"1kB", 1000},
                                             {"1.001MB", 1'001'000},
                                             {"1GB", 1'000'000'000},
                                             {"2TB", 2'000'000'000'000}};
  for (const auto& [text, bytes] : sizes)
    EXPECT_EQ(converted(text, BaseUnit::kBytes), std::to_string(bytes)) << text;
  EXPECT_EQ(converted("2000ms", BaseUnit::kSeconds), "2");
  EXPECT_EQ(converted("1.5ms", BaseUnit::kNanoseconds), "1500000");
}

TEST(Units, LeavePlainNumbersAlone) {
  for (const char* text : {"", "0", "-1", "+5", " 5 ", "1.0E7", "0x1d", "Infinity", "+inf"})
    EXPECT_EQ(converted(text, BaseUnit::kBytes), text);
}

TEST(Units, AreRefusedUnlessExact) {
  for (const char* text :
       {"1M", "1m", "1G", "1K", "1KB", "1gb", "1Gb", "1Gi", "1 GiB", "7d", "-1B"})
    EXPECT_THAT(converted(text, BaseUnit::kBytes), HasSubstr("is not a size")) << text;
  for (const char* text :
       {"1M", "1D", "1y", "1h30m", "1GiB", "-1d", "+1d", "1.2.3s", "1e3s", "1,5h"})
    EXPECT_THAT(converted(text, BaseUnit::kMilliseconds), HasSubstr("is not a duration")) << text;
  EXPECT_THAT(converted("0.1KiB", BaseUnit::kBytes), HasSubstr("not a whole number of bytes"));
  EXPECT_THAT(converted("1.5ms", BaseUnit::kMilliseconds), HasSubstr("not a whole number"));
  EXPECT_THAT(converted("1500ms", BaseUnit::kSeconds), HasSubstr("not a whole number of seconds"));
  EXPECT_EQ(converted("8388607TiB", BaseUnit::kBytes), "9223370937343148032");
  EXPECT_THAT(converted("8388608TiB", BaseUnit::kBytes), HasSubstr("is more than"));
  EXPECT_THAT(converted("9223372036854775808B", BaseUnit::kBytes), HasSubstr("too many digits"));
  EXPECT_THAT(converted("0.0000000000000000001s", BaseUnit::kSeconds),
              HasSubstr("too many digits"));
}

TEST(Units, AreKnownForEveryConfigThatIsADurationOrASize) {
  const auto check = [](std::string_view name) {
    const bool is_size =
        name.contains("bytes") || name.contains("throttled.rate") || name.contains("buffer.size");
    std::optional<BaseUnit> expected;
    if (is_size) expected = BaseUnit::kBytes;
    if (name.contains(".ms")) expected = BaseUnit::kMilliseconds;
    EXPECT_EQ(unit_of_config(name), expected) << name;
  };
  for (const auto keys : {topic_config_keys(), broker_config_keys(), group_config_keys()})
    for (const TopicConfigKey& key : keys) {
      check(key.name);
      check(key.broker_synonym);
    }
}

TEST(Units, ReachTheBrokersAsPlainNumbers) {
  Terminal t(1);
  t.ok({"topic", "create", "u", "-C", "retention.ms=7d", "-C", "segment.bytes=64MiB"});
  t.ok({"topic", "alter", "u", "-C", "retention.bytes=1GB", "-C", "segment.ms=60000"});
  const std::string set =
      "  retention.bytes=1000000000\n  retention.ms=604800000\n  segment.bytes=67108864\n"
      "  segment.ms=60000\n";
  EXPECT_THAT(t.ok({"topic", "show", "u"}), testing::EndsWith(set));
  EXPECT_THAT(t.ok({"cluster", "config", "-C", "log.roll.ms=12h"}), HasSubstr(" 43200000 "));

  // Nothing of a refused command takes effect.
  for (const std::string pair :
       {"segment.bytes=1m", "segment.bytes=4GiB", "retention.ms=1GiB", "min.insync.replicas=1s"}) {
    const Said said = t.type({"topic", "alter", "u", "-C", "segment.ms=1h", "-C", pair});
    EXPECT_EQ(said.code, ExitCode::kFailed) << pair;
    EXPECT_THAT(said.error, HasSubstr(pair.substr(0, pair.find('=')) + ": "));
  }
  EXPECT_NE(
      t.type({"kafka-configs", "--alter", "--topic", "u", "--add-config", "retention.ms=1d"}).code,
      ExitCode::kOk)
      << "Kafka's tools take no units";
  EXPECT_THAT(t.ok({"topic", "show", "u"}), testing::EndsWith(set));
}

TEST(Units, AreTakenByEverySettingOfANodeThatIsADurationOrASize) {
  const auto with = [](const std::string& pair) {
    return parse_node_file(example_node_file(), "node.toml", std::vector<std::string>{pair});
  };
  const NodeConfig standard = with("node.id=1").value();
  for (const NodeSetting& setting : node_settings()) {
    const bool is_time = setting.key.ends_with("_ms");
    if (!is_time && !setting.key.ends_with("_bytes")) continue;
    std::string key = setting.key;
    const size_t name_at = key.find("<NAME>");
    const std::string listener = name_at == key.npos ? "" : "PLAINTEXT";
    if (!listener.empty()) key.replace(name_at, 6, listener);
    const std::string value = text_of(setting.value(standard, listener)) + (is_time ? "ms" : "B");
    const Result<NodeConfig> config = with(key + "=" + value);
    EXPECT_TRUE(config) << config.error().message;
  }
  EXPECT_EQ(with("groups.retention_ms=30d").value().groups.offsets_retention, 2'592'000_s);
  EXPECT_EQ(with("storage.memory_bytes=1GiB").value().storage.memory, 1_GiB);
  EXPECT_EQ(with("node.leader_return_seconds=2m").value().leader_return_seconds, 120);
  EXPECT_THAT(with("node.leader_return_seconds=10s").error().message, HasSubstr("from 11 to"));
  EXPECT_EQ(with("node.rack=7d").value().rack, "7d");
  EXPECT_THAT(with("limits.idle_ms=1GiB").error().message, HasSubstr("--set limits.idle_ms: "));
  EXPECT_THAT(with("limits.idle_ms=25d").error().message, HasSubstr("from 1 to 2147483647"));
  EXPECT_FALSE(with("node.shards=2s"));
}

TEST(Units, AreTakenByFlagsThatCountSeconds) {
  const auto parsed = parse_command_line({"topic", "ls", "--timeout", "2m"});
  ASSERT_TRUE(std::holds_alternative<Invocation>(parsed));
  EXPECT_EQ(std::get<Invocation>(parsed).global.timeout_s, 120);
  for (std::vector<std::string> words :
       std::vector<std::vector<std::string>>{{"topic", "ls", "--timeout"},
                                             {"produce", "t", "--txn", "x", "--txn-timeout"},
                                             {"sim", "run", "--seed-limit"},
                                             {"sim", "shrink", "1", "--seed-limit"}}) {
    words.emplace_back();
    for (const std::string value : {"1d", "86400", "2d", "1500ms", "1MB"}) {
      words.back() = value;
      EXPECT_EQ(std::holds_alternative<Invocation>(parse_command_line(words)),
                value == "1d" || value == "86400")
          << testing::PrintToString(words);
    }
  }
}

TEST(Units, AreTakenByPlacesInThePast) {
  Terminal t(2);
  t.ok({"topic", "create", "old", "-p", "1"});
  t.ok({"produce", "old", "-v", "kept"});
  for (const char* ago : {"-1.5h", "-20000w", "-999999d"})
    t.ok({"topic", "trim", "old", "--before", ago, "--yes"});
  EXPECT_THAT(t.type({"topic", "trim", "old", "--before", "-1M", "--yes"}).error,
              HasSubstr("--before: \"1M\" is not a duration"));
  EXPECT_EQ(t.ok({"consume", "old", "-e"}), "kept\n");
}

}  // namespace
}  // namespace taffrail::cli::test
