#include "node/shard/shard.h"

#include <algorithm>

#include "api/access/audit.h"
#include "api/access/connections.h"
#include "api/access/logins.h"
#include "api/producer_ids.h"
#include "api/session_watches.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "coordinator/kinds.h"
#include "mirror/service.h"
#include "net/admission.h"
#include "node/balance/leader_return.h"
#include "node/exchange/raft_gate.h"
#include "node/exchange/txn_exchange.h"
#include "node/schema_follower.h"
#include "node/shard/announcer.h"
#include "node/shard/coordinator_kinds.h"
#include "node/shard/listeners.h"
#include "node/shard/queues.h"
#include "node/shard/reconciler.h"
#include "node/shard/trash.h"
#include "node/startup/shard_count.h"
#include "node/token_upkeep.h"
#include "security/credentials.h"
#include "tier/service.h"

namespace taffrail {
namespace {

const NoteKind kNoteDirectoryFailed("node.directory_failed");

// What group 0 knows of a partition's replicas, in the form in which Raft takes it. The result has
// no revision if the image does not have the partition.
Assignment assignment_of(const ClusterImage& image, const Leaders& leaders,
                         const PartitionKey& key) {
  const PartitionRecord* record = image.find_partition(key);
  if (record == nullptr) return {};
  Assignment assignment{.revision = record->revision,
                        .finished = record->moving() ? record->original : record->replicas};
  if (record->moving()) assignment.moving = record->everywhere();
  for (const ReplicaId& replica : record->everywhere()) {
    const BrokerRecord* broker = image.find_broker(replica.node);
    if (broker == nullptr || broker->replica_of(key) != replica) assignment.lost.push_back(replica);
  }
  if (const Leadership* known = leaders.find(key)) assignment.led_in = known->epoch;
  return assignment;
}

}  // namespace

BrokerShard::BrokerShard(Runtime& runtime, const NodeConfig& config, PeerChannel& peers)
    : runtime_(runtime),
      config_(config),
      peers_(peers),
      credentials_(std::make_shared<security::Credentials>()),
      admission_(std::make_unique<Admission>(runtime)),
      connections_(std::make_unique<Connections>(*this)),
      schemas_(std::make_unique<SchemaFollower>(*this)),
      mirrors_(std::make_unique<mirror::Service>(*this)),
      tiers_(tier::make_service(*this)),
      txn_exchange_(std::make_unique<TxnExchange>(
          *this, peers, [this](txn::Envelope envelope) { deliver(id(), std::move(envelope)); })),
      queues_(std::make_unique<ShardQueues>(
          *this, config, peers,
          [this](QueueEnvelope envelope) { deliver(id(), std::move(envelope)); })),
      logins_(std::make_unique<Logins>()),
      coordinators_(std::make_unique<coordinator::Registry>(coordinator_kinds(
          {runtime, config, image_topics_, *txn_exchange_, queues_->exchange()}))),
      request_memory_(runtime, config.server.memory / runtime.shard_count()),
      listeners_(std::make_unique<Listeners>(
          *this, *admission_,
          [this](ShardId to, MovingConnection connection) {
            shards_[to.value].post(runtime_,
                                   [moving = std::move(connection)](BrokerShard& there) mutable {
                                     there.listeners_->adopt(std::move(moving));
                                   });
          })),
      announcer_(std::make_unique<LeaderAnnouncer>(
          runtime, config.id, peers,
          [this](ShardId to, auto what) {
            shards_[to.value].post(runtime_, [what = std::move(what)](BrokerShard& s) mutable {
              what(*s.announcer_);
            });
          },
          [this] { on_routes_changed(); })),
      jobs_(runtime),
      fetch_sessions_(runtime.random(),
                      {.sessions = std::max<size_t>(1, 1000 / runtime.shard_count())},
                      runtime.shard(), runtime.shard_count()),
      session_watches_(std::make_unique<SessionWatches>()),
      audit_(std::make_unique<Audit>(*this)),
      trash_(std::make_unique<ShardTrash>(*this, identity_.replica, broker_configs_, clearances_,
                                          [this](const TopicId& topic) { on_applied({topic}); })) {
  reconciler_ = std::make_unique<Reconciler>(
      runtime, config,
      Reconciler::Needs{identity_.replica, broker_configs_, *announcer_, *trash_, *coordinators_,
                        *txn_exchange_, *queues_, clearances_, schemas_->cache(), notices_,
                        [this](Partition& partition) { on_leadership(partition); },
                        [this](Partition& partition) {
                          mirrors_->on_leadership(partition);
                          tiers_->on_leadership(partition);
                        },
                        [this](Partition& partition) { tiers_->attach(partition); }});
}
BrokerShard::~BrokerShard() = default;

Mirrors& BrokerShard::mirrors() { return *mirrors_; }
Tiers& BrokerShard::tiers() { return *tiers_; }
Trash& BrokerShard::trash() { return *trash_; }
const Leaders& BrokerShard::leaders() const { return announcer_->leaders(); }

Result<> BrokerShard::open(Task& task, const NodeIdentity& identity, RaftLook observer) {
  identity_ = identity;
  const StoreOptions options = store_options(config_, identity_, runtime_.shard());
  // The first directory holds the node's identity, so the broker cannot run without it.
  const bool needed = runtime_.directory() == 0;
  auto opened = needed ? Store::open(task, runtime_, options)
                       : Store::open(task, runtime_, options,
                                     [this](const Error& why) { go_without_directory(why); });
  if (!opened && !needed && opened.error().code == Errc::kIo) {
    go_without_directory(opened.error());
    return {};
  }
  store_ = TRY(std::move(opened));
  for (const Damage& damage : store_->recovery().damage)
    runtime_.log().error("storage",
                         "damage found at start: {}. Any records that it has made unreadable are "
                         "repaired from the other replicas if those have them",
                         damage.text());

  DriverOptions raft;
  raft.heartbeat_interval = config_.raft.heartbeat;
  raft.election_timeout_min = config_.raft.election_min;
  raft.election_timeout_max = config_.raft.election_max;
  raft.unclean = config_.unclean;
  raft.append_entries_max = config_.raft.append_entries_max;
  driver_ = std::make_unique<RaftDriver>(runtime_, *store_, peers_, identity_.replica, raft);
  driver_->on_quarantine = std::bind_front(&Reconciler::on_quarantine, reconciler_.get());
  driver_->assignment_of = [this](const PartitionKey& key) {
    return cluster_ == nullptr ? Assignment{} : assignment_of(cluster_->image(), leaders(), key);
  };
  driver_->on_step = std::move(observer);
  driver_->set_serving(false);
  driver_->start();
  return {};
}

void BrokerShard::go_without_directory(const Error& why) {
  if (!directory_failure_.empty()) return;
  directory_failure_ = why.text();
  runtime_.note(kNoteDirectoryFailed, [&](Note& note) {
    note.says("gives up data directory {} and its {} replicas: {}", runtime_.directory() + 1,
              reconciler_->replicas().size(), directory_failure_);
    for (const auto& [key, partition] : reconciler_->replicas())
      note.about(subject::log(key.text()));
  });
  runtime_.log().error(
      "node",
      "data directory {} ({}) has failed: {}. The replicas in it are offline, and the broker "
      "continues with its other directories. Repair or replace the disk, and restart the broker",
      runtime_.directory() + 1,
      runtime_.directory() < config_.data_dirs.size() ? config_.data_dirs[runtime_.directory()]
                                                      : std::string(),
      directory_failure_);
  reconciler_->on_directory_failed();
}

void BrokerShard::join(const NodeIdentity& node, ClusterView& cluster,
                       std::function<std::vector<BrokerId>()> alive,
                       std::vector<Remote<BrokerShard>> shards) {
  identity_.cluster = node.cluster;
  identity_.alias = node.alias;
  cluster_ = &cluster;
  image_topics_.set(cluster, config_);
  read_brokers();
  alive_ = std::move(alive);
  shards_ = std::move(shards);
  producer_ids_ = std::make_unique<ProducerIds>(cluster, config_.id);
  announcer_->join(cluster);
  reconciler_->join(cluster, store_.get(), driver_.get());
  start_clearances();
  start_balancing();
  runtime_.spawn(scope_, "node/reconciler", [this](Task& t) { reconciler_->run(t); });
  runtime_.spawn(scope_, "node/trash", [this](Task& t) { trash_->run(t); });
  runtime_.spawn(scope_, "node/announcer", [this](Task& t) { announcer_->run(t); });
  runtime_.spawn(scope_, "node/movers", [this](Task& t) { run_movers(t); });
  runtime_.spawn(scope_, "txn/exchange", [this](Task& t) { txn_exchange_->run(t); });
  runtime_.spawn(scope_, "queue/exchange", [this](Task& t) { queues_->exchange().run(t); });
  queues_->on_applied();
}

void BrokerShard::set_registered() {
  announcer_->set_registered();
  reconciler_->set_registered();
  mirrors_->set_registered();
  tiers_->set_registered();
  clearances_.learn_time();
  on_applied();
}

void BrokerShard::accept_clients() {
  start_token_upkeep(*this);
  begin_leading();
  // A clock that is behind must be found out before it stamps anything for a client.
  run("node/accept", [this](Task& task) {
    (void)clearances_.time_tried().wait(task, runtime_.now() + 3_s);
    // After a restart of all brokers, clients still use those that this one has not heard yet.
    for (const auto& [id, record] : cluster_->image().brokers()) last_alive_[id] = runtime_.now();
    listeners_->accept_clients();
    schemas_->on_accepting_clients();
    if (config_.leader_return)
      run_leader_return(
          task, *this, peers_, [this] { return returns_leaders_; },
          [this](const PartitionKey& key) { return announcer_->has_led(key); }, metadata_changes_);
  });
}

// The replicas have left elections to the others so far.
void BrokerShard::begin_leading() {
  if (!driver_) return;
  driver_->set_serving(true);
  if (!takes_replicas(cluster_->image(), config_.id)) return;
  for (const auto& [key, partition] : reconciler_->replicas())
    if (const PartitionRecord* record = cluster_->image().find_partition(key);
        record != nullptr && record->replicas.front() == identity_.replica &&
        partition->group() != nullptr && partition->leader() == kNoBroker)
      partition->group()->campaign_soon();
}

Result<> BrokerShard::go_back(Task& task) {
  set_went_back(true);
  if (!store_ || !driver_ || !directory_failure_.empty()) return {};
  store_->doubt_all();
  driver_->doubt_all();
  const Result<> durable = store_->wal().wait_durable(task, store_->wal().last());
  return directory_failure_.empty() ? durable : Result<>();
}

void BrokerShard::set_went_back(bool went_back) {
  if (!store_ || !driver_) return;
  store_->set_lacks_logs(went_back);
  if (went_back) driver_->least_lost_term = Term(narrow_floor(runtime_.wall_now()));
}

void BrokerShard::stop_serving(Task& task) {
  end_leader_return();
  listeners_->stop(task);
}

void BrokerShard::stop_partitions(Task& task) {
  stopping_ = true;
  jobs_.stop(task);
  scope_.cancel();
  scope_.join(task);
  mirrors_->stop(task);
  tiers_->stop(task);
  if (survey_) survey_->stop(task);
  reconciler_->stop(task);
}

void BrokerShard::stop_raft(Task& task) {
  if (driver_) driver_->stop(task);
}

void BrokerShard::close(Task& task) {
  driver_.reset();
  if (store_) store_->close(task);
  store_.reset();
}

void BrokerShard::read_brokers() {
  const ClusterImage& image = cluster_->image();
  broker_configs_ = keeping_configs(image, config_.id, config_.static_configs);
  connections_->configure(broker_configs_);
  clearances_.set_expiries(longest_expiries(image));
  image_has_loss_ = has_unconfirmed_loss(image);
}

void BrokerShard::on_applied() {
  if (cluster_ != nullptr) read_brokers();
  reconciler_->examine_all();
  on_applied({});
}

void BrokerShard::on_applied(const std::vector<TopicId>& topics) {
  ++metadata_changes_;
  image_topics_.on_applied();
  if (cluster_ != nullptr) queues_->on_applied();
  if (survey_) survey_->on_applied();
  reconciler_->on_applied(topics);
  mirrors_->on_applied();
  tiers_->on_applied();
  movers_wake_.notify_all();
}

void BrokerShard::on_link(BrokerId node, bool up) {
  if (!up)
    for (const auto& [key, partition] : reconciler_->replicas()) partition->on_link_broken(node);
  if (driver_) driver_->on_link(node, up);
  on_routes_changed();
}

void BrokerShard::on_routes_changed() {
  txn_exchange_->on_routes_changed();
  queues_->exchange().on_routes_changed();
}

void BrokerShard::remember_alive() {
  if (!alive_) return;
  for (const BrokerId id : alive_()) last_alive_[id] = runtime_.now();
}

std::vector<BrokerId> BrokerShard::without_apart(std::vector<BrokerId> brokers) const {
  for (const auto& [id, at] : apart_)
    if (const BrokerRecord* record = cluster_->image().find_broker(id);
        record != nullptr && record->internal == at)
      std::erase(brokers, id);
  return brokers;
}

std::vector<BrokerId> BrokerShard::alive_brokers() { return without_apart(alive_()); }

std::vector<BrokerId> BrokerShard::recent_brokers() {
  constexpr Duration kRecent = 9_s;  // The default of Kafka's broker.session.timeout.ms.
  remember_alive();
  const auto is_recent = [&](Instant at) { return runtime_.now() - at < kRecent; };
  std::vector<BrokerId> recent;
  for (const auto& [id, record] : cluster_->image().brokers()) {
    const auto alive = last_alive_.find(id);
    // A broker that falls silent stops being alive without any event.
    const std::optional<Instant> heard = driver_ ? driver_->last_heard(id) : std::nullopt;
    if ((alive != last_alive_.end() && is_recent(alive->second)) || (heard && is_recent(*heard)))
      recent.push_back(id);
  }
  return without_apart(std::move(recent));
}

void BrokerShard::on_sender_gone(BrokerId node) {
  if (driver_) remember_alive();
  for (const auto& [key, partition] : reconciler_->replicas()) partition->on_link_broken(node);
  if (driver_) driver_->on_sender_gone(node);
}

void BrokerShard::on_message(const PeerIdentity& from, PeerKind kind, Slice body) {
  if (on_raft_arrival && kind == PeerKind::kRaft) on_raft_arrival(body);
  if (driver_) driver_->on_message(from, kind, std::move(body));
}

void BrokerShard::pass_to_shard(BrokerId from, auto envelope) {
  const ShardId to = envelope.to;
  // The sender may know this broker from a run with more shards. It will ask again.
  if (to.value >= shards_.size()) return;
  shards_[to.value].post(runtime_, [from, envelope = std::move(envelope)](BrokerShard& s) mutable {
    s.deliver(from, std::move(envelope));
  });
}

void BrokerShard::deliver(BrokerId from, txn::Envelope envelope) {
  if (envelope.to != runtime_.shard()) return pass_to_shard(from, std::move(envelope));
  txn_exchange_->receive(from, std::move(envelope));
}

void BrokerShard::deliver(BrokerId from, QueueEnvelope envelope) {
  if (envelope.to != runtime_.shard()) return pass_to_shard(from, std::move(envelope));
  queues_->exchange().receive(from, std::move(envelope));
}

std::vector<BrokerId> BrokerShard::plain_links() const {
  const auto* gate = dynamic_cast<const RaftGate*>(&peers_);
  return gate == nullptr ? std::vector<BrokerId>() : gate->links().plain_links();
}

std::vector<Partition*> BrokerShard::partitions() const {
  std::vector<Partition*> out;
  for (const auto& [key, partition] : reconciler_->replicas()) out.push_back(partition.get());
  return out;
}

void BrokerShard::run(std::string name, std::function<void(Task&)> body) {
  if (!stopping_) runtime_.spawn(scope_, std::move(name), std::move(body));
}

Partition* BrokerShard::find_partition(const PartitionKey& key) {
  const auto it = reconciler_->replicas().find(key);
  return it == reconciler_->replicas().end() ? nullptr : it->second.get();
}

Result<> BrokerShard::hand_over(Task& task, const PartitionKey& key, BrokerId leader, BrokerId to,
                                Urgency urgency, Instant deadline) {
  const bool is_ordered =
      urgency == Urgency::kOrdered && feature_level(cluster_->image(), kFormatVersion) >= 5;
  TRY(ask_replica(task, "transfer", key, leader, RaftDriver::transfer_question(key, to, is_ordered),
                  deadline));
  return {};
}

Result<std::string> BrokerShard::give_up_doubts(Task& task, const PartitionKey& key, BrokerId on,
                                                Instant deadline) {
  return ask_replica(task, "give-up", key, on, RaftDriver::give_up_question(key, alive_()),
                     deadline);
}

// Calls one of RaftDriver::kServices whose response is a text, or empty.
Result<std::string> BrokerShard::ask_replica(Task& task, const char* service,
                                             const PartitionKey& key, BrokerId on,
                                             const Slice& body, Instant deadline) {
  if (on != config_.id) {
    const Slice text = TRY(peers_.call(task, on, service, {body}, deadline));
    return std::string(as_text(text));
  }
  Question<Result<Chain>> question(runtime_);
  shards_.at(shard_of(key, runtime_.shape()).value)
      .post(runtime_, [service, body, answer = question.answer()](BrokerShard& s) {
        s.serve_replica(service, body, answer);
      });
  const Result<Chain> done = TRY(question.wait(task, deadline));
  if (!done) return std::unexpected(done.error());
  return done->empty() ? std::string() : std::string(as_text(done->front()));
}

void BrokerShard::serve_replica(const char* service, Slice body,
                                Question<Result<Chain>>::Answer answer) {
  if (stopping_) return answer.give(runtime_, fail(Errc::kUnavailable, "this broker is stopping"));
  runtime_.spawn(scope_, "node/replica",
                 [this, service, body = std::move(body), answer = std::move(answer)](Task& task) {
                   Result<Chain> made =
                       fail(Errc::kUnavailable, "this shard's data directory has failed");
                   if (driver_) made = driver_->serve(task, service, body);
                   answer.give(runtime_, std::move(made));
                 });
}

}  // namespace taffrail
