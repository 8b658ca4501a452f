#include "cli/watch.h"

#include <fmt/core.h>

#include "cli/commands.h"

namespace taffrail::cli {

Result<ExitCode> watch_health(Task& task, Session& session, const WatchHealth& options) {
  if (!options.watch && !options.until_healthy) return cluster_health(task, session);
  std::string told;
  for (;;) {
    std::string found;
    Out out = session.out.collecting(found);
    Session looking{session.runtime, session.host, session.stop, out, session.global};
    const Result<ExitCode> code = cluster_health(task, looking);
    if (!code && code.error().code == Errc::kCancelled) return code;
    // An unreachable cluster is also a state to report.
    if (!code) found += error_text(code.error());
    if (found != told) {
      const std::string now = session.host.format_time(session.runtime.wall_now(), Zone::kLocal);
      TRY(session.out.say(task, fmt::format("{}", now.substr(0, 19))));
      TRY(session.out.raw(task, found));
      told = found;
    }
    if (options.until_healthy && code && *code == ExitCode::kOk) return code;
    TRY(session.runtime.sleep_for(task, 1_s));
  }
}

}  // namespace taffrail::cli
