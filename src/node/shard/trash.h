// The logs of a shard that belong to no open replica. This is the only code that deletes a log, and
// it does so only if fate_of() finds a record that names the log, or if an operator names it.
//
// A log in the trash stays in its store, closed, because some of its entries may lie in the
// write-ahead log and in shared data files. docs/internals/deletion.md lists how it leaves the
// trash.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/context.h"
#include "api/trash.h"
#include "partition/cleanup/clearance.h"
#include "runtime/sync.h"

namespace taffrail {

class ShardTrash final : public Trash {
 public:
  /// The references outlive it. `reopen` is called for a topic whose replica was assigned again
  /// while its old log was being deleted.
  ShardTrash(BrokerContext& shard, const ReplicaId& self, const ConfigMap& broker_configs,
             Clearances& clearances, std::function<void(const TopicId&)> reopen)
      : shard_(shard),
        self_(self),
        broker_configs_(broker_configs),
        clearances_(clearances),
        reopen_(std::move(reopen)) {}

  /// Deletes the logs that are due, until it is cancelled.
  void run(Task& task);
  /// Call it after replicas were opened and closed. Nothing in `changed` stands for all topics.
  /// `is_registered`: the image includes the registration of this run.
  void review(const std::optional<std::set<TopicId>>& changed, bool is_registered);
  /// Such a log must not be opened.
  bool is_removing(const PartitionKey& key) const { return removing_.contains(key); }
  /// Nor must such a log, even if its replica is assigned to this broker.
  bool is_stray(const Log& log) const { return fate_of_log(log).fate == Fate::kStray; }

  /// Whether `log` has come back from the trash, and has not yet received the membership that adds
  /// its replica again. It is then still the log that the record of its departure names.
  bool is_from_trash(const Log& log) const;
  /// Deletes such a log, which is closed, so that its replica begins with an empty one.
  Result<> discard_returned(Task& task, const PartitionKey& key);

  ByteCount size_bytes() const override;
  std::vector<PartitionKey> strays() const override;
  int64_t retention_ms(const TopicId& deleted) const override;
  Result<TrashReply> serve(Task& task, const TrashRequest& request) override;

 private:
  struct Item {
    Fate fate = Fate::kStray;
    std::string name;
    std::optional<WallTime> since;
    std::optional<WallTime> until;  ///< Nothing for a stray, or if it bypasses the trash.
    int64_t number = 0;             ///< DeletedTopic::number.
    ByteCount size_bytes = 0;
    bool is_empty = false;
    bool must_erase = false;  ///< Its values must also leave the write-ahead log.

    bool is_trash() const { return fate == Fate::kMoved || fate == Fate::kDeleted; }
    bool has_expired(WallTime now) const { return until && (until == since || *until <= now); }
  };
  using Condition = std::function<bool(const Item&)>;

  bool has_store() const;
  LogFate fate_of_log(const Log& log) const;
  /// Nothing if the log is gone, open or assigned.
  std::optional<Item> judge(const PartitionKey& key) const;
  void admit(Log& log, const Item& item);
  void report_strays();
  /// The trash that meets `condition`.
  std::vector<std::pair<PartitionKey, Item>> select(const Condition& condition) const;
  /// Deletes the log if it is still closed and meets `condition`, and returns whether it did.
  Result<bool> remove_if(Task& task, const PartitionKey& key, const Condition& condition,
                         std::string_view why);
  Result<> remove_all(Task& task, const Condition& condition, std::string_view why);
  Result<> finish_removal(Task& task, PartitionKey key);
  void repeat(Task& task, Duration pause, Result<> (ShardTrash::*round)(Task&));
  Result<> keep_limits(Task& task);
  Result<> limit_uncommitted(Task& task);
  Result<> make_space(Task& task);
  enum class Scarce : uint8_t { kLogs, kBytes };
  /// Deletes so many logs or bytes, in the order of eviction_order().
  Result<> evict(Task& task, Scarce scarce, uint64_t excess, bool is_urgent);
  Result<> expire(Task& task);
  void hold(const TopicId& topic);
  bool is_held(const TopicId& topic) const;
  void find_sources();
  ClosedLog describe(const Log& log, const Item& item) const;
  Result<TrashReply> read(Task& task, const TrashRequest& request);

  BrokerContext& shard_;
  const ReplicaId& self_;
  const ConfigMap& broker_configs_;
  Clearances& clearances_;
  const std::function<void(const TopicId&)> reopen_;
  /// The verdicts of the last review. They only select logs, which remove_if() judges again.
  std::map<PartitionKey, Item> items_;
  std::set<PartitionKey> removing_;
  Mutex using_;  ///< Held while a log is read or deleted.
  WaitQueue reviewed_;
  bool is_registered_ = false;
  bool limits_due_ = false;
  std::map<TopicId, WallTime> held_at_;  ///< The sources of undeletes.
  Instant started_at_;
  Instant sync_at_ = Instant::never();
  std::map<TopicId, Instant> sources_;  ///< Until then these topics count as being copied.
  /// The bytes of recent removals, and the times by which the disk shows them as free.
  std::deque<std::pair<Instant, ByteCount>> freed_;
};

}  // namespace taffrail
