// What the members of a streams group asked and were told, and its oracle: no task is active in two
// members (I-G9).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/violation.h"

namespace taffrail::sim {

/// A subtopology and a partition.
using StreamsTask = std::pair<std::string, int32_t>;

struct StreamsHistory {
  struct Heartbeat {
    std::string member;  ///< Each join has a new id.
    Instant sent = {};
    std::set<StreamsTask> running = {};  ///< The active tasks that the request reports.
    Instant answered = Instant::never();
    /// The term in which the coordinator answered without an error; -1 otherwise, or if unknown.
    int64_t term = -1;
    std::optional<std::set<StreamsTask>> assigned = {};  ///< Nothing: as before.
  };

  std::string group = {};
  std::vector<Heartbeat> heartbeats = {};  ///< In the order in which they were sent.

  /// A member holds a task from its assignment until it reports that it has stopped the task, or is
  /// removed. Only a later heartbeat to the same coordinator proves that it was not removed.
  std::optional<Violation> check() const;
};

}  // namespace taffrail::sim
