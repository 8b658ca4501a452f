// The notes of a transaction coordinator's records (runtime/note.h).
#pragma once

#include <string>

#include "runtime/runtime.h"
#include "txn/records.h"

namespace taffrail::txn {

/// "producer 7, epoch 3".
std::string text_of(const Identity& producer);
/// "orders-0, orders-1", or "no partition".
std::string text_of(const Partitions& partitions);
/// Gives a note the subjects of a transactional id and of its producer in that epoch.
Note& about_transaction(Note& note, const std::string& id, const Identity& producer);

/// Notes that the state `next` of an id was appended at `entry` of `log`. `known` is the state
/// before it, and null for a new id.
void note_transition(Runtime& runtime, const PartitionKey& log, LogIndex entry,
                     const std::string& id, const Transaction* known, const Transaction& next);

}  // namespace taffrail::txn
