#include "storage/wal.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/plant.h"
#include "storage/read_damaged.h"
#include "storage/recovery.h"
#include "storage/wal_format.h"

namespace taffrail {

namespace {

constexpr size_t kZeroesAtOnce = 256u << 10;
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
  for (uint64_t at = from; at < to; at += kZeroesAtOnce) {
    const Slice blanks =
        stamp_wal({owner, file.number, at}, {}, std::min<uint64_t>(kZeroesAtOnce, to - at));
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
  const ByteCount fits = std::max(little, total / kShare / kZeroesAtOnce * kZeroesAtOnce);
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

std::string wal_segment_path(std::string_view directory, uint64_t number) {
  return fmt::format("{}/wal/{:016x}.wal", directory, number);
}

Wal::Wal(Runtime& runtime, const StoreOptions& options, Listener& listener, WalSequence next,
         uint64_t next_segment, DataFiles* data)
    : runtime_(runtime),
      options_(options),
      listener_(listener),
      data_(data),
      directory_(options.directory),
      next_(next),
      written_(next),
      durable_(next - 1),
      next_segment_(next_segment) {}

Wal::~Wal() = default;

Result<> Wal::start(Task& task) {
  CHECK(!started_ && files_.empty(), "a log starts once");
  Result<std::shared_ptr<WalFile>> first = make_file(task, options_.wal_first_segment_bytes);
  while (
      !first && first.error().code == Errc::kNoSpace &&
      TRY(take_from_reserve(task, runtime_.disk(), directory_, options_.wal_first_segment_bytes)))
    first = make_file(task, options_.wal_first_segment_bytes);
  files_.push_back(TRY(std::move(first)));
  started_ = true;
  runtime_.spawn(scope_, "storage/wal", [this](Task& t) { run_writer(t); });
  return {};
}

Result<> Wal::publish(Task& task, WalSequence floor) {
  CHECK(!published_ && files_.size() == 1, "a log is published once, in one segment");
  // This marks even an empty log, so that it is not mistaken for a lost one.
  TRY(release_below(task, floor));
  WalFile& file = *files_.front();
  const uint64_t first = wal_round_up(options_.wal_first_segment_bytes);
  if (file.capacity < file.end + first / 2) {
    // Grow the file so that the first appends need not wait for a new segment. Failure is harmless:
    // removing the old segments frees space.
    const bool grown = file.file->allocate(task, file.end + first).has_value();
    file.capacity = grown ? file.end + first : std::max(file.capacity, file.end);
    TRY(write_blanks(task, file, options_.owner, file.end,
                     wal_round_up(TRY(file.file->size(task)))));
    const bool bug_s93 = PLANT("S93 a recovery segment that grew records its initial length");
    // A file that is shorter than its header says was cut (wal_scan.cc).
    const uint64_t length = bug_s93 ? first : file.capacity;
    const std::string header =
        encode_wal_segment_header({file.number, options_.owner, length, true});
    TRY(file.file->write_at(task, 0, as_bytes(header)));
    TRY(file.file->sync(task));
  }
  const std::string path = wal_segment_path(directory_, file.number);
  TRY(runtime_.disk().rename(task, file.path, path));
  TRY(runtime_.disk().sync_directory(task, directory_ + "/wal"));
  file.path = path;
  published_ = true;
  runtime_.spawn(scope_, "storage/wal-prepare", [this](Task& t) { run_preparer(t); });
  return {};
}

WalSequence Wal::append(std::span<WalFrame> frames) {
  for (WalFrame& frame : frames) {
    idle_ = false;
    frame.sequence = next_;
    if (frame.original == WalSequence()) frame.original = next_;
    ++next_;
    queued_bytes_ += frame.payload.size() + kWalFrameHeaderSize;
    queue_.push_back(std::move(frame));
  }
  if (!frames.empty() && diverted_ == 0) work_.notify_one();
  return last();
}

Result<> Wal::wait_durable(Task& task, WalSequence sequence) {
  CHECK(sequence < next_, "only what was queued can become durable");
  while (durable_ < sequence) {
    if (failed_) return std::unexpected(*failed_);
    if (writer_ended_) return fail(Errc::kClosed, "the write-ahead log was closed");
    TRY(done_.wait(task));
  }
  return {};
}

void Wal::withhold_from(WalSequence sequence) {
  CHECK(sequence > durable_, "W3 what was reported stays reported");
  withheld_ = sequence;
  if (!failed_ && std::min(synced(), withheld_ - 1) > durable_) report_durable();
}

void Wal::report_durable() {
  durable_ = std::min(synced(), withheld_ - 1);
  done_.notify_all();
  listener_.on_durable(durable_);
}

Result<bool> Wal::give_up_reserve(Task& task, ByteCount bytes) {
  reserve_ = 0;
  return take_from_reserve(task, runtime_.disk(), directory_, bytes);
}

// --- The writing fiber. ---

void Wal::run_writer(Task& task) {
  while (!failed_) {
    if (leaves_segment()) mark_wanted_ = true;
    if (diverted_ > 0 && ready_ == 0 && !mark_wanted_) {
      if (!work_.wait(task)) break;
      continue;
    }
    if (!queue_.empty() || mark_wanted_) {
      gather(task);
      const ByteCount most = keep_pace(task);
      if (failed_) break;  // A segment lost its sync meanwhile.
      divert_runs();
      if (ready_ == 0 && !mark_wanted_) continue;
      const Result<> written = write_group(task, most);
      // The group was never acknowledged, so dropping it on a full disk at close loses nothing.
      if (!written && closing_ && written.error().code == Errc::kNoSpace) break;
      if (!written) fail_for_good(written.error());
      continue;
    }
    if (closing_) {
      if (marked_) break;
      mark_wanted_ = true;
      continue;
    }
    const Instant deadline =
        marked_ ? Instant::never() : runtime_.now() + options_.wal_idle_mark_after;
    const Result<> woken = work_.wait(task, deadline);
    if (woken) continue;
    if (woken.error().code == Errc::kCancelled) break;
    // Idle: one closing mark. Without it the last group could not be told from a torn one if it
    // rots.
    idle_ = mark_wanted_ = queue_.empty();
  }
  end_writer();
}

// A group costs as much processor time as a dozen requests. So a busy loop first finishes what it
// has at hand, and what that appends shares the sync. A loop with nothing to do adds no delay.
void Wal::gather(Task& task) {
  constexpr size_t kBusyFrames = 8;
  constexpr int kTurnsMax = 32;
  if (last_group_frames_ < kBusyFrames || ready_ > 0) return;
  const LowPriority low_priority(task);
  // The loop looks at its sockets between two turns.
  for (int turn = 0, quiet = 0;
       turn < kTurnsMax && quiet < 2 && queued_bytes_ < options_.runs_bytes_min; ++turn) {
    const size_t queued = queue_.size();
    task.scheduler().yield(task);
    quiet = task.scheduler().has_ready() || queue_.size() > queued ? 0 : quiet + 1;
  }
}

// Returns how much the next group may take.
ByteCount Wal::keep_pace(Task& task) {
  const Instant began = runtime_.now();
  for (;;) {
    const Listener::Pace pace = listener_.pace();
    const Instant until = began + pace.wait;
    // Do not pace a group that a release is waiting for.
    const bool at_once = closing_ || mark_wanted_ || releasing_ || until <= runtime_.now();
    if (at_once || !moved_on_.wait(task, until))
      return std::min(pace.group_max, options_.wal_group_bytes_max);
  }
}

void Wal::end_writer() {
  writer_ended_ = true;
  done_.notify_all();
}

// Writes one group: what was queued for any log of this shard while the last group was syncing.
// Until the sync returns, a crash may keep any subset of its sectors, each whole or torn. What
// makes that harmless:
//
//   W1  A frame carries its sequence, length, the segment's number and a CRC-32C over all of it.
//       Torn frames, and stale ones from before the segment was recycled, never read as good.
//   W2  One group is in flight, and its header names what was durable before it. Whatever is bad
//       below that mark is damage, never the trace of a crash.
//   W3  durable_ moves only after the sync that covers it, and nobody is told "yes" beyond it.
//   W4  A last group above every mark that has an unwritten sector was never synced, and is
//       dropped. Whatever else does not read is damage (wal_stamps.h).
//   W5  Every sector has a good stamp before a group is written to it. Behind each group lies a
//       blank one, written with it. Where that is still blank, no later sync ever ended.
Result<> Wal::write_group(Task& task, ByteCount most) {
  CHECK(!in_flight_, "W2 one group at a time");
  // Take from the queue what fits. The frames stay with this call: appenders go on meanwhile.
  std::vector<WalFrame> frames;
  frames.reserve(ready_);
  uint64_t frames_size = 0;
  for (; ready_ > 0; --ready_) {
    const uint64_t size = kWalFrameHeaderSize + queue_.front().payload.size();
    if (!frames.empty() && frames_size + size > most) break;
    frames_size += size;
    CHECK(queued_bytes_ >= size, "every queued frame is counted");
    CHECK(queue_.front().sequence == written_ + frames.size(), "W1 sequences have no gaps");
    queued_bytes_ -= size;
    frames.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  std::vector<PartitionKey> logs;
  logs.reserve(frames.size());
  for (const WalFrame& frame : frames) logs.push_back(frame.key);
  std::ranges::sort(logs);
  logs.erase(std::unique(logs.begin(), logs.end()), logs.end());
  const std::string list = encode_wal_logs(logs);

  WalGroupHeader header;
  header.stamped = true;
  header.first = written_;
  header.next = written_ + frames.size();
  header.frame_count = static_cast<uint32_t>(frames.size());
  header.log_count = static_cast<uint32_t>(logs.size());
  header.frames_size = frames_size;
  header.list_crc = crc32c(as_bytes(list));
  const std::shared_ptr<WalFile> file = TRY(file_for(task, header.extent()));
  header.segment = file->number;
  header.position = file->end;
  // After the wait for a segment: release_below() may have raised both meanwhile.
  header.durable = synced();
  header.floor = floor_;
  mark_wanted_ = false;

  ByteWriter own;
  own.reserve(header.frames_at() +
              frames.size() * kWalFrameHeaderSize);  // `content` points into it.
  own.bytes(as_bytes(encode_wal_group_header(options_.owner, header)));
  own.bytes(as_bytes(list));
  std::vector<ByteView> content;
  content.reserve(2 * frames.size() + 1);
  content.push_back(own.view());
  std::vector<WalPosition> places;
  places.reserve(frames.size());
  uint64_t at = own.size();
  for (const WalFrame& frame : frames) {
    places.push_back({file->number, header.position_of(at)});
    at += kWalFrameHeaderSize + frame.payload.size();
    encode_wal_frame_header(own, options_.owner, file->number, frame);
    content.push_back(own.view().last(kWalFrameHeaderSize));
    content.push_back(frame.payload.view());
  }
  CHECK(at == header.size(), "a group is as long as its header says");
  const uint64_t end = header.position + header.extent();
  const uint64_t unit = file->file->write_unit();
  const uint64_t whole =
      std::max(end, std::min(round_up_to(unit, end + kWalBlock), file->capacity));
  const Slice sectors =
      stamp_wal({options_.owner, file->number, header.position}, content, whole - header.position);
  const ByteView parts[] = {sectors.view()};

  in_flight_ = true;
  began_ = runtime_.now();
  if (PLANT("S16 entries are readable before they are written"))
    for (size_t i = 0; i < frames.size(); ++i) listener_.on_placed(frames[i], places[i]);
  Result<> written = write_durably(task, *file, header.position, parts);
  const bool bug_s01 = PLANT("S01 a failed sync is retried and its success trusted");
  if (!written && bug_s01) written = file->file->sync(task);
  const bool bug_s16 = PLANT("S16 entries are readable before they are written");
  if (written && !bug_s16)
    for (size_t i = 0; i < frames.size(); ++i) listener_.on_placed(frames[i], places[i]);
  in_flight_ = false;
  if (began_ != Instant::never())
    note_time(runtime_.now() - std::exchange(began_, Instant::never()));
  // How much was written is unknown. Only recovery, into fresh files, can continue.
  if (!written) return fail(written.error(), fmt::format("{} at {}", file->path, header.position));

  if (file->first == WalSequence()) file->first = header.first;
  file->end = end;
  if (!spare_ && end > file->capacity / 2) prepare_.notify_one();
  written_ = header.next;
  floor_durable_ = header.floor;
  const bool bug_s62 = PLANT("S62 an idle write-ahead log keeps writing closing marks");
  marked_ = frames.empty() && !bug_s62;
  ++(frames.empty() ? stats_.marks : stats_.groups);
  stats_.frames += frames.size();
  last_group_frames_ = frames.size();
  stats_.bytes += end - header.position;
  listener_.on_synced();
  report_durable();
  return {};
}

// Copy-on-write file systems need space even to overwrite. On a full disk, retry the same bytes at
// the same position: nothing else was written there, and nothing was acknowledged.
Result<> Wal::write_durably(Task& task, WalFile& file, uint64_t at,
                            std::span<const ByteView> parts) {
  CHECK(at >= kWalBlock && at % kWalBlock == 0, "a write shares no block with a durable one");
  CHECK(at == file.end, "a segment is written at its end");
  for (;;) {
    ++stats_.writes;
    ++stats_.syncs;
    const Result<> written = file.file->write_and_sync(task, at, parts);
    if (written || written.error().code != Errc::kNoSpace || closing_) return written;
    began_ = Instant::never();  // The disk is not slow, but full.
    note_disk_full(written.error());
    TRY(runtime_.sleep_for(task, options_.full_disk_retry));
  }
}

Result<std::shared_ptr<WalFile>> Wal::file_for(Task& task, uint64_t size) {
  const auto fits = [size](const WalFile& file) {
    // A group larger than a whole segment has one to itself, which then grows. Behind each there is
    // space for the last mark.
    return file.end + size + kWalBlock <= file.capacity || file.end == kWalBlock;
  };
  if (!published_ || (fits(*files_.back()) && !leaves_segment())) {
    TRY(make_space(task, *files_.back(), size + kWalBlock));
    return files_.back();
  }
  while (!spare_) {
    if (closing_ && disk_full_) return fail(Errc::kNoSpace, "no space for the next segment");
    starved_ = true;
    prepare_.notify_one();
    const Result<> woken = prepared_.wait(task);
    starved_ = false;
    TRY(woken);
    if (failed_) return std::unexpected(*failed_);
  }
  TRY(hand_over(task, *files_.back(), spare_->number));
  files_.push_back(std::move(spare_));
  spare_.reset();
  prepare_.notify_one();
  TRY(make_space(task, *files_.back(), size + kWalBlock));
  return files_.back();
}

// Records the next segment's number in the full one, before anything in the next is acknowledged.
// Otherwise losing the newest file would look like a clean end of the log.
Result<> Wal::hand_over(Task& task, WalFile& full, uint64_t next) {
  CHECK(next > full.number, "segments are used in the order of their numbers");
  const WalGroupHeader header{.segment = full.number,
                              .position = full.end,
                              .first = written_,
                              .next = written_,
                              .durable = synced(),
                              .floor = floor_,
                              .list_crc = crc32c(ByteView{}),
                              .followed_by = next,
                              .stamped = true};
  const std::string mark = encode_wal_group_header(options_.owner, header);
  const ByteView content[] = {as_bytes(mark)};
  const Slice block = stamp_wal({options_.owner, full.number, full.end}, content, kWalBlock);
  const ByteView part = block.view();
  const Result<> written = write_durably(task, full, full.end, std::span(&part, 1));
  if (!written) return fail(written.error(), fmt::format("{} at {}", full.path, full.end));
  full.end += kWalBlock;
  ++stats_.marks;
  stats_.bytes += kWalBlock;
  return {};
}

// Allocates before a group grows its file, because a half-completed write would be fatal.
Result<> Wal::make_space(Task& task, WalFile& file, uint64_t size) {
  while (file.end + size > file.capacity) {
    Result<> made = file.file->allocate(task, file.end + size);
    // W5. No start looks at a file that is not published.
    if (made && published_) {
      made = write_blanks(task, file, options_.owner, std::max(file.end, file.capacity),
                          file.end + size);
      if (made) made = file.file->sync(task);
    }
    if (made) return {};
    if (made.error().code != Errc::kNoSpace || closing_) return made;
    if (!published_ && TRY(take_from_reserve(task, runtime_.disk(), directory_, size))) continue;
    note_disk_full(made.error());
    TRY(runtime_.sleep_for(task, options_.full_disk_retry));
  }
  return {};
}

void Wal::note_time(Duration taken) {
  if (taken > options_.slow_disk_after && !std::exchange(slow_, true))
    runtime_.log().warn("storage",
                        "{}: the disk took {} ms to make a group durable: others shall lead",
                        directory_, taken.ms());
  if (taken * 2 < options_.slow_disk_after) slow_ = false;
}

void Wal::note_disk_full(const Error& error) {
  if (std::exchange(disk_full_, true)) return;
  runtime_.log().error("storage",
                       "{}: the disk is full, and takes no more records until there is space: {}",
                       directory_, error.text());
  prepare_.notify_one();  // The preparer detects when space is back.
}

void Wal::note_space() {
  if (std::exchange(disk_full_, false))
    runtime_.log().info("storage", "{}: there is space again", directory_);
}

void Wal::fail_for_good(Error error) {
  if (failed_) return;
  failed_ = std::move(error);
  done_.notify_all();
  prepared_.notify_all();
  work_.notify_all();
  prepare_.notify_all();
  listener_.on_failed(*failed_);
}

// --- The preparing fiber. ---

// Released files are kept for reuse even when a spare is ready, because zeroing new ones would
// double the writes. The checkpointer releases in bursts, so keep a few and remove the rest.
constexpr size_t kFilesPerKept = 2;

bool Wal::keeps_retired() const {
  if (!retired_.empty() && retired_.front()->number < discarded_below_) return false;
  return files_.size() + retired_.size() <= kFilesPerKept * options_.wal_segments_kept;
}

bool Wal::is_prepared() const {
  return !disk_full_ && spare_ && reserve_ >= reserve_wanted() &&
         (retired_.empty() || keeps_retired());
}

void Wal::run_preparer(Task& task) {
  // Delay the first spare: zeroing it would queue ahead of the first records. The writer wakes us
  // early if the first segment gets half full.
  (void)prepare_.wait(task, runtime_.now() + kFirstSpareAfter);
  while (!failed_ && !task.cancelled()) {
    if (is_prepared()) {
      if (!prepare_.wait(task)) return;
      continue;
    }
    const Result<> prepared = prepare(task);
    if (leaves_segment()) work_.notify_one();
    if (prepared) continue;
    if (prepared.error().code == Errc::kCancelled) return;
    if (prepared.error().code != Errc::kNoSpace) return fail_for_good(prepared.error());
    // Nothing is lost: appends queue up, and callers that see disk_full() refuse more.
    note_disk_full(prepared.error());
    if (closing_) prepared_.notify_all();  // Closing does not wait for space.
    if (!runtime_.sleep_for(task, options_.full_disk_retry)) return;
  }
}

// One thing at a time, what matters most first.
Result<> Wal::prepare(Task& task) {
  if (!retired_.empty() && (!spare_ || disk_full_ || !keeps_retired())) return reuse_retired(task);
  if (starved_ && !spare_) return make_spare(task);
  if (reserve_ < reserve_wanted()) return make_reserve(task);
  if (!spare_) return make_spare(task);
  if (!disk_full_) return {};
  if (TRY(free_for_us(task)) == 0) return fail(Errc::kNoSpace, "what is left stays for others");
  note_space();
  return {};
}

Result<> Wal::reuse_retired(Task& task) {
  CHECK(!retired_.empty(), "a segment was released");
  const std::shared_ptr<WalFile> old = std::move(retired_.front());
  retired_.pop_front();
  // A file that a reader holds, or of the wrong size, is removed instead of reused.
  const bool usable = !spare_ && old.use_count() == 1 && old->number >= discarded_below_ &&
                      old->capacity == options_.wal_segment_bytes && old->end <= old->capacity;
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
Result<ByteCount> Wal::free_for_us(Task& task) {
  const ByteCount margin = options_.wal_segment_bytes / 4;
  const Result<DiskSpace> space = runtime_.disk().space(task);
  if (!space && space.error().code == Errc::kCancelled) return std::unexpected(space.error());
  if (!space) return options_.wal_segment_bytes;  // Unknown: a write will find out.
  return space->free > margin ? space->free - margin : 0;
}

// A restart rewrites all unflushed entries. Reserve for the current ones and those that may arrive
// before the next call.
ByteCount Wal::reserve_wanted() const {
  if (PLANT("S94 no space is reserved for a start on a full disk")) return 0;
  const bool begins = files_.size() == 1 && files_.front()->capacity < options_.wal_segment_bytes;
  const ByteCount step =
      begins ? std::min(4 * options_.wal_first_segment_bytes, options_.wal_segment_bytes)
             : options_.wal_segment_bytes;
  const ByteCount grain = step / 4;
  return (listener_.unflushed_bytes() + step + grain) / grain * grain;
}

Result<> Wal::make_reserve(Task& task) {
  const ByteCount wanted = reserve_wanted();
  const auto file =
      TRY(runtime_.disk().open(task, reserve_path(directory_), OpenMode::kOpenOrCreate));
  const ByteCount size = TRY(file->size(task));
  // A smaller reserve is better than none.
  const ByteCount possible =
      size < wanted ? size + std::min(wanted - size, TRY(free_for_us(task))) : wanted;
  if (size > possible) TRY(file->truncate(task, possible));
  if (size < possible) TRY(file->allocate(task, possible));
  if (possible < wanted)
    return fail(Errc::kNoSpace,
                fmt::format("{} bytes more are to be kept for the next start", wanted - possible));
  reserve_ = wanted;
  return {};
}

// Makes a small segment if space is short: the writes that wait for it may free space.
Result<> Wal::make_spare(Task& task) {
  CHECK(spare_ == nullptr, "one spare segment at a time");
  const ByteCount free = TRY(free_for_us(task));
  ByteCount size = options_.wal_segment_bytes;
  const ByteCount small = std::max(size / 8, std::min(size, options_.wal_first_segment_bytes));
  if (free < size) size = small;
  if (free < size && !starved_)
    return fail(Errc::kNoSpace,
                fmt::format("the next segment takes {} bytes, and {} are left", size, free));
  if (free < size) size = options_.wal_first_segment_bytes;
  spare_ = TRY(make_file(task, size));
  prepared_.notify_all();
  return {};
}

Result<std::shared_ptr<WalFile>> Wal::make_file(Task& task, ByteCount capacity) {
  const bool leaves_it = PLANT("S88 each failed segment allocation leaves an empty file");
  auto made = std::make_shared<WalFile>();
  made->number = leaves_it ? next_segment_++ : next_segment_;
  made->path = published_ ? wal_segment_path(directory_, made->number)
                          : unpublished_path(directory_, made->number);
  made->capacity = std::max<uint64_t>(wal_round_up(capacity), 2 * kWalBlock);
  // A file left by a crash here can be overwritten.
  made->file = TRY(runtime_.disk().open(task, made->path, OpenMode::kOpenOrCreate));
  if (const Result<> filled = fill_file(task, *made); !filled) {
    made->file.reset();
    if (!leaves_it) (void)runtime_.disk().remove(task, made->path);
    return std::unexpected(filled.error());
  }
  made->end = kWalBlock;
  ++next_segment_;
  ++stats_.segments_made;
  return made;
}

Result<> Wal::fill_file(Task& task, WalFile& file) {
  // Allocating first detects a full disk before any write.
  TRY(file.file->allocate(task, file.capacity));
  // Blank sectors are written (W5). That also saves the file system a journal entry for each block
  // that a group overwrites (89 against 137 us for 4 KiB).
  const std::string header =
      encode_wal_segment_header({file.number, options_.owner, file.capacity, true});
  TRY(file.file->write_at(task, 0, as_bytes(header)));
  TRY(write_blanks(task, file, options_.owner, kWalBlock, file.capacity));
  TRY(file.file->sync(task));
  return runtime_.disk().sync_directory(task, directory_ + "/wal");
}

// The old content stays where it is: its headers and frames carry the old number, and so do its
// stamps.
Result<std::shared_ptr<WalFile>> Wal::recycle(Task& task, std::shared_ptr<WalFile> old) {
  CHECK(old->number < files_.front()->number, "only a released segment is written again");
  const uint64_t number = next_segment_++;
  const std::string path = wal_segment_path(directory_, number);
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

// --- Reading back, and releasing. ---

Result<Slice> Wal::read_payload(Task& task, WalPosition at, const PartitionKey& key, LogIndex index,
                                WalSequence original, uint32_t size, uint32_t crc) {
  // Held by value: while this fiber reads, the segment may be released, but then it is not
  // recycled.
  std::shared_ptr<WalFile> file;
  for (const auto& held : files_)
    if (held->number == at.segment) file = held;
  if (!file)
    return fail(Errc::kNotFound, fmt::format("write-ahead segment {} was let go", at.segment));
  const Slice bytes = unstamp_wal(TRY(read_damaged(task, *file->file, at.offset,
                                                   wal_span(at.offset, kWalFrameHeaderSize + size)))
                                      .view(),
                                  at.offset);
  const auto header = parse_wal_frame_header(options_.owner, at.segment, bytes.view());
  if (!header || bytes.size() < kWalFrameHeaderSize + size || header->frame.key != key ||
      header->frame.meta.index != index || header->frame.original != original ||
      header->payload_size != size || header->frame.payload_crc != crc ||
      crc32c(bytes.view().subspan(kWalFrameHeaderSize)) != crc)
    return fail(Errc::kCorrupt,
                fmt::format("{} at {}: this is not entry {} of {} as it was written", file->path,
                            at.offset, index.value, key.text()));
  return bytes.sub(kWalFrameHeaderSize, size);
}

uint64_t Wal::oldest_segment() const { return files_.front()->number; }
uint64_t Wal::current_segment() const { return files_.back()->number; }

Wal::Oldest Wal::oldest(size_t count) const {
  Oldest out{{files_.front()->number + 1, 0}, floor_, 0};
  for (size_t i = 0; i + 1 < files_.size() && i < count; ++i) {
    const WalFile& next = *files_[i + 1];
    out = {{files_[i]->number + 1, 0},
           next.first == WalSequence() ? written_ : next.first,
           out.bytes + files_[i]->end};
  }
  return out;
}

Result<> Wal::release_below(Task& task, WalSequence floor) {
  CHECK(floor <= durable_ + 1, "what is not durable is not dead");
  floor_ = std::max(floor_, floor);
  // The new floor has to be durable before a file goes: recovery would miss what lay in it.
  mark_wanted_ = true;
  work_.notify_one();
  while (floor_durable_ < floor) {
    if (failed_) return std::unexpected(*failed_);
    if (writer_ended_) return fail(Errc::kClosed, "the write-ahead log was closed");
    TRY(done_.wait(task));
  }
  while (files_.size() > 1 && oldest(1).floor <= floor_durable_) {
    retired_.push_back(std::move(files_.front()));
    files_.pop_front();
  }
  prepare_.notify_one();
  return {};
}

void Wal::discard_files() {
  // A recycled spare is written to in its turn, so that the numbers have no gap.
  const bool spare_is_blank = spare_ && !spare_->recycled;
  discarded_below_ = spare_is_blank ? spare_->number : next_segment_;
  work_.notify_one();
  prepare_.notify_one();
}

// Without a spare the log stays where it is, so that a full disk does not stop it.
bool Wal::leaves_segment() const {
  return spare_ && !closing_ && current_segment() < discarded_below_;
}

size_t Wal::discarded_segments() const {
  if (current_segment() < discarded_below_) return 0;
  return static_cast<size_t>(std::ranges::count_if(
      files_, [this](const auto& file) { return file->number < discarded_below_; }));
}

void Wal::set_erasable(const PartitionKey& key, bool erasable) {
  if (erasable)
    erasable_.insert(key);
  else
    erasable_.erase(key);
}

void Wal::close(Task& task) {
  if (!started_) return;
  closing_ = true;
  work_.notify_all();
  prepare_.notify_all();
  prepared_.notify_all();
  while (!writer_ended_ && !failed_) {
    // Even a caller that was cancelled waits for the last group: its buffers are in use.
    done_.wait_through(task);
  }
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail
