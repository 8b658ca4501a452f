// The messages to the leaders of partitions about queues, and their bytes between brokers
// (docs/internals/formats.md, "Messages about queues"). Any message may be lost, late or doubled. A
// reply carries the ticket of its request.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "group/effects.h"
#include "group/share/queues.h"
#include "queue/change.h"

namespace taffrail {

/// A coordinator orders a partition to open, reset or drop a queue.
struct QueueOrderMessage {
  PartitionKey partition;
  std::string group;
  group::QueueOrder order;
  queue::Coordinator coordinator = {};
};

/// A coordinator asks for a group::QueueReport.
struct QueueQuestion {
  PartitionKey partition;
  std::string group;
  bool in_detail = false;  ///< The report is to have the counts by state and the age.
};

/// A queue asks a partition of its dead-letter topic to append a batch.
struct DeadLettersMessage {
  PartitionKey partition;
  Slice batch;
};

/// A partition's leader asks a coordinator whether it lacks the queue of a group. The verdict is
/// kCommitted if it lacks none, and kRefused names one.
struct QueueCensus {
  PartitionKey coordinator;
  PartitionKey partition;
  std::vector<uint64_t> groups;  ///< queue::group_hash() of the groups whose queues it has.
};

/// A partition's leader tells a coordinator that a worker fetches from its queue in a copy. The
/// verdict is kCommitted once the queue is marked as in use, and no order for it is on its way.
struct QueueUse {
  PartitionKey coordinator;
  PartitionKey partition;
  std::string group;
  int64_t mirror_since = 0;  ///< TopicMirror::since.
};

/// The reply to an order, dead letters, a census or a use, or to a question that this replica
/// cannot answer.
struct QueueVerdict {
  enum class Kind : uint8_t {
    kCommitted = 0,
    kRetry = 1,    ///< The same request may succeed in a moment, here or at another leader.
    kRefused = 2,  ///< It fails until an operator acts.
  };
  Kind kind = Kind::kRetry;
  std::string why = {};
};

struct QueueMessage {
  uint64_t ticket = 0;
  std::variant<QueueOrderMessage, QueueQuestion, DeadLettersMessage, QueueVerdict,
               group::QueueReport, QueueCensus, QueueUse>
      body;
};

/// All that one shard has for another one in one round of its loop.
struct QueueEnvelope {
  ShardId from;
  ShardId to;
  std::vector<QueueMessage> messages;
};

inline constexpr size_t kQueueMessagesMax = 512;

Slice encode_envelope(const QueueEnvelope& envelope);
/// Errors: kCorrupt; kUnsupported for a newer format.
Result<QueueEnvelope> decode_queue_envelope(ByteView bytes);

}  // namespace taffrail
