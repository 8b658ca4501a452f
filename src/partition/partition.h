// One replica of one partition: what its leader decides, what its log holds, and what clients may
// see.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "consensus/driver/driver.h"
#include "partition/cleanup/clearance.h"
#include "partition/producers/producers.h"
#include "partition/producers/transactions.h"
#include "partition/read_limit.h"
#include "partition/state_machine.h"
#include "partition/topic_config.h"
#include "record/validate.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/log/log.h"

namespace taffrail {

class HeavyWork;

/// Why a partition would not, in Kafka's own distinctions; the broker turns each into its error
/// code.
enum class PartitionFault : uint8_t {
  kNotLeader,             ///< 6: another replica leads, or nobody does yet.
  kFencedEpoch,           ///< 74: the client's leader epoch is over.
  kUnknownEpoch,          ///< 75: the client knows a newer leader epoch than this replica.
  kNotEnoughReplicas,     ///< 19: fewer in sync than min.insync.replicas; nothing was appended.
  kNotEnoughAfterAppend,  ///< 20: appended, but its copies fell short. May survive or not.
  kTimedOut,              ///< 7: appended; not acknowledged in time. May survive or not.
  kOutOfRange,            ///< 1: the offset is outside the log.
  kOffsetNotAvailable,    ///< 78: a new leader does not know its high watermark yet.
  kOutOfOrderSequence,    ///< 45.
  kInvalidProducerEpoch,  ///< 47.
  /// 53: a transactional batch without a coordinator, or whose request names no transaction.
  kNoTransactions,
  kNoTransaction,    ///< 48: its transaction is not open, or another one of its producer is.
  kUnknownProducer,  ///< 49: its transactional id belongs to another producer by now.
  kConcurrent,       ///< 51: the last transaction of its producer is still being ended.
  kBatch,            ///< The batch itself: see `batch`.
  kStorage,          ///< 56: the disk failed or what is stored is damaged here.
  kOverloaded,       ///< 19 too: too much is uncommitted; the producer retries.
  /// 19 too: its coordinator could not be asked about its transaction, or has to be asked again; or
  /// the schema registry could not be read.
  kUnverified,
  kDeleted,   ///< 3: the topic is being removed.
  kReadOnly,  ///< 44: the topic is sealed, or follows a mirror.
};

struct Fault {
  PartitionFault what;
  std::string message;   ///< For the client's error_message; names no path.
  BatchRefusal batch{};  ///< With kBatch.
};
template <class T>
using Faulty = std::expected<T, Fault>;

/// The partition's offsets, captured once per request so that the response is consistent.
struct ReadView {
  Offset log_start;
  Offset last_stable;  ///< Below it all transactions have ended, and it is known how.
  Offset high_watermark;
  Offset log_end;
  Term epoch;
  Offset held_from{INT64_MAX};  ///< With ReadLimit::kHeld, where the uncommitted records begin.
};

enum class Acks : int8_t { kAll = -1, kNone = 0, kLeader = 1 };

/// A batch that has its offset but not yet its acknowledgement.
struct Appended {
  EntryId entry;
  Offset base_offset;
  Offset log_start;
  int64_t append_time_ms = -1;  ///< With LogAppendTime; else -1.
  bool transactional = false;   ///< Then it is not acknowledged before it is committed.
  Term decided_in = {};         ///< The leader's term. A duplicate's entry may be older.
  bool cacheable = false;       ///< The topic had write.caching when the batch was accepted.
};

/// The future result of a queued append.
struct PendingAppend {
  std::string principal;
  Event done;
  std::optional<Faulty<Appended>> result;  ///< Once it is done.
};

/// Hears that a watched partition may have more data, or has lost its leadership.
class ChangeWatch {
 public:
  /// `committed_only`: only data below the last stable offset counts.
  explicit ChangeWatch(bool committed_only) : committed_only_(committed_only) {}
  virtual ~ChangeWatch() = default;
  bool committed_only() const { return committed_only_; }
  /// It must not wait, or call the partition.
  virtual void wake() = 0;

 private:
  bool committed_only_;
};

/// The watch of a long poll.
class FetchWatch final : public ChangeWatch {
 public:
  explicit FetchWatch(bool committed_only = false) : ChangeWatch(committed_only) {}
  /// Errors: kTimedOut, kCancelled. Returns at once if something happened since the last wait.
  Result<> wait(Task& task, Instant deadline);
  void wake() override {
    woken_ = true;
    queue_.notify_all();
  }

 private:
  bool woken_ = false;
  WaitQueue queue_;
};

class Mirroring;
class Queues;
class ScanBudget;
class SchemaIdCache;
class Tiering;

struct PartitionOptions {
  Duration replica_lag_max = 30_s;          ///< replica.lag.time.max.ms.
  ByteCount uncommitted_max = 32_MiB;       ///< Past it appends are refused (kOverloaded).
  Duration producer_expiration = 86'400_s;  ///< producer.id.expiration.ms.
  Duration housekeeping_interval = 30_s;    ///< How often the leader looks at retention.
  Duration scrub_round = 604'800_s;         ///< The period of a full scrub.
  Duration lock_drain_max = 300_s;          ///< share.drain_ms (partition/lock_drain.h).
  /// The table of producers is saved after this many entries, or bytes of them: a restart replays
  /// no more, however long the log is. A large table waits for as many bytes as it has itself.
  uint64_t snapshot_entries = 10'000;
  ByteCount snapshot_bytes = 64_MiB;
  /// The most that a pass of compaction takes for its keys: this shard's share of the budget.
  ByteCount compaction_bytes = 64_MiB;
  /// The memory for decompressing one batch: limits.decompressed_bytes.
  ByteCount decompressed_bytes = 128_MiB;
  /// The shard's, for unpacking records and for replaying what lies in segments: both take memory.
  /// Null: each partition for itself.
  HeavyWork* heavy = nullptr;
  Clearances* clearances = nullptr;     ///< The shard's; required.
  ScanBudget* scans = nullptr;          ///< Likewise.
  SchemaIdCache* schema_ids = nullptr;  ///< Likewise, if the config may ask for validation.
  bool check_compressed = true;         ///< Whether the records of compressed batches are checked.
};

class Partition {
 public:
  Partition(Runtime& runtime, RaftDriver& driver, Log& log, PartitionKey key,
            std::string topic_name, TopicConfig config, PartitionOptions options);
  ~Partition();
  Partition(const Partition&) = delete;
  Partition& operator=(const Partition&) = delete;

  /// Sets a state machine that also applies this partition's batches. Call before start(); it must
  /// outlive stop().
  void set_machine(StateMachine* machine);
  /// Sets the transaction coordinators. Without any, transactional batches are refused.
  void set_coordinators(TransactionCoordinators* coordinators);
  /// Replays what is committed and joins the group. Call once.
  Result<> start(Task& task, const Configuration& bootstrap);
  /// Blocks stop() while the result lives. For callers that read the log directly across waits.
  std::shared_ptr<void> hold();
  /// Answers every waiting request with kNotLeader or kDeleted and ends every fiber.
  void stop(Task& task);

  const PartitionKey& key() const;
  const std::string& topic_name() const;
  void set_config(const TopicConfig& config);
  const TopicConfig& config() const;
  /// The shard's, which outlive this partition.
  Clearances& clearances() const;
  /// A connection to or from that broker has ended.
  void on_link_broken(BrokerId node);

  bool is_leader() const;
  BrokerId leader() const;  ///< kNoBroker if unknown.
  Term epoch() const;
  std::vector<BrokerId> in_sync() const;  ///< The ISR; empty unless this replica leads.
  ReadView view(ReadLimit limit = ReadLimit::kCommitted) const;
  /// Compares a client's epoch (-1: not given) with ours, and asks for leadership.
  std::optional<Fault> check_leader(int32_t client_epoch) const;

  /// Checks one batch, gives it its offsets and starts its replication; does not wait. The batch's
  /// base offset and leader epoch are filled in place: nobody else may be reading `batch` yet.
  /// `allow_zstd`: the request's version is Produce 7 or later. A duplicate of one of the
  /// producer's last five batches is not appended: it gives the original's place, to be waited for
  /// like the original. A transactional batch is accepted only if this partition has joined its
  /// transaction: see join().
  Faulty<Appended> append(Slice batch, Acks acks, bool allow_zstd);
  /// append() for client batches. A batch that must be decompressed, or that has an unknown schema
  /// id, is appended asynchronously so that other work can run, and later batches queue behind it.
  /// `transaction` is the one the request names, if any; producer and epoch come from the batch.
  /// Its first batch here, and the producer's later ones, wait until the coordinator has committed
  /// that this partition participates. Background work is done in turns by `principal`.
  std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> begin_append(
      Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction = nullptr,
      std::string_view principal = {});
  /// See Wal::expect_no_successor().
  void expect_no_successor();
  /// Adds this partition to a transaction before the broker appends a batch of its own (a
  /// consumer's offsets). `then` is called once, at once if the partition itself refuses.
  /// Without a fault the batch may be appended; with one nothing may. Does not wait.
  void join(const TransactionRef& transaction, std::function<void(std::optional<Fault>)> then);
  /// Ends a transaction here, by its coordinator's order. Does not wait. `done` is called once the
  /// marker is committed and applied, or at once with why not; it neither waits nor appends. An
  /// order that comes again takes the place of the one before, whose `done` is not called any more.
  void mark(const TransactionMark& mark, std::function<void(Marked)> done);
  /// Waits until `appended` is acknowledged as `acks` has it: kLeader after this replica's own
  /// sync, kAll when it is committed and on max(majority, min.insync.replicas) disks. Re-checks the
  /// term after the wait: what another leader committed at the same offset is never acknowledged.
  /// May be called any time after the append. With write.caching, copies in memory count too.
  std::optional<Fault> wait_acknowledged(Task& task, const Appended& appended, Acks acks,
                                         Instant deadline);
  /// Whether this replica leads, and the other voters could elect a leader that lacks records which
  /// this one has acknowledged with acks=1 (I-D10).
  bool has_backlog() const;
  /// Waits until the batches that this leader has acknowledged from memory so far are committed
  /// and applied, so that view() includes them (I-D12). Returns at once without write.caching.
  /// Faults: kNotLeader; kOffsetNotAvailable at the deadline.
  std::optional<Fault> wait_for_cached(Task& task, Instant deadline);

  /// Whole batches from the one that holds `from`, below view.high_watermark (or last_stable), up
  /// to `max` bytes but at least one if `at_least_one`. Empty at the end. Batches that are better
  /// sent from their files go to `in_files` instead, if that is given.
  Faulty<std::vector<Slice>> read(Task& task, Offset from, const ReadView& view, ByteCount max,
                                  bool at_least_one, LocatedBatches* in_files = nullptr);
  /// Reads below the last stable offset. `aborted` gets the aborted transactions, by first offset.
  Faulty<std::vector<Slice>> read_committed(Task& task, Offset from, const ReadView& view,
                                            ByteCount max, bool at_least_one,
                                            std::vector<AbortedTransaction>& aborted,
                                            LocatedBatches* in_files = nullptr);
  /// Bytes readable from `from`, as far as is known without reading; for min_bytes.
  ByteCount readable_bytes(Offset from, ReadLimit limit = ReadLimit::kCommitted) const;
  void watch(FetchWatch& watch);
  void unwatch(FetchWatch& watch);
  /// Wakes `watch` at the next change only, unless it is destroyed before.
  void watch_once(std::weak_ptr<ChangeWatch> watch);

  /// The state of share groups in this partition (partition/queues/queues.h).
  Queues& queues() const;
  /// Its role, and the appends of a mirror (partition/mirror/mirroring.h).
  Mirroring& mirroring() const;
  /// Its objects in the bucket (partition/tier/tiering.h).
  Tiering& tiering() const;

  /// Moves the log's start to `before`, or to the high watermark if that is -1: an entry like
  /// retention's, committed and carried out here when this returns. Gives the start, which stays
  /// where it is if it lies behind `before` already. Faults: kOutOfRange past the high watermark;
  /// kTimedOut: it may still happen.
  Faulty<Offset> delete_records(Task& task, Offset before, Instant deadline);

  struct TimedOffset {
    Offset offset = kNoOffset;
    int64_t timestamp = -1;
    Term epoch;
  };
  /// First record at or after `timestamp` below the high watermark; offset -1 if there is none.
  Faulty<TimedOffset> find_by_time(Task& task, int64_t timestamp, std::string_view principal = {});
  Faulty<TimedOffset> find_max_timestamp(Task& task, std::string_view principal = {});
  /// The term at `offset` (for ListOffsets answers).
  Term epoch_at(Offset offset) const;
  struct EpochEnd {
    int32_t epoch = -1;
    Offset end = kNoOffset;
    bool awaits_repair = false;  ///< Lost entries precede `end`, so the epoch may end earlier.
  };
  /// OffsetForLeaderEpoch: the largest epoch not above `epoch`, and where it ends.
  EpochEnd epoch_end(int32_t epoch) const;

  struct ProducerView {
    ProducerId id;
    ProducerEpoch epoch;
    Sequence last_sequence;  ///< kNoSequence if its epoch has no batch yet.
    int64_t last_timestamp;
    Offset open;       ///< Where its open transaction begins; kNoOffset: none is open.
    Term coordinator;  ///< The term of the coordinator that ended its last one; 0: none has ended.
  };
  std::vector<ProducerView> producers() const;
  ByteCount size_bytes() const;  ///< Its batches. Log::payload_bytes() counts commands too.
  struct CompactionView {
    int64_t cleanable_bytes = -1;  ///< What a pass would take now; -1: the topic is not compacted.
    int64_t compacted_at_ms = -1;  ///< When the last pass ended; -1: there was none.
  };
  CompactionView compaction() const;
  /// False on a new leader until an entry of its own term is committed: until then the high
  /// watermark may lie below what the last leader showed to clients (KIP-207).
  bool high_watermark_is_current() const;
  /// False on a new leader until such an entry is applied: until then deleted records may be
  /// visible, and the last stable offset may lie below one already reported.
  bool log_start_is_current() const;

  /// RaftGroup::confirm_leads(), for what was read before the call.
  std::optional<Fault> confirm_leads(Task& task, Instant deadline);
  /// The same for a request that arrived at `asked`.
  std::optional<Fault> confirm_leads(Task& task, Instant asked, Instant deadline);

  /// For checkers and `cluster health`.
  RaftGroup* group() const;
  Log& log() const;
  const ProducerTable& producer_table() const;
  Slice encoded_state() const;  ///< For SavedState::decode().
  /// True while its snapshot is damaged and no other replica has sent one. The table is empty then.
  bool awaits_producer_table() const;
  EntryId applied() const;
  /// Entries applied to the producer table since it was loaded or last snapshotted.
  uint64_t entries_unsaved() const;
  /// Whether this replica leads and has applied all entries of earlier epochs, so that its state
  /// machine is complete.
  bool leads_with_all_applied() const;

  /// Called whenever leader, epoch or the in-sync set changed: the node tells the others.
  std::function<void(Partition&)> on_leadership;
  /// Called when Mirroring::ticket() or a stop may have changed within one leadership.
  std::function<void(Partition&)> on_mirror_change;
  /// For checkers, which keep what compaction removes: called with each entry that is applied.
  std::function<void(const Entry&)> on_apply;
  /// For checkers: called with each batch that this replica appends as the leader, and with each
  /// that it acknowledges.
  std::function<void(const Entry&)> on_append;
  std::function<void(const Appended&, Acks, bool from_memory)> on_acknowledge;
  /// For checkers: called when consumers may read more records before their commit.
  std::function<void()> on_deliver;
  /// For checkers: called whenever the leader has reviewed in_sync(), with a fresh computation.
  std::function<void(const std::vector<BrokerId>& fresh)> on_in_sync_review;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
