// A command that is ready to run, and what it works with while it runs.
#pragma once

#include <functional>
#include <string>

#include "cli/base/exit_code.h"
#include "cli/base/out.h"
#include "runtime/host.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail::cli {

/// Flags that every command knows.
struct GlobalOptions {
  std::string bootstrap = "127.0.0.1:9092";
  /// Nobody chose `bootstrap`, so the bootstrap.servers of `command_config` replace it.
  bool bootstrap_is_default = false;
  std::string command_config = {};  ///< A client.properties; empty: none.
  Format format = Format::kTable;
  int64_t timeout_s = 10;
};

/// What a running command works with.
struct Session {
  Runtime& runtime;
  Host& host;
  Event& stop;  ///< Set by the first Ctrl-C.
  Out& out;
  const GlobalOptions& global;
  /// If set, it replaces the note that no broker is reachable and that the client keeps trying.
  std::function<void(Task&, const Error&)> on_unreachable = nullptr;

  Duration timeout() const { return Duration::from_ms(global.timeout_s * 1000); }
  /// The deadline of a step that begins now.
  Instant deadline() const { return runtime.now() + timeout(); }
};

using CommandBody = std::function<Result<ExitCode>(Task&, Session&)>;

struct Command {
  /// Runs on the only shard of a process without a data directory.
  CommandBody body;
  bool winds_down = false;  ///< Ctrl-C sets Session::stop; otherwise it cancels the command.
  /// The command does not yield to its event loop, so signals end the process at once.
  bool computes = false;
};

}  // namespace taffrail::cli
