// The entries of a partition's log that delete something on every replica.
#pragma once

#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"

namespace taffrail {

/// The payload of a kCommand entry in a partition's log.
struct PartitionCommand {
  enum class Kind : uint8_t { kSetLogStart = 1, kExpireProducers = 2, kForget = 3 };
  Kind kind = Kind::kSetLogStart;
  /// kForget: tombstones and markers below `start` may go.
  Offset start;    ///< kSetLogStart: the first offset that stays,
  LogIndex first;  ///< and the entry that holds it.
  /// kExpireProducers: id and newest batch.
  std::vector<std::pair<ProducerId, EntryId>> producers;

  Slice encode() const;
  static Result<PartitionCommand> decode(ByteView bytes);
};

}  // namespace taffrail
