// Goal: the shared text functions accept every spelling that some caller needs, and nothing that
// has no meaning. Method: examples at the edges, and round trips.
#include <gtest/gtest.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "base/text/utf8.h"

namespace taffrail {
namespace {

TEST(Numbers, AreWholeAndInRange) {
  EXPECT_EQ(parse_number("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(parse_number<uint8_t>("fF", 16), 255);
  for (const char* bad : {"", "-", "+1", " 1", "1 ", "1.0", "0x1", "256", "-1"})
    EXPECT_FALSE(parse_number<uint8_t>(bad)) << bad;
  EXPECT_EQ(parse_java_number("+7"), 7);
  EXPECT_FALSE(parse_java_number("+-7"));
  EXPECT_EQ(leading_number("12 pages"), 12);
  int kept = 5;
  EXPECT_FALSE(read_number_into("12x", kept));
  EXPECT_EQ(kept, 5);
}

TEST(Strings, ChangeOnlyAscii) {
  EXPECT_EQ(lower_case("@AZ[\xc4"), "@az[\xc4");
  EXPECT_EQ(upper_case("`az{\xe4"), "`AZ{\xe4");
  EXPECT_TRUE(equal_ignoring_case("Bearer", "bEARER"));
  EXPECT_FALSE(equal_ignoring_case("@", "`"));
  EXPECT_TRUE(is_alphanumeric("aZ9.", "."));
  EXPECT_FALSE(is_alphanumeric(std::string_view("a\0", 2), "."));
  EXPECT_EQ(trimmed("\t a b\xa0\r\n"), "a b\xa0");
  EXPECT_EQ(without_blanks(" -1\x1f\n"), "-1\x1f");
}

TEST(Strings, KeepEmptyPiecesWhenSplitAndJoined) {
  for (const char* text : {"", ",", ",a,,b,"}) EXPECT_EQ(joined(split_at(text, ","), ","), text);
  EXPECT_EQ(joined_up_to(2, split_at("a b", " ")), "a, b");
  EXPECT_EQ(joined_up_to(2, split_at("a b c d", " ")), "a, b and 2 more");
}

TEST(CountOf, HasTheRightNoun) {
  EXPECT_EQ(count_of(1, "partition"), "1 partition");
  EXPECT_EQ(count_of(0, "partition"), "0 partitions");
  EXPECT_EQ(count_of(3, "broker"), "3 brokers");
}

TEST(Bytes, ComeBackFromHexAndLooseBase64) {
  for (const std::string& bytes : {std::string(), std::string("a"), std::string("\xff\0\x10", 3)}) {
    EXPECT_EQ(from_hex(to_hex(as_bytes(bytes))), bytes);
    EXPECT_EQ(from_loose_base64(to_base64(bytes)), bytes);
  }
  EXPECT_EQ(from_loose_base64("YWhveQ"), "ahoy");
  EXPECT_FALSE(from_base64("YWhveQ"));
  for (const char* bad : {"a", "????", "YQ==YQ=="}) EXPECT_FALSE(from_loose_base64(bad)) << bad;
  for (const char* bad : {"abc", "xy", "-1", "1x"}) EXPECT_EQ(from_hex(bad), "") << bad;
}

TEST(Utf8, ValidAndInvalidTextAreDistinguished) {
  EXPECT_TRUE(is_utf8("K\xc3\xb6ln \xe2\x82\xac \xf0\x9f\x90\x8b"));
  for (const char* bytes : {"\xff", "\xc3", "\xc0\xaf", "\xed\xa0\x80", "\xf5\x80\x80\x80"})
    EXPECT_FALSE(is_utf8(bytes));
}

TEST(Utf8, EveryCharacterComesBack) {
  for (uint32_t c = 0; c <= 0x10ffff; c = c == 0xd7ff ? 0xe000 : c + 1) {
    std::string bytes;
    append_utf8(bytes, c);
    std::string_view rest = bytes;
    ASSERT_TRUE(take_character(rest) == c && rest.empty()) << c;
  }
  EXPECT_EQ(shortened("K\xc3\xb6ln", 2), "K...");
}

TEST(DateTimes, MayBeShortUnlessTheFullFormIsAskedFor) {
  for (const char* text :
       {"2024-02-29", "2024-02-29 00:00", "2024-02-29T01:00+01", "2024-02-28T22:30:00-0130",
        "2024-02-29T00:00:00,000Z", "2024-02-29T00:00:00z"}) {
    EXPECT_EQ(parse_date_time(text).value_or(DateTime()).seconds, 1'709'164'800) << text;
    EXPECT_FALSE(parse_rfc3339(text)) << text;
  }
  for (const char* bad : {"2100-02-29", "2024-13-01", "2024-01-01T", "2024-01-01T00:00:60",
                          "2024-01-01T00:00:00.Z", "2024-01-01T00:00+1"})
    EXPECT_FALSE(parse_date_time(bad)) << bad;
  EXPECT_EQ(utc_text(-62'135'596'800, 1000), "0001-01-01T00:00:00.000001Z");
  EXPECT_EQ(utc_text(-1, 0), "1969-12-31T23:59:59Z");
}

TEST(Quantities, HaveTheUnitsOfFlagsQueriesAndScenarios) {
  for (const char* text : {"1.5min", "1.5m", "90s", "90000000us", "90000000000ns"})
    EXPECT_EQ(parse_quantity(text, BaseUnit::kSeconds).value_or(0), 90) << text;
  EXPECT_EQ(size_text(1), "1 B");
  EXPECT_EQ(size_text(2_MiB), "2 MiB");
  EXPECT_EQ(size_text(1536_MiB), "1.5 GiB");
}

TEST(Errors, KeepTheirCauseUnderContextsAndOtherCodes) {
  const Error first{Errc::kOutOfRange, "gone", Cause::kLogTruncated, 7};
  const Error last = fail(Errc::kInvalid, fail(fail(first, "a: b").error(), "c").error()).error();
  EXPECT_EQ(last.text(), "invalid: c: a: b: gone");
  EXPECT_EQ(last.retold(first.code, last.detail()), first);
}

}  // namespace
}  // namespace taffrail
