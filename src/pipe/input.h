// The committed records of a pipe's input, one at a time, and how far they have been taken.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "client/consumer/consumer.h"
#include "pipe/offsets.h"

namespace taffrail::pipe {

inline constexpr const char* kOversizedReason = "it is too large to be read";

/// "the record at offset 7 of orders-0".
std::string place_of_record(const Options& options, int32_t partition, Offset offset);

/// For one fiber at a time. Call close() before it is destroyed.
class Input {
 public:
  /// Fetches use connections of their own, because a fetch that waits for records would delay the
  /// requests after it. `cluster` serves the other requests. The arguments outlive the object.
  Input(client::Cluster& cluster, const Options& options);
  void close(Task& task);

  /// Finds the topic, and its ends if the pipe is to stop there.
  Result<> open(Task& task);
  TopicId topic_id() const { return topic_id_; }
  /// Errors: kInvalid if a broker has reported another topic of the input's name.
  Result<> check_topic_id() const;
  /// The number of partitions, as last reported.
  int32_t partition_count() const;
  /// Where a group without offsets begins in each partition.
  Result<Positions> first_positions(Task& task);
  /// Empty unless the pipe is to stop at the ends.
  const Positions& ends() const { return ends_; }

  /// Reads these partitions and no others, and drops the records that were not taken.
  Result<> assign(Task& task, const Positions& from);
  /// Waits until there is a record or `deadline` has come. Call it only if there is no record.
  /// Errors: kOutOfRange if records were deleted before they were read; as check_topic_id() and
  /// Consumer::poll().
  Result<> fetch(Task& task, Instant deadline);

  bool has_record() const { return !fetched_.empty(); }
  int32_t partition() const { return fetched_.front().from.partition; }
  client::ConsumedRecord& record() { return fetched_.front().records[index_]; }
  /// Whether the record is too large to be read. record() then has only its offset.
  bool is_oversized() const { return is_oversized_; }
  void pop();

  /// Each position follows the records that were popped. It also passes markers and aborted
  /// records.
  const Positions& positions();
  /// Whether the pipe is to stop at the ends, and the assigned partitions have reached them.
  bool is_at_end();
  /// The number of offsets from the positions to the high watermarks; nothing while it is unknown.
  std::optional<int64_t> lag() const;

 private:
  Offset end_of(int32_t partition) const;
  Result<> poll(Task& task, Instant deadline);
  void pass_oversized(const client::TopicPartition& at);
  Result<> handle_out_of_range(Task& task, const Error& error);

  client::Cluster& cluster_;
  const Options& options_;
  client::Cluster fetches_;
  client::Consumer consumer_;
  TopicId topic_id_;
  bool is_oversized_ = false;
  Positions ends_;
  Positions positions_;
  std::deque<client::Polled> fetched_;  ///< Each has at least one record.
  size_t index_ = 0;                    ///< The next record of the first entry.
  std::optional<Error> postponed_;      ///< It is returned after the records of `fetched_`.
};

}  // namespace taffrail::pipe
