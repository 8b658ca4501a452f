// Goal: JSON is read and written without loss, and bad text is refused with its place. Method:
// examples.
#include "json/json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text/utf8.h"

namespace taffrail::json {
namespace {

using testing::HasSubstr;

TEST(Json, KeepsOrderDigitsAndRepeatedNames) {
  const std::string text =
      R"({"z":[1,-0,1.10,1e3,123456789012345678901234567890],"a":{"":null},"z":true})";
  const Value value = *parse(text);
  EXPECT_EQ(value.text(), text);
  EXPECT_EQ(*value.find("z"), Value(true));
  EXPECT_EQ(*parse(value.indented()), value);
}

TEST(Json, ReadsAFileWithAByteOrderMarkAndCarriageReturns) {
  EXPECT_EQ(parse("\xef\xbb\xbf{\r\n\"a\": 1\r\n}\r\n")->text(), R"({"a":1})");
}

TEST(Json, GivesAnIntegerOnlyIfItIsExact) {
  EXPECT_EQ(parse("-9223372036854775808")->integer(), INT64_MIN);
  for (const char* text : {"9223372036854775808", "1.0", "1e2", "\"1\""})
    EXPECT_EQ(parse(text)->integer(), std::nullopt) << text;
}

TEST(Json, NamesThePlaceOfAnError) {
  EXPECT_THAT(parse("{\n  \"a\": x}").error().message, HasSubstr("line 2, column 8"));
  EXPECT_THAT(parse(std::string("1\0 2", 4)).error().message, HasSubstr("column 2"));
  for (const char* text : {"", "1 2", "[1,]", "\"\xff\"", "\"\\ud800\"", "1e999"})
    EXPECT_EQ(parse(text).error().code, Errc::kInvalid) << text;
}

TEST(Json, RefusesTextBeyondItsLimits) {
  EXPECT_TRUE(parse(std::string(128, '[') + std::string(128, ']')));
  EXPECT_EQ(parse(std::string(1'000'000, '[')).error().code, Errc::kTooLarge);
  EXPECT_TRUE(parse("[1,2]", {.values_max = 3}));
  EXPECT_EQ(parse("[1,2,[]]", {.values_max = 3}).error().code, Errc::kTooLarge);
}

TEST(Json, WritesAnyBytesAsValidText) {
  EXPECT_EQ(Value("a\"\\\n\x1b\xc3\xa9").text(), "\"a\\\"\\\\\\n\\u001B\xc3\xa9\"");
  EXPECT_TRUE(is_utf8("\xf4\x8f\xbf\xbf"));
  for (const char* bad : {"\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe2\x82", "\x80"}) {
    EXPECT_FALSE(is_utf8(bad));
    EXPECT_THAT(*parse(Value(bad).text())->string(), HasSubstr("\xef\xbf\xbd"));
  }
}

}  // namespace
}  // namespace taffrail::json
