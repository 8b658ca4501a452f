// One replica's objects and local start. It knows nothing about buckets.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "partition/partition.h"
#include "partition/tier/state.h"

namespace taffrail {

struct PartitionState;

/// A shard's reader of records below the local start. The caller holds the partition. Faults:
/// kStorage; kOutOfRange if the log start has passed; kTimedOut, while the load goes on.
class ColdReads {
 public:
  virtual ~ColdReads() = default;
  struct Batches {
    std::vector<Slice> batches = {};  ///< At least one, without gaps, from one object.
    std::vector<AbortedTransaction> aborted = {};
  };
  /// A deadline that has passed only begins the load, whose end wakes the partition's watches.
  virtual Faulty<Batches> read(Task& task, Partition& partition, Offset from, ByteCount max,
                               Instant deadline) = 0;
  /// The first batch of [from, end) with a timestamp of at least `least_ms`; empty if none.
  virtual Faulty<Slice> find_by_time(Task& task, Partition& partition, int64_t least_ms,
                                     Offset from, Offset end) = 0;
  /// The rows that a folded row stands for.
  virtual Faulty<std::vector<TierRow>> unfold(Task& task, Partition& partition, TierRow row,
                                              Instant deadline) = 0;

  enum class Load : uint8_t { kReady, kPending, kFailed };
  /// Whether read() would give batches at once. If not, a load begins or goes on.
  virtual Load ask(Partition& /*partition*/, Offset /*from*/) { return Load::kReady; }
  /// Whether an object that the partition needs was found damaged or missing.
  virtual bool has_damage(const Partition& /*partition*/) const { return false; }
};

class Tiering {
 public:
  explicit Tiering(PartitionState& partition) : p_(partition) {}

  /// Null if no kTier has been applied.
  std::shared_ptr<const TierState> applied() const;
  /// Offsets from the log start up to here are cold. Without any, it is the log start.
  Offset local_start() const;
  /// Runs `edit` on the newest state in the log, appends the result, and waits until it is applied.
  /// `edit` does not wait. Errors: its own; kNotLeader outside `term`; kTimedOut.
  Result<> change(Task& task, Term term, const std::function<Result<>(TierState&)>& edit,
                  Instant deadline);
  /// Makes a following log without records begin at `start`, with `state` for all below its
  /// `borrowed_end`. A repetition continues. Errors: as change().
  Result<> borrow(Task& task, Term term, const TierState& state, Offset start, Instant deadline);
  /// Until then, records that are not uploaded stay in the local log.
  void keep_for_backup(Instant until);
  void wake_readers();

  bool has_cold_records() const;
  /// The state has come through a cut, and no entry has confirmed it. Above the local start its
  /// table may describe another history. Then change() fails with kBusy.
  bool is_unsure() const { return index_ == kUnsure; }
  /// As change(), for an `edit` that leaves no unsure row.
  Result<> settle(Task& task, Term term, const std::function<Result<>(TierState&)>& edit,
                  Instant deadline);
  /// Where local retention would let the local log begin, if all of it were uploaded.
  Offset expired_locally(WallTime time) const;
  /// remote.copy.lag.* delay the uploads from this offset on, unless something waits for them.
  Offset end_of_lag(WallTime time) const;
  /// The highest safe local start up to `wanted`, with its entry; nothing if it would not rise.
  std::optional<std::pair<Offset, LogIndex>> droppable(Offset wanted) const;
  /// Commits droppable(`wanted`). The caller has verified the bucket and obtained a clearance.
  Result<> drop(Task& task, Term term, Offset wanted, Instant deadline);
  /// A deletion waits for the upload of the records below this offset.
  Offset awaited_end() const { return awaited_end_; }

  ColdReads* cold = nullptr;         ///< Null on a node without a bucket.
  Instant compacts_from = {};        ///< The uploader is reading the compacted file until then.
  int64_t waiting_bytes = 0;         ///< It grows with each batch, and the uploader lowers it.
  int64_t wake_bytes = INT64_MAX;    ///< The `waiting_bytes` at which the uploader is woken, once.
  bool holds_up_compaction = false;  ///< A pass waits for an upload. The uploader clears it.
  std::function<void()> wake_uploader;

  // --- For the other parts of the replica. ---

  using Saved = std::vector<std::pair<LogIndex, std::shared_ptr<const TierState>>>;
  void apply(std::shared_ptr<const TierState> next, LogIndex index);
  void count_growth(ByteCount bytes) {
    waiting_bytes += static_cast<int64_t>(bytes);
    if (waiting_bytes < wake_bytes) return;
    wake_bytes = INT64_MAX;
    wake_uploader();
  }
  void encode(ByteWriter& out) const;
  void restore(const Saved& saved);
  /// Takes `saved` back to a log that begins after `prefix`, at `start`.
  static void cut(Saved& saved, LogIndex prefix, Offset start);
  bool has_dropped() const { return state_ && state_->local_start > Offset(0); }
  /// Whether a move of the log start to `start` has to wait for a backup's upload.
  bool delays_deletion(Offset start);
  /// Compaction stays below this offset, so that it does not overtake the uploader.
  Offset compactable_end();
  /// Readies retained_rows(), and deletes the cold records if tiering was disabled.
  void prepare_retention(Task& task);
  /// The rows from the log start on, as pieces without entries. Empty without cold records.
  std::vector<LogPiece> retained_rows() const;

 private:
  static constexpr LogIndex kUnsure{INT64_MAX};
  Result<> await_applied(Task& task, Term term, Instant deadline);
  Result<> propose(const TierState& state);
  std::vector<TierRow> refined_rows() const;
  /// Where the retention of `config` would let the local log begin.
  Offset expired_by(const TopicConfig& config, WallTime time) const;

  PartitionState& p_;
  std::shared_ptr<const TierState> state_;
  LogIndex index_;    ///< The entry of `state_`.
  EntryId proposed_;  ///< The last kTier that this replica has appended.
  Instant kept_until_;
  Offset awaited_end_;
  std::optional<Instant> deletion_waits_since_;
  std::optional<Instant> compaction_waits_since_;
  std::vector<TierRow> unfolded_;         ///< The rows around the log start, for retention.
  std::pair<Term, int64_t> unfolded_in_;  ///< Their term and generation.
};

}  // namespace taffrail
