// The names of the two clusters of a run, and of what their programs use.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/internal_topics.h"

namespace taffrail::sim::sites {

using Site = uint32_t;
inline constexpr Site kEast = 0;
inline constexpr Site kWest = 1;
constexpr Site other(Site site) { return 1 - site; }
/// It is also the name of the site's bucket.
constexpr const char* name_of(Site site) { return site == kEast ? "east" : "west"; }

inline constexpr const char* kOrders = "orders";
inline constexpr const char* kTable = "table";
inline constexpr const char* kSchemas = "_schemas";
inline constexpr const char* kSingle = "single";   ///< It has one replica, which is to be lost.
inline constexpr const char* kRescued = "lost.";   ///< The prefix of rescued topics.
inline constexpr const char* kTrial = "trial-";    ///< The prefix of the names of trials.
inline constexpr const char* kGroup = "pipeline";  ///< It reads partition 0 of kOrders.
inline constexpr const char* kJobs = "jobs";       ///< A queue of kOrders.

/// Whether the main mirror copies a topic of this name.
inline bool is_of_programs(std::string_view topic) {
  return !is_internal_topic(topic) && !topic.starts_with(kRescued) && !topic.starts_with(kTrial);
}

}  // namespace taffrail::sim::sites
