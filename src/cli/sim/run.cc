// taffrail sim run: a campaign of scenarios drawn from seeds. The seeds run in processes of their
// own (sim_workers.h); each of those is this command again, with --each.
#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/sim/commands.h"
#include "cli/sim/workers.h"
#include "runtime/host.h"
#include "sim/explore/campaign.h"

namespace taffrail::cli {
namespace {

struct SimRunArguments {
  std::string seeds = "0..100";
  std::string plant;
  bool keep_going = false;
  bool hashes = false;
  bool each = false;
  uint32_t jobs = 0;  ///< 0: as many as there are cores.
  uint32_t seed_limit_s = 300;
  sim::Choices choices;
};

/// How far the campaign is: on a terminal one line that stays the last, elsewhere a line now and
/// then.
class CampaignProgress {
 public:
  CampaignProgress(Session& session, const NumberRange& range)
      : session_(session),
        range_(range),
        line_(session.host.is_terminal(Stream::kError)),
        began_(session.runtime.now()),
        said_(began_),
        moved_(began_) {}

  void add(bool failed) {
    ++done_;
    failed_ += failed ? 1 : 0;
    moved_ = session_.runtime.now();
  }

  Result<> show(Task& task) {
    const Instant now = session_.runtime.now();
    if (now - said_ < (line_ ? 500_ms : 10_s) || (!line_ && session_.out.json())) return {};
    said_ = now;
    const uint64_t all = range_.end - range_.first;
    std::string text = fmt::format("{} of {} seeds", done_, all);
    if (failed_ > 0) text += fmt::format(", {} failed", failed_);
    if (const int64_t silent = (now - moved_).ms() / 1000; silent >= 10)
      text += fmt::format(", seed {} takes long: {} s", range_.first + done_, silent);
    else if (line_ && done_ > 0)
      text += fmt::format(", {} s left", (now - began_).ms() * static_cast<int64_t>(all - done_) /
                                             static_cast<int64_t>(done_) / 1000);
    if (!line_) return session_.out.note(task, text);
    shown_ = true;
    return session_.host.write(task, Stream::kError, fmt::format("\r\x1b[K{}", text));
  }

  /// Before anything else is printed.
  Result<> clear(Task& task) {
    if (!std::exchange(shown_, false)) return {};
    return session_.host.write(task, Stream::kError, "\r\x1b[K");
  }

 private:
  Session& session_;
  const NumberRange range_;
  const bool line_;
  const Instant began_;
  Instant said_;
  Instant moved_;
  uint64_t done_ = 0;
  uint64_t failed_ = 0;
  bool shown_ = false;
};

std::string seed_lines(const sim::RunSummary& run, bool json, bool hashes) {
  std::string text;
  if (!json && !run.violation.empty())
    text = fmt::format("seed {} failed: {}\n  {}\n", run.seed, run.violation, run.replay);
  if (hashes && !run.hash.empty())
    text += json ? fmt::format("{{\"seed\":{},\"hash\":\"{}\"}}\n", run.seed, run.hash)
                 : fmt::format("seed {} trace hash {}\n", run.seed, run.hash);
  return text;
}

/// Runs the seeds here, and prints what a campaign wants to know of each.
Result<ExitCode> run_each(Task& task, Session& session, const sim::Model& model,
                          const SimRunArguments& arguments, const NumberRange& range) {
  ExitCode code = ExitCode::kOk;
  const auto stacks = std::make_shared<StackPool>(StackPool::default_stack_size());
  for (uint64_t seed = range.first; seed < range.end; ++seed) {
    const sim::TrialPtr scenario = model.draw(seed, arguments.choices);
    const sim::RunResult report = scenario->run({.stacks = stacks});
    TRY(session.out.raw(task, sim::RunSummary::of(*scenario, report).print()));
    if (report.violation) code = ExitCode::kViolated;
  }
  return code;
}

struct CampaignEnd {
  bool stopped = false;  ///< By a signal.
  Duration took{};
};

Result<CampaignEnd> run_seeds(Task& task, Session& session, const sim::Model& model,
                              const SimRunArguments& arguments, const NumberRange& range,
                              sim::Campaign& campaign) {
  SimWorkersOptions options;
  options.first = range.first;
  options.end = range.end;
  options.jobs = arguments.jobs == 0 ? session.host.core_count() : arguments.jobs;
  options.jobs = static_cast<uint32_t>(std::min<uint64_t>(options.jobs, range.end - range.first));
  options.seed_limit = Duration::from_ms(arguments.seed_limit_s * int64_t{1000});
  for (const auto& [flag, value] : arguments.choices)
    options.arguments.push_back(fmt::format("{}={}", flag, value));
  if (!arguments.plant.empty()) options.arguments.push_back("--plant=" + arguments.plant);
  options.choices = arguments.choices;

  const Instant began = session.runtime.now();
  CampaignProgress progress(session, range);
  SimWorkers workers(session, model, std::move(options));
  const auto run = [&]() -> Result<bool> {
    for (;;) {
      auto next = workers.next(task, session.runtime.now() + 500_ms);
      if (!next && next.error().code != Errc::kTimedOut) return std::unexpected(next.error());
      if (next && !*next) return session.stop.is_set();
      if (next) {
        const sim::RunSummary& seed = **next;
        const bool failed = !seed.violation.empty();
        progress.add(failed);
        if (const std::string text = seed_lines(seed, session.out.json(), arguments.hashes);
            !text.empty()) {
          TRY(progress.clear(task));
          TRY(session.out.raw(task, text));
        }
        campaign.add(std::move(**next));
        if (failed && !arguments.keep_going) return false;
      }
      TRY(progress.show(task));
    }
  };
  const Result<bool> stopped = run();
  workers.stop(task);
  (void)progress.clear(task);
  if (!stopped) return std::unexpected(stopped.error());
  return CampaignEnd{*stopped, session.runtime.now() - began};
}

Result<ExitCode> run_campaign(Task& task, Session& session, const sim::Model& model,
                              const SimRunArguments& arguments) {
  const NumberRange range = TRY(parse_range("--seeds", arguments.seeds));
  TRY(choose_plant(task, session.host, arguments.plant));
  if (arguments.each) return run_each(task, session, model, arguments, range);
  if (session.host.executable().empty())
    return fail(Errc::kUnsupported, "the system does not say where this program is");
  sim::Campaign campaign;
  const CampaignEnd ended = TRY(run_seeds(task, session, model, arguments, range, campaign));
  const sim::CampaignReport report = campaign.report();
  const bool cut_short = ended.stopped && report.seeds < range.end - range.first;
  const int64_t ms = std::max<int64_t>(ended.took.ms(), 1);
  Fields fields = {
      {"seeds", static_cast<int64_t>(report.seeds)},
      {"failed", static_cast<int64_t>(report.failed)},
      {"failures", joined(report.signatures)},
      {"events", static_cast<int64_t>(report.events)},
      {"simulated seconds", report.simulated.ms() / 1000},
      {"seconds taken", ms / 1000},
      {"ms per seed", ms / static_cast<int64_t>(std::max<uint64_t>(report.seeds, 1))},
      {"acknowledged at the median, per mille",
       static_cast<int64_t>(report.acked_per_mille_median)},
      {"reached, per mille of seeds", joined(report.reached)},
  };
  if (!arguments.plant.empty()) fields.push_back({"planted", arguments.plant});
  if (session.out.json()) {
    fields.push_back({"cut short", cut_short});
    std::string object = render(fields, Format::kJson);
    object.resize(object.rfind('}'));
    TRY(session.out.raw(
        task, fmt::format("{},\"failed_seeds\":{}}}\n", object, campaign.failures_as_json())));
  } else {
    TRY(session.out.fields(task, fields));
  }
  if (cut_short) {
    TRY(session.out.note(task, fmt::format("cut short after {} of {} seeds", report.seeds,
                                           range.end - range.first)));
    return ExitCode::kInterrupted;
  }
  const std::vector<std::string> empty =
      report.seeds >= 100 ? report.emptiness() : std::vector<std::string>{};
  for (const std::string& why : empty)
    TRY(session.out.note(task, "this campaign proves little: " + why));
  if (report.failed > 0) return ExitCode::kViolated;
  return empty.empty() ? ExitCode::kOk : ExitCode::kGoalMissed;
}

void add_model_flag(CLI::App& command, const sim::ModelFlag& flag, sim::Choices& choices) {
  if (flag.max == 0) {
    command.add_flag_callback(flag.name, [&choices, flag] { choices[flag.name] = 1; }, flag.help);
    return;
  }
  const auto choose = [&choices, flag](const uint32_t& value) {
    if (value != 1) choices[flag.name] = value;
  };
  command.add_option_function<uint32_t>(flag.name, choose, flag.help)
      ->check(CLI::Range(1u, flag.max))
      ->default_str("1");
}

}  // namespace

void add_run(CLI::App& sim, Command& chosen, const sim::Model& model) {
  auto* command = sim.add_subcommand("run", "Run scenarios drawn from seeds, and check every one");
  auto arguments = std::make_shared<SimRunArguments>();
  command->add_option("--seeds", arguments->seeds, "FIRST..END, END not included, or one seed")
      ->check([](const std::string& text) {
        const auto range = parse_range("", text);
        return range ? std::string() : range.error().message.substr(1);
      })
      ->capture_default_str();
  command->add_option("--jobs", arguments->jobs, "Seeds at a time; default: one for each core")
      ->check(CLI::Range(1u, 1024u));
  add_seed_limit_option(*command, arguments->seed_limit_s);
  add_plant_option(*command, arguments->plant);
  command->add_flag("--keep-going", arguments->keep_going, "Continue after a failure");
  for (const sim::ModelFlag& flag : model.flags())
    add_model_flag(*command, flag, arguments->choices);
  command->add_flag("--hashes", arguments->hashes,
                    "Print the trace hash of every seed: other builds give the same");
  command
      ->add_flag("--each", arguments->each,
                 "For programs: a line of JSON for each seed, and nothing else; one at a time")
      ->excludes("--jobs")
      ->excludes("--seed-limit");
  command->callback([&chosen, &model, arguments] {
    chosen.winds_down = true;
    chosen.computes = arguments->each;
    chosen.body = [&model, arguments](Task& task, Session& session) {
      return run_campaign(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
