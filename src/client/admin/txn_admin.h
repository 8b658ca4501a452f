// What an operator asks about transactions, and how one is ended from outside (KIP-664).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::client {

/// A transactional id as its coordinator knows it.
struct TxnDescription {
  std::string id;
  std::string state;  ///< Kafka's name: "Ongoing", "PrepareCommit", "CompleteAbort".
  BrokerId coordinator = kNoBroker;
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  Duration timeout;
  std::optional<Duration> open_for;  ///< By this machine's clock. Absent: nothing is open.
  std::optional<WallTime> started;   ///< By the coordinator's clock. Absent: nothing is open.
  std::vector<TopicPartition> partitions;
};

/// An open transaction as a partition's leader knows it.
struct OpenTxn {
  TopicPartition in;
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  int32_t coordinator_epoch = -1;
  Offset first;  ///< Readers of committed records stop here.
  bool operator==(const OpenTxn&) const = default;
};

/// Every call waits out elections. Errors of all: kUnavailable, kTimedOut, kCancelled.
class TxnAdmin {
 public:
  /// `cluster` outlives it.
  explicit TxnAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// Sorted by id. It fails while a coordinator is known to be missing.
  Result<std::vector<TxnDescription>> list(Task& task, bool only_open, Instant deadline);
  /// Errors: kNotFound.
  Result<TxnDescription> describe(Task& task, const std::string& id, Instant deadline);
  /// Transactions that are open in a partition and that no coordinator will end. Partitions without
  /// a leader are left out. Errors: kRefused if the client's rights leave any doubt.
  Result<std::vector<OpenTxn>> hanging(Task& task, Instant deadline);
  /// Writes an abort marker to one partition. This tears a transaction that does not hang.
  Result<> abort_hanging(Task& task, const OpenTxn& open, Instant deadline);

  // These ask one broker once.

  /// The ids that `broker` coordinates and this client may describe.
  Result<std::vector<TxnDescription>> list_at(Task& task, BrokerId broker, bool only_open,
                                              Instant deadline);
  /// Ids that the coordinator does not know are left out.
  Result<std::vector<TxnDescription>> describe_at(Task& task, BrokerId broker,
                                                  std::vector<std::string> ids, Instant deadline);
  /// `partitions` are ordered by topic. Errors: kRefused without Read on a topic.
  Result<std::vector<OpenTxn>> open_at(Task& task, BrokerId leader,
                                       const std::vector<TopicPartition>& partitions,
                                       Instant deadline);

 private:
  Result<std::vector<OpenTxn>> open_in_partitions(Task& task, Instant deadline);

  Cluster& cluster_;
};

}  // namespace taffrail::client
