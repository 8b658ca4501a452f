// Goal: with transactions, a partition's offset is its last committed record in the log. That holds
// after a snapshot and after a compaction, too (I-G5). Method: random logs against that definition.
#include <gtest/gtest.h>

#include "base/random.h"
#include "group/table.h"
#include "record/builder.h"
#include "record/control.h"

namespace taffrail::group {
namespace {

struct Written {
  Slice batch;
  ProducerId producer = kNoProducer;
  std::optional<OffsetRecord> record = {};  ///< None: a marker.
  enum { kOpen, kCounts, kAborted } fate = kCounts;
};

void write_at_random(Random& random, std::vector<Written>& log) {
  const ProducerId producer(static_cast<int64_t>(random.next() % 4) - 1);
  const bool plain = producer == kNoProducer;
  const bool ends = random.next() % 3 == 0;
  if (ends && !plain) {
    const bool commit = random.next() % 3 != 0;
    for (Written& earlier : log)
      if (earlier.producer == producer && earlier.fate == Written::kOpen)
        earlier.fate = commit ? Written::kCounts : Written::kAborted;
    return log.push_back({make_end_marker({producer, ProducerEpoch(0), commit, 1}, 0), producer});
  }
  OffsetRecord record{"g", {"t", static_cast<int32_t>(random.next() % 2)}, {}};
  if (!ends) record.value.emplace().offset = Offset(std::ssize(log));
  const auto [key, value] = encode(record);
  BatchBuilder batch({.producer_id = producer, .transactional = !plain});
  batch.add(0, key.view(), value ? std::optional(value->view()) : std::nullopt);
  log.push_back({batch.finish(), producer, record, plain ? Written::kCounts : Written::kOpen});
}

/// Below the first open record only markers and the last committed value of each key stay.
Table replay_compacted(const std::vector<Written>& log) {
  const auto stable = std::ranges::find(log, Written::kOpen, &Written::fate);
  Table table;
  for (auto it = log.begin(); it != log.end(); ++it) {
    const auto replaces = [&](const Written& later) {
      return later.record && later.fate == Written::kCounts && later.record->at == it->record->at;
    };
    const bool removed = it < stable && it->record &&
                         (it->fate == Written::kAborted || !it->record->value ||
                          std::any_of(it + 1, stable, replaces));
    if (removed) continue;
    EXPECT_TRUE(table.apply(*BatchView::parse(it->batch)));
  }
  return table;
}

TEST(StagedOffsets, TheLastCommittedRecordWins) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    CounterRandom random(seed);
    std::vector<Written> log;
    Table table;
    while (log.size() < 20) {
      write_at_random(random, log);
      ASSERT_TRUE(table.apply(*BatchView::parse(log.back().batch)));
      if (random.next() % 4 == 0) table = Table::load(table.save()).value();
      Table expected;
      for (const Written& one : log)
        if (one.record && one.fate == Written::kCounts) expected.apply(*one.record);
      ASSERT_EQ(table.records(), expected.records()) << "seed " << seed;
    }
    ASSERT_EQ(replay_compacted(log), table) << "seed " << seed;
  }
}

}  // namespace
}  // namespace taffrail::group
