// Reads the files of a write-ahead log, each by itself. wal_scan.cc judges them together.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <numeric>

#include "base/crc32c.h"
#include "base/plant.h"
#include "runtime/at_once.h"
#include "runtime/sync.h"
#include "storage/read_damaged.h"
#include "storage/wal_scan.h"

namespace taffrail {

namespace {

bool all_zero(ByteView bytes) {
  return std::all_of(bytes.begin(), bytes.end(), [](uint8_t b) { return b == 0; });
}

// One file in memory, walked from group to group.
class FileWalk {
 public:
  FileWalk(WalFileScan& out, const WalOwner& owner, ByteView bytes)
      : out_(out), owner_(owner), bytes_(bytes) {}

  void run() {
    uint64_t at = kWalBlock;
    while (at + kWalGroupHeaderSize <= bytes_.size()) {
      if (const auto header = group_at(at)) {
        read_group(*header);
        // The rest is stale data from before the file was recycled.
        if (header->followed_by != 0) return;
        at = std::min<uint64_t>(at + wal_round_up(header->size()), bytes_.size());
        continue;
      }
      // Zeros, or a group of the file's earlier use: no sync ended here, unless a good header
      // follows.
      const ByteView block = bytes_.subspan(at, std::min<uint64_t>(kWalBlock, bytes_.size() - at));
      const bool clean =
          all_zero(block) || is_older_wal_group(owner_, out_.number, at, bytes_.subspan(at));
      const uint64_t next = find_group(at + kWalBlock);
      if (!clean || next < bytes_.size())
        out_.bad.push_back(
            {.file = out_.file,
             .position = at,
             .size_bytes = std::min<uint64_t>(next, bytes_.size()) - at,
             .what = clean ? "a group is missing here" : "a group's header does not read"});
      at = next;
    }
  }

 private:
  std::optional<WalGroupHeader> group_at(uint64_t at) const {
    return parse_wal_group_header(owner_, out_.number, at, bytes_.subspan(at));
  }

  // A bad group's length cannot be trusted, so search for the next one block by block.
  uint64_t find_group(uint64_t from) const {
    for (uint64_t at = from; at + kWalGroupHeaderSize <= bytes_.size(); at += kWalBlock)
      if (group_at(at)) return at;
    return bytes_.size();
  }

  void read_group(const WalGroupHeader& header) {
    out_.groups.push_back({header, out_.file});
    const ByteView body = bytes_.subspan(header.position);
    std::optional<std::vector<PartitionKey>> logs;
    if (header.frames_at() <= body.size())
      logs = parse_wal_logs(header, body.subspan(kWalGroupHeaderSize));
    WalSequence sequence = header.first;
    uint64_t at = header.frames_at();
    for (; sequence < header.next; ++sequence) {
      if (at > body.size()) break;
      const auto frame = parse_wal_frame_header(owner_, out_.number, body.subspan(at));
      if (!frame || frame->frame.sequence != sequence) break;
      const uint64_t payload_at = at + kWalFrameHeaderSize;
      if (frame->payload_size > body.size() - payload_at) break;
      const ByteView payload = body.subspan(payload_at, frame->payload_size);
      const bool good = crc32c(payload) == frame->frame.payload_crc;
      const bool bug_s07 = PLANT("S07 recovery ignores payload checksums");
      if (good || bug_s07) {
        out_.frames.push_back(
            {frame->frame, {out_.number, header.position + at}, frame->payload_size});
      } else {
        // The frame's header still gives its log and the next frame's position.
        out_.bad.push_back({.file = out_.file,
                            .position = header.position + at,
                            .size_bytes = kWalFrameHeaderSize + frame->payload_size,
                            .what = "the checksum of a frame does not match",
                            .sequences = std::pair(sequence, sequence + 1),
                            .group_next = header.next,
                            .logs = std::vector{frame->frame.key}});
      }
      at = payload_at + frame->payload_size;
    }
    if (sequence < header.next)
      out_.bad.push_back({.file = out_.file,
                          .position = header.position + at,
                          .size_bytes = header.size() - std::min(header.size(), at),
                          .what = "a frame's header does not read",
                          .sequences = std::pair(sequence, header.next),
                          .group_next = header.next,
                          .logs = logs});
  }

  WalFileScan& out_;
  const WalOwner owner_;
  ByteView bytes_;
};

// The later state frames of each log, gathered while scanning files from newest to oldest.
class LaterStates {
 public:
  /// Keeps the payloads from the file's `bytes`, except for entries that are already in segments.
  void keep_payloads(WalFileScan& file, ByteView bytes) {
    for (auto found = file.frames.rbegin(); found != file.frames.rend(); ++found) {
      const WalFrame& frame = found->frame;
      const auto known = in_segments_.find(frame.key);
      found->left_there = frame.kind == FrameKind::kEntry && known != in_segments_.end() &&
                          frame.meta.index <= known->second;
      if (found->left_there) continue;
      found->frame.payload =
          Slice(bytes.subspan(found->at.offset + kWalFrameHeaderSize, found->payload_size));
      if (known != in_segments_.end()) continue;
      if (frame.kind == FrameKind::kDelete) in_segments_.emplace(frame.key, LogIndex(INT64_MAX));
      if (frame.kind != FrameKind::kState) continue;
      if (const Result<LogState> state = decode_log_state(frame.payload.view()))
        in_segments_.emplace(frame.key, std::max(state->flushed.index, state->prefix.index));
    }
  }

 private:
  std::map<PartitionKey, LogIndex> in_segments_;
};

struct FileBytes {
  uint64_t size = 0;
  Slice bytes;
};

Result<FileBytes> read_wal_file(Task& task, Disk& disk, const std::string& path) {
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  const uint64_t size = TRY(file->size(task));
  return FileBytes{size, TRY(read_damaged(task, *file, 0, size))};
}

Result<WalFileScan> walk_wal_file(const std::string& path, uint64_t number,
                                  std::optional<WalOwner> owner, const FileBytes& read) {
  WalFileScan out;
  out.file = path;
  out.number = number;
  const uint64_t size = read.size;
  out.size = size;
  const ByteView all = read.bytes.view();
  const Result<WalSegmentHeader> header =
      parse_wal_segment_header(all.first(std::min(kWalBlock, all.size())), path);
  if (!header && header.error().code == Errc::kUnsupported) return std::unexpected(header.error());
  const std::optional<WalOwner> named = header ? std::optional(header->owner) : owner;
  if (!owner) owner = named;
  const bool bug_s83 = PLANT("S83 one segment header of another shard stops the broker");
  if (bug_s83 && header && *named != *owner)
    return fail(Errc::kCorrupt, path + " belongs to somebody else");
  if (owner) FileWalk(out, *owner, all).run();
  if (header && *named != *owner && out.groups.empty()) {
    WalFileScan theirs;
    theirs.file = path;
    theirs.number = number;
    theirs.size = size;
    FileWalk(theirs, *named, all).run();
    if (!theirs.groups.empty()) {
      out = std::move(theirs);
      out.other = owner = named;
    }
  }
  // A file that was being recycled when the node died still has the header of its older use.
  if (header && *named == *owner && header->number == number) out.header = *header;
  // A partial header means a failed write of a new segment or damage to an old one. Its contents
  // are unknown.
  if ((!header || *named != *owner) && out.groups.empty() &&
      !all_zero(all.first(std::min(kWalBlock, all.size()))))
    out.bad.push_back({.file = path,
                       .size_bytes = size,
                       .what = "the segment's header does not read, nor does any group"});
  const bool bug_s91 = PLANT("S91 a truncated segment without a header counts as whole");
  // The lost header held the file's length, so truncation cannot be ruled out.
  if (!out.header && !out.groups.empty() && !bug_s91)
    out.bad.push_back(
        {.file = path,
         .position = size,
         .size_bytes = 0,
         .what = "the segment's header does not read, nor can be said how long it was",
         .was_whole = true});
  // Before a group is written to it a file is as long as its header says, durably.
  if (out.header && !out.groups.empty() && size < out.header->capacity)
    out.bad.push_back({.file = path,
                       .position = size,
                       .size_bytes = out.header->capacity - size,
                       .what = "the file is cut short",
                       .was_whole = true});
  return out;
}

}  // namespace

std::optional<uint64_t> parse_wal_file_name(std::string_view name) {
  if (name.size() != 20 || name.substr(16) != ".wal") return std::nullopt;
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + 16, number, 16);
  if (error != std::errc{} || end != name.data() + 16 || number == 0 || number > UINT64_MAX / 2)
    return std::nullopt;
  return number;
}

Result<WalFileScan> scan_wal_file(Task& task, Disk& disk, const std::string& path, uint64_t number,
                                  std::optional<WalOwner> owner) {
  const FileBytes read = TRY(read_wal_file(task, disk, path));
  return walk_wal_file(path, number, owner, read);
}

Result<Slice> read_scanned(Task& task, Disk& disk, const std::string& directory,
                           const ScannedFrame& frame) {
  const std::string path = wal_segment_path(directory, frame.at.segment);
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  Slice payload =
      TRY(read_damaged(task, *file, frame.at.offset + kWalFrameHeaderSize, frame.payload_size));
  if (crc32c(payload.view()) != frame.frame.payload_crc)
    return fail(Errc::kCorrupt,
                fmt::format("{} at {}: an entry read whole a moment ago and does not any more",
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
  // Newest first. While one is looked through the next two are read.
  constexpr size_t kAtOnce = 3;
  LaterStates later;
  std::vector<size_t> order(files.size());
  std::iota(order.rbegin(), order.rend(), size_t{0});
  size_t left = files.size();
  WaitQueue turned;
  TRY(for_each_at_once(task, runtime, "storage/scan", std::span(order), kAtOnce,
                       [&](Task& one, size_t i) -> Result<> {
                         WalFileScan& file = files[i];
                         const Result<FileBytes> read = read_wal_file(one, disk, file.file);
                         while (left != i + 1) turned.wait_through(one);
                         Result<WalFileScan> walked =
                             read ? walk_wal_file(file.file, file.number, owner, *read)
                                  : std::unexpected(read.error());
                         if (walked) {
                           file = *std::move(walked);
                           later.keep_payloads(file, read->bytes.view());
                         }
                         --left;
                         turned.notify_all();
                         return walked ? Result<>() : std::unexpected(walked.error());
                       }));
  return files;
}

}  // namespace taffrail
