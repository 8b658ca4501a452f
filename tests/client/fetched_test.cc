// Goal: from the bytes of a fetch answer exactly the records that an application may see.
// Method: batches built by hand, whole, cut off, damaged, compressed, transactional.
#include "client/consumer/fetched.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/memory_account.h"
#include "client/record.h"
#include "record/builder.h"
#include "record/record_stream.h"

namespace taffrail::client {
namespace {

using testing::ElementsAre;

std::string make(BatchOptions options, std::initializer_list<const char*> values) {
  BatchBuilder builder(options);
  for (const char* v : values) builder.add(1000, "k", v);
  return std::string(as_text(builder.finish().view()));
}

std::string marker(Offset at, ProducerId producer, int16_t type) {
  BatchBuilder builder({.base_offset = at,
                        .producer_id = producer,
                        .producer_epoch = ProducerEpoch(0),
                        .transactional = true,
                        .control = true});
  ByteWriter key, value;
  key.i16(0);
  key.i16(type);
  value.i16(0);
  value.i32(1);
  builder.add(1000, key.view(), value.view());
  return std::string(as_text(builder.finish().view()));
}

std::vector<std::string> values(const Fetched& fetched) {
  std::vector<std::string> all;
  for (const auto& r : fetched.records) all.push_back(*r.value);
  return all;
}

TEST(Fetched, SkipsWhatLiesBeforeThePositionInItsBatch) {
  const std::string bytes = make({.base_offset = Offset(10), .leader_epoch = 3}, {"a", "b", "c"});
  const auto got = read_fetched(as_bytes(bytes), Offset(11), {});
  ASSERT_TRUE(got);
  EXPECT_THAT(values(*got), ElementsAre("b", "c"));
  EXPECT_EQ(got->next, Offset(13));
  EXPECT_EQ(got->leader_epoch, 3);
  EXPECT_EQ(got->records[0].offset, Offset(11));
}

TEST(Fetched, SkipsAbortedTransactionsInWhateverOrderTheyAreListed) {
  const auto written_by = [](int64_t producer, int64_t at) {
    return make({.base_offset = Offset(at),
                 .producer_id = ProducerId(producer),
                 .producer_epoch = ProducerEpoch(0),
                 .transactional = true},
                {"aborted"});
  };
  const std::string bytes =
      written_by(1, 0) + written_by(2, 1) + marker(Offset(2), ProducerId(2), 0) +
      marker(Offset(3), ProducerId(1), 0) + make({.base_offset = Offset(4)}, {"plain"});
  const AbortedRange aborted[] = {{ProducerId(2), Offset(1)}, {ProducerId(1), Offset(0)}};
  EXPECT_THAT(values(read_fetched(as_bytes(bytes), Offset(0), aborted).value()),
              ElementsAre("plain"));
}

TEST(Fetched, EveryCodecReadsTheSame) {
  for (const Codec codec :
       {Codec::kNone, Codec::kGzip, Codec::kSnappy, Codec::kLz4, Codec::kZstd}) {
    const std::string bytes = make({.codec = codec, .base_offset = Offset(0)}, {"a", "b"});
    const auto got = read_fetched(as_bytes(bytes), Offset(0), {});
    ASSERT_TRUE(got) << codec_name(codec);
    EXPECT_THAT(values(*got), ElementsAre("a", "b"));
  }
}

TEST(Fetched, LeavesABatchThatWasCutOffForTheNextFetch) {
  const std::string first = make({.base_offset = Offset(0)}, {"a"});
  const std::string second = make({.base_offset = Offset(1)}, {"b"});
  for (size_t kept = 0; kept < second.size(); ++kept) {
    const std::string bytes = first + second.substr(0, kept);
    const auto got = read_fetched(as_bytes(bytes), Offset(0), {});
    ASSERT_TRUE(got) << kept << ": " << got.error().text();
    EXPECT_EQ(got->next, Offset(1));
  }
}

TEST(Fetched, DamageIsAnErrorOnlyOnceItIsNext) {
  const std::string first = make({.base_offset = Offset(0)}, {"a"});
  std::string second = make({.base_offset = Offset(1)}, {"b"});
  second.back() ^= 1;
  const std::string bytes = first + second;
  const auto got = read_fetched(as_bytes(bytes), Offset(0), {});
  ASSERT_TRUE(got);
  EXPECT_EQ(got->next, Offset(1));
  const auto bad = read_fetched(as_bytes(bytes), Offset(1), {});
  ASSERT_FALSE(bad);
  EXPECT_EQ(bad.error().code, Errc::kCorrupt);
}

TEST(Fetched, LeavesOutWhatWasAbortedAndAllMarkers) {
  const auto part = [](int64_t offset, int64_t producer, const char* v) {
    return make({.base_offset = Offset(offset),
                 .producer_id = ProducerId(producer),
                 .producer_epoch = ProducerEpoch(0),
                 .base_sequence = Sequence(0),
                 .transactional = true},
                {v});
  };
  // Producer 1 aborts its first transaction and commits its second; producer 2 commits throughout.
  const std::string bytes =
      part(0, 1, "aborted") + part(1, 2, "kept") + marker(Offset(2), ProducerId(1), 0) +
      part(3, 1, "second") + marker(Offset(4), ProducerId(1), 1) +
      marker(Offset(5), ProducerId(2), 1) + make({.base_offset = Offset(6)}, {"plain"});
  const std::vector<AbortedRange> aborted{{ProducerId(1), Offset(0)}};
  const auto committed = read_fetched(as_bytes(bytes), Offset(0), aborted);
  ASSERT_TRUE(committed);
  EXPECT_THAT(values(*committed), ElementsAre("kept", "second", "plain"));
  EXPECT_EQ(committed->next, Offset(7));
  const auto all = read_fetched(as_bytes(bytes), Offset(0), {});
  ASSERT_TRUE(all);
  EXPECT_THAT(values(*all), ElementsAre("aborted", "kept", "second", "plain"));
}

// Each value repeats a byte that tells its index.
Slice batch_of_sizes(Codec codec, const std::vector<size_t>& sizes) {
  BatchBuilder builder({.codec = codec, .base_offset = Offset(0)});
  for (size_t i = 0; i < sizes.size(); ++i)
    builder.add(1000, "k", std::string(sizes[i], static_cast<char>(i)));
  return builder.finish();
}

TEST(Fetched, ReadsALargeBatchInPartsAndResumesWithinIt) {
  for (const Codec codec : {Codec::kGzip, Codec::kSnappy, Codec::kLz4, Codec::kZstd}) {
    const Slice bytes = batch_of_sizes(codec, std::vector<size_t>(230, 500'000));
    CodecScratch scratch;
    for (Offset next(0); next < Offset(230);) {
      const Fetched part = read_fetched(bytes, next, {}, &scratch, 2 << 20).value();
      ASSERT_EQ(part.records.size(), 5u) << codec_name(codec);
      for (const ConsumedRecord& record : part.records) {
        ASSERT_EQ(record.offset, next);
        ASSERT_TRUE(record.value == std::string(500'000, static_cast<char>(next.value)));
        next = next + 1;
      }
      ASSERT_EQ(part.next, next);
    }
    // Each call has taken the stream of the call before it, so none is left.
    const BatchView batch = BatchView::parse(bytes).value();
    EXPECT_FALSE(scratch.unfinished().take(batch, Offset(229)));
    for (const Offset from : {Offset(7), Offset(7), Offset(3)})
      EXPECT_EQ(read_fetched(bytes, from, {}, &scratch, 1).value().records.at(0).offset, from);
    EXPECT_TRUE(scratch.unfinished().take(batch, Offset(4)));
  }
}

TEST(Fetched, ReportsARecordThatIsTooLargeAndReadsItsNeighbours) {
  const std::string bytes =
      std::string(as_text(batch_of_sizes(Codec::kZstd, {1, kReadRecordBytesMax, 2}).view())) +
      make({.base_offset = Offset(3)}, {"later"});
  const Fetched before = read_fetched(as_bytes(bytes), Offset(0), {}).value();
  EXPECT_EQ(before.records.size(), 1u);
  EXPECT_EQ(before.next, Offset(1));
  const auto large = read_fetched(as_bytes(bytes), Offset(1), {});
  ASSERT_FALSE(large);
  EXPECT_EQ(large.error().code, Errc::kTooLarge);
  EXPECT_THAT(large.error().message, testing::StartsWith("the record at offset 1 has 104857610"));
  EXPECT_THAT(values(read_fetched(as_bytes(bytes), Offset(2), {}).value()),
              ElementsAre("\2\2", "later"));
}

// The vectors of the Java client.
TEST(Partitioner, AgreesWithJavas) {
  EXPECT_EQ(murmur2(""), 0x106e08d9u);
  EXPECT_EQ(murmur2("a"), 0xa2d0b27cu);
  EXPECT_EQ(murmur2("abc"), 0x1c94221bu);
  EXPECT_EQ(murmur2("kafka"), 0xd067cf64u);
  EXPECT_EQ(murmur2("foobar"), 0xd0e47bbeu);
  EXPECT_EQ(murmur2(std::string("\xff\x80\x00\xfe\x81", 5)), 0x655f9600u);
  EXPECT_EQ(partition_of_key("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", 7), 3);
}

TEST(Fetched, PausesWhileItPassesALargeRecord) {
  const Slice batch = batch_of_sizes(Codec::kZstd, {20 << 20, 2});
  CodecScratch scratch;
  int pauses = 0;
  const UnfinishedStreams::Pausing pausing(scratch.unfinished(), [&] { ++pauses; });
  EXPECT_EQ(read_fetched(batch.view(), Offset(1), {}, &scratch).value().records.size(), 1u);
  EXPECT_GE(pauses, 10);
}

TEST(Fetched, ReportsARecordWithTooManyHeaders) {
  BatchBuilder builder({.codec = Codec::kZstd});
  builder.add(1000, std::nullopt, as_bytes("a"), std::vector<RecordHeader>(kReadHeadersMax + 1));
  builder.add(1000, "k", "b");
  const Slice batch = builder.finish();
  const auto read = read_fetched(batch, Offset(0), {});
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, Errc::kTooLarge);
  EXPECT_THAT(values(read_fetched(batch, Offset(1), {}).value()), ElementsAre("b"));
}

TEST(Fetched, ChargesRecordsToTheirReaderWhileTheyLive) {
  MemoryAccount all(20_MiB, "the setting");
  const auto ann = all.share_of("ann"), bob = all.share_of("bob"), eve = all.share_of("eve");
  const Slice batch = batch_of_sizes(Codec::kLz4, {4_MiB, 4_MiB, 4_MiB, 6_MiB});
  const auto read = [&](MemoryAccount& memory, int64_t from) {
    return read_fetched(batch, Offset(from), {}, nullptr, SIZE_MAX, kNoEnd, &memory);
  };
  const auto failure = [&](MemoryAccount& memory, int64_t from) {
    const Result<Fetched> done = read(memory, from);
    return done ? std::nullopt : std::optional(done.error().code);
  };
  {
    const Fetched held = read(*ann, 0).value();
    EXPECT_EQ(held.next, Offset(1));
    EXPECT_EQ(failure(*ann, 1), Errc::kBusy);
    EXPECT_EQ(failure(*eve, 1), std::nullopt);
    MemoryCharge of_bob(bob.get());
    ASSERT_TRUE(of_bob.resize(10_MiB));
    EXPECT_EQ(failure(*eve, 1), Errc::kBusy);
  }
  EXPECT_EQ(failure(*ann, 1), std::nullopt);
  EXPECT_EQ(failure(*ann, 3), Errc::kTooLarge);
  EXPECT_EQ(all.used_bytes(), 0u);
}

}  // namespace
}  // namespace taffrail::client
