// How many records the topics receive. Both measures count offsets, so the markers that end
// transactions count as records. Internal topics are left out.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/survey.h"

namespace taffrail::admin {

struct ThroughputSample {
  Duration elapsed;
  /// Nothing if there are partitions, but none could be measured.
  std::optional<int64_t> records;
  /// The topics that received records, as pairs of a name and a count, the busiest first.
  std::vector<std::pair<std::string, int64_t>> topics;
};

/// Reads the end of every partition twice, `time` apart. Timestamps and deleted records have no
/// effect on the result. A partition counts only if both ends are known and belong to the same
/// topic id. Errors: those of survey_topics().
Result<ThroughputSample> sample_throughput(Task& task, Inquiry& inquiry, Duration time);

struct ThroughputHistory {
  WallTime begin;
  Duration step;
  /// The count for each step. It is empty if the history is unknown; Inquiry::missing says why.
  std::vector<int64_t> records;
  /// The records that are left out because they have, or follow, a timestamp in the future.
  int64_t records_ahead = 0;
};

/// Derives the past `time` from the logs, as the differences between the first offsets at or after
/// successive times. So it relies on the timestamps of the records, and omits deleted records. Each
/// search may read from a disk, so the steps get longer as more partitions have recent records, and
/// a cluster with very many has no history. Errors: those of survey_topics().
Result<ThroughputHistory> throughput_history(Task& task, Inquiry& inquiry, Duration time);

}  // namespace taffrail::admin
