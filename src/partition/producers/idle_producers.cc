#include "partition/producers/idle_producers.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/partition_state.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteProposeExpiry("partition.propose_expiry");

/// A producer is forgotten at most this share of its time too late.
constexpr int64_t kSamplesPerExpiration = 64;
/// A client's timestamp counts after this share of the time.
constexpr int64_t kQuietPerExpiration = 8;
/// So many producers are examined in one turn, and named in one entry.
constexpr size_t kProducersPerTurn = 4096;

Duration expiration_in(const PartitionOptions& options) {
  return std::max(options.producer_expiration, options.clearances->expiries().producers);
}

}  // namespace

void IdleProducers::sample_progress() {
  const Instant now = p_.runtime.now();
  while (!samples_.empty() && now - samples_.front().second > expiration_in(p_.options)) {
    idle_through_ = samples_.front().first;
    samples_.erase(samples_.begin());
  }
  const LogIndex sampled = samples_.empty() ? idle_through_ : samples_.back().first;
  if (p_.producers.size() == 0 || p_.applier.last().index <= sampled) return;
  // The entries of a dropped sample count as applied at the next sample, which is later.
  const int64_t spacing_ms = expiration_in(p_.options).ms() / kSamplesPerExpiration;
  if (samples_.size() >= 2 && (now - samples_[samples_.size() - 2].second).ms() < spacing_ms)
    samples_.pop_back();
  samples_.emplace_back(p_.applier.last().index, now);
}

bool IdleProducers::can_wait(Duration time) const {
  return p_.producers.size() == 0 || time <= expiration_in(p_.options) / kSamplesPerExpiration;
}

bool IdleProducers::is_idle_by_date(const ProducerState& producer, WallTime time) const {
  const LogIndex last = producer.last_entry.index;
  const int64_t expiration_ms = expiration_in(p_.options).ms();
  const int64_t horizon_ms = time.ms - expiration_ms;
  if (p_.retention.arrivals() && p_.retention.arrivals()->of(last, INT64_MAX) < horizon_ms)
    return true;
  const ProducerBatch* newest = producer.newest();
  return last < p_.log.first_index() && last <= p_.applier.replays_to() && newest != nullptr &&
         newest->entry.index == last && newest->timestamp >= 0 && newest->timestamp < horizon_ms &&
         (p_.runtime.now() - started_at_).ms() > expiration_ms / kQuietPerExpiration;
}

void IdleProducers::propose_expiry(Task& task) {
  if (p_.producers.size() > 0 && !p_.retention.arrivals()) p_.retention.read_arrivals(task);
  std::optional<WallTime> cleared;
  for (ProducerId next(INT64_MIN); p_.owner.is_leader() && !task.cancelled();) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kExpireProducers;
    const WallTime time = cleared.value_or(p_.runtime.wall_now());
    bool by_date = false;
    auto it = p_.producers.applied().lower_bound(next);
    for (size_t i = 0; i < drawn_limit(p_.runtime, "turns", kProducersPerTurn, 1) &&
                       it != p_.producers.applied().end();
         ++i, ++it) {
      const auto& [id, producer] = *it;
      if (producer.open != kNoOffset) continue;
      const bool seen_idle = producer.last_entry.index <= idle_through_;
      if (!seen_idle && !is_idle_by_date(producer, time)) continue;
      by_date = by_date || !seen_idle;
      command.producers.emplace_back(id, producer.last_entry);
    }
    if (by_date && !cleared) {
      // These producers are judged again. Without a clearance no date is old.
      cleared = p_.options.clearances->obtain(task).value_or(Clearance{}).time;
      continue;
    }
    const bool at_end = it == p_.producers.applied().end();
    if (!at_end) next = it->first;
    if (!command.producers.empty()) {
      if (!p_.propose(command)) return;
      note_proposal(command.producers, cleared);
    }
    if (at_end) return;
    const LowPriority low_priority(task);
    task.scheduler().yield(task);
  }
}

void IdleProducers::note_proposal(const std::vector<std::pair<ProducerId, EntryId>>& expired,
                                  std::optional<WallTime> cleared) const {
  p_.runtime.note(kNoteProposeExpiry, [&](Note& note) {
    note.says(
        "proposes to forget {} producers of {} that were idle for {} ms: entries up to {} are that "
        "old, {}",
        expired.size(), p_.key.text(), expiration_in(p_.options).ms(), idle_through_.value,
        cleared ? fmt::format("and dates count up to the clearance, {}", cleared->ms)
                : "and no date counts");
    for (const auto& [id, newest] : expired) note.about(subject::producer(id.value));
  });
}

}  // namespace taffrail
