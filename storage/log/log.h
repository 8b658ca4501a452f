// One replicated log on disk: Raft appends to it and truncates it, and consumers read it.
//
// Entries live in up to three places, and reads do not care which:
//
//     segments (committed, chunks on disk) | write-ahead log, by position | memory
//     ^ first_index()                        ^ not yet flushed              ^ newest that fit
//
// A segment or the write-ahead log may name a place in a data file instead of holding a batch.
//
// Records below first_index() may live on in a compacted file (compacted_file.h). Reading by offset
// or time finds them; reading by index does not.
//
// Nothing here decides what is committed or who leads. Single-threaded; owned by its Store.
// The state is divided into parts (parts.h). This class has the operations that span them.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/file_range.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/log/outline.h"
#include "storage/log/promise.h"
#include "storage/log/snapshot_file.h"

namespace taffrail {

class CompactedFile;
struct ChunkRef;
class Segment;
class Store;
struct Envelope;
class LogTail;
class SegmentSet;
struct LogParts;

/// One file of a log. Ascending; the last one is still written to.
struct SegmentInfo {
  LogIndex first_index;
  LogIndex next_index;
  Offset base_offset;
  Offset next_offset;
  ByteCount size_bytes = 0;
  int64_t max_timestamp = -1;  ///< Over all its batches; -1 if none has one.
};

/// The unit by which the log start advances: a segment's chunk, or an entry not yet in one.
struct LogPiece {
  LogIndex next_index;
  Offset base_offset;
  Offset next_offset;          ///< base_offset if it holds no records.
  ByteCount size_bytes = 0;    ///< Its batches.
  int64_t max_timestamp = -1;  ///< Over its batches; -1 if none has one.
  ByteCount other_bytes = 0;   ///< What it takes on the disk besides: envelopes and commands.
  bool lost = false;           ///< It is damaged, and its size and timestamps are unknown.
};

/// A batch that may hold the first record at or after some time.
struct BatchByTime {
  EntryMeta meta;
  Slice batch;
};

/// Whole batches as they lie in files.
struct LocatedBatches {
  std::vector<FileRange> ranges;
  Offset next_offset;  ///< The offset after the last batch.
};

/// The checksums of consecutive entries. Each covers an entry's fields and its payload.
struct EntrySums {
  LogIndex first;
  std::vector<uint32_t> sums = {};
};

class Log {
 public:
  using TermRun = LogOutline::TermRun;

  explicit Log(LogParts& parts);
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  const PartitionKey& key() const { return key_; }
  Store& store() const { return store_; }
  /// The name in log lines and errors, such as "orders-3". It is key().text() until it is set.
  std::string name() const;
  void set_name(std::string name) { name_ = std::move(name); }
  /// The directory of its files, relative to the data directory.
  const std::string& directory() const;

  // --- Writing. Each call returns at once, with the sequence to pass to Wal::wait_durable. ---

  /// Appends `entries`, which continue at last_index() + 1 with offsets continuing at next_offset()
  /// and terms that do not fall (CHECKed: the caller is Raft). Readable at once, durable at the
  /// returned sequence. Returns last_sequence() if `entries` is empty.
  WalSequence append(std::span<const Entry> entries);
  /// See Wal::expect_no_successor().
  void expect_no_successor();
  /// Cuts `from` and everything after it. Errors: kInvalid at or below committed() or
  /// first_index()-1, because committed entries stay (I-R4); nothing is cut then. Fine if there is
  /// nothing to cut.
  Result<WalSequence> truncate_from(LogIndex from);
  /// Durable together with everything queued before.
  WalSequence save_hard_state(const LogHardState& state);
  /// Ends the doubts of promise(), and makes the log's newest membership the promised one.
  WalSequence settle();
  /// Gives the promised membership, as entry 0, to a log that has none. It reaches the journal with
  /// the next term or vote.
  void promise_first_config(Slice payload) { promise_.set_first_config(std::move(payload)); }
  /// Sets or clears the flag of write.caching, which says that this replica may be counted for
  /// entries that are not synced. A start that finds it puts the log in doubt (I-S19).
  /// Store::close() clears it.
  void set_caching(bool on);
  /// Lets batches outside transactions wait for other frames before their sync.
  void defer_syncs(bool on) { defers_syncs_ = on; }
  /// The flag is set, and the flag, the term and the promised membership are all durable.
  bool caching_is_durable() const;
  /// The sequence that makes everything done to this log so far durable.
  WalSequence last_sequence() const;
  /// Every entry up to here survives a power cut; 0 or the prefix if none does.
  LogIndex durable_index() const;

  /// Entries up to `index` are committed: they may go to segments, and are never cut again. Never
  /// falls; beyond last_index() it is taken as last_index().
  void set_committed(LogIndex index);
  /// The commit index last set. At start, the end of the segments or of the snapshot.
  LogIndex committed() const { return outline_.committed(); }
  /// The Kafka offset after committed().
  Offset committed_offset() const;
  /// The Kafka offset after an entry that is not in a segment yet.
  Offset offset_after(LogIndex index) const;

  /// Reading starts at Kafka offset `start`, and the log at entry `first` (an applied command of
  /// the log itself: every replica comes to the same), which begins at `first_offset`, at or below
  /// `start`; without that, at `start`. Both never fall; `first` may be last_index() + 1 and is at
  /// most committed() + 1. Whole segments below `first` are unlinked in the background once this is
  /// durable. Errors: kInvalid past the committed end; kCorrupt if nobody knows the term of the
  /// entry before `first`, which damage hides. An older start than the present one changes nothing.
  Result<WalSequence> set_log_start(Offset start, LogIndex first,
                                    std::optional<Offset> first_offset = {});
  /// A segment ends before the chunk that would make it larger than `size_bytes` (or than
  /// StoreOptions::segment_bytes), or whose records are more than `span_ms` newer than its first.
  void limit_segments(ByteCount size_bytes, int64_t span_ms);
  /// The next chunk begins a new segment, so that the present one can go as a whole.
  void end_segment();
  /// Puts `file` in the place of the compacted file and of the entries up to `last`, which are
  /// committed and covered by a durable snapshot. Reading starts at `start`, or stays where it is.
  /// One state frame switches over; the old files go once it is durable.
  WalSequence install_compacted(EntryId last, std::shared_ptr<CompactedFile> file,
                                Offset start = {});

  // --- Accessors that do not wait. ---

  const LogPromise& promise() const { return promise_; }
  /// Before the first entry: its id is known, the entry is not.
  EntryId prefix() const { return outline_.prefix(); }
  /// The Kafka offset after prefix().
  Offset prefix_offset() const { return outline_.prefix_offset(); }
  /// Holds the records from start_offset() up to prefix_offset(); null if there are no such
  /// offsets.
  const std::shared_ptr<CompactedFile>& compacted() const;
  /// No stored entry lies below it, the compacted ones included.
  LogIndex first_stored() const { return compacted() ? LogIndex(1) : first_index(); }
  LogIndex first_index() const { return outline_.first_index(); }
  /// prefix().index if the log is empty.
  LogIndex last_index() const { return outline_.last().index; }
  EntryId last() const { return outline_.last(); }
  Offset start_offset() const { return outline_.start_offset(); }
  Offset next_offset() const { return outline_.next_offset(); }
  /// The term at `index`, prefix() included; nothing outside of the log, or inside a hole.
  std::optional<Term> term_at(LogIndex index) const;

  /// Ascending, from the prefix on: the first one's `first` may lie at or below prefix().index.
  const std::vector<TermRun>& term_runs() const { return outline_.terms(); }
  /// The same for clients: with the terms of the compacted file before them.
  std::vector<TermRun> epochs() const;
  /// For OffsetForLeaderEpoch: the largest term here that is at most `term`, and the offset after
  /// its last entry. Nothing if all terms here are larger.
  std::optional<std::pair<Term, Offset>> epoch_end_offset(Term term) const;
  /// Ascending kConfig entries; the first may lie at or below prefix() and is the one in force
  /// there.
  const std::vector<Entry>& configs() const { return outline_.configs(); }

  /// The bytes of the batches from the log's start on, and of those that are committed. Commands do
  /// not count, or acknowledgements would push records out under retention.bytes.
  ByteCount size_bytes() const;
  ByteCount committed_size_bytes() const;
  /// size_bytes() and the payloads of all other entries. Those count until their file is deleted.
  ByteCount payload_bytes() const;
  /// The payloads of all entries above committed().
  ByteCount uncommitted_bytes() const;
  /// The part of those that each release of the write-ahead log copies forward, roughly.
  ByteCount uncommitted_wal_bytes() const;
  std::vector<SegmentInfo> segments() const;
  /// The limit that is in force for the size of a segment.
  ByteCount segment_bytes() const;
  /// Shows the committed pieces from the log's start on, oldest first, until `visit` returns false.
  void for_pieces(const std::function<bool(const LogPiece&)>& visit) const;
  /// The entry that the log can begin at if reading starts at `start`: the one that holds it, or
  /// the first one of its chunk or of the lost entries around it. At most committed() + 1.
  LogIndex first_needed(Offset start) const;
  /// The disk has no space for more (Wal::disk_full).
  bool disk_full() const;
  /// The disk is slow (Wal::slow), so another replica should lead.
  bool disk_slow() const;
  /// Entries that cannot be read: reads there give kCorrupt. Half-open, ascending. Found at
  /// recovery, or by a read that met damage (see Store::on_hole).
  std::vector<std::pair<LogIndex, LogIndex>> holes() const;

  // --- For checkers that verify durability claims. ---

  /// The location of a write-ahead log frame.
  struct Place {
    std::string file;
    uint64_t segment = 0;  ///< 0: it is not written yet.
    uint64_t offset = 0;
  };
  /// Place of the frame that holds the entry; nothing for one that is in a segment, was rewritten
  /// (copied forward, or at recovery, which made it durable before any message was sent), or is not
  /// here.
  std::optional<Place> place_of(LogIndex index) const;
  /// Places of the newest frames that may hold the hard state: its own, and the log's state.
  std::pair<Place, Place> places_of_hard_state() const;

  // --- Reading. ---

  /// Entries from `from` on: at least one, then as many as fit in `max_bytes` and `max_entries`, up
  /// to what cannot be read. Empty if `from` is last_index() + 1. Payloads pin what they point
  /// into. Errors: kOutOfRange if `from` is outside [first_index(), last_index() + 1]; kCorrupt if
  /// what is stored there is not what was written, with file and position; kCancelled, kIo.
  Result<std::vector<Entry>> read_entries(Task& task, LogIndex from, ByteCount max_bytes,
                                          size_t max_entries);
  /// Reads whole batches from `from` up to, not including, `end`: no batch that begins at or after
  /// `end` or reaches past it.
  ///
  /// Stops before the batch that would exceed `max`, but returns at least one if any lies in range:
  /// a consumer could otherwise never get past a large one (KIP-74). The first batch may begin
  /// before `from`; batches are served as stored and clients skip, as the Kafka protocol has it.
  /// Chunks without a batch are not read, and a run of commands in memory costs one search.
  /// Errors: kOutOfRange if `from` is outside [start_offset(), next_offset()]; else as
  /// read_entries.
  Result<std::vector<Slice>> read_batches(Task& task, Offset from, Offset end, ByteCount max);
  /// Where read_batches() would read from, for sending without a copy. The batches are verified,
  /// and never exceed `max`. Empty where reading is better, or would report an error.
  LocatedBatches locate_batches(Task& task, Offset from, Offset end, ByteCount max);
  /// The first batch below `end` whose max timestamp is at least `timestamp_ms` (its records are
  /// the caller's to search), and that reaches past `from`; nothing if there is none.
  Result<std::optional<BatchByTime>> find_batch_by_time(Task& task, int64_t timestamp_ms,
                                                        Offset end, Offset from = Offset(0));
  /// All of one entry but its payload; may read a chunk's header. Errors: as read_entries.
  Result<EntryMeta> read_meta(Task& task, LogIndex index);
  /// The checksums of committed entries from `from` up to, at most, `end`. If the entry at `from`
  /// is deleted, compacted or unreadable, there are none, and `first` is the next entry to try.
  /// Cost: the header of one chunk at most, and no payload. Errors: kCancelled, kIo.
  Result<EntrySums> read_sums(Task& task, LogIndex from, LogIndex end);

  /// Reads and verifies the chunks of segments that begin at entry `from` or later, until `bytes`
  /// of them are read; a bad one becomes a hole (holes(), Store::on_hole).
  struct Scrubbed {
    LogIndex next;  ///< Where to go on; first_stored() once the end was reached.
    ByteCount bytes = 0;
    ByteCount payload_bytes = 0;  ///< The part of `bytes` that Log::payload_bytes() counts.
    uint64_t bad = 0;             ///< Chunks.
  };
  /// Errors: kCancelled, kIo.
  Result<Scrubbed> scrub(Task& task, LogIndex from, ByteCount bytes);

  // --- Notes: owner data stored in segments, for the next start. ---

  /// `source` supplies a note of at most `max` bytes for each chunk. An empty note or a null source
  /// writes none.
  void set_note_source(std::function<Slice(size_t max)> source);
  /// The newest readable note; empty if there is none. It may cover entries after its own chunk.
  /// Errors: kIo, kCancelled.
  Result<Slice> read_note(Task& task);

  // --- Repair. ---

  /// Puts `entries`, another replica's committed ones, in the place of a hole's first entries. They
  /// go to a file of their own (docs/internals/formats.md, "Patches"): what is damaged stays as it
  /// is. Returns when they are durable and readable. Errors: kInvalid if they are not what lies
  /// there: not the beginning of a hole or past its end, not dense, a batch whose checksum does not
  /// match, offsets or terms that do not fit between what is known on both sides; kIo, kNoSpace,
  /// kCancelled.
  Result<> fill_hole(Task& task, std::span<const Entry> entries);

  /// Stores that the committed entry `index` differs from that of a majority. The mark lasts as
  /// long as the log. Errors: kIo, kNoSpace, kCancelled.
  Result<> save_quarantine(Task& task, LogIndex index);
  std::optional<LogIndex> quarantined_at() const;

  // --- Snapshots. ---

  SnapshotFile& snapshot() { return snapshot_; }
  const SnapshotFile& snapshot() const { return snapshot_; }
  /// Returns when `snapshot` is durable. Does not touch the log. An older one than the present is
  /// ignored.
  Result<> save_snapshot(Task& task, Snapshot snapshot);
  /// Makes `snapshot` durable and lets the log begin after it, with `start` as its first offset:
  /// what lies up to snapshot.last is dropped, and everything if the log does not hold that very
  /// entry. `config` is the membership in force there (a kConfig entry at or below snapshot.last).
  /// Returns when all of it is durable. Ignored if the log's prefix is there already, unless it
  /// replaces a compacted file. `compacted` holds the records from `start` up to the snapshot.
  Result<> install_snapshot(Task& task, Snapshot snapshot, Offset start, const Entry& config,
                            std::shared_ptr<CompactedFile> compacted = nullptr);

 private:
  enum class Pick : uint8_t { kTake, kSkip, kStop };
  using Picker = std::function<Pick(const EntryMeta&, uint32_t size)>;
  /// With kBatches the picker takes nothing else, and need not see every other entry.
  enum class Seek : uint8_t { kEntries, kBatches };
  struct PickedRun {
    size_t end = 0;   ///< After the last envelope to read.
    size_t next = 0;  ///< The first envelope that the picker has not seen.
    bool stops = false;
  };

  bool in_hole(LogIndex index) const;
  /// The repaired entries from the log's start on that no chunk of a segment describes, ascending.
  std::vector<ChunkRef> patched_chunks() const;
  Result<> check_fits(std::span<const Entry> entries, LogIndex hole_end) const;
  /// False if the log was truncated meanwhile, which invalidates the entries read. `Taken` is
  /// Entry, or Slice for the payloads alone.
  template <class Taken>
  Result<bool> read_run(Task& task, LogIndex from, Seek seek, const Picker& pick,
                        std::vector<Taken>& out);
  static PickedRun pick_run(std::span<const Envelope> envelopes, size_t from, Seek seek,
                            const Picker& pick);
  /// An entry that stands for the run without batches that begins at `index`, and the index after
  /// that run. Nothing if only a read can tell.
  std::optional<std::pair<EntryMeta, LogIndex>> run_without_batches(LogIndex index) const;
  LogIndex find_index(Offset offset) const;
  Result<std::vector<Slice>> read_compacted(Task& task, Offset from, Offset end, ByteCount max);
  Result<> scrub_compacted(Task& task, Scrubbed& progress, ByteCount bytes);

  Result<> verify_chunks(Task& task, Segment& segment, size_t from, size_t to);
  Result<LocatedBatches> locate_in(Task& task, Segment& segment, Offset from, Offset end,
                                   ByteCount max);

  WalSequence begin_at(Offset start, EntryId before, std::optional<Offset> first_offset);
  void move_beginning(Offset start, EntryId before, std::optional<Offset> first_offset);
  WalSequence state_beginning(bool reset);

  Store& store_;
  const PartitionKey& key_;
  LogHome& home_;
  LogOutline& outline_;
  SegmentSet& segments_;
  LogTail& tail_;
  LogPromise& promise_;
  SnapshotFile& snapshot_;
  LogFrames& frames_;
  bool defers_syncs_ = false;
  std::string name_;
};

}  // namespace taffrail
