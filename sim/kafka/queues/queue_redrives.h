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

// Each of the next three calls is a new client with the options of `like`, because an earlier one
// may rely on a broker that is cut off for good.

/// Redrives some of the letters of kSteadyGroup, and may be stopped or killed at any step. Adds
/// what happened to `reached`.
void redrive_roughly(Task& task, client::Cluster& like, Stream& draws,
                     std::map<std::string, uint64_t>& reached);
/// Redrives all of them, and passes over those that are refused. Errors: as admin::redrive().
Result<> redrive_calmly(Task& task, client::Cluster& like);
/// Takes their transactional id over, which aborts what a killed redrive has left open. Errors: as
/// TransactionalProducer::init().
Result<> end_redrives(Task& task, client::Cluster& like);
/// The topic that keeps the progress of those redrives.
std::string redrive_progress_topic();

/// The value of each job is unique, so a record that repeats a value is a copy.
std::optional<Violation> check_redrives(const QueueHistory& history);

}  // namespace taffrail::sim
