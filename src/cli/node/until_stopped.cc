#include "cli/node/until_stopped.h"

#include <algorithm>
#include <optional>

namespace taffrail::cli {
namespace {

constexpr Duration kToEnd = 1_s;
/// A group that begins takes some seconds, which is not worth a word.
constexpr Duration kBetweenWords = 5_s;

}  // namespace

Result<> until_stopped(Task& task, Session& session, const std::function<Result<>(Task&)>& body,
                       const std::function<std::string()>& waits_for) {
  Runtime& runtime = session.runtime;
  Result<> done = fail(Errc::kCancelled);
  Event over;
  Scope scope;
  runtime.spawn(scope, "cli/until-stopped", [&](Task& t) {
    done = body(t);
    over.set();
  });
  Instant next_word = runtime.now() + kBetweenWords;
  std::string said;
  std::optional<Instant> stop_by;
  while (!over.is_set() && !task.cancelled() && (!stop_by || runtime.now() < *stop_by)) {
    (void)over.wait(task, std::min(runtime.now() + 100_ms, stop_by.value_or(Instant::never())));
    if (session.stop.is_set()) {
      if (!stop_by) stop_by = runtime.now() + kToEnd;
    } else if (runtime.now() >= next_word) {
      next_word = runtime.now() + kBetweenWords;
      std::string word = waits_for();
      if (!word.empty() && word != said) (void)session.out.note(task, word);
      said = std::move(word);
    }
  }
  scope.cancel();
  scope.join(task);
  if (session.stop.is_set() && !done && done.error().code == Errc::kCancelled) return {};
  return done;
}

void stop_at_end_of_input(Task& task, Session& session) {
  uint8_t ignored[256];
  for (;; give_way(task)) {
    const auto read = session.host.read_input(task, ignored);
    if (read && *read > 0) continue;
    if (read || read.error().code != Errc::kCancelled) session.stop.set();
    return;
  }
}

}  // namespace taffrail::cli
