// The results that an application keeps outside Kafka, as the commands of --sink print them.
#pragma once

#include "sim/kafka/outside/processes.h"

namespace taffrail::sim::outside {

/// Runs the command of each sink, and sets Stage::sink_rows. A failure ends the run.
void read_sinks(Task& task, Stage& stage, Processes& processes);

}  // namespace taffrail::sim::outside
