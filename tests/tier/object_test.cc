// Goal: an object returns what was written or an error, and its table finds every earlier object.
// Method: objects in memory, with each byte damaged and each footer lost in turn.
#include <gtest/gtest.h>

#include <map>

#include "record/builder.h"
#include "tier/object/writer.h"

namespace taffrail::tier {
namespace {

Slice batch_at(int64_t offset, size_t size = 10) {
  BatchBuilder builder({.base_offset = Offset(offset)});
  builder.add(1000 + offset, "k", std::string(size, 'v'));
  return builder.finish();
}

Slice object_of(TierState& table, const std::vector<Slice>& batches,
                const AbortedRanges& aborted = {}) {
  ObjectWriter writer(BatchView::of(batches.front())->base_offset(), 200, 100, {});
  for (const Slice& batch : batches) EXPECT_TRUE(writer.add(*BatchView::of(batch)));
  return writer.finish(table, 7, aborted);
}

TEST(TierObject, ReturnsItsBatchesAndTheAbortedRangesThatOverlapThem) {
  AbortedRanges aborted;
  aborted.add({ProducerId(1), Offset(2), Offset(9), Offset(3)});
  aborted.add({ProducerId(2), Offset(21), Offset(22), Offset(3)});
  aborted.add({ProducerId(3), Offset(3), Offset(30), Offset(31)});
  const std::vector<Slice> batches{batch_at(10), batch_at(11), batch_at(15, 50'000), batch_at(20)};
  TierState table;
  const Slice bytes = object_of(table, batches, aborted);
  const Footer footer = parse_object(bytes).value();
  std::vector<Slice> read;
  for (const Block& block : footer.blocks)
    std::ranges::copy(split_block(block, bytes.sub(block.position, block.size_bytes)).value(),
                      std::back_inserter(read));
  EXPECT_TRUE(read == batches);
  EXPECT_EQ(footer.blocks.size(), 3u);
  EXPECT_TRUE(footer.rows == table.rows);
  ASSERT_EQ(footer.aborted.size(), 1u);
  EXPECT_EQ(footer.aborted.all()[0].producer.value, 3);
}

TEST(TierObject, EveryChangedByteAndEveryCutIsAnError) {
  TierState table;
  const Slice bytes = object_of(table, {batch_at(0), batch_at(1), batch_at(2)});
  for (size_t i = 0; i < bytes.size(); ++i) {
    const Slice changed(bytes.view());
    changed.mutable_view()[i] ^= 1;
    EXPECT_FALSE(parse_object(changed)) << i;
    EXPECT_FALSE(parse_object(bytes.view().first(i))) << i;
    EXPECT_FALSE(parse_object(bytes.view().last(i))) << i;
  }
}

TEST(TierObject, TheWriterRefusesADamagedOrRepeatedBatch) {
  ObjectWriter writer(Offset(0), 200, 100, {});
  EXPECT_TRUE(writer.add(*BatchView::of(batch_at(0))));
  EXPECT_FALSE(writer.add(*BatchView::of(batch_at(0))));
  const Slice damaged = batch_at(1);
  damaged.mutable_view().back() ^= 1;
  EXPECT_FALSE(writer.add(*BatchView::of(damaged)));
}

TEST(TierObject, TheTableStaysShortAndOneLostFooterHidesNoOtherObject) {
  constexpr int64_t kObjects = 200;
  for (const size_t width : {2u, 3u, 8u}) {
    TierState table;
    std::map<int64_t, std::shared_ptr<const Footer>> footers;
    for (int64_t i = 0; i < kObjects; ++i) {
      fold_rows(table.rows, width);
      footers[i] =
          std::make_shared<const Footer>(parse_object(object_of(table, {batch_at(i)})).value());
      ASSERT_LE(table.rows.size(), 21u);
    }
    for (int64_t lost = 0; lost < kObjects; ++lost)
      for (int64_t wanted = 0; wanted < kObjects; ++wanted) {
        // Retention may also have removed all earlier objects.
        const auto source = [&](const ObjectId& id) -> Result<std::shared_ptr<const Footer>> {
          const int64_t i = id.end.value - 1;
          if (i == lost || i < wanted) return fail(Errc::kNotFound);
          return footers.at(i);
        };
        ASSERT_EQ(find_row(table.rows, Offset(wanted), source).value().newest_ms, 1000 + wanted);
      }
    EXPECT_FALSE(find_row(table.rows, Offset(kObjects), nullptr));
  }
}

TEST(TierObject, OnlyItsOwnSpellingOfAKeyIsParsed) {
  const PartitionKey partition{{UINT64_MAX, 5}, 12};
  const ObjectId id{3, Offset(255), UINT64_MAX};
  const std::string key = folder_of("a", partition) + name_of(9, id);
  const ObjectKey parsed = parse_key(key).value();
  EXPECT_TRUE(parsed.partition == partition && parsed.line == 9 && parsed.id == id);
  EXPECT_FALSE(parse_key(key + ".copy"));
  for (size_t i = 0; i < key.size(); ++i) EXPECT_FALSE(parse_key(key.substr(0, i))) << i;
}

}  // namespace
}  // namespace taffrail::tier
