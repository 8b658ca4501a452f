// The cluster's metadata (Raft group 0) on one broker. Every broker applies the metadata log to its
// image, which the rest of the broker reads. The leader also decides commands. A follower's image
// is always up to date, so a new leader has nothing to load.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "consensus/driver/driver.h"
#include "controller/cluster_view.h"
#include "net/peers.h"
#include "runtime/runtime.h"
#include "storage/log/log.h"

namespace taffrail {

struct ControllerOptions {
  int32_t default_partitions = 1;    ///< num.partitions.
  int16_t default_replicas = 3;      ///< default.replication.factor.
  bool pack_small_topics = false;    ///< topics.pack_small.
  uint64_t snapshot_every = 10'000;  ///< Entries between two snapshots of the image.
  /// The interval between integrity checks of the snapshot.
  Duration scrub_round = 604'800_s;
  ByteCount uncommitted_max = 32_MiB;  ///< Above it, commands fail with kUnavailable.
  TopicConfigLimits limits = {};
  /// NodeConfig::static_configs, and the node's settings for groups under Kafka's names.
  ConfigMap static_configs = {};
};

class Controller final : public ClusterView {
 public:
  Controller(Runtime& runtime, RaftDriver& driver, Log& log, Peers& peers,
             ControllerOptions options);
  ~Controller() override;

  /// Loads the snapshot, replays the log, joins group 0, and begins to serve other brokers'
  /// commands. If the log is empty, `voters` are the founding members. Call once. Errors: kCorrupt,
  /// kUnsupported (the snapshot); as RaftDriver::add.
  Result<> start(Task& task, const Configuration& voters);
  /// Every submit() that still waits fails, with kTimedOut if it may have taken effect. Call before
  /// the driver's and Peers' stop().
  void stop(Task& task);

  const ClusterImage& image() const override;
  /// The last entry of group 0 that the image includes.
  LogIndex applied() const;
  /// For checkers: the image that a replay of the log up to applied() gives. Returns nothing if the
  /// first entries are deleted, or if more entries were applied meanwhile.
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
  Result<ControllerReply> submit_as_leader(Task& task, const ControllerCommand& command, Term term,
                                           Instant deadline) override;
  /// Like submit(), for a command that removes this broker. Does not wait for the local apply,
  /// which may never happen.
  Result<ControllerReply> submit_and_go(Task& task, const ControllerCommand& command,
                                        Instant deadline);
  /// Saves the image as the snapshot that the next start loads. Errors: as
  /// Log::save_snapshot.
  Result<> save_image(Task& task);

  /// Called after each applied entry, or with null after a snapshot has replaced the image. It must
  /// not wait.
  std::function<void(const Entry*)> on_applied;
  /// Recently heard brokers, preferred for new replicas. Called for each decision.
  std::function<std::vector<BrokerId>()> alive;
  /// Registered disks that were heard from recently; a broker with another disk does not take their
  /// place.
  std::function<std::vector<ReplicaId>()> alive_disks;
  /// The format levels that brokers have reported. Called for each decision.
  std::function<std::map<BrokerId, FormatSupport>()> formats;
  /// The brokers with a full or failed disk, which new partitions avoid. The balancer measures it.
  std::vector<BrokerId> unfit;
  /// The time to record for a removal (Clearances::agreed_time). Null: this broker's clock.
  std::function<WallTime()> agreed_time;
  /// Answers trouble().
  std::function<std::string()> find_trouble;
  /// The metadata may have gone back, and this broker has not reported that yet.
  bool owes_rewind = false;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
