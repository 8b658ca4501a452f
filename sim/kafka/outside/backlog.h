// How much of its input the application has not dealt with.
#pragma once

#include "sim/kafka/outside/traffic.h"

namespace taffrail::sim::outside {

struct Backlog {
  /// The topics that are its input. A topic that it writes counts only if it commits offsets for
  /// it, because a changelog is read only at a start.
  std::set<std::string> topics;
  /// The partitions with records that are neither committed nor were sent to this instance.
  std::vector<std::string> unfetched;
  std::set<std::string> uncommitted;  ///< The topics with records that are not committed.
  /// One of these topics is committed to its end in the calm runs. A partition does not count if
  /// this instance began at its end, because a further start would skip the same records.
  bool owes_commit = false;
};

Backlog backlog_of(Stage& stage, Traffic& traffic, uint64_t process);

}  // namespace taffrail::sim::outside
