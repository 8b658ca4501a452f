// What the command and the console check before they redrive a queue. Each adds its own advice.
#pragma once

#include <string>
#include <vector>

#include "admin/dead_letters.h"
#include "admin/queues.h"

namespace taffrail::admin {

/// Errors: that of the configs; kInvalid if the queue keeps no dead letters; kNotFound if their
/// topic does not exist.
Result<DeadLetters> dead_letters_of(const QueueReport& queue, Duration timeout);
/// The topics in which the queue is not being deleted. Errors: kInvalid if it is in all of them.
Result<std::vector<std::string>> lasting_topics(const QueueReport& queue);
/// Errors: kInvalid if the queue would deliver the copies of an interrupted redrive.
Result<> check_reads_committed(const QueueReport& queue);
/// Errors: kInvalid if the topic is compacted; as Admin::describe_topic().
Result<> check_not_compacted(Task& task, client::Cluster& cluster, const std::string& topic,
                             Instant deadline);
/// Sentences on who gets the copies, if those are not exactly the queue's workers.
std::vector<std::string> notes_on_copies(Task& task, client::Cluster& cluster,
                                         const QueueReport& queue, Instant deadline);

}  // namespace taffrail::admin
