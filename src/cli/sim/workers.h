// The processes that run the seeds of a campaign: several at a time, each ended when a seed takes
// too long or the campaign is over, whatever the seed does meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/base/session.h"
#include "sim/explore/run_summary.h"
#include "sim/explore/shard.h"

namespace taffrail::cli {

/// The result of a run whose process died.
struct SimFailure {
  std::string signature;
  std::string violation;
};

/// Runs the model's command `ARGUMENTS --each` in a process, and passes each run that it reports to
/// `told`. Returns why the process died, or nothing if it ended normally. The process is killed if
/// one run takes longer than `seed_limit` of real time. `take_line` is offered every other line of
/// the process, and returns false for those that belong to its last words. Errors: kCancelled, also
/// once Session::stop is set; why the process could not be started.
Result<std::optional<SimFailure>> run_sim_process(
    Task& task, Session& session, const sim::Model& model,
    const std::vector<std::string>& arguments, Duration seed_limit,
    const std::function<void(sim::RunSummary)>& told,
    const std::function<bool(std::string_view)>& take_line = nullptr);

struct SimWorkersOptions {
  sim::SeedShard shard;   ///< Its seeds that are not done yet are run.
  uint32_t jobs = 1;      ///< Processes at a time.
  Duration seed_limit{};  ///< Wall-clock time that one seed may take.
  /// No process starts after this. A process gets about a second of work, and finishes it.
  Instant until = Instant::never();
  sim::Choices choices;
  std::string plant;
  std::vector<std::string> words = {};  ///< Further arguments of each process.
};

class SimWorkers {
 public:
  /// Starts at once. `session` and `model` outlive this.
  SimWorkers(Session& session, const sim::Model& model, SimWorkersOptions options);
  SimWorkers(const SimWorkers&) = delete;
  SimWorkers& operator=(const SimWorkers&) = delete;

  /// The result of the next seed, in the order of the seeds whatever the number of processes.
  /// Returns nothing after the last seed that runs, or once Session::stop is set. Errors: kTimedOut
  /// at `deadline`, kCancelled, and why a process cannot be started.
  Result<std::optional<sim::RunSummary>> next(Task& task, Instant deadline);
  /// Ends the processes. It has to be called before the destructor.
  void stop(Task& task);

 private:
  void work(Task& task);
  Result<uint64_t> run_some(Task& task, uint64_t first, uint64_t end);
  void finish(uint64_t position, sim::RunSummary run);
  bool has_work() const;

  Session& session_;
  const sim::Model& model_;
  const SimWorkersOptions options_;
  // These are positions in the shard, not seeds.
  uint64_t next_to_run_;
  uint64_t next_to_return_;
  std::map<uint64_t, sim::RunSummary> finished_;  ///< Results that wait for an earlier seed.
  std::optional<Error> failed_;
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace taffrail::cli
