// The subcommands of `taffrail sim`, as a table: what runs scenarios registers itself here, and
// what is not in the table does not exist on the command line.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "cli/command.h"
#include "sim/kafka/model.h"

namespace CLI {
class App;
}

namespace taffrail::cli {

/// Adds one subcommand with its flags to `sim`. When it is the one that was typed, its CLI11
/// callback fills `chosen.body`.
using AddSimCommand = void (*)(CLI::App& sim, Invocation& chosen);

std::span<const AddSimCommand> sim_commands();

void add_run(CLI::App& sim, Invocation& chosen);
void add_shrink(CLI::App& sim, Invocation& chosen);
void add_verify_determinism(CLI::App& sim, Invocation& chosen);

/// Numbers from `first` on, `end` not included.
struct NumberRange {
  uint64_t first = 0;
  uint64_t end = 0;
};
/// "0..100", or "7" for that one alone. Errors: kInvalid, which names `option`.
Result<NumberRange> parse_range(std::string_view option, const std::string& text);

/// A token, a seed, a scenario file, or the text of one. Errors: kInvalid, with the line.
Result<sim::Scenario> load_scenario(Task& task, Session& session, const std::string& what);

/// Plants that bug for all that this process runs; empty: none. Errors: kUnsupported in a build
/// without plants, kNotFound if this one does not hold it.
Result<> choose_plant(Task& task, Host& host, const std::string& plant);

/// "kill 3, wipe 1", or "none".
std::string joined(const std::map<std::string, uint64_t>& counts);

}  // namespace taffrail::cli
