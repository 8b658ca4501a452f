// When a partition forgets an idle producer. The leader proposes it, by one of three measures of
// the age of the producer's last entry (docs/deletion.md):
//
//   - Every replica notes on its monotonic clock how far it has applied. That outlasts a change of
//     leader, and needs no clearance.
//   - The entry that opens a term dates all entries before it. That outlasts a restart.
//   - Retention or compaction may have taken those entries. Then the timestamp of the last batch
//     or marker counts, but only after this replica has seen the producer idle for a while.
#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {
namespace {
/// A producer is forgotten at most this share of its time too late.
constexpr int64_t kNotesPerExpiration = 64;
/// A client's timestamp counts after this share of the time.
constexpr int64_t kQuietPerExpiration = 8;
/// So many are looked at in one turn, and named in one entry.
constexpr size_t kProducersPerTurn = 4096;
}  // namespace

void Partition::State::note_applied_time() {
  const Instant now = runtime.now();
  auto& notes = expiry.applied_at;
  while (!notes.empty() && now - notes.front().second > options.producer_expiration) {
    expiry.idle_through = notes.front().first;
    notes.erase(notes.begin());
  }
  const LogIndex noted = notes.empty() ? expiry.idle_through : notes.back().first;
  if (producers.size() == 0 || table_reaches.index <= noted) return;
  // The entries of a note that is dropped count as of the next one, which is later.
  const int64_t spacing_ms = options.producer_expiration.ms() / kNotesPerExpiration;
  if (notes.size() >= 2 && (now - notes[notes.size() - 2].second).ms() < spacing_ms)
    notes.pop_back();
  notes.emplace_back(table_reaches.index, now);
}

bool Partition::State::is_idle_by_date(const ProducerState& producer, WallTime time) const {
  const LogIndex last = producer.last_entry.index;
  const int64_t expiration_ms = options.producer_expiration.ms();
  const int64_t horizon_ms = time.ms - expiration_ms;
  if (arrivals && arrivals->of(last, INT64_MAX) < horizon_ms) return true;
  const ProducerBatch* newest = producer.newest();
  return last < log.first_index() && last <= replays_to && newest != nullptr &&
         newest->entry.index == last && newest->timestamp >= 0 && newest->timestamp < horizon_ms &&
         (runtime.now() - expiry.began).ms() > expiration_ms / kQuietPerExpiration;
}

void Partition::State::propose_expiry(Task& task) {
  if (producers.size() > 0 && !arrivals) read_arrivals(task);
  std::optional<WallTime> cleared;
  for (ProducerId next(INT64_MIN); owner.is_leader() && !task.cancelled();) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kExpireProducers;
    const WallTime time = cleared.value_or(runtime.wall_now());
    bool by_date = false;
    auto it = producers.applied().lower_bound(next);
    for (size_t i = 0; i < kProducersPerTurn && it != producers.applied().end(); ++i, ++it) {
      const auto& [id, producer] = *it;
      if (producer.open != kNoOffset) continue;
      const bool seen_idle = producer.last_entry.index <= expiry.idle_through;
      if (!seen_idle && !is_idle_by_date(producer, time)) continue;
      by_date = by_date || !seen_idle;
      command.producers.emplace_back(id, producer.last_entry);
    }
    if (by_date && !cleared) {
      // These producers are judged again. Without a clearance no date is old.
      cleared = options.clearances->obtain(task).value_or(Clearance{}).time;
      continue;
    }
    const bool at_end = it == producers.applied().end();
    if (!at_end) next = it->first;
    if ((!command.producers.empty() && !propose(command)) || at_end) return;
    const LowPriority low_priority(task);
    task.scheduler().yield(task);
  }
}

}  // namespace taffrail
