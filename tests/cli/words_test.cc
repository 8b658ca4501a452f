// Goal: a slip of the fingers is understood, and nothing else is. Method: examples.
#include "cli/words.h"

#include <gtest/gtest.h>

#include "base/nearest_name.h"
#include "cli/records/input.h"

namespace taffrail::cli {
namespace {

TEST(NearestWord, IsTheOneThatWasMeant) {
  const std::vector<std::string> known{"partitions", "replicas", "config", "ls", "list"};
  EXPECT_EQ(nearest_name("partitons", known), "partitions");
  EXPECT_EQ(nearest_name("part", known), "partitions");
  EXPECT_EQ(nearest_name("replcias", known), "replicas");
  EXPECT_EQ(nearest_name("CONFIG", known), "config");
  EXPECT_EQ(nearest_name("lst", known), "ls");
  EXPECT_EQ(nearest_name("nonsense", known), "");
  EXPECT_EQ(nearest_name("", known), "");
}

TEST(NearestWord, TheShortestPrefixMatchWins) {
  const std::vector<std::string> known{"retention.bytes", "retention.ms", "segment.ms"};
  EXPECT_EQ(nearest_name("retention", known), "retention.ms");
  EXPECT_EQ(nearest_name("retention.byte", known), "retention.bytes");
}

TEST(Unescaped, KnowsWhatShellsDoNot) {
  EXPECT_EQ(unescaped("\\t"), "\t");
  EXPECT_EQ(unescaped("a\\x1fb\\n\\\\n"),
            "a\x1f"
            "b\n\\n");
  EXPECT_EQ(unescaped("\\0"), std::string(1, '\0'));
  EXPECT_EQ(unescaped("\\q\\"), "\\q\\");
}

TEST(SavedAs, TheFirstLineRevealsTheEncoding) {
  for (const char* plain : {"plain", "", "K\xc3\xb6ln"}) {
    const SavedAs saved = saved_as(plain);
    EXPECT_FALSE(saved.byte_order_mark || saved.windows_lines || saved.utf16);
  }
  EXPECT_TRUE(saved_as("windows\r").windows_lines);
  EXPECT_TRUE(saved_as("\xef\xbb\xbfmark").byte_order_mark);
  EXPECT_TRUE(saved_as("\xff\xfe").utf16);
}

}  // namespace
}  // namespace taffrail::cli
