// A member of a share group (KIP-932). It uses only Kafka's requests.
//
//     poll -> acknowledge -> poll ...        the next fetch carries the acknowledgements
//                        \-> commit          or they are sent at once
//     leave -> close
//
// The member has one session with each leader, on a connection of its own, so that many members
// can share one Cluster. A session has one request in flight at a time. When a session or a
// leadership is lost, so are its locks: their acknowledgements fail, and the records are delivered
// again. An acknowledgement is never sent twice.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "client/record.h"
#include "protocol/messages/share_session.h"

namespace taffrail::client {

using protocol::AcknowledgeType;

inline constexpr Duration kReleaseDelayMax = Duration::from_ms(int64_t{7} * 24 * 3'600'000);

/// How the record limit of a poll applies. A broker before Kafka 4.2 always sends whole batches.
enum class ShareLimit : uint8_t {
  /// Each leader is asked for the limit. What exceeds it stays locked until a later poll.
  kPerLeader,
  /// All leaders together are asked for the limit, so no record is locked that is not returned.
  /// With fewer records than leaders, the leaders take turns, which adds latency.
  kTotal,
  /// As kPerLeader, but a leader goes on to the end of a batch, and a poll may exceed its limit.
  kWholeBatches,
};

/// The outcome of the acknowledgements that one request had for one partition.
struct Acknowledged {
  TopicPartition at;
  std::vector<protocol::AcknowledgementBatch> batches;  ///< Each has one type.
  /// Errors: kFenced or kNotLeader if none took effect, because a lock or the leadership was lost;
  /// kClosed or kTimedOut if the effect is unknown; as kafka_error().
  Result<> result;
};

struct ShareConsumerOptions {
  std::string group;
  std::vector<std::string> topics;
  ShareLimit limit = ShareLimit::kPerLeader;
  Duration wait_max = 500_ms;  ///< How long a leader may wait for records.
  int32_t max_bytes = 50 << 20;
  /// The records that follow so many decompressed bytes of one response are released.
  size_t held_bytes_max = 256_MiB;
  Duration request_timeout = 30_s;  ///< On top of wait_max.
  /// For the connections that fetch and acknowledge. The default is the cluster's.
  std::optional<ConnectionOptions> connection = {};
  /// Called with every outcome. It must not wait, or call the consumer.
  std::function<void(const Acknowledged&)> on_acknowledged = nullptr;
};

/// Records of one partition that are locked for this member, in the order of their offsets.
struct SharedRecords {
  TopicPartition from;
  TopicId topic_id;
  BrokerId leader = kNoBroker;
  std::vector<ConsumedRecord> records;
  std::vector<int16_t> delivery_counts;  ///< One for each record; 1 at its first delivery.
};

/// For one fiber at a time, except that acknowledge() may be called while commit() waits.
class ShareConsumer {
 public:
  /// `cluster` outlives it.
  ShareConsumer(Cluster& cluster, ShareConsumerOptions options);
  /// close() first.
  ~ShareConsumer();

  /// Joins the group if necessary, sends the pending acknowledgements, and waits for at most
  /// `records_max` records, which is at least 1. The result is empty at `deadline`. Failovers are
  /// waited out. Nothing is acknowledged implicitly. Errors: kInvalid if the group is full or of
  /// another type; kUnsupported if the cluster has no share groups; kRefused; kCancelled; kCorrupt
  /// for a damaged batch and kTooLarge for a single record, which are released. After an error,
  /// polling can go on.
  Result<std::vector<SharedRecords>> poll(Task& task, int32_t records_max, Instant deadline);

  /// Replaces poll() for a consumer that never joins the group, and so neither creates it nor keeps
  /// partitions from its members. The cluster has cached the topics of `partitions`.
  ///
  /// It asks one leader at a time, and each at least once even if `deadline` has passed. It returns
  /// the first records that arrive. Unless it is cancelled, no request stays in flight, so nothing
  /// else is locked and no acknowledgement waits behind a fetch. Errors: as poll(); kUnavailable if
  /// no leader has responded by `deadline`, nor within the request timeout. If it has no records
  /// because it gave some back for lack of memory, the cause is kMemoryLimit; the code is kBusy, at
  /// `deadline`, if they may fit later. Records that can never fit are reported at once, and stay
  /// locked until commit() or the next take() sends their release, which costs them no attempt.
  Result<std::vector<SharedRecords>> take(Task& task, const std::vector<TopicPartition>& partitions,
                                          int32_t records_max, Instant deadline);

  /// Notes an acknowledgement for the next poll() or commit(). After kRenew the record is still
  /// held. Errors: kFenced if the record is not held: it was acknowledged, or its session is lost.
  Result<> acknowledge(const SharedRecords& of, Offset offset, AcknowledgeType type);
  /// The same for all records of `of`. Those that are held are acknowledged despite an error.
  Result<> acknowledge(const SharedRecords& of, AcknowledgeType type);
  /// Whether the brokers would obey this delay of a release. Errors: kInvalid unless it is from 0
  /// to kReleaseDelayMax; kUnsupported below taffrail.version 5, and for Apache Kafka; as
  /// Cluster::call_any().
  Result<> check_delay(Task& task, Duration delay, Instant deadline);
  /// Notes a release after which the record waits for `delay` in place of the queue's back-off.
  /// Errors: as check_delay(), after which the record is still held; as acknowledge().
  Result<> release(Task& task, const SharedRecords& of, Offset offset, Duration delay,
                   Instant deadline);
  /// Notes a renewal for every record that is held, also for those that no poll has returned yet.
  void renew_all();

  /// Sends the pending acknowledgements, and waits for them and for those in flight. A partition's
  /// result is the first error among its outcomes since the last poll() or commit() returned, and
  /// kTimedOut if one is missing at `deadline`. Errors: kCancelled.
  Result<std::map<TopicPartition, Result<>>> commit(Task& task, Instant deadline);

  /// Commits, ends the sessions, which releases the records that are still held, and leaves the
  /// group. Returns the first error. Only close() may follow.
  Result<> leave(Task& task, Instant deadline);
  /// Ends its connections and fibers. Without leave(), the brokers see a member that has crashed.
  void close(Task& task);

  const std::string& member_id() const;
  /// The partitions that the coordinator has assigned.
  std::vector<TopicPartition> assignment() const;
  /// How long a lock lasts, as a leader last reported it; zero before the first response.
  Duration lock_duration() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::client
