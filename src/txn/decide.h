// What becomes of a transactional id when something is asked of it, or its time is over: pure
// functions of the id's newest record, committed or not. Each gives the next record, if any, and an
// answer that is true once that, and all before it, is committed.
//
//   Empty ---------> Ongoing -------> PrepareCommit ----> CompleteCommit
//     ^    add()      ^   |  end()    PrepareAbort  ----> CompleteAbort
//     |               |   |  abort()          complete()    |      |
//     |   init()      +---|---------------------------------+      |
//     +-------------------|----------------------------------------+
//
// An epoch that is over is refused, unless its client repeats what it asked last: it gets the
// answer that it has missed (KIP-360, KIP-890).
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "protocol/errors.h"
#include "txn/records.h"

namespace taffrail::txn {

/// The last epoch that a producer writes with: the epoch after it is only for markers.
inline constexpr ProducerEpoch kEpochMax{INT16_MAX - 1};

/// The context of a decision.
struct Moment {
  WallTime wall;
  /// An id that no producer has; kNoProducer: none is at hand.
  ProducerId spare = kNoProducer;
  /// Lower ids were given out before a restore. Their producers may be in a transaction that the
  /// restore has undone, so they add no partition and commit nothing, and init() replaces the id.
  ProducerId first_after_restore{0};
};

struct Decision {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  std::optional<Transaction> next;  ///< The id's new state, to be appended.
  /// No answer yet: to be decided again when the last transaction is ended, or a spare id is here.
  enum class Wait : uint8_t { kNo, kForMarkers, kForSpare } wait = Wait::kNo;
};

// `known` is null for an unused id. On success the producer continues with current() of the
// resulting state.

/// InitProducerId. `has` is what the producer has, if anything.
struct InitRequest {
  Identity has;
  int32_t timeout_ms = 0;
  ProducerEpoch first_epoch{0};  ///< For an id that is new.
  /// The epochs of lower producer ids may have gone back, so the id gets a new one.
  ProducerId least_producer{0};
};
Decision init(const Transaction* known, const InitRequest& request, const Moment& moment);

/// EndTxn. With version 2 the producer reads its next epoch from the answer.
struct EndRequest {
  Identity producer;
  bool commit = false;
  uint8_t version = 2;
  /// When the broker accepted the request's connection. Only Service uses it.
  Instant connected_at = Instant::never();
};
Decision end(const Transaction* known, const EndRequest& request, const Moment& moment);

/// Adds partitions to a transaction, at their own request (version 2) or the client's (version 1).
struct AddRequest {
  Identity producer;
  uint8_t version = 2;
  Partitions partitions;
  bool verify_only = false;  ///< Whether the client has added them; INVALID_TXN_STATE if not.
  std::optional<Instant> connected_at = {};  ///< As in EndRequest, if the producer sent it.
};
Decision add(const Transaction* known, const AddRequest& request, const Moment& moment);

/// The ongoing transaction has taken too long, or an operator ends it.
Decision abort(const Transaction& known, const Moment& moment);

/// Every partition has its marker.
Transaction complete(const Transaction& known, const Moment& moment);

/// Whether `next` may follow `known` in the log of one id (I-T11). Null stands for an unknown id.
bool may_follow(const Transaction* known, const Transaction* next);

/// Whether nobody has used the id for so long that it is forgotten.
bool is_over(const Transaction& known, WallTime wall, Duration expiration);

}  // namespace taffrail::txn
