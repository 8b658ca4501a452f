// sim run: a campaign of scenarios drawn from seeds. The seeds run in worker processes (workers.h),
// each of which is this command again, with --each.
#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/base/quantity.h"
#include "cli/sim/commands.h"
#include "cli/sim/given_scenarios.h"
#include "cli/sim/outputs.h"
#include "cli/sim/progress.h"
#include "cli/sim/results.h"
#include "cli/sim/workers.h"
#include "posix/memory_reuse.h"
#include "sim/explore/campaign_file.h"

namespace taffrail::cli {
namespace {

constexpr Duration kSaveEvery = 3_s;
constexpr size_t kListedFailuresMax = 10'000;

struct SimRunArguments {
  std::string seeds = "0..100";
  std::string shard = "0/1";
  uint32_t for_s = 0;  ///< 0: until the seeds are done.
  std::string out;
  std::string plant;
  sim::Choices choices;
  std::vector<std::string> scenarios;
  sim::FailureClasses fail_on;
  bool around = false;
  bool keep_going = false;
  bool hashes = false;
  bool verbose = false;
  bool each = false;
  uint32_t jobs = 0;  ///< 0: as many as there are cores.
  uint32_t seed_limit_s = 300;
};

/// As parse_range(), and "7.." for a range without an end. The error has no option's name.
Result<NumberRange> parse_seeds(const std::string& text) {
  if (text.size() > 2 && text.find("..") == text.size() - 2)
    if (const auto first = parse_range("", text.substr(0, text.size() - 2)))
      return NumberRange{first->first, sim::SeedShard::kNoEnd};
  return parse_range("", text);
}

/// "1/3" as the numbers 1 and 3.
Result<NumberRange> parse_shard(const std::string& text) {
  if (const size_t slash = text.find('/'); slash != std::string::npos) {
    const auto numbers = parse_range("", text.substr(0, slash) + ".." + text.substr(slash + 1));
    if (numbers && numbers->end <= sim::SeedShard::kCountMax) return numbers;
  }
  return fail(Errc::kInvalid, fmt::format("{}: give I/N, where I counts from 0 to N-1 and N is at "
                                          "most {}; three shards are 0/3, 1/3 and 2/3",
                                          text, sim::SeedShard::kCountMax));
}

/// Runs the seeds in this process, and prints a summary of each.
Result<ExitCode> run_each(Task& task, Session& session, const sim::Model& model,
                          const sim::Choices& choices, const sim::SeedShard& shard) {
  ExitCode code = ExitCode::kOk;
  posix::keep_free_memory();
  const auto stacks = std::make_shared<StackPool>(StackPool::default_stack_size());
  for (uint64_t position = 0; position < shard.size(); ++position) {
    const sim::TrialPtr scenario = model.draw(shard.seed_at(position), choices);
    const sim::RunResult result = scenario->run({.stacks = stacks});
    TRY(session.out.raw(task, sim::RunSummary::of(*scenario, result).print(&model)));
    if (result.violation) code = ExitCode::kViolated;
  }
  return code;
}

/// One run of the command, from the result file that it resumes to its report.
class CampaignRun {
 public:
  CampaignRun(Session& session, const sim::Model& model, const SimRunArguments& arguments)
      : session_(session), model_(model), arguments_(arguments) {
    campaign_.setup = {"", arguments_.choices, arguments_.plant};
  }

  /// The model varies given scenarios, which the workers find in `copies`.
  void vary(std::string description, std::vector<std::string> copies) {
    campaign_.setup.scenarios = std::move(description);
    worker_words_ = std::move(copies);
    if (arguments_.around) worker_words_.emplace_back("--around");
  }

  Result<ExitCode> run(Task& task, const sim::SeedShard& wanted) {
    campaign_.shards = {wanted};
    if (!arguments_.out.empty()) {
      const std::string build = campaign_.setup.build = TRY(build_of(task, session_, model_));
      if (TRY(session_.host.path_exists(task, arguments_.out))) {
        sim::Campaign earlier = TRY(read_results(task, session_, arguments_.out));
        if (earlier.setup.build != build)
          return refuse_other_build(task, session_, arguments_.out, earlier, build);
        TRY(resume(task, std::move(earlier)));
      }
    }
    TRY(save(task, /*ended=*/false));  // A file that cannot be written is noticed at once.
    const uint64_t resumed = campaign_.seeds;
    const Instant began = session_.runtime.now();
    const Result<bool> ended = run_seeds(task);
    const Result<> saved = save(task, ended.value_or(false));
    if (!ended) return std::unexpected(ended.error());
    if (!saved) return std::unexpected(saved.error());
    const bool interrupted = session_.stop.is_set() && !shard().complete();
    TRY(print_report(task, session_, model_, campaign_, listed_,
                     RunFacts{campaign_.seeds - resumed, session_.runtime.now() - began},
                     interrupted, arguments_.verbose));
    // A model may give each kind of scenario to the seeds of one remainder, and a shard may lack
    // those seeds. So only `sim merge` judges what shards have reached.
    if (!interrupted && shard().count > 1)
      return judge_failures(task, session_, model_, campaign_, arguments_.fail_on);
    if (!interrupted) return judge_campaign(task, session_, model_, campaign_, arguments_.fail_on);
    const bool endless = shard().end == sim::SeedShard::kNoEnd;
    TRY(session_.out.note(
        task,
        fmt::format("cut short after {}{} seeds{}", campaign_.seeds,
                    endless ? "" : fmt::format(" of {}", shard().size()),
                    arguments_.out.empty() ? "" : "; the same command continues from there")));
    return ExitCode::kInterrupted;
  }

 private:
  sim::SeedShard& shard() { return campaign_.shards.front(); }

  /// The range may end elsewhere than before, so a finished campaign can be extended.
  Result<> resume(Task& task, sim::Campaign earlier) {
    const auto refuse = [&](const std::string& holds, const std::string& wanted) {
      return fail(Errc::kInvalid,
                  fmt::format("{} holds the results of {}, and cannot be continued with {}: repeat "
                              "the earlier command, or choose another file",
                              arguments_.out, holds, wanted));
    };
    if (earlier.setup != campaign_.setup)
      return refuse("a run with " + earlier.setup.flags(), campaign_.setup.flags());
    if (earlier.shards.size() > 1) return refuse("several shards", shard().text());
    const sim::SeedShard had = earlier.shards.front();
    if (had.first != shard().first || had.count != shard().count || had.index != shard().index ||
        had.done > shard().size())
      return refuse(had.text(), shard().text());
    shard().done = had.done;
    earlier.shards = campaign_.shards;
    campaign_ = std::move(earlier);
    listed_ = kept_failures(campaign_);
    if (session_.out.json()) return {};
    TRY(session_.out.note(task, printable(fmt::format("continuing {} after {} seeds",
                                                      arguments_.out, campaign_.seeds))));
    for (const sim::KeptFailure& failure : listed_)
      TRY(session_.out.raw(task, failure_lines(failure)));
    return {};
  }

  Result<> save(Task& task, bool ended) {
    shard().cut_short = !ended && !shard().complete();
    saved_ = session_.runtime.now();
    if (arguments_.out.empty()) return {};
    return write_results(task, session_, arguments_.out, sim::print_campaign(campaign_));
  }

  /// Adds the run to the campaign, and returns what is printed about it.
  std::string take(sim::RunSummary run) {
    // A worker knows only its copy of the scenario.
    if (!run.violation.empty() && !worker_words_.empty())
      run.replay = model_.draw(run.seed, {})->replay_command();
    campaign_.add(run, model_);
    ++shard().done;
    const bool json = session_.out.json();
    std::string text;
    if (!run.violation.empty()) {
      const sim::KeptFailure failure = {run.events, run.seed, run.violation,
                                        run.replay, "",       run.signature};
      if (!json) text = failure_lines(failure);
      if (json && listed_.size() < kListedFailuresMax) listed_.push_back(failure);
    }
    if (arguments_.hashes && !run.hash.empty())
      text += json ? fmt::format("{{\"seed\":{},\"hash\":\"{}\"}}\n", run.seed, run.hash)
                   : fmt::format("seed {} trace hash {}\n", run.seed, run.hash);
    return text;
  }

  /// Whether the run, which has been added, fails the campaign even if all other seeds pass.
  bool fails_campaign(const sim::RunSummary& run) {
    const uint64_t seeds = arguments_.for_s > 0 ? campaign_.seeds : shard().size();
    return !run.violation.empty() &&
           sim::failing_classes(campaign_.failures_by_class(model_), seeds, arguments_.fail_on)
               .contains(model_.class_of(run.signature));
  }

  /// True if the seeds or the time were used up; false after a signal or the first failure.
  Result<bool> run_seeds(Task& task) {
    SimWorkersOptions options;
    options.shard = shard();
    options.jobs = arguments_.jobs == 0 ? session_.host.core_count() : arguments_.jobs;
    options.seed_limit = Duration::from_ms(arguments_.seed_limit_s * int64_t{1000});
    if (arguments_.for_s > 0)
      options.until = session_.runtime.now() + Duration::from_ms(arguments_.for_s * int64_t{1000});
    options.choices = arguments_.choices;
    options.plant = arguments_.plant;
    options.words = worker_words_;
    CampaignProgress progress(session_, campaign_, options.until);
    SimWorkers workers(session_, model_, std::move(options));
    const auto collect = [&]() -> Result<bool> {
      for (;;) {
        const auto next = workers.next(task, session_.runtime.now() + 500_ms);
        if (!next && next.error().code != Errc::kTimedOut) return std::unexpected(next.error());
        if (next && !*next) return !session_.stop.is_set();
        if (const std::string text = next ? take(**next) : ""; !text.empty()) {
          TRY(progress.clear(task));
          TRY(session_.out.raw(task, text));
        }
        if (next && !arguments_.keep_going && fails_campaign(**next)) return false;
        if (session_.runtime.now() - saved_ >= kSaveEvery) TRY(save(task, /*ended=*/false));
        TRY(progress.show(task));
      }
    };
    const Result<bool> ended = collect();
    workers.stop(task);
    (void)progress.clear(task);
    return ended;
  }

  Session& session_;
  const sim::Model& model_;
  const SimRunArguments& arguments_;
  sim::Campaign campaign_;
  std::vector<sim::KeptFailure> listed_;  ///< For the report in JSON.
  std::vector<std::string> worker_words_;
  Instant saved_{};
};

std::string conflict_of_flags(const sim::Model& model, const sim::Choices& choices) {
  std::vector<sim::ModelFlag> given = model.flags();
  std::erase_if(given,
                [&](const auto& flag) { return flag.max > 0 || !choices.contains(flag.name); });
  const auto alone = std::ranges::find_if(given, &sim::ModelFlag::is_alone);
  if (alone == given.end() || given.size() == 1) return {};
  return fmt::format("{} cannot be combined with {}", alone->name,
                     given[alone == given.begin() ? 1 : 0].name);
}

Result<ExitCode> run_campaign(Task& task, Session& session, const sim::Model& model,
                              const SimRunArguments& arguments) {
  const NumberRange range = TRY(parse_seeds(arguments.seeds));
  const NumberRange split = TRY(parse_shard(arguments.shard));
  const sim::SeedShard shard = {range.first, range.end, split.end, split.first};
  if (arguments.seeds.ends_with("..") && arguments.for_s == 0) {
    TRY(session.out.note(
        task,
        fmt::format("--seeds {} has no end: add an end, or a time with --for", arguments.seeds)));
    return ExitCode::kUsage;
  }
  if (!arguments.scenarios.empty() && !arguments.choices.empty()) {
    TRY(session.out.note(
        task,
        fmt::format("{} changes only the scenarios that seeds draw, and cannot be combined with {}",
                    arguments.choices.begin()->first, printable(arguments.scenarios.front()))));
    return ExitCode::kUsage;
  }
  if (const std::string why = conflict_of_flags(model, arguments.choices); !why.empty()) {
    TRY(session.out.note(task, why));
    return ExitCode::kUsage;
  }
  TRY(choose_plant(task, session.host, arguments.plant));
  std::unique_ptr<sim::VariedModel> varied;
  if (!arguments.scenarios.empty())
    varied = TRY(load_varied_model(
        task, session, model, arguments.scenarios,
        arguments.around ? sim::Variation::kAround : sim::Variation::kSeed, arguments.plant));
  if (arguments.each)
    return run_each(task, session, varied ? *varied : model, arguments.choices, shard);
  if (session.host.executable().empty())
    return fail(Errc::kUnsupported, "the system does not say where this program is");
  const OutputFile out{"--out", arguments.out};
  TRY(out.check_path());
  if (shard.size() == 0)
    TRY(session.out.note(task, fmt::format("warning: {} contains no seed", shard.text())));
  if (!varied) return CampaignRun(session, model, arguments).run(task, shard);
  const std::string directory =
      TRY(session.host.make_temporary_directory(task, "taffrail-scenarios"));
  const auto run = [&]() -> Result<ExitCode> {
    CampaignRun campaign(session, *varied, arguments);
    campaign.vary(varied->description(), TRY(copy_scenarios(task, session, *varied, directory)));
    return campaign.run(task, shard);
  };
  const Result<ExitCode> code = run();
  (void)session.host.remove_tree(task, directory);
  return code;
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

auto accepted_by(Result<NumberRange> (*parse)(const std::string&)) {
  return [parse](const std::string& text) {
    const Result<NumberRange> range = parse(text);
    return range ? std::string() : range.error().message;
  };
}

}  // namespace

void add_run(CLI::App& sim, Command& chosen, const sim::Model& model) {
  auto* command = sim.add_subcommand("run", "Run and check one random scenario for each seed");
  auto arguments = std::make_shared<SimRunArguments>();
  CLI::Option* scenarios = command->add_option(
      "SCENARIO", arguments->scenarios,
      "Scenario files or tokens, which the seeds run in turn instead of drawing their own");
  const CLI::Option* seeds =
      command
          ->add_option("--seeds", arguments->seeds,
                       "One seed, or FIRST..END, excluding END. With --for, END may be left out, "
                       "and the default is 0..")
          ->check(accepted_by(parse_seeds))
          ->capture_default_str();
  command
      ->add_option("--for", arguments->for_s,
                   "Stop after this real time, such as 90 (seconds) or 10m")
      ->transform(CLI::Validator(rewrite_as_seconds, ""))
      ->check(CLI::Range(1u, 365 * 86'400u));
  command
      ->add_option("--shard", arguments->shard,
                   "I/N: run only the seeds that leave the remainder I when divided by N")
      ->check(accepted_by(parse_shard));
  add_output_file_option(*command, "--out", arguments->out,
                         "Save the results to this file every few seconds. If the file exists, "
                         "continue where it ends");
  command
      ->add_option("--jobs", arguments->jobs, "Run this many seeds at once; default: one per core")
      ->check(CLI::Range(1u, 1024u));
  add_seed_limit_option(*command, arguments->seed_limit_s);
  add_plant_option(*command, arguments->plant);
  command->add_flag("--keep-going", arguments->keep_going, "Continue after a failure");
  add_fail_on_option(*command, arguments->fail_on);
  command
      ->add_flag("--around", arguments->around,
                 "Search near the scenarios: also repeat, move or add up to three faults")
      ->needs(scenarios);
  for (const sim::ModelFlag& flag : model.flags())
    add_model_flag(*command, flag, arguments->choices);
  command->add_flag("--verbose", arguments->verbose, kVerboseReportHelp);
  command->add_flag("--hashes", arguments->hashes,
                    "Print the hash of each run's trace, to compare runs or builds");
  command
      ->add_flag("--each", arguments->each,
                 "Run the seeds in this process, and print only a line of JSON for each")
      ->excludes("--jobs", "--seed-limit", "--for", "--out", "--verbose", "--fail-on");
  command->callback([&chosen, &model, arguments, seeds] {
    if (arguments->for_s > 0 && seeds->count() == 0) arguments->seeds = "0..";
    chosen.winds_down = true;
    chosen.computes = arguments->each;
    chosen.body = [&model, arguments](Task& task, Session& session) {
      return run_campaign(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
