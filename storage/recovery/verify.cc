#include "storage/recovery/verify.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "storage/log/snapshot_file.h"
#include "storage/promises.h"
#include "storage/segment/data_files.h"
#include "storage/segment/segment.h"
#include "storage/wal/scan.h"

namespace taffrail {
namespace {

// What the write-ahead log says that other files hold of one log.
struct NamedFiles {
  LogState state;
  std::map<LogIndex, PlacedBatch> batches;
};

std::map<PartitionKey, NamedFiles> files_named_by(const WalScan& scan) {
  std::map<PartitionKey, NamedFiles> logs;
  for (const ScannedFrame& found : scan.frames) {
    const WalFrame& frame = found.frame;
    NamedFiles& log = logs[frame.key];
    if (frame.kind == FrameKind::kDelete) {
      log = {};
    } else if (frame.kind == FrameKind::kTruncate) {
      log.batches.erase(log.batches.lower_bound(frame.meta.index), log.batches.end());
    } else if (frame.kind == FrameKind::kPlacedEntry) {
      log.batches[frame.meta.index] = PlacedBatch::decode(frame.payload).value_or(PlacedBatch{});
    } else if (frame.kind == FrameKind::kState) {
      log.state = decode_log_state(frame.payload.view()).value_or(LogState{});
      if (log.state.reset) log.batches.clear();
    }
  }
  return logs;
}

// Damage is the error kCorrupt, or kNotFound for a missing file.
class LogVerifier {
 public:
  LogVerifier(Task& task, Disk& disk, DataFiles& data, const std::string& store, PartitionKey key)
      : task_(task),
        disk_(disk),
        data_(data),
        key_(key),
        directory_(store + "/logs/" + key.text()) {}

  Result<> verify(const NamedFiles& log) {
    const LogState& state = log.state;
    if (state.snapshot) TRY(read_snapshot_file(task_, disk_, directory_, key_, *state.snapshot));
    if (state.compacted) TRY(verify_compacted(*state.compacted));
    if (state.flushed.index > state.prefix.index)
      TRY(verify_segments(state.prefix.index + 1, state.flushed.index + 1));
    for (const auto& [index, batch] : log.batches)
      if (index > std::max(state.flushed.index, state.prefix.index))
        TRY(data_.read_verified(task_, batch));
    return {};
  }

 private:
  // Without a known end, opening a segment writes nothing.
  Result<std::unique_ptr<Segment>> open(LogIndex first, Segment::Kind kind) {
    std::vector<Damage> perhaps_needless;
    return Segment::open(task_, disk_, key_, directory_, first, 0, perhaps_needless, kind, &data_);
  }

  Result<> verify_compacted(const CompactionState& state) {
    const auto file = TRY(open(LogIndex(state.number), Segment::Kind::kCompacted));
    uint64_t end = kSegmentHeaderSize;
    for (const ChunkRef& chunk : file->chunks()) {
      if (chunk.position != end) break;
      const auto directory = TRY(file->read_directory(task_, chunk.first_index));
      for (size_t at = 0; at < directory->envelopes.size();)
        at += TRY(file->read_payloads(task_, *directory, at, directory->envelopes.size())).size();
      end = chunk.end();
    }
    if (end >= state.file_bytes) return {};
    return fail(Errc::kCorrupt, fmt::format("{} is damaged at byte {}", file->path(), end));
  }

  // Adds the entries of one chunk to `intact_`. A read ends before a damaged entry.
  Result<> read_chunk(Segment& segment, LogIndex first) {
    const auto chunk = TRY(segment.read_directory(task_, first));
    for (size_t at = 0; at < chunk->envelopes.size();) {
      const auto run = segment.read_payloads(task_, *chunk, at, chunk->envelopes.size());
      if (!run && run.error().code != Errc::kCorrupt) return std::unexpected(run.error());
      if (run) intact_.emplace_back(run->front().meta.index, run->back().meta.index + 1);
      at += run ? run->size() : 1;
    }
    return {};
  }

  Result<> read_segment(const std::string& name, Segment::Kind kind) {
    const std::optional<LogIndex> first = Segment::parse_file_name(name, kind);
    if (!first) return {};
    const auto segment = TRY(open(*first, kind));
    for (const ChunkRef& chunk : segment->chunks())
      TRY(unless_damage(read_chunk(*segment, chunk.first_index)));
    return {};
  }

  // A repair leaves the damaged bytes in their segment, so any file may provide an entry.
  Result<> verify_segments(LogIndex next, LogIndex end) {
    const std::vector<std::string> names = TRY(disk_.list(task_, directory_));
    for (const std::string& name : names)
      for (const Segment::Kind kind : {Segment::Kind::kLog, Segment::Kind::kPatch})
        TRY(unless_damage(read_segment(name, kind)));
    std::ranges::sort(intact_);
    for (const auto& [first, after] : intact_)
      if (first <= next) next = std::max(next, after);
    if (next >= end) return {};
    return fail(Errc::kCorrupt,
                fmt::format("{}: entry {} is damaged or missing", directory_, next.value));
  }

  static Result<> unless_damage(const Result<>& read) {
    return !read && read.error().code == Errc::kCorrupt ? Result<>() : read;
  }

  Task& task_;
  Disk& disk_;
  DataFiles& data_;
  PartitionKey key_;
  std::string directory_;
  std::vector<std::pair<LogIndex, LogIndex>> intact_;
};

}  // namespace

Result<std::vector<std::string>> verify_store(Task& task, Runtime& runtime,
                                              const StoreOptions& options) {
  const FoundPromises journal = TRY(read_promises(task, runtime.disk(), options));
  const WalScan scan =
      TRY(scan_wal(task, runtime, options.directory, options.owner, journal.covered));
  std::vector<std::string> found;
  std::ranges::transform(scan.damage, std::back_inserter(found), &Damage::text);
  if (scan.groups == 0) found.push_back(options.directory + "/wal is missing or damaged");
  DataFiles data(runtime, options);
  TRY(data.load(task, scan.next_segment));
  for (const auto& [key, log] : files_named_by(scan)) {
    const Result<> verified =
        LogVerifier(task, runtime.disk(), data, options.directory, key).verify(log);
    if (verified) continue;
    if (verified.error().code != Errc::kCorrupt && verified.error().code != Errc::kNotFound)
      return std::unexpected(verified.error());
    found.push_back(verified.error().text());
  }
  return found;
}

}  // namespace taffrail
