// Goal: the verification of a stopped store finds damage to all that its logs need, and no other.
// Method: one byte is spoiled in each kind of file. Crashes at every step are recovery_prop.cc's.
#include "storage/recovery/verify.h"

#include <gtest/gtest.h>

#include "record/builder.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

class VerifyTest : public testing::TestWithParam<bool> {
 protected:
  /// Entries 1 to 4 are in segments, and entry 5 is not. The parameter allows data files.
  void SetUp() override {
    ASSERT_TRUE(world.open(options));
    if (GetParam()) world.store->allow_data_files();
    Log& log = **world.store->create_log(test_key(0));
    world.pass(2_s);
    std::vector entries{entry(1), entry(2), entry(3), entry(4)};
    log.append(entries);
    world.pass(1_s);
    log.set_committed(LogIndex(4));
    world.run([&](Task& task) {
      EXPECT_TRUE(world.store->checkpoint(task));
      EXPECT_TRUE(log.save_snapshot(task, {log.last(), log.next_offset(), Slice("the state")}));
    });
    entries = {entry(5)};
    log.append(entries);
    world.close();
    ASSERT_EQ(findings(), 0U);
  }
  static Entry entry(int64_t index) {
    BatchBuilder builder;
    builder.add(1, "key " + std::to_string(index), std::string(kSize, 'v'));
    const Slice batch = builder.finish();
    set_base_offset(batch.mutable_view(), Offset(index - 1));
    return {{LogIndex(index), Term(1), EntryKind::kBatch, Offset(index - 1), 1}, batch};
  }
  void spoil(std::string_view bytes, bool spares_wal = false) {
    for (const std::string& path : world.disk.paths())
      if (const size_t at = world.disk.contents(path).find(bytes);
          at != std::string::npos && !(spares_wal && path.ends_with(".wal")))
        world.disk.spoil(path, at);
  }
  size_t findings() {
    size_t count = 0;
    const uint64_t steps = world.disk.steps;
    world.run(
        [&](Task& task) { count = verify_store(task, world.runtime(), options).value().size(); });
    EXPECT_EQ(world.disk.steps, steps) << "it has written";
    return count;
  }

  static constexpr size_t kSize = 3000;
  StoreOptions options = with_tiny_data_files(ample());
  TestWorld world;
};

TEST_P(VerifyTest, FindsADamagedSnapshot) {
  spoil("the state");
  EXPECT_EQ(findings(), 1U);
}

TEST_P(VerifyTest, FindsADamagedEntryAtTheEnd) {
  spoil("key 5");
  EXPECT_EQ(findings(), 1U);
}

TEST_P(VerifyTest, FindsADamagedEntryUntilItIsRepaired) {
  spoil("key 2", /*spares_wal=*/true);
  EXPECT_EQ(findings(), 1U);
  ASSERT_TRUE(world.open(options));
  Log& log = *world.store->find_log(test_key(0));
  world.run([&](Task& task) {
    ASSERT_FALSE(log.read_entries(task, LogIndex(2), 1, 1));
    const auto [first, end] = log.holes().at(0);
    std::vector<Entry> entries;
    for (LogIndex index = first; index < end; ++index) entries.push_back(entry(index.value));
    EXPECT_TRUE(log.fill_hole(task, entries));
  });
  world.close();
  EXPECT_EQ(findings(), 0U);
}

INSTANTIATE_TEST_SUITE_P(DataFiles, VerifyTest, testing::Bool());

}  // namespace
}  // namespace taffrail
