// Goal: a batch that is read in pieces gives the same records, or fails, as one that is read whole.
// Method: each byte of a batch's records is changed or cut off before they are compressed.
#include "record/record_stream.h"

#include <gtest/gtest.h>

#include "record/builder.h"
#include "record/recompress.h"

namespace taffrail {
namespace {

using StreamedRecords = std::vector<std::pair<int64_t, std::string>>;

Result<StreamedRecords> read_by_walk(const BatchView& batch) {
  StreamedRecords all;
  RecordWalk walk = TRY(RecordWalk::open(batch));
  while (const auto record = TRY(walk.next()))
    all.emplace_back(record->offset.value, as_text(record->value.value_or(ByteView())));
  return all;
}

Result<StreamedRecords> read_by_stream(const BatchView& batch) {
  StreamedRecords all;
  RecordStream stream(batch);
  while (const auto head = TRY(stream.seek(batch.base_offset())))
    all.emplace_back(head->offset.value, as_text(TRY(stream.read()).value.value_or(ByteView())));
  return all;
}

TEST(RecordStream, AgreesWithTheWalkOnDamagedRecords) {
  BatchBuilder builder({.codec = Codec::kZstd, .base_offset = Offset(10)});
  for (const size_t size : {0u, 70u, 3u}) builder.add(1000, "k", std::string(size, 'v'));
  const Slice good = builder.finish();
  const std::string records(
      as_text(decompress(Codec::kZstd, BatchView::parse(good)->payload()).value()));
  const auto is_read = [&](const std::string& changed) {
    ByteWriter out;
    out.bytes(good.view().first(BatchLayout::kHeaderSize));
    // Each frame ends a piece, so that every field crosses the bounds of pieces.
    for (size_t i = 0; i < changed.size(); ++i)
      out.bytes(compress(Codec::kZstd, as_bytes(changed).subspan(i, 1)));
    out.patch_u32(BatchLayout::kLength,
                  static_cast<uint32_t>(out.size() - BatchLayout::kLogOverhead));
    const BatchView batch = BatchView::parse(out.view()).value();
    const Result<StreamedRecords> streamed = read_by_stream(batch);
    EXPECT_EQ(streamed.value_or(StreamedRecords()),
              read_by_walk(batch).value_or(StreamedRecords()));
    return streamed.has_value();
  };
  EXPECT_TRUE(is_read(records));
  EXPECT_FALSE(is_read(records + "x"));
  for (size_t at = 0; at < records.size(); ++at) {
    EXPECT_FALSE(is_read(records.substr(0, std::max<size_t>(at, 1))));
    for (const char byte : {'\x00', '\x01', '\x7e', '\xff'})
      is_read(std::string(records).replace(at, 1, 1, byte));
  }
}

CodecLimits in_pieces_within(size_t most) {
  return {.whole_bytes_max = 1, .may_hold = [most](size_t bytes) {
            return bytes <= most ? Result<>() : fail(Errc::kTooLarge);
          }};
}

TEST(RecordStream, RewritesABatchWhoseRecordsItMayNotHold) {
  const CodecLimits limits = in_pieces_within(4 << 20);
  const RecordHeader header{as_bytes("name"), as_bytes("value")};
  for (const Codec codec : {Codec::kGzip, Codec::kSnappy, Codec::kLz4, Codec::kZstd}) {
    SCOPED_TRACE(codec_name(codec));
    BatchBuilder builder({.codec = codec});
    for (const size_t size : {3u, 5'000'000u, 70'000u, 0u, 9u})
      builder.add(1000, as_bytes("k"), as_bytes(std::string(size, 'v')), {&header, 1});
    const Slice bytes = builder.finish();
    const auto is_odd = [](const RecordView& record) { return record.offset.value % 2 == 1; };
    const auto checks = [&](RecordView record) {
      EXPECT_EQ(record.is_value_cut, record.offset == Offset(1));
      EXPECT_EQ(as_text(record.key.value()), "k");
      EXPECT_EQ(as_text(record.headers.next().value().key), "name");
      return is_odd(record);
    };
    EXPECT_TRUE(filter_records(bytes, checks, limits).value() ==
                filter_records(bytes, is_odd).value());
    const BatchView batch = BatchView::parse(bytes).value();
    EXPECT_TRUE(recompress(batch, Codec::kLz4, limits).value() ==
                recompress(batch, Codec::kLz4).value());
    EXPECT_FALSE(recompress(batch, Codec::kNone, limits));
  }
}

TEST(RecordStream, RefusesKeysHeadersAndWindowsBeyondItsMemory) {
  const std::string large(2 << 20, 'v');
  const auto is_read = [](Codec codec, std::string_view key, std::string_view value,
                          std::string_view name) {
    BatchBuilder builder({.codec = codec});
    const RecordHeader header{as_bytes(name), {}};
    builder.add(1000, as_bytes(key), as_bytes(value), {&header, 1});
    const Slice bytes = builder.finish();
    return find_max_timestamp(BatchView::parse(bytes).value(), in_pieces_within(1 << 20))
        .has_value();
  };
  EXPECT_TRUE(is_read(Codec::kLz4, "", large, ""));
  EXPECT_FALSE(is_read(Codec::kLz4, large, "", ""));
  EXPECT_FALSE(is_read(Codec::kLz4, "", "", large));
  EXPECT_FALSE(is_read(Codec::kZstd, "", large, ""));
}

}  // namespace
}  // namespace taffrail
