// The time line that `replay` prints: what the machines logged, and what happened to the world.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "sim/explore/model.h"

namespace taffrail::sim {

/// The lines that pass `filter`, with the violation at the time when it was found. If `rename` is
/// set, it rewrites each line before the filter sees it.
std::string time_line_of(const Trace& trace, const std::optional<Violation>& found,
                         const TimeLineFilter& filter,
                         const std::function<std::string(const std::string&)>& rename = nullptr);

}  // namespace taffrail::sim
