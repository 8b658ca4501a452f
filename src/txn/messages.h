// The messages between partitions and transaction coordinators, and their bytes between brokers
// (docs/internals/formats.md, "Transactions"). Any message may be lost, late or doubled. A reply
// carries the ticket of its request.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "partition/producers/transactions.h"

namespace taffrail::txn {

/// A partition asks to be included in a transaction.
struct JoinMessage {
  PartitionKey coordinator;  ///< The id's partition of __transaction_state.
  PartitionKey partition;
  std::string topic;
  TransactionRef transaction;
};

/// A coordinator orders a partition to write a marker.
struct MarkMessage {
  PartitionKey partition;
  TransactionMark mark;
};

struct Message {
  uint64_t ticket = 0;
  std::variant<JoinMessage, Joined, MarkMessage, Marked> body;
};

/// All that one shard has for another one in one round of its loop.
struct Envelope {
  ShardId from;
  ShardId to;
  std::vector<Message> messages;
};

/// The limit keeps a frame small even with transactional ids of the greatest length.
inline constexpr size_t kEnvelopeMessagesMax = 512;

Slice encode_envelope(const Envelope& envelope);
/// Errors: kCorrupt; kUnsupported for a newer format.
Result<Envelope> decode_envelope(ByteView bytes);

}  // namespace taffrail::txn
