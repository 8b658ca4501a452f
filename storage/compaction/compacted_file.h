// The records that compaction left of a log's front: one file, written once and replaced whole.
//
//     compacted file (gaps in indexes and offsets) | the log's entries (no gaps)
//     ^ Log::start_offset()                        ^ Log::first_index(), the clean point
//
// Raft, the applier and repair see the entries only: to them the file belongs to the snapshot.
// Clients read both. The file has the format of a segment. It holds batches, and the no-ops that
// mark where epochs begin. Its last batch ends at the clean point, even if it has no record left.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "storage/compaction/compaction_state.h"
#include "storage/segment/segment.h"

namespace taffrail {

class Log;
class SegmentSet;

/// A reader holds the file across its waits: the log may replace it meanwhile.
class CompactedFile {
 public:
  /// `segment` is null if the file is missing or its header does not read.
  CompactedFile(CompactionState state, std::shared_ptr<Segment> segment);

  const CompactionState& state() const { return state_; }
  /// Some of it does not read. The rest is served until another replica's file replaces it.
  bool damaged() const { return damaged_; }
  /// The chunks that were found, from the first one that reaches past `start`.
  std::span<const ChunkRef> chunks(Offset start = kNoOffset) const;
  /// Bytes of the batches in chunks(`start`).
  ByteCount size_bytes(Offset start) const;
  /// The entries of one chunk, from the first at or after `from`; none at the end of the file.
  /// Errors: kCorrupt, kIo, kCancelled.
  Result<std::vector<Entry>> read_entries(Task& task, LogIndex from);

  /// The batches that reach past `from`, end by `end`, and have a record of `least_ms` or later.
  struct Wanted {
    Offset from;
    Offset end;
    int64_t least_ms = INT64_MIN;
  };
  /// The first wanted batches: as many as fit in `max`, and at least one if there is one. Stops
  /// before damage. Errors: kCorrupt if damage comes first; kIo, kCancelled.
  Result<std::vector<Entry>> read_batches(Task& task, const Wanted& wanted, ByteCount max);
  /// Reads and verifies the chunk from the disk. Errors: kCorrupt, kIo, kCancelled.
  Result<> check_chunk(Task& task, const ChunkRef& chunk);

  /// Another replica copies the file. A new file before then would make it start over.
  Instant copied_until;

  /// Null if the file is missing or its header is damaged.
  const std::shared_ptr<Segment>& segment() const { return segment_; }
  /// Called by the log that takes the file, and that will remove it. `on_damage` is called when a
  /// read first meets damage.
  void mark_installed(std::function<void()> on_damage) {
    installed_ = true;
    on_damage_ = std::move(on_damage);
  }
  bool installed() const { return installed_; }
  /// Errors: kCorrupt if chunks are lost directly before this one, which may be one past the last.
  Result<> check_nothing_lost_before(size_t chunk) const;

 private:
  Result<> read_run(Task& task, const ChunkDirectory& chunk, size_t from, size_t to,
                    std::vector<Entry>& out);
  Result<> collect(Task& task, const Wanted& wanted, ByteCount max, std::vector<Entry>& out);
  Result<> recording_damage(Result<> read);

  CompactionState state_;
  std::shared_ptr<Segment> segment_;
  bool damaged_ = false;
  bool installed_ = false;
  std::function<void()> on_damage_;
};

/// Writes a log's next compacted file. The file counts once the log installs it; a start removes
/// any other. The log must be alive during each call.
class CompactedWriter {
 public:
  explicit CompactedWriter(Log& log);

  /// Makes the file. It may take three quarters of the disk's free space, so that producers are not
  /// refused because of it. Errors: kNoSpace, also if `expected_bytes` are more than that; kIo.
  Result<> open(Task& task, ByteCount expected_bytes = 0);
  /// Indexes and offsets ascend from call to call. Errors: kNoSpace, kIo.
  Result<> add(Task& task, Entry entry);
  /// Makes the file durable, and fills in its number and length. Errors: kNoSpace, kIo.
  Result<std::shared_ptr<CompactedFile>> finish(Task& task, CompactionState state);
  /// Removes the file unless the log has installed it. Call it last, whatever happened.
  void close(Task& task);

 private:
  bool ends_chunk(const Entry& next) const;
  Result<> write_chunk(Task& task);
  Result<> sync(Task& task);

  Log& log_;
  SegmentSet& segments_;
  std::shared_ptr<Segment> segment_;
  std::shared_ptr<CompactedFile> finished_;
  ByteCount allowed_bytes_ = 0;
  std::vector<Entry> chunk_;
  ByteCount chunk_bytes_ = 0;
  int64_t chunk_began_ms_ = -1;
};

}  // namespace taffrail
