#include "partition/queues/queue_index.h"

#include <fmt/core.h>

#include "partition/partition_state.h"
#include "runtime/limit.h"
#include "storage/scratch_name.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteBuildIndex("queue.build_index");
const NoteKind kNoteFlushIndex("queue.flush_index");

/// An index may always buffer the first size, and never more than the second.
constexpr ByteCount kIndexBufferMin = 4_KiB;
constexpr ByteCount kIndexBufferMax = 256_KiB;
constexpr Duration kIndexPoll = 250_ms;
constexpr Duration kIndexPauseMax = 10_s;

}  // namespace

QueueIndex::QueueIndex(PartitionState& partition, QueueHost& host, queue::ParkedBy by)
    : p_(partition),
      host_(host),
      rules_(std::make_shared<const queue::Rules>(queue::Rules{.parked_by = by})),
      reader_(partition) {}

void QueueIndex::need(queue::Span offsets) {
  needed_ = offsets;
  if (first_needed() < covered_.first || awaited_ > covered_.end) wake_.notify_all();
}

void QueueIndex::close() {
  is_closed_ = true;
  files_ = nullptr;
  wake_.notify_all();
}

Offset QueueIndex::first_needed() const { return std::max(needed_.first, p_.log_start.visible()); }

void QueueIndex::count_buffer() {
  host_.budget.index_bytes -= std::exchange(counted_bytes_, files_ ? files_->buffered_bytes() : 0);
  host_.budget.index_bytes += counted_bytes_;
}

// Adds the next batch. A search or close() may discard the files during any wait.
Result<> QueueIndex::extend(Task& task, Offset end) {
  const std::shared_ptr<PlaceFiles> files = files_;
  const auto read = reader_.examine(task, {covered_.end, end}, rules_);
  if (!read && covered_.end < p_.log_start.visible()) return {};
  if (!read) return fail(Errc::kIo, read.error().message);
  for (const queue::Run& run : read->facts->runs) {
    const uint64_t value = rules_->needs_keys()
                               ? run.key
                               : static_cast<uint64_t>(std::max<int64_t>(run.deliver_at_ms, 0));
    while (value != 0 && run.can_park && covered_.end < run.span.end) {
      files->add({value, std::exchange(covered_.end, covered_.end + 1)});
      count_buffer();
      const bool is_scarce = host_.budget.index_bytes >= host_.budget.index_bytes_max;
      if (files->buffered_bytes() <
          drawn_limit(p_.runtime, "queue.index", is_scarce ? kIndexBufferMin : kIndexBufferMax, 0))
        continue;
      p_.runtime.note(kNoteFlushIndex, [&](Note& note) {
        note.says("writes the index of {} up to offset {}", p_.key.text(), covered_.end.value)
            .about(subject::log(p_.key.text()));
      });
      covered_.first = std::max(covered_.first, first_needed());
      const Result<> flushed = files->flush(task, covered_.first);
      if (!flushed) files_ = nullptr;
      if (!files_) return flushed;
    }
    covered_.end = std::max(covered_.end, run.span.end);
  }
  return {};
}

void QueueIndex::run(Task& task) {
  for (Duration pause = kIndexPoll; !is_closed_ && !task.cancelled(); count_buffer()) {
    if (const Offset from = first_needed();
        !files_ || from < covered_.first || from > covered_.end) {
      p_.runtime.note(kNoteBuildIndex, [&](Note& note) {
        note.says("begins to index the parked records of {} at offset {}", p_.key.text(),
                  from.value)
            .about(subject::log(p_.key.text()));
      });
      files_ = std::make_shared<PlaceFiles>(
          p_.runtime, fmt::format("{}/{}", p_.log.store().options().directory, kScratchFile),
          host_.index_naming);
      covered_ = {from, from};
    }
    const Offset end = std::min({p_.owner.view().high_watermark, p_.applier.next_offset(),
                                 std::max(needed_.end, awaited_)});
    if (covered_.end >= end) {
      pause = kIndexPoll;
      error_.clear();
      reader_.expire(Instant::never());
      extended_.notify_all();
      (void)wake_.wait(task, p_.runtime.now() + kIndexPoll);
    } else if (const Result<> extended = extend(task, end)) {
      if (covered_.end >= awaited_) extended_.notify_all();
      task.scheduler().yield(task);
    } else {
      error_ = extended.error().message;
      (void)p_.runtime.sleep_for(task, std::exchange(pause, std::min(pause * 2, kIndexPauseMax)));
    }
  }
  files_ = nullptr;
  count_buffer();
}

Result<queue::FoundPlaces> QueueIndex::find(Task& task, const queue::Search& search,
                                            const queue::Places& range) {
  const auto covers = [&] {
    return files_ && covered_.first <= std::max(search.offsets.first, p_.log_start.visible()) &&
           covered_.end >= search.offsets.end;
  };
  awaited_ = std::max(awaited_, search.offsets.end);
  if (!covers()) wake_.notify_all();
  for (const Instant deadline = p_.runtime.now() + kIndexPoll; !covers();)
    if (!extended_.wait(task, deadline))
      return fail(Errc::kUnavailable,
                  !error_.empty()
                      ? error_
                      : fmt::format("the leader is reading them, and has reached offset {} of {}",
                                    covered_.end.value, search.offsets.end.value));
  const std::shared_ptr<const PlaceFiles> files = files_;
  Result<queue::FoundPlaces> found = files->find(task, range, search.offsets, search.most);
  if (!found && files == files_) files_ = nullptr;
  return found;
}

}  // namespace taffrail
