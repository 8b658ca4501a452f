// Everything that was ever committed in one partition, including what brokers have since compacted
// or deleted. The audit derives from it what a broker may answer. It uses none of the broker's own
// tables.
//
// A ledger holds the present branch of the partition's history. A lost end starts a new branch,
// and a hole leaves marks on the entries that it concerns (losses.cc).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "partition/topic_config.h"
#include "record/control.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/checkers/loss.h"

namespace taffrail::sim {

/// An entry, with bounds on the moment at which the first replica applied it.
struct Applied {
  LogIndex index;
  Term term;
  Instant after;
  Instant by;
};

struct LedgerBatch : Applied {
  Slice bytes;
  Offset base;
  Offset next;
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  Sequence first = kNoSequence;
  Sequence last = kNoSequence;
  bool transactional = false;  ///< False for a marker.
  std::optional<EndMarker> marker;
  std::optional<size_t> ended_by;  ///< The position of its transaction's marker among the batches.

  bool is_lost = false;
  bool is_undated = false;  ///< No replica can read its timestamps.
  /// A replica may not know this batch when it judges the producer's later ones.
  bool is_forgotten = false;
  /// A loss has hit its transaction, which a replica may therefore hold open, or have ended.
  bool is_broken = false;
  bool may_vanish = false;  ///< A commit may have become an abort, as a broker has announced.
  bool may_appear = false;  ///< The reverse.
};

struct LedgerRecord {
  Offset offset;
  int64_t timestamp = -1;
  std::optional<std::string> key;
  std::optional<std::string> value;
  size_t batch = 0;               ///< Its position among the batches.
  Offset replaced_at{INT64_MAX};  ///< The next committed record of its key.
};

struct LedgerCommand : Applied {
  enum class Kind : uint8_t { kStart, kForget, kExpire };
  Kind kind = Kind::kStart;
  Offset below;                       ///< The new log start, or the end of forgotten tombstones.
  ProducerId producer = kNoProducer;  ///< kExpire: the producer, and its newest entry.
  LogIndex newest;
  bool is_lost = false;  ///< A replica may or may not have carried it out.
};

/// What a partition has to know of a producer.
struct LedgerProducer {
  ProducerEpoch epoch{-1};
  Sequence last = kNoSequence;  ///< None if nothing was written in this epoch.
  Offset open = kNoOffset;      ///< The first offset of its open transaction.
  int32_t coordinator_epoch = 0;
  std::vector<const LedgerBatch*> recent;  ///< Its batches of this epoch since the last marker.
  LogIndex newest = {};
  LogIndex forgotten = {};  ///< Its last batch that a replica may not know.
  bool is_unknown = false;  ///< It has written no records since, and the fields above are empty.

  void add(const LedgerBatch& batch);
  Sequence expected() const { return last == kNoSequence ? Sequence(0) : increment(last, 1); }
};

/// After a loss, a replica's offset may lie anywhere between two bounds.
struct Bounds {
  Offset least;
  Offset most;
};

/// What the audit allows after a loss. docs/operate/recovery.md is the source of each.
enum class Allowance : uint8_t { kLostRecords, kTransactions, kProducers, kCommands };

struct Ledger {
  static constexpr LogIndex kEnd{INT64_MAX};

  /// The highest clean point of all replicas rose to `offset` between `after` and `by`.
  struct CleanPoint {
    Offset offset;
    Instant after;
    Instant by;
  };

  PartitionKey key;
  std::string topic;  ///< Empty if no replica was seen.
  TopicConfig config;
  bool config_changed = false;
  std::vector<CleanPoint> clean_points;
  std::vector<Applied> entries;
  std::vector<LedgerBatch> batches;
  std::vector<LedgerRecord> records;  ///< Markers count as records.
  std::vector<LedgerCommand> commands;
  std::vector<Hole> holes;
  std::vector<LedgerBatch> cut_off;  ///< The batches that only earlier branches have.
  bool is_dropped = false;           ///< The metadata has lost its topic, or its deletion.

  /// Adds the entries of `log` beyond the last one here, as applied between the two moments.
  void extend(const AppliedLog& log, Instant after, Instant by);

  // losses.cc
  void lose(const Hole& hole);
  /// Starts a branch without the entries from `from` on. A replica may have forgotten the state
  /// that the entries up to `prefix` had led to.
  void cut(LogIndex from, LogIndex prefix);
  /// Removes the marks of that kind. Returns false if there were none.
  bool withdraw(Allowance allowance);
  /// Whether the offset lies in a hole of that kind, or of any kind.
  bool is_in_hole(Offset offset, std::optional<GivenUp> kind = {}) const;

  std::string name() const;  ///< "orders-0".
  bool may_be_compacted() const { return config.compacted || config_changed; }
  /// The last entry that was applied by that time.
  LogIndex index_by(Instant time) const;
  /// The last entry of an earlier term.
  LogIndex index_before(Term term) const;
  /// The time by which the first entry of the term was applied; never if none was.
  Instant opened(Term term) const;

  // The state of the partition once entry `index` is applied.
  Offset end_at(LogIndex index) const;
  Bounds start_at(LogIndex index) const;
  Bounds stable_at(LogIndex index) const;
  std::map<ProducerId, LedgerProducer> producers_at(LogIndex index) const;
  /// Whether the batch's producer is forgotten by `index`, and before its next batch.
  bool expires_after(const LedgerBatch& batch, LogIndex index) const;
  /// False if compaction may have removed the record by then.
  bool must_stay(const LedgerRecord& record, LogIndex index) const;

  /// False for markers, and for batches whose transaction was aborted or has not ended.
  bool is_committed(const LedgerBatch& batch) const;
  /// The records in [from, end).
  std::span<const LedgerRecord> between(Offset from, Offset end) const;
  const LedgerRecord* find(Offset offset) const;

 private:
  void add_batch(const Applied& applied, const Entry& entry);
  void add_command(const Applied& applied, const Entry& entry);
  void link(size_t position);
  void commit_keys(size_t batch);
  Bounds highest(LedgerCommand::Kind kind, LogIndex index) const;
  void forget_up_to(LogIndex last);

  std::map<ProducerId, std::vector<size_t>> open_;  ///< Batches without a marker yet.
  /// The next offset after each stand-in that took the place of an entry which nobody had applied.
  std::map<LogIndex, Offset> stand_ins_;
};

/// The records of a batch; none if it cannot be read.
std::vector<LedgerRecord> records_of(const BatchView& batch);

}  // namespace taffrail::sim
