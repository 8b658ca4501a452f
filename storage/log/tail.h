// The end of a log: all entries that are not in segments, and before those the ones that are and
// are still cached. Indexes are dense, and the tail moves the outline's end and commit index with
// its own. A payload stays in memory at least until its frame is written. An entry's place in a
// data file passes to its segment, or is released (I-S16).
#pragma once

#include <deque>
#include <ranges>

#include "storage/log/segment_set.h"

namespace taffrail {

struct TailEntry {
  EntryMeta meta;
  Slice payload;         ///< Empty if evicted.
  WalSequence sequence;  ///< Original.
  WalPosition at;        ///< segment 0 until written.
  uint32_t size = 0;
  uint32_t crc = 0;
  bool in_memory = true;
  bool copied = false;  ///< Was copied forward once: next time it is flushed.
  uint32_t batch_size() const { return meta.kind == EntryKind::kBatch ? size : 0; }
};

class LogTail {
 public:
  LogTail(const LogHome& home, LogOutline& outline, SegmentSet& segments)
      : home_(home), outline_(outline), segments_(segments) {}

  const std::deque<TailEntry>& entries() const { return entries_; }
  /// Most of a long tail is already in segments, and is kept only for readers.
  auto entries_after(LogIndex index) const {
    const auto is_before = [&](const TailEntry& t) { return t.meta.index <= index; };
    return std::ranges::subrange(std::ranges::partition_point(entries_, is_before), entries_.end());
  }
  /// Null if the entry is not here. Valid until the next wait.
  const TailEntry* at(LogIndex index) const;
  /// Errors: kOutOfRange if the entry left the log meanwhile; kCorrupt, kIo, kCancelled.
  Result<Slice> read_payload(Task& task, LogIndex index);
  /// The file is 0 if the entry has no place in a data file, or if a segment names it.
  DataPlace data_place(LogIndex index) const;
  /// Adds what this log names in one data file to `out`.
  void add_places_in(uint64_t file, std::vector<DataPlace>& out) const;
  LogIndex durable_index() const;

  ByteCount uncommitted_bytes() const { return uncommitted_bytes_; }
  ByteCount uncommitted_batch_bytes() const { return uncommitted_batch_bytes_; }
  ByteCount unflushed_bytes() const { return uncommitted_bytes_ + committed_unflushed_bytes_; }
  /// Whether the committed entries that no segment holds yet would fill a chunk of that size.
  bool fills_chunk(ByteCount chunk_bytes) const {
    return committed_unflushed_bytes_ >= chunk_bytes;
  }
  ByteCount unflushed_batch_bytes() const { return unflushed_batch_bytes_; }
  /// The bytes that a start would write to the write-ahead log for this log.
  ByteCount rewrite_bytes() const;

  /// Appends an entry that was first written at `original`. An entry with a `place` in a data file
  /// has no payload. Returns the payload as the tail keeps it.
  const Slice& append(const Entry& entry, WalSequence original, uint32_t crc,
                      const DataPlace& place = {});
  /// Records where a frame of this log was written.
  void on_placed(const WalFrame& frame, WalPosition position);
  /// `index` is at most the last entry. Asks for a flush once one is due.
  void commit(LogIndex index);
  void truncate_from(LogIndex from);
  void drop_through(LogIndex index);

  /// `sequence` distinguishes an entry from one that it replaced.
  bool is_cached(LogIndex index, WalSequence sequence) const;
  /// Drops the payload of a cached entry. Returns false if the entry is not written yet.
  bool evict(LogIndex index);
  /// True if a flush is due that would have to read this entry back, were it evicted now.
  bool awaits_flush(LogIndex index) const;

  /// Enough entries can be flushed to be worth a write.
  bool is_flush_due() const;
  /// Moves committed entries to a segment, in one write: one chunk, or many that consist mostly of
  /// references. Entries that are not yet durable here are included only up to `at_least`. After an
  /// error nothing has changed. Requires Checkpointer::lock_files().
  Result<> flush_chunks(Task& task, LogIndex at_least);
  /// The entry through which to flush before the write-ahead log is released up to `end`. Returns
  /// nothing if copying the entries forward is cheaper.
  std::optional<LogIndex> flush_due_before(WalPosition end) const;
  /// Commits all entries and moves them to segments, durably. If they are `damaged`, their chunks
  /// become holes. Errors: kNoSpace, kIo.
  Result<> restore_to_segments(Task& task, bool damaged);

 private:
  /// An entry of the tail that lies in a data file, and that no segment names yet.
  struct Placed {
    LogIndex index;
    DataPlace place;
    bool is_damaged = false;
  };

  TailEntry* find(LogIndex index) { return const_cast<TailEntry*>(at(index)); }
  static void take(ByteCount& sum, ByteCount bytes);
  void uncount(const TailEntry& entry);
  void drop_flushed_front();
  void release_dropped_places();
  void add_place(LogIndex index, const DataPlace& place);
  LogIndex last_flushable() const;
  bool is_worth_a_write(ByteCount bytes) const;
  Result<bool> add_chunk(Task& task, SegmentSet::Chunks& chunks, LogIndex from, LogIndex last);
  Result<Slice> read_placed(Task& task, const TailEntry& seen);

  const LogHome& home_;
  Store& store_ = home_.store();
  LogOutline& outline_;
  SegmentSet& segments_;
  std::deque<TailEntry> entries_;
  std::vector<Placed> placed_;  ///< Ascending.
  ByteCount placed_bytes_ = 0;
  ByteCount uncommitted_bytes_ = 0;
  ByteCount committed_unflushed_bytes_ = 0;
  ByteCount uncommitted_batch_bytes_ = 0;
  ByteCount unflushed_batch_bytes_ = 0;  ///< Committed or not.
};

}  // namespace taffrail
