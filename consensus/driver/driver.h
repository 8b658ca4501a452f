// All of Raft's I/O on one shard: persists, sends, applies; acknowledges only what is durable.
//
//   network --> on_message --\                     /--> Log (append, truncate, hard state)
//   loop    --> tick ---------> Raft (pure step) --> --> Peers, at once or once durable
//   WAL     --> on_durable --/    one per group    \--> GroupEvents (commit, role, truncation)
//
// One driver carries every group of its shard: one sync makes all of them durable, one link per
// node carries all their messages, one heartbeat per node keeps all their leaders alive. Between
// nodes of several shards that is one for each pair of shards that share groups; with as many
// shards on both, a shard shares groups with one shard only.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "base/units.h"
#include "consensus/raft/raft.h"
#include "net/peer_channel.h"
#include "runtime/runtime.h"
#include "storage/log/log.h"

namespace taffrail {

class Store;
/// A message that leaves a replica.
struct RaftSent {
  ReplicaId from;
  ReplicaId to;
  const Message& message;
};
/// A read-only hook for checkers, called after every step of a group and before each message is
/// sent.
using RaftLook = std::function<void(const PartitionKey&, const RaftSent*)>;

/// Takes the body of a kRaft message. It must not wait.
using RelaySink = std::function<void(const PartitionKey&, Chain)>;

class AppendRelay;
class RaftDriver;
class ReplicaThrottle;
class Salvage;
struct DriverCounts;
struct DriverState;
struct RaftGroupState;

struct DriverOptions {
  Duration heartbeat_interval = 100_ms;
  Duration election_timeout_min = 500_ms;
  Duration election_timeout_max = 1000_ms;
  /// Payload bytes of one AppendRequest; at least one entry goes.
  ByteCount append_bytes_max = 1_MiB;
  uint32_t append_entries_max = 1024;
  /// How long a caught-up follower may wait to learn the commit index. New entries carry it anyway;
  /// the remaining notices go to a node in one message for all groups. Group 0 has no delay,
  /// because clients' metadata depends on it.
  Duration commit_notice_delay = 20_ms;
  /// If group 0 has had no leader ten seconds after the start, it gets an unclean election, as by
  /// the "give-up" service. Partitions are not affected.
  bool unclean = false;
};

/// A copy of another replica's compacted file, durable here, and where reading starts in it.
struct CompactedCopy {
  std::shared_ptr<CompactedFile> file;
  Offset start;
};

/// Why a leader steps down, which decides how long its owner may put that off.
enum class Urgency : uint8_t {
  kOptional,  ///< For balance. The owner may refuse.
  kOrdered,   ///< At an operator's order. The owner may delay it for a bounded time.
  kForced,    ///< The leader is unfit, or its time is up. The owner is not asked.
};

/// The callbacks of a group's owner. They are called from within the driver, so they must not
/// propose; wake a fiber for that. Only those that take a Task may wait.
class GroupEvents {
 public:
  virtual ~GroupEvents() = default;
  /// Entries up to `index` are committed, and may be read from the log; `next_offset` is the Kafka
  /// offset after the last of them. Called again after unreadable entries are repaired.
  virtual void on_commit(LogIndex index, Offset next_offset) = 0;
  /// This replica's own disk holds everything up to `index`.
  virtual void on_durable(LogIndex index) = 0;
  virtual void on_role(Role role, Term term, BrokerId leader) = 0;
  /// Entries from `from` on were cut off: another leader's history won. None of them was committed.
  virtual void on_truncate(LogIndex from) = 0;
  /// A follower took the leader's entries up to `last`: not committed yet.
  virtual void on_appended(LogIndex last) = 0;
  /// Leader only: a member's durable or held position, its contact or the time may have moved.
  virtual void on_progress() = 0;
  /// Replaces the state by a snapshot that the leader sent; the log begins after `last`, where
  /// `members` is in force.
  virtual Result<> on_snapshot(Task& task, EntryId last, const Configuration& members,
                               Slice state) = 0;
  /// The snapshot for a member that is behind the log's start. Errors: kUnavailable if there is
  /// none.
  virtual Result<std::pair<EntryId, Slice>> make_snapshot(Task& task) = 0;
  /// on_snapshot() for a log that is compacted up to the snapshot's last entry.
  virtual Result<> on_compacted_snapshot(Task&, EntryId, const Configuration&, Slice,
                                         CompactedCopy) {
    return fail(Errc::kUnsupported, "this log is never compacted");
  }
  /// Another replica's compacted file is damaged. It needs one that reaches this entry.
  virtual void on_compaction_wanted(LogIndex) {}
  /// The time for an entry that the leader appends by itself: one that the true time has not
  /// passed, or -1 if none is known.
  virtual int64_t own_entry_time_ms() { return -1; }
  /// The snapshot is damaged, and nothing is applied until another one arrives.
  virtual bool lacks_state() const { return false; }
  /// The reachable members were asked in vain for the damaged entries.
  virtual void on_unrepaired(Task&) {}
  /// Leader only: an unclean election gives up whatever no replica can read. Returns a description
  /// of the loss. Errors: kBusy if another replica can still repair it.
  virtual Result<std::string> give_up(Task&, Salvage&) {
    return fail(Errc::kUnsupported, "this log cannot give up entries");
  }
  /// Leader only: winds down the work that a change of leader would interrupt, and succeeds once
  /// the leader may step down. The work resumes unless the call is repeated every second.
  /// Errors: kBusy (ask again); kRefused, only with kOptional.
  virtual Result<> prepare_step_down(Urgency) { return {}; }
};

/// One replica's membership of one group.
class RaftGroup {
 public:
  ~RaftGroup();
  const PartitionKey& key() const;
  Role role() const;
  Term term() const;
  /// kNoBroker while unknown.
  BrokerId leader() const;
  LogIndex commit() const;
  /// The Kafka offset after the last committed entry: the high watermark.
  Offset commit_offset() const;
  /// Leader only: an entry of its own term is committed, so commit() is the group's, not a past
  /// one.
  bool commit_is_current() const;
  /// The index of the entry that opened this leader's term.
  LogIndex opened_at() const;
  const Configuration& configuration() const;
  /// The invariant that a message or entry broke, which stopped this replica. Empty if healthy.
  const std::string& quarantine() const;
  /// Describes this replica's problem and the remedy under way; empty if healthy.
  std::string trouble() const;
  /// A committed entry that another voter holds with other contents (driver/histories.h).
  std::optional<LogIndex> disputed_entry() const;
  /// Group 0 only: describes the other replicas that have lately reported such an entry. Their
  /// brokers may be unable to answer clients. Empty if there are none.
  std::string disputes_of_others() const;
  /// Puts this replica in quarantine, because its owner has found that `invariant` is broken.
  void put_in_quarantine(std::string_view invariant, const std::string& detail);

  /// Leader only: gives `entries` their index and term, queues them for this disk and for the
  /// followers, and returns the last one's place. Does not wait. Errors: kNotLeader.
  Result<EntryId> propose(std::span<Entry> entries);

  struct MemberView {
    ReplicaId replica;
    LogIndex match;  ///< Acknowledged as durable.
    Instant last_contact;
    bool voter = false;
    bool replaced = false;   ///< Its node now has another disk, so this replica is gone.
    bool refilling = false;  ///< It is recovering entries that its disk lost, or may have lost.
  };
  /// Leader only, itself included; empty elsewhere.
  std::vector<MemberView> members() const;
  /// The element of members() for an element of Raft::progress().
  MemberView member(const Progress& progress) const;
  /// Returns once a quorum is known to have followed this leader at some time after `asked`: every
  /// commit acknowledged before then is committed here (thesis, 6.4, with heartbeats for a round).
  /// The group outlives the call. Errors: kNotLeader, also if the term has changed; kTimedOut,
  /// kCancelled.
  Result<> confirm_leads(Task& task, Instant asked, Instant deadline);
  /// Campaign at the next chance, without waiting for a timeout: for the first leader of a new
  /// group.
  void campaign_soon();
  /// Raft::set_standby.
  void stand_by(bool standby);
  /// write.caching: entries count as held by this replica as soon as they arrive, unless its oldest
  /// unsynced entry has reached `age_max`. Zero switches that off. Raft::held() has the result.
  void set_caching(Duration age_max);
  /// taffrail.relay: entries for other racks go through RaftDriver::relay.
  void set_relayed(bool is_relayed);
  /// A relayed leader sends what is on its way again directly, and goes on so for a while.
  void go_direct();
  /// GroupEvents::prepare_step_down(). Every planned change of leader passes here: hand_over(),
  /// step_to_members() and the "transfer" service call it just before they act.
  Result<> prepare_step_down(Urgency urgency);
  /// Leader only: a planned change may depose this leader in favour of a shorter log (I-D10).
  bool may_be_replaced() const;
  /// It acts at once, as with Urgency::kForced.
  void transfer_leadership(const ReplicaId& to);
  /// Leader only: transfers leadership to the most up-to-date voter whose node is `fit` and that
  /// was heard within an election timeout. Avoids the last failed target if there is another.
  /// Returns the target; nothing if there is none or the last attempt was recent: a transfer blocks
  /// appends, so they need time between attempts, unless this replica stands by.
  /// Among the voters that hold all committed entries, it prefers the one with the lowest `load`.
  /// While the owner is not ready, it only returns the target; call it again.
  std::optional<ReplicaId> hand_over(const std::function<bool(BrokerId)>& fit,
                                     Urgency urgency = Urgency::kOrdered,
                                     const std::function<int64_t(BrokerId)>& load = nullptr);
  /// Leader only: takes the next step to these members, if it is time for one
  /// (consensus/raft/membership.h). True once they are the members by that revision or a later one,
  /// and that is committed: ask again until then. Does not wait. Errors:
  /// Raft::propose_configuration; prepare_step_down() if the step takes the leader's vote.
  Result<bool> step_to_members(std::vector<ReplicaId> voters, std::vector<ReplicaId> learners,
                               int64_t revision, Urgency urgency = Urgency::kOrdered);
  /// For checkers and `cluster health`: what Raft itself knows.
  const Raft& raft() const;
  const Log& log() const;

 private:
  friend class RaftDriver;
  friend struct DriverState;
  explicit RaftGroup(std::unique_ptr<RaftGroupState> state);
  std::unique_ptr<RaftGroupState> state_;
};

class RaftDriver {
 public:
  RaftDriver(Runtime& runtime, Store& store, PeerChannel& peers, ReplicaId self,
             DriverOptions options);
  ~RaftDriver();

  void start();
  void stop(Task& task);

  const ReplicaId& self() const;
  const DriverOptions& options() const;
  /// Joins `log`'s group with the log's contents, committed up to log.committed(). `bootstrap` is
  /// the membership before the log's first entry. `events` outlives the group, and is not called
  /// before this returns. The group lives until remove(). Errors: as Log::read_entries, for the
  /// log's uncommitted end.
  Result<RaftGroup*> add(Task& task, const PartitionKey& key, Log& log,
                         const Configuration& bootstrap, GroupEvents& events);
  /// What the group's leader gives to a member that is behind its log's start, and up to where: for
  /// one whose own snapshot is damaged. `bootstrap` as for add(). Errors: kUnavailable while nobody
  /// is asked who leads; kNotFound if there is no other member.
  Result<std::pair<EntryId, Slice>> ask_for_snapshot(Task& task, const PartitionKey& key,
                                                     const Log& log,
                                                     const Configuration& bootstrap);
  /// Removes the group at once. Fibers of the driver may still use its log and its events.
  void remove(const PartitionKey& key);
  /// Removes the group and waits until its log and state machine are unused. The caller may then
  /// remove both.
  void remove(Task& task, const PartitionKey& key);
  RaftGroup* find(const PartitionKey& key);
  /// The front of the group's log, up to `index`, is gone.
  void dropped_prefix(const PartitionKey& key, LogIndex index);

  /// While this is false, the replicas of partitions avoid leading (Raft::set_reluctant).
  void set_serving(bool serving);
  /// Asks the other members how much of this replica's log they have committed, for a group that
  /// has no leader to say so.
  void learn_commit(Task& task, const PartitionKey& key);
  /// Puts all open replicas in doubt, after Store::doubt_all().
  void doubt_all();

  /// Which shard of a node a kRaft, kHeartbeat or kRelay message is for. Errors: kCorrupt.
  static Result<ShardId> shard_for(PeerKind kind, ByteView body, NodeShape shape);
  /// From Peers, for such messages of this shard.
  void on_message(const PeerIdentity& from, PeerKind kind, Slice body);
  void on_link(BrokerId node, bool up);
  /// From Peers: the node sends nothing until it dials again. last_heard() forgets it.
  void on_sender_gone(BrokerId node);
  /// Answers the calls of other drivers, each on the shard of its group: kServices.
  static constexpr std::array<std::string_view, 9> kServices{"snapshot", "compacted", "entries",
                                                             "transfer", "give-up",   "log-end",
                                                             "sums",     "intact",    "commit"};
  static Result<ShardId> shard_for_call(ByteView body, NodeShape shape);
  /// Builds a request to the "transfer" service of the leader's node, to transfer leadership to the
  /// replica on `to`. The response comes once it has stepped down. The service's errors:
  /// kNotLeader; kInvalid (no voter there); kTimedOut; those of RaftGroup::prepare_step_down().
  /// Its urgency is kOptional unless `is_ordered`, which needs format level 5.
  static Slice transfer_question(const PartitionKey& key, BrokerId to, bool is_ordered);
  /// Builds a request to the "give-up" service, the operator's unclean election: it calls
  /// Raft::make_survivors_the_voters if a majority of the disks is lost, and otherwise
  /// Raft::leave_out_voters. A damaged leader calls GroupEvents::give_up, and responds with the
  /// loss. `alive`: the brokers that are running. The service's errors: kInvalid if neither
  /// applies; kBusy if another replica must act or answer; kNotFound.
  static Slice give_up_question(const PartitionKey& key, const std::vector<BrokerId>& alive);
  Result<Chain> serve(Task& task, std::string_view service, Slice body);
  /// Pieces of holes that were filled, and damaged ends of logs that were made good, from other
  /// replicas since the start.
  uint64_t repaired() const;
  /// Counts since the start (consensus/driver/counts.h).
  const DriverCounts& counts() const;
  /// Call once every broker can read heartbeats that carry differences: from format level 3 on.
  void allow_heartbeat_differences();
  /// When this shard last heard from `node`, whatever its disk; nothing if never.
  std::optional<Instant> last_heard(BrokerId node) const;
  /// When this replica (node and disk) was last heard from.
  std::optional<Instant> last_heard(const ReplicaId& replica) const;

  /// The bytes of entries that were sent directly to each node since the start.
  std::map<BrokerId, ByteCount> sent_bytes() const;

  // For the relay (consensus/driver/relay.h).

  /// The nodes for which requests wait.
  std::vector<BrokerId> relayed_nodes() const;
  /// Makes the requests that wait for `node`. They count as sent. Returns true if it has stopped
  /// because they had reached `bytes`.
  bool take_relayed(Task& task, BrokerId node, ByteCount bytes, const RelaySink& sink);
  /// RaftGroup::go_direct() of all groups, but only towards `node`.
  void go_direct(BrokerId node);
  /// Whether entries that arrived now would be dropped.
  bool is_wal_behind() const;
  void on_relayed(const PeerIdentity& from, const Slice& message);
  /// May be null.
  AppendRelay* relay = nullptr;

  /// What group 0 knows of a partition's replicas. May be empty. Must not wait.
  std::function<Assignment(const PartitionKey&)> assignment_of;
  /// If set, it is called before entries of group 0 may be given up. An error prevents that.
  std::function<Result<>(Task&)> before_metadata_loss;
  /// A replica that is added with entries skips the terms below this one.
  Term least_term;
  /// So does a sole voter that may have lost its term, which no other replica can tell it.
  Term least_lost_term;
  /// Limits the rate at which learners are filled (consensus/driver/throttle.h). May be null. It
  /// outlives the driver.
  ReplicaThrottle* throttle = nullptr;
  /// Every broker reads format level 5, which adds the openings of queues and parked records.
  bool peers_read_level_5 = false;
  /// A hook for checkers. It runs in the middle of the driver's work and must change nothing.
  RaftLook on_step;
  /// Called on every quarantine, with the key and the invariant.
  std::function<void(const PartitionKey&, const std::string&)> on_quarantine;

 private:
  std::unique_ptr<DriverState> state_;
};

}  // namespace taffrail
