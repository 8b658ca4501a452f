// The processes of a run: the application, and the commands of --setup, --feed and --check.
#pragma once

#include <map>
#include <memory>

#include "cli/base/session.h"
#include "cli/outside/run_access.h"

namespace taffrail::cli::outside {

class Programs {
 public:
  Programs(Session& session, RunAccess& access) : session_(session), access_(access) {}

  /// The run is told of the process's end, and with `output_to_us` of what it prints. A program
  /// that cannot be started ends with 127, as in a shell. No descendant outlives the process.
  void start(Task& task, uint64_t id, ProcessOptions options);
  /// Does nothing if the process has ended.
  void send(uint64_t id, Signal signal);
  void send_to_all(Signal signal);
  bool any_runs() const { return !running_.empty(); }
  /// The status of the last process whose end the run was told of, as a shell has it.
  int32_t last_status() const { return last_status_; }
  /// Kills all processes, and waits for their end. It has to be called before the destructor.
  void stop(Task& task);

 private:
  void pass_on_output(Task& task, uint64_t id, Process& process);
  void report_end(Task& task, uint64_t id, int32_t status);

  Session& session_;
  RunAccess& access_;
  std::map<uint64_t, std::unique_ptr<Process>> running_;
  int32_t last_status_ = 0;
  Scope scope_;
};

}  // namespace taffrail::cli::outside
