// The life of a lock: its beginning, acknowledgements, and the other ways in which it ends.
#include <fmt/core.h>

#include "queue/decider.h"

namespace taffrail::queue {
namespace {

int16_t one_more(int16_t count) {
  return count == INT16_MAX ? count : static_cast<int16_t>(count + 1);
}

// The checks that Kafka makes before it looks at the queue.
std::optional<Refusal> check_form(std::span<const Acknowledgement> all, bool may_renew,
                                  bool may_delay) {
  Offset previous(0);
  for (const auto& [first, last, types, delay_ms] : all) {
    const auto invalid = [&, from = first, to = last](std::string_view why) {
      return Refusal{
          Refusal::Kind::kInvalid,
          fmt::format("the acknowledgement of offsets {} to {} {}", from.value, to.value, why)};
    };
    if (first < Offset(0) || last < first) return invalid("names no range");
    if (first < std::exchange(previous, last))
      return invalid("overlaps the one before it, or is out of order");
    if (types.empty() || (types.size() > 1 && std::ssize(types) - 1 != last - first))
      return invalid("must have one type, or one for each offset");
    if (delay_ms < -1 || delay_ms > kReleaseDelayMaxMs)
      return invalid("has a delay that is negative, or longer than 7 days");
    if (delay_ms >= 0 && !may_delay) return invalid("has a delay, which needs taffrail.version 5");
    const auto highest = may_renew ? AcknowledgeType::kRenew : AcknowledgeType::kReject;
    for (const int8_t type : types)
      if (type < 0 || type > static_cast<int8_t>(highest))
        return invalid(fmt::format("has the type {}, which this request does not allow", type));
  }
  return std::nullopt;
}

// Calls `visit(Span, AcknowledgeType)` for each run of one type.
template <class Visit>
void for_each_type(const Acknowledgement& one, const Visit& visit) {
  for (auto it = one.types.begin(); it != one.types.end();) {
    const auto end = std::find_if(it, one.types.end(), [&](int8_t type) { return type != *it; });
    visit(Span{one.first + (it - one.types.begin()),
               end == one.types.end() ? one.last + 1 : one.first + (end - one.types.begin())},
          static_cast<AcknowledgeType>(*it));
    it = end;
  }
}

}  // namespace

// --- Beginning. ---

std::vector<Acquired> Decider::lock(const Selection& selection, const Conditions& at) {
  advance(at);
  std::vector<Acquired> acquired;
  if (at.is_draining) return acquired;
  RangeSet& candidates = selection.is_last_attempt ? last_attempts_ : ready_;
  // The time of a lock starts when it is committed.
  const Lock lock{selection.member, ++acquisitions_, Instant::never()};
  const auto lock_waiting = [&](Span span, const Status& before) {
    const int16_t deliveries = one_more(before.deliveries);
    record(span, {State::kLocked, Reason::kNone, deliveries, before.failures,
                  config_.lock_duration.ms()});
    candidates.erase(span);
    turns_owed_ -= span.size();
    set_lock(span, lock);
    Holder& holder = holders_[lock.owner];
    holder = {holder.records + span.size(), selection.is_last_attempt, holder.renewed};
    counters_.deliveries += static_cast<uint64_t>(span.size());
    Acquired* last = acquired.empty() ? nullptr : &acquired.back();
    if (last != nullptr && last->span.end == span.first && last->deliveries == deliveries)
      last->span.end = span.end;
    else
      acquired.push_back({span, deliveries});
  };
  for (const Span& selected : selection.spans)
    candidates.for_each(selected,
                        [&](Span ready, NoValue) { queue_.waiting.for_each(ready, lock_waiting); });
  for (const Acquired& range : acquired)
    uncommitted_.push_back({UINT64_MAX, lock.acquisition, range.span, config_.lock_duration});
  return acquired;
}

void Decider::set_lock(Span span, const Lock& lock) {
  locks_.assign(span, lock);
  first_deadline_ = std::min(first_deadline_, lock.deadline);
}

void Decider::on_committed(uint64_t round, Instant now) {
  for (; !uncommitted_.empty() && uncommitted_.front().round <= round; uncommitted_.pop_front()) {
    const Uncommitted& committed = uncommitted_.front();
    locks_.for_each(committed.span, [&](Span span, const Lock& lock) {
      if (lock.acquisition == committed.acquisition && lock.deadline == Instant::never())
        set_lock(span, {lock.owner, lock.acquisition, now + committed.duration});
    });
  }
}

// I-Q6: the member of an earlier leader may go on working until its lock would have ended. That
// leader committed the lock, or had its renewal confirmed, before this one began.
void Decider::inherit_locks(const Conditions& at) {
  queue_.locked.for_each(kAllOffsets, [&](Span span, const Status& status) {
    if (!config_.orders_by_key) return release(span, /*is_failure=*/false, at);
    const Duration duration = std::max(config_.lock_duration, Duration::from_ms(status.time_ms));
    set_lock(span, {Member(0), 0, at.now + duration});
  });
}

// --- Ending. ---

void Decider::unlock(Span span) {
  locks_.for_each(span, [&](Span held, const Lock& lock) {
    const auto holder = holders_.find(lock.owner);
    if (holder == holders_.end()) return;
    if (held.first <= holder->second.renewed && holder->second.renewed < held.end)
      holder->second.renewed = kNoOffset;
    if ((holder->second.records -= held.size()) == 0) holders_.erase(holder);
  });
  locks_.erase(span);
}

void Decider::give_up(Span span, Status status, Reason reason) {
  if (config_.dead_letter_topic.empty()) return finish(span, reason);
  record(span, {State::kDying, reason, status.deliveries, status.failures});
}

void Decider::release(Span span, bool is_failure, const Conditions& at, int64_t delay_ms) {
  unlock(span);
  queue_.locked.for_each(span, [&](Span locked, const Status& before) {
    Status status{State::kWaiting, Reason::kNone, before.deliveries, before.failures};
    if (is_failure) {
      status.failures = one_more(status.failures);
      if (status.failures >= config_.delivery_limit)
        return give_up(locked, status, Reason::kExhausted);
      if (delay_ms > 0) status.reason = Reason::kPostponed;
      const int64_t wait_ms = delay_ms >= 0 ? delay_ms : backoff_after(status.failures).ms();
      if (wait_ms > 0) status.time_ms = std::max<int64_t>(at.wall.ms, 0) + wait_ms;
    }
    record(locked, status);
    schedule(locked, status, at);
  });
}

void Decider::expire_locks(const Conditions& at) {
  if (at.now < first_deadline_) return;
  first_deadline_ = Instant::never();
  locks_.for_each(kAllOffsets, [&](Span span, const Lock& lock) {
    if (lock.deadline > at.now) {
      first_deadline_ = std::min(first_deadline_, lock.deadline);
      return;
    }
    const bool is_failure = lock.owner != Member(0);
    if (is_failure) counters_.timeouts += static_cast<uint64_t>(span.size());
    release(span, is_failure, at);
  });
}

// A member that stops in order has mostly not begun its records. But a record that throws an
// exception may also close the consumer, so only a few such deliveries are free.
void Decider::take_back(Span span, const Conditions& at) {
  queue_.locked.for_each(span, [&](Span locked, const Status& before) {
    if (!at.may_park || before.deliveries - before.failures > config_.free_closes ||
        before.deliveries == INT16_MAX)
      return release(locked, /*is_failure=*/true, at);
    return_unfailed(locked, at);
  });
}

// Below format level 5 the return is stored like the release by a new leader, without a reason.
void Decider::return_unfailed(Span span, const Conditions& at) {
  const Reason reason = at.may_park ? Reason::kReturned : Reason::kNone;
  unlock(span);
  queue_.locked.for_each(span, [&](Span locked, const Status& before) {
    record(locked, {State::kWaiting, reason, before.deliveries, before.failures});
    refresh_ready(locked);
  });
}

void Decider::end_session(Member member, SessionEnd how, const Conditions& at) {
  if (how == SessionEnd::kDisconnected && config_.orders_by_key) return;
  locks_.for_each(kAllOffsets, [&](Span span, const Lock& lock) {
    if (lock.owner != member) return;
    counters_.releases += static_cast<uint64_t>(span.size());
    if (how == SessionEnd::kClosed) return take_back(span, at);
    release(span, /*is_failure=*/true, at);
  });
  follow_log_start(at);
}

void Decider::give_back(Member member, Span span, const Conditions& at) {
  locks_.for_each(span, [&](Span held, const Lock& lock) {
    if (!lock.is_known_to(member)) return;
    counters_.releases += static_cast<uint64_t>(held.size());
    return_unfailed(held, at);
  });
  follow_log_start(at);
}

// --- Acknowledgements. ---

bool Decider::holds(Member member, Span span) const {
  while (!span.empty()) {
    const auto lock = locks_.first_in(span);
    if (!lock || lock->span.first != span.first || !lock->value.is_known_to(member)) return false;
    span.first = lock->span.end;
  }
  return true;
}

std::optional<Refusal> Decider::check_held(Member member, std::span<const Acknowledgement> all,
                                           const Conditions& at) const {
  using Kind = Refusal::Kind;
  const Offset start = std::max(at.log_start, queue_.first_unfinished());
  std::optional<Refusal> refusal;
  Offset previous = kNoOffset;
  for (const Acknowledgement& one : all) {
    if (one.last >= queue_.next)
      return Refusal{start == queue_.next ? Kind::kNotHeld : Kind::kInvalid,
                     fmt::format("offset {} has not been acquired", one.last.value)};
    if (one.first == std::exchange(previous, one.last) && one.first >= start)
      return Refusal{Kind::kNotHeld,
                     fmt::format("offset {} is acknowledged twice", one.first.value)};
    for_each_type(one, [&](Span span, AcknowledgeType type) {
      if (refusal) return;
      const bool renews = type == AcknowledgeType::kRenew;
      // I-Q2: a finished record may have a dead letter, which a redrive would deliver again.
      const bool may_return =
          type == AcknowledgeType::kAccept && !config_.dead_letter_topic.empty();
      const Offset checked = may_return ? Offset(0) : renews ? at.log_start : start;
      if (!holds(member, span.within({checked, kOffsetLimit})))
        refusal = {Kind::kNotHeld,
                   fmt::format("the member does not hold the locks of all offsets from {} to {}",
                               span.first.value, span.end.value - 1)};
      else if (renews && !config_.allows_renewal)
        refusal = {Kind::kNotHeld, "the group has share.renew.acknowledge.enable=false"};
    });
    if (refusal) break;
  }
  return refusal;
}

// I-Q6: the next leader may have a shorter duration in its configs, and then goes by the stored
// one.
void Decider::renew(Span span, const Lock& lock, const Conditions& at) {
  holders_.at(lock.owner).renewed = span.first;
  set_lock(span, {lock.owner, lock.acquisition, at.now + config_.lock_duration});
  queue_.locked.for_each(span, [&](Span locked, Status status) {
    if (status.time_ms >= config_.lock_duration.ms()) return;
    status.time_ms = config_.lock_duration.ms();
    record(locked, status);
  });
}

void Decider::settle(Span span, const Lock& lock, AcknowledgeType type, int64_t delay_ms,
                     const Conditions& at) {
  if (type == AcknowledgeType::kRenew) return renew(span, lock, at);
  if (type == AcknowledgeType::kRelease) {
    counters_.releases += static_cast<uint64_t>(span.size());
    return release(span, /*is_failure=*/true, at, delay_ms);
  }
  unlock(span);
  if (type == AcknowledgeType::kAccept) return finish(span, Reason::kAccepted);
  // Every acquired offset has a record, so a gap is one that the member could not find or read.
  const Reason reason = type == AcknowledgeType::kGap ? Reason::kGap : Reason::kRejected;
  queue_.locked.for_each(
      span, [&](Span locked, const Status& status) { give_up(locked, status, reason); });
}

std::expected<bool, Refusal> Decider::acknowledge(Member member,
                                                  std::span<const Acknowledgement> all,
                                                  bool may_renew, const Conditions& at) {
  if (auto refusal = check_form(all, may_renew, at.may_park))
    return std::unexpected(*std::move(refusal));
  advance(at);
  if (auto refusal = check_held(member, all, at)) return std::unexpected(*std::move(refusal));
  bool renewed = false;
  for (const Acknowledgement& one : all)
    for_each_type(one, [&](Span span, AcknowledgeType type) {
      renewed = renewed || type == AcknowledgeType::kRenew;
      locks_.for_each(span, [&](Span held, const Lock& lock) {
        if (lock.is_known_to(member)) settle(held, lock, type, one.release_delay_ms, at);
      });
    });
  follow_log_start(at);
  return renewed;
}

}  // namespace taffrail::queue
