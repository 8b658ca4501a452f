// Finds the moment of a failing run at which its failure became likely. The run is repeated up to
// some time, and then takes other random choices (FaultKind::kReseed).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/explore/shrink.h"

namespace taffrail::sim {

inline constexpr uint32_t kBlameFutures = 16;

struct Blame {
  struct Point {
    Instant at;
    uint32_t failed = 0;  ///< How many of the kBlameFutures that part from the run at `at` fail.
  };
  std::vector<Point> curve;  ///< Ascending by time.
  /// The shortest time in which the curve makes half of its rise. Empty if the curve is flat.
  std::optional<std::pair<Instant, Instant>> window;
};

/// Bisects the time up to `found`, when `trial` was seen to fail, in at most 14 points. Errors:
/// those of `fails`.
Result<Blame> blame(const Trial& trial, Instant found, const FailsAlike& fails);

/// A line with a bar for each point, and a sentence that names the window or says that there is
/// none.
std::string print_blame(const Blame& blame);

}  // namespace taffrail::sim
