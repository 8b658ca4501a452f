// Group 0 on one broker: applies its log to the image that everything else reads, and, on its
// leader, decides. Followers are hot: a failover has no loading phase.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "consensus/driver.h"
#include "controller/cluster_view.h"
#include "net/peers.h"
#include "runtime/runtime.h"
#include "storage/log.h"

namespace taffrail {

struct ControllerOptions {
  int32_t default_partitions = 1;    ///< num.partitions.
  int16_t default_replicas = 3;      ///< default.replication.factor.
  uint64_t snapshot_every = 10'000;  ///< Entries between two snapshots of the image.
  /// Between two looks whether the present one can still be read.
  Duration scrub_round = 604'800_s;
  ByteCount uncommitted_max = 32_MiB;  ///< Past it the leader decides nothing more (kUnavailable).
  TopicConfigLimits limits = {};
  ConfigMap static_configs = {};  ///< See NodeConfig.
};

class Controller final : public ClusterView {
 public:
  Controller(Runtime& runtime, RaftDriver& driver, Log& log, Peers& peers,
             ControllerOptions options);
  ~Controller() override;

  /// Loads the snapshot, replays, joins group 0, and answers the brokers that ask. `voters` found
  /// the group when its log is empty. Call once. Errors: kCorrupt, kUnsupported (the snapshot); as
  /// RaftDriver::add.
  Result<> start(Task& task, const Configuration& voters);
  /// Every submit() that still waits fails, with kTimedOut if it may have taken effect. Call before
  /// the driver's and Peers' stop().
  void stop(Task& task);

  const ClusterImage& image() const override;
  /// The entry of group 0 that the image stands at.
  LogIndex applied() const;
  /// For checkers: what a replay of the log from its start to applied() gives; nothing if the start
  /// is gone, or the image moved on meanwhile.
  std::optional<ClusterImage> replay(Task& task) const;
  /// Broker addresses, from registrations and from the log's tail that was not known to be
  /// committed at start. That tail may name voters, whose votes are needed to learn what is
  /// committed.
  std::map<BrokerId, Endpoint> addresses() const;
  /// Records a broker's address. Until this broker is a member, it also asks there for the leader.
  void hear_of(BrokerId id, const Endpoint& at);
  bool is_leader() const;
  BrokerId leader() const override;
  std::string trouble() const override;
  Result<ControllerReply> submit(Task& task, const ControllerCommand& command,
                                 Instant deadline) override;
  /// Like submit(), for a command that removes this broker. Does not wait for the local apply,
  /// which may never happen.
  Result<ControllerReply> submit_and_go(Task& task, const ControllerCommand& command,
                                        Instant deadline);
  /// Writes the image down, which is what the next start begins with. Errors: as
  /// Log::save_snapshot.
  Result<> save_image(Task& task);

  /// Called after each applied entry, outside any wait: reconcile replicas, wake waiters, tell
  /// other shards. Null: the image came as a whole, by a snapshot.
  std::function<void(const Entry*)> on_applied;
  /// Recently heard brokers, preferred for new replicas. Called for each decision.
  std::function<std::vector<BrokerId>()> alive;
  /// Registered disks that were heard from recently; a broker with another disk does not take their
  /// place.
  std::function<std::vector<ReplicaId>()> alive_disks;
  /// The formats that brokers have said they support, likewise.
  std::function<std::map<BrokerId, FormatSupport>()> formats;
  /// Answers trouble().
  std::function<std::string()> find_trouble;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
