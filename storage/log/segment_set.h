// The files that hold a log's committed entries: segments, patches for their holes, and the
// compacted file. Segments only grow, and are removed whole once they lie below a durable log start
// (I-S6). Calls that write or remove a segment require Checkpointer::lock_files().
#pragma once

#include "storage/log/home.h"
#include "storage/segment/segment.h"

namespace taffrail {

/// The files of a log that recovery has opened.
struct RecoveredFiles {
  std::vector<std::shared_ptr<Segment>> segments;   ///< Ascending.
  std::vector<std::pair<LogIndex, LogIndex>> lost;  ///< Entries that no segment covers.
  std::vector<std::shared_ptr<Segment>> patches;
  std::shared_ptr<CompactedFile> compacted;
  std::optional<LogIndex> quarantined_at;
};

class SegmentSet {
 public:
  /// How far segments reach.
  struct Flushed {
    EntryId last;  ///< The prefix if there is nothing.
    Offset next_offset;
    LogIndex segment;  ///< First index of the segment that holds it; 0: none.
    uint64_t segment_end = 0;
  };
  /// Consecutive committed entries, divided into chunks. An entry with a place in a data file needs
  /// no payload.
  struct Chunks {
    struct Extent {
      size_t count = 0;  ///< The number of entries.
      ByteCount bytes = 0;
      int64_t began_ms = -1;  ///< The timestamp of the first batch that has one.
    };
    std::vector<Entry> entries;
    std::vector<uint32_t> crcs;
    std::vector<DataPlace> places;
    std::vector<Extent> extents;
    ByteCount copied_bytes = 0;  ///< The payloads without a place.
  };

  SegmentSet(LogHome& home, const LogOutline& outline) : home_(home), outline_(outline) {}
  void restore(const LogState& state, RecoveredFiles files);

  const std::vector<std::shared_ptr<Segment>>& all() const { return segments_; }
  const std::vector<std::shared_ptr<Segment>>& patches() const { return patches_; }
  const std::shared_ptr<CompactedFile>& compacted() const { return compacted_; }
  /// The patch that holds the entry, or else its segment; null if there is neither.
  std::shared_ptr<Segment> segment_of(LogIndex index) const;
  std::shared_ptr<Segment> patch_of(LogIndex index) const;
  /// The data files that its segments name.
  std::set<uint64_t> data_files() const;
  const Flushed& flushed() const { return flushed_; }
  const Flushed& synced() const { return synced_; }
  /// The last entry that is in a segment, synced or not, or the prefix if that is later.
  LogIndex flushed_index() const { return std::max(flushed_.last, outline_.prefix()).index; }
  bool unsynced() const { return flushed_.last != synced_.last; }

  /// See the methods of Log with the same names.
  void limit_segments(ByteCount size_bytes, int64_t span_ms);
  ByteCount segment_bytes() const { return segment_bytes_; }
  void end_segment() { ended_segment_ = flushed_.segment; }
  void set_note_source(std::function<Slice(size_t)> source) { note_source_ = std::move(source); }
  /// The longest time that the records of one chunk may span.
  int64_t chunk_span_ms() const;
  /// Writes the first chunk, to a new segment if a limit says so, and with it the following chunks
  /// that belong in the same segment. flushed() tells how many; after an error it is unchanged.
  Result<> append(Task& task, const Chunks& chunks);
  Result<> sync(Task& task);
  /// Creates an empty file under the next unused number. Errors: kNoSpace, kIo.
  Result<std::unique_ptr<Segment>> create_compacted_file(Task& task);
  void set_compacted(std::shared_ptr<CompactedFile> file);

  std::vector<std::pair<LogIndex, LogIndex>> holes() const;
  /// The holes where a whole segment is missing, repaired or not.
  const std::vector<std::pair<LogIndex, LogIndex>>& lost() const { return lost_; }
  /// Makes a hole of the chunk that holds `index`, and reports it (Store::on_hole).
  void record_damage(Segment& segment, LogIndex index);
  /// Makes a hole of the entries from `first` to the log's end.
  void append_gap(LogIndex first);
  void add_patch(std::shared_ptr<Segment> patch);

  /// Has the files below the log start removed once `stated`, the frame with that start, is
  /// durable.
  void unlink_after(WalSequence stated);
  bool has_unlinkable() const;
  /// True once the present log start survives a crash, so that files below it may be removed.
  bool start_is_durable() const;
  Result<> unlink_below_start(Task& task);
  /// Begins anew at the log's prefix. Returns the segments and patches, for the caller to remove.
  std::vector<std::shared_ptr<Segment>> reset();
  /// Closes all files, and gives up their places in data files.
  void close();

 private:
  bool ends_segment(ByteCount chunk_bytes, int64_t chunk_time) const;
  Result<> roll_segment(Task& task, const EntryMeta& first, bool with_places);

  LogHome& home_;
  Store& store_ = home_.store();
  const LogOutline& outline_;
  std::vector<std::shared_ptr<Segment>> segments_;   ///< Ascending; all but the last are sealed.
  std::vector<std::shared_ptr<Segment>> patches_;    ///< Repairs of holes, ascending.
  std::vector<std::pair<LogIndex, LogIndex>> lost_;  ///< Holes where a whole segment is missing.
  Flushed flushed_;                                  ///< Written to segments, synced or not.
  Flushed synced_;                                   ///< Synced, and so in the next state frame.
  WalSequence start_sequence_;  ///< Durable before anything below the start is unlinked.
  ByteCount segment_bytes_ = store_.options().segment_bytes;
  int64_t segment_span_ms_ = INT64_MAX;
  LogIndex ended_segment_;  ///< First index of a segment that takes no more chunks.
  std::function<Slice(size_t max)> note_source_;
  std::shared_ptr<CompactedFile> compacted_;
  std::vector<std::shared_ptr<Segment>> replaced_;  ///< Earlier compacted files, to be unlinked.
  int64_t compacted_number_ = 0;                    ///< The highest that was given to a file.
};

}  // namespace taffrail
