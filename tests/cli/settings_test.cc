// Goal: the table of settings, which `taffrail serve --keys` and the manual print, tells the truth.
// Method: what it says of each setting is tried out on the reader of configuration files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <charconv>
#include <set>

#include "cli/app.h"
#include "cli/node/node_file.h"
#include "settings/node_settings.h"

namespace taffrail::cli {
namespace {

using testing::HasSubstr;
using testing::Not;

Result<NodeConfig> with(const std::string& key, const std::string& value) {
  std::string of_listener = key;
  if (const size_t at = key.find("<NAME>"); at != std::string::npos)
    of_listener.replace(at, 6, "PLAINTEXT");
  const std::vector<std::string> set{of_listener + "=" + value};
  return parse_node_file(example_node_file(), "example", set);
}

/// "1 to 1024": both ends.
std::optional<std::pair<int64_t, int64_t>> ends(const std::string& range) {
  std::pair<int64_t, int64_t> out;
  const char* const end = range.data() + range.size();
  const auto first = std::from_chars(range.data(), end, out.first);
  if (first.ec != std::errc() || !std::string_view(first.ptr, end).starts_with(" to "))
    return std::nullopt;
  const auto last = std::from_chars(first.ptr + 4, end, out.second);
  if (last.ec != std::errc() || last.ptr != end) return std::nullopt;
  return out;
}

TEST(Settings, AreExplainedInWholeSentences) {
  std::set<std::string> keys;
  for (const NodeSetting& key : node_settings()) {
    EXPECT_TRUE(keys.insert(key.key).second) << key.key << " stands there twice";
    EXPECT_GT(key.help.size(), 20u) << key.key;
    EXPECT_TRUE(key.help.ends_with(".")) << key.key;
    EXPECT_FALSE(key.kind.empty()) << key.key;
  }
  EXPECT_GT(keys.size(), 30u);
}

TEST(Settings, DefaultsAreWhatAFileWithoutThemMeans) {
  const auto plain = parse_node_file(example_node_file(), "example");
  ASSERT_TRUE(plain) << plain.error().text();
  size_t tried = 0;
  for (const NodeSetting& key : node_settings()) {
    if (key.standard.empty() || key.standard == "required" || key.standard == "as bound" ||
        key.standard == "cores" || key.standard == "by memory")
      continue;
    const auto same = with(key.key, key.standard);
    ASSERT_TRUE(same) << key.key << ": " << same.error().text();
    EXPECT_EQ(*same, *plain) << key.key << " = " << key.standard;
    ++tried;
  }
  EXPECT_GT(tried, 25u);
}

TEST(Settings, RangesEndWhereTheySay) {
  size_t tried = 0;
  for (const NodeSetting& key : node_settings()) {
    const auto range = ends(key.range);
    if (!range) continue;
    const std::string refusal = key.key.substr(key.key.find('>') + 1) + " must be a number from";
    for (const int64_t good : {range->first, range->second}) {
      const auto config = with(key.key, std::to_string(good));
      // It may still contradict another setting.
      if (!config) {
        EXPECT_THAT(config.error().message, Not(HasSubstr(refusal))) << good;
      }
    }
    for (const int64_t bad : {range->first - 1, range->second + 1}) {
      const auto config = with(key.key, std::to_string(bad));
      ASSERT_FALSE(config) << key.key << " = " << bad;
      EXPECT_THAT(config.error().message, HasSubstr(refusal));
    }
    ++tried;
  }
  EXPECT_GT(tried, 20u);
}

TEST(Settings, ArePrintedWithTheirNamesInKafka) {
  const auto printed = [](const std::vector<std::string>& arguments) {
    const auto parsed = parse_command_line(arguments);
    return std::holds_alternative<Answer>(parsed) ? std::get<Answer>(parsed).out : std::string();
  };
  EXPECT_THAT(printed({"serve", "--keys", "-o", "json"}),
              HasSubstr(R"({"key":"node.rack","kafka":"broker.rack","type":"text")"));
  EXPECT_THAT(printed({"serve", "--keys"}), HasSubstr("\ntopics.partitions"));
  EXPECT_EQ(printed({"serve", "--example"}), example_node_file());
}

}  // namespace
}  // namespace taffrail::cli
