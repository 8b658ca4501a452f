// The entries of a partition's log that take no offset: they delete something on every replica,
// change a queue, identify a transaction, or state the role in a mirror or the uploaded objects.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "partition/mirror/state.h"
#include "queue/change.h"

namespace taffrail {

struct TierState;

/// The payload of a kCommand entry in a partition's log.
struct PartitionCommand {
  /// kGiveUp stands in the place of an entry that no replica could read (give_up.cc).
  enum class Kind : uint8_t {
    kSetLogStart = 1,
    kExpireProducers = 2,
    kForget = 3,
    kQueue = 4,
    kGiveUp = 5,
    kBeginTransaction = 6,
    kMirror = 7,
    kTier = 8
  };
  Kind kind = Kind::kSetLogStart;
  /// kForget: tombstones and markers below `start` may go.
  Offset start;    ///< kSetLogStart: the first offset that stays,
  LogIndex first;  ///< and the entry that holds it.
  /// kExpireProducers: id and newest batch.
  std::vector<std::pair<ProducerId, EntryId>> producers;
  queue::Change change = {};  ///< kQueue.
  /// kBeginTransaction: the producer's next batches belong to the transaction of this
  /// Joined::start.
  ProducerId producer = kNoProducer;
  int64_t transaction = 0;
  std::shared_ptr<const MirrorState> mirror = {};  ///< kMirror.
  bool forgets_producers = false;                  ///< kMirror.
  std::shared_ptr<const TierState> tier = {};      ///< kTier.

  Slice encode() const;
  static Result<PartitionCommand> decode(ByteView bytes);
};

}  // namespace taffrail
