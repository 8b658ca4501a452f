#include "storage/checkpointer.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "runtime/at_once.h"
#include "runtime/limit.h"
#include "storage/log/parts.h"
#include "storage/shrink.h"
#include "storage/store.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteCheckpoint("wal.checkpoint");

}  // namespace

void Checkpointer::start() {
  limit_ = kept_ = segments_worth_keeping();
  running_ = true;
  runtime_.spawn(scope_, "storage/checkpoint", [this](Task& task) { run(task); });
}

void Checkpointer::stop(Task& task) {
  running_ = false;
  scope_.cancel();
  scope_.join(task);
}

void Checkpointer::want_flush(uint32_t slot) {
  if (flush_.insert(slot).second) poke();
}

void Checkpointer::want_flush_through(uint32_t slot, LogIndex index) {
  flush_through_[slot] = std::max(flush_through_[slot], index);
  poke();
}

void Checkpointer::want_unlink(uint32_t slot) { unlink_.insert(slot); }

void Checkpointer::want_erasure(Instant time) {
  erase_at_ = std::min(erase_at_, time);
  poke();
}

size_t Checkpointer::segments_max() const {
  return std::max<size_t>(limit_, 2 * store_.options().wal_segments_kept);
}

bool Checkpointer::holds_too_many() const { return store_.wal().files().held().size() > limit_; }

// Segments are kept so that each log collects whole chunks before a release flushes it, and so that
// uncommitted entries and the states of idle logs are seldom copied forward. Few logs need few
// segments for that, and then fewer files have to be filled with blank sectors.
size_t Checkpointer::segments_worth_keeping() const {
  const StoreOptions& options = store_.options();
  if (options.wal_segment_bytes < options.wal_small_segment_bytes) return options.wal_segments_kept;
  ByteCount wanted = 0;
  for (const LogParts* log : store_.slots()) {
    if (log == nullptr) continue;
    const bool collecting = log->outline.last().index > log->segments.flushed_index();
    wanted += collecting ? options.chunk_bytes * 3 / 2 : options.chunk_bytes / 32;
    wanted += 3 * log->log.uncommitted_wal_bytes();
  }
  return std::min<size_t>(1 + wanted / store_.wal().files().spare_bytes(),
                          options.wal_segments_kept);
}

// A release writes a state for each log, and copies what is not committed. Both limits grow with
// that work, so that it stays a small share.
ByteCount Checkpointer::data_bytes_kept() const {
  return 2 * store_.options().data_file_bytes + 16 * copied_bytes_;
}

bool Checkpointer::is_start_long() const {
  // An idle store has time for it.
  const uint64_t frames = store_.options().wal_frames_kept / (store_.wal().is_idle() ? 16 : 1);
  const uint64_t of_logs = store_.log_count() * (1 + frames / 128);
  return store_.wal().frames_held() > frames + of_logs + copied_bytes_ / 32 ||
         store_.data_files().written_bytes() - data_released_ > data_bytes_kept();
}

bool Checkpointer::is_far_behind() const {
  return store_.data_files().written_bytes() - data_released_ > 2 * data_bytes_kept();
}

Result<> Checkpointer::remove(Task& task, std::shared_ptr<Segment> segment) {
  constexpr ByteCount kAtOnce = 1_MiB;
  // Open the file before it is unlinked.
  Result<std::unique_ptr<File>> file = fail(Errc::kNotFound);
  if (running_ && segment->end() > drawn_limit(runtime_, "storage.removal", kAtOnce, 0))
    file = runtime_.disk().open(task, segment->path(), OpenMode::kWrite);
  TRY(segment->remove(task));
  // A file that is already gone has no space to free.
  if (!file) return {};
  removed_.push_back({std::move(segment), *std::move(file)});
  if (!std::exchange(removing_, true))
    runtime_.spawn(scope_, "storage/removal", [this](Task& remover) { run_removal(remover); });
  return {};
}

void Checkpointer::run_removal(Task& task) {
  constexpr Duration kWhileRead = 100_ms;
  while (!removed_.empty()) {
    // A response to a slow client may hold its segment for days, and must keep no other.
    const auto unread = std::ranges::find_if(removed_, [](const Removed& one) {
      return one.segment.use_count() == 1 && one.segment->file().use_count() <= 1;
    });
    if (unread == removed_.end()) {
      if (!runtime_.sleep_for(task, kWhileRead)) return;
      continue;
    }
    const Removed gone = std::move(*unread);
    removed_.erase(unread);
    // A crash may bring its name back until then, and it would be found cut short.
    const std::string& path = gone.segment->path();
    const Result<> synced = runtime_.disk().sync_directory(task, path.substr(0, path.rfind('/')));
    if (!synced && synced.error().code == Errc::kIo)
      return store_.wal().fail_for_good(synced.error());
    if (!synced) continue;
    ByteCount backlog = 0;
    for (const Removed& next : removed_) backlog += next.segment->end();
    // If truncation fails, closing frees the rest.
    if (!shrink_away(task, runtime_, *gone.file, backlog) && task.cancelled()) return;
  }
  removing_ = false;
}

bool Checkpointer::has_work() const {
  if (!flush_.empty() || !flush_through_.empty() || is_start_long() || holds_too_many() ||
      store_.wal().files().discarded() > 0)
    return true;
  return std::any_of(unlink_.begin(), unlink_.end(), [&](uint32_t slot) {
    const LogParts* log = store_.slots()[slot];
    return log == nullptr || log->segments.start_is_durable();
  });
}

void Checkpointer::run(Task& task) {
  bool full = false;
  while (!task.cancelled() && !store_.wal().failed()) {
    if (erase_at_ <= runtime_.now()) {
      erase_at_ = Instant::never();
      store_.wal().files().discard();
    }
    if (!has_work()) {
      if (!work_.wait(task, erase_at_) && task.cancelled()) return;
      continue;
    }
    const Result<> done = round(task);
    if (done) {
      full = false;
      continue;
    }
    const Errc code = done.error().code;
    if (code == Errc::kCancelled || code == Errc::kClosed) return;
    if (code != Errc::kNoSpace) {
      // A failed sync, or a write-ahead log that no longer reads: what this disk holds is unknown
      // now.
      store_.wal().fail_for_good(done.error());
      return;
    }
    // Nothing is lost: what did not fit is still in the write-ahead log. Refuse new records, or a
    // restart would lack the space to rewrite it.
    store_.wal().files().note_disk_full(done.error());
    if (!std::exchange(full, true))
      runtime_.log().warn("storage",
                          "the disk is full, so records stay in the write-ahead log until segments "
                          "can be written: {}",
                          done.error().text());
    if (!runtime_.sleep_for(task, store_.options().full_disk_retry)) return;
  }
}

Result<> Checkpointer::round(Task& task) {
  // Flush each log once, because under load some log always has more. Skip the flushes if the
  // write-ahead log is so long that its release is more urgent.
  const bool is_long = store_.wal().files().held().size() > segments_max();
  const std::set<uint32_t> flush_now = is_long ? std::set<uint32_t>{} : flush_;
  Result<> flushed;
  for (const uint32_t slot : flush_now) {
    flushed = flush(task, slot, std::nullopt);
    // I-S11: only the removals below may give the flush its space.
    if (!flushed && flushed.error().code == Errc::kNoSpace) break;
    TRY(flushed);
    const LogParts* log = store_.slots()[slot];
    if (log == nullptr || !log->tail.is_flush_due()) flush_.erase(slot);
  }
  const std::set<uint32_t> unlink = unlink_;
  for (const uint32_t slot : unlink) {
    const auto lock = TRY(lock_files(task));
    LogParts* log = store_.slots()[slot];
    // The log start may have moved during the wait for the lock.
    if (log != nullptr && !log->segments.start_is_durable()) continue;
    if (log != nullptr) TRY(log->segments.unlink_below_start(task));
    // The log start may have moved again meanwhile.
    if (store_.slots()[slot] == nullptr || !store_.slots()[slot]->segments.has_unlinkable())
      unlink_.erase(slot);
  }
  TRY(flushed);
  for (const auto& [slot, index] : std::exchange(flush_through_, {})) TRY(flush(task, slot, index));
  if (!is_long && is_start_long()) TRY(release_all(task));
  if (const size_t discarded = store_.wal().files().discarded(); discarded > 0) {
    copied_bytes_ = 0;
    TRY(release(task, store_.wal().oldest(discarded)));
    store_.wal().moved_on();
  }
  if (holds_too_many()) {
    kept_ = segments_worth_keeping();
    limit_ = std::max(limit_, kept_);
  }
  if (holds_too_many()) {
    copied_bytes_ = 0;
    // Release all excess segments at once: a group may be longer than a segment, and each release
    // admits another group.
    const size_t too_many = is_long ? store_.wal().files().held().size() - segments_max() : 1;
    const Wal::Oldest oldest = store_.wal().oldest(too_many);
    TRY(release(task, oldest));
    // Compare bytes, not segment counts: new segments arrived during the release. A group takes
    // whole blocks, and so does its mark.
    limit_ = 2 * (copied_bytes_ + 4 * kWalBlock) <= oldest.bytes
                 ? kept_
                 : store_.wal().files().held().size() + 1;
  }
  return {};
}

// Flushes the entries that are worth a write, or all entries through `up_to`.
Result<> Checkpointer::flush(Task& task, uint32_t slot, std::optional<LogIndex> up_to) {
  // Fix the goal once: chasing new commits might never end.
  std::optional<LogIndex> goal = up_to;
  for (;;) {
    const auto lock = TRY(lock_files(task));
    LogParts* log = store_.slots()[slot];
    if (log == nullptr) return {};
    if (!goal) goal = log->outline.committed();
    if (std::min(*goal, log->outline.committed()) <= log->segments.flushed_index()) return {};
    if (!up_to && !log->tail.is_flush_due()) return {};
    TRY(log->tail.flush_chunks(task, up_to.value_or(LogIndex{})));
    store_.wal().moved_on();
    limit_ = kept_;
  }
}

Result<> Checkpointer::release_all(Task& task) {
  const ByteCount written = store_.data_files().written_bytes();
  copied_bytes_ = 0;
  TRY(release(task, store_.wal().written()));
  data_released_ = written;
  store_.wal().moved_on();
  return {};
}

// Moves live entries out of the oldest write-ahead segments: to log segments if they are committed
// and worth a chunk, or were moved before; otherwise forward in the write-ahead log, under its old
// sequence.
Result<> Checkpointer::release(Task& task, const Wal::Oldest& oldest) {
  runtime_.note(kNoteCheckpoint, [&](Note& note) {
    const std::string path =
        wal_segment_path(store_.options().directory, store_.wal().files().held().front()->number);
    note.says(
            "begins a checkpoint to release the frames below {}; it holds {} write-ahead files "
            "from {} on",
            oldest.floor.value, store_.wal().files().held().size(), path)
        .about(subject::file(path));
  });
  const size_t slots = store_.slots().size();

  for (uint32_t slot = 0; slot < slots; ++slot) {
    const LogParts* log = store_.slots()[slot];
    if (log == nullptr) continue;
    if (const auto last = log->tail.flush_due_before(oldest.end)) TRY(flush(task, slot, last));
  }
  const auto lock = TRY(lock_files(task));
  const uint64_t checkpoint = store_.data_files().begin_checkpoint();
  TRY(sync_all(task));
  store_.wal().begin_release();
  const Result<> released = release_below(task, oldest);
  store_.wal().end_release();
  if (released) store_.data_files().end_checkpoint(checkpoint);
  return released;
}

// Syncs many files at once, so that the file system batches them into one journal commit.
Result<> Checkpointer::sync_all(Task& task) {
  constexpr size_t kAtOnce = 16;
  std::vector<uint32_t> slots;
  for (uint32_t slot = 0; slot < store_.slots().size(); ++slot)
    if (const LogParts* log = store_.slots()[slot]; log != nullptr && log->segments.unsynced())
      slots.push_back(slot);
  return for_each_at_once(task, runtime_, "storage/sync", std::span(slots), kAtOnce,
                          [this](Task& one, uint32_t slot) {
                            LogParts* log = store_.slots()[slot];
                            return log == nullptr ? Result<>() : log->segments.sync(one);
                          });
}

Result<> Checkpointer::release_below(Task& task, const Wal::Oldest& oldest) {
  const size_t slots = store_.slots().size();
  for (uint32_t slot = 0; slot < slots; ++slot)
    if (LogParts* log = store_.slots()[slot])
      TRY(log->frames.copy_forward(task, log->tail, oldest.end, copied_bytes_));
  TRY(store_.wal().wait_durable(task, store_.wal().last()));
  return store_.wal().release_below(task, oldest.floor);
}

Result<> Checkpointer::save_states(Task& task) {
  uint64_t checkpoint = 0;
  {
    const auto lock = TRY(lock_files(task));
    checkpoint = store_.data_files().begin_checkpoint();
    TRY(sync_all(task));
    for (LogParts* log : store_.slots())
      if (log != nullptr) log->frames.queue_state_if_synced();
  }
  // Without the lock: on a full disk this waits for removals, which need it.
  TRY(store_.wal().wait_durable(task, store_.wal().last()));
  store_.data_files().end_checkpoint(checkpoint);
  return {};
}

Result<> Checkpointer::checkpoint(Task& task) {
  const size_t slots = store_.slots().size();
  for (uint32_t slot = 0; slot < slots; ++slot) TRY(flush(task, slot, LogIndex(INT64_MAX)));
  TRY(save_states(task));
  const uint64_t current = store_.wal().files().current().number;
  while (store_.wal().files().held().front()->number < current)
    TRY(release(task, store_.wal().oldest(1)));
  return {};
}

// A caller joins only a hold that began after its call, so that no hold is prolonged for ever.
Result<std::shared_ptr<Mutex::Lock>> Checkpointer::share_files(Task& task) {
  constexpr int kSharersMax = 16;
  const uint64_t called_after = times_shared_;
  const Mutex::Lock next = TRY(next_sharer_.lock(task));
  if (times_shared_ != called_after && !shared_.expired() && shared_.use_count() < kSharersMax)
    return shared_.lock();
  auto held = std::make_shared<Mutex::Lock>(TRY(files_.lock(task)));
  shared_ = held;
  ++times_shared_;
  return held;
}

}  // namespace taffrail
