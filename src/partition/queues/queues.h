// The queues of one replica: the state of share groups, kept in the partition's own log.
// Partition::queues() gives this object.
//
// Every replica applies the table. The leader decides on a copy, and no decision may leave the
// broker before its entry is committed. So a request has two steps. The first decides, and returns
// a ticket. The second is wait(). A caller takes all first steps, of all its partitions, before it
// waits for any ticket. The decisions of one turn of the loop share an entry for each queue, any
// number of entries may be on their way, and the entries of a shard share their syncs:
//
//     acknowledge()... --> acquire()... --> wait()... --> respond
//                            ^      | nothing
//                            +-- watch(), FetchWatch::wait()
//
// The entries count as committed once a majority has synced them, whatever write.caching and
// min.insync.replicas say, and a queue sees only committed records.
//
// All calls are made on the partition's shard. Those with a Task hold the partition themselves.
// Between two calls with a wait in between, look the partition up again, or Partition::hold() it.
// Nothing here checks the cluster's format level: the first order must wait for that.
#pragma once

#include <array>
#include <expected>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "partition/partition.h"
#include "partition/queues/queue_host.h"
#include "queue/batches.h"
#include "queue/requests.h"
#include "queue/table.h"

namespace taffrail {

class QueueIndex;
class QueueLeader;
struct PartitionState;

/// The entry that opened a queue, and the offset at which it did.
struct QueueOpening {
  LogIndex entry;
  Offset start;
};
/// By group id. Snapshots below format level 5 do not store them.
using QueueOpenings = std::map<std::string, QueueOpening>;

/// With Kafka's codes for a fetch, and for acknowledgements if theirs is another.
enum class QueueFault : uint8_t {
  kNotLeader,  ///< 6. From wait(), the decision may have been committed or not.
  kDeleted,    ///< 3: the replica is closing.
  kStorage,    ///< 56: the disk is full, or the records cannot be read.
  kNotReady,   ///< 78, 121: a new leader has yet to commit its first entry.
  /// 78, 121: the group has no queue here, a lost one, or one with Stall::kConfigs. A queue that is
  /// missing after its opening was confirmed is lost too, with a damaged snapshot or in an unclean
  /// election.
  kNotOpen,
  kNotHeld,   ///< 121: the member does not hold a lock that it names, or may not renew it.
  kInvalid,   ///< 42: bad ranges or types, or an order's offset is out of range.
  kTimedOut,  ///< The deadline has passed, or the task was cancelled. The commit may follow.
  kStale,     ///< An order from a newer state of that coordinator was carried out. Make it again.
  kTooMany,   ///< The partition has QueueBudget::partition_queues_max queues.
};

struct QueueError {
  QueueFault what;
  std::string message;  ///< For the client's error_message; names no path.
};
template <class T = void>
using Queued = std::expected<T, QueueError>;

/// A decision that may not be committed yet. It is a plain value, and may cross shards. One that is
/// never waited for is committed all the same.
struct QueueTicket {
  Term term;           ///< 0: there is nothing to wait for.
  uint64_t round = 0;  ///< Rises within a term.
  std::optional<Instant> renewed_at = {};
};

/// A coordinator's order. queue/orders.h has the rules that make it safe to repeat.
struct QueueOrder {
  enum class Kind : uint8_t {
    /// Opens the group's queue, or resets it if it has another serial. A reset forgets all locks
    /// and counts, and repairs a lost queue. The caller obtains a clearance first, because the
    /// queue's later leaders trust the configs that it is opened with.
    kOpen,
    kDrop,
  };
  enum class Start : uint8_t {
    kLatest,    ///< The high watermark.
    kEarliest,  ///< The log's start.
    kTime,      ///< The first record with the timestamp `at` or later, or else the high watermark.
    /// The offset `at`. A lower one than the log's start means that start. As in Kafka, it may lie
    /// beyond the log's end, and the records up to it are then skipped.
    kOffset,
    /// The offset `at`, but at most the log's end. A queue that is open and not lost only discards
    /// the records below it.
    kPurge,
  };
  Kind kind = Kind::kOpen;
  std::string group = {};
  /// Its applied entry must be read at the same moment as the state that calls for the order.
  queue::Coordinator coordinator = {};
  int64_t serial = 0;  ///< Not 0, and never used before for this group and partition.
  Start start = Start::kLatest;
  int64_t at = 0;
  /// With kOpen: a queue that the group has here stays as it is, even a lost one.
  bool adopts = false;
};

struct QueueOrdered {
  QueueTicket ticket;
  Offset start = kNoOffset;  ///< After kOpen, the queue's start offset, which may have moved on.
};

struct QueueDelivery {
  QueueTicket ticket;
  /// Ascending. They hold a record for every acquired offset, and may hold others.
  std::vector<Slice> batches;
  std::vector<queue::Acquired> acquired;  ///< Ascending; empty if there was nothing to acquire.
  int64_t records = 0;
  ByteCount size_bytes = 0;
  /// This is a record's last attempt. The response must get no record of another partition, which
  /// would fail with it.
  bool is_last_attempt = false;
};

/// The records of a part of the log that wait for the time in their header.
struct ScheduledRecords {
  std::set<queue::Place> earliest;  ///< Their values are milliseconds since 1970.
  int64_t count = 0;                ///< All of that part.
  Offset next = kNoOffset;          ///< Where the next part begins; kNoOffset after the last.
};

/// A queue by the applied entries.
struct QueueDescription {
  std::string group;
  int64_t serial = 0;
  Offset start;     ///< Kafka's share-partition start offset: all records below it are finished.
  Offset next;      ///< The first offset that the queue has not looked at.
  int64_t lag = 0;  ///< The offsets from `next` to the high watermark, and the unfinished records.
  /// Waiting records were delivered before, wait for the time in their header, or are parked.
  int64_t waiting = 0;
  int64_t locked = 0;
  int64_t dying = 0;
  queue::Stall stall = queue::Stall::kNone;  ///< At this moment; a busy queue often has one.
  std::string why;  ///< With a stall, the cause and the remedy, as a sentence for health.
  /// Since this leadership began, or the queue was reset. They count at the decision.
  queue::Counters counters;
};

class Queues {
 public:
  explicit Queues(PartitionState& partition) : p_(partition) {}

  // --- For the node. ---

  /// Call before Partition::start(). Without a host the replica applies entries, but answers
  /// kNotReady. Another host may take the place of the first at any time.
  void set_host(QueueHost& host);
  /// Call when the configs of any share group may have changed. It costs nothing unless this
  /// replica leads queues, and then one QueueHost::config_of() for each.
  void on_config_change();

  // --- The first steps. Their faults are also kNotLeader, kDeleted, kNotReady and kStorage. ---

  /// Waits only to search by time. Faults: kStale, kTooMany, kInvalid; kNotReady while the order
  /// would discard dying records.
  Queued<QueueOrdered> order(Task& task, const QueueOrder& order);

  /// Carries out all acknowledgements, or with a fault none. `may_renew` is false for a request
  /// that must not have the type kRenew. queue::Decider::acknowledge() has the rules.
  /// Faults: kNotOpen, kNotHeld, kInvalid.
  Queued<QueueTicket> acknowledge(std::string_view group, std::string_view member,
                                  std::span<const queue::Acknowledgement> all, bool may_renew);

  /// Reads records and locks them. The locks last for the group's lock duration from their commit.
  /// It waits for the disk and for earlier calls on the same queue, but not for records, and may
  /// return none although more follow: watch() then wakes at once. The caller reserves the memory
  /// first, which is `limits.bytes`, or one batch if that is larger and `limits.is_first` holds.
  /// Faults: kNotOpen; kTimedOut if the task is cancelled. Nothing is locked after a fault.
  Queued<QueueDelivery> acquire(Task& task, std::string_view group, std::string_view member,
                                const queue::FetchLimits& limits);

  /// Releases the member's locks, which counts as a failure of each record. With order per key, the
  /// locks of a member that is only disconnected run out instead. Call it for every partition from
  /// which the session has acquired, but not for a session that a new one replaces.
  void end_session(std::string_view group, std::string_view member, queue::SessionEnd how);
  bool holds_locks(std::string_view group, std::string_view member) const;

  /// Releases records that were acquired for the member, and never sent. Their locks are committed.
  void give_back(std::string_view group, std::string_view member, queue::Span span);

  /// Finishes a record that no member holds, without a delivery. It waits for the disk. Faults:
  /// kNotOpen; kNotHeld if the record is locked, finished or missing; kInvalid at a limit.
  Queued<QueueTicket> cancel(Task& task, std::string_view group, Offset offset);

  // --- The second step. ---

  /// Returns once the decision is committed and applied here. After a renewal it also confirms that
  /// this replica still led. May be called any time later. Faults: kNotLeader, kDeleted, kTimedOut.
  Queued<> wait(Task& task, const QueueTicket& ticket, Instant deadline);

  // --- Waiting for records. ---

  /// Has `watch` woken once, when it is this member's turn to call acquire(). That is at once if
  /// the queue has work, so none is missed since the last acquire(). A queue wakes one member at a
  /// time, the one with the earliest `since`, and the next only if work is left after that member's
  /// acquire(). All are woken when the queue or the leadership ends. Pass the fetch's arrival as
  /// `since`, and call again after each acquire() that gave nothing. One watch may stand in many
  /// queues of its shard. Returns false, and does nothing, if the queue is not served here.
  bool watch(std::string_view group, std::string_view member, FetchWatch& watch, Instant since);
  /// Call before `watch` is destroyed, whether or not it was woken. A member that was woken keeps
  /// its turn until its acquire() or pass_turn(), but for 20 ms at most.
  void unwatch(std::string_view group, FetchWatch& watch);
  /// Call if a member that may have been woken will not call acquire() soon.
  void pass_turn(std::string_view group, std::string_view member);

  // --- For administrators, metrics and health. Only a leader answers. ---

  /// It includes every decision whose wait() has returned, and describes a lost queue too. A
  /// deposed leader may answer with old figures; Partition::confirm_leads() rules that out. Faults:
  /// kNotLeader, kDeleted, kNotReady, kNotOpen.
  Queued<QueueDescription> describe(std::string_view group) const;
  /// By group id; empty where describe() would fail. The cost follows the waiting ranges.
  std::vector<QueueDescription> describe_all() const;
  /// The age of the batch that holds the queue's start offset; zero without lag or timestamp. It
  /// reads that batch, unless the last call did. Faults: as describe(), and kStorage.
  Queued<Duration> oldest_age(Task& task, std::string_view group);
  /// Reads a bounded part of the log that begins at `from`, and gives the `most` records that are
  /// due first. Faults: as describe(), and kStorage.
  Queued<ScheduledRecords> scheduled(Task& task, std::string_view group, Offset from, size_t most);
  /// Some of the groups that got kTooMany within the last minute.
  std::vector<std::string> refused_groups() const;

  // --- For checkers. ---

  /// The table at Partition::applied(), on any replica. To replay it, apply
  /// PartitionCommand::change of each entry of the kind kQueue to an empty queue::Table.
  const queue::Table& table() const { return table_; }

  // --- For the other parts of the partition. ---

  void apply(const queue::Change& change, LogIndex entry);
  const QueueOpenings& openings() const { return openings_; }
  void lose_all();
  /// The leader appends the whole state of each queue, for replicas that replay given-up entries.
  void restate_all();
  /// Takes a snapshot's table. The replica does not lead.
  void restore(queue::Table table, QueueOpenings openings);
  /// Call after entries were applied, and when the leader begins to serve.
  void on_applied();
  /// No record is acquired before `until`, which replaces the time of an earlier call. Returns
  /// whether no member holds a lock, and all decisions are committed.
  bool drain(Instant until);
  /// Null unless an applied queue parks records in that way.
  std::shared_ptr<QueueIndex> index(queue::ParkedBy by) const {
    return indexes_[by == queue::ParkedBy::kKey];
  }
  /// Also call when the replica stops.
  void end_leadership();
  /// Under taffrail.share.retain, retention by time keeps the records from this offset on.
  Offset oldest_needed() const;
  /// Returns whether all coordinators confirm that no queue is missing from the table. Otherwise
  /// oldest_needed() may be too high: an opening may be late or refused, or damage may have erased
  /// a queue. It waits for a few seconds at most.
  bool take_census(Task& task);

 private:
  std::optional<QueueError> refuse_reading() const;
  bool has_all_applied() const;
  /// The leader's side, if it may append now.
  Queued<std::shared_ptr<QueueLeader>> appending_leader();
  void begin_leadership();
  QueueDescription describe(const std::string& group, const queue::Queue& queue) const;
  void count_memory();
  void follow_parking();

  PartitionState& p_;
  QueueHost* host_ = nullptr;
  queue::Table table_;
  QueueOpenings openings_;
  ByteCount counted_bytes_ = 0;  ///< The table's share of the host's budget.
  /// Only while this replica leads a partition that has had an order.
  std::shared_ptr<QueueLeader> leader_;
  std::array<std::shared_ptr<QueueIndex>, 2> indexes_;  ///< By time, and by key.
};

}  // namespace taffrail
