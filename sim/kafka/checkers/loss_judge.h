// Judges each loss of committed entries once: it must have been announced, and it must have been
// necessary. The history of the partition then gets a hole or a new branch, and everything else is
// judged as in any run.
//
// A survey reads the simulated disks, never a broker's report. It lists the entries that no
// eligible disk holds intact, in each group of which a majority is damaged or written off. A hole
// begins when a leader announces it. A branch begins when a leader is elected without the end of
// the log.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "consensus/raft/log_view.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/checkers/loss.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

struct StoredLog;

class LossJudge {
 public:
  struct Committed {
    const LogView* log = nullptr;
    const Configuration* members = nullptr;
  };

  /// Both outlive the judge. A lost end is removed from `applied`, which so holds one branch.
  LossJudge(SimCluster& cluster, AppliedLogs& applied);
  ~LossJudge() { *self_ = nullptr; }
  LossJudge(const LossJudge&) = delete;
  LossJudge& operator=(const LossJudge&) = delete;

  /// Returns the entries that each group has committed, and its members at the last of them.
  std::function<std::map<PartitionKey, Committed>()> committed;
  LossListener* listener = nullptr;
  /// The metadata goes on without its entries after this one.
  std::function<void(LogIndex)> on_metadata_cut;

  /// Begins to judge. It passes on the cluster's on_start and on_metadata, so call it after others
  /// have set those.
  void begin();
  /// A fault damages this broker's disks. A `careful` fault has looked at the other replicas, and
  /// stays within the guarantee unless other faults add to it.
  void note_damage(uint32_t broker, bool careful);
  /// By broker.
  const std::vector<bool>& damaged() const { return damaged_; }
  /// The operator goes on without these brokers, so their disks do not count until the next call.
  void write_off(std::set<uint32_t> brokers);
  bool is_written_off(uint32_t broker) const { return written_off_.contains(broker); }
  /// Whether the operator has accepted a loss at some time.
  bool is_ordered() const { return is_ordered_; }
  /// Whether a majority of these voters is damaged, or one is written off.
  bool exceeds_guarantee(const Configuration& members) const;
  /// Whether a survey has found that of the group at some time.
  bool is_beyond_promise(const PartitionKey& key) const { return groups_.contains(key); }
  void survey();
  /// A new leader lacks the committed entries from `from` on. Returns false, and records
  /// nothing, if a disk held the first of them.
  bool give_up(const PartitionKey& key, LogIndex from);
  /// The operator has put all disks back to a time at which these entries were not committed.
  void put_back(const PartitionKey& key, LogIndex from);

  /// Whether a survey has missed that entry.
  bool has_missed(const PartitionKey& key, LogIndex index) const;
  /// Whether holes or a lost snapshot keep a replica's state from being that of a full replay.
  bool has_gaps(const PartitionKey& key) const;
  /// The applied entries that cuts have removed. What they have done to files stays done.
  std::span<const Entry> cut_off(const PartitionKey& key) const;
  /// Whether a loss was accepted in that log, or in a topic of that name.
  bool has_lost(const PartitionKey& key) const;
  bool has_lost(std::string_view topic) const;
  /// The number of losses that were accepted in all logs.
  uint64_t count() const { return count_; }
  /// Whether no voter has kept its log of the metadata.
  bool is_cluster_lost() const { return is_cluster_lost_; }
  /// Whether the metadata has lost the creation of a topic of this name.
  bool is_dropped(std::string_view topic) const;
  /// Whether it has lost the deletion of this topic, whose logs may be gone all the same.
  bool is_revived(const TopicId& topic) const {
    return topics_.contains(topic) && topics_.at(topic).is_revived;
  }

  /// The first loss that was silent or needless. Call it between events.
  std::optional<Violation> look();
  /// After a loss of metadata, retention was paused, and the logs of lost topics are still on their
  /// disks and out of the trash. The pause needs the current format level.
  std::optional<Violation> check_settled(bool can_pause) const;

 private:
  struct Group {
    std::set<LogIndex> missed;
    std::set<LogIndex> holes;  ///< The part of `missed` that lay in segments.
    bool front_lost = false;
    std::vector<Entry> cut_off;
    bool has_lost = false;
    LogIndex prefix;  ///< The last entry that any replica has deleted or compacted.
  };
  struct Topic {
    std::string name;
    LogIndex created;
    bool is_deleted = false;
    bool is_dropped = false;
    bool is_revived = false;
    LogIndex deleted{INT64_MAX};
  };

  // loss_survey.cc
  std::set<uint32_t> eligible(const Configuration& members) const;
  void survey_group(const PartitionKey& key, const LogView& log,
                    const std::vector<const StoredLog*>& copies);
  std::optional<LogIndex> first_needless(const PartitionKey& key, const Hole& gap);

  // loss_judge.cc
  void see_announcement(const Note& note);
  void accept(const PartitionKey& key, const Hole& hole);
  void note_topics(uint32_t broker, bool is_snapshot);
  void drop_topics(LogIndex from);
  void blame(Violation violation, const PartitionKey& key);

  SimCluster& cluster_;
  AppliedLogs& applied_;
  std::vector<bool> damaged_;
  bool is_open_ = false;  ///< A fault has taken no care, or a broker was written off.
  std::set<uint32_t> written_off_;
  std::map<PartitionKey, Group> groups_;
  std::map<TopicId, Topic> topics_;
  LogIndex topics_noted_;
  /// For each stray and its broker: the root of its disk, which a wipe replaces.
  std::map<std::pair<PartitionKey, uint32_t>, InodeRef> strays_;
  /// The logs whose end a broker has reported as possibly lost, and those that have lost it.
  std::set<std::string> warned_;
  std::vector<std::pair<PartitionKey, LogIndex>> cuts_;
  bool owes_pause_ = false;
  bool is_cluster_lost_ = false;
  bool is_ordered_ = false;
  uint64_t count_ = 0;
  std::optional<Violation> wrong_;
  /// The world may outlive the judge.
  const std::shared_ptr<LossJudge*> self_ = std::make_shared<LossJudge*>(this);
};

}  // namespace taffrail::sim
