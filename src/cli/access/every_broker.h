// The last step of a command that changes users or rules.
#pragma once

#include "admin/access/every_broker.h"
#include "cli/base/session.h"

namespace taffrail::cli {

/// Waits for up to --timeout, and names on standard error each broker that does not confirm the
/// change. Errors: kTimedOut if there is such a broker, kCancelled.
Result<> await_every_broker(Task& task, Session& session,
                            const std::vector<admin::RegisteredBroker>& brokers,
                            const admin::AwaitedChange& change);

}  // namespace taffrail::cli
