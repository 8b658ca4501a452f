// The table of procedures. Seeds draw from it, and both operators of a run carry its rows out.
// docs/internals/simulator.md explains each row and its amounts.
#pragma once

#include <span>
#include <string_view>

#include "sim/faults/faults.h"

namespace taffrail::sim::sites {

class Procedure;

/// What a run must have for the row. Otherwise its step has no effect.
enum class Needs : uint8_t {
  kNothing,
  kMirrors,
  kFollower,  ///< Besides, the operator skips the step unless one site follows the other then.
  kLogins,    ///< The same, and the clients log in.
  kStore,
  kBackups,
};

/// How seeds draw the row.
enum class Part : uint8_t {
  kChore,
  kEvent,  ///< It is the main event of a round, as the next two are.
  kTurn,   ///< It changes the primary.
  kLoss,
  kNone,  ///< Only as a part of another row's story, or not at all.
};

/// Two procedures that claim the same thing wait for each other. All others overlap.
enum Claim : uint8_t {
  kRoles = 1,  ///< Which site is the primary, and which topics it has.
  kKept = 2,   ///< The backups that restores need.
  kObjects = 4,
  kFiles = 8,  ///< Those of the mirrors' sources.
  kEverything = 15,
};

struct Row {
  FaultKind kind;
  std::string_view what;
  Result<> (*run)(Procedure&);
  Needs needs;
  uint8_t claims;
  Part part;
  uint32_t weight;
  std::string_view amounts = "0";  ///< Each digit is drawn equally often.
  int64_t longest_ms = 0;          ///< The limit of the step's `for`.
  bool may_crash = false;          ///< It kills brokers, or fills their disks.

  bool needs_follower() const { return needs == Needs::kFollower || needs == Needs::kLogins; }
};

std::span<const Row> rows();
const Row& row_of(const Fault& step);
const Row& row_of(FaultKind kind, std::string_view what);
/// The value of `what=`.
uint8_t word_of(const Row& row);

}  // namespace taffrail::sim::sites
