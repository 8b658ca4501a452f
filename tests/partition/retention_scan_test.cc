// Goal: what leaves a log is what Kafka lets go, segment by segment, and never more. Method: logs
// as lists of pieces, in examples and drawn, and what one look takes of them.
#include "partition/cleanup/retention_scan.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <vector>

namespace taffrail {
namespace {

struct Record {
  int64_t time_ms;
  ByteCount size_bytes = 10;
};

struct Rule {
  int64_t retention_ms = -1;
  int64_t retention_bytes = -1;
  int64_t segment_ms = 1'000'000;
  ByteCount segment_bytes = 1'000'000;
  int64_t keep_from = INT64_MAX;
};

// One look at a log that holds these records from offset 0 on, each by itself.
RetentionScan look_at(const std::vector<Record>& records, const Rule& rule, int64_t now_ms) {
  TopicConfig config;
  config.retention_ms = rule.retention_ms;
  config.retention_bytes = rule.retention_bytes;
  config.segment_ms = rule.segment_ms;
  ByteCount all = 0;
  for (const Record& r : records) all += r.size_bytes;
  RetentionScan look(config, rule.segment_bytes, all, now_ms);
  look.keep_from(Offset(rule.keep_from));
  bool more = true;
  for (size_t i = 0; i < records.size() && more; ++i) {
    const auto at = static_cast<int64_t>(i);
    more = look.add({.next_index = LogIndex(at + 2),
                     .base_offset = Offset(at),
                     .next_offset = Offset(at + 1),
                     .size_bytes = records[i].size_bytes,
                     .max_timestamp = records[i].time_ms},
                    records[i].time_ms);
  }
  if (more) look.end();
  return look;
}

int64_t start_of(const RetentionScan& look) { return look.cut() ? look.cut()->start.value : 0; }

TEST(RetentionScan, UnfinishedRecordsOutlastTheirAgeButNotTheSize) {
  const std::vector<Record> old(4, {0});
  Rule rule{.retention_ms = 10, .segment_bytes = 10, .keep_from = 1};
  EXPECT_EQ(look_at(old, rule, 1000).cut()->start, Offset(1));
  rule.retention_bytes = 10;
  EXPECT_EQ(look_at(old, rule, 1000).cut()->start, Offset(3));
}

TEST(RetentionScan, AllGoesOnceItsNewestRecordIsTooOld) {
  const std::vector<Record> log = {{100}, {150}, {120}};
  const Rule rule{.retention_ms = 1000};
  const RetentionScan early = look_at(log, rule, 1150);
  EXPECT_EQ(start_of(early), 0);
  EXPECT_LE(early.due_ms(), 1151);
  const RetentionScan due = look_at(log, rule, 1151);
  EXPECT_EQ(start_of(due), 3);
  EXPECT_EQ(due.cut()->first, LogIndex(4));
  EXPECT_EQ(due.due_ms(), INT64_MAX) << "there is nothing left to wait for";
}

TEST(RetentionScan, ASegmentSpansItsTimeFromItsFirstRecordOn) {
  // Written to all the time, and yet what is old goes.
  const std::vector<Record> log = {{0}, {60}, {100}, {101}, {160}, {202}};
  const Rule rule{.retention_ms = 1000, .segment_ms = 100};
  EXPECT_EQ(start_of(look_at(log, rule, 1100)), 0);
  EXPECT_EQ(start_of(look_at(log, rule, 1101)), 3);
  EXPECT_EQ(start_of(look_at(log, rule, 1160)), 3);
  EXPECT_EQ(start_of(look_at(log, rule, 1161)), 5);
  EXPECT_EQ(look_at(log, rule, 1161).due_ms(), 1203);
}

TEST(RetentionScan, BytesGoBySegmentsAndNeverBelowWhatIsKept) {
  const std::vector<Record> log(10, Record{5, 10});
  const Rule rule{.retention_bytes = 45, .segment_bytes = 20};
  const RetentionScan look = look_at(log, rule, 0);
  EXPECT_EQ(start_of(look), 4) << "100 bytes, less 20 and 20; without 20 more there were 40";
  EXPECT_EQ(look.space_bytes(), 5u) << "then 45 are left without the oldest segment";
  EXPECT_EQ(start_of(look_at(log, {.retention_bytes = 0}, 0)), 10) << "nothing is to be kept";
  EXPECT_EQ(start_of(look_at(log, {.retention_bytes = 1}, 0)), 0) << "it is one segment";
  EXPECT_EQ(look_at(log, {}, 0).space_bytes(), UINT64_MAX);
}

TEST(RetentionScan, EntriesWithoutRecordsGoWithWhatIsAroundThem) {
  TopicConfig config;
  config.retention_ms = 1000;
  const LogPiece none{
      .next_index = LogIndex(2), .base_offset = Offset(0), .next_offset = Offset(0)};
  RetentionScan empty(config, 1000, 0, 5000);
  EXPECT_TRUE(empty.add(none, -1));
  empty.end();
  EXPECT_FALSE(empty.cut()) << "there is nothing to let go";
}

RC_GTEST_PROP(RetentionScan, TakesNothingThatShallStayAndLeavesLittleElse, ()) {
  const auto times = *rc::gen::container<std::vector<int64_t>>(rc::gen::inRange<int64_t>(0, 1000));
  std::vector<Record> log;
  for (const int64_t time : times)
    log.push_back({time, static_cast<ByteCount>(*rc::gen::inRange(1, 30))});
  Rule rule;
  rule.segment_ms = *rc::gen::inRange<int64_t>(1, 500);
  rule.segment_bytes = static_cast<ByteCount>(*rc::gen::inRange(30, 200));
  const bool by_time = *rc::gen::arbitrary<bool>();
  if (by_time)
    rule.retention_ms = *rc::gen::inRange<int64_t>(0, 1000);
  else
    rule.retention_bytes = *rc::gen::inRange<int64_t>(0, 1000);
  const int64_t now_ms = 1000;
  const RetentionScan look = look_at(log, rule, now_ms);
  const auto start = static_cast<size_t>(start_of(look));
  ByteCount kept = 0;
  for (size_t i = start; i < log.size(); ++i) kept += log[i].size_bytes;
  if (by_time) {
    for (size_t i = 0; i < start; ++i) RC_ASSERT(log[i].time_ms < now_ms - rule.retention_ms);
    // What stays in front is younger, or came into one segment with something that is.
    if (start < log.size()) {
      bool young = false;
      for (size_t i = start; i < log.size(); ++i)
        if (log[i].time_ms - log[start].time_ms <= rule.segment_ms)
          young = young || log[i].time_ms >= now_ms - rule.retention_ms;
      RC_ASSERT(young);
    }
  } else {
    const auto least = static_cast<ByteCount>(rule.retention_bytes);
    RC_ASSERT(start == 0 || kept >= least);
    RC_ASSERT(kept <= least + rule.segment_bytes);
  }
}

TEST(Arrivals, TellByWhenAnEntryWasThere) {
  Arrivals arrivals;
  EXPECT_EQ(arrivals.of(LogIndex(5), 900), 900);
  arrivals.note(LogIndex(10), 100);
  arrivals.note(LogIndex(20), 200);
  arrivals.note(LogIndex(20), 300);
  EXPECT_EQ(arrivals.of(LogIndex(10), 900), 100);
  EXPECT_EQ(arrivals.of(LogIndex(11), 900), 200);
  EXPECT_EQ(arrivals.of(LogIndex(21), 900), 900);
  for (int64_t i = 21; i < 5000; ++i) arrivals.note(LogIndex(i), i * 10);
  for (int64_t i = 21; i < 5000; ++i)
    EXPECT_GE(arrivals.of(LogIndex(i), INT64_MAX), i * 10) << "never said to be older";
  EXPECT_EQ(arrivals.of(LogIndex(4999), 0), 49'990);
}

}  // namespace
}  // namespace taffrail
