// The committed entries that a run has really lost. Oracles leave out these entries and nothing
// else, so everything that is acknowledged after a loss is judged in full.
//
// A survey reads the simulated disks, never a broker's report. It lists the entries that no
// eligible disk holds intact, in each group of which a majority is harmed or written off. An entry
// in a segment is then lost as a hole. The end of a log is lost once a leader is elected without
// it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/raft/log_view.h"
#include "sim/kafka/checkers/history.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

struct StoredLog;

class LossLedger {
 public:
  struct Committed {
    const LogView* log = nullptr;
    const Configuration* members = nullptr;
  };

  /// Both outlive the ledger. A lost end moves out of `applied`, which so holds one history.
  LossLedger(SimCluster& cluster, AppliedLogs& applied) : cluster_(cluster), applied_(applied) {}

  /// Returns the entries that each group has committed, and its members at the last of them.
  std::function<std::map<PartitionKey, Committed>()> committed;

  /// Faults may damage this broker's disks, whatever the state of the other replicas.
  void expose(uint32_t broker) { exposed_.insert(broker); }
  /// The operator goes on without these brokers, so their disks do not count until the next call.
  void write_off(std::set<uint32_t> brokers) {
    written_off_ = std::move(brokers);
    is_ordered_ = true;
  }
  bool is_written_off(uint32_t broker) const { return written_off_.contains(broker); }
  /// Whether the operator has accepted a loss at some time.
  bool is_ordered() const { return is_ordered_; }
  /// Whether the run has left the promise, so that surveys read the disks.
  bool is_open() const { return !exposed_.empty() || !written_off_.empty(); }
  /// Whether a survey has found a majority of the group harmed or written off.
  bool is_beyond_promise(const PartitionKey& key) const { return groups_.contains(key); }
  /// Call before a broker starts, because its recovery removes the evidence.
  void survey();
  /// Call when a broker has applied an entry or a snapshot of the metadata.
  void note_topics(uint32_t broker, bool is_snapshot);
  /// A new leader lacks the committed entries from `from` to `last`. Returns false, and records
  /// nothing, if a disk held the first of them.
  bool give_up(const PartitionKey& key, LogIndex from, LogIndex last);

  /// Whether a survey has missed an entry or a snapshot.
  bool has_missed_any() const;
  bool has_missed_any(std::string_view topic) const;
  bool has_missed(const PartitionKey& key, LogIndex index) const;
  /// Whether holes or a lost snapshot keep a replica's state from being that of a full replay.
  bool has_gaps(const PartitionKey& key) const;
  /// The number of times that the log has lost its end.
  size_t ends_lost(const PartitionKey& key) const;
  /// The bytes of the batches in those ends.
  ByteCount bytes_lost(const PartitionKey& key) const;
  /// Whether no voter has kept its log of the metadata.
  bool is_cluster_lost() const { return is_cluster_lost_; }
  uint64_t lost_count() const;
  /// The lost entries of all topics of this name. A topic whose creation was lost has lost all.
  std::vector<Entry> lost_entries(std::string_view topic) const;
  bool has_gaps(std::string_view topic) const;
  /// Whether the metadata has lost the creation of a topic of this name.
  bool is_forgotten(std::string_view topic) const;
  /// Returns `history` without the claims about lost records.
  History without_losses(History history, const std::string& topic) const;
  /// A log whose topic the metadata has lost stays on its disk, and out of the trash.
  std::optional<Violation> check_strays() const;

 private:
  struct End {
    Instant at;
    Offset from;
    std::vector<Entry> entries;
  };
  struct Group {
    std::set<LogIndex> missed;
    std::set<LogIndex> holes;  ///< The part of `missed` that lay in segments.
    bool front_lost = false;
    std::vector<End> ends;
    bool has_missed_any() const { return !missed.empty() || front_lost || !ends.empty(); }
  };
  struct Topic {
    std::string name;
    LogIndex created;
    bool deleted = false;
    std::optional<Instant> forgotten = {};
  };

  std::set<uint32_t> eligible(const Configuration& members) const;
  void survey_group(const PartitionKey& key, const LogView& log,
                    const std::vector<const StoredLog*>& copies);
  void forget_topics(LogIndex from);
  std::vector<End> ends_of(const PartitionKey& key) const;
  std::vector<Entry> holes_of(const PartitionKey& key) const;
  std::vector<PartitionKey> partitions_of(std::string_view topic) const;

  SimCluster& cluster_;
  AppliedLogs& applied_;
  std::set<uint32_t> exposed_;
  std::set<uint32_t> written_off_;
  std::map<PartitionKey, Group> groups_;
  std::map<TopicId, Topic> topics_;
  LogIndex topics_noted_;
  /// For each stray and its broker: the root of its disk, which a wipe replaces.
  std::map<std::pair<PartitionKey, uint32_t>, InodeRef> strays_;
  bool is_cluster_lost_ = false;
  bool is_ordered_ = false;
  uint64_t given_up_ = 0;
};

}  // namespace taffrail::sim
