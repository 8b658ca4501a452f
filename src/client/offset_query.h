// The one place where clients build a ListOffsets request and read its response.
#pragma once

#include <vector>

#include "client/metadata.h"
#include "protocol/messages/list_offsets.h"

namespace taffrail::client {

struct FoundOffset {
  int64_t offset = -1;  ///< -1 if no record is as late as the time that was asked for.
  int64_t timestamp = -1;
};

/// One request to one leader. It is pure, so that callers can send several at once.
class OffsetQuery {
 public:
  /// `time` is in milliseconds, or one of protocol::ListOffsetsTimestamp.
  explicit OffsetQuery(int64_t time, bool committed_only = false);

  /// Brokers refuse a partition that is added twice. With `confirms_leader`, Taffrail responds only
  /// once a majority has confirmed that it still leads.
  void add(const TopicPartition& at, int32_t leader_epoch = -1, bool confirms_leader = false);
  const std::vector<TopicPartition>& partitions() const { return partitions_; }
  const protocol::ListOffsetsRequest& request() const { return request_; }

  /// Returns an offset or an error for each of partitions(). The start and the end of a log are
  /// never negative. Errors: that of `response`; as kafka_error(); kCorrupt if it lacks the answer.
  std::vector<Result<FoundOffset>> offsets(
      const Result<protocol::ListOffsetsResponse>& response) const;

 private:
  int64_t time_;
  std::vector<TopicPartition> partitions_;
  protocol::ListOffsetsRequest request_;
};

/// Asks once for one partition. Returns kNoOffset if no record is as late as `time`.
/// Errors: as KafkaConnection::call() and OffsetQuery::offsets().
Result<Offset> list_offset(Task& task, KafkaConnection& leader, const TopicPartition& at,
                           int32_t leader_epoch, int64_t time, bool committed_only,
                           Instant deadline);

}  // namespace taffrail::client
