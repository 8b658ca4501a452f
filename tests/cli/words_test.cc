// Goal: a slip of the fingers is understood, and nothing else is; bytes become text and come back.
// Method: examples.
#include "cli/words.h"

#include <gtest/gtest.h>

#include "cli/records/input.h"

namespace taffrail::cli {
namespace {

TEST(NearestWord, IsTheOneThatWasMeant) {
  const std::vector<std::string> known{"partitions", "replicas", "config", "ls", "list"};
  EXPECT_EQ(nearest_word("partitons", known), "partitions");
  EXPECT_EQ(nearest_word("part", known), "partitions");
  EXPECT_EQ(nearest_word("replcias", known), "replicas");
  EXPECT_EQ(nearest_word("CONFIG", known), "config");
  EXPECT_EQ(nearest_word("lst", known), "ls");
  EXPECT_EQ(nearest_word("nonsense", known), "");
  EXPECT_EQ(nearest_word("", known), "");
}

TEST(NearestWord, TheShortestPrefixMatchWins) {
  const std::vector<std::string> known{"retention.bytes", "retention.ms", "segment.ms"};
  EXPECT_EQ(nearest_word("retention", known), "retention.ms");
  EXPECT_EQ(nearest_word("retention.byte", known), "retention.bytes");
}

TEST(CountOf, HasTheRightNoun) {
  EXPECT_EQ(count_of(1, "partition"), "1 partition");
  EXPECT_EQ(count_of(0, "partition"), "0 partitions");
  EXPECT_EQ(count_of(3, "broker"), "3 brokers");
}

TEST(Unescaped, KnowsWhatShellsDoNot) {
  EXPECT_EQ(unescaped("\\t"), "\t");
  EXPECT_EQ(unescaped("a\\x1fb\\n\\\\n"),
            "a\x1f"
            "b\n\\n");
  EXPECT_EQ(unescaped("\\0"), std::string(1, '\0'));
  EXPECT_EQ(unescaped("\\q\\"), "\\q\\");
}

TEST(Bytes, ComeBackFromTheirTexts) {
  for (const std::string& bytes : {std::string(), std::string("a"), std::string("ab"),
                                   std::string("abc"), std::string("\xff\x00\x10 ", 4)}) {
    EXPECT_EQ(from_hex(to_hex(bytes)), bytes);
    EXPECT_EQ(from_base64(to_base64(bytes)), bytes);
  }
  EXPECT_EQ(to_base64("ahoy"), "YWhveQ==");
  EXPECT_EQ(to_hex("\xff\x01"), "ff01");
  EXPECT_FALSE(from_hex("abc"));
  EXPECT_FALSE(from_hex("xy"));
  EXPECT_FALSE(from_base64("a"));
  EXPECT_FALSE(from_base64("????"));
}

TEST(Utf8, ValidAndInvalidTextAreDistinguished) {
  EXPECT_TRUE(is_utf8("K\xc3\xb6ln \xe2\x82\xac \xf0\x9f\x90\x8b"));
  for (const char* bytes : {"\xff", "\xc3", "\xc0\xaf", "\xed\xa0\x80", "\xf5\x80\x80\x80"})
    EXPECT_FALSE(is_utf8(bytes));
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
