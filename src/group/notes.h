// The notes of a group coordinator (runtime/note.h). Coordinator is pure, so they are made from its
// Effects while Service carries those out.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "group/coordinator.h"
#include "partition/partition.h"
#include "runtime/runtime.h"

namespace taffrail::group {

/// What led to a decision. It is empty for a timer.
struct Cause {
  std::string_view request = {};  ///< The request's name, such as "Heartbeat".
  std::string_view member = {};   ///< The member id that the request names.
  int32_t generation = -1;        ///< The generation or member epoch that the request names.
  Token token = 0;
  std::optional<WallTime> expired_at = {};  ///< The time by which offsets were found expired.
  bool topic_deleted = false;
  /// The request deletes or resets, so an old state must not find it needless.
  bool is_administrative = false;
};

struct Notes {
  Runtime& runtime;
  const Partition& partition;
  const Options& options;
  const Topics& topics;
  const Table& table;

  /// Notes changes of membership, a refusal, and fetched offsets.
  void decided(const Effects& effects, const Cause& cause, const Coordinator& coordinator) const;
  /// Notes the records of `effects`, which were appended up to `entry` and are not applied yet.
  void appended(const Effects& effects, const Cause& cause, LogIndex entry) const;
  /// Whether an answer gives out a generation or an assignment, or acknowledges offsets.
  static bool is_worth_a_note(const Answer& answer);
  /// Notes such an answer, now that the entries up to `gate` are committed.
  void replied(const std::string& group, const Answer& answer, LogIndex gate) const;
};

}  // namespace taffrail::group
