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
#include "sim/explore/campaign.h"

namespace taffrail::cli {

/// The result of a run whose process died.
struct SimFailure {
  std::string signature;
  std::string violation;
};

/// Runs the model's command `ARGUMENTS --each` until it has ended, however. `told` is given each of
/// its runs as it comes; nothing is returned if it told of the last one, too. A run that takes
/// longer than `seed_limit` by the wall clock is ended. Errors: kCancelled, also once Session::stop
/// is set; why the process could not be started.
Result<std::optional<SimFailure>> run_sim_process(Task& task, Session& session,
                                                  const sim::Model& model,
                                                  const std::vector<std::string>& arguments,
                                                  Duration seed_limit,
                                                  const std::function<void(sim::RunSummary)>& told);

struct SimWorkersOptions {
  uint64_t first = 0;  ///< Seeds.
  uint64_t end = 0;
  uint32_t jobs = 1;      ///< Processes at a time.
  Duration seed_limit{};  ///< Wall-clock time that one seed may take.
  /// The arguments of `run` in each process; --seeds and --each are added.
  std::vector<std::string> arguments;
  sim::Choices choices;  ///< The model's flags among them.
};

class SimWorkers {
 public:
  /// Starts at once. `session` and `model` outlive this.
  SimWorkers(Session& session, const sim::Model& model, SimWorkersOptions options);
  SimWorkers(const SimWorkers&) = delete;
  SimWorkers& operator=(const SimWorkers&) = delete;

  /// What came of the next seed, in the order of seeds whatever the number of processes; nothing
  /// behind the last one, or once Session::stop is set and all that is known was given. Errors:
  /// kTimedOut at `deadline`, kCancelled, and why processes cannot be started.
  Result<std::optional<sim::RunSummary>> next(Task& task, Instant deadline);
  /// Ends the processes. Called before this goes.
  void stop(Task& task);

 private:
  void work(Task& task);
  Result<uint64_t> run_some(Task& task, uint64_t first, uint64_t end);
  void tell(sim::RunSummary run);

  Session& session_;
  const sim::Model& model_;
  const SimWorkersOptions options_;
  uint64_t next_to_run_;
  uint64_t next_to_tell_;
  std::map<uint64_t, sim::RunSummary> told_;  ///< Results waiting for an earlier seed.
  std::optional<Error> failed_;
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace taffrail::cli
