#include "cli/sim/sim_main.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <cstdio>

#include "cli/sim/commands.h"
#include "posix/node.h"

namespace taffrail::cli {

int sim_main(int argc, char** argv, const sim::Model& model) {
  const std::string program = model.command().substr(0, model.command().find(' '));
  CLI::App app("Test a system in a deterministic simulator.", program);
  app.require_subcommand(1)->fallthrough();
  std::string format = "table";
  app.add_option("-o,--output", format, "The format of results")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  CLI::App* commands = &app;
  for (const std::string& word : words_before_command(model))
    commands = commands->add_subcommand(word)->require_subcommand(1);
  Command chosen;
  add_sim_commands(*commands, chosen, model);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {  // A request for help is reported in the same way.
    return static_cast<int>(app.exit(e) == 0 ? ExitCode::kOk : ExitCode::kUsage);
  }

  posix::NodeOptions options;
  options.data_dirs = {"/"};
  options.arguments.assign(argv + 1, argv + argc);
  options.log.level = LogLevel::kWarn;
  options.cancel_on_signal = !chosen.winds_down;
  options.handle_signals = !chosen.computes;
  GlobalOptions global;
  global.format = format == "json" ? Format::kJson : Format::kTable;
  Result<ExitCode> done = ExitCode::kOk;
  const Result<> ran = posix::run_node(options, [&](Task& task, posix::Shard& shard) {
    Out out(shard.host, global.format);
    Session session{shard.runtime, shard.host, shard.stop, out, global};
    done = chosen.body(task, session);
    if (done) return;
    const std::optional<Error> error = out.verdict_on(done.error());
    done = error ? Result<ExitCode>(std::unexpected(*error)) : ExitCode::kOk;
  });
  if (!ran) done = std::unexpected(ran.error());
  if (done) return static_cast<int>(*done);
  if (done.error().code != Errc::kCancelled)
    fmt::print(stderr, "{}: {}\n", program, printable(done.error().text()));
  return static_cast<int>(exit_code_of(done.error()));
}

}  // namespace taffrail::cli
