// When a partition forgets an idle producer. The leader proposes it, by one of three measures of
// the age of the producer's last entry (docs/internals/deletion.md):
//
//   - Every replica records on its monotonic clock how far it has applied. That outlasts a change
//   of
//     leader, and needs no clearance.
//   - The entry that opens a term dates all entries before it. That outlasts a restart.
//   - Retention or compaction may have taken those entries. Then the timestamp of the last batch
//     or marker counts, but only after this replica has seen the producer idle for a while.
#pragma once

#include <utility>
#include <vector>

#include "base/units.h"
#include "partition/producers/producers.h"
#include "runtime/scheduler.h"

namespace taffrail {

struct PartitionState;

class IdleProducers {
 public:
  explicit IdleProducers(PartitionState& partition) : p_(partition) {}

  /// Call when the replica starts.
  void start(Instant now) { started_at_ = now; }
  /// Records how far the producer table reaches now. Every replica calls it in housekeeping.
  void sample_progress();
  /// On the leader, proposes to forget the producers that are idle.
  void propose_expiry(Task& task);
  /// Whether a delay of `time` before the next proposal would be within the expiry's precision.
  bool can_wait(Duration time) const;

 private:
  bool is_idle_by_date(const ProducerState& producer, WallTime time) const;
  void note_proposal(const std::vector<std::pair<ProducerId, EntryId>>& expired,
                     std::optional<WallTime> cleared) const;

  PartitionState& p_;
  Instant started_at_;
  /// How far the table reached at each time, oldest first.
  std::vector<std::pair<LogIndex, Instant>> samples_;
  LogIndex idle_through_;  ///< Entries up to here were applied a whole expiration ago.
};

}  // namespace taffrail
