#include "storage/wal/wal.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "runtime/entropy.h"
#include "storage/notes.h"
#include "storage/read_damaged.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteWalWrite("wal.write");
const NoteKind kNoteWalSync("wal.sync");
const NoteKind kNoteWalRoll("wal.roll");
const NoteKind kNoteWalRelease("wal.release");
const NoteKind kNoteWalFail("wal.fail");

ByteCount stored_size(const WalFrame& frame) { return kWalFrameHeaderSize + frame.payload.size(); }

// Groups without frames are closing marks, which an idle log also writes.
void note_group(Runtime& runtime, const NoteKind& kind, std::string_view verb, const WalFile& file,
                const WalGroupHeader& header, std::span<const WalFrame> frames) {
  if (frames.empty()) return;
  runtime.note(kind, [&](Note& note) {
    const auto first = static_cast<int64_t>(header.position);
    note.says("{} {} at byte {}", verb, file.path, first)
        .about(subject::file(file.path, first, first + static_cast<int64_t>(header.extent()) - 1));
    add_frames(note, frames);
  });
}

}  // namespace

std::string wal_segment_path(std::string_view directory, uint64_t number) {
  return fmt::format("{}/wal/{:016x}.wal", directory, number);
}

WalFrame WalFrame::of(FrameKind kind, std::string_view payload) {
  return {.kind = kind, .payload = Slice(payload), .payload_crc = crc32c(as_bytes(payload))};
}

Wal::Wal(Runtime& runtime, const StoreOptions& options, Listener& listener, WalSequence next,
         uint64_t next_segment, DataFiles* data)
    : runtime_(runtime),
      options_(options),
      listener_(listener),
      data_(data),
      seal_(std::max<uint16_t>(ByteReader(as_bytes(runtime.entropy().bytes(2))).u16(), 1)),
      next_(next),
      written_(next),
      durable_(next - 1),
      files_(std::make_unique<WalFiles>(runtime, options, listener, work_, stats_, next_segment)) {}

Wal::~Wal() = default;

Result<> Wal::start(Task& task) {
  TRY(files_->make_first(task));
  runtime_.spawn(scope_, "storage/wal", [this](Task& t) { run_writer(t); });
  return {};
}

Result<> Wal::publish(Task& task, WalSequence floor) {
  // This marks even an empty log, so that it is not mistaken for a lost one.
  TRY(release_below(task, floor));
  TRY(files_->publish(task));
  runtime_.spawn(scope_, "storage/wal-prepare", [this](Task& t) {
    if (const Result<> ran = files_->run_preparer(t); !ran) fail_for_good(ran.error());
  });
  return {};
}

bool Wal::disk_full() const { return files_->disk_full(); }

WalSequence Wal::append(std::span<WalFrame> frames) {
  for (WalFrame& frame : frames) {
    idle_ = false;
    frame.sequence = next_;
    if (frame.original == WalSequence()) frame.original = next_;
    if (!frame.may_wait) awaited_ = next_;
    if (frame.may_wait && queue_.empty()) queued_at_ = runtime_.now();
    ++next_;
    queued_bytes_ += stored_size(frame);
    queue_.push_back(std::move(frame));
  }
  if (!frames.empty() && !(lingers_ && may_linger())) work_.notify_one();
  return last();
}

Result<> Wal::wait_durable(Task& task, WalSequence sequence) {
  CHECK(sequence < next_, "only what was queued can become durable");
  awaited_ = std::max(awaited_, sequence);
  if (lingers_) work_.notify_one();
  while (durable_ < sequence) TRY(await_progress(task));
  return {};
}

Result<> Wal::await_progress(Task& task) {
  if (failed_) return std::unexpected(*failed_);
  if (writer_ended_) return fail(Errc::kClosed, "the write-ahead log was closed");
  return done_.wait(task);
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

// --- The writing fiber. ---

void Wal::run_writer(Task& task) {
  while (!failed_) {
    if (files_->leaves_segment()) mark_wanted_ = true;
    if (!queue_.empty() || !taken_.empty() || mark_wanted_) {
      linger(task);
      gather(task);
      await_refill(task);
      const ByteCount most = keep_pace(task);
      if (failed_) break;  // A segment lost its sync meanwhile.
      const Result<> written = write_next(task, most);
      // Only write.caching can have acknowledged this group. Store::close() reports that loss.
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
    // Idle: one closing mark. Without it the last group could not be distinguished from a torn one
    // if it rots.
    idle_ = mark_wanted_ = queue_.empty();
  }
  writer_ended_ = true;
  done_.notify_all();
}

Result<> Wal::write_next(Task& task, ByteCount most) {
  if (!taken_.empty()) return write_group(task, most);
  const Instant began = runtime_.now();
  const ByteCount bytes = take_queued();
  const size_t frames = taken_.size();
  const size_t steady_frames = std::exchange(refill_.steady_frames, 0);
  TRY(write_runs(task, bytes));
  if (failed_) return {};  // A segment lost its sync meanwhile.
  TRY(write_group(task, most));
  expect_refill(frames, steady_frames, bytes, runtime_.now() - began);
  return {};
}

// Takes the frames of one group from the queue, and returns their size.
ByteCount Wal::take_queued() {
  constexpr size_t kCapacityKept = 256;
  if (taken_.capacity() > kCapacityKept) taken_ = std::vector<WalFrame>();
  if (queued_bytes_ <= options_.wal_group_bytes_max) {
    taken_.swap(queue_);
    return queued_bytes_;
  }
  ByteCount bytes = 0;
  for (WalFrame& frame : queue_) {
    if (bytes > 0 && bytes + stored_size(frame) > options_.wal_group_bytes_max) break;
    bytes += stored_size(frame);
    taken_.push_back(std::move(frame));
  }
  queue_.erase(queue_.begin(), queue_.begin() + std::ssize(taken_));
  return bytes;
}

// From this size on, a group spends its time on the transfer, and gains little from more frames.
ByteCount Wal::large_group_bytes() const { return 8 * options_.runs_bytes_min; }

bool Wal::may_linger() const {
  return awaited_ < written_ && taken_.empty() && !mark_wanted_ && !closing_ && !failed_ &&
         queued_bytes_ < large_group_bytes();
}

// Frames that were acknowledged and delivered from memory share one sync for a while.
void Wal::linger(Task& task) {
  constexpr Duration kLingerMax = 5_ms;
  lingers_ = true;
  while (may_linger() && work_.wait(task, queued_at_ + kLingerMax)) {
  }
  lingers_ = false;
}

// A group costs as much processor time as a dozen requests. So a busy loop first finishes what it
// has at hand, and what that appends shares the sync. A loop with nothing to do adds no delay.
void Wal::gather(Task& task) {
  constexpr size_t kBusyFrames = 8;
  constexpr int kTurnsMax = 32;
  if (last_group_frames_ < kBusyFrames || !taken_.empty()) return;
  const LowPriority low_priority(task);
  // The loop looks at its sockets between two turns.
  for (int turn = 0, quiet = 0;
       turn < kTurnsMax && quiet < 2 && queued_bytes_ < large_group_bytes(); ++turn) {
    const size_t queued = queue_.size();
    task.scheduler().yield(task);
    quiet = task.scheduler().has_ready() || queue_.size() > queued ? 0 : quiet + 1;
  }
}

// A producer with full batches sends the next one as soon as it gets a response. If each group
// began at once, its requests in flight would split into two groups that take turns, and every
// request would wait for two syncs. So the writer waits for the successors of the last group, for
// at most half as long as that group took. After a timeout the next groups do not wait, so
// that other loads are seldom delayed.
void Wal::await_refill(Task& task) {
  constexpr size_t kSkippedMax = 32;
  const size_t expected = std::exchange(refill_.frames, 0);
  if (awaited_ < written_) return;
  const Instant until = runtime_.now() + refill_.within;
  while (queue_.size() < expected) {
    if (!taken_.empty() || mark_wanted_ || closing_ || failed_) return;
    if (work_.wait(task, until)) continue;
    const size_t missing = expected - std::min(expected, queue_.size());
    refill_.skipped_groups = static_cast<uint32_t>(kSkippedMax * missing / expected);
    return;
  }
}

void Wal::expect_refill(size_t frames, size_t steady_frames, ByteCount bytes, Duration taken) {
  constexpr Duration kWaitMax = 2_ms;
  if (frames <= steady_frames) return;
  if (refill_.skipped_groups > 0) {
    --refill_.skipped_groups;
    return;
  }
  // Small batches come from producers that are not backlogged, and want a quick response.
  if (bytes / frames < options_.run_bytes_min / 3) return;
  if (bytes + queued_bytes_ >= large_group_bytes()) return;
  refill_.frames = frames - steady_frames + queue_.size();
  refill_.within = std::min(taken / 2, kWaitMax);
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

// Writes one group: what was queued for any log of this shard while the last group was syncing.
// Until the sync returns, a crash may keep any subset of its sectors, each whole or torn. What
// makes that harmless:
//
//   W1  A frame carries its sequence, length, the segment's number and a CRC-32C over all of it.
//       Torn frames, and stale ones from before the segment was recycled, never read as good.
//   W2  One group is in flight, and its header names what was durable before it. Whatever is bad
//       below that mark is damage, never the trace of a crash.
//   W3  durable_ moves only after the sync that covers it, and nothing beyond it is acknowledged.
//   W4  A last group above every mark that has an unwritten sector was never synced, and is
//       dropped. Whatever else does not read is damage (wal/stamps.h).
//   W5  Every sector has a good stamp before a group is written to it. After each group lies a
//       blank one, written with it. Where that is still blank, no later sync ever ended.
Result<> Wal::write_group(Task& task, ByteCount most) {
  size_t count = 0;
  uint64_t frames_size = 0;
  for (const WalFrame& frame : taken_) {
    if (count > 0 && frames_size + stored_size(frame) > most) break;
    CHECK(frame.sequence == written_ + count, "W1 sequences have no gaps");
    frames_size += stored_size(frame);
    ++count;
  }
  CHECK(queued_bytes_ >= frames_size, "every queued frame is counted");
  queued_bytes_ -= frames_size;
  const std::span<const WalFrame> frames(taken_.data(), count);
  std::vector<PartitionKey> logs;
  logs.reserve(frames.size());
  for (const WalFrame& frame : frames)
    if (logs.empty() || logs.back() != frame.key) logs.push_back(frame.key);
  std::ranges::sort(logs);
  logs.erase(std::unique(logs.begin(), logs.end()), logs.end());
  const std::string list = encode_wal_logs(logs);

  WalGroupHeader header;
  header.stamped = true;
  header.seal = seal_;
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
    at += stored_size(frame);
    encode_wal_frame_header(own, options_.owner, file->number, frame, seal_);
    content.push_back(own.view().last(kWalFrameHeaderSize));
    content.push_back(frame.payload.view());
  }
  CHECK(at == header.size(), "a group is as long as its header says");
  const uint64_t end = header.position + header.extent();
  const uint64_t unit = file->file->write_unit();
  const uint64_t whole = std::max(
      end, std::min(round_up_to(unit, end + kWalBlock), std::max(file->capacity, file->grown_to)));
  const Slice sectors =
      stamp_wal({options_.owner, file->number, header.position}, content, whole - header.position);
  const ByteView parts[] = {sectors.view()};

  note_group(runtime_, kNoteWalWrite, "writes to", *file, header, frames);
  files_->set_in_flight(true);
  began_ = runtime_.now();
  const Result<> written = write_durably(task, *file, header.position, parts);
  if (written)
    for (size_t i = 0; i < frames.size(); ++i) listener_.on_placed(frames[i], places[i]);
  files_->set_in_flight(false);
  if (began_ != Instant::never())
    note_time(runtime_.now() - std::exchange(began_, Instant::never()));
  // How much was written is unknown. Only recovery, into fresh files, can continue.
  if (!written) return fail(written.error(), fmt::format("{} at {}", file->path, header.position));

  if (file->first == WalSequence()) file->first = header.first;
  file->end = end;
  files_->allow_filling(header.extent());
  written_ = header.next;
  floor_durable_ = header.floor;
  marked_ = frames.empty();
  ++(frames.empty() ? stats_.marks : stats_.groups);
  stats_.frames += frames.size();
  last_group_frames_ = frames.size();
  stats_.bytes += end - header.position;
  note_group(runtime_, kNoteWalSync, "has synced", *file, header, frames);
  taken_.erase(taken_.begin(), taken_.begin() + std::ssize(frames));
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
    files_->note_disk_full(written.error());
    TRY(runtime_.sleep_for(task, options_.full_disk_retry));
  }
}

Result<std::shared_ptr<WalFile>> Wal::file_for(Task& task, uint64_t size) {
  const WalFile* next = TRY(files_->make_space(task, size));
  if (next == nullptr) return files_->held().back();
  WalFile& full = files_->current();
  runtime_.note(kNoteWalRoll, [&](Note& note) {
    note.says("closes {} at byte {}, and continues in {}", full.path, full.end, next->path)
        .about(subject::file(full.path))
        .about(subject::file(next->path));
  });
  TRY(hand_over(task, full, next->number));
  TRY(files_->roll(task, size));
  return files_->held().back();
}

// Records the next segment's number in the full one, before anything in the next is acknowledged.
// Otherwise losing the newest file would look like a clean end of the log.
Result<> Wal::hand_over(Task& task, WalFile& full, uint64_t next) {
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

void Wal::note_time(Duration taken) {
  if (taken > options_.slow_disk_after && !std::exchange(slow_, true))
    runtime_.log().warn(
        "storage",
        "{}: the disk took {} ms to sync a write; transferring leaderships to other brokers",
        options_.directory, taken.ms());
  if (taken * 2 < options_.slow_disk_after) slow_ = false;
}

void Wal::fail_for_good(Error error) {
  if (failed_) return;
  failed_ = std::move(error);
  runtime_.note(kNoteWalFail, [&](Note& note) {
    note.says("stops writing to {}: {}", options_.directory, failed_->text());
    if (!files_->held().empty()) note.about(subject::file(files_->held().back()->path));
  });
  done_.notify_all();
  work_.notify_all();
  files_->on_failed(*failed_);
  listener_.on_failed(*failed_);
}

// --- Reading back, and releasing. ---

Result<Slice> Wal::read_payload(Task& task, WalPosition at, const PartitionKey& key, LogIndex index,
                                WalSequence original, uint32_t size, uint32_t crc) {
  // Held by value: while this fiber reads, the segment may be released, but then it is not
  // recycled.
  std::shared_ptr<WalFile> file;
  for (const auto& held : files_->held())
    if (held->number == at.segment) file = held;
  if (!file)
    return fail(Errc::kNotFound, fmt::format("write-ahead segment {} was released", at.segment));
  const Slice bytes = unstamp_wal(TRY(read_damaged(task, *file->file, at.offset,
                                                   wal_span(at.offset, kWalFrameHeaderSize + size)))
                                      .view(),
                                  at.offset);
  const auto header = parse_wal_frame_header(options_.owner, at.segment, bytes.view());
  if (!header || bytes.size() < kWalFrameHeaderSize + size || header->frame.key != key ||
      header->frame.meta.index != index || header->frame.original != original ||
      header->payload_size != size || header->frame.payload_crc != crc ||
      crc32c(bytes.view().subspan(kWalFrameHeaderSize)) != crc)
    return fail(Errc::kCorrupt, fmt::format("{} at {}: entry {} of {} is damaged", file->path,
                                            at.offset, index.value, key.text()));
  return bytes.sub(kWalFrameHeaderSize, size);
}

Wal::Oldest Wal::written() const {
  return {{files_->current().number, files_->current().end}, written_};
}

Wal::Oldest Wal::oldest(size_t count) const {
  Oldest out{{files_->held().front()->number + 1, 0}, floor_, 0};
  for (size_t i = 0; i + 1 < files_->held().size() && i < count; ++i) {
    const WalFile& next = *files_->held()[i + 1];
    out = {{files_->held()[i]->number + 1, 0},
           next.first == WalSequence() ? written_ : next.first,
           out.bytes + files_->held()[i]->end};
  }
  return out;
}

Result<> Wal::release_below(Task& task, WalSequence floor) {
  CHECK(floor <= durable_ + 1, "what is not durable is not dead");
  floor_ = std::max(floor_, floor);
  // The new floor has to be durable before a file goes: recovery would miss what lay in it.
  mark_wanted_ = true;
  work_.notify_one();
  while (floor_durable_ < floor) TRY(await_progress(task));
  size_t dead = 0;
  for (; dead + 1 < files_->held().size() && oldest(dead + 1).floor <= floor_durable_; ++dead) {
    runtime_.note(kNoteWalRelease, [&](Note& note) {
      const std::string& path = files_->held()[dead]->path;
      note.says("releases {}, because the frames below {} are durably marked as dead", path,
                floor_durable_.value)
          .about(subject::file(path));
    });
  }
  files_->retire(dead);
  return {};
}

void Wal::set_erasable(const PartitionKey& key, bool erasable) {
  if (erasable)
    erasable_.insert(key);
  else
    erasable_.erase(key);
}

void Wal::close(Task& task) {
  if (files_->held().empty()) return;
  closing_ = true;
  work_.notify_all();
  files_->on_closing();
  while (!writer_ended_ && !failed_) {
    // Even a caller that was cancelled waits for the last group: its buffers are in use.
    done_.wait_through(task);
  }
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail
