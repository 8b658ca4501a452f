// A partition's state for each idempotent producer (KIP-98): its recent batches, to detect
// duplicates (I-T5, I-T9), and the start of its open transaction.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/check.h"
#include "base/entry.h"
#include "base/result.h"
#include "partition/producers/aborted_ranges.h"
#include "record/batch.h"
#include "record/control.h"
#include "record/sequence.h"

namespace taffrail {

/// One remembered batch. A marker is one without a first sequence.
struct ProducerBatch {
  Sequence first = kNoSequence;
  Sequence last = kNoSequence;
  EntryId entry;
  Offset base_offset;
  int64_t timestamp = -1;
  bool operator==(const ProducerBatch&) const = default;
};

/// One producer: the last batches of its current epoch, and its transactions.
class ProducerState {
 public:
  static constexpr size_t kRemembered = 5;  ///< As many as a client may have in flight (KIP-98).

  ProducerEpoch epoch;
  EntryId last_entry;       ///< The newest batch or marker.
  Offset open = kNoOffset;  ///< First offset of its open transaction; kNoOffset: none is open.
  LogIndex ended;           ///< Its last marker: batches before are of transactions that are over.
  Term coordinator;         ///< The term of the coordinator that ordered that marker.

  size_t count() const { return count_; }
  const ProducerBatch& at(size_t i) const { return batches_[i]; }
  /// The newest batch or marker. None if the epoch has only batches without a sequence.
  const ProducerBatch* newest() const { return count_ == 0 ? nullptr : &batches_[count_ - 1]; }
  /// Whether a transaction of this epoch is open.
  bool has_open(ProducerEpoch in_epoch) const { return open != kNoOffset && epoch == in_epoch; }

  /// Adds a batch; a newer epoch forgets the batches of the older.
  void add(ProducerEpoch batch_epoch, const ProducerBatch& batch);
  void add(const BatchView& batch, EntryId entry);
  void end(const EndMarker& marker, EntryId entry);
  /// The remembered batch with exactly these sequences.
  const ProducerBatch* find(Sequence first, Sequence last) const;
  /// Whether all of it fits in the format of before transactions.
  bool is_plain() const { return count_ > 0 && open == kNoOffset && ended == LogIndex{}; }
  /// Compares only the remembered batches, not stale slots.
  bool operator==(const ProducerState& o) const {
    return epoch == o.epoch && last_entry == o.last_entry && open == o.open && ended == o.ended &&
           coordinator == o.coordinator &&
           std::equal(batches_.begin(), batches_.begin() + count_, o.batches_.begin(),
                      o.batches_.begin() + o.count_);
  }

 private:
  void enter(ProducerEpoch new_epoch);
  std::array<ProducerBatch, kRemembered> batches_{};
  size_t count_ = 0;
};

/// The entry that precedes a transaction's first batch, and tells it from others of the same epoch.
struct TransactionBegin {
  int64_t start = 0;  ///< Joined::start.
  LogIndex index;
  bool precedes_loss = false;  ///< `index` is then that of the first entry that may have been lost.
};

/// The result of checking a batch's epoch and sequence.
struct ProducerVerdict {
  enum class Kind : uint8_t {
    kAppend,
    kDuplicate,
    kOutOfOrder,
    kStaleEpoch,
    kOtherIsOpen,  ///< The producer's open transaction is not the batch's.
  };
  Kind kind = Kind::kAppend;
  ProducerBatch original;  ///< With kDuplicate.
  std::string message;     ///< With the refusals.
};

/// All producers of one partition. The applied state is a function of the committed log alone:
/// every replica has the same, and a replay gives it again. On top of it a leader keeps what its
/// own uncommitted entries will make of it, and decides on that
/// (docs/internals/decisions.md, "Decide, append, apply, reply").
class ProducerTable {
 public:
  /// Decides on a batch that passed validate_produced and has a producer.
  ProducerVerdict check(const BatchView& batch) const;
  /// The state that decisions use; null for an unknown producer.
  const ProducerState* find(ProducerId id) const;
  /// The start of the transaction that the producer has begun since its last marker; 0 if the log
  /// names none. It is also 0 once a batch of the producer follows lost entries. Those may have
  /// begun its next transaction, and the older start would turn that one's commit into an abort.
  int64_t start_of(ProducerId id) const;

  /// Leader: records that `batch` was appended at `entry`, uncommitted.
  void speculate(const BatchView& batch, EntryId entry);
  /// The same for an entry of any kind.
  void speculate(const Entry& entry);
  void speculate_begin(ProducerId id, TransactionBegin begin) { pending_begins_[id] = begin; }
  /// The leader's uncommitted entries are not ours to reckon with any more.
  void drop_speculation() {
    pending_.clear();
    pending_begins_.clear();
  }

  /// `batch` at `entry` is committed. Batches without a producer change nothing.
  void apply(const BatchView& batch, EntryId entry);
  void apply_begin(ProducerId id, TransactionBegin begin);
  /// Call it for each committed entry, which may stand in for a lost one.
  void apply_possible_loss(const Entry& entry);
  /// Applies a committed expiry: forgets the producer if its newest batch or marker is still
  /// `newest`.
  void apply_expiry(ProducerId producer, EntryId newest);
  /// Forgets all producers and their open transactions. The aborted ranges stay.
  void forget_all();

  /// Applies a new log start offset.
  void apply_start(Offset start) { aborted_.drop_below(start); }
  /// Forgets the batches, markers and openings after the entry `last`, which ends before the offset
  /// `end`. A transaction that began earlier and was aborted later is open again.
  void cut(EntryId last, Offset end);

  const std::map<ProducerId, ProducerState>& applied() const { return applied_; }
  const AbortedRanges& aborted() const { return aborted_; }
  /// The first offset of the oldest open transaction in the applied state, if any.
  std::optional<Offset> oldest_open() const {
    return open_.empty() ? std::nullopt : std::optional(open_.begin()->first);
  }
  /// The first offset of the producer's open transaction in the applied state, or kNoOffset.
  Offset open_since(ProducerId id) const {
    const auto state = applied_.find(id);
    return state == applied_.end() ? kNoOffset : state->second.open;
  }
  size_t size() const { return applied_.size(); }
  /// Whether the applied state has no trace of a transaction.
  bool is_plain() const {
    return aborted_.size() == 0 && plain_ == applied_.size() && begins_.empty();
  }

  /// The size of what encode() gives, in constant time.
  size_t encoded_bytes() const;
  /// The applied state, and back. Errors: kCorrupt, kUnsupported.
  Slice encode() const;
  Result<> decode(ByteView bytes);

 private:
  void change_open(ProducerId id, Offset from, Offset to);
  ProducerState& speculated(ProducerId id);
  /// Adds a state of `applied_` to the two sums below, or takes it out of them.
  void count_in(const ProducerState& state);
  void count_out(const ProducerState& state);
  void encode_begins(ByteWriter& out) const;
  void decode_begins(ByteReader& in);
  std::map<ProducerId, ProducerState> applied_;
  size_t batches_ = 0;                 ///< Remembered batches.
  size_t plain_ = 0;                   ///< Producers that fit in the format without transactions.
  std::map<Offset, ProducerId> open_;  ///< By first offset: open transactions of `applied_`.
  AbortedRanges aborted_;
  std::map<ProducerId, TransactionBegin> begins_;  ///< Until the producer's next marker.
  std::map<ProducerId, ProducerState> pending_;
  std::map<ProducerId, TransactionBegin> pending_begins_;
};

}  // namespace taffrail
