// The decider's bookkeeping: outcomes, due times, and which waiting records are ready.
#include "queue/decider.h"

namespace taffrail::queue {
namespace {

// Neighbours with one due time are one range, and count once towards taffrail.share.max.waiting. So
// they also share a timer, or else one queue could use up the memory of its shard.
void add_timer(std::multimap<int64_t, Span>& timers, int64_t time, Span span) {
  const auto after = timers.upper_bound(time);
  if (after != timers.begin()) {
    auto& [last_time, last] = *std::prev(after);
    if (last_time == time && last.end == span.first) return void(last.end = span.end);
  }
  timers.emplace_hint(after, time, span);
}

}  // namespace

Decider::Decider(std::string group, Queue applied, Config config, bool obeys_headers,
                 const Conditions& at)
    : group_(std::move(group)),
      config_(std::move(config)),
      queue_(std::move(applied)),
      taken_next_(queue_.next),
      examined_(queue_.next),
      parking_update_{queue_.parking.rule},
      earliest_parked_(queue_.parking.rule.horizon) {
  take_rules(obeys_headers);
  if (config_.orders_by_key || is_unparking()) examine_again();
  schedule_all(at);
  inherit_locks(at);
  advance(at);
}

void Decider::take_rules(bool obeys_headers) {
  Rules rules{group_, config_.read_committed, config_.orders_by_key, obeys_headers};
  rules.parked_by = queue_.parking.rule.by;
  oldest_parked_ = kLastPlace;
  if (!config_.filter.empty()) {
    Result<FilterSpec> filter = FilterSpec::parse(config_.filter);
    if (filter)
      rules.filter.emplace(*std::move(filter));
    else
      rules.filter_error = filter.error().message;
  }
  rules_ = std::make_shared<const Rules>(std::move(rules));
}

void Decider::examine_again() {
  keys_ = {};
  unknown_key_ = kNoOffset;
  for (const auto& [key, from] : queue_.parking.keys) free_keys_.insert(key);
  examined_ = rules_->need_records() ? Offset(0) : queue_.next;
}

void Decider::reconfigure(Config config, bool obeys_headers, const Conditions& at) {
  const Config old = std::exchange(config_, std::move(config));
  const bool reads_differently = config_.filter != old.filter ||
                                 config_.orders_by_key != old.orders_by_key ||
                                 obeys_headers != rules_->obeys_headers;
  if (reads_differently || config_.read_committed != old.read_committed) take_rules(obeys_headers);
  if (reads_differently) examine_again();
  if (reads_differently || config_.backoff != old.backoff ||
      config_.backoff_max != old.backoff_max || config_.delivery_limit != old.delivery_limit)
    schedule_all(at);
  advance(at);
}

// --- Outcomes. ---

void Decider::record(Span span, const Status& status) {
  queue_.set(span, status);
  Outcome* last = outcomes_.empty() ? nullptr : &outcomes_.back();
  if (last != nullptr && last->span.end == span.first && last->status == status)
    last->span.end = span.end;
  else
    outcomes_.push_back({span, status});
}

Change Decider::take_update(uint64_t round) {
  for (auto it = uncommitted_.rbegin(); it != uncommitted_.rend() && it->round > round; ++it)
    it->round = round;
  taken_next_ = queue_.next;
  queue_.trim_cancelled();
  parking_update_.rule = queue_.parking.rule;
  return {.group = group_,
          .next = queue_.next,
          .outcomes = std::exchange(outcomes_, {}),
          .parking = std::exchange(parking_update_, {queue_.parking.rule})};
}

// All offsets of `span` are unfinished.
void Decider::finish(Span span, Reason reason) {
  record(span, Status::finished(reason));
  counters_.finished[static_cast<size_t>(reason)] += static_cast<uint64_t>(span.size());
  ready_.erase(span);
  last_attempts_.erase(span);
  stale_timers_ += not_due_.erase(span);
  const KeyOrder::Freed freed = keys_.remove(span);
  for (const Offset oldest : freed.oldest) refresh_ready({oldest, oldest + 1});
  for (const uint64_t key : freed.keys)
    if (queue_.parking.keys.contains(key)) free_keys_.insert(key);
}

void Decider::finish_waiting(Span span, Reason reason) {
  queue_.waiting.for_each(span, [&](Span waiting, const Status&) { finish(waiting, reason); });
}

void Decider::finish_dying(Span span, bool has_letter) {
  queue_.dying.for_each(span, [&](Span dying, const Status& status) {
    finish(dying, has_letter ? Reason::kDeadLettered : status.reason);
  });
  examined_ = next_to_examine(examined_);
}

// A deleted record keeps its lock, because its member may still work on it, and it keeps dying
// until it has a dead letter (I-Q5).
void Decider::pass_below(Offset start, Reason reason) {
  if (queue_.next < start) {
    counters_.finished[static_cast<size_t>(reason)] += static_cast<uint64_t>(start - queue_.next);
    queue_.next = start;
  }
  // No range lists the parked records that a trim deletes. This counts the oldest, or as many as
  // the remaining offsets cannot hold.
  ParkingRule& rule = queue_.parking.rule;
  const int64_t parked = rule.from < start ? rule.records : 0;
  if (parked > 0 && rule.by == ParkedBy::kTime && !is_unparking() && !wanted_for_oldest())
    --rule.records;
  raise_parked_from(start);
  if (parked > 0)
    counters_.finished[static_cast<size_t>(reason)] += static_cast<uint64_t>(parked - rule.records);
  finish_waiting({Offset(0), start}, reason);
  if (examined_ < start) {
    const Offset locked = queue_.locked.first_from(examined_);
    if (config_.orders_by_key && locked < start)
      examined_ = unknown_key_ = locked;
    else
      examined_ = start;
  }
  examined_ = next_to_examine(examined_);
}

void Decider::discard_below(Offset end) {
  const Span below{Offset(0), end};
  unlock(below);
  queue_.locked.for_each(below,
                         [&](Span span, const Status&) { finish(span, Reason::kCancelled); });
  pass_below(end, Reason::kCancelled);
}

// --- Time. ---

Duration Decider::backoff_after(int16_t failures) const {
  if (failures == 0 || config_.backoff <= Duration{}) return {};
  Duration backoff = config_.backoff;
  for (int16_t i = 1; i < failures && backoff < config_.backoff_max; ++i)
    backoff = backoff + std::min(backoff, config_.backoff_max - backoff);
  return std::min(backoff, config_.backoff_max);
}

// The due time of a back-off may come from a leader whose clock was ahead. A record therefore never
// waits longer than a whole back-off from now.
void Decider::schedule(Span span, const Status& status, const Conditions& at) {
  if (status.time_ms > std::max<int64_t>(at.wall.ms, 0)) {
    const Duration left = Duration::from_ms(status.time_ms - std::max<int64_t>(at.wall.ms, 0));
    const Duration backoff =
        std::min(left, status.reason == Reason::kPostponed ? Duration::from_ms(kReleaseDelayMaxMs)
                                                           : backoff_after(status.failures));
    if (status.deliveries == 0 && rules_->obeys_headers) {
      add_timer(delivery_times_, status.time_ms, span);
      return not_due_.assign(span);
    }
    if (backoff > Duration{}) {
      add_timer(backoffs_, (at.now + backoff).ns, span);
      return not_due_.assign(span);
    }
  }
  refresh_ready(span);
}

void Decider::schedule_all(const Conditions& at) {
  ready_ = last_attempts_ = not_due_ = {};
  backoffs_.clear();
  delivery_times_.clear();
  stale_timers_ = 0;
  queue_.waiting.for_each(kAllOffsets,
                          [&](Span span, Status status) { schedule(span, status, at); });
}

void Decider::refresh_ready(Span span) {
  queue_.waiting.for_each(
      span.within({Offset(0), examined_}), [&](Span waiting, const Status& status) {
        RangeSet& ready = is_last_attempt(status) ? last_attempts_ : ready_;
        ready.assign(waiting);
        not_due_.for_each(waiting, [&](Span early, NoValue) { ready.erase(early); });
        keys_.erase_blocked(waiting, ready);
      });
}

void Decider::fire_timers(std::multimap<int64_t, Span>& timers, int64_t now) {
  while (!timers.empty() && timers.begin()->first <= now) {
    const Span span = timers.extract(timers.begin()).mapped();
    not_due_.erase(span);
    refresh_ready(span);
  }
}

void Decider::advance(const Conditions& at) {
  expire_locks(at);
  follow_log_start(at);
  fire_timers(backoffs_, at.now.ns);
  fire_timers(delivery_times_, at.wall.ms);
  plan_settling(at.now);
  if (stale_timers_ * 2 <= std::ssize(backoffs_) + std::ssize(delivery_times_)) return;
  stale_timers_ = 0;
  for (auto* timers : {&backoffs_, &delivery_times_})
    std::erase_if(*timers, [this](const auto& timer) { return !not_due_.first_in(timer.second); });
}

Instant Decider::next_event(const Conditions& at) const {
  // The wall clock may jump.
  constexpr Duration kWallClockPoll = 1_s;
  Instant next = first_deadline_;
  if (!last_attempts_.empty() && settling_until_ > at.now)
    next = std::min(next, settling_until_ == Instant::never() ? at.now : settling_until_);
  if (const uint64_t time_ms = admission_time(at, kAdmissionLead / 2);
      queue_.parking.rule.by == ParkedBy::kTime && earliest_parked_.value > time_ms) {
    const auto left_ms =
        static_cast<int64_t>(std::min<uint64_t>(earliest_parked_.value - time_ms, INT32_MAX));
    next = std::min(next, at.now + std::min(Duration::from_ms(left_ms), kWallClockPoll));
  }
  if (!backoffs_.empty()) next = std::min(next, Instant{backoffs_.begin()->first});
  if (!delivery_times_.empty()) {
    const int64_t left_ms = delivery_times_.begin()->first - std::max<int64_t>(at.wall.ms, 0);
    next = std::min(next, at.now + std::min(Duration::from_ms(left_ms), kWallClockPoll));
  }
  if (const Duration left = delay_left(at); left > Duration{})
    next = std::min(next, at.now + std::min(left, kWallClockPoll));
  return next;
}

ByteCount Decider::memory_bytes() const {
  const size_t ranges = queue_.ranges() + locks_.ranges() + not_due_.ranges() + ready_.ranges() +
                        last_attempts_.ranges() + backoffs_.size() + delivery_times_.size() +
                        free_keys_.size() + keys_meanwhile_.size();
  return ranges * kRangeBytes + keys_.memory_bytes();
}

}  // namespace taffrail::queue
