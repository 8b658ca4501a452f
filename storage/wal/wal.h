// The write-ahead log of one disk and shard, under all Raft logs that live there: group commit
// without a timer, files that are filled with blank sectors once and recycled, and failure that is
// final.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/types.h"

namespace taffrail {

class DataFiles;
class WalFiles;
struct DataPlace;
struct WalFile;

enum class FrameKind : uint8_t {
  kEntry = 1,      ///< An entry of a log: appended, or copied forward under its original sequence.
  kTruncate = 2,   ///< Entries from `meta.index` on are gone.
  kHardState = 3,  ///< A term and a vote; payload: encode_hard_state().
  kState = 4,      ///< All that is known of a log but its entries; payload: encode_log_state().
  kDelete = 5,     ///< The log is gone, with all that came before.
  kPlacedEntry = 6,  ///< As kEntry, for a batch in a data file; payload: PlacedBatch.
};

/// One change to a log, queued for the disk.
struct WalFrame {
  FrameKind kind = FrameKind::kEntry;
  PartitionKey key = {};
  EntryMeta meta = {};  ///< For an entry; for a truncation the index alone.
  Slice payload = {};
  uint32_t payload_crc = 0;
  /// Zero means the frame's own sequence. An entry copied forward keeps its first sequence, so that
  /// recovery recognises it.
  WalSequence original = {};
  uint32_t slot = 0;  ///< The store's number for the log, so that on_placed finds it at once.
  WalSequence sequence = {};  ///< Filled by append().
  bool may_wait =
      false;  ///< Nobody waits for its sync, so the writer may linger. It is not stored.

  static WalFrame deletion(const PartitionKey& key) { return {FrameKind::kDelete, key}; }
  /// A frame with a copy of `payload` and its checksum.
  static WalFrame of(FrameKind kind, std::string_view payload);
  /// Makes an entry's frame name its batch instead of holding it.
  void refer_to(const DataPlace& place);
};

/// Exact costs, for tests that count instead of measuring.
struct WalStats {
  uint64_t groups = 0;
  uint64_t frames = 0;
  uint64_t marks = 0;
  uint64_t writes = 0;
  uint64_t syncs = 0;
  uint64_t bytes = 0;
  uint64_t segments_made = 0;
  uint64_t segments_recycled = 0;
  uint64_t growths = 0;      ///< How often the current file was extended.
  uint64_t spare_waits = 0;  ///< How often the writer waited for a spare file.
};

/// Appending never waits; one fiber writes. Frames that are queued while a sync runs share the next
/// one.
///
///     append() --> queue --> [one group in flight: write, sync] --> synced() moves, and durable()
///     with
///                                      |                            it unless that is withheld
///                                      |
///                                      +-- error: failed() for good, on_failed called once
///
/// What a crash may leave of the group in flight, and how it is told from damage:
/// docs/internals/formats.md, "Write-ahead log"; wal/scan.h reads it back.
class Wal {
 public:
  /// Receives frame positions and durability updates. Called from the writing fiber; must not wait.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// The frame's bytes can be read at `at` from now on. Comes before the sync that covers it.
    virtual void on_placed(const WalFrame& frame, WalPosition at) = 0;
    /// A group was synced.
    virtual void on_synced() {}
    /// Everything up to `sequence` survives a power cut, and may be reported.
    virtual void on_durable(WalSequence sequence) = 0;
    /// Backpressure while log segments lag: how long the next group waits and how large it may be.
    /// Queried again after moved_on().
    struct Pace {
      Duration wait;
      ByteCount group_max = UINT64_MAX;
    };
    virtual Pace pace() const { return {}; }
    /// Bytes not yet in a segment, which a restart would rewrite. Polled.
    virtual ByteCount unflushed_bytes() const { return 0; }
    /// A checkpoint is due that releases a file, which can then be recycled.
    virtual bool releases_soon() const { return false; }
    /// Nothing that was not durable by now will be. Called once.
    virtual void on_failed(const Error& error) = 0;
  };

  /// A log that continues at sequence `next` in segments numbered from `next_segment`; nothing is
  /// written until start(). Long runs go to `data`, if there is one.
  Wal(Runtime& runtime, const StoreOptions& options, Listener& listener, WalSequence next,
      uint64_t next_segment, DataFiles* data = nullptr);
  ~Wal();

  /// Makes the first segment and starts writing. The segment has a name that no start looks at, and
  /// grows as it has to, until publish(). Errors: kIo, kNoSpace.
  Result<> start(Task& task);
  /// Called once all that a start needs was written and is durable: declares what lies below
  /// `floor` dead, and gives the first segment its name. A crash before leaves all as it was before
  /// start(). Errors: kIo; the failure of the log.
  Result<> publish(Task& task, WalSequence floor);

  /// Queues `frames` (moved from) in order and returns the sequence of the last one. Never waits,
  /// never fails: after a failure the frames go nowhere, and their sequence never becomes durable.
  WalSequence append(std::span<WalFrame> frames);
  WalSequence append(WalFrame frame) { return append(std::span(&frame, 1)); }
  /// Says that the producer of the last batch does not wait for its response to send another. The
  /// group after that batch's then does not wait for one.
  void expect_no_successor() { ++refill_.steady_frames; }

  /// The last sequence given out.
  WalSequence last() const { return next_ - 1; }
  /// Everything up to here survives a power cut.
  WalSequence synced() const { return written_ - 1; }
  /// The same, short of what is withheld. Only this is reported.
  WalSequence durable() const { return durable_; }
  static constexpr WalSequence kNothingWithheld{UINT64_MAX};
  /// Keeps durable() below `sequence`, which it has not reached, until the next call.
  void withhold_from(WalSequence sequence);
  /// Returns when durable() has reached `sequence`. Errors: the failure of the log; kClosed;
  /// kCancelled.
  Result<> wait_durable(Task& task, WalSequence sequence);
  bool failed() const { return failed_.has_value(); }
  /// There is no space for the next segment, so appends may wait long. Callers refuse what work
  /// they can, which leaves the current segment for terms, votes and the retention that frees
  /// space. Clears by itself.
  bool disk_full() const;
  /// The last group took longer than StoreOptions::slow_disk_after, or the one in flight does
  /// already. Ends with the first group that takes less than half of that.
  bool slow() const { return slow_ || runtime_.now() - began_ > options_.slow_disk_after; }
  void moved_on() { moved_on_.notify_all(); }
  /// Groups are not paced while the oldest segment is being released.
  void begin_release() {
    releasing_ = true;
    moved_on();
  }
  void end_release() { releasing_ = false; }
  /// Fails the log permanently, as a failed write does. Used when a sync of a dependent file fails.
  void fail_for_good(Error error);
  /// Bytes queued and not yet written: the measure for backpressure.
  ByteCount queued_bytes() const { return queued_bytes_; }

  /// Reads the payload of a frame back. `crc` and `original` say which frame it has to be. The
  /// segment is held meanwhile. Errors: kNotFound if the segment was released (look the entry up
  /// again); kCorrupt.
  Result<Slice> read_payload(Task& task, WalPosition at, const PartitionKey& key, LogIndex index,
                             WalSequence original, uint32_t size, uint32_t crc);

  WalFiles& files() const { return *files_; }
  /// Nothing was written for a while, but a closing mark.
  bool is_idle() const { return idle_; }
  /// The oldest segments, `count` of them, but never the one that is written to.
  struct Oldest {
    WalPosition end;      ///< Their frames lie before this.
    WalSequence floor;    ///< Sequences below this are released with the segments.
    ByteCount bytes = 0;  ///< How much has been written to them.
  };
  Oldest oldest(size_t count) const;
  /// All that is written so far, as if a segment ended here.
  Oldest written() const;
  /// The frames that a start would replay.
  uint64_t frames_held() const { return written_.value - floor_.value; }

  /// Declares what lies below `floor` dead, durably (one group if nothing else is queued), and then
  /// lets go of the segments that hold nothing else. The caller has made the live frames durable
  /// elsewhere.
  Result<> release_below(Task& task, WalSequence floor);

  /// Whether the batches of this log stay out of data files, where they would share pages with
  /// those of other logs and could not be removed on their own.
  void set_erasable(const PartitionKey& key, bool erasable);

  /// Writes what is queued and a closing mark, then ends the fibers. After a failure ends them
  /// only.
  void close(Task& task);

  const WalStats& stats() const { return stats_; }
  /// A secret of this start, and never 0. The headers of frames and chunks carry it, so that a
  /// search behind damage can tell them from a client's record that imitates one.
  uint16_t seal() const { return seal_; }

 private:
  void run_writer(Task& task);
  Result<> write_group(Task& task, ByteCount most);
  ByteCount keep_pace(Task& task);
  void linger(Task& task);
  bool may_linger() const;
  void gather(Task& task);
  void await_refill(Task& task);
  void expect_refill(size_t frames, size_t steady_frames, ByteCount bytes, Duration taken);
  ByteCount large_group_bytes() const;
  Result<> write_next(Task& task, ByteCount most);
  ByteCount take_queued();
  Result<> write_runs(Task& task, ByteCount taken_bytes);
  Result<std::shared_ptr<WalFile>> file_for(Task& task, uint64_t size);
  Result<> write_durably(Task& task, WalFile& file, uint64_t at, std::span<const ByteView> parts);
  Result<> hand_over(Task& task, WalFile& full, uint64_t next);
  void report_durable();
  void note_time(Duration taken);
  Result<> await_progress(Task& task);

  Runtime& runtime_;
  const StoreOptions& options_;
  Listener& listener_;
  DataFiles* data_;
  uint16_t seal_;

  std::vector<WalFrame> queue_;
  /// The frames that the writer has taken from the queue. No other fiber touches them.
  std::vector<WalFrame> taken_;
  ByteCount queued_bytes_ = 0;
  WalSequence awaited_;  ///< The last frame that must not wait.
  Instant queued_at_;    ///< When a frame that may wait last began the queue.
  bool lingers_ = false;
  size_t last_group_frames_ = 0;
  /// What the next group waits for. See await_refill().
  struct Refill {
    size_t frames = 0;
    size_t steady_frames = 0;  ///< See expect_no_successor().
    Duration within;
    uint32_t skipped_groups = 0;  ///< So many more groups do not wait, because a wait timed out.
  } refill_;
  WalSequence next_;     ///< Given to the next frame.
  WalSequence written_;  ///< Next to be written.
  WalSequence durable_;
  WalSequence withheld_ = kNothingWithheld;
  WalSequence floor_;
  bool writer_ended_ = false;
  bool mark_wanted_ = false;
  bool marked_ = true;  ///< Nothing was written since the last mark.
  bool idle_ = false;
  bool closing_ = false;
  bool releasing_ = false;
  bool slow_ = false;
  /// When the group in flight was handed to the disk; never(): there is none.
  Instant began_ = Instant::never();
  WalSequence floor_durable_;
  std::optional<Error> failed_;

  std::set<PartitionKey> erasable_;
  WalStats stats_;

  WaitQueue work_;      ///< The writer waits for frames.
  WaitQueue done_;      ///< Waiters for durability.
  WaitQueue moved_on_;  ///< The writer waits here for the checkpointer to catch up.
  std::unique_ptr<WalFiles> files_;
  Scope scope_;
};

/// The path of segment `number` of the write-ahead log in `directory`.
std::string wal_segment_path(std::string_view directory, uint64_t number);

}  // namespace taffrail
