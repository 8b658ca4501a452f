// The insides of partition.h. PartitionState holds what the parts of a replica share: its log, Raft
// group, role and producer table. Each part that has a state of its own is a class in its own
// files.
#pragma once

#include <algorithm>
#include <deque>
#include <map>

#include "partition/cleanup/compaction.h"
#include "partition/cleanup/log_start.h"
#include "partition/cleanup/retention.h"
#include "partition/cleanup/scrubber.h"
#include "partition/command.h"
#include "partition/incoming_batch.h"
#include "partition/partition.h"
#include "partition/producers/first_batches.h"
#include "partition/producers/idle_producers.h"
#include "partition/producers/transaction_participant.h"
#include "partition/queues/queues.h"
#include "record/records.h"

namespace taffrail {

struct SavedState;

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

struct PartitionState : GroupEvents {
  PartitionState(Partition& o, Runtime& r, RaftDriver& d, Log& l, PartitionKey k, std::string name,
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
  void on_compaction_wanted(LogIndex through) override { compaction.request(through); }
  int64_t own_entry_time_ms() override;
  bool lacks_state() const override { return table_missing; }
  Result<std::string> give_up(Task& task, Salvage& salvage) override;

  // append.cc
  /// Appends the batch, or queues it after the batches that are being decompressed and returns
  /// nothing. The result of a queued batch goes to `batch.pending`, which is created if null.
  std::optional<Faulty<Appended>> append_in_turn(IncomingBatch& batch);
  Faulty<Appended> append(const IncomingBatch& batch);
  /// Like append(), but other fibers run while the records are decompressed.
  Faulty<Appended> append_while_others_run(Task& task, const IncomingBatch& batch);
  bool has_to_unpack(ByteView batch) const;
  void run_unpacker(Task& task);
  /// Appends the first batch of the queue. If it has an unknown schema id, this waits for one
  /// catch-up with the registry, and then validates it again.
  Faulty<Appended> append_queued(Task& task, const IncomingBatch& batch);
  /// The reason why this replica appends nothing now, if there is one.
  std::optional<Fault> refuse_all();
  ValidateOptions validation_of(const IncomingBatch& batch) const;
  /// Returns the result of a refused or duplicate batch. Otherwise corrects the header's timestamp.
  std::optional<Faulty<Appended>> admit(const IncomingBatch& batch,
                                        const std::expected<ProducedBatch, BatchRefusal>& valid);
  std::optional<Faulty<Appended>> settle(const BatchView& batch, Acks acks);
  std::optional<Fault> refuse_first(const BatchView& batch);
  /// The check of taffrail.check.offsets.
  std::optional<Fault> refuse_misplaced(const BatchView& batch) const;
  /// The topic's compression.type, if the batch has another codec.
  std::optional<Codec> forced_codec(const BatchView& sent) const;
  /// Appends an admitted batch, with `now_ms` as its timestamp under LogAppendTime.
  Faulty<Appended> store(const Slice& batch, int64_t now_ms);
  /// Gives a batch its place at the end of the log, and starts its replication. Its checksum has to
  /// be right. Errors: kNotLeader.
  Result<EntryId> put(const Slice& batch);
  /// Whether a queue of `queued` bytes takes `size` more. A large batch needs only half the space.
  bool has_space(ByteCount queued, ByteCount size) const;
  size_t unpacked_max() const {
    return std::max(static_cast<size_t>(config.max_message_bytes), kUnpackedMax);
  }
  std::optional<Fault> wait_for_copies(Task& task, const Appended& appended, Acks acks,
                                       Instant deadline);
  bool is_still_ours(const Appended& appended) const;
  Fault not_leader() const;
  size_t copies_needed() const;
  size_t copies_of(LogIndex index) const;
  void hand_over(std::string_view why);

  // caching.cc
  /// True if the batch may be acknowledged because enough replicas hold it, at least in memory.
  /// After false, wait_for_copies() decides.
  bool wait_until_held(Task& task, const Appended& appended, Acks acks, Instant deadline);
  bool is_held(const Appended& appended, Acks acks) const;
  /// Wakes the fibers in wait_until_held() for which the outcome is known.
  void wake_held();

  // read.cc
  Offset last_stable(Offset high_watermark) const;
  template <typename Find>
  Result<std::optional<TimestampedOffset>> search_batch(Task& task, const BatchView& batch,
                                                        Find find) const;
  /// What a search by time found in one batch.
  struct TimedBatch {
    Offset next;  ///< Where the search goes on.
    Partition::TimedOffset record;
  };
  /// Runs `find` on the first batch of [`from`, `end`) whose maximum timestamp is at least `least`;
  /// nothing if there is none.
  template <typename Find>
  Faulty<std::optional<TimedBatch>> search_by_time(Task& task, int64_t least, Offset from,
                                                   Offset end, Find find) const;

  // apply.cc
  void run_applier(Task& task);
  Result<> apply_through(Task& task, LogIndex end);
  /// Returns whether the command concerns only a queue.
  bool apply_command(const Entry& entry);
  void run_opener(Task& task, Term term);

  // housekeeping.cc
  void run_housekeeping(Task& task);
  void run_housekeeping_round(Task& task);

  // snapshot.cc
  Result<> load_table(Task& task, const Configuration& bootstrap);
  Result<> fetch_table(Task& task, const Configuration& bootstrap);
  void run_standby(Task& task, const Configuration& bootstrap);
  /// Cuts `state` to the log's prefix, and takes it in place of the missing one.
  Result<> restart_from(Task& task, SavedState state);
  /// The state for a chunk's note; empty if it exceeds `max` bytes.
  Slice make_note(size_t max) const;
  /// A lower bound of a snapshot's size, but for the state machine.
  ByteCount snapshot_bytes_min() const;
  bool wants_snapshot() const;
  Result<> save_table(Task& task);
  Result<> save_table_through(Task& task, LogIndex last);

  // in_sync.cc
  void begin_in_sync();
  LogIndex needed_in_sync() const;
  bool has_too_few_in_sync() const;
  std::vector<BrokerId> compute_in_sync() const;
  std::vector<BrokerId> in_sync_among(std::span<const RaftGroup::MemberView> members) const;

  // partition.cc
  /// "orders-3", for log lines.
  std::string name() const;
  void configure_log();
  void prefetch_schema_ids() const;
  Result<> propose(const PartitionCommand& command);
  /// RaftGroup::confirm_leads(), which also ends when the replica stops.
  std::optional<Fault> confirm_leads(Task& task, Instant asked, Instant deadline);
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
  Slice empty_machine;  ///< Its snapshot before any record.

  ProducerTable producers;
  /// The snapshot is damaged, and no other replica has given its own yet. Until then this replica
  /// votes and takes entries, but applies nothing and does not lead.
  bool table_missing = false;
  FirstBatches first_batches;    ///< Leader, this term.
  EntryId applied;               ///< The entry at which the state ends (I-S20).
  Offset applied_offset;         ///< The offset after it; a lower bound after a start.
  bool installing = false;       ///< The log is taking another replica's snapshot.
  uint64_t installs = 0;         ///< How often that has begun.
  LogIndex replays_to;           ///< How far segments reached at the start.
  uint64_t entries_unsaved = 0;  ///< Applied since the table was last saved.
  ByteCount bytes_unsaved = 0;
  bool snapshot_damaged = false;  ///< The table has to be saved again.
  WaitQueue housekeeping_wake;
  WaitQueue apply_wake;
  WaitQueue applied_moved;

  LogStart log_start{*this};
  Retention retention{*this};
  Compaction compaction{*this};
  IdleProducers idle_producers{*this};
  Scrubber scrubber{*this};
  TransactionParticipant transactions{*this};
  Queues queues{*this};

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
  /// The term in which a leadership transfer was tried, since the disk filled or became slow.
  std::optional<Term> handed_over;

  /// Batches to decompress or with unknown schema ids, and the batches after them, in order.
  std::deque<IncomingBatch> waiting;
  ByteCount waiting_bytes = 0;

  Offset committed_offset;  ///< The high watermark at the last on_commit().
  IndexGate committed;
  IndexGate durable;
  IndexGate held;  ///< Leader, this term: Raft::held() for min.insync.replicas.
  /// Leader, this term: the last entry that was acknowledged from memory.
  LogIndex last_cached;
  WaitQueue progress;  ///< A replica's durable position moved.
  std::vector<FetchWatch*> watches;

  /// Held by every call that waits on behalf of a request: the partition outlives its callers.
  struct Use {
    explicit Use(PartitionState& s) : state(s) { ++state.uses; }
    ~Use() {
      if (--state.uses == 0) state.unused.notify_all();
    }
    Use(const Use&) = delete;
    Use& operator=(const Use&) = delete;
    PartitionState& state;
  };
  size_t uses = 0;
  WaitQueue unused;
  bool stopping = false;
  Scope scope;
};

struct Partition::State final : PartitionState {
  using PartitionState::PartitionState;
};

}  // namespace taffrail
