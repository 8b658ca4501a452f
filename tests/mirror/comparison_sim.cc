// Goal: a comparison passes whatever compaction can do, and finds missed deletions and other
// histories. Method: pairs of written logs, read one batch at a time with little and much memory.
#include <gtest/gtest.h>

#include "mirror/copy/comparison.h"
#include "mirror/support/sites.h"
#include "record/builder.h"
#include "record/control.h"

namespace taffrail::mirror {
namespace {

constexpr ProducerId kWriter(7);

/// Each character is an offset: `a` a value, `A` its tombstone, `1` a transactional value of the
/// same key, `+` a commit, `-` an abort, and `.` nothing.
Comparison::Read written_log(std::string_view log) {
  return [log](Task&, Offset from) -> Result<LogExcerpt> {
    LogExcerpt read{.end = Offset(std::ssize(log))};
    const size_t at = log.find_first_not_of('.', from.value);
    if (at == log.npos) return read;
    const char c = log[at];
    const std::string key(1, static_cast<char>('a' + (c & 15)));
    BatchBuilder builder(
        {.producer_id = c < 'A' ? kWriter : kNoProducer, .transactional = c < 'A'});
    builder.add(1, as_bytes(key),
                c >= 'A' && c < 'a' ? std::nullopt : std::optional(as_bytes(key)));
    read.batches = {c < '0' ? make_end_marker({kWriter, ProducerEpoch(0), c == '+'}, 1)
                            : builder.finish()};
    set_base_offset(read.batches[0].mutable_view(), Offset(static_cast<int64_t>(at)));
    if (log.find('-', at) < log.find('+', at)) read.aborted = {{kWriter, from}};
    return read;
  };
}

MirrorStop compared(Task& task, std::string_view copy, std::string_view source, size_t keys_max) {
  Comparison::Plan plan{.end = Offset(std::ssize(copy)), .keys_max = keys_max};
  if (const size_t last = copy.find_last_of("1+-"); last != copy.npos && copy[last] == '1')
    plan.open[kWriter] = Offset(static_cast<int64_t>(last));
  Comparison comparison(plan, written_log(copy), written_log(source));
  for (int steps = 0; steps < 100; ++steps)
    if (const auto finding = comparison.step(task).value()) return finding->stop;
  ADD_FAILURE() << "it does not end";
  return {};
}

TEST(MirrorComparison, AValueThatOneSideLacksNeedsASuccessor) {
  using enum MirrorStop;
  const std::tuple<const char*, const char*, MirrorStop> cases[] = {
      {"abc", "...cbA", kNone},
      {"aAb", "..b.c", kNone},
      {"b..", "baA", kNone},
      {"b.", "baa", kNone},
      {"1-b", "..b", kNone},
      {"ab", ".b1+", kNone},
      {"b1", "b.-", kNone},
      {"b1", "b.+a", kNone},
      {"b.", "b1-", kNone},
      {"1.Ab", "...b", kNone},
      {"abA", ".b.c", kNone},
      {"abA", "ab.a", kNone},
      {"abA", "ab.A", kNone},
      {"abA", "ab.c", kDiverged},
      {"abc", "...ab.", kMissedTombstones},
      {"ab", ".b.1-", kMissedTombstones},
      {"b1", "b..3+", kMissedTombstones},
      {"b1", "b..3+3-", kMissedTombstones},
      {"ab.", ".bA", kMissedTombstones},
      {"b1", "ba.3-", kDiverged},
      {"abc", "ad.c", kDiverged},
      {"a.b", "ac.b", kDiverged},
      {"ab.", "abA", kMissedTombstones}};
  test::Sites(1, {.brokers = 1, .config = {}}).run([&](Task& task, auto&, auto&) {
    for (const auto& [copy, source, stop] : cases)
      for (const size_t keys_max : {1, 100})
        EXPECT_EQ(compared(task, copy, source, keys_max), stop) << copy << " " << source;
  });
}

TEST(MirrorComparison, ItWaitsForAnAbortThatAnotherTransactionHides) {
  std::string_view stable = "b.";
  const auto source = [&](Task& task, Offset from) {
    Result<LogExcerpt> read = written_log(stable)(task, from);
    read->high_watermark = Offset(4);
    return read;
  };
  test::Sites(1, {.brokers = 1, .config = {}}).run([&](Task& task, auto&, auto&) {
    Comparison comparison({.end = Offset(2), .open = {{kWriter, Offset(1)}}}, written_log("b1"),
                          source);
    std::optional<Comparison::Finding> finding;
    for (int steps = 0; steps < 40 && !finding; ++steps) {
      if (steps == 20) stable = "b.c-";
      finding = comparison.step(task).value_or(std::nullopt);
    }
    EXPECT_TRUE(finding && finding->stop == MirrorStop::kNone);
  });
}

}  // namespace
}  // namespace taffrail::mirror
