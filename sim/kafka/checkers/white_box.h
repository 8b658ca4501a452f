// What only the simulator can see: Raft's properties, watermarks, logs and state of every replica
// at once. docs/internals/invariants.md names each.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/raft/invariants.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class WhiteBox {
 public:
  /// Looks after every step of Raft from now on.
  explicit WhiteBox(SimCluster& cluster);
  ~WhiteBox();

  /// Whether nothing but a clock has troubled the brokers lately: groups keep their leaders then
  /// (I-K1).
  std::function<bool(const PartitionKey&, Instant)> calm;

  /// The run's only fault is a full disk. Log starts must then move on it too (I-S11).
  bool only_fills_a_disk = false;

  /// Called with each entry of a partition when the first replica applies it.
  std::function<void(const PartitionKey&, const Entry&)> on_entry;

  /// Cheap checks, for many moments of a run. The first violation, by name.
  std::optional<Violation> check_now();
  /// Everything, when the cluster has settled: reads every log of every replica. By broker, whether
  /// faults have damaged its disk: what such a one cannot read it gets 30 s to have repaired. One
  /// that refuses to start since is left out.
  std::vector<Violation> check_settled(const std::vector<bool>& damaged,
                                       const std::function<bool(uint32_t)>& refuses);

  /// Checks that each broker knows of its damaged records (I-S12). Call after a full scrub since
  /// the last fault. `of` selects the brokers. Returns the first violation.
  std::optional<Violation> check_scrubbed(const std::vector<bool>& of);

  /// Checks that brokers hold nothing for clients once all have closed. Returns the first
  /// violation.
  std::optional<Violation> check_left_behind();

  /// Waits for the data files that nothing names to go (I-S16). `damaged`: brokers to leave out.
  std::optional<Violation> check_reclaimed(const std::vector<bool>& damaged);

  /// What each group has committed.
  using Commits = std::map<PartitionKey, GroupChecker>;
  Commits commits() const;
  /// All brokers are down, and their disks were put back to the time of `then`.
  void rewind(const Commits& then);

  const AppliedLogs& applied() const { return *applied_; }
  /// Pieces of logs that were repaired from other replicas.
  uint64_t repairs() const { return repairs_; }
  LossJudge& losses() { return losses_; }
  /// Whether it is Raft's violation in a group that has lost an entry or a vote to a faked sync.
  bool follows_from_lie(const Violation& violation) const {
    return violation.invariant.starts_with("I-R") && lied_to_.contains(violation.place);
  }
  uint64_t elections() const { return elections_; }
  uint64_t truncations() const { return truncations_; }

 private:
  /// The durable end of a replica's log when it was last seen.
  struct Claim {
    uint64_t incarnation = 0;
    EntryId entry;
    Instant since;
  };
  struct Promise : HardState {
    Instant since;
  };
  struct Group {
    GroupChecker checker;
    Configuration members;  ///< At the last committed entry.
    std::set<std::pair<ReplicaId, Term>> leaderships;
    /// A broker begins no transfer for four timeouts of its own clock after the last one.
    std::map<BrokerId, Instant> rests_until;
    std::map<ReplicaId, Claim> claimed;
    /// Incarnation, and the entry that was looked at last.
    std::map<ReplicaId, std::pair<uint64_t, EntryId>> on_medium;
    /// Checksums of entries that were looked at on some medium.
    std::map<EntryId, uint32_t> payloads;
    /// The latest term, and vote in it, that a message told of.
    std::map<ReplicaId, Promise> promised;
    /// The revision at which each replica joined; the fields above date from then.
    std::map<ReplicaId, int64_t> joined;
    /// The highest revision that its log has had since. Damage may have cut that off again.
    std::map<ReplicaId, int64_t> reached;
    std::map<Term, BrokerId> leaders;
    /// The replicas that have known the latest leader, and whether another has passed its term.
    std::set<ReplicaId> followers;
    bool contested = false;
    /// The steps since a message or a commit, within the tenth of a second that began at that time.
    std::pair<Instant, uint32_t> idle_steps;
    LogIndex idle_at;
    /// By broker: incarnation and log end when last seen.
    std::map<BrokerId, std::pair<uint64_t, EntryId>> last;
    bool has_reopened_trash = false;  ///< The group is judged no more.
    /// The replicas that a finished move had removed when entries were given up. They may still
    /// hold those entries, and a restart opens them until the broker's metadata is current.
    std::set<ReplicaId> departed;

    /// Begins the checks of Raft anew. If the log has lost its end, other entries may take the ids
    /// from `cut` on. The checksums of all other entries still hold.
    void restart_checks(std::optional<LogIndex> cut);
    /// Drops what the replica has stored and promised.
    void forget(const ReplicaId& replica);
    void note_departed(const Assignment& assignment);
    /// A departed replica is compared with the others again once it leads or follows a leader.
    void omit_departed(std::vector<ReplicaView>& views);
  };
  void look(const PartitionKey& key, const RaftSent* sent);
  void attach(Partition* partition);
  Result<std::optional<Violation>> check_compacted(Task& task, uint32_t broker,
                                                   const Partition& partition,
                                                   std::vector<EntryMeta>& walked);
  void blame(Violation violation, const PartitionKey& key);
  void note_leaders(Group& group, const PartitionKey& key);
  bool differs_by_stand_in(const Group& group, const PartitionKey& key) const;
  void check_elections(Group& group, const PartitionKey& key);
  std::optional<Violation> check_claims(Group& group, const PartitionKey& key);
  std::optional<Violation> check_placed(Group& group, const PartitionKey& key,
                                        const ReplicaView& view);
  std::optional<Violation> check_restarted(Group& group, const PartitionKey& key,
                                           const ReplicaView& view, const Claim& claim);
  std::optional<Violation> check_sent(Group& group, const PartitionKey& key, const RaftSent& sent);
  bool is_durable(uint32_t broker, const RaftGroup& replica, LogIndex index, Group& group);
  std::optional<Violation> check_partition(uint32_t broker, Partition& partition);
  std::optional<Violation> check_recovery(uint32_t broker);
  bool is_stalled(uint32_t broker) const;
  std::optional<Violation> check_lonely(uint32_t broker);
  std::optional<Violation> check_names(uint32_t broker);
  std::optional<Violation> check_directories(uint32_t broker);
  std::ptrdiff_t successors(uint32_t broker, const Partition& partition) const;
  std::optional<Violation> check_bad_disk(uint32_t broker, const Partition& partition);
  std::optional<Violation> check_freeing(uint32_t broker, const Log& log);
  std::optional<Violation> check_start_follows(uint32_t broker, const Partition& partition);
  SimDisk& disk_of(uint32_t broker, const PartitionKey& key) const;
  std::optional<Violation> check_places(uint32_t broker) const;
  std::optional<Violation> check_identity(uint32_t broker) const;
  struct Stored {
    EntryMeta meta;
    uint32_t crc = 0;
    uint32_t broker = 0;
  };
  /// The encoded state at an applied index, and the broker that had it.
  using States = std::map<std::pair<PartitionKey, LogIndex>, std::pair<uint32_t, Slice>>;
  void compare_state(States& states, const PartitionKey& key, LogIndex at, uint32_t broker,
                     Slice state, std::vector<Violation>& out) const;
  void check_image(Task& task, uint32_t broker, States& states, std::vector<Violation>& out);
  using Logs = std::map<PartitionKey, std::map<LogIndex, Stored>>;
  bool read_logs(uint32_t broker, Logs& logs, States& states, std::vector<Violation>& out,
                 std::string& unreadable);

  SimCluster& cluster_;
  /// Shared with partitions, which may outlive this checker.
  const std::shared_ptr<AppliedLogs> applied_ = std::make_shared<AppliedLogs>();
  Instant looked_{};  ///< The time of the last check_now().
  LossJudge losses_{cluster_, *applied_};
  std::set<std::string> lied_to_;
  /// By broker that reaches no quorum, and by each of its leaderships: since when.
  std::map<uint32_t, std::map<std::pair<PartitionKey, Term>, Instant>> cut_off_;
  /// By broker and shard whose directory failed, with replicas: since when.
  std::map<std::pair<uint32_t, uint32_t>, Instant> failing_;
  size_t stops_seen_ = 0;
  /// Partitions may outlive this checker, so their hooks reach it through this pointer.
  const std::shared_ptr<WhiteBox*> self_ = std::make_shared<WhiteBox*>(this);
  /// By broker: its incarnation, and the brokers it has seen registered.
  std::map<uint32_t, std::pair<uint64_t, std::set<BrokerId>>> registered_;
  struct BadDisk {
    uint64_t incarnation = 0;
    Term term;
    bool full = false;
    Instant since;
    Offset end;                    ///< End of the log, then.
    uint32_t grew = 0;             ///< Looks that found more, though full.
    std::optional<Instant> takes;  ///< Since when it has taken more, and somebody could take over.
    bool has_tried = false;        ///< A transfer of the leadership was seen.
    Instant looked = since;
  };
  /// Bad disks of leaders, while it lasts.
  std::map<std::pair<uint32_t, PartitionKey>, BadDisk> bad_disks_;
  /// A deleted segment that stays on a full disk.
  struct Unfreed {
    LogIndex segment;
    Instant seen;
    uint32_t looks = 0;
  };
  std::map<std::pair<uint32_t, PartitionKey>, Unfreed> unfreed_;
  /// A log start that another replica has passed, and since when.
  std::map<std::pair<uint32_t, PartitionKey>, std::pair<Offset, Instant>> late_starts_;
  std::map<PartitionKey, Group> groups_;
  std::optional<Violation> seen_;  ///< What look() found first.
  std::vector<ReplicaView> views_;
  uint64_t elections_ = 0;
  uint64_t truncations_ = 0;
  uint64_t repairs_ = 0;
  /// By broker: incarnation and its count.
  std::map<uint32_t, std::pair<uint64_t, uint64_t>> repairs_seen_;
};

}  // namespace taffrail::sim
