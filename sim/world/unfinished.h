// Lets a test framework fail every test in which a body of World::run_fiber() does not finish.
#pragma once

#include <source_location>
#include <string_view>

namespace taffrail::sim {

/// If set, it receives the place of the call and the reason before run_fiber() returns false.
/// It serves all worlds of the process, so it must be set before the first world runs.
inline void (*on_unfinished_body)(std::source_location call, std::string_view why) = nullptr;

}  // namespace taffrail::sim
