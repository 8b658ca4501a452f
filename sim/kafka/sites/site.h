// The names of the two clusters of a run.
#pragma once

#include <cstdint>

namespace taffrail::sim {

using Site = uint32_t;
inline constexpr Site kEast = 0;
inline constexpr Site kWest = 1;
constexpr Site other(Site site) { return 1 - site; }
/// It is also the name of the site's bucket.
constexpr const char* name_of(Site site) { return site == kEast ? "east" : "west"; }

}  // namespace taffrail::sim
