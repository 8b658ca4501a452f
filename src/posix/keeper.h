// Controls a child together with all its descendants (ProcessOptions::with_descendants).
//
// A process group is not enough, because a descendant may leave it, and nothing kills a group when
// its owner dies. So a forked copy of this process, the keeper, stands between us and the child. It
// is a subreaper (prctl(2)), so every descendant stays below it, and it exits when it has no child
// left. It kills them all when the child ends, or when our end of its socket closes.
//
// Processes of other users, and those that another service starts for the child, are out of reach.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "posix/fd.h"

namespace taffrail::posix {

class Keeper {
 public:
  /// Starts the child, and returns 0 or an errno. It runs after fork(), so it must neither allocate
  /// nor take a lock.
  using Spawn = std::function<int(pid_t& child)>;

  /// Blocks until the child runs. `program` stands in messages. Errors: kNotFound, kIo.
  static Result<std::unique_ptr<Keeper>> start(const std::string& program, const Spawn& spawn);

  /// The keeper's own id. The caller reaps this process.
  pid_t pid() const { return pid_; }
  pid_t child() const { return child_; }

  /// Sends `signal` to every process below the keeper, which must not have been reaped. After
  /// SIGTERM or SIGINT, the end of the child no longer kills the others, because a shell dies at
  /// once while its application still flushes. Returns 0 or an errno. Cost: a scan of /proc, or
  /// several for SIGKILL and SIGSTOP.
  int send(int signal);
  /// Kills them all, and blocks until they are gone. Returns false if that takes over 5 seconds.
  bool kill_and_wait();
  /// Call this once, after the keeper has ended. Returns the child's status as waitpid() gives it.
  /// If the keeper was killed, there is none, and this call kills the child's process group.
  std::optional<int> finish();

 private:
  Fd socket_;
  pid_t pid_ = -1;
  pid_t listed_pid_ = -1;  ///< The keeper's name in /proc.
  pid_t child_ = -1;
  bool winds_down_ = false;
};

}  // namespace taffrail::posix
