// One shard of a broker: the partitions that live on it, their write-ahead log and Raft, and the
// clients that it accepted. Everything a request handler may use is here; what only shard 0 has
// (the links to other brokers, group 0) is reached through `peers` and `cluster`.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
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
#include "net/memory_budget.h"
#include "net/peer_channel.h"
#include "node/shard/clearances.h"
#include "node/shard/image_topics.h"
#include "node/startup/identity.h"
#include "runtime/remote.h"
#include "runtime/sync.h"
#include "storage/store.h"
#include "txn/messages.h"

namespace taffrail {

namespace mirror {
class Service;
}
namespace tier {
class Service;
}
class Balancer;
class LeaderAnnouncer;
class Listeners;
class Reconciler;
class SchemaFollower;
class ShardQueues;
class ShardThrottle;
class ShardTrash;
class TxnExchange;
struct QueueEnvelope;

class BrokerShard final : public BrokerContext {
 public:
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
  PeerChannel& channel() const override { return peers_; }
  BrokerId id() const override { return config_.id; }
  const ClusterId& cluster() const override { return identity_.cluster; }
  std::string cluster_for_clients() const override { return identity_.id_for_clients(); }
  ClusterView& controller() override { return *cluster_; }
  const Leaders& leaders() const override;
  MemoryBudget& memory() override { return request_memory_; }
  Logins& logins() override { return *logins_; }
  RequestMeter& requests() override { return requests_; }
  Partition* find_partition(const PartitionKey& key) override;
  std::vector<Partition*> partitions() const override;
  const coordinator::Registry& coordinators() const override { return *coordinators_; }
  std::vector<BrokerId> alive_brokers() override;
  std::vector<BrokerId> recent_brokers() override;
  ProducerIds& producer_ids() override { return *producer_ids_; }
  Result<> hand_over(Task& task, const PartitionKey& key, BrokerId leader, BrokerId to,
                     Urgency urgency, Instant deadline) override;
  Result<std::string> give_up_doubts(Task& task, const PartitionKey& key, BrokerId on,
                                     Instant deadline) override;
  Result<protocol::BalancingStatus> describe_balancing(Task& task, Instant deadline) override;
  Store* store() override { return store_.get(); }
  Trash& trash() override;
  Mirrors& mirrors() override;
  Tiers& tiers() override;
  Clearances& shard_clearances() override { return clearances_; }
  RaftDriver* driver() override { return driver_.get(); }
  const std::string& directory_failure() const override { return directory_failure_; }
  void post(ShardId to, std::move_only_function<void(BrokerContext&)> what) override {
    shards_.at(to.value).post(runtime_, std::move(what));
  }
  void run(std::string name, std::function<void(Task&)> body) override;
  Jobs& jobs() override { return jobs_; }
  FetchSessions& fetch_sessions() override { return fetch_sessions_; }
  SessionWatches& session_watches() override { return *session_watches_; }
  ShareSessions& share_sessions() override { return share_sessions_; }
  Connections& connections() override { return *connections_; }
  Quotas& quotas() override { return quotas_; }
  Audit& audit() override { return *audit_; }
  TopicChecks& topic_checks() override { return topic_checks_; }
  std::set<std::string>& topics_underway() override { return topics_underway_; }
  size_t& spare_fibers() override { return spare_fibers_; }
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

  /// The node's disks have gone back in time. Returns once all logs are durably in doubt.
  Result<> go_back(Task& task);
  /// While this is set, a log that is missing may have been lost, and begins in doubt.
  void set_went_back(bool went_back);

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

  /// For checkers: called with each Raft message from another broker, before Raft receives it.
  std::function<void(const Slice& body)> on_raft_arrival;

  LeaderAnnouncer& announcer() { return *announcer_; }
  Listeners& listeners() { return *listeners_; }
  const Reconciler& reconciler() const { return *reconciler_; }
  SchemaFollower& schemas() { return *schemas_; }
  /// Null on all shards but the first, and before join().
  Balancer* balancer() { return balancer_.get(); }
  Remote<BrokerShard> remote() const { return anchor_.from(runtime_.shard()); }

 private:
  std::vector<BrokerId> without_apart(std::vector<BrokerId> brokers) const;
  /// Takes an envelope for another shard of this broker.
  void pass_to_shard(BrokerId from, auto envelope);
  void on_routes_changed();
  void begin_leading();
  /// Computes what depends on the registrations and on the configs of brokers.
  void read_brokers();

  // Clearances (shard/survey.cc).
  void start_clearances();
  Result<std::optional<MajorityTime>> survey(Task& task, bool and_apply);
  Result<std::set<TopicId>> find_deleted(Task& task, const std::set<TopicId>& topics);

  // The balancer, the throttles and moves (shard/balancing.cc).
  void start_balancing();
  void run_movers(Task& task);
  void on_leadership(Partition& partition);

  // Requests to a replica on any broker.
  Result<std::string> ask_replica(Task& task, const char* service, const PartitionKey& key,
                                  BrokerId on, const Slice& body, Instant deadline);
  void serve_replica(const char* service, Slice body, Question<Result<Chain>>::Answer answer);

  Runtime& runtime_;
  const NodeConfig& config_;
  PeerChannel& peers_;
  std::shared_ptr<const security::Credentials> credentials_;
  const std::unique_ptr<Admission> admission_;
  const std::unique_ptr<Connections> connections_;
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
  std::unique_ptr<ClusterSurvey> survey_;  ///< On shard 0.
  std::shared_ptr<Balancer> balancer_;     ///< On shard 0.
  ShardClearances clearances_{runtime_, [this](Task& t, bool apply) { return survey(t, apply); }};
  TopicChecks topic_checks_{*this, std::bind_front(&BrokerShard::find_deleted, this)};
  bool owes_rewind_ = false;  ///< Controller::owes_rewind, at the last survey.
  bool knows_loss_ = false;
  bool image_has_loss_ = false;  ///< has_unconfirmed_loss().
  ConfigMap broker_configs_;     ///< keeping_configs() of this broker.
  const std::unique_ptr<SchemaFollower> schemas_;
  const std::unique_ptr<mirror::Service> mirrors_;
  const std::unique_ptr<tier::Service> tiers_;
  const std::unique_ptr<TxnExchange> txn_exchange_;
  const std::unique_ptr<ShardQueues> queues_;
  std::unique_ptr<Reconciler> reconciler_;  ///< Its replicas outlive their coordinators.
  const std::unique_ptr<Logins> logins_;
  ImageTopics image_topics_;
  const std::unique_ptr<coordinator::Registry> coordinators_;
  MemoryBudget request_memory_;
  RequestMeter requests_;
  const std::unique_ptr<Listeners> listeners_;
  const std::unique_ptr<LeaderAnnouncer> announcer_;
  WaitQueue movers_wake_;
  bool stopping_ = false;
  bool returns_leaders_ = true;
  std::unique_ptr<ProducerIds> producer_ids_;  ///< Null before join().
  std::set<std::string> topics_underway_;
  size_t spare_fibers_ = 128;
  Notices notices_;
  Jobs jobs_;
  uint64_t metadata_changes_ = 0;
  FetchSessions fetch_sessions_;
  const std::unique_ptr<SessionWatches> session_watches_;
  ShareSessions share_sessions_{runtime_.shard(), runtime_.shard_count()};
  Quotas quotas_;
  const std::unique_ptr<Audit> audit_;
  const std::unique_ptr<ShardTrash> trash_;
  Anchor<BrokerShard> anchor_{*this};
  Scope scope_;
};

}  // namespace taffrail
