// The order in which a full trash gives its logs up. It does no I/O.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "base/units.h"

namespace taffrail {

struct Evictable {
  PartitionKey key;
  WallTime since;
  std::string_view team;
  uint64_t weight = 0;  ///< Its share of what is scarce: its bytes, or 1.
  bool is_moved = false;
  bool is_empty = false;
};

/// Moved replicas go first, then topics all of whose logs here are empty, and then the others.
/// Within each of these, the team that weighs most loses its oldest topic. The logs of a topic
/// follow each other, because half a topic is of little use.
std::vector<PartitionKey> eviction_order(std::span<const Evictable> logs);

}  // namespace taffrail
