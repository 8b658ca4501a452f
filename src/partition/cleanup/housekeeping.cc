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

/// An idle replica has a round only after this many intervals. By default that is Kafka's interval.
constexpr int64_t kIntervalsWhileIdle = 10;

// Whether a round would find nothing to do until the next entry, apart from the scrub. Retention
// has its own timer, and the leader's check of its quorum notices a follower that falls silent. The
// rare rounds remain for a step of the wall clock, and for a proposal that has failed.
bool is_at_rest(const PartitionState& s) {
  const Duration rest = s.options.housekeeping_interval * kIntervalsWhileIdle;
  if (s.applier.last().index < s.log.last_index() || s.log_start.is_pending() ||
      !s.queues.table().empty() || s.tiering.applied() ||
      s.mirroring.role() != MirrorRole::kWritable || !s.idle_producers.can_wait(rest))
    return false;
  return s.role != Role::kLeader ||
         std::ranges::all_of(s.group->members(), [&](const RaftGroup::MemberView& member) {
           return member.replica == s.driver.self() || member.match >= s.log.last_index() ||
                  std::ranges::count(s.in_sync, member.replica.node) == 0;
         });
}

}  // namespace

void PartitionState::run_housekeeping(Task& task) {
  const Duration interval = options.housekeeping_interval;
  Instant next_round = next_housekeeping(runtime.now(), interval, key);
  LogIndex seen{-1};  // The log's last entry at the last round.
  while (!task.cancelled()) {
    if (is_resting && log.last_index() != seen) {
      is_resting = false;
      next_round = std::min(next_round, next_housekeeping(runtime.now(), interval, key));
    }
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
    next_round = next_housekeeping(runtime.now(), interval, key);
    const LogIndex before = std::exchange(seen, log.last_index());
    run_housekeeping_round(task);
    is_resting = before == log.last_index() && is_at_rest(*this);
    if (!is_resting || scrubber.due_at() <= next_round) continue;
    next_round = next_housekeeping(runtime.now(), interval * kIntervalsWhileIdle, key);
    if (scrubber.due_at() < next_round)
      next_round = next_housekeeping(scrubber.due_at(), interval, key);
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
