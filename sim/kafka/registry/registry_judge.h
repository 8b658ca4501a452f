// Compares what the registry's clients were told with the committed log of its topic (I-H2).
#pragma once

#include <optional>
#include <span>
#include <string>

#include "sim/kafka/registry/registry_log.h"

namespace taffrail::sim::schemas {

/// One request. A retry is another.
struct Attempt {
  struct Moment {
    Instant at = Instant::never();
    Offset log_end{INT64_MAX};  ///< The end of the committed log at that time.
  };
  Query query;
  std::string server;  ///< The name of the machine that was asked.
  Moment sent;
  /// The request may take effect at any later time, unless it was answered or refused.
  Moment ended = {};
  std::optional<Answer> answer = {};
  /// A known id is accepted from memory, so its deletion may not be seen yet.
  bool may_be_stale = false;
};

/// The answers are linearizable in the order of the log: each fits a state that was committed when
/// it arrived, and that is no older than the state of any answer that arrived before its request.
/// The first state is that at `adopted_end`.
std::optional<Violation> check_answers(const RegistryLog& log, std::span<const Attempt> attempts,
                                       Offset adopted_end);
/// Every batch after `adopted_end` that changes the registry carries out a request of its own.
std::optional<Violation> check_changes(const RegistryLog& log, std::span<const Attempt> attempts,
                                       Offset adopted_end);

}  // namespace taffrail::sim::schemas
