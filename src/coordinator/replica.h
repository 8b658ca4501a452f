// What coordinators have in common, whatever their records mean: one replica of one partition that
// applies its records wherever it is, and decides where it leads.
//
//   request --> decide --> append() --> [Raft] --> apply() --> once_committed(): the answer
//
// A leadership begins once all that earlier ones committed is applied: one round trip after the
// election, and no loading, because a follower has applied it already. When it ends, uncommitted
// decisions are dropped, and waiting clients are told to ask the next leader.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "partition/partition.h"
#include "protocol/errors.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail::coordinator {

/// A record as it stands in a batch; no value: a tombstone.
using KeyValue = std::pair<Slice, std::optional<Slice>>;

/// What the log's refusals are to a coordinator's clients (Kafka maps them so, too).
protocol::ErrorCode error_of(PartitionFault fault);

struct ReplicaOptions {
  const char* area;         ///< "group": in logs, and in the names of fibers.
  const char* kept;         ///< "groups": what is not served where the log is not understood.
  Duration commit_timeout;  ///< How long an append may wait for its commit.
  Duration look_interval;   ///< Between two calls of look_around().
  /// Decodes a record as protocol::Origin::kNew. What fails here is not appended.
  Result<> (*check_record)(ByteView key, ByteView value);
};

class Replica : public StateMachine {
 public:
  /// Both outlive it.
  Replica(Runtime& runtime, Partition& partition, ReplicaOptions options);
  /// Ends all waits. Call before the partition's stop().
  void stop(Task& task);

  const Partition& partition() const { return partition_; }
  /// Whether this replica leads, and is still reading what earlier leaders committed.
  bool is_opening() const { return !leads_ && partition_.is_leader(); }
  /// Why this replica cannot coordinate: the error of an entry that it did not understand. Empty
  /// if it can.
  const std::string& trouble() const { return broken_; }
  /// Whether what was read before this call was the last word then: no other broker may have begun
  /// to coordinate.
  bool confirm(Task& task, Instant deadline) {
    return !partition_.confirm_leads(task, deadline).has_value();
  }

  // StateMachine.
  void apply(const BatchView& batch, EntryId entry) final;
  void on_applied(EntryId entry) final;
  void on_leadership() final { open_or_close(); }
  Result<> load(ByteView bytes) final;

 protected:
  // What the coordinator does. None of these waits.

  /// Errors: as the records' decoder. Nothing is led here from then on.
  virtual Result<> apply_records(const BatchView& batch, EntryId entry) = 0;
  virtual Result<> load_table(ByteView bytes) = 0;
  /// A leadership begins: the table holds all up to applied().
  virtual void begin() = 0;
  /// Called while leading, when the table has advanced to applied().
  virtual void advance() = 0;
  /// Called when leadership ends. Waiting requests get NOT_COORDINATOR.
  virtual void end() = 0;
  /// When on_time() is wanted next; never() if nothing is under way.
  virtual Instant next_deadline() const = 0;
  virtual void on_time(Instant now) = 0;
  /// The periodic check for expired state.
  virtual void look_around() = 0;

  // What it does it with.

  /// The place of the last record, or why nothing of it stands in the log for certain. The
  /// leadership may be over when this returns. If one record is too large for a batch, or would not
  /// be decoded again, none is appended.
  /// With a `transaction` the records belong to it; the partition has joined it before.
  std::expected<LogIndex, protocol::ErrorCode> append(
      const std::vector<KeyValue>& records, const std::optional<TransactionRef>& transaction = {});
  /// Calls `tell(kNone)` as soon as all up to `gate` is applied, or with why it may never be. Not
  /// at all if the leadership ends before that.
  using Tell = std::move_only_function<void(protocol::ErrorCode)>;
  void once_committed(LogIndex gate, Tell tell);
  /// next_deadline() may be earlier than it was.
  void wake_clock();
  /// A fiber of this replica, which ends with it.
  void run(std::string name, std::function<void(Task&)> body) {
    runtime_.spawn(scope_, std::move(name), std::move(body));
  }

  Runtime& runtime() const { return runtime_; }
  Partition& own_partition() { return partition_; }
  bool leads() const { return leads_; }
  /// Whether the log is understood.
  bool is_whole() const { return broken_.empty(); }
  /// Another number in each leadership.
  uint64_t reign() const { return reign_; }
  Term term() const { return term_; }
  LogIndex applied() const { return applied_.index; }

 private:
  struct Due {
    Tell tell;
    Instant until;
  };
  bool is_torn() const { return partition_.epoch() == term_ && partition_.applied().index < torn_; }
  Result<> check(const KeyValue& record) const;
  void open_or_close();
  void close();
  void run_clock(Task& task, uint64_t reign);
  void give_up_late(Instant now);

  Runtime& runtime_;
  Partition& partition_;
  const ReplicaOptions options_;
  /// Why the table differs from the log. If set, this replica does not coordinate.
  std::string broken_;
  EntryId applied_;
  /// The end of a decision that was only partly appended in this term. Later decisions wait until
  /// it is applied.
  LogIndex torn_;
  bool leads_ = false;
  Term term_;
  uint64_t reign_ = 0;
  std::multimap<LogIndex, Due> due_;
  bool stopped_ = false;
  Instant clock_next_ = Instant::never();  ///< What the clock waits for.
  WaitQueue clock_wake_;
  Scope scope_;
};

}  // namespace taffrail::coordinator
