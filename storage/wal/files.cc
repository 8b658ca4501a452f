#include "storage/wal/files.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "storage/recovery/recovery.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteDiskFull("wal.disk_full");
const NoteKind kNoteWalReuse("wal.reuse");
const NoteKind kNoteWalLend("wal.lend");
const NoteKind kNoteWalGrow("wal.grow");
const NoteKind kNoteWalPublish("wal.publish");

constexpr ByteCount kBlanksAtOnce = 256_KiB;
constexpr ByteCount kBlanksPage = 4_KiB;
constexpr ByteCount kBlanksPerSync = 1_MiB;
constexpr Duration kFirstSpareAfter = 500_ms;

std::string reserve_path(std::string_view directory) {
  return fmt::format("{}/wal/reserve", directory);
}

constexpr std::string_view kUnpublished = ".unpublished";

std::string unpublished_path(std::string_view directory, uint64_t number) {
  return fmt::format("{}/wal/{:016x}{}", directory, number, kUnpublished);
}

// Frees up to `bytes` of the reserve. False if it is empty.
Result<bool> take_from_reserve(Task& task, Disk& disk, std::string_view directory,
                               ByteCount bytes) {
  const auto file = disk.open(task, reserve_path(directory), OpenMode::kWrite);
  if (!file && file.error().code == Errc::kNotFound) return false;
  if (!file) return std::unexpected(file.error());
  const ByteCount size = TRY((*file)->size(task));
  if (size == 0) return false;
  TRY((*file)->truncate(task, size - std::min(size, bytes)));
  return true;
}

// Removed segments hold their space until the removal is durable, and an earlier start may have
// crashed before that.
Result<> finish_removals(Task& task, Disk& disk, const std::string& logs) {
  for (const std::string& name : TRY(disk.list(task, logs)))
    if (parse_log_directory(name)) TRY(disk.sync_directory(task, fmt::format("{}/{}", logs, name)));
  return disk.sync_directory(task, logs);
}

Result<> write_blanks(Task& task, WalFile& file, const WalOwner& owner, uint64_t from,
                      uint64_t to) {
  for (uint64_t at = from; at < to; at += kBlanksAtOnce) {
    const Slice blanks =
        stamp_wal({owner, file.number, at}, {}, std::min<uint64_t>(kBlanksAtOnce, to - at));
    TRY(file.file->write_at(task, at, blanks.view()));
  }
  return {};
}

}  // namespace

Result<> make_space_for_start(Task& task, Disk& disk, StoreOptions& options) {
  const std::string wal = options.directory + "/wal";
  bool removed = false;
  for (const std::string& name : TRY(disk.list(task, wal))) {
    if (!name.ends_with(kUnpublished)) continue;
    TRY(disk.remove(task, fmt::format("{}/{}", wal, name)));
    removed = true;
  }
  // A file's space is free only once its removal is durable.
  if (removed) TRY(disk.sync_directory(task, wal));
  const ByteCount little = options.wal_first_segment_bytes;
  const Result<DiskSpace> space = disk.space(task);
  // Some eight segments are in use under load, and as much as one and more is kept for a start.
  constexpr ByteCount kShare = 32;
  const ByteCount total = space ? space->total : UINT64_MAX;
  const ByteCount fits = std::max(little, total / kShare / kBlanksAtOnce * kBlanksAtOnce);
  options.data_file_bytes = std::min(options.data_file_bytes, fits);
  if (fits < options.wal_segment_bytes) {
    options.wal_segment_bytes = fits;
    options.wal_group_bytes_max = std::min(options.wal_group_bytes_max, fits / 2);
  }
  if (space && space->free < options.wal_segment_bytes)
    TRY(finish_removals(task, disk, options.directory + "/logs"));
  if (space && space->free < little) TRY(take_from_reserve(task, disk, options.directory, little));
  return {};
}

Result<> WalFiles::make_first(Task& task) {
  CHECK(files_.empty(), "a log starts once");
  Result<std::shared_ptr<WalFile>> first = make_file(task, options_.wal_first_segment_bytes);
  while (
      !first && first.error().code == Errc::kNoSpace &&
      TRY(take_from_reserve(task, runtime_.disk(), directory_, options_.wal_first_segment_bytes)))
    first = make_file(task, options_.wal_first_segment_bytes);
  files_.push_back(TRY(std::move(first)));
  return {};
}

Result<> WalFiles::publish(Task& task) {
  CHECK(!published_ && files_.size() == 1, "a log is published once, in one segment");
  WalFile& file = *files_.front();
  const uint64_t first = wal_round_up(options_.wal_first_segment_bytes);
  if (file.capacity < file.end + first / 2) {
    // Grow the file so that the first appends need not wait for a new segment. Failure is harmless:
    // removing the old segments frees space.
    const bool grown = file.file->allocate(task, file.end + first).has_value();
    file.capacity = grown ? file.end + first : std::max(file.capacity, file.end);
    TRY(write_blanks(task, file, options_.owner, file.end,
                     wal_round_up(TRY(file.file->size(task)))));
    // A file that is shorter than its header says was cut (wal/scan.cc).
    const std::string header =
        encode_wal_segment_header({file.number, options_.owner, file.capacity, true});
    TRY(file.file->write_at(task, 0, as_bytes(header)));
    TRY(file.file->sync(task));
  }
  const std::string path = wal_segment_path(directory_, file.number);
  runtime_.note(kNoteWalPublish, [&](Note& note) {
    note.says("replaces the old write-ahead log with {}", path)
        .about(subject::file(file.path))
        .about(subject::file(path));
  });
  TRY(runtime_.disk().rename(task, file.path, path));
  TRY(runtime_.disk().sync_directory(task, directory_ + "/wal"));
  file.path = path;
  published_ = true;
  return {};
}

Result<bool> WalFiles::give_up_reserve(Task& task, ByteCount bytes) {
  const auto lock = TRY(resizing_reserve_.lock(task));
  reserve_ = 0;
  reserve_size_ -= std::min(reserve_size_, bytes);
  return take_from_reserve(task, runtime_.disk(), directory_, bytes);
}

Result<> WalFiles::lend_reserve(Task& task, ByteCount bytes, const Error& full) {
  note_disk_full(full);
  const auto lock = TRY(resizing_reserve_.lock(task));
  bytes = round_up_to(kBlanksPage, bytes);
  if (reserve_size_ < reserve_needed() + bytes) return std::unexpected(full);
  runtime_.note(kNoteWalLend, [&](Note& note) {
    note.says("frees {} of the {} bytes in {}", bytes, reserve_size_, reserve_path(directory_));
  });
  reserve_ = admissible_ = free_bytes_ = 0;
  reserve_size_ -= bytes;
  TRY(take_from_reserve(task, runtime_.disk(), directory_, bytes));
  return {};
}

// A group lies within one file. A file that was made from the reserve is too small for any record.
bool WalFiles::admit_records(ByteCount queued, ByteCount bytes) {
  const ByteCount rest = current().capacity - std::min(current().capacity, current().end);
  const ByteCount space = std::max(rest, spare_ ? spare_->capacity : 0);
  const ByteCount needed = group_bytes_ + queued + bytes + options_.wal_first_segment_bytes;
  // A full disk may have space for further files, which are made only when a group waits for one.
  // Records take that space twice, because they are also written to segments.
  if (bytes > admissible_ || needed > std::max(space, free_bytes_ / 2)) return false;
  free_bytes_ -= std::min(free_bytes_, 2 * bytes);
  admissible_ -= bytes;
  return true;
}

Result<const WalFile*> WalFiles::make_space(Task& task, uint64_t size) {
  group_bytes_ = size;
  const auto fits = [size](const WalFile& file) {
    // A group larger than a whole segment has one to itself, which then grows. After each there is
    // space for the last mark.
    return file.end + size + kWalBlock <= file.capacity || file.end == kWalBlock;
  };
  if (!published_ || (fits(current()) && !leaves_segment())) {
    TRY(make_space(task, current(), size + kWalBlock));
    return nullptr;
  }
  while (!spare_) {
    prepare_.notify_one();
    if (TRY(grow_without_spare(task, size + kWalBlock))) return nullptr;
    if (spare_) break;
    if (closing_ && disk_full_)
      return fail(Errc::kNoSpace, "no space for the next write-ahead file");
    if (failed_) return std::unexpected(*failed_);
    ++stats_.spare_waits;
    starved_ = true;
    prepare_.notify_one();
    const Result<> woken = prepared_.wait(task);
    starved_ = false;
    TRY(woken);
    if (failed_) return std::unexpected(*failed_);
  }
  return spare_.get();
}

Result<> WalFiles::roll(Task& task, uint64_t size) {
  CHECK(spare_ && spare_->number > current().number,
        "files are used in the order of their numbers");
  files_.push_back(std::move(spare_));
  prepare_.notify_one();
  return make_space(task, current(), size + kWalBlock);
}

void WalFiles::retire(size_t count) {
  CHECK(count < files_.size(), "the current file stays");
  for (; count > 0; --count) {
    retired_.push_back(std::move(files_.front()));
    files_.pop_front();
  }
  prepare_.notify_one();
}

void WalFiles::discard() {
  // A recycled spare is written to in its turn, so that the numbers have no gap.
  const bool spare_is_blank = spare_ && !spare_->recycled;
  discarded_below_ = spare_is_blank ? spare_->number : next_segment_;
  writer_.notify_one();
  prepare_.notify_one();
}

// Without a spare the log stays where it is, so that a full disk does not stop it.
bool WalFiles::leaves_segment() const {
  return spare_ && !closing_ && current().number < discarded_below_;
}

size_t WalFiles::discarded() const {
  if (current().number < discarded_below_) return 0;
  return static_cast<size_t>(std::ranges::count_if(
      files_, [this](const auto& file) { return file->number < discarded_below_; }));
}

void WalFiles::note_disk_full(const Error& error) {
  // An eighth of the reserve stays for lend_reserve().
  admissible_ = reserve_size_ - std::min(reserve_size_, reserve_needed() + reserve_size_ / 8);
  if (std::exchange(disk_full_, true)) return;
  runtime_.note(kNoteDiskFull, [&](Note& note) {
    note.says("finds the disk of {} full: {}", directory_, error.text());
  });
  runtime_.log().error("storage",
                       "{}: the disk is full; new records are refused until space is freed: {}",
                       directory_, error.text());
  prepare_.notify_one();  // The preparer detects when space is back.
}

void WalFiles::set_in_flight(bool in_flight) {
  CHECK(in_flight != in_flight_, "W2 one group at a time");
  in_flight_ = in_flight;
}

void WalFiles::on_closing() {
  closing_ = true;
  prepare_.notify_all();
  prepared_.notify_all();
}

void WalFiles::on_failed(const Error& error) {
  failed_ = error;
  prepared_.notify_all();
  prepare_.notify_all();
}

// Makes sure that `size` bytes fit after the file's end, and waits for disk space if it must.
Result<> WalFiles::make_space(Task& task, WalFile& file, uint64_t size) {
  while (file.end + size > std::max(file.capacity, file.grown_to)) {
    // No start looks at a file that is not published, so it needs no blank sectors.
    const Result<> made =
        published_ ? grow(task, file, file.end + size) : file.file->allocate(task, file.end + size);
    if (made) return {};
    if (made.error().code != Errc::kNoSpace || closing_) return made;
    if (!published_ && TRY(take_from_reserve(task, runtime_.disk(), directory_, size))) continue;
    const Result<> lent =
        lend_reserve(task, file.end + size - std::max(file.capacity, file.grown_to), made.error());
    if (lent) continue;
    if (lent.error().code != Errc::kNoSpace) return lent;
    TRY(runtime_.sleep_for(task, options_.full_disk_retry));
  }
  return {};
}

// Makes `size` more bytes fit into the current file, which is full while the spare is not ready.
// Returns false if the disk has no space for that, or if the file has grown too much.
Result<bool> WalFiles::grow_without_spare(Task& task, uint64_t size) {
  WalFile& file = current();
  if (file.end + size <= file.grown_to) return true;
  if (disk_full_) return false;
  // The preparer may be stuck, for example without a file descriptor. It then does not enlarge the
  // reserve, and no checkpoint can release the current file.
  if (file.end > file.capacity + options_.wal_segment_bytes) return false;
  const ByteCount step = wal_round_up(std::min(kBlanksAtOnce, file.capacity / 4));
  const uint64_t to = round_up_to(step, file.end + size);
  if (TRY(free_for_us(task)) < to - file.end) return false;
  const Result<> grown = grow(task, file, to);
  if (!grown && grown.error().code != Errc::kNoSpace) return std::unexpected(grown.error());
  return grown.has_value();
}

// W5: the new sectors are blank, durably, before a group is written to them. The write of a group
// makes only its own bytes durable, so the sync here is needed.
Result<> WalFiles::grow(Task& task, WalFile& file, uint64_t to) {
  const uint64_t from = std::max(file.capacity, file.grown_to);
  runtime_.note(kNoteWalGrow, [&](Note& note) {
    note.says("extends {} from {} to {} bytes", file.path, from, to)
        .about(subject::file(file.path));
  });
  TRY(file.file->allocate(task, to));
  TRY(write_blanks(task, file, options_.owner, from, to));
  TRY(file.file->sync(task));
  file.grown_to = to;
  ++stats_.growths;
  return {};
}

// --- The preparing fiber. ---

// Released files are kept for reuse even when a spare is ready, because filling new ones would
// double the writes. The checkpointer releases in bursts, so keep a few and remove the rest.
constexpr size_t kFilesPerKept = 2;

bool WalFiles::keeps_retired() const {
  if (!retired_.empty() && retired_.front()->number < discarded_below_) return false;
  return files_.size() + retired_.size() <= kFilesPerKept * options_.wal_segments_kept;
}

bool WalFiles::is_prepared() const {
  return !disk_full_ && (spare_ || awaits_release()) && reserve_ >= reserve_wanted() &&
         (retired_.empty() || keeps_retired());
}

// A file that is about to be released saves filling a new one. The wait for it ends when the
// current file is half full.
bool WalFiles::awaits_release() const {
  return retired_.empty() && current().end <= current().capacity / 2 && !starved_ &&
         current().number >= discarded_below_ && listener_.releases_soon();
}

// Every byte of a new file is written once more than the log needs, so files stay small while two
// of them are enough.
ByteCount WalFiles::spare_bytes() const {
  ByteCount size = options_.wal_small_segment_bytes;
  while (size < current().capacity) size *= 2;
  return std::min(files_.size() > 2 ? 2 * size : size, options_.wal_segment_bytes);
}

// Called after each group. The spare is filled four times as fast as the current file, so that it
// is ready in time.
void WalFiles::allow_filling(ByteCount group_bytes) {
  constexpr ByteCount kLeast = 32_KiB;
  last_group_at_ = runtime_.now();
  group_bytes_ = 0;
  if (spare_) return;
  fill_allowance_ = std::max(fill_allowance_ + 4 * group_bytes, kLeast);
  may_fill_.notify_one();
  if (current().end > current().capacity / 2) prepare_.notify_one();
}

// A sync also waits for the blank sectors that the disk has received, so they are written in small
// pieces between groups. Returns the size of the next piece, at least a page.
Result<ByteCount> WalFiles::await_turn_to_fill(Task& task) {
  constexpr Duration kIdleAfter = 2_ms;
  constexpr Duration kWaitMax = 100_ms;
  const Instant latest = runtime_.now() + kWaitMax;
  while (fill_allowance_ < kBlanksPage) {
    const Instant until = in_flight_ ? latest : std::min(latest, last_group_at_ + kIdleAfter);
    if (!published_ || runtime_.now() >= until) return kBlanksAtOnce;
    if (!may_fill_.wait(task, until) && task.cancelled()) return fail(Errc::kCancelled);
  }
  const ByteCount piece = std::min(fill_allowance_, kBlanksAtOnce);
  fill_allowance_ -= piece;
  return piece;
}

Result<> WalFiles::run_preparer(Task& task) {
  // Delay the first spare: filling it would queue ahead of the first records. The writer wakes us
  // early if the first segment gets half full.
  (void)prepare_.wait(task, runtime_.now() + kFirstSpareAfter);
  while (!failed_ && !task.cancelled()) {
    if (is_prepared()) {
      if (!prepare_.wait(task)) break;
      continue;
    }
    const Result<> prepared = prepare(task);
    if (leaves_segment()) writer_.notify_one();
    if (prepared) continue;
    if (prepared.error().code == Errc::kCancelled) break;
    if (prepared.error().code != Errc::kNoSpace) return prepared;
    // Nothing is lost: appends queue up, and callers that see disk_full() refuse more.
    note_disk_full(prepared.error());
    if (closing_) prepared_.notify_all();  // Closing does not wait for space.
    if (!runtime_.sleep_for(task, options_.full_disk_retry)) break;
  }
  return {};
}

// One thing at a time, what matters most first.
Result<> WalFiles::prepare(Task& task) {
  if (!retired_.empty() && (!spare_ || disk_full_ || !keeps_retired())) return reuse_retired(task);
  if (starved_ && !spare_) return make_spare(task);
  if (reserve_ < reserve_wanted()) return make_reserve(task);
  if (!spare_) return make_spare(task);
  if (!disk_full_) return {};
  if (TRY(free_for_us(task)) == 0)
    return fail(Errc::kNoSpace, "the remaining space is reserved for segments and for deletions");
  disk_full_ = false;
  runtime_.log().info("storage", "{}: there is space again, and new records are accepted",
                      directory_);
  return {};
}

Result<> WalFiles::reuse_retired(Task& task) {
  CHECK(!retired_.empty(), "a segment was released");
  const std::shared_ptr<WalFile> old = std::move(retired_.front());
  retired_.pop_front();
  // A file that a reader holds, or of the wrong size, is removed instead of reused.
  const bool usable = !spare_ && old.use_count() == 1 && old->number >= discarded_below_ &&
                      old->capacity >= spare_bytes() &&
                      old->capacity <= wal_round_up(options_.wal_segment_bytes) &&
                      old->grown_to <= 2 * old->capacity;
  if (usable) {
    Result<std::shared_ptr<WalFile>> again = recycle(task, old);
    if (again) {
      spare_ = *std::move(again);
      ++stats_.segments_recycled;
      prepared_.notify_all();
      return {};
    }
    // On a copy-on-write file system, removing the file frees space.
    if (again.error().code != Errc::kNoSpace) return std::unexpected(again.error());
  }
  const Result<> removed = runtime_.disk().remove(task, old->path);
  if (!removed && removed.error().code != Errc::kNotFound) return removed;
  return {};
}

// How much the log may take. It leaves some to others, and to segments of logs: retention and
// deletions, which give space back, need a little first.
Result<ByteCount> WalFiles::free_for_us(Task& task) {
  const ByteCount margin = options_.wal_segment_bytes / 4;
  const Result<DiskSpace> space = runtime_.disk().space(task);
  if (!space && space.error().code == Errc::kCancelled) return std::unexpected(space.error());
  if (!space) return options_.wal_segment_bytes;  // Unknown: a write will find out.
  free_bytes_ = space->free;
  return space->free > margin ? space->free - margin : 0;
}

// A restart rewrites all unflushed entries. The reserve covers the current entries, and those that
// may arrive before the next call.
ByteCount WalFiles::reserve_wanted() const {
  // A smaller step keeps an empty node small. It is enough only if the rest of the file is smaller.
  const ByteCount small =
      std::min(4 * options_.wal_first_segment_bytes, options_.wal_segment_bytes);
  const bool begins = files_.size() == 1 && current().capacity <= current().end + small / 2;
  const ByteCount step = begins ? small : options_.wal_segment_bytes;
  const ByteCount grain = step / 4;
  return (listener_.unflushed_bytes() + step + grain) / grain * grain;
}

// What a start would write now, with a margin for stamps and headers.
ByteCount WalFiles::reserve_needed() const {
  return (listener_.unflushed_bytes() + options_.wal_first_segment_bytes) / 8 * 9;
}

Result<> WalFiles::make_reserve(Task& task) {
  const auto lock = TRY(resizing_reserve_.lock(task));
  const ByteCount wanted = reserve_wanted();
  const auto file =
      TRY(runtime_.disk().open(task, reserve_path(directory_), OpenMode::kOpenOrCreate));
  const ByteCount size = TRY(file->size(task));
  reserve_size_ = size;
  // A smaller reserve is better than none.
  const ByteCount possible =
      size < wanted ? size + std::min(wanted - size, TRY(free_for_us(task))) : wanted;
  if (size > possible) TRY(file->truncate(task, possible));
  if (size < possible) TRY(file->allocate(task, possible));
  reserve_size_ = possible;
  if (possible < wanted)
    return fail(Errc::kNoSpace, fmt::format("{} more bytes must be reserved for the next start",
                                            wanted - possible));
  reserve_ = wanted;
  return {};
}

// Makes a small segment if space is short: the writes that wait for it may free space.
Result<> WalFiles::make_spare(Task& task) {
  CHECK(spare_ == nullptr, "one spare segment at a time");
  const ByteCount free = TRY(free_for_us(task));
  ByteCount size = spare_bytes();
  const ByteCount small =
      std::min(size, std::max(options_.wal_segment_bytes / 8, options_.wal_first_segment_bytes));
  if (free < size) size = small;
  if (free < size && !starved_)
    return fail(
        Errc::kNoSpace,
        fmt::format("the next write-ahead file needs {} bytes, and {} are available", size, free));
  if (free < size) size = options_.wal_first_segment_bytes;
  Result<std::shared_ptr<WalFile>> made = make_file(task, size);
  if (!made && made.error().code == Errc::kNoSpace && starved_ && free < size) {
    TRY(lend_reserve(task, size, made.error()));
    made = make_file(task, size);
  }
  spare_ = TRY(std::move(made));
  prepared_.notify_all();
  return {};
}

Result<std::shared_ptr<WalFile>> WalFiles::make_file(Task& task, ByteCount capacity) {
  auto made = std::make_shared<WalFile>();
  made->number = next_segment_;
  made->path = published_ ? wal_segment_path(directory_, made->number)
                          : unpublished_path(directory_, made->number);
  made->capacity = std::max<uint64_t>(wal_round_up(capacity), 2 * kWalBlock);
  // A file left by a crash here can be overwritten.
  made->file = TRY(runtime_.disk().open(task, made->path, OpenMode::kOpenOrCreate));
  if (const Result<> filled = fill_file(task, *made); !filled) {
    made->file.reset();
    (void)runtime_.disk().remove(task, made->path);
    return std::unexpected(filled.error());
  }
  made->end = kWalBlock;
  ++next_segment_;
  ++stats_.segments_made;
  return made;
}

Result<> WalFiles::fill_file(Task& task, WalFile& file) {
  // Allocating first detects a full disk before any write.
  TRY(file.file->allocate(task, file.capacity));
  // Blank sectors are written (W5). That also saves the file system a journal entry for each block
  // that a group overwrites (89 against 137 us for 4 KiB).
  const std::string header =
      encode_wal_segment_header({file.number, options_.owner, file.capacity, true});
  TRY(file.file->write_at(task, 0, as_bytes(header)));
  fill_allowance_ = 0;
  for (uint64_t at = kWalBlock; at < file.capacity;) {
    const ByteCount piece = TRY(await_turn_to_fill(task));
    const uint64_t end = std::min(file.capacity, (at + piece) / kBlanksPage * kBlanksPage);
    TRY(write_blanks(task, file, options_.owner, at, end));
    // Where writes are cached, a single sync would send the whole file to the disk at once.
    const bool sync_due = at / kBlanksPerSync != end / kBlanksPerSync && end < file.capacity;
    if (sync_due) TRY(file.file->sync(task));
    at = end;
  }
  TRY(file.file->sync(task));
  return runtime_.disk().sync_directory(task, directory_ + "/wal");
}

// The old content stays where it is: its headers and frames carry the old number, and so do its
// stamps.
Result<std::shared_ptr<WalFile>> WalFiles::recycle(Task& task, std::shared_ptr<WalFile> old) {
  CHECK(old->number < files_.front()->number, "only a released segment is written again");
  const uint64_t number = next_segment_++;
  const std::string path = wal_segment_path(directory_, number);
  runtime_.note(kNoteWalReuse, [&](Note& note) {
    note.says("reuses {} as {}", old->path, path)
        .about(subject::file(old->path))
        .about(subject::file(path));
  });
  TRY(runtime_.disk().rename(task, old->path, path));
  old->number = number;
  old->path = path;
  old->end = kWalBlock;
  old->first = WalSequence();
  old->recycled = true;
  std::string start = encode_wal_segment_header({number, options_.owner, old->capacity, true});
  start.append(as_text(stamp_wal({options_.owner, number, kWalBlock}, {}, kWalBlock).view()));
  TRY(old->file->write_at(task, 0, as_bytes(start)));
  TRY(old->file->sync(task));
  TRY(runtime_.disk().sync_directory(task, directory_ + "/wal"));
  return old;
}

}  // namespace taffrail
