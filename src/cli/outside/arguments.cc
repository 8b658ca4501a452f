#include "cli/outside/arguments.h"

#include <algorithm>

#include "base/text/strings.h"
#include "cli/completion.h"
#include "cli/sim/results.h"

namespace taffrail::cli::outside {

void add_run_arguments(Subcommand command, RunArguments& arguments, const sim::Model& model) {
  arguments.model = &model;
  command
      .option("COMMAND", arguments.parsed_command,
              "After --, a program and its arguments. It finds the brokers in "
              "KAFKA_BOOTSTRAP_SERVERS, or in place of {brokers}")
      .completes(kFileNames);
  command.option("--topic", arguments.topics,
                 "Create this topic, with three partitions (repeatable)");
  command
      .option("--port", arguments.port,
              "The first of five ports: three brokers, the registry and the control API (default: "
              "free ports)")
      .range(0, 65'531);
  command.after_parsing([](Parsed& parsed) -> Result<> {
    parsed.invocation.winds_down = true;
    return {};
  });
}

void add_path_option(Subcommand command, std::string name, std::string& path, std::string help) {
  command.option(std::move(name), path, std::move(help))
      .not_empty("the name is empty")
      .completes(kFileNames);
}

Result<std::vector<std::string>> command_of(const Host& host, const RunArguments& arguments) {
  const std::vector<std::string>& all = host.arguments();
  const auto mark = std::ranges::find(all, "--");
  std::vector<std::string> words(mark == all.end() ? mark : mark + 1, all.end());
  const std::vector<std::string>& parsed = arguments.parsed_command;
  if (!parsed.empty() && (words.empty() || words.front() != parsed.front()))
    return fail(Errc::kInvalid, fmt::format("{} is not an option; the command has to follow --",
                                            for_shell(parsed.front())));
  if (mark != all.end() && (words.empty() || words.front().empty()))
    return fail(Errc::kInvalid, "the command after -- is empty");
  return words;
}

Result<RunSpec> basic_spec(Task& task, Session& session, const RunArguments& arguments) {
  const std::vector<std::string> command = TRY(command_of(session.host, arguments));
  RunSpec spec;
  spec.command = taffrail::joined(command, " ", &for_shell);
  spec.build = TRY(build_of(task, session, *arguments.model));
  spec.topics = arguments.topics;
  spec.faults = arguments.faults;
  return spec;
}

Result<ExitCode> refuse_arguments(Task& task, Session& session, const Error& error) {
  if (error.code != Errc::kInvalid && error.code != Errc::kTooLarge) return std::unexpected(error);
  TRY(session.out.note(task, "taffrail: " + printable(error.message)));
  return ExitCode::kUsage;
}

std::string for_shell(std::string_view word) {
  if (!word.empty() && is_alphanumeric(word, "-_./:=,+@")) return std::string(word);
  return "'" + taffrail::joined(split_at(word, "'"), "'\\''") + "'";
}

}  // namespace taffrail::cli::outside
