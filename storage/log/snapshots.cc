// Saves a snapshot, and lets a log begin after one.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "runtime/log.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteLogReset("log.reset");

}  // namespace

Result<> Log::save_snapshot(Task& task, Snapshot snapshot) {
  const auto own = TRY(snapshot_.lock(task));
  const auto lock = TRY(store_.checkpointer().share_files(task));
  if (snapshot_.id() &&
      snapshot.last.index < (snapshot_.damaged() ? prefix().index : snapshot_.id()->index + 1))
    return {};
  TRY(snapshot_.write(task, snapshot, frames_));
  return store_.wal().wait_durable(task, frames_.queue_state());
}

Result<> Log::install_snapshot(Task& task, Snapshot snapshot, Offset start, const Entry& config,
                               std::shared_ptr<CompactedFile> compacted) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  const auto is_overtaken = [&] {
    return snapshot.last.index < prefix().index + (segments_.compacted() ? 0 : 1);
  };
  if (is_overtaken()) return {};
  if (!snapshot_.id() || snapshot_.damaged() || snapshot_.id()->index < snapshot.last.index)
    TRY(snapshot_.write(task, snapshot, frames_));
  // Retention and compaction move the prefix without the lock.
  if (is_overtaken()) return {};

  // Committed entries never diverge, so an unreadable one matches the snapshot.
  const bool missing = snapshot.last.index <= committed() && in_hole(snapshot.last.index);
  if (missing || term_at(snapshot.last.index) == snapshot.last.term) {
    // The log continues after the snapshot: only what it covers is dropped.
    if (start > next_offset())
      return fail(
          Errc::kInvalid,
          fmt::format("the snapshot of {} starts at offset {}, but the log ends at offset {}",
                      key_.text(), start.value, next_offset().value));
    const Offset known =
        snapshot.last == prefix() ? prefix_offset() : offset_after(snapshot.last.index);
    if ((compacted || segments_.compacted()) &&
        (snapshot.next_offset < prefix_offset() ||
         (known != kNoOffset && known != snapshot.next_offset)))
      return fail(
          Errc::kInvalid,
          fmt::format(
              "the snapshot of {} does not match the log: entry {} does not end at offset {}",
              key_.text(), snapshot.last.index.value, snapshot.next_offset.value));
    // A hole may hide the membership that is in force at the snapshot's last entry.
    if (std::ranges::any_of(holes(),
                            [&](const auto& hole) { return hole.first <= snapshot.last.index; }))
      outline_.add_config(config);
    set_committed(snapshot.last.index);
    // In a hole only the snapshot tells at which offset the next entry begins.
    std::optional<Offset> first_offset = snapshot.next_offset;
    return store_.wal().wait_durable(
        task, compacted ? install_compacted(snapshot.last, std::move(compacted), start)
                        : begin_at(start, snapshot.last, first_offset));
  }
  store_.runtime().note(kNoteLogReset, [&](Note& note) {
    note.says("discards its log of {}, which ends at {}, for a snapshot up to {}", key_.text(),
              entry_text(last()), entry_text(snapshot.last))
        .about(subject::entries(key_.text(), first_index().value,
                                std::max(last(), snapshot.last).index.value))
        .value("last", snapshot.last.index.value);
    about_offsets(note, key_, start_offset(), next_offset());
  });
  tail_.drop_through(last_index());
  outline_.reset(snapshot.last, snapshot.next_offset, start, {config});
  std::vector<std::shared_ptr<Segment>> old = segments_.reset();
  segments_.set_compacted(std::move(compacted));
  // Nothing of the old log goes before the disk knows that it is over.
  TRY(store_.wal().wait_durable(task, state_beginning(/*reset=*/true)));
  const auto remove_old = [&]() -> Result<> {
    for (auto& segment : old) TRY(store_.checkpointer().remove(task, std::move(segment)));
    return old.empty() ? Result<>()
                       : store_.runtime().disk().sync_directory(task, home_.directory());
  };
  const Result<> removed = remove_old();
  if (removed || task.cancelled()) return removed;
  // The log has begun anew, which Raft must learn. The files hold only committed entries, and so
  // end before the snapshot.
  store_.runtime().log().warn("storage", "cannot remove the replaced files in {}: {}",
                              home_.directory(), removed.error().text());
  return {};
}

}  // namespace taffrail
