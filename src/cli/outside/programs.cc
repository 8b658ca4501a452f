#include "cli/outside/programs.h"

#include <vector>

namespace taffrail::cli::outside {

void Programs::start(Task& task, uint64_t id, ProcessOptions options) {
  options.with_descendants = true;
  const bool captured = options.output_to_us;
  auto started = session_.host.start(task, options);
  if (!started) {
    const std::string line = "taffrail: " + printable(started.error().message);
    session_.runtime.spawn(scope_, "outside/program", [=, this](Task& own) {
      if (!captured) (void)session_.out.note(own, line);
      access_.with_run(own, [&](LiveRun& run) { run.printed(id, line + "\n"); });
      report_end(own, id, 127);
    });
    return;
  }
  running_[id] = *std::move(started);
  session_.runtime.spawn(scope_, "outside/program", [=, this](Task& own) {
    Process& process = *running_.at(id);
    if (captured) pass_on_output(own, id, process);
    const Result<ProcessExit> exit = process.wait(own);
    if (!exit) return;
    running_.erase(id);
    report_end(own, id, exit->signal != 0 ? 128 + exit->signal : exit->code);
  });
}

void Programs::pass_on_output(Task& task, uint64_t id, Process& process) {
  std::vector<uint8_t> buffer(64_KiB);
  // Another process may hold the pipe open. The buffer takes a full pipe, so one read after the
  // end is enough.
  for (bool ended = false; !ended;) {
    ended = process.poll().has_value();
    const auto size = process.read_output(task, buffer, session_.runtime.now() + 200_ms);
    if (!size && size.error().code == Errc::kTimedOut) continue;
    if (size.value_or(0) == 0) return;
    const std::string_view text = as_text(ByteView(buffer).first(*size));
    if (!access_.with_run(task, [&](LiveRun& run) { run.printed(id, text); })) return;
  }
}

void Programs::report_end(Task& task, uint64_t id, int32_t status) {
  access_.with_run(task, [&](LiveRun& run) {
    last_status_ = status;
    run.exited(id, status);
  });
}

void Programs::send(uint64_t id, Signal signal) {
  if (const auto found = running_.find(id); found != running_.end())
    (void)found->second->send(signal);
}

void Programs::send_to_all(Signal signal) {
  for (const auto& [id, process] : running_) (void)process->send(signal);
}

void Programs::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
  send_to_all(Signal::kKill);
  const Instant deadline = session_.runtime.now() + 10_s;
  for (const auto& [id, process] : running_) (void)process->wait(task, deadline);
  running_.clear();
}

}  // namespace taffrail::cli::outside
