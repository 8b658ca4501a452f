// The insides of driver.h, shared by its sources: driver.cc (inputs and effects), driver_send.cc,
// driver_append.cc (reading the log for others), driver_doubt.cc, driver_snapshot.cc,
// driver_repair.cc, driver_campaign.cc and driver_time.cc.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <variant>

#include "consensus/driver.h"
#include "consensus/heartbeat.h"
#include "consensus/wire.h"
#include "runtime/sync.h"
#include "storage/compacted_file.h"
#include "storage/store.h"

namespace taffrail {

/// Fibers of the driver that wait inside a group's log or events, which outlive them:
/// RaftDriver::remove().
struct GroupUses {
  size_t count = 0;
  WaitQueue none;
};

class GroupUse {
 public:
  explicit GroupUse(std::shared_ptr<GroupUses> of) : of_(std::move(of)) { ++of_->count; }
  ~GroupUse() {
    if (--of_->count == 0) of_->none.notify_all();
  }
  GroupUse(const GroupUse&) = delete;
  GroupUse& operator=(const GroupUse&) = delete;

 private:
  const std::shared_ptr<GroupUses> of_;
};

struct RaftGroup::State {
  State(DriverState& d, const PartitionKey& k, Log& l, Raft r, GroupEvents& e)
      : driver(d), key(k), log(l), raft(std::move(r)), events(e) {}

  bool compacted_is_damaged() const { return log.compacted() && log.compacted()->damaged(); }
  bool needs_repair() const { return compacted_is_damaged() || !log.holes().empty(); }

  DriverState& driver;
  PartitionKey key;
  uint64_t incarnation = 0;  ///< Tells this group from an earlier one of the same key.
  Log& log;
  Raft raft;
  GroupEvents& events;
  Configuration bootstrap;            ///< The membership before the log's first entry.
  std::deque<EntryMeta> uncommitted;  ///< Metadata of the entries above raft.commit().
  Offset commit_offset;
  Term opened_term;    ///< Leader: the term whose first entry is committed,
  LogIndex opened_at;  ///< and that entry's index.
  WalSequence marked;  ///< The log's sequence at the last persist mark.
  std::string quarantine;
  Instant deadline = Instant::never();  ///< Its key in DriverState::deadlines.
  bool fetching_snapshot = false;
  /// The log may be the new one already, while Raft knows the old one.
  bool installing_snapshot = false;
  std::set<ReplicaId> sending_snapshot;
  LogIndex noted_durable;
  /// The group itself may be gone before the last of them.
  const std::shared_ptr<GroupUses> uses = std::make_shared<GroupUses>();
  std::optional<ReplicaId> asked_to_lead;  ///< The last one (RaftGroup::hand_over).
  Instant ask_next;
};

/// Something that waits for the disk, in the order of the write-ahead log.
struct PendingDurable {
  WalSequence sequence;
  PartitionKey key;
  uint64_t incarnation = 0;
  Term term;  ///< Raft's when it was promised; a promise of a term that is over is dropped.
  std::variant<Raft::PersistMark, effect::SendOnceDurable> what;
};

/// Which entries a sender reads: those that a commit may wait for, or those that are committed.
enum class SenderKind : uint8_t { kLive, kCatchUp };

/// Reads logs for the replicas on one other node, one after the other.
struct NodeSender {
  std::deque<std::pair<PartitionKey, ReplicaId>> work;
  std::set<std::pair<PartitionKey, ReplicaId>> queued;
  WaitQueue wake;
};

/// One shard of another node.
struct PeerShard {
  BrokerId node;
  ShardId shard;
  auto operator<=>(const PeerShard&) const = default;
};

/// Names a group across waits.
struct GroupRef {
  PartitionKey key;
  uint64_t incarnation = 0;
};

/// Another replica's snapshot.
struct PeerSnapshot {
  BrokerId from;
  EntryId last;
  Slice state;
  std::optional<CompactionState> compacted;  ///< The file that goes with it,
  Offset start;                              ///< and where reading starts in that.
};

/// Entries as the services "entries" and "compacted" answer with them. Errors: kCorrupt.
Chain encode_entries(const std::vector<Entry>& entries);
Result<std::vector<Entry>> decode_entries(const Slice& answer);

/// Raft's view of the log: terms and memberships from what storage keeps in memory, no payloads.
Result<LogView> view_of(const Log& log, const Configuration& bootstrap);

struct DriverState {
  DriverState(Runtime& r, Store& s, PeerChannel& p, ReplicaId me, DriverOptions o)
      : runtime(r), store(s), peers(p), self(me), options(o) {}

  // driver.cc
  RaftGroup::State* find(const PartitionKey& key, uint64_t incarnation = 0);
  std::unique_ptr<RaftGroup> take_out(const PartitionKey& key);
  void carry_out(RaftGroup::State& g, Effects& effects, const AppendRequest* request,
                 std::span<const Slice> payloads);
  void carry_out_one(RaftGroup::State& g, const Effect& e, const AppendRequest* request,
                     std::span<const Slice> payloads);
  void accept_entries(RaftGroup::State& g, const effect::Accept& accept,
                      const AppendRequest& request, std::span<const Slice> payloads);
  void append_own(RaftGroup::State& g, const effect::AppendOwn& own);
  void commit(RaftGroup::State& g, LogIndex index);
  void mark_persist(RaftGroup::State& g);
  void durable(WalSequence sequence);
  void put_in_quarantine(RaftGroup::State& g, std::string_view invariant,
                         const std::string& detail);
  void learn_disks(const PeerIdentity& from);
  void hear(const ReplicaId& replica);
  void raft_message(const PeerIdentity& from, const Slice& body);
  void update_deadline(RaftGroup::State& g);

  // driver_append.cc
  void want_append(const PartitionKey& key, const ReplicaId& to,
                   SenderKind kind = SenderKind::kLive);
  void run_sender(Task& task, BrokerId node, SenderKind kind, NodeSender& sender);
  bool send_next(Task& task, const PartitionKey& key, const ReplicaId& to, SenderKind kind);

  // driver_send.cc
  void send(const PartitionKey& group, const ReplicaId& to, const Message& message,
            std::span<const Entry> entries);
  Result<> await_keeping_up(Task& task, const RaftGroup::State& group, ReplicaId heir);
  Result<Chain> serve_transfer(Task& task, Slice body);
  void defer_commit_notice(const RaftGroup::State& g, const ReplicaId& to,
                           const CommitNotice& notice);
  void run_notices(Task& task);

  // driver_doubt.cc
  void tell_assignment(RaftGroup::State& g);
  void begin_doubt(RaftGroup::State& g, std::optional<StoredMembers> stored, Effects& effects);
  std::string doubt_trouble(RaftGroup::State& g);
  void send_poll(const PartitionKey& group, const ReplicaId& to, const Poll& poll);
  /// Turns an earlier version's answer into a PollAnswer. False if the message is to be dropped.
  bool translate_poll(const PeerIdentity& from, RaftEnvelope& envelope);
  Result<Chain> serve_give_up(Task& task, Slice body);
  Result<Chain> serve_log_end(Slice body);
  Result<> elect_uncleanly(Task& task, const PartitionKey& key, const std::vector<BrokerId>& alive);
  Result<> make_survivors_the_voters(Task& task, RaftGroup::State& asked,
                                     const std::vector<BrokerId>& alive);
  std::vector<BrokerId> connected_nodes() const;
  void run_unclean_start(Task& task);
  void run_doubts(Task& task);

  // driver_snapshot.cc
  void offer_snapshot(const PartitionKey& key, const ReplicaId& to);
  Result<Chain> serve_snapshot(Task& task, Slice body);
  Result<Chain> serve_compacted(Task& task, Slice body);
  /// What `node` gives if it leads the group, or if its log begins behind entry `least`. Errors:
  /// PeerChannel::call, kCorrupt.
  Result<PeerSnapshot> call_for_snapshot(Task& task, BrokerId node, const PartitionKey& key,
                                         Duration wait, std::optional<LogIndex> least = {});
  Result<> in_group(const GroupRef& group, const std::function<Result<>(RaftGroup::State&)>& step);
  Result<std::shared_ptr<CompactedFile>> copy_compacted(Task& task, const GroupRef& group,
                                                        const PeerSnapshot& snapshot,
                                                        CompactedWriter& writer);
  Result<> take_snapshot(Task& task, const GroupRef& group, const PeerSnapshot& snapshot,
                         const std::function<Result<Configuration>(RaftGroup::State&)>& prepare);
  void fetch_snapshot(const PartitionKey& key, const effect::FetchSnapshot& fetch);
  void run_snapshot_fetch(Task& task, const GroupRef& group, const effect::FetchSnapshot& fetch);
  bool skip_to_start(Task& task, RaftGroup::State& asked, const ReplicaId& member,
                     std::optional<LogIndex> least = {});

  // driver_repair.cc
  void run_repairs(Task& task);
  bool repair(Task& task, const PartitionKey& key);
  bool fill_first_hole(Task& task, RaftGroup::State& asked, const ReplicaId& member);
  void resume_after_repair(RaftGroup::State& g);
  void learn_what_was_hidden(RaftGroup::State& g);
  Result<Chain> serve_entries(Task& task, Slice body);

  // driver_campaign.cc
  enum class Campaign : uint8_t { kFirst, kTimedOut };
  void campaign_in_turn(RaftGroup::State& g, Campaign kind);
  void begin_campaign(RaftGroup::State& g, Campaign kind);
  bool needs_turn(const RaftGroup::State& g) const;
  void forget_ended_campaigns();
  void run_turns(Task& task);

  // driver_time.cc
  void run_ticker(Task& task);
  void tell_contacts(RaftGroup::State& g, Instant now);
  void look_for_leader(RaftGroup::State& g, Instant now);
  void run_heartbeats(Task& task);
  void send_heartbeats();
  void send_heartbeat_body(uint8_t type, const PeerShard& to, std::string_view body);
  void learn_shape(BrokerId node, NodeShape shape);
  PeerShard place_of(const PartitionKey& key, BrokerId node) const;
  void heartbeat(const PeerIdentity& from, const Slice& body);
  void heartbeat_answered(const PeerShard& place, const ReplicaId& by,
                          const HeartbeatAnswer& answer);
  bool is_replaced(const ReplicaId& replica) const;

  Runtime& runtime;
  Store& store;
  PeerChannel& peers;
  ReplicaId self;
  DriverOptions options;
  RaftDriver* owner = nullptr;

  std::map<PartitionKey, std::unique_ptr<RaftGroup>> groups;
  uint64_t next_incarnation = 1;
  std::deque<PendingDurable> pending;
  bool settling = false;  ///< durable() is at it.
  std::map<std::pair<BrokerId, SenderKind>, NodeSender> senders;
  std::map<std::pair<ReplicaId, PartitionKey>, CommitNotice> notices;  ///< Held back for a moment.
  WaitQueue notices_wake;
  std::set<std::pair<Instant, PartitionKey>> deadlines;
  WaitQueue deadline_moved;
  std::vector<std::pair<PartitionKey, Instant>> campaigns;  ///< Under way, and since when.
  std::map<PartitionKey, Campaign> turn_of;                 ///< The groups that wait to campaign,
  std::deque<PartitionKey> turn_order;                      ///< and their order.
  bool turns_running = false;
  std::map<BrokerId, NodeShape> shapes;  ///< Last reported by each node.
  std::map<PeerShard, HeartbeatSender> heartbeat_to;
  std::map<PeerShard, HeartbeatReceiver> heartbeat_from;
  std::map<PeerShard, std::string> answers_due;  ///< Sent with the next heartbeat.
  std::map<ReplicaId, Instant> heard;
  /// The disks that each node last reported.
  std::map<BrokerId, std::vector<DiskId>> disks;
  struct Answered {
    Instant sent;        ///< When the heartbeat was sent that was answered last.
    ReplicaId by;        ///< A node's new disk does not speak for its old one.
    bool whole = false;  ///< The peer had our list of led groups as of that heartbeat.
  };
  /// The newest heartbeat response from `replica`'s disk that did not refuse the group; null if
  /// none.
  const Answered* answer_of(const PartitionKey& group, const ReplicaId& replica) const;
  std::map<PeerShard, Answered> answered;
  WaitQueue answers_came;
  std::map<PeerShard, std::set<PartitionKey>> refused;
  std::map<PeerShard, uint64_t> incarnations;
  /// Groups whose leadership or members changed since the last heartbeat.
  std::set<PartitionKey> relist;
  /// The led groups changed: send a heartbeat early.
  bool heartbeat_due = false;
  WaitQueue heartbeat_wake;
  /// Groups whose logs may have lost their ends, as far as is known.
  std::set<PartitionKey> doubtful;
  WaitQueue doubts_wake;
  /// Whether a node's present run answers a Poll, or only a TailQuery; absent while unknown.
  std::map<BrokerId, bool> answers_polls;
  std::set<PartitionKey> holed;  ///< Groups whose logs have holes, as far as is known.
  WaitQueue repair_wake;
  uint64_t repaired = 0;  ///< See RaftDriver::repaired().
  bool stopping = false;
  Scope scope;
};

}  // namespace taffrail
