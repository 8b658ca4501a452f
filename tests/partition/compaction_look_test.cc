// Goal: a topic's configs decide what is compacted and when. Method: logs made of pieces by hand.
#include "partition/compaction_look.h"

#include <gtest/gtest.h>

namespace taffrail {
namespace {

/// Ten pieces of one entry and one offset each, 10 s to 1 s old; the first `clean` are compacted.
CompactionLook look_along(const ConfigMap& configs, ByteCount piece_bytes, int64_t clean,
                          int64_t stable = 10) {
  CompactionLook look(TopicConfig::from(configs), {Offset(clean), LogIndex(10), Offset(stable)},
                      10'000);
  for (int64_t i = 0; i < 10; ++i)
    if (!look.add({LogIndex(i + 2), Offset(i), Offset(i + 1), piece_bytes, i * 1000})) break;
  return look;
}

TEST(CompactionLook, APassIsDueFromTheDirtyRatioOn) {
  EXPECT_TRUE(look_along({}, 1_MiB, 5).is_due(1024_MiB));
  EXPECT_FALSE(look_along({}, 1_MiB, 6).is_due(1024_MiB));
  EXPECT_TRUE(look_along({{"min.cleanable.dirty.ratio", "0.1"}}, 1_MiB, 9).is_due(1024_MiB));
  EXPECT_FALSE(look_along({{"min.cleanable.dirty.ratio", "0"}}, 1_MiB, 10).is_due(1024_MiB));
}

TEST(CompactionLook, AFewBytesWaitForTheirSegmentOrTheLongestLag) {
  EXPECT_FALSE(look_along({}, 100, 0).is_due(1024_MiB));
  EXPECT_TRUE(look_along({}, 100, 0).is_due(1000));
  EXPECT_TRUE(look_along({{"segment.ms", "500"}}, 100, 0).is_due(1024_MiB));
  EXPECT_FALSE(look_along({{"segment.ms", "500"}}, 100, 9).is_due(1024_MiB));
  EXPECT_TRUE(look_along({{"max.compaction.lag.ms", "500"}}, 100, 9).is_due(1024_MiB));
}

TEST(CompactionLook, YoungRecordsAndOpenTransactionsAreLeftAlone) {
  EXPECT_EQ(look_along({}, 100, 0).through(), LogIndex(10));
  EXPECT_EQ(look_along({{"min.compaction.lag.ms", "3500"}}, 100, 0).through(), LogIndex(7));
  EXPECT_EQ(look_along({}, 100, 1, 4).dirty_bytes(), 300u);
}

}  // namespace
}  // namespace taffrail
