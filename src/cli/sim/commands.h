// The simulator's commands for any Model: those of `taffrail sim`, and of a program that calls
// sim_main(). This library does not link the broker.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cli/base/session.h"
#include "sim/explore/model.h"

namespace CLI {
class App;
}

namespace taffrail::cli {

class Journals;

/// Adds every command to `sim`. The CLI11 callback of the command that was typed fills `chosen`.
/// `model` and `journals` outlive the command's run.
void add_sim_commands(CLI::App& sim, Command& chosen, const sim::Model& model,
                      const Journals* journals = nullptr);

// Each of these adds one command.
void add_run(CLI::App& sim, Command& chosen, const sim::Model& model);
void add_merge(CLI::App& sim, Command& chosen, const sim::Model& model);
void add_replay(CLI::App& sim, Command& chosen, const sim::Model& model,
                const Journals* journals = nullptr);
void add_shrink(CLI::App& sim, Command& chosen, const sim::Model& model,
                const Journals* journals = nullptr);
void add_explain(CLI::App& sim, Command& chosen, const sim::Model& model,
                 const Journals* journals = nullptr);
void add_blame(CLI::App& sim, Command& chosen, const sim::Model& model,
               const Journals* journals = nullptr);
void add_verify_determinism(CLI::App& sim, Command& chosen, const sim::Model& model);

// Arguments that several commands have.
void add_scenario_argument(CLI::App& command, std::string& what);
void add_plant_option(CLI::App& command, std::string& plant);
void add_fail_on_option(CLI::App& command, sim::FailureClasses& classes);
void add_seed_limit_option(CLI::App& command, uint32_t& seconds);
void add_output_file_option(CLI::App& command, std::string name, std::string& file,
                            std::string help);

/// Numbers from `first` on, `end` not included.
struct NumberRange {
  uint64_t first = 0;
  uint64_t end = 0;
};
/// "0..100", or "7" for that number alone. Errors: kInvalid, which names `option`.
Result<NumberRange> parse_range(std::string_view option, const std::string& text);

/// Reads a file that the command line names. Errors: kNotFound, kTooLarge, kIo.
Result<std::string> read_named_file(Task& task, Session& session, const std::string& file,
                                    ByteCount limit);

/// `what` is a token, a seed, a scenario file or its text. A token or a file may be followed by a
/// sim::Variation and a seed. Errors: kInvalid, with the line.
Result<sim::TrialPtr> load_scenario(Task& task, Session& session, const sim::Model& model,
                                    const std::string& what);

/// Errors: kInvalid if `what` is a journal, for a command that changes scenarios.
Result<> refuse_journal(Task& task, Session& session, const Journals* journals,
                        const std::string& what);
/// The first of `flags` that was typed, or an empty string.
std::string first_given(const CLI::App& command, const std::vector<std::string>& flags);

/// Plants these bugs, whose ids are separated by commas, for all that this process runs; empty:
/// none. Errors: kUnsupported in a build without plants, kNotFound if this build does not contain
/// one of the bugs, kInvalid for an empty id in a list.
Result<> choose_plant(Task& task, Host& host, const std::string& plant);

/// The words between the program's name and `run`: {"sim"} for "taffrail sim".
std::vector<std::string> words_before_command(const sim::Model& model);

/// "kill 3, wipe 1", or "none".
std::string joined(const std::map<std::string, uint64_t>& counts);

}  // namespace taffrail::cli
