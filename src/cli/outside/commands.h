// The commands that put real programs before a simulated cluster. Each run has a worker process
// (worker.h), whose pump (pump.h) owns the sockets and the programs.
#pragma once

#include "cli/subcommand.h"
#include "sim/explore/model.h"

namespace taffrail::cli::outside {

// `model` names the build, and outlives the command's run.
void add_sim_test(Subcommand parent, const sim::Model& model);
void add_sim_serve(Subcommand parent, const sim::Model& model);
void add_sim_fault(Subcommand parent);

}  // namespace taffrail::cli::outside
