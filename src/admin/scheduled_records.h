// The records of a queue that wait for the time in their header taffrail-deliver-at.
#pragma once

#include <vector>

#include "admin/queues.h"

namespace taffrail::admin {

struct ScheduledRecord {
  int64_t due_ms = 0;
  client::TopicPartition at;
  Offset offset;
  auto operator<=>(const ScheduledRecord&) const = default;
};

struct Schedule {
  std::vector<ScheduledRecord> soonest;  ///< In order.
  int64_t count = 0;                     ///< All scheduled records.
};

/// Finds the `most` records that are due first. The leaders read all unfinished records for that,
/// and each request may take `timeout`. Errors: as QueueAdmin::scheduled().
Result<Schedule> read_schedule(Task& task, client::Cluster& cluster, const QueueReport& queue,
                               int32_t most, Duration timeout);

}  // namespace taffrail::admin
