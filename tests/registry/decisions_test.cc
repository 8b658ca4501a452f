// Goal: decisions follow Confluent's rules, and survive compaction. Method: their batches go to a
// log, which is compacted and read again after each step, and must give the same table.
#include "registry/decisions.h"

#include <gtest/gtest.h>

#include "registry/support/registry_examples.h"

namespace taffrail::registry {
namespace {

class RegistryDecisions : public testing::Test {
 protected:
  static std::string summary(const Table& of) {
    std::string text = fmt::format("highest {};", of.highest_id());
    for (const auto& [subject, versions] : of.subjects())
      for (const auto& [number, each] : versions)
        text += fmt::format(" {}/{}={}{}", subject, number, each.id, each.deleted ? "x" : "");
    return text;
  }

  /// Returns 0, or the refusal's code.
  int commit(const Outcome<Batch>& batch) {
    if (!batch) return batch.error().code;
    for (const RawRecord& record : *batch) {
      EXPECT_EQ(table.apply(record.key, record.value), std::nullopt);
      std::erase_if(compacted, [&](const RawRecord& old) { return old.key == record.key; });
      if (record.value) compacted.push_back(record);
    }
    Table fresh;
    for (const RawRecord& record : compacted) fresh.apply(record.key, record.value);
    EXPECT_EQ(summary(fresh), summary(table));
    return 0;
  }
  int add(const std::string& subject, const std::string& text, std::optional<int32_t> id = {},
          std::optional<int32_t> version = {}, std::vector<Reference> references = {}) {
    return commit(
        decide_add(table, {subject, {.text = text, .references = references}, id, version}, added));
  }
  int remove(const std::string& subject, int32_t number, bool permanent = false) {
    int32_t deleted = 0;
    return commit(decide_delete_version(table, subject, number, permanent, deleted));
  }
  int remove_all(const std::string& subject, bool permanent = false) {
    return commit(decide_delete_subject(table, subject, permanent, removed));
  }
  int set_mode(const Target& target, Mode mode, bool force = false) {
    return commit(decide_set_mode(table, target, mode, force));
  }

  Table table;
  Batch compacted;
  Version added;
  DeletedVersions removed;
};

TEST_F(RegistryDecisions, SubjectsShareTheIdOfASchema) {
  for (const auto& [subject, text] : {std::pair{"a", "x"}, {"a", "y"}, {"b", "y"}})
    EXPECT_EQ(add(subject, text), 0);
  EXPECT_EQ(summary(table), "highest 2; a/1=1 a/2=2 b/1=2");
}

TEST_F(RegistryDecisions, APermanentDeletionFreesNoIdAndLeavesNoSpelling) {
  commit(Batch{test::foreign_schema("a", 1, 41, "x")});
  EXPECT_EQ(remove("a", 1, true), 40407);
  EXPECT_EQ(remove("a", kLatest), 0);
  EXPECT_EQ(remove("a", 1), 40406);
  EXPECT_EQ(remove("a", 1, true), 0);
  EXPECT_EQ(remove("a", 1, true), 40401);
  EXPECT_EQ(compacted.size(), 1u);
  EXPECT_EQ(add("a", "x"), 0);
  EXPECT_EQ(summary(table), "highest 42; a/1=42");
}

TEST_F(RegistryDecisions, ASubjectIsDeletedSoftlyFirstAndLosesItsConfig) {
  add("a", "x");
  add("a", "y");
  commit(decide_set_config(table, "a", {.level = Level::kNone}));
  EXPECT_EQ(remove_all("a", true), 40405);
  EXPECT_EQ(remove_all("a"), 0);
  EXPECT_EQ(removed.numbers, (std::vector{1, 2}));
  EXPECT_EQ(table.own_config("a"), nullptr);
  EXPECT_EQ(remove_all("a"), 40404);
  add("a", "x");
  EXPECT_EQ(summary(table), "highest 2; a/1=1x a/2=2x a/3=1");
  remove_all("a");
  EXPECT_EQ(remove_all("a", true), 0);
  EXPECT_EQ(compacted.size(), 1u);
}

TEST_F(RegistryDecisions, ALaterDeletionOfASubjectCoversTheEarlierOne) {
  set_mode({}, Mode::kImport);
  add("a", "x", 1, 5);
  remove_all("a");
  add("a", "y", 2, 1);
  remove_all("a");
  EXPECT_EQ(summary(table), "highest 2; a/1=2x a/5=1x");
}

// Older releases of Confluent's registry write these records when a subject enters IMPORT.
TEST_F(RegistryDecisions, VersionsThatAnotherRegistryClearedDoNotComeBack) {
  for (const std::string subject : {"a", "b"}) {
    commit(Batch{
        test::foreign_schema(subject, 1, 1, "x"),
        test::foreign_schema(subject, 2, 2, "y"),
        write_record({.kind = StoredRecord::kDeleteSubject, .subject = subject, .version = 2}),
        {fmt::format(R"({{"keytype":"CLEAR_SUBJECT","subject":"{}","magic":0}})", subject), "{}"}});
    add(subject, "z");
  }
  EXPECT_EQ(remove_all("a"), 0);
  EXPECT_EQ(remove("b", 1), 0);
  EXPECT_EQ(remove("b", 1, true), 0);
  EXPECT_EQ(summary(table), "highest 3; a/1=3x");
  EXPECT_EQ(remove_all("a", true), 0);
  EXPECT_EQ(summary(table), "highest 3;");
}

TEST_F(RegistryDecisions, ManyTombstonesTakeSeveralBatches) {
  const std::string subject(kSubjectBytesMax, 's');
  for (int32_t n = 1; n <= 300; ++n) {
    const RawRecord record = write_record({.kind = StoredRecord::kSchema,
                                           .subject = subject,
                                           .version = n,
                                           .id = 1,
                                           .deleted = true});
    table.apply(record.key, record.value);
  }
  const Outcome<Batch> first = decide_delete_subject(table, subject, true, removed);
  EXPECT_FALSE(removed.is_complete);
  EXPECT_EQ(removed.numbers.front(), 300);
  for (const RawRecord& record : *first) table.apply(record.key, record.value);
  EXPECT_TRUE(decide_delete_subject(table, subject, true, removed));
  EXPECT_TRUE(removed.is_complete);
  EXPECT_EQ(removed.numbers.back(), 1);
}

TEST_F(RegistryDecisions, AReferencedVersionStaysWhileItsReferrerResolves) {
  add("part", "p");
  EXPECT_EQ(add("whole", "w", {}, {}, {{"p", "part", 1}}), 0);
  EXPECT_EQ(remove("part", 1), 42206);
  EXPECT_EQ(remove_all("part"), 42206);
  remove_all("whole");
  EXPECT_EQ(remove_all("part"), 0);
  EXPECT_EQ(add("other", "o", {}, {}, {{"p", "part", 1}}), 42201);
  EXPECT_EQ(remove_all("part", true), 42206);
  remove_all("whole", true);
  EXPECT_EQ(remove_all("part", true), 0);
}

TEST_F(RegistryDecisions, AnImportOverwritesNoIdAndNoVersion) {
  add("a", "x");
  EXPECT_EQ(add("b", "y", 7), 42205);
  EXPECT_EQ(add("a", "y", {}, 3), 42201);
  EXPECT_EQ(set_mode({}, Mode::kImport), 42205);
  EXPECT_EQ(set_mode({}, Mode::kImport, true), 0);
  EXPECT_EQ(add("b", "y"), 42205);
  EXPECT_EQ(add("b", "y", 1), 42205);
  EXPECT_EQ(add("a", "y", 7, 1), 42205);
  EXPECT_EQ(add("b", "y", 7, 4), 0);
  set_mode({}, Mode::kReadWrite);
  add("b", "z");
  EXPECT_EQ(summary(table), "highest 8; a/1=1 b/4=7 b/5=8");
}

TEST_F(RegistryDecisions, NumbersDoNotWrap) {
  commit(Batch{test::foreign_schema("a", INT32_MAX, INT32_MAX, "x")});
  EXPECT_EQ(add("b", "y"), 42205);
  EXPECT_EQ(add("b", "x"), 0);
  remove("a", kLatest);
  EXPECT_EQ(add("a", "x"), 42205);
}

TEST_F(RegistryDecisions, ModesAndUnsupportedConfigsForbidChanges) {
  add("a", "x");
  set_mode({}, Mode::kReadOnly);
  EXPECT_EQ(add("a", "y"), 42205);
  EXPECT_EQ(remove("a", 1), 42205);
  EXPECT_EQ(commit(decide_set_config(table, "a", {.level = Level::kNone})), 42205);
  set_mode("a", Mode::kReadWrite);
  EXPECT_EQ(add("a", "y"), 0);
  set_mode({}, Mode::kReadOnlyOverride);
  EXPECT_EQ(add("a", "z"), 42205);
  set_mode({}, Mode::kReadWrite);

  commit(Batch{{R"({"subject":"a","keytype":"CONFIG"})", R"({"compatibilityGroup":"major"})"}});
  EXPECT_EQ(add("a", "z"), 42205);
  Config before;
  commit(decide_delete_config(table, "a", before));
  EXPECT_EQ(add("a", "z"), 0);
}

TEST_F(RegistryDecisions, RefusesWhatCannotBeReadBack) {
  EXPECT_EQ(add("a", "\xff"), 42201);
  for (const char* subject : {"", "a\nb", "\xff", ":.context:a", "__GLOBAL"})
    EXPECT_EQ(add(subject, "x"), 42208) << subject;
}

}  // namespace
}  // namespace taffrail::registry
