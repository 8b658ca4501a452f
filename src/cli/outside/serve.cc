// sim serve: a simulated cluster for real clients, which order their own faults.
#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/node/until_stopped.h"
#include "cli/outside/commands.h"
#include "cli/outside/report.h"
#include "cli/sim/outputs.h"
#include "posix/output_path.h"
#include "sim/kafka/outside/replay.h"

namespace taffrail::cli::outside {
namespace {

struct ServeArguments : RunArguments {
  std::optional<std::string> seed;
  bool stop_with_input = false;
};

Result<RunSpec> spec_of_serve(Task& task, Session& session, const ServeArguments& arguments) {
  RunSpec spec = TRY(basic_spec(task, session, arguments));
  if (arguments.seed) {
    spec.seed = parse_number<uint64_t>(*arguments.seed);
    if (!spec.seed)
      return fail(Errc::kInvalid, "--seed: give one whole number that is not negative");
  }
  TRY(check_spec(spec));
  return spec;
}

Result<> check_serve_files(Task& task, Session& session, const ServeArguments& arguments) {
  const OutputFile journal{"--journal", arguments.journal};
  const OutputFile ready{"--ready-file", arguments.ready_file};
  TRY(ready.check_differs_from(journal.path, "the journal"));
  TRY(journal.check_content(task, session, "a journal", sim::outside::is_journal));
  return ready.check_content(task, session, "a ready file", [](std::string_view text) {
    return text.starts_with("{\"bootstrap_servers\":") && text.contains("\"control\":");
  });
}

Result<FinishedRun> serve_until_stopped(Task& task, Session& session,
                                        const ServeArguments& arguments, const RunSpec& spec) {
  // With fixed ports, the file may be that of a running cluster, and this start is going to fail.
  if (arguments.port == 0) (void)posix::withdraw_output(arguments.ready_file);
  Scope scope;
  if (arguments.stop_with_input)
    session.runtime.spawn(scope, "outside/input",
                          [&](Task& own) { stop_at_end_of_input(own, session); });
  JournalStore store(session.host, kJournalDirectory);
  const auto goes_on = [&](Task&, const std::string&) { return !session.stop.is_set(); };
  const auto keeps = [&](Status status) {
    return status == Status::kBrokerBug && arguments.journal.empty();
  };
  Result<FinishedRun> run = run_in_worker(task, session, spec, {goes_on, keeps, store});
  scope.cancel();
  scope.join(task);
  if (run && run->crashed) (void)posix::withdraw_output(arguments.ready_file);
  if (run && !arguments.journal.empty()) run->journal = arguments.journal;
  return run;
}

Result<ExitCode> serve_clients(Task& task, Session& session, const ServeArguments& arguments) {
  if (is_worker(session.host)) return work(task, session, arguments);
  const Result<RunSpec> spec = spec_of_serve(task, session, arguments);
  if (!spec) return refuse_arguments(task, session, spec.error());
  TRY(check_serve_files(task, session, arguments));
  const FinishedRun run = TRY(serve_until_stopped(task, session, arguments, *spec));

  const Outcome& outcome = run.outcome;
  std::string text;
  if (!run.crashed) {
    const auto struck =
        std::ranges::count(outcome.faults, FaultStatus::State::kStruck, &FaultStatus::state);
    text = fmt::format("taffrail: {}, {} struck, trace hash {}\n",
                       count_of(outcome.requests, "request"),
                       count_of(static_cast<uint64_t>(struck), "ordered fault"), outcome.hash);
  }
  for (const std::string& remark : outcome.remarks) text += "taffrail: remark: " + remark + "\n";
  if (outcome.status != Status::kOk)
    text +=
        "taffrail: " + outcome.summary + "\n" + print_explanation(outcome) + next_steps({{}, run});
  (void)session.host.write(task, Stream::kError, text);
  if (outcome.status == Status::kBrokerBug) return ExitCode::kCrashed;
  if (run.stopped && !spec->command.empty()) return ExitCode::kInterrupted;
  if (run.command_status != 0) return static_cast<ExitCode>(run.command_status);
  return exit_code_for(outcome.status);
}

}  // namespace

void add_sim_serve(Subcommand parent, const sim::Model& model) {
  const Subcommand c = parent.add(
      "serve", "Run a simulated cluster for real clients, until Ctrl-C or the end of a command");
  ServeArguments& o = c.runs(&serve_clients);
  add_run_arguments(c, o, model);
  c.option("--fault", o.faults,
           "Arm this fault at the start; `sim fault --help` lists the kinds (repeatable)");
  c.option("--seed", o.seed, "Draw faults from this number; none of them strikes the command");
  add_path_option(c, "--journal", o.journal, "Record the run in this file, for `sim replay`");
  add_path_option(c, "--ready-file", o.ready_file,
                  "Keep the addresses in this file, as JSON, while the cluster is ready");
  c.flag("--stop-with-input", o.stop_with_input, "Stop when standard input is closed");
}

}  // namespace taffrail::cli::outside
