#include "cli/outside/worker.h"

#include <fmt/core.h>

#include <array>

namespace taffrail::cli::outside {
namespace {

using sim::outside::kJournalBytesMax;

constexpr Duration kTick = 100_ms;
/// A worker is killed after so many ticks without progress, or after it was told to stop. Ticks are
/// counted, because the clock also runs while the whole job is suspended.
constexpr uint32_t kSilentTicksMax = 1200;
constexpr size_t kLastLinesMax = 20;
constexpr size_t kLineBytesMax = 1_KiB;
constexpr int kKillSignal = 9;

std::string encode_result(const Result<PumpedRun>& run) {
  ByteWriter writer;
  writer.u8(run ? 1 : 0);
  writer.i32(run ? run->command_status : static_cast<int32_t>(run.error().code));
  writer.sized(run ? encode(run->outcome) : run.error().message);
  return writer.take();
}

Result<PumpedRun> decode_result(std::string_view bytes) {
  ByteReader reader(as_bytes(bytes));
  const bool has_value = reader.u8() == 1;
  const int32_t number = reader.i32();
  const std::string rest = reader.sized_text();
  if (!reader.done()) return fail(Errc::kIo, "the result of a run is damaged");
  if (!has_value) return fail(static_cast<Errc>(number), rest);
  Outcome outcome = TRY(sim::outside::decode_outcome(rest));
  return PumpedRun{std::move(outcome), number};
}

/// What the worker of a test prints.
struct WorkerOutput {
  std::string progress;
  std::vector<std::string> other_lines;
  std::string line;

  /// Errors: kClosed at the end, and those of Process::read_output().
  Result<> read_from(Task& task, Process& process, Instant deadline) {
    std::array<uint8_t, 4_KiB> buffer;
    const size_t size = TRY(process.read_output(task, buffer, deadline));
    if (size == 0) return fail(Errc::kClosed);
    for (const char c : as_text(ByteView(buffer).first(size))) {
      if (c != '\n') {
        if (line.size() < kLineBytesMax) line += c;
        continue;
      }
      if (line.starts_with(kProgressMark))
        progress = line.substr(kProgressMark.size());
      else if (other_lines.size() < kLastLinesMax)
        other_lines.push_back(printable(line));
      line.clear();
    }
    return {};
  }
};

Outcome outcome_of_death(const ProcessExit& exit, bool hung, std::vector<std::string> lines) {
  Outcome outcome;
  outcome.output = std::move(lines);
  if (!hung && exit.signal == kKillSignal) {
    outcome.status = Status::kNoVerdict;
    outcome.summary = "the simulator was killed, perhaps for lack of memory";
    return outcome;
  }
  outcome.status = Status::kBrokerBug;
  outcome.summary = hung ? "the simulator stopped responding"
                    : exit.signal != 0
                        ? fmt::format("the simulator crashed with signal {}", exit.signal)
                        : fmt::format("the simulator exited with {}", exit.code);
  outcome.conclusion = {
      "This is a bug in Taffrail, not in the application. Please report it with the journal."};
  return outcome;
}

Result<FinishedRun> supervise(Task& task, Session& session, const RunSpec& spec,
                              const WorkerOptions& options, const std::string& directory) {
  Host& host = session.host;
  TRY(host.write_file_atomically(task, directory + "/spec", encode(spec)));
  ProcessOptions start{.arguments = host.arguments(),
                       .environment = {{kWorkerVariable, directory}},
                       .input_ends_with_us = true,
                       .output_to_us = spec.is_test,
                       .is_this_program = true};
  start.arguments.insert(start.arguments.begin(), "taffrail");
  const std::unique_ptr<Process> process = TRY(host.start(task, start));
  FinishedRun run;
  WorkerOutput output;
  uint32_t silent_ticks = 0;
  while (!process->poll()) {
    const Instant next = session.runtime.now() + kTick;
    if (spec.is_test && output.read_from(task, *process, next))
      silent_ticks = 0;
    else
      (void)process->wait(task, next);
    if (!run.stopped && !options.goes_on(task, output.progress)) {
      run.stopped = true;
      (void)process->write_input(task, "\n");
    }
    if ((spec.is_test || run.stopped) && ++silent_ticks > kSilentTicksMax)
      (void)process->send(Signal::kKill);
  }
  const ProcessExit exit = *process->poll();
  const auto result = host.read_whole_file(task, directory + "/result", kJournalBytesMax);
  if (result) {
    static_cast<PumpedRun&>(run) = TRY(decode_result(*result));
    return run;
  }
  while (spec.is_test && output.read_from(task, *process, session.runtime.now())) continue;
  if (exit.code == static_cast<int>(ExitCode::kHarness))
    return fail(Errc::kIo, fmt::format("the result of the run cannot be written to {}; set TMPDIR "
                                       "to a directory with free space",
                                       directory));
  run.crashed = true;
  run.outcome =
      outcome_of_death(exit, silent_ticks > kSilentTicksMax, std::move(output.other_lines));
  return run;
}

}  // namespace

Result<FinishedRun> run_in_worker(Task& task, Session& session, const RunSpec& spec,
                                  const WorkerOptions& options) {
  const Instant began = session.runtime.now();
  std::string directory = TRY(session.host.make_temporary_directory(task, "taffrail-run-"));
  if (!directory.starts_with('/')) directory = session.host.current_directory() + "/" + directory;
  Result<FinishedRun> run = supervise(task, session, spec, options, directory);
  if (run) run->took = session.runtime.now() - began;
  if (run && options.keeps_journal(run->outcome.status)) {
    const Result<std::string> kept = options.store.keep(task, journal_in(directory));
    if (kept)
      run->journal = *kept;
    else
      run->outcome.remarks.push_back(
          printable("The journal could not be kept: " + kept.error().message));
  }
  (void)session.host.remove_tree(task, directory);
  return run;
}

bool is_worker(const Host& host) { return !host.environment(kWorkerVariable).value_or("").empty(); }

Result<ExitCode> work(Task& task, Session& session, const RunArguments& arguments) {
  Host& host = session.host;
  const std::string directory = *host.environment(kWorkerVariable);
  // A valid specification proves that the directory is a run's, and may be removed.
  const std::string bytes = TRY(host.read_whole_file(task, directory + "/spec", kJournalBytesMax));
  RunSpec spec = TRY(sim::outside::decode_spec(bytes));
  const bool is_test = spec.is_test;
  bool parent_died = false;
  Scope scope;
  session.runtime.spawn(scope, "outside/parent", [&](Task& own) {
    uint8_t byte = 0;
    while (host.read_input(own, {&byte, 1}).value_or(0) > 0) session.stop.set();
    parent_died = !own.cancelled();
    session.stop.set();
  });
  Result<PumpedRun> run =
      pump_run(task, session, arguments, std::move(spec), directory, parent_died);
  if (is_test && session.stop.is_set()) run = fail(Errc::kCancelled);
  const Result<> written =
      host.write_file_atomically(task, directory + "/result", encode_result(run));
  scope.cancel();
  scope.join(task);
  if (parent_died) (void)host.remove_tree(task, directory);
  return written ? ExitCode::kOk : ExitCode::kHarness;
}

}  // namespace taffrail::cli::outside
