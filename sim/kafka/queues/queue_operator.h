// An operator who cancels or purges jobs, and moves leaders. The history takes a cancellation or a
// purge for an acceptance.
#pragma once

#include "sim/kafka/queues/queue_worker.h"

namespace taffrail::sim {

void cancel_job(Task& task, client::Cluster& view, QueueCrew& crew, QueuePlace at);

/// Purges the jobs below `end`. With an end that the log has passed, it is like a late purge.
void purge_jobs(Task& task, client::KafkaConnection& coordinator, QueueCrew& crew, QueuePlace end,
                Instant deadline);

/// Cancels the jobs that are due after the run, in each partition whose queue has read all records.
/// A queue that they stop is therefore never drained (I-Q1).
void cancel_distant_jobs(Task& task, client::Cluster& view, QueueCrew& crew);

/// Asks the partition's leader once to wind its queues down, and to hand over if it has. No job may
/// be running then (I-Q3). The group must never have had order per key, whose locks outlast a
/// leader.
void move_leader_gently(QueueCrew& crew, const PartitionKey& key);

}  // namespace taffrail::sim
