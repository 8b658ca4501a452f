// Runs the commands of --sink, and keeps their rows.
#pragma once

#include "sim/kafka/outside/processes.h"

namespace taffrail::sim::outside {

/// Replaces Stage::sink_rows. A command that fails ends the run.
void read_sinks(Task& task, Stage& stage, Processes& processes);
/// Ends a run with faults if a sink has all its rows before the application starts.
void refuse_filled_sinks(Task& task, Stage& stage, Processes& processes);

}  // namespace taffrail::sim::outside
