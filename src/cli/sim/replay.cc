// sim replay: runs one scenario in this process.
#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/sim/commands.h"
#include "cli/sim/journals.h"
#include "cli/sim/moments.h"
#include "cli/sim/page.h"
#include "cli/sim/single_run.h"
#include "sim/explore/run_summary.h"

namespace taffrail::cli {
namespace {

struct ReplayArguments {
  std::string what;
  std::string plant;
  std::string entries;
  std::vector<uint32_t> nodes;
  std::string about;
  std::string html;
  std::string from = "0";
  std::vector<std::string> states;
  std::vector<std::string> breaks;
  bool checkpoints = false;
  bool quiet = false;
  bool print = false;
  bool each = false;
  bool ends_when_overdue = false;

  bool wants_time_line() const {
    return !quiet && html.empty() && states.empty() && breaks.empty();
  }
};

// The run is recorded in a process of its own, so that a failed CHECK gets its page too.
Result<> replay_to_page(Task& task, Session& session, const sim::Model& model,
                        const ReplayArguments& arguments, const sim::Trial& scenario,
                        Instant from) {
  TRY(check_page_file(task, session, arguments.html));
  const RerunArguments rerun{.what = arguments.what, .plant = arguments.plant};
  const sim::RecordedRun run = TRY(Reruns(task, session, model, rerun).record(scenario));
  std::vector<sim::ExplanationLine> lines;
  if (run.violation) lines = sim::explain(run.recording, *run.violation, {.waits = run.waits});
  return write_page(task, session, arguments.html, scenario, run, lines, from);
}

Result<ExitCode> replay(Task& task, Session& session, const sim::Model& model,
                        const ReplayArguments& arguments) {
  TRY(choose_plant(task, session.host, arguments.plant));
  const sim::TrialPtr scenario = TRY(load_scenario(task, session, model, arguments.what));
  if (arguments.print) {
    TRY(session.out.raw(task, scenario->print()));
    return ExitCode::kOk;
  }
  if (arguments.each) {
    const sim::RunResult report = scenario->run({.ends_when_overdue = arguments.ends_when_overdue});
    TRY(session.out.raw(task, sim::RunSummary::of(*scenario, report).print(&model)));
    return report.violation ? ExitCode::kViolated : ExitCode::kOk;
  }
  if (arguments.checkpoints || !arguments.entries.empty()) {
    const NumberRange window = arguments.entries.empty()
                                   ? NumberRange()
                                   : TRY(parse_range("--entries", arguments.entries));
    const sim::RunResult report =
        scenario->run({.watch_first = window.first, .watch_count = window.end - window.first});
    std::string text;
    for (const sim::Trace::Entry& entry : report.watched) text += entry.text() + "\n";
    if (arguments.checkpoints)
      for (const sim::Trace::Checkpoint& mark : report.checkpoints)
        text += fmt::format("{} {} {}\n", mark.entries, mark.at_ns, mark.hash.text());
    TRY(session.out.raw(task, text));
    return ExitCode::kOk;
  }
  const Instant from = TRY(parse_seconds("--from", arguments.from));
  Moments moments;
  TRY(moments.choose(arguments.states, arguments.breaks));
  if (!arguments.html.empty())
    TRY(replay_to_page(task, session, model, arguments, *scenario, from));
  const bool time_line = arguments.wants_time_line();
  // Only a recording lists the machines of a run.
  sim::Recording recording;
  const bool checks_nodes = time_line && !arguments.nodes.empty();
  const sim::RunResult report = scenario->run({.time_line = time_line,
                                               .shown = {arguments.nodes, arguments.about, from},
                                               .recording = checks_nodes ? &recording : nullptr,
                                               .looks = moments.looks()});
  const Fields states = TRY(moments.report(task, session.out));
  TRY(session.out.say(task, report.time_line));
  for (const uint32_t node : arguments.nodes)
    if (checks_nodes && (node == 0 || node > recording.machines.size()))
      TRY(session.out.note(task, fmt::format("warning: --node {}: the run has only the machines 1 "
                                             "to {}",
                                             node, recording.machines.size())));
  for (const std::string& violation : lines_of(report.all_violations))
    TRY(session.out.say(task, violation));
  for (const std::string& waits : report.waits) TRY(session.out.say(task, waits));
  // A scenario file may differ from what its seed generates.
  const bool from_seed = model.from_token(arguments.what).has_value();
  Fields fields = {
      {"scenario", from_seed ? scenario->token() : arguments.what},
      {"violation", report.violation ? report.violation->line() : "none"},
      {"class",
       std::string(report.violation ? name_of(model.class_of(sim::signature_of(*report.violation)))
                                    : "none")},
      {"trace hash", report.hash.text()},
      {"events", static_cast<int64_t>(report.events)},
      {"simulated ms", report.simulated.ms()},
      {"sent", static_cast<int64_t>(report.sent)},
      {"acknowledged", static_cast<int64_t>(report.acked)},
  };
  for (const auto& [name, detail] : report.details)
    fields.emplace_back(name, std::visit([](const auto& value) { return Value(value); }, detail));
  fields.insert(fields.end(), states.begin(), states.end());
  TRY(session.out.fields(task, fields));
  return report.violation ? ExitCode::kViolated : ExitCode::kOk;
}

Result<ExitCode> replay_journal(Task& task, Session& session, const Journals& journals,
                                const ReplayArguments& arguments, const std::string& unfit_flag) {
  if (!unfit_flag.empty()) return fail(Errc::kInvalid, unfit_flag + " does not apply to a journal");
  TRY(choose_plant(task, session.host, arguments.plant));
  const Instant from = TRY(parse_seconds("--from", arguments.from));
  Moments moments;
  TRY(moments.choose(arguments.states, arguments.breaks));
  JournalView view{.shown = {arguments.nodes, arguments.about, from},
                   .html = arguments.html,
                   .moments = &moments};
  if (arguments.print)
    view.kind = JournalView::Kind::kDescription;
  else if (arguments.wants_time_line())
    view.kind = JournalView::Kind::kTimeLine;
  return journals.show(task, session, arguments.what, view);
}

}  // namespace

void add_replay(CLI::App& sim, Command& chosen, const sim::Model& model, const Journals* journals) {
  auto* command = sim.add_subcommand(
      "replay", "Run one scenario, and print the logs of all nodes as one timeline");
  auto arguments = std::make_shared<ReplayArguments>();
  add_scenario_argument(*command, arguments->what);
  if (journals != nullptr) command->get_option("SCENARIO")->description(kScenarioOrJournalHelp);
  add_plant_option(*command, arguments->plant);
  command->add_flag("--quiet", arguments->quiet, "Print the result without the timeline");
  command
      ->add_option("--node", arguments->nodes,
                   "Show only this node's log and the simulator's events (repeatable)")
      ->allow_extra_args(false);
  command->add_option("--about", arguments->about,
                      "Show only log lines that contain this text, and the simulator's events");
  command->add_option("--from", arguments->from,
                      "Start the timeline at this simulated time: seconds, such as 8.5, or 2m");
  command
      ->add_option("--state-at", arguments->states,
                   "Print the replicas, producers and groups at this simulated time, in place of "
                   "the timeline (repeatable)")
      ->allow_extra_args(false);
  command
      ->add_option(
          "--break-at", arguments->breaks,
          "Stop in the debugger that runs this command, at this simulated time (repeatable)")
      ->allow_extra_args(false);
  command->add_flag("--each", arguments->each,
                    "Print only the result, as the line of JSON that `run --each` prints");
  // Only `shrink`, `explain` and `blame` pass this, to their own processes.
  command->add_flag("--end-when-overdue", arguments->ends_when_overdue)->needs("--each")->group("");
  command->add_flag("--print", arguments->print,
                    "Print the scenario as an editable file instead of running it");
  command->add_flag("--checkpoints", arguments->checkpoints,
                    "Print only the hash of the trace after every 1,024 entries");
  command->add_option("--entries", arguments->entries,
                      "Print only these entries of the trace: FIRST..END, excluding END");
  add_html_option(*command, arguments->html);
  for (const char* other : {"--each", "--print", "--checkpoints", "--entries", "--node", "--about"})
    for (const char* own : {"--html", "--state-at", "--break-at"})
      command->get_option(own)->excludes(other);
  command->callback([&chosen, &model, arguments, journals, command] {
    chosen.computes = true;
    const std::string unfit = first_given(*command, {"--each", "--checkpoints", "--entries"});
    chosen.body = [&model, arguments, journals, unfit](Task& task,
                                                       Session& session) -> Result<ExitCode> {
      if (journals != nullptr && journals->is_journal(task, session, arguments->what))
        return replay_journal(task, session, *journals, *arguments, unfit);
      return replay(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
