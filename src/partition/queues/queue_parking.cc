// A leader's reads for parked records: to admit them, to follow the oldest, and for an operator who
// lists or cancels scheduled records. None of them holds up a fetch.
#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "partition/queues/queue_index.h"
#include "partition/queues/queue_leader.h"

namespace taffrail {
namespace {

const NoteKind kNoteSearchParked("queue.search_parked");
const NoteKind kNoteCancelRecord("queue.cancel");

constexpr Duration kParkedRetry = 50_ms;
constexpr Duration kParkedRetryMax = 2_s;
/// So many bytes are read for the oldest record between two searches.
constexpr ByteCount kBytesForOldest = 512_KiB;
/// One call of Queues::scheduled() reads about so many bytes, or offsets.
constexpr ByteCount kListedBytesMax = 16_MiB;
constexpr int64_t kListedOffsetsMax = 500'000;

// The records are read by offset, so that each batch is read once.
Result<std::vector<queue::Run>> runs_at(Task& task, PartitionState& s, QueueReader& reader,
                                        const queue::Search& search,
                                        std::span<const queue::Place> places) {
  std::vector<size_t> order(places.size());
  std::iota(order.begin(), order.end(), size_t{0});
  std::ranges::sort(order, {}, [&](size_t i) { return places[i].offset; });
  std::vector<queue::Run> runs(places.size());
  const queue::BatchFacts* facts = nullptr;
  for (const size_t i : order) {
    const queue::Span one{places[i].offset, places[i].offset + 1};
    if (facts == nullptr || facts->span().end < one.end) {
      task.scheduler().yield(task);
      const auto read = reader.examine(task, one, search.rules);
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (!read && one.first >= s.log_start.visible())
        return fail(Errc::kIo, fmt::format("the leader cannot read offset {}", one.first.value));
      facts = read ? read->facts : nullptr;
    }
    runs[i] =
        facts != nullptr ? facts->run_at(one.first) : queue::Run{one, queue::Reason::kDeleted};
  }
  return runs;
}

Offset readable_end_of(const PartitionState& s, const LedQueue& led) {
  const ReadView view = s.owner.view();
  return led.decider.config().read_committed ? view.last_stable : view.high_watermark;
}

// The facts hold under the queue's present rules.
Queued<const queue::BatchFacts*> examine_for_operator(Task& task, QueueReader& reader,
                                                      const LedQueue& led, queue::Span wanted) {
  const auto read = reader.examine(task, wanted, led.decider.rules());
  if (task.cancelled())
    return std::unexpected(QueueError{QueueFault::kTimedOut, "the request was cancelled"});
  if (!read && read.error().what != PartitionFault::kOutOfRange)
    return std::unexpected(QueueError{QueueFault::kStorage, read.error().message});
  if (!read || led.is_closed || read->facts->rules != led.decider.rules())
    return std::unexpected(QueueError{QueueFault::kNotReady, "the queue has just changed"});
  return read->facts;
}

}  // namespace

void QueueLeader::begin_admitting(const Led& led, const queue::Conditions& at) {
  if (led->admits) return;
  if (!led->decider.wants_search(at) && !led->decider.wanted_for_oldest())
    return led->parked_error.clear();
  led->admits = true;
  p_.runtime.spawn(
      p_.scope, "partition/parked", [this, self = shared_from_this(), led](Task& task) {
        Result<> followed;
        // A damaged log is read again seldom, but the oldest record must not hold up the searches.
        for (Instant follow_at; !led->is_closed;) {
          QueueReader reader(p_);  // What it keeps must not be older than the index.
          const Result<> admitted = admit_parked(task, led, reader);
          if (followed || p_.runtime.now() >= follow_at) {
            followed = follow_oldest(task, led, reader);
            follow_at = p_.runtime.now() + kParkedRetryMax;
          }
          if (admitted && followed) break;
          led->parked_error = (admitted ? followed : admitted).error().message;
          const bool is_damaged = !admitted && admitted.error().code != Errc::kUnavailable;
          if (!p_.runtime.sleep_for(task, is_damaged ? kParkedRetryMax : kParkedRetry)) return;
        }
        led->parked_error.clear();
        led->admits = false;
        if (!led->is_closed) follow_up(led, conditions());
      });
}

Result<> QueueLeader::admit_parked(Task& task, const Led& led, QueueReader& reader) {
  if (!led->decider.wants_search(conditions())) return {};
  const queue::Search search = led->decider.begin_search(conditions());
  const std::shared_ptr<QueueIndex> index = p_.queues.index(search.by);
  if (!index) return fail(Errc::kUnavailable, "their parking is not committed yet");
  p_.runtime.note(kNoteSearchParked, [&](Note& note) {
    note.says("looks for parked records of {} in {}, from offset {} to {}", escaped(led->group),
              p_.key.text(), search.offsets.first.value, search.offsets.end.value - 1)
        .about(subject::group(led->group))
        .about(subject::log(p_.key.text()));
  });
  for (const queue::Places& range : search.ranges) {
    const queue::FoundPlaces found = TRY(index->find(task, search, range));
    const std::vector<queue::Run> runs = TRY(runs_at(task, p_, reader, search, found.places));
    if (led->is_closed) break;
    const queue::Conditions at = conditions();
    led->decider.admit_found(search, range, found, runs, at);
    follow_up(led, at);
  }
  return {};
}

Result<> QueueLeader::follow_oldest(Task& task, const Led& led, QueueReader& reader) {
  for (ByteCount bytes = 0; bytes < kBytesForOldest && !led->is_closed;) {
    const std::optional<queue::Span> wanted = led->decider.wanted_for_oldest();
    if (!wanted) break;
    const auto read = reader.examine(task, *wanted, led->decider.rules());
    if (!read)
      return fail(Errc::kIo, fmt::format("the leader cannot read offset {}", wanted->first.value));
    if (!led->is_closed) led->decider.offer_for_oldest(*read->facts);
    bytes += read->facts->size_bytes;
  }
  return {};
}

Queued<ScheduledRecords> QueueLeader::scheduled(Task& task, const Led& led, Offset from,
                                                size_t most) {
  ScheduledRecords out;
  QueueReader reader(p_);
  ByteCount bytes = 0;
  for (int64_t offsets = 0; led->decider.rules()->obeys_headers;) {
    from = std::max({from, led->decider.queue().first_unfinished(from), p_.log_start.visible()});
    const Offset end = readable_end_of(p_, *led);
    if (from >= end) break;
    if (bytes >= kListedBytesMax || offsets >= kListedOffsetsMax) {
      out.next = from;
      break;
    }
    const queue::BatchFacts* facts = TRY(examine_for_operator(task, reader, *led, {from, end}));
    const int64_t now_ms = std::max<int64_t>(conditions().wall.ms, 0);
    for (const queue::Run& run : facts->runs) {
      if (run.deliver_at_ms <= now_ms) continue;
      led->decider.pending_in(run).for_each({from, end}, [&](queue::Span span, queue::NoValue) {
        out.count += span.size();
        for (Offset offset = span.first; offset < span.end; ++offset) {
          const queue::Place place{static_cast<uint64_t>(run.deliver_at_ms), offset};
          if (out.earliest.size() >= most && (most == 0 || place > *out.earliest.rbegin())) break;
          out.earliest.insert(place);
          if (out.earliest.size() > most) out.earliest.erase(std::prev(out.earliest.end()));
        }
      });
    }
    bytes += facts->size_bytes;
    offsets += facts->span().size();
    from = facts->span().end;
    task.scheduler().yield(task);
  }
  return out;
}

Queued<QueueTicket> QueueLeader::cancel(Task& task, const Led& led, Offset offset) {
  if (offset < p_.log_start.visible() || offset >= readable_end_of(p_, *led))
    return std::unexpected(QueueError{
        QueueFault::kNotHeld, fmt::format("the queue has no record at offset {}", offset.value)});
  QueueReader reader(p_);
  const queue::BatchFacts* facts =
      TRY(examine_for_operator(task, reader, *led, {offset, offset + 1}));
  const queue::Conditions at = conditions();
  const auto cancelled = led->decider.cancel(facts->run_at(offset), at);
  follow_up(led, at);
  if (!cancelled) return std::unexpected(queue_error_of(cancelled.error()));
  p_.runtime.note(kNoteCancelRecord, [&](Note& note) {
    note.says("cancels offset {} of {} for {}", offset.value, p_.key.text(), escaped(led->group))
        .about(subject::group(led->group))
        .about(subject::offsets(p_.key.text(), offset.value, offset.value));
  });
  return ticket();
}

}  // namespace taffrail
