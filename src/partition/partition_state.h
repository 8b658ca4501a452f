// The insides of partition.h. PartitionState holds what the parts of a replica share: its log, Raft
// group, role and producer table. Each part that has a state of its own is a class in its own
// files.
#pragma once

#include <algorithm>
#include <map>

#include "partition/acknowledge.h"
#include "partition/append.h"
#include "partition/apply.h"
#include "partition/cleanup/compaction.h"
#include "partition/cleanup/log_start.h"
#include "partition/cleanup/retention.h"
#include "partition/cleanup/scrubber.h"
#include "partition/command.h"
#include "partition/heavy_work.h"
#include "partition/lock_drain.h"
#include "partition/mirror/mirroring.h"
#include "partition/partition.h"
#include "partition/producers/idle_producers.h"
#include "partition/producers/transaction_participant.h"
#include "partition/queues/queues.h"
#include "partition/snapshot.h"
#include "partition/tier/tiering.h"
#include "record/records.h"

namespace taffrail {

/// The limit on a batch's decompressed size, unless max.message.bytes is larger. It bounds the
/// work for a batch, and PartitionOptions::decompressed_bytes bounds the memory.
inline constexpr size_t kUnpackedMax = 32u << 20;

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
  void on_durable(LogIndex index) override { acknowledger.on_durable(index); }
  void on_role(Role role, Term term, BrokerId leader) override;
  void on_truncate(LogIndex from) override { acknowledger.on_truncate(from); }
  void on_appended(LogIndex) override {}
  void on_progress() override;
  Result<> on_snapshot(Task& task, EntryId last, const Configuration& members,
                       Slice state) override {
    return snapshots.install(task, last, members, std::move(state), {});
  }
  Result<std::pair<EntryId, Slice>> make_snapshot(Task& task) override {
    return snapshots.make_for_member(task);
  }
  Result<> on_compacted_snapshot(Task& task, EntryId last, const Configuration& members,
                                 Slice state, CompactedCopy records) override {
    return snapshots.install(task, last, members, std::move(state), std::move(records));
  }
  void on_compaction_wanted(LogIndex through) override { compaction.request(through); }
  int64_t own_entry_time_ms() override;
  bool lacks_state() const override { return snapshots.is_state_missing(); }
  Result<std::string> give_up(Task& task, Salvage& salvage) override;
  Result<> prepare_step_down(Urgency urgency) override { return lock_drain.prepare(urgency); }

  // read.cc
  Offset last_stable(Offset high_watermark) const;

  // apply.cc
  void run_opener(Task& task, Term term);

  // housekeeping.cc
  void run_housekeeping(Task& task);
  void run_housekeeping_round(Task& task);

  // in_sync.cc
  void begin_in_sync();
  LogIndex needed_in_sync() const;
  size_t copies_needed() const;
  bool has_too_few_in_sync() const;
  std::vector<BrokerId> compute_in_sync() const;

  // partition.cc
  /// "orders-3", for log lines.
  std::string name() const;
  Fault not_leader() const;
  size_t unpacked_max() const {
    return std::max(static_cast<size_t>(config.max_message_bytes), kUnpackedMax);
  }
  /// The limits for decompressing a batch of this partition, without pauses.
  CodecLimits codec_limits() const;
  /// Returns the result of `job(limits)`, which may be called twice: see HeavyWork::run().
  template <class Job>
  auto unpack(Task& task, std::string_view user, const BatchView& batch, Job job) const {
    if (options.heavy == nullptr || batch.codec() == Codec::kNone)
      return job(while_others_run(task, codec_limits()));
    decltype(job(CodecLimits())) result = fail(Errc::kCancelled);
    (void)options.heavy->run(task, user, codec_limits(),
                             [&](const CodecLimits& limits) { result = job(limits); });
    return result;
  }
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

  ProducerTable producers;
  WaitQueue housekeeping_wake;
  bool is_resting = false;  ///< Housekeeping has rare rounds, until an entry wakes it.

  Applier applier{*this};
  Snapshots snapshots{*this};
  LogStart log_start{*this};
  Retention retention{*this};
  Compaction compaction{*this};
  IdleProducers idle_producers{*this};
  Scrubber scrubber{*this};
  TransactionParticipant transactions{*this};
  Queues queues{*this};
  LockDrain lock_drain{*this};
  Mirroring mirroring{*this};
  Tiering tiering{*this};
  Appender appender{*this};
  Acknowledger acknowledger{*this};

  Term serving;  ///< The term that this replica leads with its tail replayed; 0: none.
  Role role = Role::kFollower;
  Term term;
  BrokerId leader = kNoBroker;
  /// Leader, this term: how each other voter keeps up.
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

  Offset committed_offset;  ///< The high watermark at the last on_commit().
  std::vector<FetchWatch*> watches;
  std::vector<std::weak_ptr<ChangeWatch>> change_watches;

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
