#include "cli/sim/single_run.h"

#include <cstdio>
#include <utility>

#include "sim/explore/shrink.h"

namespace taffrail::cli {
namespace {

// The budget counts events instead of seconds, so that a shrink has the same result on any machine.
constexpr uint64_t kEventsOfASecond = 300'000;
constexpr uint64_t kEventsOfAShrink = 25 * kEventsOfASecond;
constexpr uint64_t kEventsOfAStart = 4'000;  ///< What it costs to start a process.
constexpr uint32_t kOtherSchedules = 3;
/// Linux refuses an argument of 128 KiB, so a larger scenario is passed as a file.
constexpr ByteCount kScenarioArgumentMax = 64_KiB;

}  // namespace

void add_rerun_arguments(CLI::App& command, RerunArguments& arguments) {
  add_scenario_argument(command, arguments.what);
  add_plant_option(command, arguments.plant);
  add_seed_limit_option(command, arguments.seed_limit_s);
}

Result<sim::TrialPtr> Reruns::load() const {
  TRY(choose_plant(task_, session_.host, arguments_.plant));
  if (session_.host.executable().empty())
    return fail(Errc::kUnsupported, "the system does not say where this program is");
  return load_scenario(task_, session_, model_, arguments_.what);
}

Result<std::optional<SimFailure>> Reruns::run(
    std::string command, const sim::Trial& scenario,
    const std::function<bool(std::string_view)>& take_line) {
  std::vector<std::string> words{std::move(command), scenario.print()};
  if (!arguments_.plant.empty()) words.push_back("--plant=" + arguments_.plant);
  if (ends_when_overdue_) words.emplace_back("--end-when-overdue");
  std::optional<SimFailure> reported;
  const auto take_summary = [&](const sim::RunSummary& summary) {
    last_events_ = summary.events;
    if (!summary.violation.empty()) reported = SimFailure{summary.signature, summary.violation};
  };
  std::string directory;
  const auto died = [&]() -> Result<std::optional<SimFailure>> {
    if (words[1].size() > kScenarioArgumentMax) {
      directory = TRY(session_.host.make_temporary_directory(task_, "taffrail-scenario"));
      const std::string text = std::exchange(words[1], directory + "/scenario");
      TRY(session_.host.write_file_atomically(task_, words[1], text));
    }
    return run_sim_process(task_, session_, model_, words,
                           Duration::from_ms(arguments_.seed_limit_s * 1000LL), take_summary,
                           take_line);
  }();
  if (!directory.empty()) (void)session_.host.remove_tree(task_, directory);
  if (died && reported) return reported;
  return died;
}

Result<std::optional<SimFailure>> Reruns::failure_of(const sim::Trial& scenario) {
  ++runs_;
  const std::optional<SimFailure> failure = TRY(run("replay", scenario, nullptr));
  const bool hung = failure && failure->signature == "time";
  work_ += kEventsOfAStart + (hung ? arguments_.seed_limit_s * kEventsOfASecond : last_events_);
  return failure;
}

void Reruns::seek(const SimFailure& failure) {
  ends_when_overdue_ = model_.class_of(failure.signature) == sim::FailureClass::kLiveness;
}

Result<Shrunk> Reruns::shrink(sim::TrialPtr scenario, const SimFailure& failure, uint64_t runs_max,
                              const std::function<Result<>(const sim::Trial&)>& on_smaller) {
  Shrunk shrunk{scenario, failure};
  const auto fails_alike = [&](const sim::Trial& smaller) -> Result<bool> {
    // The process would end with an error, which could be mistaken for the crash that is sought.
    if (std::vector<std::string> warnings; !model_.parse(smaller.print(), warnings)) return false;
    const std::optional<SimFailure> now = TRY(failure_of(smaller));
    if (!now || now->signature != failure.signature) return false;
    if (on_smaller) TRY(on_smaller(smaller));
    shrunk.failure = *now;
    return true;
  };
  const auto out_of_budget = [&] {
    return shrunk.out_of_budget = runs_max > 0 ? runs_ >= runs_max : work_ >= kEventsOfAShrink;
  };
  const auto shrink = [&] {
    return sim::shrink(shrunk.scenario, fails_alike, {kOtherSchedules, out_of_budget});
  };
  const auto shrink_and_confirm = [&]() -> Result<> {
    seek(failure);
    TRY(shrink());
    if (!std::exchange(ends_when_overdue_, false) || shrunk.scenario == scenario) return {};
    // The smaller scenario may be merely slow.
    const std::optional<SimFailure> full = TRY(run("replay", *shrunk.scenario, nullptr));
    if (full && full->signature == failure.signature) return {};
    shrunk = {scenario, failure};
    work_ = 0;
    return shrink();
  };
  const Result<> done = shrink_and_confirm();
  if (!done && !session_.stop.is_set()) return std::unexpected(done.error());
  shrunk.interrupted = !done;
  return shrunk;
}

Result<sim::RecordedRun> Reruns::record(const sim::Trial& scenario) {
  sim::RecordedRun recorded;
  const std::optional<SimFailure> died = TRY(
      run("explain", scenario, [&](std::string_view line) { return recorded.read_line(line); }));
  if (died && !recorded.violation) {
    // The text begins with the first word of the signature: "CHECK I-S2 ...", "crash: ...".
    const std::string name = died->signature.substr(0, died->signature.find(' '));
    const size_t rest =
        std::min(died->violation.find_first_not_of(": ", name.size()), died->violation.size());
    recorded.violation =
        sim::violation_of_dead_run(recorded.recording, name, died->violation.substr(rest));
  }
  sim::resolve_aliases(recorded.recording, recorded.violation ? &*recorded.violation : nullptr);
  return recorded;
}

ExitCode write_notes_of(const sim::Trial& scenario, bool ends_when_overdue) {
  // Out may wait, which a fiber of the simulated world must not do. Each line leaves at once,
  // because the process may die at any moment.
  const sim::RunResult result = sim::run_and_write_notes(
      scenario,
      [](std::string_view line) {
        std::fwrite(line.data(), 1, line.size(), stdout);
        std::fflush(stdout);
      },
      ends_when_overdue);
  return result.violation ? ExitCode::kViolated : ExitCode::kOk;
}

}  // namespace taffrail::cli
