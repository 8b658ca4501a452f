// The whole command line of a program that simulates a model of its own
// (docs/simulate/tutorial.md).
#pragma once

#include "sim/explore/model.h"

namespace taffrail::cli {

/// Offers the commands of `taffrail sim` for `model`, and returns the exit status. The commands
/// start this program again, so main() has to reach this call with the same model every time.
int sim_main(int argc, char** argv, const sim::Model& model);

}  // namespace taffrail::cli
