// Redrives of a group's dead letters, and I-Q9: each letter is sent back exactly once.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "admin/dead_letters.h"
#include "base/violation.h"
#include "sim/kafka/queues/queue_history.h"
#include "sim/world/tape.h"

namespace taffrail::sim {

/// Redrives some of the letters of kSteadyGroup on connections of its own, and may be stopped or
/// killed at any step. Adds what happened to `reached`.
void redrive_roughly(Task& task, client::Cluster& like, Stream& draws,
                     std::map<std::string, uint64_t>& reached);
/// Redrives all of them, and passes over those that are refused. Errors: as admin::redrive().
Result<> redrive_calmly(Task& task, client::Cluster& view);
/// The topic that keeps the progress of those redrives.
std::string redrive_progress_topic();

/// The value of each job is unique, so a record that repeats a value is a copy.
std::optional<Violation> check_redrives(const QueueHistory& history);

}  // namespace taffrail::sim
