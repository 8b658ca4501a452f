// Owns the replicas of a shard, and makes them match the cluster's metadata: it opens, configures
// and closes them. Until stop(), only the fiber in run() adds or removes a replica, and a replica
// and its coordinator begin and end together. The logs of closed replicas belong to the trash.
#pragma once

#include "api/context.h"
#include "partition/cleanup/scan_budget.h"
#include "partition/heavy_work.h"

namespace taffrail {

class LeaderAnnouncer;
class QueueHost;
class ShardTrash;

class Reconciler {
 public:
  /// The parts of a shard that the reconciler and its replicas use, until stop() has returned.
  struct Needs {
    const ReplicaId& self;
    const ConfigMap& broker_configs;
    LeaderAnnouncer& announcer;
    ShardTrash& trash;
    coordinator::Registry& coordinators;
    TransactionCoordinators& transactions;
    QueueHost& queues;
    Clearances& clearances;
    SchemaIdCache& schema_ids;
    Notices& notices;
    std::function<void(Partition&)> on_leadership;
    std::function<void(Partition&)> on_mirror_change;
    std::function<void(Partition&)> before_start;
  };
  Reconciler(Runtime& runtime, const NodeConfig& config, Needs shard)
      : runtime_(runtime), config_(config), shard_(std::move(shard)) {}

  /// `store` and `driver` may be null after on_directory_failed().
  void join(const ClusterView& cluster, Store* store, RaftDriver* driver);
  /// Works until it is cancelled. Call it after join(), and stop() once it has returned.
  void run(Task& task);
  void stop(Task& task);

  /// This start's registration is applied. No replica gets a new log before that.
  void set_registered();
  /// Asks for a pass over `topics`, or after examine_all() over every topic.
  void on_applied(const std::vector<TopicId>& topics);
  void examine_all() { changed_topics_.reset(); }
  void on_quarantine(const PartitionKey& key, const std::string& invariant);
  void on_directory_failed();
  /// Gives the open replicas the configs of the present image at once, ahead of the next pass.
  void give_configs();

  /// Whether every replica that was assigned here at the registration has a log on the disk.
  bool has_all_logs() const;

  using Replicas = std::map<PartitionKey, std::unique_ptr<Partition>>;
  const Replicas& replicas() const { return partitions_; }
  using Quarantines = std::vector<std::pair<PartitionKey, std::string>>;
  const Quarantines& quarantines() const { return quarantines_; }
  /// For tests: the records of the image that all passes have examined.
  uint64_t partitions_reconciled() const { return partitions_reconciled_; }

 private:
  void wake();
  bool is_assigned_here(const PartitionRecord& record) const;
  bool comes_back(const PartitionKey& key, const Partition& partition) const;
  Result<> reconcile(Task& task);
  void drop_all_replicas(Task& task);
  /// Nothing stands for all topics.
  using TopicSelection = std::optional<std::set<TopicId>>;
  void forget_deleted_topics(const TopicSelection& changed);
  Result<> open_and_close(Task& task, const TopicSelection& changed);
  Result<> open_partition(Task& task, const TopicRecord& topic, int32_t partition);
  PartitionOptions partition_options();
  void close_partition(Task& task, const PartitionKey& key);
  /// Stops a replica, and before it the coordinator that lives on it.
  void stop_replica(Task& task, Partition& partition);
  void erase_replica(const PartitionKey& key);
  TopicConfig effective_config(const TopicRecord& topic) const;

  Runtime& runtime_;
  const NodeConfig& config_;
  const Needs shard_;
  const ClusterView* cluster_ = nullptr;
  Store* store_ = nullptr;
  RaftDriver* driver_ = nullptr;
  HeavyWork heavy_{runtime_};  ///< PartitionOptions::heavy.
  ScanBudget scans_{runtime_};
  Replicas partitions_;
  Quarantines quarantines_;
  bool registered_ = false;
  std::optional<WalSequence> all_logs_at_;
  bool directory_failed_ = false;
  bool configs_given_ = false;  ///< The partitions have the configs of the present image.
  bool pass_wanted_ = true;
  TopicSelection changed_topics_;  ///< The next pass examines these.
  std::set<TopicId> topics_seen_;  ///< The image's topics at the last pass.
  std::set<TopicId> old_topics_;   ///< The image's topics at set_registered().
  uint64_t partitions_reconciled_ = 0;
  WaitQueue wake_;
};

}  // namespace taffrail
