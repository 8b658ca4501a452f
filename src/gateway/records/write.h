// Writes the records of a request through the caller's producer, and reports the fate of each.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/producer/producer.h"
#include "gateway/caller.h"

namespace taffrail::gateway {

/// In place of a partition: the key decides. The records without a key share one partition.
inline constexpr int32_t kAnyPartition = -1;
/// The limit of what one request is converted to. Defaults in a schema can make data grow.
inline constexpr size_t kConvertedSizeMax = 16_MiB;

struct Written {
  int32_t partition = 0;
  Offset offset = kNoOffset;  ///< Set only after all in-sync replicas have the record.
  std::optional<Refusal> error = {};
  bool may_be_in_log = false;  ///< With an error.

  /// Appends the members that describe the error, with the text under the name `message_name`.
  void write_error(std::string& out, std::string_view message_name) const;
};

size_t size_of(const client::Record& record);
/// The memory for `count` records of `size_bytes` in all, with their batches and their reports.
inline size_t bytes_for_writing(size_t count, size_t size_bytes) {
  return count * 256 + 2 * size_bytes;
}
/// The number of the topic's partitions. Asks again if `highest` is not among them. The brokers
/// create a missing topic if their settings and the caller's rights allow it. Errors: 40002, 40301,
/// 40401, 50003.
Outcome<size_t> partitions_for_writing(Task& task, Caller& caller, const std::string& topic,
                                       int64_t highest, Instant deadline);
/// Keeps the order of the records within each partition. `partition_count` is the result of
/// partitions_for_writing(), and the records' partitions have been checked against it.
std::vector<Written> write_records(Task& task, Caller& caller, const std::string& topic,
                                   size_t partition_count, std::span<client::PlacedRecord> records,
                                   Instant deadline);

}  // namespace taffrail::gateway
