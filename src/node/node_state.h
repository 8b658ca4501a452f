// The members of Node. node_start.cc starts a node, and node.cc runs and stops it.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "controller/configs/features.h"
#include "net/lane_acceptor.h"
#include "node/balance/hand_over.h"
#include "node/balance/retiring.h"
#include "node/exchange/address_book.h"
#include "node/exchange/peer_options.h"
#include "node/exchange/raft_gate.h"
#include "node/foreign_brokers.h"
#include "node/format_survey.h"
#include "node/node.h"
#include "node/shard/listeners.h"
#include "node/shard/secondary_shard.h"
#include "node/shard/shard.h"
#include "node/startup/identity.h"
#include "node/startup/lineage.h"
#include "node/startup/position.h"
#include "node/startup/twin_watch.h"
#include "runtime/sync.h"

namespace taffrail {

// Lives on shard 0: the node-wide state (identity, peer links, group 0), the first shard, and
// handles to the other shards.
struct Node::State {
  State(Node& n, Runtime& r, NodeConfig c, std::shared_ptr<NodeShards> s)
      : node_(n),
        runtime_(r),
        config_(std::move(c)),
        shards_(std::move(s)),
        foreign_(r),
        peers_(r, peer_options(config_)),
        gate_(peers_),
        addresses_(r, peers_, config_.seeds),
        home_(r, peers_, shards_->home),
        shard_(r, config_, gate_),
        lane_inbox_(make_lane_inbox(shard_)) {}

  Result<> start(Task& task);
  void stop(Task& task);
  Endpoint advertised(const ListenerConfig& listener, const Endpoint& bound) const;
  Result<> prepare_directories(Task& task);
  Result<> open_shards(Task& task);
  Result<> keep_cluster(Task& task);
  Result<> start_peers(Task& task);
  Result<ClusterId> cluster_of_other_directories() const;
  Result<Chain> serve_addresses(const PeerIdentity& asker, ByteView question);
  TwinWatch twin_watch();
  Result<> start_group_zero(Task& task);
  Result<> await_twin_check(Task& task);
  Result<> bind_listeners(Task& task);
  ConfigMap settings_to_register() const;
  Result<> register_self(Task& task);
  void remember_leaving(Task& task);
  void leave(Task& task);
  void hand_over(Task& task);
  void run_until_serving(Task& task);
  void accept_clients();
  void set_credentials(std::shared_ptr<const security::Credentials> credentials);
  void share_credentials();
  int16_t format_level() const { return std::min(config_.format_limit, kFormatLevelMax); }

  // node_rewinds.cc
  Result<> load_lineage(Task& task);
  Result<> save_lineage(Task& task);
  Result<> enter_generation(Task& task);
  void announce_restore_id();
  void learn_restore_id();
  Result<> watch_for_loss(Task& task, const Log& log, Configuration members);
  void count_harmed_voters(Task& task);
  std::string_view known_loss() const;
  bool must_register_loss() const;
  void register_loss(Task& task);
  void share_duties();
  Result<> report_rewind(Task& task);
  Result<> report_rewinds(Task& task);
  void keep_reporting();
  void show_suspension();
  void show_pause();
  void look_for_upgrade();
  std::string find_other_generations() const;
  void watch_generations(const ClusterId& heard);

  // node_position.cc
  Result<> load_position(Task& task);
  Result<> save_position(Task& task);
  std::map<uint64_t, uint64_t> save_further_positions(Task& task, uint64_t next);
  void share_position();
  bool on_position_seen(BrokerId by, const SeenPosition& seen);
  bool is_fork();
  void stop_as_fork(Task& task, BrokerId witness);
  Result<> go_back(Task& task, const std::string& evidence, uint64_t reached);
  void run_position(Task& task);
  void wake_position();
  Result<> advance_position(Task& task, bool is_tick);
  void tell_position();

  // The other shards.
  OnAnyShard on_any_shard(Task& task);
  bool alone() const { return runtime_.shard_count() == 1; }
  bool all_arrived() const { return shards_->secondaries.size() + 1 == runtime_.shard_count(); }
  Result<> on_secondaries(Task& task, const std::function<Result<>(Task&, SecondaryShard&)>& what);
  template <class F>
  void post_to_secondaries(const F& what) {
    for (const auto& [id, arrived] : shards_->secondaries) arrived.secondary.post(runtime_, what);
  }
  void join_shards();
  void accept_lanes();
  void run_alive(Task& task);
  void run_members(Task& task);
  void stop_secondaries(Task& task);

  std::vector<BrokerId> alive_brokers();
  std::vector<BrokerId> brokers_for_clients();
  std::vector<ReplicaId> alive_disks();
  void on_applied(const Entry* entry);
  void learn_addresses();
  void follow_addresses();
  void on_link(BrokerId node, bool up);
  void on_peer_message(const PeerIdentity& from, PeerKind kind, Slice body);
  Result<Chain> serve_log(Task& task, std::string_view service, Slice body);

  Node& node_;
  Runtime& runtime_;
  const NodeConfig config_;
  const std::shared_ptr<NodeShards> shards_;
  NodeIdentity identity_;
  Lineage lineage_;
  std::vector<ReplicaId> voters_at_start_;
  bool reports_rewinds_ = false;
  bool is_first_restored_run_ = false;
  Mutex lineage_writes_;
  struct {
    PositionFile file;
    PositionFile durable;  ///< What is on the disk.
    uint64_t frames = 0;   ///< The sum of the shards' sequences when the position last advanced.
    bool has_news = false;
    bool has_new_link = false;  ///< Since the position last advanced.
    Instant linked_at;
    bool is_woken = false;
    WaitQueue wakes;
    bool is_going_back = false;
    /// The run of each peer that has heard a position, and that position.
    std::map<BrokerId, std::pair<uint64_t, uint64_t>> told;
    Instant advanced_at;
    Mutex writes;
    Mutex further_writes;  ///< For the directories after the first.
  } position_;
  bool watches_generations_ = false;
  uint64_t incarnation_ = 0;
  std::unique_ptr<DirectoryLock> lock_;
  ForeignBrokers foreign_;
  Peers peers_;
  RaftGate gate_;
  AddressBook addresses_;
  NodeHome home_;
  BrokerShard shard_;
  const std::unique_ptr<LaneInbox> lane_inbox_;
  std::optional<LaneAcceptor> lanes_;
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<Retiring> retiring_;
  std::unique_ptr<FormatSurvey> formats_;
  RaftLook observer_;
  std::map<uint32_t, std::string> failed_directories_;  ///< When the node started, and why.
  /// The cluster id stored in each directory but the first; zero for a new disk.
  std::map<uint32_t, ClusterId> directory_clusters_;
  /// The identity named a cluster before this start: group 0 was here.
  bool known_cluster_ = false;
  bool was_upgraded_ = false;  ///< predates_settings() has held for this disk.
  std::optional<Listeners::Endpoints> bound_;
  bool metadata_loaded_ = false;
  bool twin_checked_ = true;         ///< False if no seed could say where this node is registered.
  bool joined_ = false;              ///< The other shards have an image and receive its changes.
  bool has_credentials_ = false;     ///< Node::set_credentials() was called.
  bool checks_credentials_ = false;  ///< start() has accepted the first set.
  bool registered_ = false;
  bool serving_ = false;
  bool stopped_ = false;
  WaitQueue members_wake_;
  Scope scope_;
};

}  // namespace taffrail
