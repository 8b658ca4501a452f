// The files that must not outlive `taffrail up`: its ready file and its ephemeral directory.
//
// A killed process cannot delete them, so `up` starts this program once more, as the *cleaner*. The
// cleaner deletes them when its standard input ends. A normal exit kills the cleaner instead.
#pragma once

#include <memory>
#include <string>

#include "cli/base/session.h"

namespace taffrail::cli {

class UpFiles {
 public:
  /// Either path may be empty. `session` outlives this object.
  UpFiles(Session& session, std::string ready_file, std::string directory)
      : session_(session), ready_file_(std::move(ready_file)), directory_(std::move(directory)) {}

  /// Whether this process was started as a cleaner.
  static bool is_cleaner(const Host& host);
  static Result<ExitCode> run_cleaner(Task& task, Session& session);

  /// Errors: as Host::start.
  Result<> start_cleaner(Task& task);
  /// Removes the ready file of an earlier run. Errors: as posix::resolve_output_path.
  Result<> prepare_ready_file(Task& task);
  /// Call it at most once. Errors: as Host::write_file_atomically.
  Result<> write_ready_file(Task& task, std::string text);
  /// Leaves a file that another program has rewritten. A failure is only noted.
  void remove_ready_file(Task& task);
  /// Deletes the directory once the nodes have ended, and ends the cleaner. A failure is only
  /// noted.
  void finish(Task& task);

 private:
  Session& session_;
  const std::string ready_file_;
  const std::string directory_;
  std::string ready_text_;
  std::unique_ptr<Process> cleaner_;
};

}  // namespace taffrail::cli
