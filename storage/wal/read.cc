// Reads the files of a write-ahead log, each by itself. wal/scan.cc judges them together.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/crc32c.h"
#include "base/text/numbers.h"
#include "storage/read_damaged.h"
#include "storage/wal/scan.h"

namespace taffrail {

namespace {

bool all_zero(ByteView bytes) {
  return std::all_of(bytes.begin(), bytes.end(), [](uint8_t b) { return b == 0; });
}

// A part of one file after another, in one buffer. Most of a file is dead or unused, and new memory
// for all of it would cost several times the read.
class FileWindow {
 public:
  explicit FileWindow(Task& task) : task_(task) {}

  Result<> open(Disk& disk, const std::string& path) {
    file_ = TRY(disk.open(task_, path, OpenMode::kRead));
    size_ = TRY(file_->size(task_));
    begin_ = end_ = 0;
    return {};
  }
  uint64_t size() const { return size_; }

  /// Shorter at the end of the file. Valid until the next call.
  Result<ByteView> at(uint64_t position, uint64_t count) {
    constexpr uint64_t kAtOnce = 2_MiB;
    const uint64_t end = position + std::min(count, size_ - position);
    if (position < begin_ || end > end_) {
      begin_ = position / 4096 * 4096;
      const uint64_t wanted = std::max(end, std::min(begin_ + kAtOnce, size_)) - begin_;
      if (buffer_.size() < wanted) buffer_ = Slice::make(wanted, [](MutableBytes) {});
      end_ =
          begin_ + TRY(read_damaged(task_, *file_, begin_, buffer_.mutable_view().first(wanted)));
    }
    if (end_ <= position) return ByteView();
    return buffer_.view().subspan(position - begin_, std::min(end, end_) - position);
  }

 private:
  Task& task_;
  const Sweep sweep_{task_};
  std::unique_ptr<File> file_;
  uint64_t size_ = 0;
  Slice buffer_;
  uint64_t begin_ = 0;
  uint64_t end_ = 0;
};

// One file, walked from group to group.
class FileWalk {
 public:
  FileWalk(WalFileScan& out, const WalOwner& owner, FileWindow& file, bool stamped)
      : out_(out), owner_(owner), file_(file), stamped_(stamped) {}

  /// Frames below `floor` are not read. It rises with this file's headers. Null: all are read.
  /// The frames that are read stay in the window.
  Result<> run(WalSequence* floor = nullptr) {
    TRY(walk_headers());
    std::span<const WalGroupHeader> live = out_.groups;
    if (floor != nullptr && !live.empty()) *floor = std::max(*floor, live.back().floor);
    while (floor != nullptr && !live.empty() && live.front().next <= *floor) live = live.subspan(1);
    if (live.empty()) return {};
    const uint64_t begin = live.front().position;
    const WalGroupHeader& last = live.back();
    const ByteView bytes = TRY(file_.at(begin, last.position - begin + last.extent()));
    for (const WalGroupHeader& group : live)
      read_group(group, bytes.subspan(std::min(group.position - begin, bytes.size())));
    std::ranges::sort(out_.bad, {}, &BadStretch::position);
    return {};
  }

 private:
  Result<> walk_headers() {
    for (uint64_t at = kWalBlock; at + kWalGroupHeaderSize <= file_.size();) {
      const ByteView block = TRY(file_.at(at, kWalBlock));
      if (const auto header = group_in(at, block)) {
        if (!parse_wal_group_header(owner_, out_.number, at, block)) note_corrected(at, {});
        out_.groups.push_back(*header);
        stamped_ = header->stamped;
        // The rest is stale data from before the file was recycled.
        if (header->followed_by != 0) break;
        at = std::min<uint64_t>(at + header->extent(), file_.size());
        continue;
      }
      // No sync ended at an unwritten sector, unless a good header follows.
      const bool clean = is_unwritten(at, block);
      const uint64_t next = TRY(find_group(at));
      if (!clean || next < file_.size())
        out_.bad.push_back(
            {.file = out_.file,
             .position = at,
             .size_bytes = next - at,
             .what = clean ? "a group of frames is missing" : "a group's header is damaged",
             .was_whole = stamped_ && !clean});
      at = next;
    }
    return {};
  }

  bool is_unwritten(uint64_t at, ByteView block) const {
    if (!stamped_) return all_zero(block) || is_older_wal_group(owner_, out_.number, at, block);
    return has_unwritten_sector({owner_, out_.number, at}, block);
  }

  // A sector that this use of the file has not written holds old payloads, never a header.
  std::optional<WalGroupHeader> group_in(uint64_t at, ByteView block) const {
    const auto header = parse_wal_group_header(owner_, out_.number, at, block);
    if (!header) return correct_wal_group_header({owner_, out_.number, at}, block);
    return has_unwritten_sector({owner_, out_.number, at}, block) ? std::nullopt : header;
  }

  void note_corrected(uint64_t at, std::optional<PartitionKey> log) {
    out_.corrected.push_back({.file = out_.file,
                              .position = at,
                              .log = log,
                              .what = "a flipped bit was corrected, and nothing is lost"});
  }

  // A bad group's length cannot be trusted, so search for the next one block by block.
  Result<uint64_t> find_group(uint64_t bad) {
    for (uint64_t at = bad + kWalBlock; at + kWalGroupHeaderSize <= file_.size(); at += kWalBlock) {
      const ByteView block = TRY(file_.at(at, kWalBlock));
      if (group_in(at, block) && !is_imitating_sector({owner_, out_.number, at}, block)) return at;
    }
    return file_.size();
  }

  void read_group(const WalGroupHeader& header, ByteView bytes) {
    if (!header.stamped) return read_frames(header, bytes, {}, {});
    bytes = bytes.first(std::min<uint64_t>(bytes.size(), header.extent()));
    const size_t before = out_.bad.size();
    const size_t frames_before = out_.frames.size();
    const Slice body = unstamp_wal(bytes, header.position);
    read_frames(header, body.view(), bytes, {});
    if (out_.bad.size() == before) return;
    const bool unwritten = has_unwritten_sector({owner_, out_.number, header.position}, bytes);
    // A torn write may differ from a whole one in a single bit, but it is no damage.
    if (!unwritten) {
      out_.bad.resize(before);
      out_.frames.resize(frames_before);
      read_frames(header, body.view(), bytes, body.mutable_view());
    }
    for (BadStretch& bad : std::span(out_.bad).subspan(before)) {
      bad.unwritten = unwritten;
      bad.was_whole = !unwritten;
    }
  }

  // Finds the first intact header behind a damaged one, so that one log's damage does not cost the
  // other logs their frames. A payload could imitate a header, but has only one guess at the seal:
  // after a wrong seal or sequence nothing is trusted, and the result is the group's end.
  std::pair<uint64_t, WalSequence> next_frame(const WalGroupHeader& header, ByteView body,
                                              uint64_t damaged_at, WalSequence damaged) const {
    const std::pair end(header.size(), header.next);
    std::pair found = end;
    WalSequence last = damaged;
    for (uint64_t at = damaged_at + kWalFrameHeaderSize; at < std::min(body.size(), header.size());
         ++at) {
      const auto frame = parse_wal_frame_header(owner_, out_.number, body.subspan(at));
      if (!frame) continue;
      if (frame->seal != header.seal || frame->frame.sequence <= last ||
          frame->frame.sequence >= header.next)
        return end;
      last = frame->frame.sequence;
      if (found == end) found = {at, last};
    }
    return found;
  }

  // `sectors` is the group with its stamps, or empty if it has none. `correctable` is `body` again
  // if flipped bits are to be corrected in it, and otherwise empty.
  void read_frames(const WalGroupHeader& header, ByteView body, ByteView sectors,
                   MutableBytes correctable) {
    std::optional<std::vector<PartitionKey>> logs;
    if (header.frames_at() <= body.size())
      logs = parse_wal_logs(header, body.subspan(kWalGroupHeaderSize));
    WalSequence sequence = header.first;
    uint64_t at = header.frames_at();
    // Each search reads the rest of the group, so their number is limited.
    for (int searches_left = 8; sequence < header.next;) {
      const bool corrected = at < correctable.size() &&
                             correct_wal_frame(owner_, out_.number, correctable.subspan(at));
      const auto frame =
          parse_wal_frame_header(owner_, out_.number, body.subspan(std::min(at, body.size())));
      const uint64_t payload_at = at + kWalFrameHeaderSize;
      if (!frame || frame->frame.sequence != sequence ||
          frame->payload_size > body.size() - payload_at) {
        const bool searches =
            searches_left-- > 0 && !sectors.empty() &&
            !has_unwritten_sector({owner_, out_.number, header.position}, sectors);
        const auto [next_at, next] = searches ? next_frame(header, body, at, sequence)
                                              : std::pair(header.size(), header.next);
        out_.bad.push_back({.file = out_.file,
                            .position = header.position_of(at),
                            .size_bytes = next_at - std::min(next_at, at),
                            .what = "a frame's header is damaged",
                            .sequences = std::pair(sequence, next),
                            .group_next = header.next,
                            .logs = logs});
        at = next_at;
        sequence = next;
        continue;
      }
      const ByteView payload = body.subspan(payload_at, frame->payload_size);
      ScannedFrame found{.frame = frame->frame,
                         .at = {out_.number, header.position_of(at)},
                         .payload_size = frame->payload_size,
                         .stamped = header.stamped};
      if (crc32c(payload) == frame->frame.payload_crc) {
        if (corrected) {
          note_corrected(found.at.offset, found.frame.key);
          found.frame.payload = Slice(payload);
        }
        out_.frames.push_back(std::move(found));
      } else {
        // The frame's header still gives its log and the next frame's position.
        out_.bad.push_back({.file = out_.file,
                            .position = header.position_of(at),
                            .size_bytes = kWalFrameHeaderSize + frame->payload_size,
                            .what = "the checksum of a frame does not match",
                            .sequences = std::pair(sequence, sequence + 1),
                            .group_next = header.next,
                            .logs = std::vector{frame->frame.key}});
        found.damaged = true;
        if (found.frame.kind == FrameKind::kEntry) out_.bad.back().entry = std::move(found);
      }
      at = payload_at + frame->payload_size;
      ++sequence;
    }
  }

  WalFileScan& out_;
  const WalOwner owner_;
  FileWindow& file_;
  bool stamped_;  // As the last good header says.
};

// The later state frames of each log, gathered while scanning files from newest to oldest.
class LaterStates {
 public:
  /// Keeps the payloads of a file that was just walked, except for entries that are already in
  /// segments.
  Result<> keep_payloads(WalFileScan& file, FileWindow& window) {
    for (auto found = file.frames.rbegin(); found != file.frames.rend(); ++found) {
      const WalFrame& frame = found->frame;
      const auto known = in_segments_.find(frame.key);
      const bool corrected = !frame.payload.empty();
      found->left_there = !corrected && frame.kind == FrameKind::kEntry &&
                          known != in_segments_.end() && frame.meta.index <= known->second;
      if (found->left_there) continue;
      if (!corrected)
        found->frame.payload = found->payload_in(TRY(window.at(found->at.offset, found->span())));
      if (known != in_segments_.end()) continue;
      if (frame.kind == FrameKind::kDelete) in_segments_.emplace(frame.key, LogIndex(INT64_MAX));
      if (frame.kind != FrameKind::kState) continue;
      if (const Result<LogState> state = decode_log_state(frame.payload.view()))
        in_segments_.emplace(frame.key, std::max(state->flushed.index, state->prefix.index));
    }
    return {};
  }

 private:
  std::map<PartitionKey, LogIndex> in_segments_;
};

// Before a group is written, its file is durably as long as the header says. A file that has grown
// beyond that has a sector after its last group, unless the log continues in another file (W5).
uint64_t least_size(const WalFileScan& file) {
  const WalGroupHeader& last = file.groups.back();
  if (!last.stamped || last.followed_by != 0) return file.header->capacity;
  return std::max(file.header->capacity, last.position + last.extent() + kWalBlock);
}

Result<WalFileScan> walk_wal_file(const std::string& path, uint64_t number,
                                  std::optional<WalOwner> owner, FileWindow& window,
                                  WalSequence* floor = nullptr) {
  WalFileScan out;
  out.file = path;
  out.number = number;
  const uint64_t size = window.size();
  out.size = size;
  const ByteView first_block = TRY(window.at(0, kWalBlock));
  const bool blank = all_zero(first_block);
  const Result<WalSegmentHeader> header = parse_wal_segment_header(first_block, path);
  if (!header && header.error().code == Errc::kUnsupported) return std::unexpected(header.error());
  const std::optional<WalOwner> named = header ? std::optional(header->owner) : owner;
  if (!owner) owner = named;
  if (owner) TRY(FileWalk(out, *owner, window, header && header->stamped).run(floor));
  if (header && *named != *owner && out.groups.empty()) {
    WalFileScan theirs;
    theirs.file = path;
    theirs.number = number;
    theirs.size = size;
    TRY(FileWalk(theirs, *named, window, header->stamped).run());
    if (!theirs.groups.empty()) {
      out = std::move(theirs);
      out.other = owner = named;
    }
  }
  // A file that was being recycled when the node died still has the header of its older use.
  if (header && *named == *owner && header->number == number) out.header = *header;
  // A partial header means a failed write of a new segment or damage to an old one. Its contents
  // are unknown.
  if ((!header || *named != *owner) && out.groups.empty() && !blank)
    out.bad.push_back({.file = path,
                       .size_bytes = size,
                       .what = "the segment's header and all its groups are damaged"});
  // The lost header held the file's length, so truncation cannot be ruled out.
  if (!out.header && !out.groups.empty())
    out.bad.push_back(
        {.file = path,
         .position = size,
         .size_bytes = 0,
         .what = "the segment's header is damaged, and its original length is unknown",
         .was_whole = true});
  if (out.header && !out.groups.empty() && size < least_size(out))
    out.bad.push_back({.file = path,
                       .position = size,
                       .size_bytes = least_size(out) - size,
                       .what = "the file is truncated",
                       .was_whole = true});
  return out;
}

}  // namespace

uint64_t ScannedFrame::span() const {
  const uint64_t size = kWalFrameHeaderSize + payload_size;
  return stamped ? wal_span(at.offset, size) : size;
}

Slice ScannedFrame::payload_in(ByteView bytes) const {
  const Slice whole = stamped ? unstamp_wal(bytes, at.offset) : Slice(bytes);
  if (whole.size() <= kWalFrameHeaderSize) return {};
  return whole.sub(kWalFrameHeaderSize, whole.size() - kWalFrameHeaderSize);
}

std::optional<uint64_t> parse_wal_file_name(std::string_view name) {
  if (name.size() != 20 || name.substr(16) != ".wal") return std::nullopt;
  const uint64_t number = parse_number<uint64_t>(name.substr(0, 16), 16).value_or(0);
  if (number == 0 || number > UINT64_MAX / 2) return std::nullopt;
  return number;
}

Result<WalFileScan> scan_wal_file(Task& task, Disk& disk, const std::string& path, uint64_t number,
                                  std::optional<WalOwner> owner) {
  FileWindow window(task);
  TRY(window.open(disk, path));
  return walk_wal_file(path, number, owner, window);
}

Result<Slice> read_scanned(Task& task, Disk& disk, const std::string& directory,
                           const ScannedFrame& frame) {
  const std::string path = wal_segment_path(directory, frame.at.segment);
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  Slice payload =
      frame.payload_in(TRY(read_damaged(task, *file, frame.at.offset, frame.span())).view());
  if (crc32c(payload.view()) != frame.frame.payload_crc)
    return fail(
        Errc::kCorrupt,
        fmt::format("{} at {}: an entry was intact at the first read, and is damaged at the second",
                    path, frame.at.offset));
  return payload;
}

Result<std::vector<WalFileScan>> scan_wal_files(Task& task, Runtime& runtime,
                                                const std::string& directory,
                                                const WalOwner& owner) {
  Disk& disk = runtime.disk();
  std::vector<WalFileScan> files;
  const Result<std::vector<std::string>> names = disk.list(task, directory + "/wal");
  if (!names && names.error().code != Errc::kNotFound) return std::unexpected(names.error());
  for (const std::string& name : names ? *names : std::vector<std::string>{}) {
    const auto number = parse_wal_file_name(name);
    if (!number) continue;
    WalFileScan& file = files.emplace_back();
    file.file = directory + "/wal/" + name;
    file.number = *number;
  }
  // Newest first: its headers tell what is dead.
  LaterStates later;
  WalSequence floor;
  FileWindow window(task);
  bool sound = true;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    TRY(window.open(disk, file->file));
    *file = TRY(walk_wal_file(file->file, file->number, owner, window, &floor));
    TRY(later.keep_payloads(*file, window));
    sound = sound && file->bad.empty() && !file->other;
    // Older files only wait to be used again.
    if (sound && !file->groups.empty() && file->groups.front().first <= floor) break;
  }
  return files;
}

}  // namespace taffrail
