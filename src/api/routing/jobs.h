// Fibers that run on a shard on behalf of a request that came in on another one, which can nudge
// and cancel them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/routing/nudge.h"
#include "runtime/runtime.h"

namespace taffrail {

/// The sender's shard, and a number that it gives.
using JobId = std::pair<ShardId, uint64_t>;

/// Makes the note that a request, or a piece of one, is sent to shard `to`.
void note_crossing(Runtime& runtime, std::string_view api, ShardId to, const JobId& id);

class Jobs {
 public:
  explicit Jobs(Runtime& runtime) : runtime_(runtime) {}

  /// A fresh id for a job that this shard sends to another.
  JobId next_id() { return {runtime_.shard(), next_id_++}; }
  /// Registers a job under a new id, before its fiber starts. Returns false after stop().
  bool admit(const JobId& id);
  /// The nudge of a registered job. It is valid until the job is done.
  Nudge& nudge_of(const JobId& id) { return jobs_.at(id)->nudge; }
  /// The job's fiber; the job is done when `body` returns.
  void run(const JobId& id, std::string name, std::function<void(Task&)> body);
  /// The job is done without a fiber.
  void done(const JobId& id) { jobs_.erase(id); }

  /// Both do nothing for a job that is done.
  void nudge(const JobId& id);
  void cancel(const JobId& id);

  void stop(Task& task);
  /// Jobs that are not done yet.
  size_t count();

 private:
  struct Job {
    Nudge nudge;
    Scope scope;
  };
  void sweep();

  Runtime& runtime_;
  uint64_t next_id_ = 0;
  bool stopped_ = false;
  std::map<JobId, std::unique_ptr<Job>> jobs_;
  std::vector<JobId> ended_;  // A fiber cannot take away the scope that it runs in.
};

}  // namespace taffrail
