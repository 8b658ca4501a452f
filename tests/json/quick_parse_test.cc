// Goal: the quick parser accepts only what the library accepts, and gives the same values.
// Method: both read valid texts, and those texts after random changes, under random limits.
#include "json/quick_parse.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace taffrail::json {
namespace {

constexpr std::string_view kOrdinaryTexts[] = {
    R"({"a":[1,-0,0.50,1e+22,-3E-7,18446744073709551616],"":{},"a":[[],[null]]})",
    " [ true ,\tfalse ,\r\n{ \"k\" : null } ] ",
    R"("\"\\\/\b\f\n\r\t\u0000\u007f\u0080\u07FF\u0800\uffff\ud83d\ude00\udbff\udfff")",
    "[\"\x7f\xc3\xa9\\n\xe2\x9a\x93\xf0\x9f\x98\x80\"]", "9e99"};

TEST(QuickParse, ReadsOrdinaryTextAsTheLibraryDoes) {
  for (const std::string_view text : kOrdinaryTexts)
    EXPECT_TRUE(parse_quickly(text, {}) == parse_with_library(text, {}).value()) << text;
  EXPECT_FALSE(parse_quickly("1e999", {}));
  EXPECT_FALSE(parse_quickly(std::string(400, '9'), {}));
}

TEST(QuickParse, AcceptsNothingThatTheLibraryRefuses) {
  constexpr char kBytes[] = "{}[],:\"\\ \n-+.0189eEudcf\x1f\x80\xc3\xed";  // With its zero byte.
  CounterRandom random(1);
  int accepted = 0;
  for (int i = 0; i < 100'000; ++i) {
    std::string text(kOrdinaryTexts[random.below(std::size(kOrdinaryTexts))]);
    for (size_t changes = random.below(3); changes > 0; --changes) {
      const size_t at = random.below(text.size() + 1);
      const size_t removed = random.below(3);
      const size_t added = random.below(2);
      text.replace(at, removed, added, kBytes[random.below(sizeof(kBytes))]);
    }
    Limits limits;
    limits.depth_max = random.below(8);
    limits.values_max = random.below(32);
    const std::optional<Value> quick = parse_quickly(text, limits);
    if (!quick) continue;
    ++accepted;
    const Result<Value> reference = parse_with_library(text, limits);
    ASSERT_TRUE(reference && *reference == *quick) << text;
  }
  EXPECT_GT(accepted, 20'000);
}

TEST(QuickParse, ReadsBackWrittenTextOfEveryLength) {
  for (size_t size = 0; size < 1100; ++size) {
    const Value value = Array{std::string(size, 'x') + "\n", std::string(size, '"')};
    ASSERT_TRUE(parse_quickly(value.text(), {}) == value) << size;
  }
}

}  // namespace
}  // namespace taffrail::json
