// taffrail sim: the simulator's commands (cli/sim) with Kafka's model, and check-history.
#pragma once

#include "cli/base/session.h"

namespace CLI {
class App;
}

namespace taffrail::cli {

void add_simulator_commands(CLI::App& sim, Command& chosen);

}  // namespace taffrail::cli
