// Finds the first record that a consumer would receive from an offset on. Transaction markers,
// aborted records and offsets that compaction has removed are skipped. The records of an open
// transaction count, because a consumer is waiting for them.
#pragma once

#include <span>
#include <string>

#include "admin/inquiry.h"

namespace taffrail::admin {

struct FirstRecord {
  enum State : uint8_t { kUnknown, kNone, kFound };
  State state = kUnknown;
  Offset offset = kNoOffset;
  int64_t timestamp_ms = -1;     ///< -1 if the record has none.
  std::string why_unknown = {};  ///< A sentence.
};

struct RecordSearch {
  client::TopicPartition at;
  LogRange log;
  Offset from;  ///< Not before log.begin.
  FirstRecord* result;
};

/// One call reads at most this many places, and 16 MiB from each broker. Earlier searches are
/// served first. A search from the end of a log costs nothing, and equal searches count once.
inline constexpr size_t kRecordSearchesMax = 2000;

/// Sends one Fetch to each leader, and up to 23 more for large batches, aborted records and open
/// transactions. It needs Read on the topics.
void find_first_records(Task& task, Inquiry& inquiry, std::span<const RecordSearch> searches);

}  // namespace taffrail::admin
