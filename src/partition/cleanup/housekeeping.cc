// The fiber that runs a replica's background work in turn: moving the log start, saving snapshots,
// retention, the expiry of producers, and scrubbing.
#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {
namespace {

/// Partitions that open together must not have their rounds together, or clients would wait for
/// thousands of them. Each partition has one of these slots in every interval.
constexpr int64_t kHousekeepingSlots = 1024;

Instant next_housekeeping(Instant now, Duration interval, const PartitionKey& key) {
  // The step is odd, and near the golden section, so that a topic's partitions spread evenly.
  const auto slot = static_cast<int64_t>(
      (key.topic.low + static_cast<uint64_t>(key.partition) * 633) % kHousekeepingSlots);
  const Duration phase = interval / kHousekeepingSlots * slot;
  return now + interval - Duration{(now - Instant{} + interval - phase).ns % interval.ns};
}

}  // namespace

void PartitionState::run_housekeeping(Task& task) {
  Instant next_round = next_housekeeping(runtime.now(), options.housekeeping_interval, key);
  while (!task.cancelled()) {
    if (log_start.is_due()) {
      const Result<> moved = log_start.move(task);
      if (moved) continue;
      if (moved.error().code == Errc::kCancelled) return;
    }
    if (snapshots.is_due()) {
      const Result<> saved = snapshots.save(task);
      if (saved) continue;
      if (saved.error().code == Errc::kCancelled) return;
      // The previous snapshot is still valid; a restart only replays more.
      runtime.log().warn("partition", "{}: could not save the producer snapshot: {}", name(),
                         saved.error().text());
      if (!runtime.sleep_for(task, 1_s)) return;
    }
    Instant wake = std::min(next_round, log_start.retry_at());
    if (owner.is_leader()) {
      if (retention.due_at() <= runtime.now()) {
        retention.check(task);
        continue;  // The check may have waited, and missed a wake-up.
      }
      wake = std::min(wake, retention.due_at());
    }
    const Result<> woken = housekeeping_wake.wait(task, wake);
    if (!woken && woken.error().code == Errc::kCancelled) return;
    if (runtime.now() < next_round) continue;
    next_round = next_housekeeping(runtime.now(), options.housekeeping_interval, key);
    run_housekeeping_round(task);
  }
}

void PartitionState::run_housekeeping_round(Task& task) {
  if (role == Role::kLeader && in_sync != compute_in_sync()) on_progress();
  appender.forget_first_batches(runtime.now() - 10_min);
  idle_producers.sample_progress();
  if (owner.is_leader()) {
    retention.check_soon();
    retention.drop_leading_commands();
    idle_producers.propose_expiry(task);
  }
  scrubber.scrub_due(task);
}

}  // namespace taffrail
