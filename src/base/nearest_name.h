// Finds the name that a user has mistyped.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace taffrail {

/// The entry of `known` that `word` is a typo of, or shares a prefix with. Empty if none is near.
std::string nearest_name(std::string_view word, const std::vector<std::string>& known);

/// The end of a message about an unknown name: "; did you mean raft.vote?". If no name is near, it
/// lists the names that have the same part before the dot, and is empty if there are none.
std::string hint_at_name(std::string_view word, const std::vector<std::string>& known);

}  // namespace taffrail
