// An extension of ShareAcknowledge, by which an operator lists and cancels the scheduled records of
// one partition at its leader. The request names a group, but no member and no topics, so a broker
// without the extension refuses it as invalid.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

inline constexpr int16_t kScheduleTag = 10'010;

struct ScheduleQuestion {
  static constexpr int32_t kRecordsMax = 10'000;

  TopicId topic_id = {};
  int32_t partition_index = 0;
  /// If true, the record at `offset` is cancelled. Otherwise the leader reads a bounded part of the
  /// log from `offset` on, and lists the `max_records` that are due first.
  bool cancels = false;
  Offset offset = Offset(0);
  int32_t max_records = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topic_id", self.topic_id);
    walk("partition_index", self.partition_index);
    walk("cancels", self.cancels);
    walk("offset", self.offset);
    walk("max_records", self.max_records);
  }
  bool operator==(const ScheduleQuestion&) const = default;
};

/// The response's own error code says whether the question has succeeded.
struct ScheduleAnswer {
  struct Record {
    int64_t due_ms = 0;
    Offset offset = Offset(0);
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("due_ms", self.due_ms);
      walk("offset", self.offset);
    }
    bool operator==(const Record&) const = default;
  };

  std::vector<Record> records = {};
  int64_t count = 0;               ///< All scheduled records of this part of the log.
  Offset next_offset = kNoOffset;  ///< Where the next part begins; -1 after the last.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("records", self.records);
    walk("count", self.count);
    walk("next_offset", self.next_offset);
  }
  bool operator==(const ScheduleAnswer&) const = default;
};

}  // namespace taffrail::protocol
