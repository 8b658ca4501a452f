// Goal: a topic's configs decide what is compacted and when. Method: logs made of pieces by hand.
#include "partition/cleanup/compaction_scan.h"

#include <gtest/gtest.h>

namespace taffrail {
namespace {

/// Ten pieces of one entry and one offset each, 10 s to 1 s old; the first `clean` are compacted.
CompactionScan look_along(const ConfigMap& configs, ByteCount piece_bytes, ByteCount segment_bytes,
                          int64_t clean = 0, int64_t stable = 10, int64_t needed = 0) {
  CompactionScan look(TopicConfig::from(configs),
                      {Offset(clean), LogIndex(10), Offset(stable), Offset(needed)}, segment_bytes,
                      10'000);
  for (int64_t i = 0; i < 10; ++i)
    if (!look.add({LogIndex(i + 2), Offset(i), Offset(i + 1), piece_bytes, i * 1000})) break;
  return look;
}

TEST(CompactionScan, APassIsDueFromTheDirtyRatioOn) {
  EXPECT_TRUE(look_along({}, 1_MiB, 1_MiB, 5).is_due());
  EXPECT_FALSE(look_along({}, 1_MiB, 1_MiB, 6).is_due());
  EXPECT_TRUE(look_along({{"min.cleanable.dirty.ratio", "0.1"}}, 1_MiB, 1_MiB, 9).is_due());
  EXPECT_FALSE(look_along({{"min.cleanable.dirty.ratio", "0"}}, 1_MiB, 1_MiB, 10).is_due());
}

TEST(CompactionScan, AFewBytesWaitForTheirSegmentOrTheLongestLag) {
  EXPECT_FALSE(look_along({}, 100, 1_GiB).is_due());
  EXPECT_TRUE(look_along({}, 100, 1000).is_due());
  EXPECT_TRUE(look_along({{"segment.ms", "500"}}, 100, 1_GiB).is_due());
  EXPECT_FALSE(look_along({{"segment.ms", "500"}}, 100, 1_GiB, 9).is_due());
  EXPECT_TRUE(look_along({{"max.compaction.lag.ms", "500"}}, 100, 1_GiB, 9).is_due());
}

TEST(CompactionScan, TheNewestSegmentIsLeftAloneUntilItIsClosed) {
  EXPECT_FALSE(look_along({}, 100_MiB, 1_GiB).is_due());
  EXPECT_EQ(look_along({}, 100, 400).through(), LogIndex(8));
  EXPECT_EQ(look_along({{"segment.ms", "5000"}}, 100, 400).through(), LogIndex(8));
  EXPECT_EQ(look_along({{"segment.ms", "5000"}}, 100, 1_GiB).through(), LogIndex(10));
  EXPECT_EQ(look_along({{"max.compaction.lag.ms", "1500"}}, 100, 400).through(), LogIndex(10));
}

TEST(CompactionScan, WhatOtherReplicasForgetIsDueAtOnce) {
  const CompactionScan look = look_along({}, 100, 1_GiB, 6, 10, 8);
  EXPECT_TRUE(look.is_due());
  EXPECT_EQ(look.through(), LogIndex(8));
}

TEST(CompactionScan, YoungRecordsAndOpenTransactionsAreLeftAlone) {
  EXPECT_EQ(look_along({}, 100, 100).through(), LogIndex(10));
  EXPECT_EQ(look_along({{"min.compaction.lag.ms", "3500"}}, 100, 100).through(), LogIndex(7));
  EXPECT_EQ(look_along({}, 100, 100, 1, 4).dirty_bytes(), 300u);
}

TEST(CompactionScan, TheEntriesOfQueuesMakeAPassDueWithoutANewRecord) {
  const auto scan_of = [](ByteCount clean_bytes, int64_t chunks, std::optional<LogIndex> from) {
    CompactionScan scan({}, {Offset(5), LogIndex(1000), Offset(5), {}, from}, 1_GiB, 0);
    scan.add({LogIndex(6), Offset(0), Offset(5), clean_bytes, 0, 10_MiB});
    for (int64_t i = 1; i <= chunks; ++i)
      scan.add({LogIndex(6 + i), Offset(5), Offset(5), 0, -1, 100_KiB});
    return scan;
  };
  EXPECT_FALSE(scan_of(100, 2, LogIndex(6)).is_due());
  EXPECT_TRUE(scan_of(100, 3, LogIndex(6)).is_due());
  EXPECT_EQ(scan_of(100, 3, LogIndex(6)).through(), LogIndex(8));
  EXPECT_FALSE(scan_of(1_MiB, 10, LogIndex(6)).is_due());
  EXPECT_TRUE(scan_of(1_MiB, 11, LogIndex(6)).is_due());
  EXPECT_FALSE(scan_of(100, 100, std::nullopt).is_due());
}

}  // namespace
}  // namespace taffrail
