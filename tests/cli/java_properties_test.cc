// Goal: a properties file means here what it means to Java. Method: an example of each rule in the
// documentation of java.util.Properties.
#include "cli/kafka/java_properties.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace taffrail::cli {
namespace {

using JavaPairs = std::map<std::string, std::string>;

JavaPairs java_pairs(std::string_view text) {
  const auto read = read_java_properties(text, "f");
  EXPECT_TRUE(read) << read.error().text();
  return read ? *read : JavaPairs();
}

TEST(JavaProperties, SeparatesKeysFromValues) {
  EXPECT_EQ(java_pairs(" a = 1 \nb:x=y\nc 3\nd\ne=\nf = = 6\n=7\ng\\ h\\:=8"),
            (JavaPairs{{"a", "1 "},
                       {"b", "x=y"},
                       {"c", "3"},
                       {"d", ""},
                       {"e", ""},
                       {"f", "= 6"},
                       {"", "7"},
                       {"g h:", "8"}}));
  EXPECT_EQ(java_pairs("a=1\na=2 # two"), (JavaPairs{{"a", "2 # two"}}));
}

TEST(JavaProperties, EndsAndContinuesLines) {
  EXPECT_EQ(java_pairs("\xef\xbb\xbf! c\\\ra=1\rb=2\r\nc=x,\\\r\n   #y\nd=\\\\\ne=\\ \nf=\\"),
            (JavaPairs{{"a", "1"}, {"b", "2"}, {"c", "x,#y"}, {"d", "\\"}, {"e", " "}, {"f", ""}}));
  const auto read = parse_java_properties("#\r\n\r\na=\\\n 1\rb=2", "f");
  ASSERT_TRUE(read);
  EXPECT_THAT(*read, testing::ElementsAre(JavaProperty{"a", "1", 3}, JavaProperty{"b", "2", 5}));
}

TEST(JavaProperties, DecodesEscapes) {
  EXPECT_EQ(java_pairs("\\u0061=caf\\u00E9\\t\\q\\u20ac\\ud83d\\ude00\\ud83d\\\\u"),
            (JavaPairs{{"a", "café\tq€😀?\\u"}}));
  const auto wrong = read_java_properties("a=1\nlog.dirs=C:\\users", "f");
  ASSERT_FALSE(wrong);
  EXPECT_THAT(wrong.error().message, testing::StartsWith("f:2: log.dirs: "));
}

TEST(JavaProperties, KeepsTheReadingOfEarlierVersions) {
  const auto read =
      parse_java_properties("a=caf\\u00e9\rb=2 \r\nc=x,\\ \ny", "f", PropertiesSyntax::kLegacy);
  ASSERT_TRUE(read);
  EXPECT_THAT(*read, testing::ElementsAre(JavaProperty{"a", "cafu00e9\rb=2", 1},
                                          JavaProperty{"c", "x,y", 2}));
}

}  // namespace
}  // namespace taffrail::cli
