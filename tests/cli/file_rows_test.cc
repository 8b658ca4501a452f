// Goal: a file gives the same rows however it was saved, or a message that names the cause.
// Method: variants of one small table.
#include "cli/records/file_rows.h"

#include <gmock/gmock.h>

#include <string>
#include <utility>

namespace taffrail::cli {
namespace {

/// A line for each row, then each note after a bar; or the error.
std::string rows_in(std::string_view bytes, RowOptions options = {}) {
  const auto rows = FileRows::open(bytes, std::move(options));
  if (!rows) return rows.error().message;
  std::string text;
  while (const std::optional<FileRow> row = (*rows)->next())
    text += (row->key ? *row->key + " " : "") + row->value + "\n";
  for (const std::string& note : (*rows)->notes()) text += "| " + note;
  return text;
}

TEST(FileRows, AreTheSameHoweverTheyWereSaved) {
  const std::string first = R"({"item":"thé","total":9.5})",
                    second = R"({"item":"a,b;c","total":80})";
  const std::string clean = first + "\n" + second + "\n";
  const std::pair<std::string, std::string> variants[] = {
      {clean, ""},
      {"\xef\xbb\xbf" + first + "\r\n\r\n" + second, ""},
      {"[" + first + "," + second + "]", ""},
      {"\n[\n {\n  \"item\": \"thé\",\n  \"total\": 9.5\n },\n " + second + "\n]\n", ""},
      {"item,total\nthé,9.5\n\"a,b;c\",80\n", ""},
      {"\xef\xbb\xbf\"item\",\"total\"\r\n\"thé\",\"9.5\"\r\n,\r\n\"a,b;c\",\"80\"", ""},
      {"item\ttotal\t\rthé\t9.5\t\ra,b;c\t80\t\r", ""},
      {"sep=|\n\nitem | total\nthé | 9.5\na,b;c | 80\n", ""},
      {"item;total\nthé;9,5\n\"a,b;c\";80\n", "| commas were taken as decimal points in total"},
      {"Sales,\n\nitem,total\nthé,9.5\n\"a,b;c\",80\n", "| line 1 was skipped as a title"},
      {"item,total\nth\xe9,9.5\n\"a,b;c\",80\n",
       "| the file is not UTF-8, and was read as Windows-1252"}};
  for (const auto& [bytes, note] : variants) EXPECT_EQ(rows_in(bytes), clean + note) << bytes;
  EXPECT_EQ(rows_in(std::string("\xff\xfe"
                                "a\0\t\0b\0\n\0"
                                "1\0\t\0\xe9\0",
                                16)),
            "{\"a\":1,\"b\":\"é\"}\n");
}

TEST(FileRows, AColumnHasOneType) {
  const std::string table =
      "zip,id,code,ok,note\n01234,12345678901234567890,12E3,TRUE,\"a\"\"\r\nb\"\n80331,,1,false,"
      "7\n";
  EXPECT_THAT(rows_in("a,b\n1,2\n3,\"1,280\"\n"),
              testing::EndsWith("b is text, because it has no plain number in line 3"));
  EXPECT_EQ(
      rows_in(table, {"zip", {"code", "note"}}),
      R"(01234 {"zip":"01234","id":12345678901234567890,"code":"12E3","ok":true,"note":"a\"\nb"})"
      "\n"
      R"(80331 {"zip":"80331","id":null,"code":"1","ok":false,"note":"7"})"
      "\n");
  EXPECT_EQ(rows_in("a,b\n1,2\n", {"b", {"a"}}), "2 {\"a\":\"1\",\"b\":2}\n");
  EXPECT_EQ(rows_in("[1,2]\n[3]\n"), "[1,2]\n[3]\n");
}

TEST(FileRows, NoRowChangesWithoutANote) {
  EXPECT_THAT(rows_in("[{\"a\":1}]\n[{\"a\":2}]\n"), testing::HasSubstr("several arrays"));
  EXPECT_THAT(rows_in("id;v\n1;1.234\n2;999\n"), testing::HasSubstr("marks of thousands"));
  EXPECT_THAT(rows_in("a,b\n\x1bx,y\n"), testing::HasSubstr("\\u001Bx"));
  EXPECT_THAT(rows_in("name\nann\n\"\"\n\n"),
              testing::HasSubstr("{\"name\":\"ann\"}\n{\"name\":null}\n|"));
}

TEST(FileRows, ARowThatCannotBeReadIsNamed) {
  const std::pair<std::string, const char*> cases[] = {
      {"a,b\n\"x\ny\",2\n1,2,3\n4,5\n", "line 4: it has 3 cells"},
      {"a,b\n1,2\n3\n4,5\n", "line 3: it has 1 cell"},
      {"a,b\n1,2\n\"x,2\n", "line 3: a quotation mark"},
      {"a,b\n1,2\n\"x\"y,2\n", "line 3: text follows"},
      {"a,a\n1,2\n", "two columns are named"},
      {",b\n1,2\n3,4\n", "line 2: column 1 has no name"},
      {"1,2\n3,4\n", "has to name the columns"},
      {"{\"a\":1}\n{\"a\":\n{\"a\":3}\n", "begins in line 2"},
      {"Export\n{\"a\":1}\n", "line 1 is not JSON"},
      {"[{\"a\":1},\n{\"a\":2}", "not closed"},
      {"[{\"a\":1}\n{\"a\":2}]", "line 2: a comma"},
      {"a,b\né,\xe9\n", "line 2 is not text"},
      {"PK\x03\x04", "a workbook"},
      {"a,b\n", "no rows"},
      {"\n", "empty"}};
  for (const auto& [bytes, words] : cases)
    EXPECT_THAT(rows_in(bytes), testing::HasSubstr(words)) << bytes;
  EXPECT_THAT(rows_in("a,b\n1,2\n,3\n", {"a"}), testing::HasSubstr("line 3: it has no key"));
  EXPECT_THAT(rows_in("a,b\n1,2\n", {"A"}), testing::HasSubstr("its fields are a, b"));
}

}  // namespace
}  // namespace taffrail::cli
