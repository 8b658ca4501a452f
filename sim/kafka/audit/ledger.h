// Everything that was ever committed in one partition, including what brokers have since compacted
// or deleted. The audit derives from it what a broker may answer. It uses none of the broker's own
// tables.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "partition/topic_config.h"
#include "record/control.h"
#include "sim/kafka/checkers/keyed_log.h"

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
};

/// What a partition has to know of a producer.
struct LedgerProducer {
  ProducerEpoch epoch{-1};
  Sequence last = kNoSequence;  ///< None if nothing was written in this epoch.
  Offset open = kNoOffset;      ///< The first offset of its open transaction.
  int32_t coordinator_epoch = 0;
  std::vector<const LedgerBatch*> recent;  ///< Its batches of this epoch since the last marker.
  LogIndex newest;

  void add(const LedgerBatch& batch);
  Sequence expected() const { return last == kNoSequence ? Sequence(0) : increment(last, 1); }
};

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

  /// Adds the entries of `log` beyond the last one here, as applied between the two moments.
  void extend(const AppliedLog& log, Instant after, Instant by);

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
  Offset start_at(LogIndex index) const;
  Offset stable_at(LogIndex index) const;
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
  void commit_keys(size_t batch);
  Offset highest(LedgerCommand::Kind kind, LogIndex index) const;

  std::map<ProducerId, std::vector<size_t>> open_;  ///< Batches without a marker yet.
};

/// The records of a batch; none if it cannot be read.
std::vector<LedgerRecord> records_of(const BatchView& batch);

}  // namespace taffrail::sim
