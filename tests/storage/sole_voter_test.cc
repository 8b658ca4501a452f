// Goal: damage to the write-ahead log costs a sole voter the damaged entries and no others. Method:
// write one entry a group, spoil chosen frames, open again and read everything.
#include <gmock/gmock.h>

#include "storage/support/test_world.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

class SoleVoterTest : public testing::Test {
 protected:
  SoleVoterTest() {
    options.is_sole_voter = [](ByteView payload) { return as_text(payload) == "alone"; };
  }
  static Log& log_in(TestWorld& world) { return *world.store->find_log(test_key(0)); }

  /// Entries 1 to 6 have term 1, and entries 7 and 8 have term 2.
  void write(TestWorld& world, std::string_view members = "alone") {
    ASSERT_TRUE(world.open(options));
    Log& log = **world.store->create_log(test_key(0));
    log.promise_first_config(Slice(members));
    places.clear();
    for (int64_t i = 1; i <= 8; ++i) {
      log.save_hard_state({term_of(i), {}});
      append_batches(log, term_of(i), 1, 100);
      world.pass(1_ms);
      places[i] = *log.place_of(LogIndex(i));
    }
    world.close();
  }
  void spoil(TestWorld& world, int64_t index, bool in_header = false) {
    const uint64_t at = wal_advance(places[index].offset, in_header ? 20 : kWalFrameHeaderSize + 5);
    world.disk.spoil(places[index].file, at, 0xff);
  }
  static std::vector<int64_t> readable(TestWorld& world) {
    std::vector<int64_t> found;
    world.run([&](Task& task) {
      for (int64_t i = 1; i <= log_in(world).last_index().value; ++i)
        if (const auto read = log_in(world).read_entries(task, LogIndex(i), 1, 1)) {
          const Entry written = batch_entry(LogIndex(i), term_of(i), Offset(i - 1), 1, 100);
          EXPECT_EQ(read->front().meta, written.meta);
          EXPECT_EQ(read->front().payload, written.payload);
          found.push_back(i);
        }
    });
    return found;
  }
  static Term term_of(int64_t index) { return Term(index <= 6 ? 1 : 2); }

  StoreOptions options = ample();
  std::map<int64_t, Log::Place> places;
};

TEST_F(SoleVoterTest, DamagedPayloadsBecomeHolesWithoutDoubt) {
  TestWorld world;
  write(world);
  for (const int index : {1, 3, 4, 8}) spoil(world, index);
  ASSERT_TRUE(world.open(options));
  EXPECT_EQ(log_in(world).holes().size(), 3u);
  EXPECT_FALSE(log_in(world).promise().possibly_longer());
  EXPECT_EQ(log_in(world).next_offset(), Offset(8));
  EXPECT_THAT(readable(world), testing::ElementsAre(2, 5, 6, 7));
}

TEST_F(SoleVoterTest, HolesSurviveACrashAtAnyStepOfTheStart) {
  bool finished = false;
  for (uint64_t step = 1; !finished; ++step) {
    TestWorld world(step);
    write(world);
    spoil(world, 2);
    spoil(world, 4, /*in_header=*/true);
    world.disk.stop_at = world.disk.steps + step;
    finished = world.open(options);
    world.crash(/*power_cut=*/step % 3 != 0);
    ASSERT_TRUE(world.open(options));
    append_batches(log_in(world), Term(2), 1, 100);
    log_in(world).set_committed(LogIndex(9));
    world.run([&](Task& task) { EXPECT_TRUE(world.store->checkpoint(task)); });
    world.crash(/*power_cut=*/true);
    ASSERT_TRUE(world.open(options));
    ASSERT_THAT(readable(world), testing::ElementsAre(1, 3, 5, 6, 7, 8, 9)) << step;
  }
}

TEST_F(SoleVoterTest, AnEntryWhoseTermIsUnknownEndsTheLog) {
  TestWorld world;
  write(world);
  spoil(world, 6, /*in_header=*/true);
  ASSERT_TRUE(world.open(options));
  EXPECT_EQ(log_in(world).last_index(), LogIndex(5));
  EXPECT_TRUE(log_in(world).promise().possibly_longer());
}

TEST_F(SoleVoterTest, OneOfSeveralVotersCommitsNothing) {
  TestWorld world;
  write(world, "three");
  spoil(world, 3);
  ASSERT_TRUE(world.open(options));
  EXPECT_EQ(log_in(world).last_index(), LogIndex(2));
  EXPECT_EQ(log_in(world).committed(), LogIndex(0));
  EXPECT_TRUE(log_in(world).promise().possibly_longer());
}

}  // namespace
}  // namespace taffrail
