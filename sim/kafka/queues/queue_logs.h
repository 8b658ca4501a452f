// The records that the writers of a run's queues make, and what the committed logs hold of them and
// of their dead letters.
#pragma once

#include <map>

#include "client/record.h"
#include "sim/kafka/audit/ledger.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/queues/queue_history.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {

/// A record whose value begins with `number`. `now_ms` is the true wall time.
client::Record draw_job(Stream& draws, const QueueOptions& options, uint64_t number,
                        int64_t now_ms);
/// Whether every worker fails at the record with this value.
bool always_fails(std::string_view value);

class QueueLogs {
 public:
  /// All three outlive it.
  QueueLogs(SimCluster& cluster, const AppliedLogs& applied, const QueueOptions& options)
      : cluster_(cluster), applied_(applied), options_(options) {}

  /// Takes the entries that were applied since the last call, and reads the brokers' clocks.
  void follow();

  /// The id of the topic of jobs; zero until follow() has seen the topic.
  const TopicId& topic() const { return topic_; }
  int32_t partitions() const { return partitions_; }
  Offset end_of(int32_t partition) const;
  /// The term of the partition's last committed entry.
  Term term_of(int32_t partition) const;
  /// No broker's wall clock has shown more, unless it has jumped.
  int64_t latest_wall_ms() const;
  /// The most that the brokers' wall clocks have differed from each other or from the true time.
  Duration clock_spread() const { return Duration::from_ms(most_ahead_ms_ - least_ahead_ms_); }
  int64_t true_wall_ms() const;

  /// Fills in the records and the dead letters of the group.
  void complete(QueueHistory& history) const;

 private:
  void add_records(const Ledger& log, const LedgerBatch& batch, QueueHistory& history) const;
  void add_dead_letters(const LedgerBatch& batch, QueueHistory& history) const;

  SimCluster& cluster_;
  const AppliedLogs& applied_;
  const QueueOptions& options_;
  TopicId topic_;
  TopicId dead_topic_;
  int32_t partitions_ = 0;
  std::map<PartitionKey, Ledger> logs_;
  Instant followed_;
  int64_t least_ahead_ms_ = 0;
  int64_t most_ahead_ms_ = 0;
};

}  // namespace taffrail::sim
