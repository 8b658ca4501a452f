// The part that all kinds of coordinator share: a replica of one partition of an internal topic.
// Every replica applies the records, and the leader also decides requests.
//
//   request --> decide --> append() --> [Raft] --> apply() --> once_committed(): the answer
//
// A leadership begins once the records of earlier leaders are applied. That takes one round trip
// after the election and no loading, because a follower has applied them already. When it ends,
// uncommitted decisions are dropped, and waiting requests get NOT_COORDINATOR.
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

/// The key and value of a record. A record without a value is a tombstone.
using KeyValue = std::pair<Slice, std::optional<Slice>>;

/// Maps a partition's refusal to the error for a coordinator's clients, as Kafka does.
protocol::ErrorCode error_of(PartitionFault fault);

struct ReplicaOptions {
  const char* area;          ///< "group": in logs, and in the names of fibers.
  const char* kept;          ///< "groups": what it coordinates, for messages.
  const char* owner;         ///< "group": what the id in a record's key names, for messages.
  Duration commit_timeout;   ///< How long an append may wait for its commit.
  Duration expiry_interval;  ///< Between two calls of check_expiry().
  /// Decodes a record as protocol::Origin::kNew. A record that fails is not appended.
  Result<> (*check_record)(ByteView key, ByteView value);
};

class Replica : public StateMachine {
 public:
  /// Both references outlive it.
  Replica(Runtime& runtime, Partition& partition, ReplicaOptions options);
  /// Ends all waits. Call before the partition's stop().
  void stop(Task& task);
  bool is_stopped() const { return stopped_; }
  /// Called after topics of the cluster were created, changed or deleted. It must not wait.
  virtual void on_topics_changed(bool /*any_is_deleted*/) {}

  const Partition& partition() const { return partition_; }
  /// Whether this replica leads, and is still reading what earlier leaders committed.
  bool is_opening() const { return !leads_ && partition_.is_leader(); }
  /// Why this replica cannot coordinate: the error of an entry that it did not understand. Empty
  /// if it can.
  const std::string& trouble() const { return broken_; }
  /// Confirms that no other broker had begun to coordinate before this call, so that the state that
  /// was read until then was current.
  bool confirm(Task& task, Instant deadline) {
    return !partition_.confirm_leads(task, deadline).has_value();
  }

  // StateMachine.
  void apply(const BatchView& batch, EntryId entry) final;
  void on_applied(EntryId entry) final;
  void on_leadership() final { open_or_close(); }
  Result<> load(ByteView bytes) final;

 protected:
  // Implemented by each kind of coordinator. None of these waits.

  /// Errors: as the records' decoder. After an error this replica does not coordinate.
  virtual Result<> apply_records(const BatchView& batch, EntryId entry) = 0;
  virtual Result<> load_table(ByteView bytes) = 0;
  /// A leadership begins: the table holds all entries up to applied().
  virtual void begin() = 0;
  /// Called while leading, when the table has advanced to applied().
  virtual void advance() = 0;
  /// Called when leadership ends. Waiting requests get NOT_COORDINATOR.
  virtual void end() = 0;
  /// When on_time() is due next; never() if no timer runs.
  virtual Instant next_deadline() const = 0;
  virtual void on_time(Instant now) = 0;
  /// The periodic check for expired state.
  virtual void check_expiry() = 0;
  /// Says in a note what the table holds, as in "2 groups", and adds those as its subjects.
  virtual void describe_table(Note& note) const = 0;

  // For use by each kind of coordinator.

  /// Appends at least one record, and returns the index of the last entry. Only a leader may call
  /// it, and the leadership may have ended when it returns. If a record is too large for a batch,
  /// or could not be decoded again, no record is appended. With a `transaction` the records belong
  /// to that transaction, which the partition must have joined. `owner` is the id that the records
  /// are about, for the log.
  std::expected<LogIndex, protocol::ErrorCode> append(
      std::string_view owner, const std::vector<KeyValue>& records,
      const std::optional<TransactionRef>& transaction = {});
  using OnCommit = std::move_only_function<void(protocol::ErrorCode)>;
  /// Calls `then(kNone)` as soon as the entry `gate` is applied, or `then(error)` after the commit
  /// timeout. It is not called if the leadership ends first. Only a leader may call this.
  void once_committed(LogIndex gate, OnCommit then);
  /// The same for an answer that no new record proves: a replaced coordinator may not know it yet,
  /// and has an old state. `then` also waits for confirm().
  void once_confirmed(LogIndex gate, OnCommit then);
  /// Call it when next_deadline() may have become earlier.
  void wake_clock();
  /// Starts a fiber, which is cancelled by stop(). Only a leader may call it.
  void run(std::string name, std::function<void(Task&)> body);

  Runtime& runtime() const { return runtime_; }
  Partition& own_partition() { return partition_; }
  bool leads() const { return leads_; }
  bool understands_log() const { return broken_.empty(); }
  /// Changes whenever a leadership begins or ends.
  uint64_t reign() const { return reign_; }
  Term term() const { return term_; }
  LogIndex applied() const { return applied_.index; }

 private:
  struct Due {
    OnCommit then;
    Instant until;
  };
  bool is_torn() const { return partition_.epoch() == term_ && partition_.applied().index < torn_; }
  Result<> check(const KeyValue& record) const;
  void open_or_close();
  /// `why` completes the sentence "stops coordinating, because".
  void close(std::string_view why);
  void run_clock(Task& task, uint64_t reign);
  void time_out_commits(Instant now);
  void run_confirmations(Task& task);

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
  std::vector<OnCommit> unconfirmed_;
  bool confirms_ = false;
  bool stopped_ = false;
  Instant clock_next_ = Instant::never();  ///< When the clock fiber wakes next.
  WaitQueue clock_wake_;
  Scope scope_;
};

}  // namespace taffrail::coordinator
