// Goal: a state that is cut and replayed judges records as one that has applied only the log, also
// if the log has lost its end. Method: random histories of producers, and examples for queues.
#include <gtest/gtest.h>

#include "base/random.h"
#include "partition/saved_state.h"
#include "partition/support/transactional.h"

namespace taffrail::test {
namespace {

// Entry i + 1 has the offset i. Some transactions are empty, and some markers raise the epoch.
std::vector<Slice> random_transactions(CounterRandom& random, int64_t count) {
  std::vector<Slice> log;
  std::map<int64_t, std::pair<int16_t, int32_t>> producers;
  const int64_t markers_in_ten = random.between(1, 8);
  for (int64_t at = 0; at < count; ++at) {
    const int64_t id = random.between(1, 3);
    auto& [epoch, sequence] = producers[id];
    if (random.between(1, 10) > markers_in_ten) {
      log.push_back(transactional_batch(id, epoch, sequence++, 1, at));
      continue;
    }
    if (random.between(0, 3) == 0) producers[id] = {static_cast<int16_t>(epoch + 1), 0};
    const bool commits = random.between(0, 1) == 0;
    log.push_back(make_end_marker(
        {ProducerId(id), ProducerEpoch(epoch), commits, static_cast<int32_t>(at)}, 0));
    set_base_offset(log.back().mutable_view(), Offset(at));
  }
  return log;
}

// For each record in [from, end): aborted, open or committed.
std::string outcomes_of(const ProducerTable& table, const std::vector<Slice>& log, int64_t from,
                        int64_t end) {
  std::string out;
  for (Offset at(from); at.value < end; ++at) {
    const BatchView batch = BatchView::parse(log[static_cast<size_t>(at.value)]).value();
    if (batch.is_control()) continue;
    const Offset open = table.find(batch.producer_id())->open;
    const auto aborted = table.aborted().within(at, at + 1);
    out += std::ranges::count(aborted, batch.producer_id(), &AbortedTransaction::producer) > 0 ? 'a'
           : open != kNoOffset && open <= at                                                   ? 'o'
                                             : 'c';
  }
  return out;
}

TEST(Cut, AReplayGivesTheProducersBackAndAShorterOneJudgesItsRecords) {
  constexpr int64_t kEntries = 50;
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    CounterRandom random(seed);
    const std::vector<Slice> log = random_transactions(random, kEntries);
    const auto replayed = [&](ProducerTable table, int64_t from, int64_t end) {
      for (int64_t at = from; at < end; ++at)
        table.apply(BatchView::parse(log[static_cast<size_t>(at)]).value(),
                    {LogIndex(at + 1), Term(1)});
      return table;
    };
    const int64_t prefix = random.between(0, kEntries);
    const int64_t end = random.between(prefix, kEntries);
    const ProducerTable whole = replayed({}, 0, kEntries);
    ProducerTable table = whole;
    table.cut({LogIndex(prefix), Term(1)}, Offset(prefix));
    ASSERT_TRUE(table.decode(table.encode()));
    ASSERT_TRUE(replayed(table, prefix, kEntries).applied() == whole.applied()) << seed;
    ASSERT_EQ(outcomes_of(replayed(table, prefix, end), log, prefix, end),
              outcomes_of(replayed({}, 0, end), log, prefix, end))
        << seed;
  }
}

queue::Queue queue_after_cut(QueueOpening opening, Offset log_start) {
  SavedState state;
  state.queues.apply({.kind = queue::Change::Kind::kOpen, .group = "g", .next = opening.start});
  state.queues.apply({.group = "g", .next = Offset(90)});
  state.openings["g"] = opening;
  cut(state, {{LogIndex(10), Term(1)}, Offset(20), log_start});
  return *state.queues.find("g");
}

TEST(Cut, AQueueGoesBackToTheLogsFrontButNotBehindItsOpening) {
  EXPECT_EQ(queue_after_cut({LogIndex(10), Offset(5)}, Offset(20)).next, Offset(20));
  EXPECT_EQ(queue_after_cut({LogIndex(10), Offset(50)}, Offset(20)).next, Offset(50));
  EXPECT_EQ(queue_after_cut({LogIndex(11), Offset(50)}, Offset(20)).next, Offset(20));
}

TEST(Cut, AQueueOfACompactedLogIsLostUntilItsOpeningIsReplayed) {
  EXPECT_TRUE(queue_after_cut({LogIndex(11), Offset(5)}, Offset(0)).lost);
  EXPECT_FALSE(queue_after_cut({LogIndex(10), Offset(5)}, Offset(0)).lost);
}

}  // namespace
}  // namespace taffrail::test
