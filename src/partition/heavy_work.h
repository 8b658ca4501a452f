// A shard's background work on users' batches: checks, lookups by time, queues and dead letters.
//
// Such work takes memory, so at most one short and one long job run at a time, and users take turns
// for each of the two places. Nothing tells beforehand how far a batch expands. So every job begins
// as a short one, and moves when it has proved to be long. A short job thus never waits for a long
// one to end. A long job is Background work.
#pragma once

#include <functional>
#include <string_view>

#include "record/compression.h"
#include "runtime/fair_turns.h"
#include "runtime/runtime.h"

namespace taffrail {

class HeavyWork {
 public:
  using Job = std::function<void(const CodecLimits&)>;

  explicit HeavyWork(Runtime& runtime) : runtime_(runtime) {}

  /// Calls `job` with `limits` and with pauses, in which other fibers run. A long job whose place
  /// is taken is cancelled at a pause, so that it frees its memory, and is called again in its
  /// turn. Errors: kCancelled, after which `job` may not have been called.
  Result<> run(Task& task, std::string_view user, CodecLimits limits, const Job& job);
  /// The place of the long job, for other work that takes much memory.
  Result<FairTurns::Held> take_long_turn(Task& task, std::string_view user);

 private:
  Runtime& runtime_;
  FairTurns short_{1, 1};
  FairTurns long_{1, 1};
};

/// `limits`, with pauses in which other fibers run.
CodecLimits while_others_run(Task& task, CodecLimits limits);

}  // namespace taffrail
