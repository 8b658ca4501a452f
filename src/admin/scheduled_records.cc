#include "admin/scheduled_records.h"

#include <algorithm>

namespace taffrail::admin {

Result<Schedule> read_schedule(Task& task, client::Cluster& cluster, const QueueReport& queue,
                               int32_t most, Duration timeout) {
  Schedule schedule;
  for (const QueuePartition& partition : queue.partitions)
    for (Offset from(0); from != kNoOffset;) {
      const protocol::ScheduleAnswer part = TRY(client::QueueAdmin(cluster).scheduled(
          task, queue.listing.group, partition.at, from, most, cluster.runtime().now() + timeout));
      if ((part.next_offset != kNoOffset && part.next_offset <= from) || part.count < 0 ||
          part.count > INT64_MAX - schedule.count)
        return client::mismatched_response("ShareAcknowledge");
      from = part.next_offset;
      schedule.count += part.count;
      for (const auto& record : part.records)
        schedule.soonest.push_back({record.due_ms, partition.at, record.offset});
      std::ranges::sort(schedule.soonest);
      if (std::ssize(schedule.soonest) > most) schedule.soonest.resize(static_cast<size_t>(most));
    }
  return schedule;
}

}  // namespace taffrail::admin
