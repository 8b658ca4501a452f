// Copies some partitions from one RecordSource: it verifies each, and then appends what it fetches.
// A partition that fails goes back to the owner, and never holds the others up (I-F7).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "mirror/copy/comparison.h"
#include "mirror/copy/fetch_memory.h"
#include "mirror/copy/record_source.h"

namespace taffrail::mirror {

class Fetcher;

/// A batch whose presence shows that the source has the same history up to there.
struct Witness {
  Offset end;
  uint32_t crc = 0;
};

/// What a copy had proven when its connection ended. The next connection takes it over only if it
/// has the same source in all that the proof depends on (I-F1, I-F2):
///
///   - It leads in the same epoch, because another replica may have removed other tombstones.
///   - It answers before `expires`, because nobody reads delete.retention.ms meanwhile. An open
///     connection may be silent for longer.
///   - It still has the last copied batch and PartitionCopy::witness, so older disks have taken
///     away no record that was compared, or was found to replace a value.
struct Interruption {
  static constexpr Duration kTimeMax = 10_s;

  int32_t leader_epoch = -1;
  Instant expires = {};
  bool has_common_tail = false;
  bool may_cross_gaps = false;
  std::shared_ptr<Comparison> comparison = {};  ///< The long one that was running.
};

/// A following partition under one leadership here, until it is paused, resumed or stopped.
struct PartitionCopy {
  ReadPosition at = {};
  Term term = {};
  int64_t since = 0;
  int64_t resumed = 0;
  bool is_paused = false;
  MirrorStop stop = MirrorStop::kNone;

  Fetcher* fetcher = nullptr;  ///< Null while the source's leader is sought.
  bool is_verified = false;
  bool has_common_tail = false;  ///< A Comparison has stood in for the last batch.
  /// It was empty or compared, and has been catching up since.
  bool may_cross_gaps = false;
  /// The highest batch of the source that a Comparison has read, until the copy has passed it.
  std::optional<Witness> witness = {};
  std::optional<Interruption> interruption = {};
  std::set<Offset> doubted = {};  ///< The abort markers that last called for a Comparison.
  Offset checked_end = {};        ///< No open transaction has had its marker given up below this.
  /// The source's start and last stable offset when the log had all its records.
  std::optional<std::pair<Offset, Offset>> level = {};
  int failures = 0;  ///< Since the last progress.
  std::string trouble = {};
  std::optional<Instant> suspected_since = {};  ///< The source has shown a reason to stop.

  Offset source_start = kNoOffset;
  Offset source_end = kNoOffset;
  Instant began = {};
  std::optional<Instant> level_at = {};  ///< The log has all that the source had then.
  Offset goal = kNoOffset;               ///< The source's end at `goal_at`.
  Instant goal_at = {};

  /// Null once that period has ended. Such a period never begins again, so whatever was read for
  /// this copy may be appended under the partition's present ticket (I-F4).
  Partition* find(BrokerContext& broker) const;
  /// Stops the partition, or ends its stop. It may fail, so callers try again.
  void set_stop(BrokerContext& broker, MirrorStop why, const std::string& text) const;
};
using CopyPtr = std::shared_ptr<PartitionCopy>;

class Fetcher {
 public:
  struct Owner {
    /// The copy has been removed for this reason.
    std::function<void(const CopyPtr&, const std::string&)> take_back;
    /// The most that a fetch may ask for, while it has little to read and otherwise.
    std::function<ByteCount(bool is_idle)> size_max;
    /// Counts fetched bytes, and waits as the mirror's rate demands. Errors: kCancelled.
    std::function<Result<>(Task&, ByteCount)> pace;
  };
  Fetcher(BrokerContext& broker, FetchMemory& memory, Owner owner);

  /// A copy that was removed is never added again, because a verification may still hold it.
  void add(const CopyPtr& copy);
  void remove(PartitionCopy& copy);
  /// Returns once it has no partition. Errors: those of `source`; kCancelled.
  Result<> run(Task& task, RecordSource& source);
  /// Call it once the connection has ended or failed. The copies keep an Interruption.
  void give_back_all(const std::string& why);

  /// When the source last answered.
  Instant heard() const { return heard_; }
  /// PartitionCopy::level_at, which an idle partition does not keep up.
  std::optional<Instant> level_at(const PartitionCopy& copy) const;

 private:
  struct Check {
    CopyPtr copy;
    std::optional<CopiedTail> tail = {};
    TailVerdict verdict = {};
    std::optional<BatchHeader> last = {};  ///< The batch at the log's end, compacted or not.
    bool has_witness = false;              ///< The source still has PartitionCopy::witness.
  };
  /// The partition, if the copy is still this fetcher's and has a ticket. Otherwise the copy rests.
  Partition* find_ready(PartitionCopy& copy);
  void give_back(CopyPtr copy, const std::string& why);
  void rest(PartitionCopy& copy);
  void go_on(PartitionCopy& copy);
  /// Tells the partition of PartitionCopy::level. Returns false if the copy must rest first.
  bool report_level(PartitionCopy& copy, const Partition& partition);
  void note_ends(PartitionCopy& copy, Offset start, Offset end);

  Result<> step(Task& task);
  Result<> verify(Task& task, std::vector<Check> checks);
  Result<> find_witnesses(Task& task, std::vector<Check>& checks, ByteCount max);
  void read_tail(Task& task, Check& check);
  /// Takes the copy's Interruption over, or discards it. Returns whether a comparison goes on.
  bool resume(const Check& check, const Partition& partition);
  void conclude(Task& task, const Check& check, Instant deadline);
  /// The copy rests until compare() has ended this.
  void begin_comparison(const CopyPtr& copy, Offset start, std::optional<Offset> tail);
  /// The reads of the copy and of the source.
  std::pair<Comparison::Read, Comparison::Read> reads_of(const CopyPtr& copy, const ReadView& view,
                                                         std::optional<Offset> tail);
  /// Takes a step in some comparisons. Returns whether any has moved. Errors: kCancelled; that of a
  /// read which has ended the connection.
  Result<bool> compare(Task& task);
  Result<> pace(Task& task, ByteCount bytes);
  Result<ByteCount> fetch(Task& task, Duration wait);
  void append(Task& task, const CopyPtr& copy, FetchedRecords& fetched, Instant asked);

  BrokerContext& broker_;
  Runtime& runtime_;
  FetchMemory& memory_;
  Owner owner_;
  RecordSource* source_ = nullptr;
  std::map<PartitionKey, CopyPtr> copies_;
  std::set<PartitionKey> resting_;  ///< They are not fetched: they are new, or wait for their logs.
  std::map<PartitionKey, std::shared_ptr<Comparison>> comparisons_;
  std::weak_ptr<Comparison> long_comparison_;  ///< The other long ones wait for it.
  ByteCount compared_bytes_ = 0;               ///< They have yet to be paced.
  Duration rest_time_ = 1_ms;
  ByteCount size_ = 0;  ///< For the next fetch.
  Instant heard_;
  Instant paced_at_;    ///< When the last wait for the mirror's rate ended.
  Instant fetched_at_;  ///< The time of the last response that has been taken in completely.
  WaitQueue added_;
};

}  // namespace taffrail::mirror
