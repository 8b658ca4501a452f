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

int64_t Decider::waiting_limit(const Conditions& at) const {
  return at.has_memory ? config_.waiting_max : std::min<int64_t>(config_.waiting_max, kOwnRanges);
}

// With order per key each record and each parked key takes memory, and otherwise each range.
int64_t Decider::space(const Conditions& at) const {
  if (config_.orders_by_key)
    return waiting_limit(at) - queue_.waiting.offsets() - queue_.dying.offsets() -
           std::ssize(queue_.parking.keys);
  return waiting_limit(at) - static_cast<int64_t>(queue_.waiting.ranges() + queue_.dying.ranges());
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
  if (examined_ < queue_.next)
    return !awaits_unknown_key() && key_space() > 0 && (!is_unparking() || unparking_space() > 0);
  return space(at) > 0 && awaited_key_ == 0 && delay_left(at) <= Duration{};
}

Stall Decider::stall(const Conditions& at) const {
  if (!rules_->filter_error.empty()) return Stall::kFilter;
  const bool has_backlog = examined_ < readable_end(at);
  const bool has_more = has_backlog || !ready_.empty() || !last_attempts_.empty();
  if (is_crowded() && has_more) return Stall::kWaiting;
  if (has_backlog && examined_ < queue_.next) {
    if (awaits_unknown_key()) return Stall::kUnknownKey;
    if (!may_examine(at)) return Stall::kWaiting;
  } else if ((has_backlog || queue_.parking.is_on()) && (space(at) <= 0 || awaited_key_ != 0)) {
    return waiting_limit(at) < config_.waiting_max ? Stall::kMemory : Stall::kWaiting;
  }
  if (locks_.offsets() >= config_.locks_max && has_more) return Stall::kLocks;
  if (!last_attempts_.empty() && settling_until_ <= at.now && has_holders())
    return Stall::kLastAttempt;
  return !has_backlog && examined_ < at.high_watermark ? Stall::kTransaction : Stall::kNone;
}

std::optional<Span> Decider::wanted(const Selection& selection, const Conditions& at) const {
  if (selection.is_done || selection.records >= selection.limits.records ||
      locks_.offsets() + selection.records >= config_.locks_max || is_crowded() || at.is_draining ||
      must_settle_first(selection.member, at))
    return std::nullopt;
  if (const auto ready = ready_for(selection, at).first_in({selection.cursor, readable_end(at)}))
    return ready->span;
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
bool Decider::examine_unfinished(const Run& run, const Conditions& at) {
  Span span = run.span.within({examined_, queue_.next});
  const Offset end = span.end;
  if (span.empty()) return true;
  if (config_.orders_by_key && run.skip == Reason::kCompacted)
    if (const auto locked = queue_.locked.first_in(span))
      span.end = unknown_key_ = locked->span.first;
  const bool has_key = config_.orders_by_key && run.key != 0;
  if (is_unparking()) {
    if (unparking_space() <= 0) return false;
    if (has_key) span.end = span.first + std::clamp<int64_t>(key_space(), 0, span.size());
    unpark(parked_part(run).within(span), run, at);
    raise_parked_from(span.end);
  }
  if (has_key)
    for (Offset offset = queue_.first_listed(span.first); offset < span.end;
         offset = queue_.first_listed(offset + 1)) {
      if (key_space() > 0)
        keys_.add(offset, run.key);
      else
        span.end = offset;
    }
  examined_ = span.end;
  refresh_ready(span);
  return span.end == end;
}

// The keys of records from examined_ on are added when those are examined.
void Decider::make_waiting(Span span, const Run& run, const Conditions& at) {
  if (config_.orders_by_key && run.key != 0)
    for (Offset offset = span.first; offset < std::min(span.end, examined_); ++offset)
      keys_.add(offset, run.key);
  const int64_t due_ms = rules_->obeys_headers ? run.deliver_at_ms : 0;
  if (due_ms == Run::kMalformedTime)
    counters_.malformed_times += static_cast<uint64_t>(span.size());
  const Status status{.time_ms = due_ms > std::max<int64_t>(at.wall.ms, 0) ? due_ms : 0};
  record(span, status);
  schedule(span, status, at);
}

bool Decider::admit(const Run& run, int64_t timestamp_ms, const Conditions& at) {
  Span span = run.span.within({queue_.next, kOffsetLimit});
  if (span.empty()) return true;
  if (run.skip != Reason::kNone) {
    // A cancelled record was counted then.
    if (run.skip != Reason::kCancelled)
      counters_.finished[static_cast<size_t>(run.skip)] += static_cast<uint64_t>(span.size());
    examined_ = queue_.next = span.end;
    turns_owed_ -= span.size();
    return true;
  }
  if (space(at) <= 0) return false;
  if (config_.delay > Duration{}) {
    delayed_ = {queue_.next, timestamp_ms};
    if (arrived_.first <= queue_.next) arrived_ = {at.high_watermark, at.now};
    if (delay_left(at) > Duration{}) return false;
  }
  for (Run rest = run; !span.empty(); span.first = queue_.next) {
    rest.span = span;
    if (should_park(rest, at)) {
      park(rest, at);
      break;
    }
    if (space(at) <= 0) return false;
    if (queue_.parking.keys.contains(run.key)) {
      awaited_key_ = run.key;
      return false;
    }
    // After each record of a key, the queue may be full enough to park the others.
    if (config_.orders_by_key)
      rest.span.end = span.first + (run.key != 0 ? 1 : std::min(span.size(), space(at)));
    examined_ = queue_.next = rest.span.end;
    make_waiting(rest.span, rest, at);
  }
  return true;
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
    for (Run part = run; goes_on && !part.span.empty(); part.span = {part.span.end, run.span.end}) {
      const auto cancelled = queue_.parking.cancelled.first_in(part.span);
      const bool is_cancelled = cancelled && cancelled->span.first == part.span.first;
      if (cancelled) part.span.end = is_cancelled ? cancelled->span.end : cancelled->span.first;
      part.skip = is_cancelled ? Reason::kCancelled : run.skip;
      goes_on = examine_unfinished(part, at) && admit(part, facts.timestamp_ms, at);
    }
    if (!goes_on && run.span.first >= queue_.next) break;
  }
  examined_ = next_to_examine(examined_);
}

// --- Selecting. ---

bool Decider::is_last_attempt(const Status& status) const {
  return status.failures > 0 && status.failures >= config_.delivery_limit - 1;
}

// A crash fails all records that a member holds, also those that it has fetched ahead. So a last
// attempt is its member's only record in the queue. A member that fetches ahead would never be free
// for it, and therefore gets nothing for a moment. After that, other records pass the last attempt.
bool Decider::must_settle_first(Member member, const Conditions& at) const {
  const auto holder = holders_.find(member);
  if (holder == holders_.end()) return false;
  return holder->second.has_last_attempt || (holder->second.renewed == kNoOffset &&
                                             !last_attempts_.empty() && at.now < settling_until_);
}

// The moment doubles until it outlasts a job, and takes a tenth of the time.
void Decider::plan_settling(Instant now) {
  constexpr Duration kFirstSettling = 3_s;
  if (last_attempts_.empty()) return void(settling_until_ = Instant::never());
  const bool is_first = settling_until_ == Instant::never();
  if (!is_first && now < settling_until_ + settling_ * 9) return;
  settling_ = std::min(is_first ? kFirstSettling : settling_ * 2, config_.lock_duration);
  settling_until_ = now + settling_;
}

const RangeSet& Decider::ready_for(const Selection& selection, const Conditions& at) const {
  const bool takes_last = last_attempts_.first_in({selection.cursor, readable_end(at)}) &&
                          selection.records == 0 && selection.limits.is_first &&
                          !holders_.contains(selection.member);
  return takes_last ? last_attempts_ : ready_;
}

// A record that makes its member crash fails together with all others of its delivery. So, as in
// Kafka, records come in smaller portions from half the limit on. The last attempt comes alone.
bool Decider::joins(Selection& selection, const Status& status) const {
  const int32_t threshold = std::max(2, config_.delivery_limit - config_.delivery_limit / 2);
  const bool is_last = is_last_attempt(status);
  const bool is_throttled = is_last || status.failures >= threshold;
  if (selection.records > 0)
    return selection.portion > 0 ? status.failures == selection.failures : !is_throttled;

  if (!is_throttled) return true;
  const int64_t usual = std::min(selection.limits.records, ready_.offsets());
  const int32_t halvings = std::clamp(status.failures - threshold + 1, 1, 62);
  selection.failures = status.failures;
  selection.portion = is_last ? 1 : std::max<int64_t>(usual >> halvings, 1);
  selection.is_last_attempt = is_last;
  return true;
}

bool Decider::select(Selection& selection, const BatchFacts& facts, const Conditions& at) const {
  const FetchLimits& limits = selection.limits;
  const bool is_new_batch = facts.base != selection.last_batch;
  const bool fits = !is_new_batch || selection.bytes + facts.size_bytes <= limits.bytes ||
                    (selection.records == 0 && limits.is_first);
  const int64_t before = selection.records;
  Span rest = facts.span().within({selection.cursor, kOffsetLimit});
  const RangeSet& candidates = ready_for(selection, at);
  while (const auto ready = candidates.first_in(rest)) {
    const auto [span, status] = *queue_.waiting.first_in(ready->span);
    int64_t most = fits && joins(selection, status) ? config_.locks_max - locks_.offsets() : 0;
    if (limits.is_exact || config_.limits_records) most = std::min(most, limits.records);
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
  return select(selection, facts, at);
}

}  // namespace taffrail::queue
