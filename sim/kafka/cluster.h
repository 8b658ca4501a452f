// Brokers and clients in one process, for scenarios and tests to talk about. The brokers are the
// real ones: Node over the seam, real Kafka bytes between them and their clients.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "node/node.h"
#include "settings/node_config.h"
#include "sim/world/world.h"

namespace taffrail::sim {

struct Missing;

struct ClusterOptions {
  uint32_t brokers = 3;
  /// The first of them found the cluster, the others join it; 0: all found it.
  uint32_t seeds = 0;
  uint32_t clients = 1;  ///< Machines without a broker, for workloads.
  /// Config of every broker; ids, addresses, shards and seeds are filled in. Each data directory is
  /// a disk. Clients use the listener PLAINTEXT, whose `security` may name any protocol.
  NodeConfig config;
  std::vector<Duration> starts = {};  ///< When each starts first; missing: at once.
  /// Shards of each broker, repeated as needed; empty: as `config` has it.
  std::vector<uint32_t> shards = {};
  /// Called at each start of broker `i`, with its config filled in.
  std::function<void(uint32_t i, NodeConfig&)> adjust = nullptr;
  /// Called at each start of broker `i`, whose machine is called `host`.
  std::function<std::shared_ptr<const security::Credentials>(uint32_t i, const std::string& host)>
      credentials = nullptr;
  /// The TLS and the login of clients that start from SimCluster::bootstrap().
  std::shared_ptr<const client::ClientSecurity> client_security = nullptr;
  uint32_t controllers = 0;  ///< So many of the first `brokers` are controllers only.
  /// Called before each start of broker `i`.
  std::function<void(uint32_t i, Node&)> prepare = nullptr;
};

/// The id of the broker that the simulator numbers `i`, from 0.
inline BrokerId id_of_broker(uint32_t i) { return BrokerId(static_cast<int32_t>(i) + 1); }

class SimCluster {
 public:
  static constexpr uint16_t kKafkaPort = 9092;
  static constexpr uint16_t kInternalPort = 9093;
  static constexpr Duration kUsualSettling = 30_s;

  /// Adds the machines to `world` and starts the brokers. `world` outlives the cluster.
  SimCluster(World& world, ClusterOptions options);
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  World& world() { return world_; }
  uint32_t broker_count() const { return options_.brokers; }
  uint32_t client_count() const { return options_.clients; }
  uint32_t controller_count() const { return options_.controllers; }
  /// Shards of its last start, or of the next one if that was set meanwhile.
  uint32_t shards_of(uint32_t i) const { return shards_[i]; }
  /// From its next start on: NodeConfig::unclean.
  void set_unclean(uint32_t i, bool unclean) { unclean_[i] = unclean; }
  /// From its next start on: NodeConfig::format_limit.
  void set_format_limit(uint32_t i, int16_t level) { format_limits_[i] = level; }
  int16_t format_limit(uint32_t i) const { return format_limits_[i]; }
  /// From the next start of each broker on: NodeConfig::static_configs.
  void set_static_configs(decltype(NodeConfig::static_configs) configs) {
    options_.config.static_configs = std::move(configs);
  }
  /// For the clients that start from bootstrap() from now on. They share `salted`, if it is given.
  void set_client_security(std::shared_ptr<const client::ClientSecurity> security,
                           std::shared_ptr<client::SaltedPassword> salted = nullptr) {
    options_.client_security = std::move(security);
    salted_password_ = std::move(salted);
  }
  /// From its next start on; not fewer than it has directories.
  void set_shards(uint32_t i, uint32_t count);
  /// From its next start on it has another internal port. Every start reads the current seeds.
  void readdress(uint32_t i) { ++internal_ports_[i]; }
  Endpoint internal(uint32_t i) const { return {world_.name(brokers_[i]), internal_ports_[i]}; }
  uint32_t seed_count() const { return options_.seeds == 0 ? options_.brokers : options_.seeds; }
  NodeId broker(uint32_t i) const { return brokers_[i]; }
  NodeId client(uint32_t i) const { return clients_[i]; }
  NodeId last_client() const { return clients_.back(); }
  std::vector<NodeId> machines() const;
  /// The broker's node, if its process is up and was built; null otherwise.
  taffrail::Node* node(uint32_t i) const;
  /// The failed data directory that broker `i` runs without, if any.
  std::optional<uint32_t> failed_directory(uint32_t i) const;
  /// Whether it was told to leave the cluster, and has.
  bool left(uint32_t i) const;
  static bool left(const Stop& stop);
  /// Whether the broker has served clients since its last start.
  bool serving(uint32_t i) const;
  /// How clients find the cluster.
  client::ClusterOptions bootstrap() const;

  /// The secret with which broker `i` dials; null if it has none, or is down.
  std::shared_ptr<const crypto::TlsContext> secret_of(uint32_t i) const;
  /// Calls `then` once all shards of broker `i` have taken the messages that shard 0 has posted so
  /// far, unless the process ends first. Call it on shard 0.
  void after_shards(uint32_t i, std::function<void()> then);

  /// The most recent metadata that a serving broker has; null if none serves.
  const Controller* newest_controller() const;
  /// The broker that leads the group in the highest term, if one that serves does.
  std::optional<uint32_t> leader_of(const PartitionKey& key) const;
  /// Null if the broker is down, or has no such replica.
  RaftGroup* replica(uint32_t i, const PartitionKey& key) const;

  /// Begins to delete __transaction_state without asking its coordinators, as a broker before
  /// version 0.6 does. Call it outside fibers.
  void force_deletion_of_transactions();

  /// Stops a serving broker as SIGTERM does. `done` is called outside fibers if it gets to the end,
  /// and has to end the process.
  void stop(uint32_t i, std::function<void()> done);
  /// Starts broker `i` a second time, on `machine`, which has an address and disks of its own.
  /// `serves` is called if that one serves clients, or sends a message of Raft.
  void start_copy(uint32_t i, NodeId machine, std::function<void()> serves);

  /// Until every broker serves. False after `limit`.
  [[nodiscard]] bool await_serving(Duration limit);
  /// Returns nothing if every partition that group 0 knows has one leader that all its live brokers
  /// agree on, every replica has caught up with it, and brokers that are to retire have (I-M4).
  /// Checks only the brokers in `who`, which must be a majority of each group; empty means all.
  std::optional<Missing> unsettled(const std::vector<NodeId>& who = {}) const;
  /// Waits for that, and returns the reason if it does not happen within `limit`.
  std::optional<std::string> await_settled(Duration limit, const std::vector<NodeId>& who = {});
  /// Requires it. `name` is that of the Wait.
  std::optional<Violation> settle(std::string_view name, const std::vector<NodeId>& who = {});

  /// Called after every step of every Raft group, and before each of its messages leaves.
  RaftLook on_step;
  /// Called likewise, for the messages alone.
  std::function<void(const PartitionKey&, const RaftSent&)> on_sent;

  /// Called when a process of a broker begins.
  std::function<void(uint32_t)> on_start;
  /// Called when the disks of a broker that is down were replaced by an old copy.
  std::function<void(uint32_t)> on_put_back;
  /// Called as Node::on_metadata is.
  std::function<void(uint32_t, const Entry*)> on_metadata;
  /// Stands for the files in mirror.sources_dir of broker `i`.
  std::function<Result<client::ClusterOptions>(uint32_t i, const std::string& name)> mirror_sources;

  /// Makes the observer of each connection of a client that starts from bootstrap().
  decltype(client::ConnectionOptions::observe) observe_clients;

  /// The brokers' timers near whose ends clients place some of their requests.
  std::vector<Duration> client_timers;

  struct Process;  ///< One run of a broker.

 private:
  uint32_t directories() const {
    return std::max<uint32_t>(1, static_cast<uint32_t>(options_.config.data_dirs.size()));
  }
  NodeConfig config_of(uint32_t i, NodeId machine) const;
  /// `amount` is set to an amount that falls as the cluster settles.
  std::string why_unsettled(const std::vector<bool>& counts, uint64_t& amount) const;

  World& world_;
  ClusterOptions options_;
  std::shared_ptr<client::SaltedPassword> salted_password_;
  std::vector<uint32_t> shards_;  ///< Shards of each broker.
  std::vector<bool> unclean_;     ///< Likewise.
  std::vector<int16_t> format_limits_;
  std::vector<uint16_t> internal_ports_;
  bool has_served_ = false;  ///< Until then, several seeds know that their cluster is new.
  std::vector<NodeId> brokers_;
  std::vector<NodeId> clients_;
  std::vector<std::weak_ptr<Process>> processes_;
  std::shared_ptr<std::function<std::string()>> describer_;
};

}  // namespace taffrail::sim
