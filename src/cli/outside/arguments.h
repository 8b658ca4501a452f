// The parts of the command lines of `sim serve` and `sim test` that a single run needs.
#pragma once

#include <string>
#include <vector>

#include "cli/subcommand.h"
#include "sim/explore/model.h"
#include "sim/kafka/outside/spec.h"

namespace taffrail::cli::outside {

using sim::outside::FaultStatus;
using sim::outside::Outcome;
using sim::outside::RunSpec;
using sim::outside::Status;

/// The variable that makes a process a worker. It holds the directory of the run.
inline constexpr const char* kWorkerVariable = "TAFFRAIL_SIM_WORKER";
inline constexpr const char* kControlVariable = "TAFFRAIL_SIM_URL";

struct RunArguments {
  const sim::Model* model = nullptr;
  /// The parser takes "[a,b]" for a list, so command_of() has the exact words.
  std::vector<std::string> parsed_command;
  std::vector<std::string> topics;
  std::vector<std::string> faults;
  int32_t port = 0;
  // Only `test` has these.
  std::string setup;
  std::string feed;
  std::string check;
  // Only `serve` has these.
  std::string journal;
  std::string ready_file;
};

/// Declares COMMAND, --topic and --port.
void add_run_arguments(Subcommand command, RunArguments& arguments, const sim::Model& model);
/// Declares an option that names a file or a directory.
void add_path_option(Subcommand command, std::string name, std::string& path, std::string help);

/// The words after "--". Errors: kInvalid if a word of the command precedes it.
Result<std::vector<std::string>> command_of(const Host& host, const RunArguments& arguments);
/// The build, the command, the topics and the faults. Errors: as command_of(), and kIo.
Result<RunSpec> basic_spec(Task& task, Session& session, const RunArguments& arguments);
/// Prints an error of kInvalid or kTooLarge as a mistake in the command line, and passes on others.
Result<ExitCode> refuse_arguments(Task& task, Session& session, const Error& error);

/// `word` in quotation marks, if a shell needs them.
std::string for_shell(std::string_view word);

}  // namespace taffrail::cli::outside
