// The records that another registry has left in a topic that is to be adopted.
#pragma once

#include <span>
#include <string>

#include "base/bytes.h"
#include "sim/world/tape.h"

namespace taffrail::sim::schemas {

/// One batch with versions, deletions and levels of `subjects`. Most keys are spelled differently
/// from ours. The highest id may belong to a deleted version, or to a schema of an unknown type.
/// Writing the batch twice gives the same registry.
Slice foreign_batch(Stream& draws, std::span<const std::string> subjects, int64_t now_ms);

}  // namespace taffrail::sim::schemas
