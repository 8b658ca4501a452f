// Acquiring records from a queue, and the turns of the members that wait for some.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/queues/queue_leader.h"

namespace taffrail {
namespace {

const NoteKind kNoteAcquire("queue.acquire");
const NoteKind kNoteWakeMember("queue.wake");

/// A member that was woken may have got its records from another partition, or be gone.
constexpr Duration kTurnMax = 20_ms;

void note_acquired(const PartitionState& s, const LedQueue& led, queue::Member member,
                   const QueueDelivery& delivery) {
  s.runtime.note(kNoteAcquire, [&](Note& note) {
    const std::string id = s.key.text();
    note.says("locks {} records of {} for member {:x} of {}:", delivery.records, id, member.value,
              escaped(led.group))
        .about(subject::group(led.group));
    for (const auto& [span, deliveries] : delivery.acquired) {
      note.text +=
          fmt::format(" {}..{} (delivery {})", span.first.value, span.end.value - 1, deliveries);
      note.about(subject::offsets(id, span.first.value, span.end.value - 1));
    }
  });
}

}  // namespace

// Returns the batches of the selected records. A failed read ends the selection, and is reported
// only if that is empty.
Faulty<std::vector<Slice>> QueueLeader::select(Task& task, LedQueue& led,
                                               queue::Selection& selection) {
  std::vector<Slice> batches;
  queue::Conditions at = conditions();
  led.decider.advance(at);
  while (const std::optional<queue::Span> wanted = led.decider.wanted(selection, at)) {
    const Faulty<QueueReader::Read> read = led.reader.read(task, *wanted, led.decider);
    if (led.is_closed || task.cancelled()) break;
    const bool is_loading = !read && read.error().what == PartitionFault::kTimedOut;
    led.is_unreadable = !read && !is_loading && read.error().what != PartitionFault::kOutOfRange;
    if ((led.is_unreadable || is_loading) && batches.empty()) return std::unexpected(read.error());
    if (!read) break;
    at = conditions();
    if (led.decider.offer(selection, *read->facts, at)) batches.push_back(*read->batch);
  }
  return batches;
}

// I-F5: a reset by the mirror would undo acknowledgements, so the first fetch from a copy puts the
// queue in use before it gets a record. A worker need not be a member, so no heartbeat shows this.
bool QueueLeader::awaits_coordinator(const Led& led) {
  const TopicMirror& topic = p_.mirroring.wanted();
  if (!topic.follows(CopyOrigin::kMirror) || led->used_since == topic.since) return false;
  if (std::exchange(led->reports_use, true)) return true;
  p_.runtime.spawn(p_.scope, "partition/queue-use",
                   [this, self = shared_from_this(), led, since = topic.since](Task& task) {
                     if (!led->is_closed && host_->report_use(task, p_.key, led->group, since))
                       led->used_since = since;
                     led->reports_use = false;
                   });
  return true;
}

Queued<QueueDelivery> QueueLeader::acquire(Task& task, const Led& led, queue::Member member,
                                           const queue::FetchLimits& limits) {
  if (awaits_coordinator(led))
    return std::unexpected(QueueError{QueueFault::kTimedOut, "the queue is not in use yet"});
  queue::Selection selection{limits, member};
  Faulty<std::vector<Slice>> batches;
  if (const Result<Mutex::Lock> turn = led->fetching.lock(task); turn && !led->is_closed) {
    batches = select(task, *led, selection);
    // The caller comes back at once, and what was passed over may all have been in memory.
    if (batches && batches->empty() && selection.is_done) task.scheduler().yield(task);
  }
  QueueDelivery delivery;
  if (led->is_closed) return delivery;
  const queue::Conditions at = conditions();
  if (batches && !task.cancelled()) delivery.acquired = led->decider.lock(selection, at);
  if (led->woken == member) led->woken_until = {};
  follow_up(led, at);
  if (task.cancelled())
    return std::unexpected(QueueError{QueueFault::kTimedOut, "the request was cancelled"});
  // The request goes on with its other partitions, and asks here again after a pause.
  if (!batches && batches.error().what == PartitionFault::kTimedOut)
    return std::unexpected(QueueError{QueueFault::kTimedOut, batches.error().message});
  if (!batches) return std::unexpected(QueueError{QueueFault::kStorage, batches.error().message});
  if (delivery.acquired.empty()) return delivery;

  for (const Slice& batch : *batches)
    if (Slice part = queue::part_to_deliver(batch, delivery.acquired); !part.empty()) {
      delivery.size_bytes += part.size();
      delivery.batches.push_back(std::move(part));
    }
  for (const queue::Acquired& range : delivery.acquired) delivery.records += range.span.size();
  CHECK(!limits.is_exact || delivery.records <= limits.records, "I-Q4 the record limit is exact");
  delivery.is_last_attempt = selection.is_last_attempt;
  delivery.ticket = ticket();
  note_acquired(p_, *led, member, delivery);
  return delivery;
}

void QueueLeader::wake_next(LedQueue& led, const queue::Conditions& at) {
  if (led.waiters.empty()) return;
  auto next = led.waiters.end();
  if (led.woken_until <= at.now && led.decider.has_work(at))
    next = std::ranges::find_if(
        led.waiters, [&](const auto& waiter) { return led.decider.has_work(at, waiter.member); });
  if (next != led.waiters.end()) {
    const LedQueue::Waiter waiter = *next;
    led.waiters.erase(next);
    led.woken = waiter.member;
    led.woken_until = at.now + kTurnMax;
    p_.runtime.note(kNoteWakeMember, [&](Note& note) {
      note.says("wakes member {:x} of {} for {}; {} more are waiting", waiter.member.value,
                escaped(led.group), p_.key.text(), led.waiters.size())
          .about(subject::group(led.group));
    });
    waiter.watch->wake();
  }
  if (!led.waiters.empty() && led.woken_until > at.now) wake_by(led.woken_until);
}

void QueueLeader::watch(const Led& led, const LedQueue::Waiter& waiter) {
  std::erase_if(led->waiters, [&](const auto& other) { return other.watch == waiter.watch; });
  auto place = led->waiters.end();
  while (place != led->waiters.begin() && std::prev(place)->since > waiter.since) --place;
  led->waiters.insert(place, waiter);
  pass_turn(led, waiter.member);
}

void QueueLeader::pass_turn(const Led& led, queue::Member member) {
  if (led->woken == member) led->woken_until = {};
  follow_up(led, conditions());
}

}  // namespace taffrail
