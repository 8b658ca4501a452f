// One shard of a broker: the partitions that live on it, their write-ahead log and Raft, and the
// clients that it accepted. Everything a request handler may use is here; what only shard 0 has
// (the links to other brokers, group 0) is reached through `peers` and `cluster`.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "api/access/quotas.h"
#include "api/context.h"
#include "api/fetch_sessions.h"
#include "api/request_meter.h"
#include "api/routing/jobs.h"
#include "api/share/sessions.h"
#include "api/topic_checks.h"
#include "consensus/driver/driver.h"
#include "net/peer_channel.h"
#include "net/server.h"
#include "node/shard/clearances.h"
#include "node/shard/image_topics.h"
#include "node/startup/identity.h"
#include "partition/cleanup/scan_budget.h"
#include "runtime/remote.h"
#include "runtime/sync.h"
#include "storage/store.h"
#include "txn/messages.h"

namespace taffrail {

class Balancer;
class SchemaFollower;
class ShardQueues;
class ShardThrottle;
class ShardTrash;
class TxnExchange;
struct QueueEnvelope;

class BrokerShard final : public BrokerContext {
 public:
  using Endpoints = std::map<std::string, Endpoint>;

  /// All references outlive it.
  BrokerShard(Runtime& runtime, const NodeConfig& config, PeerChannel& peers);
  ~BrokerShard() override;

  // BrokerContext.
  Runtime& runtime() override { return runtime_; }
  const NodeConfig& config() const override { return config_; }
  const std::shared_ptr<const security::Credentials>& credentials() const override {
    return credentials_;
  }
  bool is_open_access_suspended() const override {
    return config_.security.allow_without_rules && (knows_loss_ || image_has_loss_);
  }
  const Admission& admission() const override { return *admission_; }
  std::vector<BrokerId> plain_links() const override;
  PeerChannel& channel() const { return peers_; }
  LaneCounts lanes() const override { return peers_.lanes(); }
  BrokerId id() const override { return config_.id; }
  const ClusterId& cluster() const override { return identity_.cluster; }
  std::string cluster_for_clients() const override { return identity_.id_for_clients(); }
  ClusterView& controller() override { return *cluster_; }
  const Leaders& leaders() const override { return leaders_; }
  MemoryBudget& memory() override { return request_memory_; }
  Logins& logins() override { return *logins_; }
  RequestMeter& requests() override { return requests_; }
  Partition* find_partition(const PartitionKey& key) override;
  std::vector<Partition*> partitions() const override;
  const coordinator::Registry& coordinators() const override { return *coordinators_; }
  std::vector<BrokerId> alive_brokers() override;
  std::vector<BrokerId> recent_brokers() override;
  Result<Slice> ask_node(Task& task, BrokerId node, std::string_view service,
                         Instant deadline) override;
  Result<ProducerId> new_producer_id(Task& task, Instant deadline) override;
  Result<> hand_over(Task& task, const PartitionKey& key, BrokerId leader, BrokerId to,
                     Instant deadline) override;
  Result<std::string> give_up_doubts(Task& task, const PartitionKey& key, BrokerId on,
                                     Instant deadline) override;
  Result<protocol::BalancingStatus> describe_balancing(Task& task, Instant deadline) override;
  Store* store() override { return store_.get(); }
  Trash& trash() override;
  RaftDriver* driver() override { return driver_.get(); }
  const std::string& directory_failure() const override { return directory_failure_; }
  void post(ShardId to, std::move_only_function<void(BrokerContext&)> what) override {
    shards_.at(to.value).post(runtime_, std::move(what));
  }
  void run(std::string name, std::function<void(Task&)> body) override;
  Jobs& jobs() override { return jobs_; }
  uint64_t next_job() override { return next_job_++; }
  FetchSessions& fetch_sessions() override { return fetch_sessions_; }
  ShareSessions& share_sessions() override { return share_sessions_; }
  Quotas& quotas() override { return quotas_; }
  Audit& audit() override { return *audit_; }
  TopicChecks& topic_checks() override { return topic_checks_; }
  std::set<std::string>& topics_underway() override { return topics_underway_; }
  Notices& notices() override { return notices_; }

  // Lifecycle, in call order.

  /// Recovers the log and starts Raft. `observer`: Node::observe. Errors: as Store::open, but where
  /// the disk fails, now or later, and it is not that of the first data directory: then only this
  /// shard's replicas stop (directory_failure()).
  Result<> open(Task& task, const NodeIdentity& identity, RaftLook observer);
  /// Reports that this shard's data directory has failed, instead of open() or later.
  void go_without_directory(const Error& why);
  /// Starts reconciling this shard with `cluster`. `alive` answers alive_brokers(). `shards`: of
  /// this node, by number.
  void join(const NodeIdentity& node, ClusterView& cluster,
            std::function<std::vector<BrokerId>()> alive, std::vector<Remote<BrokerShard>> shards);
  /// Binds every listener of the configuration, at shard 0's endpoint if `bound` names it. Returns
  /// what was bound. Errors: as Net::listen.
  Result<Endpoints> bind(Task& task, const Endpoints& bound);
  /// This start's registration is applied: the image is not older than this disk's logs.
  void set_registered();
  /// Clients are not told of a broker while it is registered at its address in `apart`, where a
  /// node of another copy of the cluster runs (node/exchange/address_book.h).
  void set_apart(std::map<BrokerId, Endpoint> apart) { apart_ = std::move(apart); }
  void accept_clients();
  /// The broker is about to stop, so this shard takes no leadership back any more.
  void end_leader_return() { returns_leaders_ = false; }
  /// The first step of a shutdown: closes the connections of clients.
  void stop_serving(Task& task);
  void stop_partitions(Task& task);
  void stop_raft(Task& task);
  void close(Task& task);

  // Notifications. None of these waits.

  void set_credentials(std::shared_ptr<const security::Credentials> credentials) {
    credentials_ = std::move(credentials);
  }
  /// Whether this node knows of a loss of metadata that it has not reported yet.
  void set_knows_loss(bool knows) { knows_loss_ = knows; }
  bool knows_loss() const { return knows_loss_; }
  /// Anything in the image may have changed.
  void on_applied();
  /// The image has changed, but no replica is affected unless it belongs to one of `topics`.
  void on_applied(const std::vector<TopicId>& topics);
  void on_link(BrokerId node, bool up);
  void on_sender_gone(BrokerId node);
  /// Call it before the answer of alive_brokers() changes.
  void remember_alive();
  void on_message(const PeerIdentity& from, PeerKind kind, Slice body);
  /// Takes an envelope for any shard of this broker.
  void deliver(BrokerId from, txn::Envelope envelope);
  void deliver(BrokerId from, QueueEnvelope envelope);
  void learn_leaders(std::span<const Leaders::Update> updates);
  /// On shard 0: takes a kLeaders message, and returns its updates. Errors: as Leaders::decode.
  Result<std::vector<Leaders::Update>> receive_leaders(BrokerId from, ByteView body);
  /// On shard 0: sends the leaderships with which a new link to `to` begins.
  void send_first_leaders(BrokerId to);

  Endpoint listener(const std::string& name) const;
  /// Client connections on all listeners of this shard.
  size_t connection_count() const;
  const std::vector<std::pair<PartitionKey, std::string>>& quarantines() const {
    return quarantines_;
  }
  /// For checkers: called with each Raft message from another broker, before Raft receives it.
  std::function<void(const Slice& body)> on_raft_arrival;
  /// The work since the start, for tests that assert how it grows with the cluster.
  struct Counts {
    uint64_t leader_messages_sent = 0;
    uint64_t leader_bytes_sent = 0;
    uint64_t leader_bytes_received = 0;
    uint64_t partitions_reconciled = 0;  ///< Records of the image that reconcile() has examined.
  };
  const Counts& counts() const { return counts_; }
  SchemaFollower& schemas() { return *schemas_; }
  /// Null on all shards but the first, and before join().
  Balancer* balancer() { return balancer_.get(); }
  Remote<BrokerShard> remote() const { return anchor_.from(runtime_.shard()); }

 private:
  std::vector<BrokerId> without_apart(std::vector<BrokerId> brokers) const;
  /// Takes an envelope for another shard of this broker.
  void pass_to_shard(BrokerId from, auto envelope);
  void on_routes_changed();
  /// Computes what depends on the registrations and on the configs of brokers.
  void read_brokers();
  // Reconciling with group 0's metadata (shard/replicas.cc).
  bool is_mine(const PartitionKey& key) const;
  bool is_assigned_here(const PartitionRecord& record) const;
  bool comes_back(const PartitionKey& key, const Partition& partition) const;
  void run_reconciler(Task& task);
  Result<> reconcile(Task& task);
  void run_movers(Task& task);
  void drop_all_replicas(Task& task);
  /// Nothing stands for all topics.
  using TopicSelection = std::optional<std::set<TopicId>>;
  void forget_deleted_topics(const TopicSelection& changed);
  Result<> open_and_close(Task& task, const TopicSelection& changed);
  Result<> open_partition(Task& task, const TopicRecord& topic, int32_t partition);
  void close_partition(Task& task, const PartitionKey& key);
  /// Stops a replica, and before it the coordinator that lives on it.
  void stop_replica(Task& task, Partition& partition);
  void erase_replica(const PartitionKey& key);
  TopicConfig effective_config(const TopicRecord& topic) const;

  // Clearances (shard/survey.cc).
  void start_clearances();
  Result<std::optional<MajorityTime>> survey(Task& task, bool and_apply);
  Result<std::set<TopicId>> find_deleted(Task& task, const std::set<TopicId>& topics);
  void give_configs();

  // The balancer and the throttles (shard/balancing.cc).
  void start_balancing();

  // Requests to a replica on any broker.
  Result<std::string> ask_replica(Task& task, const char* service, const PartitionKey& key,
                                  BrokerId on, const Slice& body, Instant deadline);
  void serve_replica(const char* service, Slice body, Question<Result<Chain>>::Answer answer);

  // Announcing leaders (shard/leaders.cc).
  void on_leadership(Partition& partition);
  void announce(const PartitionKey& key, Leadership leadership);
  bool must_report(const PartitionKey& key, const Leadership& known, BrokerId to) const;
  void send_leaders(BrokerId to, const Slice& body);
  void send_leaders_to_new_brokers();
  void run_announcer(Task& task);

  Runtime& runtime_;
  const NodeConfig& config_;
  PeerChannel& peers_;
  std::shared_ptr<const security::Credentials> credentials_;
  const std::unique_ptr<Admission> admission_;
  NodeIdentity identity_;
  ClusterView* cluster_ = nullptr;
  std::function<std::vector<BrokerId>()> alive_;
  std::map<BrokerId, Instant> last_alive_;
  std::map<BrokerId, Endpoint> apart_;
  std::vector<Remote<BrokerShard>> shards_;
  std::string directory_failure_;
  std::unique_ptr<Store> store_;
  std::shared_ptr<ShardThrottle> throttle_;
  std::unique_ptr<RaftDriver> driver_;
  Mutex heavy_;                            ///< PartitionOptions::heavy.
  std::unique_ptr<ClusterSurvey> survey_;  ///< On shard 0.
  std::shared_ptr<Balancer> balancer_;     ///< On shard 0.
  ShardClearances clearances_{runtime_, [this](Task& t, bool apply) { return survey(t, apply); }};
  TopicChecks topic_checks_{*this, std::bind_front(&BrokerShard::find_deleted, this)};
  bool owes_rewind_ = false;    ///< Controller::owes_rewind, at the last survey.
  bool configs_given_ = false;  ///< The partitions have the configs of the present image.
  bool knows_loss_ = false;
  bool image_has_loss_ = false;  ///< has_unconfirmed_loss().
  ConfigMap broker_configs_;     ///< keeping_configs() of this broker.
  ScanBudget scans_{runtime_};
  const std::unique_ptr<SchemaFollower> schemas_;
  const std::unique_ptr<TxnExchange> txn_exchange_;
  const std::unique_ptr<ShardQueues> queues_;
  std::map<PartitionKey, std::unique_ptr<Partition>> partitions_;
  const std::unique_ptr<Logins> logins_;
  ImageTopics image_topics_;
  const std::unique_ptr<coordinator::Registry> coordinators_;
  std::unique_ptr<RequestHandler> handler_;
  MemoryBudget request_memory_;
  RequestMeter requests_;
  std::map<std::string, std::unique_ptr<Server>> servers_;
  Leaders leaders_;  ///< Leaders of all partitions, wherever they live.
  std::map<PartitionKey, uint64_t> leader_versions_;
  /// The partitions of which any broker may believe that this broker leads them.
  std::set<PartitionKey> named_leader_;
  std::set<PartitionKey> announce_;
  WaitQueue announce_wake_;
  WaitQueue reconcile_wake_;
  WaitQueue movers_wake_;
  bool stopping_ = false;
  bool returns_leaders_ = true;
  bool reconcile_wanted_ = true;
  TopicSelection changed_topics_;    ///< The next reconciliation examines these.
  std::set<TopicId> topics_seen_;    ///< The image's topics at the last reconciliation.
  std::set<BrokerId> brokers_seen_;  ///< Registered brokers that were sent our leaderships.
  /// Topics in the image when this start's registration was applied.
  std::set<TopicId> old_topics_;
  bool registered_ = false;
  std::vector<std::pair<PartitionKey, std::string>> quarantines_;
  Mutex producer_ids_;  ///< Serialises requests for producer id blocks.
  int64_t next_producer_id_ = 0;
  int64_t producer_ids_left_ = 0;
  std::set<std::string> topics_underway_;
  Notices notices_;
  Jobs jobs_;
  FetchSessions fetch_sessions_;
  ShareSessions share_sessions_{runtime_.shard(), runtime_.shard_count()};
  Quotas quotas_;
  const std::unique_ptr<Audit> audit_;
  const std::unique_ptr<ShardTrash> trash_;
  uint64_t next_job_ = 0;
  Counts counts_;
  Anchor<BrokerShard> anchor_{*this};
  Scope scope_;
};

}  // namespace taffrail
