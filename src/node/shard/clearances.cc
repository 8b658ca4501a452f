#include "node/shard/clearances.h"

#include <algorithm>

namespace taffrail {
namespace {

const NoteKind kNoteClearance("node.clearance");
const NoteKind kNoteUnconfirmed("fallback.metadata");
const NoteKind kNoteClocksDiffer("fallback.clocks");

/// Partitions that come during this pause share the next round.
constexpr Duration kRoundPause = 20_ms;
constexpr Duration kClearanceTimeout = 5_s;
/// Clocks that differ by less count as equal.
constexpr int64_t kClockToleranceMs = 1000;
/// The longest pause between two questions for the time while it is unknown or disputed.
constexpr Duration kTimeRetry = 5_s;
constexpr Duration kDeletionWarningAfter = 60_s;

}  // namespace

Result<Clearance> ShardClearances::obtain(Task& task) {
  // A round that is under way may have been answered before this call.
  const uint64_t round = wanted_ = begun_ + 1;
  wake_.notify_all();
  const Instant deadline = runtime_.now() + kClearanceTimeout;
  while (ended_ < round) {
    if (stopped_) return fail(Errc::kUnavailable, "this broker is stopping");
    TRY(round_ended_.wait(task, deadline));
  }
  return outcome_;
}

std::optional<WallTime> ShardClearances::floor() const {
  if (!floor_) return std::nullopt;
  return WallTime{floor_->first.ms + (runtime_.now() - floor_->second).ms()};
}

WallTime ShardClearances::stamp() {
  const WallTime own = runtime_.wall_now();
  const std::optional<WallTime> least = floor();
  if (!least || own.ms >= least->ms - kClockToleranceMs) return own;
  doubt_time();
  return *least;
}

WallTime ShardClearances::agreed_time() {
  const std::optional<WallTime> theirs = floor();
  if (!theirs || runtime_.wall_now().ms <= theirs->ms + kClockToleranceMs) return stamp();
  doubt_time();
  return *theirs;
}

// All clocks may have been set.
void ShardClearances::doubt_time() {
  if (time_due_ != Instant::never()) return;
  time_due_ = time_asked_ + kTimeRetry;
  wake_.notify_all();
}

std::optional<WallTime> ShardClearances::ceiling() const {
  if (!floor_) return std::nullopt;
  const WallTime theirs{not_passed_.ms + (runtime_.now() - floor_->second).ms()};
  return std::max(theirs, runtime_.wall_now());
}

void ShardClearances::learn_time() {
  if (floor_) return time_tried_.set();
  time_due_ = runtime_.now();
  wake_.notify_all();
}

void ShardClearances::note_time(const std::optional<MajorityTime>& time) {
  time_asked_ = runtime_.now();
  const bool agreed = time && time->not_passed.ms - time->reached.ms <= kClockToleranceMs;
  if (time) {
    // While a witness is away, one wrong clock makes the two bounds differ, and nothing tells which
    // is right. A shard that knew the time keeps it, so neither a slow nor a fast clock moves it.
    // One that did not takes the later bound, because a late stamp only delays a deletion.
    const WallTime kept = std::min(floor().value_or(time->not_passed), time->not_passed);
    floor_ = {std::max(kept, time->reached), runtime_.now()};
    not_passed_ = time->not_passed;
  }
  if (time && !agreed)
    runtime_.note(kNoteClocksDiffer, [&](Note& note) {
      note.says("knows the majority's time only to within {} ms",
                time->not_passed.ms - time->reached.ms);
    });
  if (agreed)
    time_due_ = Instant::never();
  else if (time_due_ != Instant::never())
    time_due_ = runtime_.now() + (floor_ ? kTimeRetry : first_retry_);
  first_retry_ = std::min(first_retry_ * 2, kTimeRetry);
}

void ShardClearances::note_outcome(const Result<std::optional<MajorityTime>>& answer) {
  const WallTime own = runtime_.wall_now();
  if (!answer)
    outcome_ = fail(Errc::kUnavailable, answer.error().text());
  else if (is_paused && is_paused())
    outcome_ = Clearance{WallTime{}, true};
  else
    outcome_ = Clearance{*answer ? std::min(own, (*answer)->reached) : WallTime{}};
  if (!answer)
    runtime_.note(kNoteUnconfirmed, [&](Note& note) {
      note.says("cannot confirm its metadata: {}", answer.error().text());
    });
  runtime_.note(kNoteClearance, [&](Note& note) {
    if (!answer)
      note.says("allows no deletion, because its metadata is not confirmed");
    else if (outcome_->is_paused)
      note.says("allows no deletion, because retention is paused");
    else if (!*answer)
      note.says("has its metadata confirmed for a deletion, but no time of a majority");
    else
      note.says(
          "allows deletions by a time {} ms before its own clock; the majority's time is {} ms "
          "before it",
          own.ms - outcome_->time.ms, own.ms - (*answer)->reached.ms);
  });
  const char* why = !answer ? "the leader of the cluster's metadata does not confirm that this "
                              "broker's copy is current"
                    : !*answer
                        ? "too few brokers report their time; the others are down or not upgraded"
                    : own.ms - (*answer)->reached.ms > kDeletionWarningAfter.ms()
                        ? "this broker's clock is ahead of the majority's"
                        : nullptr;
  if (why == nullptr) {
    warn_at_ = Instant::never();
  } else if (warn_at_ == Instant::never() || warn_at_ <= runtime_.now()) {
    if (warn_at_ != Instant::never())
      runtime_.log().warn("node", "retention, compaction or expiry is paused: {}", why);
    warn_at_ = runtime_.now() + kDeletionWarningAfter;
  }
}

void ShardClearances::run(Task& task) {
  while (!task.cancelled()) {
    const bool clears = wanted_ > begun_;
    if (!clears && runtime_.now() < time_due_) {
      (void)wake_.wait(task, time_due_);
      continue;
    }
    if (clears) ++begun_;
    const bool for_time = time_due_ != Instant::never();
    const Result<std::optional<MajorityTime>> answer = ask_(task, clears);
    if (answer || for_time) note_time(answer.value_or(std::nullopt));
    // A leader of an earlier release reports no time, however often it is asked.
    if (answer || (for_time && answer.error().code == Errc::kNotFound)) time_tried_.set();
    if (clears) {
      note_outcome(answer);
      ended_ = begun_;
      round_ended_.notify_all();
    }
    (void)runtime_.sleep_for(task, kRoundPause);
  }
  stopped_ = true;
  round_ended_.notify_all();
}

}  // namespace taffrail
