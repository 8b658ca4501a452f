// sim explain and sim blame: why a scenario fails, and from when on.
#include "sim/explore/explain.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/sim/commands.h"
#include "cli/sim/journals.h"
#include "cli/sim/outputs.h"
#include "cli/sim/page.h"
#include "cli/sim/single_run.h"
#include "sim/explore/blame.h"
#include "sim/explore/shrink.h"

namespace taffrail::cli {
namespace {

struct ExplainArguments {
  RerunArguments rerun;
  std::vector<std::string> about;
  std::string window;
  std::string save;
  std::string html;
  bool no_shrink = false;
  bool json = false;
  bool each = false;
  bool ends_when_overdue = false;
};

Result<std::pair<Instant, Instant>> parse_window(const std::string& text) {
  const size_t dots = text.find("..");
  const std::optional<Duration> from = sim::parse_time(text.substr(0, dots));
  const std::optional<Duration> to =
      dots == std::string::npos ? std::nullopt : sim::parse_time(text.substr(dots + 2));
  if (!from || !to || *to < *from)
    return fail(Errc::kInvalid,
                fmt::format("{}: give two times in order, such as 5400ms..6s", text));
  return std::pair(Instant{} + *from, Instant{} + *to);
}

sim::FailsAlike fails_with(Reruns& reruns, std::string signature) {
  return [&reruns, signature = std::move(signature)](const sim::Trial& other) -> Result<bool> {
    const std::optional<SimFailure> failure = TRY(reruns.failure_of(other));
    return failure && failure->signature == signature;
  };
}

// The shrinker may have added a choice of the schedule.
int64_t count_faults(const sim::Trial& scenario) {
  return std::ranges::count(scenario.faults(), false, &sim::Fault::chooses_schedule);
}

Result<> shrink_within_budget(Task& task, Session& session, Reruns& reruns,
                              sim::TrialPtr& scenario) {
  const std::optional<SimFailure> first = TRY(reruns.failure_of(*scenario));
  if (!first) return {};
  const sim::TrialPtr given = scenario;
  scenario = TRY(reruns.shrink(given, *first)).scenario;
  reruns.seek(*first);
  if (scenario == given) return {};
  return session.out.note(task, fmt::format("explaining a smaller scenario that fails in the same "
                                            "way, with {} of {} faults; --save FILE writes it",
                                            count_faults(*scenario), count_faults(*given)));
}

Result<std::set<std::string>> steps_of_passing_runs(Reruns& reruns, const sim::Trial& scenario) {
  std::set<std::string> shapes;
  for (const sim::TrialPtr& other : sim::neighbours_of(scenario))
    if (const sim::RecordedRun run = TRY(reruns.record(*other)); !run.violation)
      for (const sim::RecordedNote& note : run.recording.notes) shapes.insert(sim::shape_of(note));
  return shapes;
}

Result<> check_explain_outputs(Task& task, Session& session, const sim::Model& model,
                               const ExplainArguments& arguments) {
  const OutputFile save{"--save", arguments.save};
  if (!model.from_token(arguments.rerun.what))
    TRY(save.check_differs_from(arguments.rerun.what, "the scenario that was given"));
  TRY(save.check_differs_from(arguments.html, "the page of --html"));
  TRY(save.check_content(task, session, "a scenario", [&](std::string_view text) {
    std::vector<std::string> warnings;
    return model.parse(text, warnings).has_value();
  }));
  return check_page_file(task, session, arguments.html);
}

Result<ExitCode> explain_scenario(Task& task, Session& session, const sim::Model& model,
                                  const ExplainArguments& arguments) {
  Reruns reruns(task, session, model, arguments.rerun);
  sim::TrialPtr scenario = TRY(reruns.load());
  if (arguments.each) return write_notes_of(*scenario, arguments.ends_when_overdue);
  TRY(check_explain_outputs(task, session, model, arguments));
  sim::ExplainOptions options;
  if (!arguments.window.empty()) options.window = TRY(parse_window(arguments.window));
  // A window is a time of the given run, which a smaller run does not share.
  const bool shrinks = !arguments.no_shrink && !options.window;
  if (shrinks) TRY(shrink_within_budget(task, session, reruns, scenario));
  sim::RecordedRun run = TRY(reruns.record(*scenario));
  if (!run.violation && arguments.about.empty())
    return fail(Errc::kInvalid,
                "the scenario does not fail: `replay --html` draws any run, and --about shows the "
                "notes on a subject");
  for (const std::string& text : arguments.about) {
    const std::optional<Subject> subject = sim::find_subject(run.recording, text);
    if (!subject)
      return fail(Errc::kNotFound,
                  fmt::format("--about {}: no note has this subject; write it as \"orders-0\", "
                              "\"entries orders-0 4..7\" or \"producer 3\"",
                              text));
    options.about.push_back(*subject);
  }
  if (!arguments.save.empty())
    TRY(session.host.write_file_atomically(task, arguments.save, scenario->print()));
  if (shrinks && run.violation && options.about.empty())
    options.usual = TRY(steps_of_passing_runs(reruns, *scenario));
  options.waits = std::move(run.waits);
  const Violation clean("none", "the run ends without a violation");
  std::vector<sim::ExplanationLine> lines =
      sim::explain(run.recording, run.violation.value_or(clean), options);
  if (!run.violation) lines.front().text = clean.text;
  if (!arguments.html.empty())
    TRY(write_page(task, session, arguments.html, *scenario, run, lines));
  TRY(session.out.raw(task, arguments.json || session.out.json()
                                ? sim::recording_as_json(run.recording, lines) + "\n"
                                : sim::print_explanation(lines)));
  return ExitCode::kOk;
}

Result<ExitCode> explain_journal(Task& task, Session& session, const Journals& journals,
                                 const ExplainArguments& arguments, const std::string& unfit_flag) {
  if (!unfit_flag.empty()) return fail(Errc::kInvalid, unfit_flag + " does not apply to a journal");
  TRY(choose_plant(task, session.host, arguments.rerun.plant));
  using enum JournalView::Kind;
  return journals.show(task, session, arguments.rerun.what,
                       {.kind = arguments.json || session.out.json() ? kNotesAsJson : kExplanation,
                        .html = arguments.html});
}

std::string blame_json(const sim::Blame& blame, std::span<const sim::ExplanationLine> lines) {
  std::string curve;
  for (const sim::Blame::Point& point : blame.curve)
    curve += fmt::format(R"({}{{"at_ns":{},"failed":{}}})", curve.empty() ? "" : ",", point.at.ns,
                         point.failed);
  return fmt::format(R"({{"futures":{},"curve":[{}],"window":{},"lines":{}}})"
                     "\n",
                     sim::kBlameFutures, curve,
                     blame.window ? fmt::format(R"({{"from_ns":{},"to_ns":{}}})",
                                                blame.window->first.ns, blame.window->second.ns)
                                  : "null",
                     sim::explanation_as_json(lines));
}

Result<ExitCode> blame_scenario(Task& task, Session& session, const sim::Model& model,
                                const RerunArguments& arguments) {
  Reruns reruns(task, session, model, arguments);
  const sim::TrialPtr scenario = TRY(reruns.load());
  const std::optional<SimFailure> failure = TRY(reruns.failure_of(*scenario));
  if (!failure)
    return fail(Errc::kInvalid, "the scenario does not fail: there is nothing to blame");
  const sim::RecordedRun run = TRY(reruns.record(*scenario));
  if (!run.violation || !run.violation->at)
    return fail(Errc::kInvalid,
                "the run does not report when it fails, so its time cannot be bisected");
  TRY(session.out.note(task, printable(run.violation->line())));
  reruns.seek(*failure);
  const sim::Blame blame =
      TRY(sim::blame(*scenario, *run.violation->at, fails_with(reruns, failure->signature)));
  std::vector<sim::ExplanationLine> lines;
  if (const auto window = blame.window) {
    lines = sim::explain(run.recording, *run.violation, {.window = window});
    std::erase_if(lines, [&](const sim::ExplanationLine& line) {
      return line.who.empty() || line.at < window->first || line.at > window->second;
    });
  }
  TRY(session.out.raw(task, session.out.json()
                                ? blame_json(blame, lines)
                                : sim::print_blame(blame) + sim::print_explanation(lines)));
  if (blame.window)
    TRY(session.out.note(
        task, fmt::format("`explain --window {}ms..{}ms` prefers the notes of this window",
                          (blame.window->first - Instant{}).ms(),
                          (blame.window->second - Instant{}).ms())));
  return ExitCode::kOk;
}

}  // namespace

void add_explain(CLI::App& sim, Command& chosen, const sim::Model& model,
                 const Journals* journals) {
  auto* command = sim.add_subcommand("explain", "Print in at most 15 lines why a scenario fails");
  auto arguments = std::make_shared<ExplainArguments>();
  add_rerun_arguments(*command, arguments->rerun);
  if (journals != nullptr) command->get_option("SCENARIO")->description(kScenarioOrJournalHelp);
  command->add_flag("--no-shrink", arguments->no_shrink,
                    "Explain the scenario as it is, without shrinking it first");
  command
      ->add_option("--about", arguments->about,
                   "Follow this subject, such as \"offsets orders-0 40..42\", in place of the "
                   "violation's (repeatable)")
      ->allow_extra_args(false);
  command
      ->add_option(
          "--window", arguments->window,
          "Prefer steps in this range of simulated time, such as 5400ms..6s; implies --no-shrink")
      ->check([](const std::string& text) {
        const auto window = parse_window(text);
        return window ? std::string() : window.error().message;
      });
  add_output_file_option(*command, "--save", arguments->save,
                         "Write the scenario that is explained to this file");
  add_html_option(*command, arguments->html);
  command->add_flag("--json", arguments->json,
                    "Print the explanation and all notes of the run as JSON, as -o json does");
  // Reruns::record() starts its process with this flag.
  command->add_flag("--each", arguments->each)->group("");
  command->add_flag("--end-when-overdue", arguments->ends_when_overdue)->needs("--each")->group("");
  command->callback([&chosen, &model, arguments, journals, command] {
    chosen.computes = arguments->each;
    const std::string unfit =
        first_given(*command, {"--about", "--window", "--save", "--seed-limit", "--each"});
    chosen.body = [&model, arguments, journals, unfit](Task& task,
                                                       Session& session) -> Result<ExitCode> {
      if (journals != nullptr && journals->is_journal(task, session, arguments->rerun.what))
        return explain_journal(task, session, *journals, *arguments, unfit);
      return explain_scenario(task, session, model, *arguments);
    };
  });
}

void add_blame(CLI::App& sim, Command& chosen, const sim::Model& model, const Journals* journals) {
  auto* command =
      sim.add_subcommand("blame", "Find the time in which the failure of a scenario became likely");
  auto arguments = std::make_shared<RerunArguments>();
  add_rerun_arguments(*command, *arguments);
  command->callback([&chosen, &model, arguments, journals] {
    chosen.body = [&model, arguments, journals](Task& task, Session& session) -> Result<ExitCode> {
      TRY(refuse_journal(task, session, journals, arguments->what));
      return blame_scenario(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
