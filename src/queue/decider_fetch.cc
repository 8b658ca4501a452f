// What a fetch gets. A batch is examined once: its records become waiting, or are skipped. Fetches
// then select from the waiting records that are ready.
#include <algorithm>
#include <utility>

#include "queue/decider.h"

namespace taffrail::queue {
namespace {

/// A fetch ends after so many bytes of batches that gave it nothing, and the next one goes on.
constexpr ByteCount kPassedBytesMax = 1_MiB;
/// The work for a batch besides that for its bytes.
constexpr ByteCount kBatchOverhead = 256;

}  // namespace

// --- Limits. ---

Offset Decider::readable_end(const Conditions& at) const {
  return config_.read_committed ? at.last_stable : at.high_watermark;
}

// With order per key each record takes memory, and otherwise each range.
int64_t Decider::space() const {
  if (config_.orders_by_key)
    return config_.waiting_max - queue_.waiting.offsets() - queue_.dying.offsets();
  return config_.waiting_max -
         static_cast<int64_t>(queue_.waiting.ranges() + queue_.dying.ranges());
}

// A queue may have far more unfinished records when order per key is switched on.
int64_t Decider::key_space() const {
  return int64_t{config_.waiting_max} + config_.locks_max - keys_.size();
}

// One range may hold millions of records, and each that fails may become a range of its own. So
// beyond what the locks can add to a full queue, deliveries wait for back-offs and dead letters.
bool Decider::is_crowded() const {
  return static_cast<int64_t>(backoffs_.size() + queue_.dying.ranges()) >
         int64_t{config_.waiting_max} + config_.locks_max;
}

bool Decider::awaits_unknown_key() const {
  return examined_ == unknown_key_ && queue_.locked.contains(unknown_key_);
}

// A batch's timestamp may be missing or lie in the future, and would then stop all later records.
// So the delay also ends when it has passed since the batch is known to have arrived.
Duration Decider::delay_left(const Conditions& at) const {
  const auto [offset, timestamp_ms] = delayed_;
  if (offset != queue_.next) return {};
  const Duration by_arrival = config_.delay - (at.now - arrived_.second);
  if (timestamp_ms < 0 || timestamp_ms > at.wall.ms) return by_arrival;
  return std::min(by_arrival, config_.delay - Duration::from_ms(at.wall.ms - timestamp_ms));
}

bool Decider::may_examine(const Conditions& at) const {
  if (examined_ >= readable_end(at) || !rules_->filter_error.empty()) return false;
  if (examined_ < queue_.next) return !awaits_unknown_key() && key_space() > 0;
  return at.has_memory && space() > 0 && delay_left(at) <= Duration{};
}

Stall Decider::stall(const Conditions& at) const {
  if (!rules_->filter_error.empty()) return Stall::kFilter;
  const bool has_backlog = examined_ < readable_end(at);
  if (is_crowded() && (has_backlog || !ready_.empty())) return Stall::kWaiting;
  if (has_backlog && examined_ < queue_.next) {
    if (awaits_unknown_key()) return Stall::kUnknownKey;
    if (key_space() <= 0) return Stall::kWaiting;
  } else if (has_backlog) {
    if (!at.has_memory) return Stall::kMemory;
    if (space() <= 0) return Stall::kWaiting;
  }
  if (locks_.offsets() >= config_.locks_max && (has_backlog || !ready_.empty()))
    return Stall::kLocks;
  return !has_backlog && examined_ < at.high_watermark ? Stall::kTransaction : Stall::kNone;
}

std::optional<Span> Decider::wanted(const Selection& selection, const Conditions& at) const {
  if (selection.is_done || selection.records >= selection.limits.records ||
      locks_.offsets() + selection.records >= config_.locks_max || is_crowded() ||
      must_settle_first(selection.member))
    return std::nullopt;
  if (const auto ready = ready_.first_in({selection.cursor, readable_end(at)})) return ready->span;
  if (selection.portion > 0 || examined_ < selection.cursor || !may_examine(at))
    return std::nullopt;
  return Span{examined_, readable_end(at)};
}

bool Decider::has_work(const Conditions& at, Member member) const {
  return wanted({.limits = {.records = 1}, .member = member}, at).has_value();
}

// --- Examining. Both steps return false if they stop before the end of the run. ---

// I-Q6: compaction removes a record for a newer one of its key. So while a record of unknown key is
// locked, any later record may have the same key.
bool Decider::examine_unfinished(const Run& run) {
  Span span = run.span.within({examined_, queue_.next});
  const Offset end = span.end;
  if (span.empty()) return true;
  if (config_.orders_by_key && run.skip == Reason::kCompacted)
    if (const auto locked = queue_.locked.first_in(span))
      span.end = unknown_key_ = locked->span.first;
  if (run.key != 0)
    for (Offset offset = queue_.first_unfinished(span.first); offset < span.end;
         offset = queue_.first_unfinished(offset + 1)) {
      if (key_space() > 0)
        keys_.add(offset, run.key);
      else
        span.end = offset;
    }
  examined_ = span.end;
  refresh_ready(span);
  return span.end == end;
}

bool Decider::admit(const Run& run, int64_t timestamp_ms, const Conditions& at) {
  Span span = run.span.within({queue_.next, kOffsetLimit});
  if (span.empty()) return true;
  if (run.skip != Reason::kNone) {
    counters_.finished[static_cast<size_t>(run.skip)] += static_cast<uint64_t>(span.size());
    examined_ = queue_.next = span.end;
    return true;
  }
  if (!at.has_memory || space() <= 0) return false;
  if (config_.delay > Duration{}) {
    delayed_ = {queue_.next, timestamp_ms};
    if (arrived_.first <= queue_.next) arrived_ = {at.high_watermark, at.now};
    if (delay_left(at) > Duration{}) return false;
  }
  if (config_.orders_by_key) span.end = span.first + std::min(span.size(), space());
  if (run.key != 0)
    for (Offset offset = span.first; offset < span.end; ++offset) keys_.add(offset, run.key);
  if (run.deliver_at_ms == Run::kMalformedTime)
    counters_.malformed_times += static_cast<uint64_t>(span.size());
  const Status status{
      .time_ms = run.deliver_at_ms > std::max<int64_t>(at.wall.ms, 0) ? run.deliver_at_ms : 0};
  examined_ = queue_.next = span.end;
  record(span, status);
  schedule(span, status, at);
  return span.end == run.span.end;
}

// Millions of records with one due time are one range, which a new filter or compaction would
// split. So beyond half the limit such records stay. The read for their delivery skips those that
// are gone.
void Decider::skip_waiting(const Run& run, const Conditions& at) {
  const bool may_split =
      at.has_memory && std::cmp_less(queue_.waiting.ranges() * 2, config_.waiting_max);
  Span rest = run.span;
  if (!may_split)
    while (const auto early = not_due_.first_in(rest)) {
      finish_waiting({rest.first, early->span.first}, run.skip);
      rest.first = early->span.end;
    }
  finish_waiting(rest, run.skip);
}

void Decider::examine(const BatchFacts& facts, const Conditions& at) {
  bool goes_on = facts.span().first <= examined_ && rules_->filter_error.empty();
  for (const Run& run : facts.runs) {
    if (run.skip != Reason::kNone) skip_waiting(run, at);
    goes_on = goes_on && examine_unfinished(run) && admit(run, facts.timestamp_ms, at);
    if (!goes_on && run.span.first >= queue_.next) break;
  }
  examined_ = queue_.first_unfinished(examined_);
}

// --- Selecting. ---

bool Decider::is_last_attempt(const Status& status) const {
  return status.failures > 0 && status.failures >= config_.delivery_limit - 1;
}

// A crash fails all records that a member holds, also those that it has fetched ahead. So a last
// attempt is its member's only record in the queue. A member does not pass over one that is next,
// or else it might never be free for it.
bool Decider::must_settle_first(Member member) const {
  const auto holder = holders_.find(member);
  if (holder == holders_.end()) return false;
  const auto ready = ready_.first_in(kAllOffsets);
  return holder->second.has_last_attempt ||
         (ready && is_last_attempt(queue_.waiting.first_in(ready->span)->value));
}

// A record that makes its member crash fails together with all others of its delivery. So, as in
// Kafka, records come in smaller portions from half the limit on. The last attempt comes alone.
bool Decider::joins(Selection& selection, const Status& status) const {
  const int32_t threshold = std::max(2, config_.delivery_limit - config_.delivery_limit / 2);
  const bool is_last = is_last_attempt(status);
  const bool is_throttled = is_last || status.failures >= threshold;
  if (selection.records > 0)
    return selection.portion > 0 ? status.failures == selection.failures : !is_throttled;
  if (is_last && (!selection.limits.is_first || holders_.contains(selection.member))) return false;
  if (!is_throttled) return true;
  const int64_t usual = std::min(selection.limits.records, ready_.offsets());
  const int32_t halvings = std::clamp(status.failures - threshold + 1, 1, 62);
  selection.failures = status.failures;
  selection.portion = is_last ? 1 : std::max<int64_t>(usual >> halvings, 1);
  selection.is_last_attempt = is_last;
  return true;
}

bool Decider::select(Selection& selection, const BatchFacts& facts) const {
  const FetchLimits& limits = selection.limits;
  const bool is_new_batch = facts.base != selection.last_batch;
  const bool fits = !is_new_batch || selection.bytes + facts.size_bytes <= limits.bytes ||
                    (selection.records == 0 && limits.is_first);
  const int64_t before = selection.records;
  Span rest = facts.span().within({selection.cursor, kOffsetLimit});
  while (const auto ready = ready_.first_in(rest)) {
    const auto [span, status] = *queue_.waiting.first_in(ready->span);
    int64_t most = fits && joins(selection, status) ? config_.locks_max - locks_.offsets() : 0;
    if (limits.is_exact) most = std::min(most, limits.records);
    if (selection.portion > 0) most = std::min(most, selection.portion);
    const Span taken{span.first, span.first + std::min(span.size(), most - selection.records)};
    if (!selection.spans.empty() && selection.spans.back().end == taken.first && !taken.empty())
      selection.spans.back().end = taken.end;
    else if (!taken.empty())
      selection.spans.push_back(taken);
    selection.records += taken.size();
    selection.is_done = selection.records >= most;
    if (selection.is_done) break;
    rest.first = span.end;
  }
  selection.cursor = std::max(selection.cursor, rest.end);
  if (selection.records == before) {
    selection.passed_bytes += facts.size_bytes + kBatchOverhead;
    selection.is_done = selection.is_done || selection.passed_bytes >= kPassedBytesMax;
    return false;
  }
  if (is_new_batch) selection.bytes += facts.size_bytes;
  selection.last_batch = facts.base;
  return is_new_batch;
}

bool Decider::offer(Selection& selection, const BatchFacts& facts, const Conditions& at) {
  if (facts.rules != rules_) {
    selection.is_done = true;
    return false;
  }
  follow_log_start(at);
  examine(facts, at);
  return select(selection, facts);
}

}  // namespace taffrail::queue
