// The oracle of write.caching. It records which replicas were counted for each acknowledgement from
// memory, and excuses the loss of that batch only if each of them died before the entry was durable
// there, or lost its disk (I-R18). A committed entry is never excused, so neither is a record that
// a consumer has read.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/violation.h"
#include "partition/partition.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class LossJudge;

class HeldWatch {
 public:
  /// Looks after every step of Raft from now on, after the checker that was there before.
  HeldWatch(SimCluster& cluster, const LossJudge& losses);
  ~HeldWatch();
  HeldWatch(const HeldWatch&) = delete;
  HeldWatch& operator=(const HeldWatch&) = delete;

  /// Called with a batch that was acknowledged from memory, and lost as the promise allows.
  std::function<void(const Partition&, const Slice& batch, bool was_delivered)> on_excused_loss;
  /// Called with each batch that is acknowledged in a partition after such a loss.
  std::function<void(const Partition&, const Slice& batch)> on_later_acknowledgement;

  /// Judges the losses that happened while no broker served. The verdict needs the metadata, and a
  /// partition may take no further step once that is available. Call it often.
  void resolve_postponed();

  /// I-D14: a consumer has received `batch`. `may_be_held`: its request allows records from memory.
  std::optional<Violation> check_read(const PartitionKey& key, const BatchView& batch,
                                      bool may_be_held);

  /// The first violation.
  const std::optional<Violation>& found() const { return found_; }
  void count(std::map<std::string, uint64_t>& reached) const;

 private:
  /// How far a replica has told the leader of one term that it holds its log.
  struct Report {
    LogIndex index;
    uint64_t incarnation = 0;
  };
  struct Replica {
    uint64_t incarnation = 0;
    int64_t joined = 0;
    /// The ends of its log that are not durable yet, with their times of arrival by its own clock.
    std::deque<std::pair<EntryId, Instant>> unsynced;
    EntryId counted;  ///< The last entry for which this incarnation was counted from memory.
    /// By term: the last entry of that term that it has had on its disk.
    std::map<Term, LogIndex> synced;
    std::map<Term, Report> reported;
    bool lost_flag = false;  ///< Its disk faked the sync of the caching flag.
  };
  /// A batch that was acknowledged and is not committed yet.
  struct Cached {
    Offset base;
    Instant at;
    BrokerId by;
    std::map<ReplicaId, uint64_t> counted;  ///< With the incarnation that held the entry.
  };
  struct Group {
    std::map<ReplicaId, Replica> replicas;
    std::map<EntryId, Slice> batches;
    std::map<EntryId, Cached> cached;
    std::map<Term, Offset> delivered;  ///< How far each leader has rightly let consumers read.
    Offset committed;
    bool has_lost = false;
  };

  void look(const PartitionKey& key, const RaftSent* sent);
  void attach(Partition& partition);
  void follow_log(Replica& replica, const Partition& partition);
  void check_start(Replica& replica, const Partition& partition);
  void check_sent(Replica& replica, const Partition& partition, const Message& message);
  void check_leader(Replica& replica, const Partition& partition);
  void check_counted(Replica& replica, const Partition& partition, LogIndex index);
  void on_acknowledge(const Partition& partition, const Appended& appended, Acks acks,
                      bool from_memory);
  void check_acknowledged(Group& group, const Partition& partition, const Appended& appended,
                          Acks acks, std::string_view verb = "acknowledges");
  void check_delivery(Group& group, const Partition& partition);
  void resolve(Group& group, const Partition& partition);
  /// Nothing if the replica has lost the entry in a way that the promise allows.
  std::optional<std::string> why_not_lost(Group& group, const PartitionKey& key, EntryId entry,
                                          const ReplicaId& id, uint64_t incarnation) const;
  uint64_t incarnation_of(const ReplicaId& replica) const;
  void blame(Violation violation, const Partition& partition);

  SimCluster& cluster_;
  const LossJudge& losses_;
  RaftLook earlier_;
  std::map<PartitionKey, Group> groups_;
  std::optional<Violation> found_;
  uint64_t acknowledged_ = 0;
  uint64_t read_held_ = 0;
  uint64_t lost_ = 0;
  uint64_t doubtful_starts_ = 0;
  /// Null after the destructor. Partitions outlive this checker.
  const std::shared_ptr<HeldWatch*> self_ = std::make_shared<HeldWatch*>(this);
};

}  // namespace taffrail::sim
