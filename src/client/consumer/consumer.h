// Reads partitions that the caller names (no group), each from its own position on.
//
// Between polls one fetch per leader stays on its way, so that a broker with nothing to say does
// not hold back those that have. It names only what has changed since the one before it
// (fetch_session.h), and what its answer leaves out has no news. Every batch is checked against its
// CRC before any record of it is handed out.
//
// A position belongs to a topic's id. A topic that is deleted and created again is read from its
// start, because all of its records are newer than anything that was read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "client/consumer/fetch_session.h"
#include "client/metadata.h"
#include "client/observer.h"
#include "client/record.h"
#include "protocol/enums.h"
#include "protocol/messages/fetch.h"
#include "record/compression.h"
#include "runtime/sync.h"

namespace taffrail::client {

/// Where reading begins.
struct StartAt {
  enum Kind : uint8_t { kStart, kEnd, kOffset, kTime };
  Kind kind = kStart;
  /// The offset; the time in ms since 1970: first record of that time or later.
  int64_t value = 0;
  /// With kOffset, the leader epoch of the record before, if that is known. A truncation of the
  /// log since then is noticed.
  int32_t epoch = -1;

  static StartAt start() { return {}; }
  static StartAt end() { return {kEnd, 0}; }
  static StartAt offset(Offset o, int32_t epoch = -1) { return {kOffset, o.value, epoch}; }
  static StartAt time(WallTime t) { return {kTime, t.ms}; }
};

/// What to do when the broker has nothing at the position.
enum class ResetTo : uint8_t { kStart, kEnd, kFail, kTime };

struct ConsumerOptions {
  protocol::IsolationLevel isolation = protocol::IsolationLevel::kReadUncommitted;
  Duration wait_max = 500_ms;  ///< Long poll: how long a broker may wait for min_bytes.
  int32_t min_bytes = 1;
  int32_t max_bytes = 50 << 20;           ///< Size of one answer.
  int32_t partition_max_bytes = 1 << 20;  ///< Size of one partition in it.
  ResetTo reset = ResetTo::kStart;
  Duration request_timeout = 30_s;  ///< On top of wait_max.
  WallTime reset_time = {};         ///< With ResetTo::kTime.
  /// The memory for the records of one response after decompression. The partitions share it
  /// equally, and each yields at least one record. What does not fit is fetched again.
  size_t held_bytes_max = SIZE_MAX;

  /// Where `reset` has reading begin.
  StartAt reset_start() const {
    if (reset == ResetTo::kTime) return StartAt::time(reset_time);
    return reset == ResetTo::kEnd ? StartAt::end() : StartAt::start();
  }
};

/// What one answer held of one partition.
struct Polled {
  TopicPartition from;
  std::vector<ConsumedRecord> records;
  Offset high_watermark;  ///< One past the last offset that could be read then.
  Offset position;        ///< Where the next read begins.
};

/// For one fiber at a time.
class Consumer {
 public:
  /// `cluster` and `observer` outlive it.
  Consumer(Cluster& cluster, ConsumerOptions options, ClientObserver* observer = nullptr);
  /// close() first.
  ~Consumer();

  /// Reads `from` too, from `at` on; a partition that is read already moves there. Does not ask
  /// anybody.
  void assign(const TopicPartition& from, StartAt at);
  /// Stops reading it.
  void unassign(const TopicPartition& from);
  /// Where the next read begins; kNoOffset while that is not known, also for a topic that has just
  /// been created again.
  Offset position(const TopicPartition& of) const;
  /// The leader epoch of the record before `offset`, if that is of the last epoch read; else -1.
  int32_t epoch_before(const TopicPartition& of, Offset offset) const;
  /// The first position that it has looked up, such as the end; kNoOffset if there is none.
  Offset first_found(const TopicPartition& of) const;
  /// One past the last readable offset when last heard; kNoOffset before.
  Offset high_watermark(const TopicPartition& of) const;

  /// Waits until some partition has records, and returns all that has arrived; empty at `deadline`.
  /// Leader changes, broken connections and brokers that are away are waited out.
  /// Errors: kCancelled; kNotFound (no such topic or partition); kOutOfRange under ResetTo::kFail;
  /// kCorrupt for a batch that is damaged, with its offset: the position stays before it;
  /// kTooLarge likewise for one record; kRefused (not allowed). After an error the other partitions
  /// can still be polled.
  Result<std::vector<Polled>> poll(Task& task, Instant deadline);
  /// A partition whose position is at a record that is too large. assign() moves past the record.
  std::optional<TopicPartition> oversized() const;

  /// Drops the fetches in flight and ends its fibers.
  void close(Task& task);

 private:
  struct Partition;
  struct Fetch;

  Result<> prepare(Task& task);
  Result<> follow_topic(Partition& p, const TopicId& id);
  Result<> find_start(Task& task, Partition& p, const LeaderView& leader, Instant deadline);
  Result<> validate(Task& task, Partition& p, const LeaderView& leader, Instant deadline);
  void start_fetch(const std::shared_ptr<KafkaConnection>& connection, BrokerId broker,
                   const std::vector<Partition*>& partitions);
  Result<> take(const Fetch& fetch, std::vector<Polled>& out);
  Result<> take_partition(Partition& p, Offset asked, int32_t asked_epoch,
                          const protocol::FetchResponse& response,
                          const protocol::FetchResponse::Partition& part, size_t held_bytes_max,
                          std::vector<Polled>& out);
  Result<> lose_place(Partition& p, StartAt then, const Error& why);
  void doubt(Partition& p, int32_t epoch);
  Partition* find(const TopicPartition& of) const;

  Cluster& cluster_;
  Runtime& runtime_;
  ConsumerOptions options_;
  ClientObserver* observer_;
  std::map<TopicPartition, std::unique_ptr<Partition>> partitions_;
  std::map<BrokerId, FetchSession> sessions_;
  /// Fetches whose responses are not yet consumed. A session continues from its last response.
  std::map<BrokerId, std::shared_ptr<Fetch>> on_their_way_;
  std::vector<std::shared_ptr<Fetch>> arrived_;
  std::optional<Error> postponed_;  ///< Found beside good records: the next poll() returns it.
  uint64_t generation_ = 0;
  WaitQueue arrival_;
  CodecScratch scratch_;
  Scope scope_;
};

}  // namespace taffrail::client
