// The one place where clients build a Fetch request and read its response. It is pure: callers keep
// their own connections, sessions and schedules.
#pragma once

#include <vector>

#include "client/consumer/fetched.h"
#include "protocol/messages/fetch.h"

namespace taffrail::client {

/// The last version of Fetch that names topics. Later ones need their ids.
inline constexpr int16_t kLastFetchByName = 12;

struct FetchOptions {
  ByteCount max = INT32_MAX;  ///< For the response. Its first batch may be larger (KIP-74).
  Duration wait = {};         ///< How long the broker waits for `min_bytes`.
  int32_t min_bytes = 0;
  bool committed_only = false;
};

/// Where one partition is read.
struct FetchPosition {
  TopicPartition at;
  TopicId topic_id = {};  ///< It may be zero up to kLastFetchByName.
  int32_t leader_epoch = -1;
  Offset offset = {};
  ByteCount max = 0;
};

/// What a response says about one partition. It keeps the response's records alive.
struct Page {
  enum class State : uint8_t {
    kRecords,     ///< `batches` has bytes. The last batch may be cut, and may be the only one.
    kEmpty,       ///< There is nothing to read, or the response had no space for it.
    kThrottled,   ///< The broker has withheld the records, for a quota or for lack of memory.
    kLoading,     ///< The broker is reading the records from its bucket.
    kRedirected,  ///< The broker names another replica to read from (KIP-392).
    kOutOfRange,
  };
  State state = State::kEmpty;
  Slice batches = {};
  std::vector<AbortedRange> aborted = {};  ///< They hold only for the offset that was fetched.
  // These are kNoOffset if a throttled response omits the partition.
  Offset start = kNoOffset;
  Offset stable = kNoOffset;
  Offset end = kNoOffset;  ///< The high watermark.
};

class FetchQuery {
 public:
  explicit FetchQuery(const FetchOptions& options);

  /// Brokers fill a response in the order of the calls. Only Taffrail reads a partition twice if it
  /// is added twice.
  void add(const FetchPosition& position);
  bool empty() const { return request_.topics.empty(); }
  /// A fetch session may change the request. pages() then does not apply.
  protocol::FetchRequest& request() { return request_; }
  const protocol::FetchRequest& request() const { return request_; }

  /// Returns a page or an error for each call of add(), in their order. Errors: that of the whole
  /// response; as page_of(); kCorrupt if the response lacks the partition; kUnsupported if the
  /// broker has merged its repetitions, so that the page's offset is unknown.
  std::vector<Result<Page>> pages(const protocol::FetchResponse& response) const;

 private:
  protocol::FetchRequest request_;
};

/// Reads `part` of `response`, which was fetched from offset `from` of `topic`.
/// Errors: as kafka_error(), except for OFFSET_OUT_OF_RANGE.
Result<Page> page_of(const protocol::FetchResponse& response,
                     const protocol::FetchResponse::Partition& part, const std::string& topic,
                     Offset from, bool committed_only);

/// Passes on a page that is in range, for callers to whom kOutOfRange is an error.
Result<Page> in_range(Result<Page> page, const TopicPartition& at);

/// The kBusy error for a page that is kThrottled.
std::unexpected<Error> throttled_error();

}  // namespace taffrail::client
