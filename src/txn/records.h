// What a coordinator knows of one transactional id, and how it stands in __transaction_state: in
// Kafka's own format (protocol/records/transaction_records.h). The newest record of an id says all.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "protocol/limits.h"

namespace taffrail::txn {

/// In Kafka's numbers.
enum class Status : int8_t {
  kEmpty = 0,           ///< The producer has an epoch, and has written nothing with it.
  kOngoing = 1,         ///< Partitions have been added.
  kPrepareCommit = 2,   ///< Commit is decided; markers are being written.
  kPrepareAbort = 3,    ///< Abort is decided; markers are being written.
  kCompleteCommit = 4,  ///< Every partition has its marker.
  kCompleteAbort = 5,
};
/// "Ongoing", as Kafka's tools print it.
std::string_view status_name(Status status);

/// A producer in one epoch; by default none.
struct Identity {
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  auto operator<=>(const Identity&) const = default;
};

/// Partitions by id, each with its topic's name.
using Partitions = std::map<PartitionKey, std::string>;

struct Transaction {
  Status status = Status::kEmpty;
  /// The id and epoch for writes; while a transaction is ending, those of its markers.
  Identity producer;
  /// The producer's previous identity, which its retries may still use. None if it took the id over
  /// from another producer.
  Identity last;
  /// While a transaction is being ended whose producer has used its epochs up: it goes on with this
  /// one.
  ProducerId next_producer = kNoProducer;
  int32_t timeout_ms = 0;
  /// 2: ending bumps the epoch, which makes the markers unique. 1: it does not.
  uint8_t version = 2;
  Partitions partitions;
  int64_t updated_ms = 0;
  int64_t start_ms = -1;  ///< Rises from one transaction of an id to the next.
  bool operator==(const Transaction&) const = default;

  bool is_being_ended() const {
    return status == Status::kPrepareCommit || status == Status::kPrepareAbort;
  }
  bool is_committed() const {
    return status == Status::kPrepareCommit || status == Status::kCompleteCommit;
  }
  /// The identity that the producer was told to continue with.
  Identity current() const {
    return next_producer == kNoProducer ? producer : Identity{next_producer, ProducerEpoch(0)};
  }
};

/// Key and value as they stand in a batch; no value: the id is forgotten.
std::pair<Slice, std::optional<Slice>> encode(const std::string& id,
                                              const std::optional<Transaction>& transaction);

struct Record {
  std::string id;
  std::optional<Transaction> transaction;
};
/// Nothing for a type of key that this version does not know, which a reader passes over.
/// Errors: kCorrupt; kUnsupported for a value of a newer version.
Result<std::optional<Record>> decode(ByteView key, const std::optional<ByteView>& value,
                                     protocol::Origin origin = protocol::Origin::kStored);
/// Whether every release would decode the record. Errors: as decode(); kTooLarge.
Result<> check_new_record(ByteView key, ByteView value);

}  // namespace taffrail::txn
