// A command that moves a leadership says when the leader waits for the running jobs of a queue
// (partition/lock_drain.h), and outlasts that wait.
#pragma once

#include <functional>

#include "admin/placement.h"
#include "cli/command.h"

namespace taffrail::cli {

/// Calls `attempt` with a deadline of --timeout until it returns true, or until one has passed in
/// which no partition that `concerns` the command waited for jobs. The brokers bound that wait.
/// It knows only of the queues that this client may describe.
void outlast_running_jobs(Task& task, Session& session, const client::Cluster& cluster,
                          const std::function<bool(const admin::Placed&)>& concerns,
                          const std::function<bool(Instant deadline)>& attempt);

}  // namespace taffrail::cli
