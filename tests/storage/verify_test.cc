// Goal: the verification of a stopped store finds damage to all that its logs need, and no other.
// Method: one byte is spoiled in each kind of file. Crashes at every step are recovery_prop.cc's.
#include "storage/verify.h"

#include <gtest/gtest.h>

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
    append_batches(log, Term(1), 4, kSize);
    world.pass(1_s);
    log.set_committed(LogIndex(4));
    world.run([&](Task& task) {
      EXPECT_TRUE(world.store->checkpoint(task));
      EXPECT_TRUE(log.save_snapshot(task, {log.last(), log.next_offset(), Slice("the state")}));
    });
    append_batches(log, Term(1), 1, kSize);
    world.close();
    ASSERT_EQ(findings(), 0U);
  }
  static Entry entry(int64_t index) {
    return batch_entry(LogIndex(index), Term(1), Offset(index - 1), 1, kSize);
  }
  void spoil(std::string_view bytes) {
    for (const std::string& path : world.disk.paths())
      if (const size_t at = world.disk.contents(path).find(bytes.substr(0, 64));
          at != std::string::npos)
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
  spoil(as_text(entry(5).payload.view()));
  EXPECT_EQ(findings(), 1U);
}

TEST_P(VerifyTest, FindsADamagedEntryUntilItIsRepaired) {
  spoil(as_text(entry(2).payload.view()));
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
