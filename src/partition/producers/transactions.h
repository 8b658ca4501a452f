// The messages between a partition and transaction coordinators (KIP-98, KIP-890). A transaction is
// a producer id, its epoch, and the moment at which its coordinator began it: with version 2 each
// transaction has an epoch of its own, with version 1 only the moment tells two apart.
//
//     a producer's first batch --> join --> [its coordinator commits that the partition has joined]
//                                             --> the batch is appended, and those behind it
//     its coordinator's order  --> mark --> [the marker is committed here] --> "written"
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/ids.h"

namespace taffrail {

/// The transaction that a batch belongs to, as its producer names it.
struct TransactionRef {
  std::string id;  ///< transactional.id.
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  /// 2: a partition joins by being written to. 1: the client has added it before.
  uint8_t version = 2;
};

/// The coordinator's answer to a partition that asks to join.
enum class JoinVerdict : uint8_t {
  kJoined,           ///< The partition's participation is committed.
  kNotJoined,        ///< Version 1: the client did not add it.
  kFenced,           ///< A newer epoch of the producer is known.
  kUnknownProducer,  ///< The id belongs to another producer, or to none any more.
  kConcurrent,       ///< The producer's last transaction is still being ended.
  kNoCoordinator,    ///< No coordinator could be reached in time.
};

struct Joined {
  JoinVerdict verdict = JoinVerdict::kNoCoordinator;
  int64_t start = 0;  ///< When the transaction began; rises from one of an id to the next.
  Term coordinator;   ///< The term in which its coordinator leads.
};

/// How a partition reaches the coordinators. Outlives the partitions that it is set on.
class TransactionCoordinators {
 public:
  virtual ~TransactionCoordinators() = default;
  /// Asks the coordinator to add `key` to the transaction. Does not wait. `done` is called once, on
  /// the partition's shard, also when nobody can be reached, after a time. It appends, which events
  /// of Raft's driver may not.
  virtual void join(const PartitionKey& key, const std::string& topic,
                    const TransactionRef& transaction, std::function<void(Joined)> done) = 0;
  /// Whether all brokers understand the entry that names a transaction's start.
  virtual bool may_log_starts() = 0;
};

/// A coordinator's order to end a transaction in one partition. It leaves the coordinator once it
/// is committed how the transaction ends.
struct TransactionMark {
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};  ///< The marker's: with version 2 one above that of the batches.
  bool commit = false;
  uint8_t version = 2;
  int64_t start = 0;  ///< Joined::start of the transaction that ends.
  Term coordinator;   ///< The marker holds it as Kafka's coordinator epoch.
  /// The leader epoch that this order is for: a late order must not end what a later leader
  /// accepted. 0 matches any leader and is only for an operator's command.
  Term leader;
};

enum class Marked : uint8_t {
  kWritten,   ///< The marker is committed here, or a later one of the producer.
  kNotHere,   ///< Another replica leads, or this one in another epoch.
  kReplaced,  ///< A newer coordinator has given orders about this producer.
};

}  // namespace taffrail
