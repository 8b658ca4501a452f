// Goal: the small parsers of the routes for records accept good input and refuse damaged input.
// Method: examples, cut and changed at every byte.
#include <gtest/gtest.h>

#include "base/text/times.h"
#include "gateway/records/cursor.h"
#include "gateway/records/format.h"
#include "gateway/records/splitter.h"

namespace taffrail::gateway {
namespace {

TEST(Cursors, KeepTheirLayoutAndRefuseEveryCutOrChangedText) {
  const Cursor cursor{{1, 2}, {}, {Offset(0), Offset(300), Offset(INT64_MAX)}, 2};
  const std::string text = cursor.text();
  EXPECT_EQ(text, "c1AAAAAAAAAAEAAAAAAAAAAgECAwDYBP7__________wGY4IAr");
  EXPECT_EQ(Cursor::parse(text), cursor);
  EXPECT_FALSE(Cursor::parse(text + "AAAA"));
  for (size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(Cursor::parse(text.substr(0, i)));
    std::string changed = text;
    changed[i] = changed[i] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(Cursor::parse(changed)) << i;
  }
}

TEST(Cursors, AreRefusedWithImpossibleFieldsDespiteAValidChecksum) {
  const std::vector<Offset> two(2);
  for (const Cursor& bad :
       {Cursor{{1, 2}, {}, {}, 0}, Cursor{{1, 2}, {}, two, 2}, Cursor{{1, 2}, INT32_MAX, two, 0},
        Cursor{{1, 2}, -2, {Offset(0)}, 0}, Cursor{{1, 2}, {}, {Offset(-1)}, 0},
        Cursor{{1, 2}, {}, std::vector<Offset>(kCursorPartitionsMax + 1), 0}})
    EXPECT_FALSE(Cursor::parse(bad.text()));
  const Cursor largest{{1, 2}, {}, std::vector(kCursorPartitionsMax, Offset(INT64_MAX)), 0};
  EXPECT_LT(largest.text().size(), 14_KiB);  // The head of a request has 16 KiB.
}

TEST(Times, AreReadAndWrittenAsRfc3339HasThem) {
  EXPECT_EQ(parse_rfc3339("2024-02-29T23:59:59.1239Z"), WallTime{1'709'251'199'123});
  EXPECT_EQ(parse_rfc3339("2024-03-01T01:29:59.1+01:30"), WallTime{1'709'251'199'100});
  EXPECT_EQ(to_rfc3339({1'709'251'199'020}), "2024-02-29T23:59:59.020Z");
  EXPECT_EQ(to_rfc3339({4'107'542'400'000}), "2100-03-01T00:00:00Z");
  for (int64_t ms = 0; ms < 5'000'000'000'000; ms += 999'999'937)
    ASSERT_EQ(parse_rfc3339(to_rfc3339({ms})), WallTime{ms});
  for (const char* bad : {"", "2023-02-29T00:00:00Z", "2024-01-01T00:00:00", "2024-01-01T24:00:00Z",
                          "2024-01-01T00:00:00.Z", "2024-01-01T00:00:00.5", "1969-12-31T23:59:59Z",
                          "2024-00-01T00:00:00Z", "2024-01-01T00:00:00+25:00"})
    EXPECT_FALSE(parse_rfc3339(bad)) << bad;
}

TEST(Splitter, FindsTheSameObjectsInPiecesOfEverySize) {
  const std::vector<std::string> objects = {R"({"a":"}\"{\\"})", "{}", R"({"b":[{"c":{}}]})"};
  const std::string body = "\xEF\xBB\xBF" + objects[0] + objects[1] + " \r\n" + objects[2] + "\n";
  for (size_t size = 1; size <= body.size(); ++size) {
    ObjectSplitter splitter(16);
    std::vector<std::string> found;
    for (size_t at = 0; at < body.size(); at += size) {
      splitter.add(body.substr(at, size));
      while (const auto object = splitter.next().value()) found.emplace_back(*object);
    }
    EXPECT_EQ(found, objects) << size;
    EXPECT_FALSE(splitter.is_within_object());
  }
}

TEST(Splitter, RefusesOtherValuesAndObjectsBeyondItsLimit) {
  for (const auto& [body, code] : {std::pair{"[{}]", Errc::kInvalid},
                                   {"}", Errc::kInvalid},
                                   {R"({"a":"12345678901)", Errc::kTooLarge}}) {
    ObjectSplitter splitter(16);
    splitter.add(body);
    EXPECT_EQ(splitter.next().error().code, code) << body;
  }
}

TEST(MediaTypes, AreFoundAmongOthersAndBeforeParameters) {
  EXPECT_EQ(v2_format_in("text/html;q=1, Application/vnd.kafka.AVRO.v2+json; charset=utf-8"),
            Format::kAvro);
  EXPECT_EQ(v2_format_in("application/vnd.kafka.jsonschema.v2+json"), Format::kJsonSchema);
  EXPECT_EQ(v2_format_in("application/vnd.kafka.v2+json,;, "), std::nullopt);
}

}  // namespace
}  // namespace taffrail::gateway
