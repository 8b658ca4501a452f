// The insides of partition.h, shared by its sources: partition.cc (life and views), append.cc
// (producing), transactions.cc (what producers write together), read.cc (consuming), apply.cc (what
// follows from committed entries), log_start.cc and compaction.cc (what leaves the log), expiry.cc
// (idle producers).
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "partition/first_batches.h"
#include "partition/partition.h"
#include "partition/retention.h"
#include "record/records.h"

namespace taffrail {

class CompactedWriter;
class CompactionLook;

/// Fibers waiting for a number to be reached, the lowest first.
class IndexGate {
 public:
  /// True when `reached` has come to `index`; false if the gate was failed meanwhile. Errors:
  /// kTimedOut, kCancelled.
  Result<bool> wait(Task& task, LogIndex index, Instant deadline);
  void raise(LogIndex reached);
  /// Lowers the gate after a truncation.
  void lower(LogIndex reached) { reached_ = std::min(reached_, reached); }
  LogIndex reached() const { return reached_; }
  /// Every present waiter gets false.
  void fail_all();

 private:
  struct Waiter {
    WaitQueue queue;
    bool done = false;
    bool failed = false;
  };
  LogIndex reached_;
  std::multimap<LogIndex, Waiter*> waiters_;
};

/// The limit on a batch's decompressed size, unless max.message.bytes is larger. Guards against
/// compression bombs.
inline constexpr size_t kUnpackedMax = 32u << 20;

/// Codec limits that yield to other fibers periodically.
CodecLimits while_others_run(Task& task, size_t max_bytes);

/// The payload of a kCommand entry in a partition's log.
struct PartitionCommand {
  enum class Kind : uint8_t { kSetLogStart = 1, kExpireProducers = 2, kForget = 3 };
  Kind kind = Kind::kSetLogStart;
  /// kForget: tombstones and markers below `start` may go.
  Offset start;    ///< kSetLogStart: the first offset that stays,
  LogIndex first;  ///< and the entry that holds it.
  /// kExpireProducers: id and newest batch.
  std::vector<std::pair<ProducerId, EntryId>> producers;

  Slice encode() const;
  static Result<PartitionCommand> decode(ByteView bytes);
};

/// The source of a batch.
enum class Writer : uint8_t {
  kClient,         ///< One whose request names no transaction,
  kTransactional,  ///< or one that does.
  kBroker,         ///< This broker. Its transactional batches have no sequence.
};

struct Partition::State final : GroupEvents {
  State(Partition& o, Runtime& r, RaftDriver& d, Log& l, PartitionKey k, std::string name,
        TopicConfig c, PartitionOptions opt)
      : owner(o),
        runtime(r),
        driver(d),
        log(l),
        key(k),
        topic_name(std::move(name)),
        config(c),
        options(opt) {}

  // GroupEvents.
  void on_commit(LogIndex index, Offset next_offset) override;
  void on_durable(LogIndex index) override;
  void on_role(Role role, Term term, BrokerId leader) override;
  void on_truncate(LogIndex from) override;
  void on_appended(LogIndex last) override;
  void on_progress() override;
  Result<> on_snapshot(Task& task, EntryId last, const Configuration& members,
                       Slice state) override;
  Result<std::pair<EntryId, Slice>> make_snapshot(Task& task) override;
  Result<> on_compacted_snapshot(Task& task, EntryId last, const Configuration& members,
                                 Slice state, CompactedCopy records) override;
  void on_compaction_wanted(LogIndex through) override;

  // append.cc
  /// With a task it may wait: others have their turn while records are unpacked.
  Faulty<Appended> append(Slice batch, Acks acks, bool allow_zstd, Writer writer,
                          Task* task = nullptr);
  /// Appends the batch, or queues it behind batches being decompressed. A queued batch's result
  /// goes to `pending`, which is created if null.
  std::optional<Faulty<Appended>> append_in_turn(Slice batch, Acks acks, bool allow_zstd,
                                                 Writer writer,
                                                 std::shared_ptr<PendingAppend>& pending);
  /// Gives a batch its place at the end of the log, and starts its replication. Its checksum has to
  /// be right. Errors: kNotLeader.
  Result<EntryId> put(const Slice& batch);
  bool has_to_unpack(ByteView batch) const;
  void run_unpacker(Task& task);
  std::optional<Fault> refuse_all();
  std::optional<Faulty<Appended>> settle(const BatchView& batch, Acks acks);
  std::optional<Fault> refuse_first(const BatchView& batch);
  /// Whether a queue of `queued` bytes takes `size` more. A large batch needs only half the space.
  bool has_space(ByteCount queued, ByteCount size) const;
  size_t unpacked_max() const {
    return std::max(static_cast<size_t>(config.max_message_bytes), kUnpackedMax);
  }
  template <typename Find>
  Result<std::optional<TimestampedOffset>> look_into(Task& task, const BatchView& batch,
                                                     Find find) const;
  /// What a search by time found in one batch.
  struct TimedBatch {
    Offset next;  ///< Where the search goes on.
    TimedOffset record;
  };
  /// Runs `find` on the first batch of [`from`, `end`) whose maximum timestamp is at least `least`;
  /// nothing if there is none.
  template <typename Find>
  Faulty<std::optional<TimedBatch>> look_by_time(Task& task, int64_t least, Offset from, Offset end,
                                                 Find find) const;
  std::optional<Fault> wait(Task& task, const Appended& appended, Acks acks, Instant deadline);
  bool is_still_ours(const Appended& appended) const;
  Fault not_leader() const;
  size_t copies_needed() const;
  size_t copies_of(LogIndex index) const;
  void hand_over(std::string_view why);

  // transactions.cc
  std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> begin_append(
      Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction);
  void join(const TransactionRef& transaction, std::function<void(std::optional<Fault>)> then);
  void mark(const TransactionMark& mark, std::function<void(Marked)> done);
  bool takes_part(ProducerId producer, ProducerEpoch epoch) const;
  std::optional<Fault> refuse_transactional(const BatchView& batch) const;
  bool has_to_join(const BatchView& batch) const;
  struct Joining;
  struct JoiningItem;
  /// Appends or answers `item`, or queues it for its producer's coordinator.
  void go_on(JoiningItem item);
  void wait_for_coordinator(JoiningItem item);
  void on_joined(ProducerId producer, uint64_t question, const Joined& answer);
  std::optional<Fault> fault_of(const Joining& asked, const Joined& answer) const;
  /// An existing log entry that shows the order was carried out.
  std::optional<EntryId> find_marker(const TransactionMark& order) const;
  /// Ends whatever waits for coordinators or for markers: this leadership is over.
  void drop_transactions(const Fault& fault);
  void tell_marked();
  Offset last_stable(Offset high_watermark) const;

  // log_start.cc
  /// What is deleted, by a command that is committed, is hidden from readers, though it may take
  /// the log a while.
  Offset reading_starts() const;
  Result<> move_start(Task& task);
  Faulty<Offset> delete_records(Task& task, Offset before, Instant deadline);
  /// Leader: proposes another start if records are too old or too many, and sets when to look next.
  void look_at_retention(Task& task);
  /// Nothing if the leadership has ended, or the config deletes nothing.
  std::optional<RetentionLook> look_along(Task& task, WallTime time);
  void look_at_retention_soon();
  void configure_log();
  void note_growth(ByteCount bytes);
  int64_t own_entry_time_ms() override;
  void stand_by_for_time();
  void read_arrivals(Task& task);
  ByteCount committed_record_bytes() const;

  // compaction.cc
  bool needs_compactor() const;
  void wake_compactor();
  void run_compactor(Task& task);
  LogIndex last_compactable() const;
  Offset first_undecided() const;
  CompactionLook look_for_dirty(WallTime time) const;
  /// Whether the topic limits how long a replaced record stays on the disk.
  bool erases() const { return config.compacted && config.max_compaction_lag_ms < INT64_MAX; }
  bool is_erasure_late(WallTime time) const;
  void erase_dropped();
  Duration compaction_interval() const;
  bool is_compaction_due(WallTime time) const;
  Result<WallTime> clear_compaction(Task& task);
  Result<> look_at_compaction(Task& task);
  bool is_awaited_by_members(LogIndex through);
  Result<> compact_through(Task& task, LogIndex through, WallTime cleared);
  Result<> run_pass(Task& task, LogIndex through, WallTime cleared, CompactedWriter& writer);
  Result<> save_table_through(Task& task, LogIndex last);
  Result<> replay_compacted(Task& task);
  void drop_aborted_ranges(Offset clean_point);
  /// The log holds aborted records that the table does not know of.
  bool lacks_aborted_ranges() const;
  Result<> restore_aborted_ranges(Task& task);

  // apply.cc
  void run_applier(Task& task);
  Result<> apply_through(Task& task, LogIndex end);
  /// `beyond_table`: the producers do not reach this entry yet.
  void apply_command(const Entry& entry, bool beyond_table);
  void run_opener(Task& task, Term term);
  void run_housekeeping(Task& task);
  Result<> propose(const PartitionCommand& command);
  Result<> load_snapshot(ByteView bytes);
  Result<> load_note(Task& task);
  /// `begins` is the offset at which the log of a replica that installs the snapshot starts. It has
  /// no other use.
  Slice encode_snapshot(Offset begins) const;
  bool wants_snapshot() const;
  Result<> save_table(Task& task);

  // expiry.cc
  void note_applied_time();
  bool is_idle_by_date(const ProducerState& producer, WallTime time) const;
  void propose_expiry(Task& task);

  // in_sync.cc
  void begin_in_sync();
  LogIndex needed_in_sync() const;
  bool has_too_few_in_sync() const;
  std::vector<BrokerId> compute_in_sync() const;
  std::vector<BrokerId> in_sync_among(std::span<const RaftGroup::MemberView> members) const;

  // partition.cc
  Result<> load_table(Task& task, const Configuration& bootstrap);
  Result<> fetch_table(Task& task, const Configuration& bootstrap);
  void run_standby(Task& task, const Configuration& bootstrap);
  void skip_known_entries();
  void begin_applying();
  void leadership_changed();
  void wake_watches();
  /// Wakes either the high watermark's watches or the last stable offset's.
  void wake_watches(bool committed_only);

  Partition& owner;
  Runtime& runtime;
  RaftDriver& driver;
  Log& log;
  PartitionKey key;
  std::string topic_name;
  TopicConfig config;
  PartitionOptions options;
  RaftGroup* group = nullptr;
  StateMachine* machine = nullptr;

  ProducerTable producers;
  /// The snapshot is damaged, and no other replica has given its own yet. Until then this replica
  /// votes and takes entries, but applies nothing and does not lead.
  bool table_missing = false;
  FirstBatches first_batches;  ///< Leader, this term.
  EntryId applied;             ///< Entries up to here were looked at.
  Offset applied_offset;       ///< Offset behind them; at most, until one is looked at.
  /// The last entry that the producer table covers; ahead of `applied` after a snapshot.
  EntryId table_reaches;
  LogIndex replays_to;           ///< How far segments reached at the start.
  uint64_t entries_unsaved = 0;  ///< Applied since the table was last saved.
  ByteCount bytes_unsaved = 0;
  bool snapshot_damaged = false;                  ///< The table has to be saved again.
  std::optional<PartitionCommand> pending_start;  ///< Committed; the housekeeper carries it out.
  std::optional<Instant> start_retry;             ///< When to retry saving the log start.
  std::optional<PartitionCommand> asked_start;    ///< The newest one applied, carried out or not.
  /// Leader: when retention is looked at next, besides each housekeeping; and when it last was.
  Instant retention_at = Instant::never();
  Instant retention_looked;
  ByteCount space_bytes = UINT64_MAX;  ///< Bytes that may arrive before retention by size is due.
  std::pair<Term, Offset> start_proposed;  ///< Retention's last proposal.
  std::optional<Arrivals> arrivals;        ///< Leader, this term: once they were needed.
  bool untimed_came = false;               ///< Since they were last noted.
  WaitQueue start_wake;
  WaitQueue start_moved;
  WaitQueue apply_wake;
  WaitQueue applied_moved;

  struct Compaction {
    Offset forget_below;  ///< By the newest kForget that was applied.
    Offset aborted_from;  ///< The table has dropped the aborted ranges that end below it.
    /// Those were read from this log again. No snapshot says so: a transaction may begin below this
    /// replica's clean point, where another one still has its records.
    bool aborted_restored = false;
    std::optional<LogIndex> planned;        ///< The next look compacts up to here.
    std::optional<LogIndex> wanted;         ///< Another replica waits for a file that reaches here.
    std::map<ReplicaId, LogIndex> matches;  ///< Leader: how far members were at the last look.
    bool running = false;
    WaitQueue wake;
  } compaction;

  Term serving;  ///< The term that this replica leads with its tail replayed; 0: none.
  Role role = Role::kFollower;
  Term term;
  BrokerId leader = kNoBroker;
  /// Leader, this term: how each voter keeps up.
  struct Pace {
    std::optional<Instant> caught_up = {};  ///< When it last held what was committed.
    std::optional<Instant> broke = {};      ///< When its link last broke.
    LogIndex goal = {};                     ///< What it lacked at `goal_set`; 0: nothing.
    Instant goal_set = {};
  };
  std::map<ReplicaId, Pace> paces;
  Instant elected_at;
  LogIndex inherited;  ///< The end of the log at the election.
  std::vector<BrokerId> in_sync;
  void scrub_some(Task& task);
  void scrub_snapshot(Task& task);
  LogIndex scrub_at;
  Instant scrub_round_ends;
  Instant scrub_due = Instant::never();  ///< never(): not begun.
  /// The term in which that was tried, since the disk filled or became slow.
  std::optional<Term> handed_over;

  struct Expiry {
    Instant began;  ///< When this replica started.
    /// The table reached so far at that time; oldest first.
    std::vector<std::pair<LogIndex, Instant>> applied_at;
    LogIndex idle_through;  ///< Entries up to here were applied a whole expiration ago.
  } expiry;

  /// Batches to decompress and the batches queued behind them, in order.
  struct Waiting {
    Slice batch;
    Acks acks;
    bool allow_zstd;
    Writer writer;
    std::shared_ptr<PendingAppend> pending;
  };
  std::deque<Waiting> waiting;
  ByteCount waiting_bytes = 0;

  TransactionCoordinators* coordinators = nullptr;
  /// Work that waits, in order, while a producer's coordinator is asked to add this partition:
  /// batches and this broker's own join() calls.
  struct JoiningItem {
    TransactionRef transaction;
    Waiting batch;
    std::function<void(std::optional<Fault>)> then;  ///< Set for a join() call; otherwise null.
    ByteCount size_bytes() const { return batch.batch.size() + transaction.id.size(); }
  };
  struct Joining {
    std::deque<JoiningItem> items;  ///< The pending request is for the first item's transaction.
    uint64_t question = 0;
    bool overtaken = false;  ///< A marker of the producer was appended since.
  };
  std::map<ProducerId, Joining> joining;
  ByteCount joining_bytes = 0;
  uint64_t questions = 0;
  /// Expires with this object: coordinators may answer later.
  std::shared_ptr<char> alive = std::make_shared<char>();
  /// Leader, this term: the coordinator's permission for a producer, valid until its next marker.
  struct Permission {
    ProducerEpoch epoch;
    uint8_t version = 2;
    int64_t start = 0;
  };
  std::map<ProducerId, Permission> permitted;
  /// The last transaction of version 1 that was ended: its marker may be ordered again.
  struct Ended {
    ProducerEpoch epoch;
    int64_t start = 0;
    EntryId marker;
  };
  std::map<ProducerId, Ended> ended;
  /// Orders whose marker is being replicated.
  struct Marking {
    EntryId marker;
    std::function<void(Marked)> done;
  };
  std::map<ProducerId, Marking> marking;

  IndexGate committed;
  IndexGate durable;
  WaitQueue progress;  ///< A replica's durable position moved.
  std::vector<FetchWatch*> watches;

  /// Held by every call that waits on behalf of a request: the partition outlives its callers.
  struct Use {
    explicit Use(State& s) : state(s) { ++state.uses; }
    ~Use() {
      if (--state.uses == 0) state.unused.notify_all();
    }
    Use(const Use&) = delete;
    Use& operator=(const Use&) = delete;
    State& state;
  };
  size_t uses = 0;
  WaitQueue unused;
  bool stopping = false;
  Scope scope;
};

}  // namespace taffrail
