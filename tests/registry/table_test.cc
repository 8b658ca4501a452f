// Goal: the table reads the records of any registry. Method: examples in their spellings.
#include "registry/table.h"

#include <gtest/gtest.h>

#include "registry/references.h"
#include "registry/support/registry_examples.h"

namespace taffrail::registry {
namespace {

void put_schema(Table& table, const std::string& subject, int32_t version, int32_t id,
                Definition definition) {
  const RawRecord record = write_record({.kind = StoredRecord::kSchema,
                                         .subject = subject,
                                         .version = version,
                                         .id = id,
                                         .definition = std::move(definition)});
  ASSERT_EQ(table.apply(record.key, record.value), std::nullopt);
}

TEST(RegistryRecords, AreWrittenAsConfluentWritesThem) {
  const StoredRecord record{
      .kind = StoredRecord::kSchema,
      .subject = "a",
      .version = 2,
      .id = 7,
      .definition = {schema::Type::kJson, "{}", {{"n", "b", 1}}, R"({"x":1})"}};
  const RawRecord raw = write_record(record);
  EXPECT_EQ(raw.key, R"({"keytype":"SCHEMA","subject":"a","version":2,"magic":1})");
  EXPECT_EQ(raw.value,
            R"({"subject":"a","version":2,"id":7,"schemaType":"JSON","references":[{"name":"n",)"
            R"("subject":"b","version":1}],"metadata":{"x":1},"schema":"{}","deleted":false})");
  EXPECT_EQ(read_record(raw.key, raw.value).definition, record.definition);
  EXPECT_EQ(write_record({.kind = StoredRecord::kConfig, .config = {.level = Level::kFull}}),
            (RawRecord{R"({"keytype":"CONFIG","subject":null,"magic":0})",
                       R"({"compatibilityLevel":"FULL"})"}));
}

TEST(RegistryTable, StoresEachTextOnce) {
  Table table;
  put_schema(table, "a", 1, 1, {.text = "x"});
  put_schema(table, "b", 1, 1, {.text = "x"});
  put_schema(table, "c", 1, 9, {.text = "x"});
  EXPECT_EQ(table.find("a", 1)->definition, table.find("b", 1)->definition);
  EXPECT_EQ(table.find("a", 1)->definition, table.find(9)->definition);
  EXPECT_EQ(table.id_of({.text = "x"}), 1);
  EXPECT_EQ(table.id_of({.type = schema::Type::kJson, .text = "x"}), std::nullopt);
}

TEST(RegistryTable, AnUnreadableRecordKeepsItsIdAndVersion) {
  Table table;
  const std::string key = test::foreign_schema("a", 4, 0, "").key;
  EXPECT_TRUE(table.apply(key, R"({"subject":"a","version":4,"id":17,"schema":"{\"id\":99)"));
  EXPECT_TRUE(table.apply("not JSON", R"({"id":23,"schema":"x"})"));
  EXPECT_TRUE(table.apply(std::nullopt, std::nullopt));
  EXPECT_TRUE(table.apply(key, std::string(100'000, '[')));
  EXPECT_EQ(table.anomalies().unreadable_records, 4u);
  EXPECT_EQ(table.highest_id(), 23);
  EXPECT_EQ(table.highest_version("a"), 4);
  EXPECT_EQ(table.highest_version("b"), 0);
  EXPECT_TRUE(table.subjects().empty());
}

TEST(RegistryTable, AppliesDeletionsOfSubjects) {
  Table table;
  for (const int32_t n : {1, 2, 3}) put_schema(table, "a", n, n, {.text = std::to_string(n)});
  const std::string key = R"({"keytype":"DELETE_SUBJECT","subject":"a","magic":0})";
  table.apply(key, std::nullopt);
  EXPECT_FALSE(table.find("a", 1)->deleted);
  table.apply(key, R"({"subject":"a","version":2})");
  EXPECT_TRUE(table.find("a", 2)->deleted);
  EXPECT_EQ(table.find("a", kLatest)->version, 3);
  table.apply(R"({"keytype":"CLEAR_SUBJECT","subject":null,"magic":0})", "{}");
  EXPECT_EQ(table.versions("a").size(), 1u);
  EXPECT_EQ(table.find(2), nullptr);
}

TEST(RegistryTable, ReportsAnIdOfTwoSchemas) {
  Table table;
  put_schema(table, "a", 1, 5, {.text = "first"});
  put_schema(table, "b", 1, 5, {.text = "second"});
  EXPECT_EQ(table.anomalies().conflicting_ids, std::set{5});
  EXPECT_EQ(table.find(5)->definition->text, "second");
  EXPECT_EQ(table.id_of({.text = "first"}), std::nullopt);
  table.apply(test::foreign_schema("b", 1, 5, "").key, std::nullopt);
  EXPECT_EQ(table.find(5)->definition->text, "first");
  EXPECT_EQ(table.id_of({.text = "second"}), std::nullopt);
}

TEST(RegistryReferences, ComeAfterWhatTheyNeedAndHaveLimits) {
  Table table;
  put_schema(table, "s", 1, 1, {.text = "1"});
  for (int32_t n = 2; n <= 34; ++n)
    put_schema(table, "s", n, n,
               {.text = std::to_string(n), .references = {{std::to_string(n - 1), "s", n - 1}}});
  const Outcome<Source> deepest = resolve(table, table.find(33)->definition);
  ASSERT_TRUE(deepest);
  EXPECT_EQ(deepest->dependencies.front().first, "1");
  EXPECT_EQ(deepest->dependencies.size(), kReferenceDepthMax);
  EXPECT_EQ(resolve(table, table.find(34)->definition).error().code, 42209);

  put_schema(table, "x", 1, 50, {.text = "x", .references = {{"y", "y", 1}}});
  put_schema(table, "y", 1, 51, {.text = "y", .references = {{"x", "x", 1}}});
  EXPECT_EQ(resolve(table, table.find(50)->definition).error().code, 42201);
  EXPECT_EQ(subjects_that_reveal(table, {{"x", 1}}), (std::vector<std::string>{"x", "y"}));

  put_schema(table, "big", 1, 60, {.text = std::string(1_MiB, ' ')});
  Definition greedy{.text = "g"};
  for (const char* name : {"a", "b", "c", "d"}) greedy.references.push_back({name, "big", 1});
  EXPECT_EQ(resolve(table, std::make_shared<Definition>(greedy)).error().code, 42209);
}

}  // namespace
}  // namespace taffrail::registry
