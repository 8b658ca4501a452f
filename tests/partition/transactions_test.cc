// Goal: a table of producers knows which transactions are open and which records were aborted, and
// a replay or a snapshot gives the same. Method: the table alone, against a walk over all markers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "base/random.h"
#include "partition/producers/producers.h"
#include "partition/support/transactional.h"

namespace taffrail::test {
namespace {

using Kind = ProducerVerdict::Kind;
using testing::ElementsAre;

/// A log of batches and markers, applied to a table one by one.
struct Story {
  ProducerTable table;
  int64_t next = 0;
  int64_t index = 0;

  Offset apply(Slice batch) {
    const Offset at(next);
    set_base_offset(batch.mutable_view(), at);
    const BatchView view = *BatchView::parse(batch);
    table.apply(view, {LogIndex(++index), Term(1)});
    next = view.next_offset().value;
    return at;
  }
  Offset write(int64_t producer, int16_t epoch, int32_t sequence, int32_t count = 1) {
    return apply(transactional_batch(producer, epoch, sequence, count));
  }
  Offset end(int64_t producer, int16_t epoch, bool commit, int32_t coordinator = 1) {
    return apply(
        make_end_marker({ProducerId(producer), ProducerEpoch(epoch), commit, coordinator}, 1000));
  }
  Kind check(const Slice& batch) const { return table.check(*BatchView::parse(batch)).kind; }
};

TEST(Transactions, AreOpenFromTheirFirstBatchToTheirMarker) {
  Story s;
  EXPECT_EQ(s.table.oldest_open(), std::nullopt);
  s.write(1, 0, 0, 3);
  s.write(2, 0, 0);
  s.write(1, 0, 3);
  EXPECT_EQ(s.table.oldest_open(), Offset(0));
  s.end(1, 1, true);
  EXPECT_EQ(s.table.oldest_open(), Offset(3));
  s.end(2, 1, true);
  EXPECT_EQ(s.table.oldest_open(), std::nullopt);
  EXPECT_EQ(s.table.aborted().size(), 0u);
}

TEST(Transactions, TellAReaderWhatWasAbortedOfWhatItIsGiven) {
  Story s;
  s.write(1, 0, 0, 2);  // 0, 1
  s.write(2, 0, 0, 2);  // 2, 3
  s.end(2, 1, false);   // 4
  s.write(3, 0, 0);     // 5
  s.end(1, 1, false);   // 6
  s.end(3, 1, true);    // 7
  s.write(2, 1, 0);     // 8
  s.end(2, 2, false);   // 9
  const AbortedRanges& aborted = s.table.aborted();
  const AbortedTransaction one{ProducerId(1), Offset(0)};
  const AbortedTransaction two{ProducerId(2), Offset(2)};
  const AbortedTransaction again{ProducerId(2), Offset(8)};
  EXPECT_THAT(aborted.within(Offset(0), Offset(10)), ElementsAre(one, two, again))
      << "by first offset: clients go through them in that order";
  EXPECT_THAT(aborted.within(Offset(0), Offset(2)), ElementsAre(one));
  EXPECT_THAT(aborted.within(Offset(5), Offset(8)), ElementsAre(one));
  EXPECT_THAT(aborted.within(Offset(7), Offset(8)), ElementsAre());
  EXPECT_THAT(aborted.within(Offset(9), Offset(10)), ElementsAre(again));
  s.table.apply_start(Offset(5));
  EXPECT_THAT(s.table.aborted().within(Offset(5), Offset(10)), ElementsAre(one, again));
}

TEST(Transactions, Version2RestartsSequencesInEachEpoch) {
  Story s;
  s.write(1, 4, 0, 2);
  s.end(1, 5, true);
  EXPECT_EQ(s.check(transactional_batch(1, 4, 2)), Kind::kStaleEpoch) << "it has ended";
  EXPECT_EQ(s.check(transactional_batch(1, 5, 2)), Kind::kOutOfOrder);
  EXPECT_EQ(s.check(transactional_batch(1, 5, 0)), Kind::kAppend);
}

TEST(Transactions, Version1ContinuesSequencesWithoutDuplicates) {
  Story s;
  s.write(1, 4, 0, 2);
  EXPECT_EQ(s.check(transactional_batch(1, 4, 0, 2)), Kind::kDuplicate);
  s.end(1, 4, false);
  EXPECT_EQ(s.check(transactional_batch(1, 4, 0, 2)), Kind::kOutOfOrder)
      << "told to be there, it would be missing in the transaction that its producer means";
  EXPECT_EQ(s.check(transactional_batch(1, 4, 2)), Kind::kAppend);
}

TEST(Transactions, ASnapshotKeepsTheTimeOfAMarkerAndTheSequenceThatFollows) {
  for (const int16_t epoch : {int16_t{4}, int16_t{5}}) {
    Story s;
    s.write(1, 4, 0, 2);
    s.end(1, epoch, true);
    ProducerTable loaded;
    ASSERT_TRUE(loaded.decode(s.table.encode()));
    const ProducerBatch* newest = loaded.find(ProducerId(1))->newest();
    ASSERT_NE(newest, nullptr);
    EXPECT_EQ(newest->timestamp, 1000);
    // Earlier releases compute the next sequence in this way, whatever the batch stands for.
    EXPECT_EQ(increment(newest->last, 1), Sequence(epoch == 4 ? 2 : 0));
  }
}

TEST(Transactions, KeepOutWhatTheirProducerWritesBesideThem) {
  Story s;
  s.write(1, 4, 0);
  BatchBuilder beside({.producer_id = ProducerId(1),
                       .producer_epoch = ProducerEpoch(4),
                       .base_sequence = Sequence(1)});
  beside.add(-1, "k", "v");
  EXPECT_EQ(s.check(beside.finish()), Kind::kOtherIsOpen);
  EXPECT_EQ(s.check(transactional_batch(1, 5, 0)), Kind::kOtherIsOpen);
  EXPECT_EQ(s.check(transactional_batch(1, 4, 1)), Kind::kAppend);
}

TEST(Transactions, WithoutAnyATableIsStoredAsBefore) {
  Story s;
  BatchBuilder plain({.producer_id = ProducerId(1),
                      .producer_epoch = ProducerEpoch(4),
                      .base_sequence = Sequence(1)});
  plain.add(-1, "k", "v");
  s.apply(plain.finish());
  EXPECT_EQ(s.table.encode().view()[1], 1);
  s.write(2, 0, 0);
  EXPECT_EQ(s.table.encode().view()[1], 2);
}

// For every interleaving of producers: what is open, and what was aborted, is what a walk over all
// of the log says; speculation leaves the same as application; and a snapshot comes back as it was.
RC_GTEST_PROP(Transactions, AreWhatAWalkOverTheLogSays, (uint64_t key)) {
  CounterRandom random(key);
  Story s;
  ProducerTable ahead;
  struct Known {
    int16_t epoch = 0;
    int32_t sequence = 0;
    std::optional<Offset> open;
  };
  std::vector<Known> known(4);
  struct Gone {
    int64_t producer;
    Offset first;
    Offset marker;
  };
  std::vector<Gone> gone;
  for (int step = 0; step < 60; ++step) {
    const auto producer = static_cast<int64_t>(random.below(known.size()));
    Known& k = known[static_cast<size_t>(producer)];
    Slice batch;
    if (random.below(3) > 0) {
      const auto count = static_cast<int32_t>(1 + random.below(3));
      batch = transactional_batch(producer, k.epoch, k.sequence, count);
      RC_ASSERT(s.check(batch) == Kind::kAppend);
      k.sequence += count;
      if (!k.open) k.open = Offset(s.next);
    } else {
      const bool commit = random.below(2) == 0;
      const bool by_epoch = random.below(2) == 0;
      if (by_epoch) k = {static_cast<int16_t>(k.epoch + 1), 0, k.open};
      batch = make_end_marker({ProducerId(producer), ProducerEpoch(k.epoch), commit, 1}, 1);
      if (k.open && !commit) gone.push_back({producer, *k.open, Offset(s.next)});
      k.open.reset();
    }
    set_base_offset(batch.mutable_view(), Offset(s.next));
    ahead.speculate(*BatchView::parse(batch), {LogIndex(s.index + 1), Term(1)});
    s.apply(batch);
    const ProducerState* decided = ahead.find(ProducerId(producer));
    RC_ASSERT(decided != nullptr && *decided == s.table.applied().at(ProducerId(producer)));

    std::optional<Offset> oldest;
    for (const Known& one : known)
      if (one.open && (!oldest || *one.open < *oldest)) oldest = one.open;
    RC_ASSERT(s.table.oldest_open() == oldest);
    const Offset from(static_cast<int64_t>(random.below(static_cast<uint64_t>(s.next))));
    const Offset end =
        from + 1 + static_cast<int64_t>(random.below(static_cast<uint64_t>(s.next - from.value)));
    // A reader is given nothing past the oldest transaction that is open.
    if (oldest && end > *oldest) continue;
    std::vector<AbortedTransaction> expected;
    for (const Gone& one : gone)
      if (one.first < end && one.marker >= from)
        expected.push_back({ProducerId(one.producer), one.first});
    std::ranges::sort(expected, {}, &AbortedTransaction::first);
    RC_ASSERT(s.table.aborted().within(from, end) == expected);
  }
  ProducerTable back;
  const Slice stored = s.table.encode();
  RC_ASSERT(back.decode(stored).has_value());
  RC_ASSERT(back.applied() == s.table.applied());
  RC_ASSERT(back.aborted() == s.table.aborted());
  RC_ASSERT(back.oldest_open() == s.table.oldest_open());
  for (size_t size = 0; size < stored.size(); size += 1 + random.below(20))
    RC_ASSERT(!ProducerTable().decode(stored.view().first(size)).has_value());
}

}  // namespace
}  // namespace taffrail::test
