// I-Q7: the queues of every replica equal a replay of all entries that it has applied, whatever
// snapshots and compaction it has gone through, and a deleted group leaves no queue.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "queue/table.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// The change of a queue that the entry holds, if it holds one.
std::optional<queue::Change> queue_change_in(const Entry& entry);

/// The queues of one partition after each of its entries.
class QueueReplay {
 public:
  /// Takes the entries of `log` beyond those that it has.
  void extend(const AppliedLog& log);
  /// At format level 4, an entry does not tell the return of an unseen record from a failure.
  void allow_unmarked_returns() { are_returns_marked_ = false; }
  const queue::Table& at(LogIndex index) const;
  const queue::Table& newest() const { return tables_.rbegin()->second; }
  /// `live` is what the broker, numbered from 0, has after entry `index`. The violation names no
  /// partition.
  std::optional<Violation> compare(const queue::Table& live, LogIndex index, uint32_t broker) const;
  /// How many records have ended for each reason.
  const std::map<queue::Reason, uint64_t>& endings() const { return endings_; }
  /// I-Q1: the first entry that counted a change of leader as a failure of a record, or did not
  /// count another release. The violation names no partition.
  const std::optional<Violation>& miscounted() const { return miscounted_; }
  /// I-Q7: the first entry that opened a queue again with the serial that it had. Likewise.
  const std::optional<Violation>& reopened() const { return reopened_; }
  bool has_ever_opened(const std::string& group) const { return opened_.contains(group); }

 private:
  struct Lock {
    Term term;
    int16_t failures = 0;
  };
  void follow_opening(LogIndex index, const queue::Change& change);
  void follow_locks(const EntryMeta& entry, const std::string& group,
                    const queue::Outcome& outcome);

  std::map<std::string, std::map<Offset, Lock>> locks_;  ///< By group.
  std::optional<Violation> miscounted_;
  std::optional<Violation> reopened_;
  std::set<std::string> opened_;
  bool are_returns_marked_ = true;
  LogIndex last_;
  std::map<LogIndex, queue::Table> tables_{{LogIndex{}, {}}};
  std::map<queue::Reason, uint64_t> endings_;
};

class QueueWatch {
 public:
  /// Both references outlive it.
  QueueWatch(SimCluster& cluster, const AppliedLogs& applied)
      : cluster_(cluster), applied_(applied) {}

  std::optional<Violation> check_now();
  /// Reports a queue that the deleted `group` still has.
  std::optional<Violation> find_queue_of(const std::string& group);
  /// Whether the partition has committed an opening of the group's queue at any time.
  bool has_ever_opened(const std::string& group, const PartitionKey& key);
  /// The queue by all entries that any replica has applied; null if there is none.
  const queue::Queue* newest(const std::string& group, const PartitionKey& key);
  void count(std::map<std::string, uint64_t>& reached) const;

 private:
  void follow();

  SimCluster& cluster_;
  const AppliedLogs& applied_;
  std::map<PartitionKey, QueueReplay> replays_;
  bool has_seen_level_4_ = false;
};

}  // namespace taffrail::sim
