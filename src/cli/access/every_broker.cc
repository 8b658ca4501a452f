#include "cli/access/every_broker.h"

#include <fmt/core.h>

#include "base/text/strings.h"

namespace taffrail::cli {

Result<> await_every_broker(Task& task, Session& session,
                            const std::vector<admin::RegisteredBroker>& brokers,
                            const admin::AwaitedChange& change) {
  const Instant deadline = session.deadline();
  size_t failures = 0;
  for (const admin::UnconfirmedBroker& broker :
       TRY(admin::await_every_broker(task, session.runtime, brokers, change, deadline))) {
    if (broker.is_failure) ++failures;
    TRY(session.out.note(task, printable(broker.text)));
  }
  if (failures == 0) return {};
  session.out.suggest(
      "run `taffrail cluster health`; a broker that is cut off from the others keeps its old users "
      "and rules until it is reconnected or stopped");
  return fail(Errc::kTimedOut, fmt::format("the change is stored, but {} did not confirm it",
                                           count_of(failures, "broker")));
}

}  // namespace taffrail::cli
