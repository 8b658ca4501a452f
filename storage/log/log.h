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
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "base/file_range.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/segment/data_format.h"
#include "storage/types.h"

namespace taffrail {

class CompactedFile;
struct ChunkRef;
class Segment;
class Store;
struct Envelope;
struct LogState;
struct Promise;
struct WalFrame;

/// The state of a log's applied prefix, as a node that is behind is given it. The bytes are the
/// owner's.
struct Snapshot {
  EntryId last;        ///< The last entry that it covers.
  Offset next_offset;  ///< The Kafka offset after that entry.
  Slice state;
};
/// Reads the snapshot in the directory of `log`, which must reach the entry `wanted`. Errors:
/// kCorrupt, kUnsupported, kIo.
Result<Snapshot> read_snapshot_file(Task& task, Disk& disk, const std::string& directory,
                                    PartitionKey log, EntryId wanted);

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

/// The name of the file that Log::save_quarantine() writes, without the entry's index at its end.
inline constexpr std::string_view kQuarantineFilePrefix = "quarantine-";

/// The files of a log that recovery has opened.
struct RecoveredFiles {
  std::vector<std::shared_ptr<Segment>> segments;   ///< Ascending.
  std::vector<std::pair<LogIndex, LogIndex>> lost;  ///< Entries that no segment covers.
  std::vector<std::shared_ptr<Segment>> patches;
  std::shared_ptr<CompactedFile> compacted;
  std::optional<LogIndex> quarantined_at;
};

class Log {
 public:
  Log(Store& store, PartitionKey key, uint32_t slot);
  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  const PartitionKey& key() const { return key_; }
  Store& store() const { return store_; }
  /// The name in log lines and errors, such as "orders-3". It is key().text() until it is set.
  std::string name() const;
  void set_name(std::string name) { name_ = std::move(name); }
  /// The directory of its files, relative to the data directory.
  const std::string& directory() const { return directory_; }

  // --- Writing. Each call returns at once, with the sequence to pass to Wal::wait_durable. ---

  /// Appends `entries`, which continue at last_index() + 1 with offsets continuing at next_offset()
  /// and terms that do not fall (CHECKed: the caller is Raft). Readable at once, durable at the
  /// returned sequence. Returns last_sequence() if `entries` is empty.
  WalSequence append(std::span<const Entry> entries);
  /// Cuts `from` and everything after it. Errors: kInvalid at or below committed() or
  /// first_index()-1, because committed entries stay (I-R4); nothing is cut then. Fine if there is
  /// nothing to cut.
  Result<WalSequence> truncate_from(LogIndex from);
  /// Durable together with everything queued before.
  WalSequence save_hard_state(const LogHardState& state);
  /// Ends the doubt: clears possibly_longer() and hard_state_doubtful(), and makes the log's newest
  /// membership the promised one.
  WalSequence settle();
  /// Gives the promised membership, as entry 0, to a log that has none. It reaches the journal with
  /// the next term or vote.
  void promise_first_config(Slice payload);
  /// Sets or clears the flag of write.caching, which says that this replica may be counted for
  /// entries that are not synced. A start that finds it puts the log in doubt (I-S19).
  /// Store::close() clears it.
  void set_caching(bool on);
  bool caching() const { return caching_; }
  /// The flag is set, and the flag, the term and the promised membership are all durable.
  bool caching_is_durable() const;
  /// The sequence that makes everything done to this log so far durable.
  WalSequence last_sequence() const { return last_sequence_; }
  /// Every entry up to here survives a power cut; 0 or the prefix if none does.
  LogIndex durable_index() const;

  /// Entries up to `index` are committed: they may go to segments, and are never cut again. Never
  /// falls; beyond last_index() it is taken as last_index().
  void set_committed(LogIndex index);
  /// The commit index last set. At start, the end of the segments or of the snapshot.
  LogIndex committed() const { return committed_; }
  /// The Kafka offset after committed().
  Offset committed_offset() const;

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
  void end_segment() { ended_segment_ = flushed_.segment; }
  /// Puts `file` in the place of the compacted file and of the entries up to `last`, which are
  /// committed and covered by a durable snapshot. Reading starts at `start`, or stays where it is.
  /// One state frame switches over; the old files go once it is durable.
  WalSequence install_compacted(EntryId last, std::shared_ptr<CompactedFile> file,
                                Offset start = {});

  // --- Accessors that do not wait. ---

  /// Damage never rolls it back (I-S18), unless hard_state_doubtful().
  LogHardState hard_state() const { return hard_; }
  /// The membership that the journal of promises holds; nothing if the log has none. The log's
  /// newest membership replaces it whenever the log's end has reached it (by term, then by index),
  /// at settle(), and at a start without doubt. While the log is in doubt it may lie beyond the
  /// end.
  const std::optional<Entry>& promised_config() const { return promised_; }
  /// Before the first entry: its id is known, the entry is not.
  EntryId prefix() const { return prefix_; }
  /// The Kafka offset after prefix().
  Offset prefix_offset() const { return prefix_offset_; }
  /// Holds the records from start_offset() up to prefix_offset(); null if there are no such
  /// offsets.
  const std::shared_ptr<CompactedFile>& compacted() const { return compacted_; }
  /// No stored entry lies below it, the compacted ones included.
  LogIndex first_stored() const { return compacted_ ? LogIndex(1) : first_index(); }
  LogIndex first_index() const { return prefix_.index + 1; }
  /// prefix().index if the log is empty.
  LogIndex last_index() const { return last_.index; }
  EntryId last() const { return last_; }
  Offset start_offset() const { return start_offset_; }
  Offset next_offset() const { return next_offset_; }
  /// The term at `index`, prefix() included; nothing outside of the log, or inside a hole.
  std::optional<Term> term_at(LogIndex index) const;

  struct TermRun {
    LogIndex first;
    Term term;
    Offset start;  ///< The Kafka offset at which the term begins: Kafka's leader epoch cache.
    bool operator==(const TermRun&) const = default;
  };
  /// Ascending, from the prefix on: the first one's `first` may lie at or below prefix().index.
  const std::vector<TermRun>& term_runs() const { return terms_; }
  /// The same for clients: with the terms of the compacted file before them.
  std::vector<TermRun> epochs() const;
  /// For OffsetForLeaderEpoch: the largest term here that is at most `term`, and the offset after
  /// its last entry. Nothing if all terms here are larger.
  std::optional<std::pair<Term, Offset>> epoch_end_offset(Term term) const;
  /// Ascending kConfig entries; the first may lie at or below prefix() and is the one in force
  /// there.
  const std::vector<Entry>& configs() const { return configs_; }

  /// The bytes of the batches from the log's start on, and of those that are committed. Commands do
  /// not count, or acknowledgements would push records out under retention.bytes.
  ByteCount size_bytes() const;
  ByteCount committed_size_bytes() const { return size_bytes() - uncommitted_batch_bytes_; }
  /// size_bytes() and the payloads of all other entries. Those count until their file is deleted.
  ByteCount payload_bytes() const;
  /// The payloads of all entries above committed().
  ByteCount uncommitted_bytes() const { return uncommitted_bytes_; }
  std::vector<SegmentInfo> segments() const;
  /// The limit that is in force for the size of a segment.
  ByteCount segment_bytes() const { return segment_bytes_; }
  /// Shows the committed pieces from the log's start on, oldest first, until `visit` returns false.
  void for_pieces(const std::function<bool(const LogPiece&)>& visit) const;
  /// The entry that the log can begin at if reading starts at `start`: the one that holds it, or
  /// the first one of its chunk or of the lost entries around it. At most committed() + 1.
  LogIndex first_needed(Offset start) const;
  /// The revision of the assignment that brought this replica to a log that was there before; 0: it
  /// was there from the log's beginning.
  int64_t joined() const { return joined_; }
  /// The disk has no space for more (Wal::disk_full).
  bool disk_full() const;
  /// The disk is slow (Wal::slow), so another replica should lead.
  bool disk_slow() const;
  /// The log is in doubt: it may have lost entries that it acknowledged. Lasts until settle().
  bool possibly_longer() const { return possibly_longer_; }
  /// The doubt comes from the flag of write.caching alone, and no damage was found.
  bool doubts_only_unsynced() const { return doubts_only_unsynced_; }
  /// The doubt began without a journal of promises, in a directory of an older release, so the
  /// term, the vote and the membership may be lost too. Lasts until settle().
  bool hard_state_doubtful() const { return hard_state_doubtful_; }
  /// Entries that cannot be read: reads there give kCorrupt. Half-open, ascending. Found at
  /// recovery, or by a read that met damage (see Store::on_hole).
  std::vector<std::pair<LogIndex, LogIndex>> holes() const;

  /// The log's state without its entries, as in a state frame. `reset` voids entries before that
  /// frame.
  LogState state(bool reset) const;

  /// Adds what this log names in one data file to `out`.
  void add_places_in(uint64_t file, std::vector<DataPlace>& out) const;
  /// The data files that its segments name.
  std::set<uint64_t> data_files() const;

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
  /// Places of the newest frames that may hold hard_state(): its own, and the log's state.
  std::pair<Place, Place> places_of_hard_state() const {
    return {place(hard_at_), place(state_at_)};
  }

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
  void set_note_source(std::function<Slice(size_t max)> source) {
    note_source_ = std::move(source);
  }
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
  std::optional<LogIndex> quarantined_at() const { return quarantined_at_; }

  // --- Snapshots: one at a time; a new one replaces the old one atomically. ---

  /// Returns when `snapshot` is durable. Does not touch the log. An older one than the present is
  /// ignored.
  Result<> save_snapshot(Task& task, Snapshot snapshot);
  /// Id of the present snapshot; nothing if there is none.
  std::optional<EntryId> snapshot_id() const { return snapshot_id_; }
  /// Errors: kNotFound if there is none; kCorrupt.
  Result<Snapshot> read_snapshot(Task& task);
  /// Verifies the snapshot, if there is one. Errors: as read_snapshot; after
  /// kCorrupt any snapshot from prefix() on replaces it.
  Result<> check_snapshot(Task& task);
  /// Has the snapshot treated as damaged, because its owner cannot use it as it is.
  void outdate_snapshot() { snapshot_damaged_ = true; }
  bool snapshot_damaged() const { return snapshot_damaged_; }
  /// Makes `snapshot` durable and lets the log begin after it, with `start` as its first offset:
  /// what lies up to snapshot.last is dropped, and everything if the log does not hold that very
  /// entry. `config` is the membership in force there (a kConfig entry at or below snapshot.last).
  /// Returns when all of it is durable. Ignored if the log's prefix is there already, unless it
  /// replaces a compacted file. `compacted` holds the records from `start` up to the snapshot.
  Result<> install_snapshot(Task& task, Snapshot snapshot, Offset start, const Entry& config,
                            std::shared_ptr<CompactedFile> compacted = nullptr);

  // --- For the store: creation, removal, and news from the write-ahead log (log/wal.cc). ---

  /// The log's position in Store::slots().
  uint32_t slot() const { return slot_; }
  /// Queues the frame and the promise that create this log, which is empty.
  void queue_creation(int64_t joined, bool in_doubt);
  /// Queues the frame and the promise that delete this log. Call remove_files() once the returned
  /// sequence is durable.
  WalSequence queue_deletion();
  /// Queues a state frame.
  void queue_state() { push_state(false); }
  /// Records where a frame of this log was written.
  void on_placed(const WalFrame& frame, WalPosition at);
  /// The bytes that a start would write to the write-ahead log for this log.
  ByteCount rewrite_bytes() const;
  /// The term, vote and membership as the journal of promises stores them.
  Promise promise() const;

  // --- For the cache of payloads. `sequence` distinguishes an entry from one that it replaced. ---

  bool is_cached(LogIndex index, WalSequence sequence) const;
  /// Drops the payload of a cached entry. Returns false if the entry is not written yet.
  bool evict(LogIndex index);
  /// True if a flush is due that would have to read this entry back, were it evicted now.
  bool awaits_flush(LogIndex index) const;

  // --- For the checkpointer. Calls that wait require Checkpointer::lock_files(). ---

  /// The last entry that is in a segment, synced or not, or the prefix if that is later.
  LogIndex flushed_index() const { return std::max(flushed_.last, prefix_).index; }
  bool has_whole_chunk() const;
  /// Moves one chunk of committed entries to a segment. Entries that are not yet durable here are
  /// included only up to `at_least`. After an error nothing has changed.
  Result<> flush_chunk(Task& task, LogIndex at_least);
  /// The entry through which to flush before the write-ahead log is released up to `end`. Returns
  /// nothing if copying the entries forward is cheaper.
  std::optional<LogIndex> flush_due_before(WalPosition end) const;
  bool unsynced() const { return flushed_.last != synced_.last; }
  Result<> sync_segments(Task& task);
  /// Queues a state frame if segments were synced since the last one.
  void queue_state_if_synced();
  /// Queues copies of the live frames before `end`, and adds their cost to `copied_bytes`.
  Result<> copy_forward(Task& task, WalPosition end, ByteCount& copied_bytes);
  bool has_unlinkable() const;
  /// True once the present log start survives a crash, so that files below it may be removed.
  bool start_is_durable() const;
  Result<> unlink_below_start(Task& task);
  /// Drops all entries, and removes the log's directory.
  Result<> remove_files(Task& task);

  // --- For the writer of compacted files. ---

  /// Creates an empty file under the next unused number. Errors: kNoSpace, kIo.
  Result<std::unique_ptr<Segment>> create_compacted_file(Task& task);
  /// The longest time that the records of one chunk may span.
  int64_t chunk_span_ms() const;

  // --- For recovery, which calls these on a new log in this order (log/restore.cc). ---

  void restore_files(const LogState& state, RecoveredFiles files);
  /// Appends an entry that was first written at `original`. An entry with a `place` in a data file
  /// has no payload.
  void restore_entry(Entry entry, WalSequence original, uint32_t crc, const DataPlace& place = {});
  /// Commits all entries and moves them to segments, durably. If they are `damaged`, their chunks
  /// become holes. Errors: kNoSpace, kIo.
  Result<> restore_to_segments(Task& task, bool damaged);
  /// Appends a hole for lost entries of the last term. Call restore_to_segments() first.
  void restore_gap(LogIndex next, Offset next_offset);
  /// `journaled` is the last sequence that the journal covers, if the journal lists this log.
  void restore_promise(const Promise& promise, bool possibly_longer,
                       std::optional<WalSequence> journaled);
  /// Puts an undamaged log in doubt, because it had the flag of write.caching.
  void doubt_unsynced() { possibly_longer_ = doubts_only_unsynced_ = true; }
  /// Queues the log's state and all entries that are not in segments.
  void queue_rewrite();

 private:
  // The tail holds all entries that are not in segments, and before those the ones that are and are
  // still cached. Indexes are dense.
  struct Tail {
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
  /// An entry of the tail that lies in a data file, and that no segment names yet.
  struct Placed {
    LogIndex index;
    DataPlace place;
  };
  /// How far segments reach.
  struct Flushed {
    EntryId last;  ///< The prefix if there is nothing.
    Offset next_offset;
    LogIndex segment;  ///< First index of the segment that holds it; 0: none.
    uint64_t segment_end = 0;
  };
  enum class Pick : uint8_t { kTake, kSkip, kStop };
  using Picker = std::function<Pick(const EntryMeta&, uint32_t size)>;
  /// With kBatches the picker takes nothing else, and need not see every other entry.
  enum class Seek : uint8_t { kEntries, kBatches };
  struct PickedRun {
    size_t end = 0;   ///< After the last envelope to read.
    size_t next = 0;  ///< The first envelope that the picker has not seen.
    bool stops = false;
  };

  void take(ByteCount& sum, ByteCount bytes) const;
  const Tail* tail_at(LogIndex index) const;
  Tail* tail_at(LogIndex index);
  Offset offset_after(LogIndex index) const;
  std::shared_ptr<Segment> segment_of(LogIndex index) const;
  bool in_hole(LogIndex index) const;
  Place place(WalPosition at) const;
  std::shared_ptr<Segment> patch_of(LogIndex index) const;
  /// The repaired entries from the log's start on that no chunk of a segment describes, ascending.
  std::vector<ChunkRef> patched_chunks() const;
  void record_damage(Segment& segment, LogIndex index);
  Result<> check_fits(std::span<const Entry> entries, LogIndex hole_end) const;
  void adopt_patch(std::shared_ptr<Segment> patch);
  void add_config(const Entry& config);
  /// False if the log was truncated meanwhile, which invalidates the entries read.
  Result<bool> read_run(Task& task, LogIndex from, Seek seek, const Picker& pick,
                        std::vector<Entry>& out);
  static PickedRun pick_run(std::span<const Envelope> envelopes, size_t from, Seek seek,
                            const Picker& pick);
  /// An entry that stands for the run without batches that begins at `index`, and the index after
  /// that run. Nothing if only a read can tell.
  std::optional<std::pair<EntryMeta, LogIndex>> run_without_batches(LogIndex index) const;
  Result<Slice> read_tail_payload(Task& task, LogIndex index);
  LogIndex find_index(Offset offset) const;
  Result<std::vector<Slice>> read_compacted(Task& task, Offset from, Offset end, ByteCount max);
  Result<> scrub_compacted(Task& task, Scrubbed& progress, ByteCount bytes);

  DataPlace data_place(LogIndex index) const;
  void release_dropped_places();
  WalFrame frame_again(const Tail& entry, Slice payload) const;
  Result<Slice> read_placed(Task& task, const Tail& seen);
  Result<> verify_chunks(Task& task, Segment& segment, size_t from, size_t to);
  Result<LocatedBatches> locate_in(Task& task, Segment& segment, Offset from, Offset end,
                                   ByteCount max);
  LogIndex last_flushable() const;

  void track_entry(const EntryMeta& meta, const Slice& payload);
  void push_tail(Entry entry, WalSequence original, uint32_t crc, const DataPlace& place = {});
  void pop_back_tail();
  void pop_front_tail();
  void drop_flushed_front();
  WalSequence begin_at(Offset start, EntryId before, std::optional<Offset> first_offset);
  void move_beginning(Offset start, EntryId before, std::optional<Offset> first_offset);
  WalSequence state_beginning(bool reset);
  void set_compacted(std::shared_ptr<CompactedFile> file);
  void prune_below_prefix();
  void reset_memory();
  WalSequence push_state(bool reset);
  void record_promise();
  bool reaches_promised_config() const;
  bool promise_newest_config();
  void follow_config();

  bool ends_segment(ByteCount chunk_bytes, int64_t chunk_time) const;
  Result<> roll_segment(Task& task, const EntryMeta& first, bool with_places);
  Result<> make_own_directory(Task& task);
  Result<> write_snapshot(Task& task, const Snapshot& snapshot);

  Store& store_;
  PartitionKey key_;
  uint32_t slot_;
  std::string directory_;
  std::string name_;

  LogHardState hard_;
  WalSequence hard_sequence_;  ///< Sequence of the newest frame that holds it...
  WalPosition hard_at_;        ///< ...and its position.
  WalPosition state_at_;       ///< The newest state frame, which also holds the hard state.
  EntryId prefix_;
  Offset prefix_offset_;
  EntryId last_;
  Offset start_offset_;
  Offset next_offset_;
  LogIndex committed_;
  WalSequence last_sequence_;
  /// Counts truncations and resets. Readers compare it after a wait.
  uint64_t cuts_ = 0;

  std::deque<Tail> tail_;
  std::vector<Placed> placed_;  ///< Ascending.
  std::vector<TermRun> terms_;
  std::vector<Entry> configs_;
  ByteCount uncommitted_bytes_ = 0;
  ByteCount committed_unflushed_bytes_ = 0;
  ByteCount uncommitted_batch_bytes_ = 0;
  ByteCount unflushed_batch_bytes_ = 0;  ///< Committed or not.

  std::vector<std::shared_ptr<Segment>> segments_;   ///< Ascending; all but the last are sealed.
  std::vector<std::shared_ptr<Segment>> patches_;    ///< Repairs of holes, ascending.
  std::vector<std::pair<LogIndex, LogIndex>> lost_;  ///< Holes where a whole segment is missing.
  Flushed flushed_;                                  ///< Written to segments, synced or not.
  Flushed synced_;                                   ///< Synced, and so in the next state frame.
  ByteCount segment_bytes_;
  int64_t segment_span_ms_ = INT64_MAX;
  LogIndex ended_segment_;  ///< First index of a segment that takes no more chunks.
  bool directory_made_ = false;
  std::function<Slice(size_t max)> note_source_;

  std::shared_ptr<CompactedFile> compacted_;
  std::vector<std::shared_ptr<Segment>> replaced_;  ///< Earlier compacted files, to be unlinked.
  int64_t compacted_number_ = 0;                    ///< The highest that was given to a file.

  std::optional<EntryId> snapshot_id_;
  bool snapshot_damaged_ = false;
  std::optional<LogIndex> quarantined_at_;
  int64_t joined_ = 0;
  std::optional<Entry> promised_;
  WalSequence born_;      ///< The frame that made it; 0 if that was before this start.
  bool removed_ = false;  ///< The frame that deletes it is queued.
  bool possibly_longer_ = false;
  bool hard_state_doubtful_ = false;
  bool caching_ = false;
  bool doubts_only_unsynced_ = false;
  WalSequence promise_sequence_;  ///< The last change of the promise or of the caching flag.
  EntryId stated_;                ///< How far segments are synced, as its newest state frame says.
  WalSequence start_sequence_;    ///< Durable before anything below the start is unlinked.
};

}  // namespace taffrail
