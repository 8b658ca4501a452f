#include "partition/lock_drain.h"

#include "partition/partition_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteLockDrain("queue.drain");

constexpr Duration kDrainLease = 2_s;
constexpr Duration kOptionalDrainMax = 30_s;
constexpr Duration kOptionalDrainRest = 4_min;
/// An order that is repeated within this time keeps its deadline, even if the lease has lapsed.
constexpr Duration kDrainOrderKept = 30_s;

constexpr const char* kAwaitsJobs = "the leader waits for the running jobs of a queue";

}  // namespace

Result<> LockDrain::prepare(Urgency urgency) {
  // A full disk takes no acknowledgements.
  if (p_.log.disk_full()) return {};
  const Instant now = p_.runtime.now();
  const Duration timeout = std::min(kOptionalDrainMax, p_.options.lock_drain_max);
  std::optional<Instant>& since = wait_.optional_since;
  if (since && now >= *since + timeout + kOptionalDrainRest) since.reset();
  const bool rests = urgency == Urgency::kOptional && now >= since.value_or(now) + timeout;
  if (rests && !p_.queues.drain(paused_until_))
    return fail(Errc::kRefused, "the leader stays, because a queue has long jobs running");

  paused_until_ = now + kDrainLease;
  if (p_.queues.drain(paused_until_)) {
    wait_ = {};
    return {};
  }
  if (urgency == Urgency::kOrdered) return wait_for_order(now);
  if (!since) since = begin_wait("for balance");
  return fail(Errc::kBusy, kAwaitsJobs);
}

Result<> LockDrain::wait_for_order(Instant now) {
  if (!wait_.ordered_since || now > wait_.ordered_last + kDrainOrderKept)
    wait_.ordered_since = begin_wait("by order");
  wait_.ordered_last = now;
  if (now < *wait_.ordered_since + p_.options.lock_drain_max) return fail(Errc::kBusy, kAwaitsJobs);
  if (!std::exchange(wait_.has_warned, true))
    p_.runtime.log().warn("partition",
                          "{}: jobs are still running after share.drain_ms; the next leader will "
                          "deliver them again",
                          p_.name());
  return {};
}

Instant LockDrain::begin_wait(std::string_view purpose) {
  p_.runtime.note(kNoteLockDrain, [&](Note& note) {
    note.says("pauses the queues of {} until their locks end, to step down {}", p_.key.text(),
              purpose)
        .about(subject::log(p_.key.text()));
  });
  return p_.runtime.now();
}

}  // namespace taffrail
