#include "cli/sim/workers.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/sim/commands.h"

namespace taffrail::cli {
namespace {

/// Starting a process costs about as much as a seed, so a process gets at least this much work.
constexpr Duration kWorkOfAProcess = 1_s;
/// In a long campaign it gets this part of the time that has passed, or of the time that is left.
constexpr int64_t kPortionsOfACampaign = 20;
constexpr uint64_t kSeedsOfAProcessMax = 256;
/// While one seed is slow, each job runs at most so many later seeds, whose results wait in memory.
constexpr uint64_t kSeedsAheadOfAJob = 1024;
constexpr int kInterruptSignal = 2;
constexpr int kTerminateSignal = 15;
constexpr Duration kSignalFollowsWithin = 2_s;
constexpr size_t kLastWordsMax = 4096;

/// What a process printed beside its results: a failing CHECK, a sanitizer's report.
class LastWords {
 public:
  void add(std::string_view line) {
    text_ += line;
    text_ += '\n';
    if (text_.size() > kLastWordsMax) text_.resize(kLastWordsMax);
  }

  SimFailure failure(const ProcessExit& exit) const {
    constexpr std::string_view kCheck = "CHECK failed: ";
    constexpr std::string_view kWorld = "\n  in a simulated world";
    if (const size_t at = text_.find(kCheck); at != std::string::npos) {
      std::string what = text_.substr(at + kCheck.size());
      what = what.substr(0, what.find(kWorld));
      while (what.ends_with('\n')) what.pop_back();
      for (size_t end = what.find("\n  "); end != std::string::npos; end = what.find("\n  "))
        what.replace(end, 3, ", ");
      return {"CHECK " + what.substr(0, what.find_first_of(" :,")), "CHECK " + what};
    }
    std::string how = exit.signal != 0 ? fmt::format("signal {}", exit.signal)
                                       : fmt::format("status {}", exit.code);
    return {"crash", fmt::format("crash: the process ended with {}{}{}", how,
                                 text_.empty() ? "" : "; it said: ", text_)};
  }

 private:
  std::string text_;
};

/// The lines of a process, while they come.
class Lines {
 public:
  explicit Lines(Process& process) : process_(process) {}
  /// Nothing at the end. Errors: as Process::read_output().
  Result<std::optional<std::string>> next(Task& task, Instant deadline) {
    for (;;) {
      if (const size_t end = buffer_.find('\n'); end != std::string::npos) {
        std::string line = buffer_.substr(0, end);
        buffer_.erase(0, end + 1);
        return line;
      }
      char chunk[4096];
      const size_t got = TRY(process_.read_output(
          task, MutableBytes(reinterpret_cast<uint8_t*>(chunk), sizeof chunk), deadline));
      if (got == 0)
        return buffer_.empty() ? std::nullopt : std::optional(std::exchange(buffer_, {}));
      buffer_.append(chunk, got);
    }
  }

 private:
  Process& process_;
  std::string buffer_;
};

}  // namespace

Result<std::optional<SimFailure>> run_sim_process(
    Task& task, Session& session, const sim::Model& model,
    const std::vector<std::string>& arguments, Duration seed_limit,
    const std::function<void(sim::RunSummary)>& told,
    const std::function<bool(std::string_view)>& take_line) {
  ProcessOptions options;
  options.arguments = words_before_command(model);
  options.arguments.insert(options.arguments.begin(), session.host.executable());
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.arguments.push_back("--each");
  options.output_to_us = options.ends_with_us = options.is_this_program = true;
  const std::unique_ptr<Process> process = TRY(session.host.start(task, options));
  Lines lines(*process);
  LastWords words;
  Instant limit = session.runtime.now() + seed_limit;
  for (;;) {
    const auto line = lines.next(task, std::min(limit, session.runtime.now() + 200_ms));
    const bool late = session.runtime.now() >= limit;
    if (!line && line.error().code == Errc::kTimedOut && !late && !session.stop.is_set()) continue;
    if (!line) {
      (void)process->send(Signal::kKill);
      (void)process->wait(task);
      if (line.error().code != Errc::kTimedOut) return std::unexpected(line.error());
      if (!late) return fail(Errc::kCancelled);
      return SimFailure{"time",
                        fmt::format("time: it has not ended after {} s", seed_limit.ms() / 1000)};
    }
    if (!*line) break;
    if (auto run = sim::RunSummary::parse(**line)) {
      told(*std::move(run));
      limit = session.runtime.now() + seed_limit;
    } else if (!take_line || !take_line(**line)) {
      words.add(**line);
    }
  }
  const ProcessExit exit = TRY(process->wait(task));
  const bool by_itself = exit.code == static_cast<int>(ExitCode::kOk) ||
                         exit.code == static_cast<int>(ExitCode::kViolated);
  if (by_itself) return std::nullopt;
  // A scheduler signals every process of a job, and this process may be the last.
  if (exit.signal == kInterruptSignal || exit.signal == kTerminateSignal)
    (void)session.stop.wait(task, session.runtime.now() + kSignalFollowsWithin);
  if (session.stop.is_set() || task.cancelled()) return fail(Errc::kCancelled);
  return words.failure(exit);
}

SimWorkers::SimWorkers(Session& session, const sim::Model& model, SimWorkersOptions options)
    : session_(session),
      model_(model),
      options_(std::move(options)),
      next_to_run_(options_.shard.done),
      next_to_return_(options_.shard.done) {
  for (uint32_t i = 0; i < options_.jobs; ++i)
    session_.runtime.spawn(scope_, fmt::format("sim/worker-{}", i), [this](Task& task) {
      work(task);
      changed_.notify_all();
    });
  session_.runtime.spawn(scope_, "sim/stop", [this](Task& task) {
    (void)session_.stop.wait(task);
    changed_.notify_all();
  });
}

void SimWorkers::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

bool SimWorkers::has_work() const {
  return next_to_run_ < options_.shard.size() && session_.runtime.now() < options_.until;
}

Result<std::optional<sim::RunSummary>> SimWorkers::next(Task& task, Instant deadline) {
  for (;;) {
    if (auto run = finished_.extract(next_to_return_)) {
      ++next_to_return_;
      changed_.notify_all();
      return std::move(run.mapped());
    }
    if (failed_) return std::unexpected(*failed_);
    if (session_.stop.is_set() || (next_to_return_ == next_to_run_ && !has_work()))
      return std::nullopt;
    TRY(changed_.wait(task, deadline));
  }
}

void SimWorkers::finish(uint64_t position, sim::RunSummary run) {
  finished_.insert_or_assign(position, std::move(run));
  if (position == next_to_return_) changed_.notify_all();
}

void SimWorkers::work(Task& task) {
  const Instant started = session_.runtime.now();
  uint64_t seeds = 1;
  while (has_work() && !task.cancelled() && !failed_ && !session_.stop.is_set()) {
    if (next_to_run_ - next_to_return_ >= options_.jobs * kSeedsAheadOfAJob) {
      if (!changed_.wait(task)) return;
      continue;
    }
    // The last portions get smaller, so that all jobs end at about the same time.
    const uint64_t left = options_.shard.size() - next_to_run_;
    seeds = std::clamp<uint64_t>(left / (options_.jobs * 2ull - 1), 1, seeds);
    uint64_t position = next_to_run_;
    const uint64_t end = next_to_run_ += seeds;
    const Instant began = session_.runtime.now();
    while (position < end) {
      const Result<uint64_t> next = run_some(task, position, end);
      if (!next && next.error().code != Errc::kCancelled) failed_ = next.error();
      if (!next) return;
      position = *next;
    }
    const Instant now = session_.runtime.now();
    const auto took_ms = static_cast<uint64_t>((now - began).ms()) + 1;
    const Duration portion = std::max(
        kWorkOfAProcess, std::min(now - started, options_.until - now) / kPortionsOfACampaign);
    seeds = std::clamp<uint64_t>(seeds * static_cast<uint64_t>(portion.ms()) / took_ms, 1,
                                 std::min(seeds * 4, kSeedsOfAProcessMax));
  }
}

// Runs one process for as long as it lives, and returns the first position that it has not run.
Result<uint64_t> SimWorkers::run_some(Task& task, uint64_t first, uint64_t end) {
  const sim::SeedShard& shard = options_.shard;
  std::vector<std::string> arguments{
      "run", fmt::format("--seeds={}..{}", shard.seed_at(first), shard.seed_at(end - 1) + 1),
      fmt::format("--shard={}/{}", shard.index, shard.count)};
  for (const auto& [flag, value] : options_.choices)
    arguments.push_back(fmt::format("{}={}", flag, value));
  if (!options_.plant.empty()) arguments.push_back("--plant=" + options_.plant);
  arguments.insert(arguments.end(), options_.words.begin(), options_.words.end());
  uint64_t position = first;
  // The last result waits for the process to exit, or the campaign could end as a success first.
  sim::RunSummary last;
  const auto take = [&](sim::RunSummary run) {
    if (++position == end)
      last = std::move(run);
    else
      finish(position - 1, std::move(run));
  };
  const std::optional<SimFailure> failed =
      TRY(run_sim_process(task, session_, model_, arguments, options_.seed_limit, take));
  // A failure after the last seed, such as a leak found at exit, belongs to no single seed.
  if (failed && position == end)
    return fail(Errc::kIo, fmt::format("after seeds {} to {}: {}", shard.seed_at(first),
                                       shard.seed_at(end - 1), failed->violation));
  if (position == end) {
    finish(end - 1, std::move(last));
    return end;
  }
  const uint64_t seed = shard.seed_at(position);
  if (!failed)
    return fail(Errc::kIo, fmt::format("a process ended before it had run seed {}", seed));
  finish(position, sim::RunSummary::failed(*model_.draw(seed, options_.choices), failed->signature,
                                           failed->violation));
  return position + 1;
}

}  // namespace taffrail::cli
