#include "cli/outside/test_runs.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "runtime/at_once.h"
#include "sim/kafka/outside/plan.h"

namespace taffrail::cli::outside {
namespace {

constexpr const char* kEraseLine = "\r\x1b[K";
constexpr size_t kDamageShown = 50;
/// For a failure that may depend on timing. Fewer suffice if none of them passes.
constexpr uint32_t kAttemptsMax = 5, kAttemptsMin = 3;
/// A run mostly waits, so this does not depend on the cores.
constexpr uint32_t kJobsSideBySide = 4;

class TestRuns {
 public:
  TestRuns(Session& session, RunSpec spec, const TestOptions& options)
      : session_(session),
        spec_(std::move(spec)),
        options_(options),
        store_(session.host, options.journals) {}

  Result<TestReport> run(Task& task);

 private:
  Result<> make_calm_runs(Task& task);
  bool try_side_by_side(Task& task);
  void compare_calm_runs(Task& task);
  std::vector<PlannedRun> make_plan();
  /// `first` is the position of the plan's first run in the test.
  Result<> run_all(Task& task, const std::vector<PlannedRun>& plan, uint64_t first);
  Result<FinishedRun> run_one(Task& task, const PlannedRun& planned, const std::string& title,
                              uint64_t position);
  void try_again(Task& task, ReportedRun& run, const std::string& title);
  void warn_of_unconfirmed(Task& task, const ReportedRun& run);
  void print_result(Task& task, const ReportedRun& run);
  void print(Task& task, std::string_view text);
  void show_progress(Task& task, const std::string& line);
  bool goes_on() const { return !halted_ && !session_.stop.is_set(); }

  Session& session_;
  RunSpec spec_;
  const TestOptions& options_;
  JournalStore store_;
  TestReport report_;
  uint32_t jobs_ = std::max(options_.jobs, 1u);
  /// The runs go side by side, but might share a file that only a fault makes the application read.
  bool is_tentative_ = false;
  bool halted_ = false;
  bool has_tried_again_ = false;
  std::set<uint64_t> running_;  ///< Positions in the test. The first shows its progress.

  Mutex printing_;             ///< It is held while a job writes, so that lines do not mix.
  std::string progress_line_;  ///< What the terminal shows.
  size_t name_width_ = 0;
  std::set<std::string> explained_causes_;
};

Result<TestReport> TestRuns::run(Task& task) {
  report_.command = spec_.command;
  TRY(make_calm_runs(task));
  if (goes_on()) compare_calm_runs(task);
  if (goes_on()) {
    const std::vector<PlannedRun> plan = make_plan();
    report_.planned = plan.size();
    for (const std::string& remark : report_.remarks) print(task, remark + "\n");
    TRY(run_all(task, plan, report_.runs.size()));
  }
  report_.interrupted = session_.stop.is_set();
  return std::move(report_);
}

Result<> TestRuns::make_calm_runs(Task& task) {
  const PlannedRun first{"calm run 1"}, second{"calm run 2"};
  if (jobs_ > 1) return run_all(task, {first, second}, 0);
  TRY(run_all(task, {first}, 0));
  if (!goes_on()) return {};
  const auto& written = report_.runs.at(0).outcome.behaviour.written;
  spec_.first_output = 0;
  for (const sim::outside::Expectation& one : spec_.expectations)
    if (written.contains(one.topic)) *spec_.first_output += written.at(one.topic);
  const bool has_one_run = !spec_.faults.empty() && options_.repeat == 1;
  if (options_.jobs != 0 || has_one_run || !try_side_by_side(task))
    return run_all(task, {second}, 1);
  jobs_ = kJobsSideBySide;
  is_tentative_ = !options_.names_own_directory;
  return {};
}

// Makes the second calm run twice at once. If the application has a port or a file of its own, one
// of them fails or differs from the first run, and neither is reported.
bool TestRuns::try_side_by_side(Task& task) {
  std::array<std::optional<FinishedRun>, 2> pair;
  bool agree = true;
  const auto on_tick = [&](Task& own, const std::string& progress) {
    show_progress(own, "calm run 2  " + progress);
    return agree && goes_on();
  };
  const auto job = [&](Task& own, std::optional<FinishedRun>& run) -> Result<> {
    const auto keeps = [&](Status status) {
      return options_.keep_journals && status == Status::kOk && &run == pair.data();
    };
    Result<FinishedRun> done = run_in_worker(own, session_, spec_, {on_tick, keeps, store_});
    if (done) run = *std::move(done);
    agree =
        agree && run && run->outcome.status == Status::kOk &&
        sim::outside::compare_calm_runs(spec_, report_.runs.at(0).outcome, run->outcome).behaviour;
    return {};
  };
  if (!for_each_at_once(task, session_.runtime, "outside/job",
                        std::span<std::optional<FinishedRun>>(pair), 2, job) ||
      !agree)
    return false;
  print_result(task, report_.runs[1] = ReportedRun{{"calm run 2"}, *std::move(pair[0])});
  return true;
}

void TestRuns::compare_calm_runs(Task& task) {
  ReportedRun& second = report_.runs.at(1);
  sim::outside::Baseline baseline =
      sim::outside::compare_calm_runs(spec_, report_.runs.at(0).outcome, second.outcome);
  spec_.calm = std::move(baseline.behaviour);
  if (spec_.calm) {
    report_.calm = taffrail::joined(baseline.lines, " ");
    return print(task, taffrail::joined(baseline.lines, "\n") + "\n");
  }
  halted_ = true;
  second.outcome.status = Status::kUnusable;
  second.outcome.summary = "its output differs from that of calm run 1";
  second.outcome.conclusion = std::move(baseline.lines);
  print_result(task, second);
}

std::vector<PlannedRun> TestRuns::make_plan() {
  std::vector<PlannedRun> plan;
  if (!spec_.faults.empty()) {
    plan.push_back({taffrail::joined(spec_.faults), spec_.faults});
  } else if (options_.seeds) {
    for (uint64_t seed = options_.seeds->first; seed < options_.seeds->end; ++seed)
      plan.push_back({fmt::format("seed {}", seed), faults_of_seed(spec_, seed)});
  } else {
    sim::outside::Plan usual = default_plan(spec_);
    for (const std::string& fault : usual.faults) plan.push_back({fault, {fault}});
    report_.remarks = std::move(usual.remarks);
  }
  spec_.is_planned = spec_.faults.empty();
  const size_t count = plan.size();
  for (uint32_t round = 2; round <= options_.repeat; ++round)
    for (size_t i = 0; i < count; ++i)
      plan.push_back({fmt::format("{} ({})", plan[i].name, round), plan[i].faults});
  return plan;
}

Result<> TestRuns::run_all(Task& task, const std::vector<PlannedRun>& plan, uint64_t first) {
  for (const PlannedRun& planned : plan) name_width_ = std::max(name_width_, planned.name.size());
  const PlannedRun* suspect = nullptr;
  FinishedRun suspicion;
  const auto job = [&](Task& own, const PlannedRun& planned) -> Result<> {
    const auto index = static_cast<uint64_t>(&planned - plan.data());
    if (!goes_on() || report_.runs.contains(first + index)) return {};
    const std::string title =
        spec_.calm ? fmt::format("[{}/{}] {}", index + 1, plan.size(), planned.name) : planned.name;
    running_.insert(first + index);
    Result<FinishedRun> run = run_one(own, planned, title, first + index);
    running_.erase(first + index);
    if (!run && run.error().code != Errc::kCancelled) {
      halted_ = true;
      return std::unexpected(run.error());
    }
    // A signal that has reached only the worker interrupts the test too.
    if (!run && goes_on()) session_.stop.set();
    if (!run || !goes_on()) return {};
    if (is_tentative_ && is_failure(run->outcome.status)) {
      suspect = &planned;
      suspicion = *std::move(run);
      halted_ = true;
      return {};
    }
    if (spec_.calm) run->outcome.behaviour = {};
    if (is_failure(run->outcome.status) && !(options_.keep_going && spec_.calm)) halted_ = true;
    ReportedRun& reported = report_.runs[first + index] = ReportedRun{planned, *std::move(run)};
    reported.failures = is_failure(reported.outcome.status) ? 1 : 0;
    if (reported.outcome.status == Status::kBroken) try_again(own, reported, title);
    print_result(own, reported);
    return {};
  };
  Result<> done =
      for_each_at_once(task, session_.runtime, "outside/job", std::span(plan), jobs_, job);
  // Only a failure of a run that was alone counts.
  if (done && suspect != nullptr) {
    halted_ = is_tentative_ = false;
    jobs_ = 1;
    done = job(task, *suspect);
    const auto alone = report_.runs.find(first + static_cast<uint64_t>(suspect - plan.data()));
    if (alone != report_.runs.end() && alone->second.failures == 0)
      warn_of_unconfirmed(task, ReportedRun{*suspect, std::move(suspicion)});
    if (done) done = run_all(task, plan, first);
  }
  show_progress(task, "");
  return done;
}

void TestRuns::warn_of_unconfirmed(Task& task, const ReportedRun& run) {
  report_.remarks.push_back(fmt::format(
      "Warning: {} failed beside other runs ({}), and then passed alone. Either the runs share a "
      "file, or the failure depends on timing. To find out, add --jobs 1 --repeat 20.",
      printable(run.name), run.outcome.summary));
  print(task, report_.remarks.back() + "\n" + next_steps(run));
}

// What an application does outside Kafka is not held in step by its requests.
void TestRuns::try_again(Task& task, ReportedRun& run, const std::string& title) {
  if (!spec_.is_planned || options_.seeds || !spec_.is_judged_outside() ||
      std::exchange(has_tried_again_, true))
    return;
  RunSpec spec = spec_;
  spec.faults = run.faults;
  const auto on_tick = [&](Task& own, const std::string& progress) {
    show_progress(own,
                  fmt::format("{} has failed, and is tried again  {}", printable(title), progress));
    return !session_.stop.is_set();
  };
  const auto keeps = [](Status) { return false; };
  while (run.attempts < (run.failures == run.attempts ? kAttemptsMin : kAttemptsMax)) {
    const Result<FinishedRun> again = run_in_worker(task, session_, spec, {on_tick, keeps, store_});
    if (!again) return;
    ++run.attempts;
    run.failures += again->outcome.status == Status::kBroken ? 1 : 0;
  }
}

Result<FinishedRun> TestRuns::run_one(Task& task, const PlannedRun& planned,
                                      const std::string& title, uint64_t position) {
  RunSpec spec = spec_;
  spec.faults = planned.faults;
  const Instant began = session_.runtime.now();
  // A log has no line of progress, so it is told once what a long first run is doing.
  bool owes_note = position == 0 && !session_.host.is_terminal(Stream::kError);
  bool owes_advice = position == 0;
  const auto on_tick = [&](Task& own, const std::string& progress) {
    const int64_t seconds = (session_.runtime.now() - began).ms() / 1000;
    if (seconds >= 5 && progress == sim::outside::kAwaitingConnection &&
        std::exchange(owes_advice, false)) {
      show_progress(own, "");
      (void)session_.out.note(own,
                              "note: the application has not connected yet; if its address is "
                              "fixed, such as localhost:9092, add --port 9092");
    }
    if (seconds >= 30 && std::exchange(owes_note, false))
      (void)session_.out.note(own, fmt::format("{} after {} s: {}", title, seconds, progress));
    if (position == *running_.begin())
      show_progress(own, fmt::format("{}  {} s  {}", printable(title), seconds, progress));
    return goes_on();
  };
  const auto keeps = [&](Status status) {
    return goes_on() && (is_failure(status) || options_.keep_journals);
  };
  FinishedRun run = TRY(run_in_worker(task, session_, spec, {on_tick, keeps, store_}));
  // The run itself is content if any fault strikes, but the user has asked for each.
  for (const FaultStatus& fault : run.outcome.faults) {
    if (fault.number > spec_.faults.size() || !spec_.calm) break;
    if (run.outcome.status != Status::kOk || fault.state == FaultStatus::State::kStruck) continue;
    run.outcome.status = Status::kNotStruck;
    run.outcome.summary = printable(fault.line) + " never struck";
    if (!fault.detail.empty()) run.outcome.summary += ": " + fault.detail;
  }
  return run;
}

void TestRuns::print_result(Task& task, const ReportedRun& run) {
  const Outcome& outcome = run.outcome;
  const bool failed = is_failure(outcome.status);
  if (!failed && run.faults.empty() && run.journal.empty()) return;
  std::string text = row_of(run, name_width_);
  if (outcome.status == Status::kNotStruck && !spec_.faults.empty())
    for (const std::string& sentence : outcome.conclusion) text += "        " + sentence + "\n";
  // A cause is explained once. The journal has the explanation of each further run.
  if (failed && (outcome.cause.empty() || explained_causes_.insert(outcome.cause).second)) {
    for (const std::string& part : {details_of(outcome, kDamageShown), next_steps(run)})
      if (!part.empty()) text += "\n" + part;
    text += "\n";
  } else if (!run.journal.empty()) {
    text += fmt::format("        taffrail sim explain {}\n", printable(for_shell(run.journal)));
  }
  print(task, text);
}

void TestRuns::print(Task& task, std::string_view text) {
  if (session_.out.json()) return;
  const Result<Mutex::Lock> lock = printing_.lock(task);
  if (!std::exchange(progress_line_, {}).empty())
    (void)session_.host.write(task, Stream::kError, kEraseLine);
  if (!session_.out.raw(task, text)) session_.stop.set();
}

void TestRuns::show_progress(Task& task, const std::string& line) {
  if (!session_.host.is_terminal(Stream::kError)) return;
  const Result<Mutex::Lock> lock = printing_.lock(task);
  if (std::exchange(progress_line_, line) == line) return;
  // A line that wraps could not be erased.
  const size_t width = std::max(session_.host.terminal_width(), 8u) - 4;
  (void)session_.host.write(task, Stream::kError, kEraseLine + shortened(line, width));
}

}  // namespace

Result<TestReport> run_test(Task& task, Session& session, RunSpec spec,
                            const TestOptions& options) {
  return TestRuns(session, std::move(spec), options).run(task);
}

}  // namespace taffrail::cli::outside
