// Walks backwards from a violation through the steps that caused it. The age of a step does not
// matter. This header is not part of the library's interface.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/violation.h"
#include "sim/explore/explain_links.h"

namespace taffrail::sim {

/// Passes the indexes of notes to `show`, each once and the most necessary first, until it returns
/// false or no cause is left. `is_stuck` says that the violation is a step that did not happen.
void walk_causes(const NoteLinks& links, const Violation& violation, bool is_stuck,
                 const std::function<bool(size_t)>& show);

/// A line for each server of the violation that runs but has not finished its start. It names the
/// last step of that start, and the condition that is not met.
std::vector<std::string> unfinished_starts(const NoteLinks& links, const Violation& violation);

}  // namespace taffrail::sim
