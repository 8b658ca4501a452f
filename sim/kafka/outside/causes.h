// Names the cause of a broken promise, and chooses the steps that show it.
#pragma once

#include "sim/kafka/outside/clues.h"
#include "sim/kafka/outside/processes.h"

namespace taffrail::sim::outside {

/// Sets the cause, and adds to the steps and the conclusion. `broken` is null if --check has
/// failed.
void explain_failure(Stage& stage, const Processes& processes, const Comparison* broken,
                     Outcome& outcome);
/// Sentences about the clues in a run that has kept its promises.
std::vector<std::string> remark_on(const Clues& clues);

}  // namespace taffrail::sim::outside
