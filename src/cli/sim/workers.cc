#include "cli/sim/workers.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/sim/commands.h"

namespace taffrail::cli {
namespace {

constexpr uint64_t kSeedsOfAProcess = 16;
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
    const std::function<void(sim::RunSummary)>& told) {
  ProcessOptions options;
  options.arguments = words_before_command(model);
  options.arguments.insert(options.arguments.begin(), session.host.executable());
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.arguments.push_back("--each");
  options.output_to_us = options.ends_with_us = true;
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
    } else {
      words.add(**line);
    }
  }
  const ProcessExit exit = TRY(process->wait(task));
  const bool by_itself = exit.code == static_cast<int>(ExitCode::kOk) ||
                         exit.code == static_cast<int>(ExitCode::kViolated);
  if (by_itself) return std::nullopt;
  return words.failure(exit);
}

SimWorkers::SimWorkers(Session& session, const sim::Model& model, SimWorkersOptions options)
    : session_(session),
      model_(model),
      options_(std::move(options)),
      next_to_run_(options_.first),
      next_to_tell_(options_.first) {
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

Result<std::optional<sim::RunSummary>> SimWorkers::next(Task& task, Instant deadline) {
  for (;;) {
    if (next_to_tell_ == options_.end) return std::nullopt;
    if (auto run = told_.extract(next_to_tell_)) {
      ++next_to_tell_;
      return std::move(run.mapped());
    }
    if (failed_) return std::unexpected(*failed_);
    if (session_.stop.is_set()) return std::nullopt;
    TRY(changed_.wait(task, deadline));
  }
}

void SimWorkers::tell(sim::RunSummary run) {
  const uint64_t seed = run.seed;
  told_.insert_or_assign(seed, std::move(run));
  changed_.notify_all();
}

// A few seeds at a time: in the end all processes have something to do.
void SimWorkers::work(Task& task) {
  while (next_to_run_ < options_.end && !task.cancelled() && !failed_) {
    const uint64_t left = options_.end - next_to_run_;
    uint64_t seed = next_to_run_;
    const uint64_t end =
        seed + std::clamp<uint64_t>(left / (options_.jobs * 2ull), 1, kSeedsOfAProcess);
    next_to_run_ = end;
    while (seed < end) {
      const Result<uint64_t> next = run_some(task, seed, end);
      if (!next && next.error().code != Errc::kCancelled) failed_ = next.error();
      if (!next) return;
      seed = *next;
    }
  }
}

// One process, for as long as it lives. The first seed that it has not run.
Result<uint64_t> SimWorkers::run_some(Task& task, uint64_t first, uint64_t end) {
  std::vector<std::string> arguments{"run", "--seeds", fmt::format("{}..{}", first, end)};
  arguments.insert(arguments.end(), options_.arguments.begin(), options_.arguments.end());
  uint64_t seed = first;
  const std::optional<SimFailure> failed = TRY(run_sim_process(
      task, session_, model_, arguments, options_.seed_limit, [&](sim::RunSummary run) {
        seed = run.seed + 1;
        tell(std::move(run));
      }));
  // A failure after the last seed, such as a leak found at exit, belongs to no single seed.
  if (failed && seed == end)
    return fail(Errc::kIo,
                fmt::format("after seeds {} to {}: {}", first, end - 1, failed->violation));
  if (seed == end) return end;
  if (!failed)
    return fail(Errc::kIo, fmt::format("a process ended before it had run seed {}", seed));
  tell(sim::RunSummary::failed(*model_.draw(seed, options_.choices), failed->signature,
                               failed->violation));
  return seed + 1;
}

}  // namespace taffrail::cli
