#include "node/shard.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/dispatch.h"
#include "base/plant.h"
#include "controller/config_layers.h"
#include "controller/features.h"
#include "controller/setting_keys.h"
#include "node/assignment.h"
#include "node/coordinator_kinds.h"
#include "node/leader_return.h"
#include "node/retiring.h"
#include "node/shard_count.h"
#include "node/txn_exchange.h"

namespace taffrail {
namespace {

// In the order of their ids. A topic that is created between two turns may be left out, but its
// creation asks for another pass.
void for_each_topic_in_turns(Task& task, const ClusterView& cluster,
                             const std::function<void(const TopicRecord&)>& visit) {
  constexpr size_t kPartitionsPerTurn = 1000;
  size_t partitions = 0;
  for (auto at = cluster.image().topics().begin(); at != cluster.image().topics().end();) {
    const TopicId id = at->first;
    visit(at->second);
    partitions += at->second.partitions.size();
    ++at;
    if (partitions < kPartitionsPerTurn) continue;
    partitions = 0;
    const LowPriority low_priority(task);
    task.scheduler().yield(task);
    at = cluster.image().topics().upper_bound(id);
  }
}

}  // namespace

BrokerShard::BrokerShard(Runtime& runtime, const NodeConfig& config, PeerChannel& peers)
    : runtime_(runtime),
      config_(config),
      peers_(peers),
      txn_exchange_(std::make_unique<TxnExchange>(
          *this, peers, [this](txn::Envelope envelope) { deliver(id(), std::move(envelope)); })),
      coordinators_(coordinator_kinds({runtime, config, image_topics_, *txn_exchange_})),
      request_memory_(runtime, config.server.memory / runtime.shard_count()),
      jobs_(runtime),
      fetch_sessions_(runtime.random(),
                      {.sessions = std::max<size_t>(1, 1000 / runtime.shard_count())}) {}
BrokerShard::~BrokerShard() = default;

Result<> BrokerShard::open(Task& task, const NodeIdentity& identity, Look look) {
  identity_ = identity;
  const StoreOptions options = store_options(config_, identity_, runtime_.shard());
  const bool bug_m57 = PLANT("M57 any failed data directory stops the broker");
  // The cluster's identity stands in the first directory: without that there is no broker.
  const bool needed = runtime_.directory() == 0 || bug_m57;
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
                         "damage found at start: {}. It is kept, not served, and repaired from the "
                         "other replicas where they have it",
                         damage.text());

  DriverOptions raft;
  raft.heartbeat_interval = config_.raft.heartbeat;
  raft.election_timeout_min = config_.raft.election_min;
  raft.election_timeout_max = config_.raft.election_max;
  raft.unclean = config_.unclean;
  raft.append_entries_max = config_.raft.append_entries_max;
  driver_ = std::make_unique<RaftDriver>(runtime_, *store_, peers_, identity_.replica, raft);
  driver_->on_quarantine = [this](const PartitionKey& key, const std::string& invariant) {
    quarantines_.push_back({key, invariant});
  };
  driver_->assignment_of = [this](const PartitionKey& key) {
    return cluster_ == nullptr ? Assignment{} : assignment_of(cluster_->image(), leaders_, key);
  };
  driver_->on_step = std::move(look);
  driver_->start();
  return {};
}

void BrokerShard::go_without_directory(const Error& why) {
  if (!directory_failure_.empty()) return;
  directory_failure_ = why.text();
  runtime_.log().error("node",
                       "data directory {} ({}) has failed: {}. Its replicas stop here, the broker "
                       "goes on with those of its other "
                       "directories. Repair or replace the disk, and start the broker again",
                       runtime_.directory() + 1,
                       runtime_.directory() < config_.data_dirs.size()
                           ? config_.data_dirs[runtime_.directory()]
                           : std::string(),
                       directory_failure_);
  reconcile_wanted_ = true;
  reconcile_wake_.notify_all();
}

// Nothing more becomes durable here, so nothing more is acknowledged and other replicas lead. The
// logs stay untouched.
void BrokerShard::let_go_of_replicas(Task& task) {
  if (driver_) driver_->stop(task);
  while (!partitions_.empty()) {
    const auto it = partitions_.begin();
    const PartitionKey key = it->first;
    stop_replica(task, *it->second);
    on_leadership(*it->second);
    erase_replica(key);
  }
}

void BrokerShard::join(const NodeIdentity& node, ClusterView& cluster,
                       std::function<std::vector<BrokerId>()> alive,
                       std::vector<Remote<BrokerShard>> shards) {
  identity_.cluster = node.cluster;
  identity_.alias = node.alias;
  cluster_ = &cluster;
  image_topics_.set(cluster);
  alive_ = std::move(alive);
  shards_ = std::move(shards);
  handler_ = make_request_handler(*this);
  start_clearances();
  runtime_.spawn(scope_, "node/reconciler", [this](Task& t) { run_reconciler(t); });
  runtime_.spawn(scope_, "node/announcer", [this](Task& t) { run_announcer(t); });
  runtime_.spawn(scope_, "node/movers", [this](Task& t) { run_movers(t); });
  runtime_.spawn(scope_, "txn/exchange", [this](Task& t) { txn_exchange_->run(t); });
}

Result<BrokerShard::Endpoints> BrokerShard::bind(Task& task, const Endpoints& bound) {
  Endpoints got;
  const uint32_t shards = runtime_.shard_count();
  ServerOptions options;
  options.frame_size_max = static_cast<uint32_t>(config_.server.request_bytes_max);
  options.connections_max = (config_.server.connections_max + shards - 1) / shards;
  options.idle_max = config_.server.idle_max;
  options.memory = &request_memory_;
  options.move_after = config_.server.move_after;
  options.move = [this](ShardId to, MovingConnection connection) {
    shards_[to.value].post(runtime_, [moving = std::move(connection)](BrokerShard& there) mutable {
      const auto server = there.servers_.find(moving.info.listener);
      if (server != there.servers_.end()) server->second->adopt(std::move(moving));
    });
  };
  for (const auto& [name, listener] : config_.listeners) {
    auto server = std::make_unique<Server>(runtime_, name, *handler_, options);
    Endpoint at = listener.bind;
    if (const auto known = bound.find(name); known != bound.end()) at.port = known->second.port;
    TRY(server->bind(task, at));
    got[name] = server->local();
    servers_[name] = std::move(server);
  }
  return got;
}

void BrokerShard::set_registered() {
  registered_ = true;
  clearances_.learn_time();
  for (const auto& [id, topic] : cluster_->image().topics()) old_topics_.insert(id);
  on_applied();
}

void BrokerShard::accept_clients() {
  // A clock that is behind must be found out before it stamps anything for a client.
  run("node/accept", [this](Task& task) {
    (void)clearances_.time_tried().wait(task, runtime_.now() + 3_s);
    // After a restart of all brokers, clients still use those that this one has not heard yet.
    for (const auto& [id, record] : cluster_->image().brokers()) last_alive_[id] = runtime_.now();
    for (auto& [name, server] : servers_) server->accept_clients();
    if (config_.leader_return)
      run_leader_return(task, *this, peers_, [this] { return returns_leaders_; });
  });
}

void BrokerShard::stop_serving(Task& task) {
  end_leader_return();
  for (auto& [name, server] : servers_) server->stop(task);
  servers_.clear();
}

void BrokerShard::stop_partitions(Task& task) {
  stopping_ = true;
  jobs_.stop(task);
  scope_.cancel();
  scope_.join(task);
  if (survey_) survey_->stop(task);
  coordinators_.stop_all(task);
  for (auto& [key, partition] : partitions_) partition->stop(task);
  partitions_.clear();
  coordinators_.clear();
}

void BrokerShard::stop_raft(Task& task) {
  if (driver_) driver_->stop(task);
}

void BrokerShard::close(Task& task) {
  driver_.reset();
  handler_.reset();
  if (store_) store_->close(task);
  store_.reset();
}

void BrokerShard::on_applied() {
  image_topics_.on_applied();
  configs_given_ = false;
  if (survey_) survey_->on_applied();
  reconcile_wanted_ = true;
  reconcile_wake_.notify_all();
  movers_wake_.notify_all();
}

void BrokerShard::on_link(BrokerId node, bool up) {
  if (!up)
    for (const auto& [key, partition] : partitions_) partition->on_link_broken(node);
  if (driver_) driver_->on_link(node, up);
  txn_exchange_->on_routes_changed();
}

void BrokerShard::remember_alive() {
  if (!alive_) return;
  for (const BrokerId id : alive_()) last_alive_[id] = runtime_.now();
}

std::vector<BrokerId> BrokerShard::without_apart(std::vector<BrokerId> brokers) const {
  if (PLANT("N72 clients of a restored backup are sent to its original")) return brokers;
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
  for (const auto& [key, partition] : partitions_) partition->on_link_broken(node);
  if (driver_) driver_->on_sender_gone(node);
}

void BrokerShard::on_message(const PeerIdentity& from, PeerKind kind, Slice body) {
  if (driver_) driver_->on_message(from, kind, std::move(body));
}

void BrokerShard::deliver(BrokerId from, txn::Envelope envelope) {
  const ShardId to = envelope.to;
  if (to == runtime_.shard()) return txn_exchange_->receive(from, std::move(envelope));
  // The sender may know this broker from a run with more shards. It will ask again.
  if (to.value >= shards_.size()) return;
  shards_[to.value].post(runtime_, [from, envelope = std::move(envelope)](BrokerShard& s) mutable {
    s.deliver(from, std::move(envelope));
  });
}

void BrokerShard::learn_leaders(std::span<const Leaders::Update> updates) {
  txn_exchange_->on_routes_changed();
  for (const auto& [key, leadership] : updates) {
    const bool bug_m66 = PLANT("M66 a restarted broker is still named as the leader");
    if (!leaders_.update(key, leadership) || leadership.leader != config_.id || !is_mine(key) ||
        bug_m66)
      continue;
    // Left over from our previous process. Announce that we do not lead, or others keep naming us
    // until somebody is elected.
    leader_versions_[key] = leadership.version + 1;
    announce(key, {leadership.epoch, kNoBroker, leader_versions_[key], leadership.in_sync});
  }
}

Endpoint BrokerShard::listener(const std::string& name) const {
  const auto it = servers_.find(name);
  return it == servers_.end() ? Endpoint{} : it->second->local();
}

size_t BrokerShard::connection_count() const {
  size_t count = 0;
  for (const auto& [name, server] : servers_) count += server->connection_count();
  return count;
}

std::vector<Partition*> BrokerShard::partitions() const {
  std::vector<Partition*> out;
  for (const auto& [key, partition] : partitions_) out.push_back(partition.get());
  return out;
}

void BrokerShard::run(std::string name, std::function<void(Task&)> body) {
  if (!stopping_) runtime_.spawn(scope_, std::move(name), std::move(body));
}

Partition* BrokerShard::find_partition(const PartitionKey& key) {
  const auto it = partitions_.find(key);
  return it == partitions_.end() ? nullptr : it->second.get();
}

Result<ProducerId> BrokerShard::new_producer_id(Task& task, Instant deadline) {
  const Mutex::Lock held = TRY(producer_ids_.lock(task, deadline));
  if (producer_ids_left_ == 0) {
    const ControllerReply reply =
        TRY(cluster_->submit(task, AllocateProducerIdsCommand{config_.id}, deadline));
    if (reply.producer_id_count <= 0) return fail(Errc::kUnavailable, "no producer ids were given");
    next_producer_id_ = reply.first_producer_id;
    producer_ids_left_ = reply.producer_id_count;
  }
  --producer_ids_left_;
  return ProducerId(next_producer_id_++);
}

Result<> BrokerShard::hand_over(Task& task, const PartitionKey& key, BrokerId leader, BrokerId to,
                                Instant deadline) {
  return ask_replica(task, "transfer", key, leader, RaftDriver::transfer_question(key, to),
                     deadline);
}

Result<> BrokerShard::give_up_doubts(Task& task, const PartitionKey& key, BrokerId on,
                                     Instant deadline) {
  return ask_replica(task, "give-up", key, on, RaftDriver::give_up_question(key, alive_()),
                     deadline);
}

// One of RaftDriver::kServices that answers with nothing.
Result<> BrokerShard::ask_replica(Task& task, const char* service, const PartitionKey& key,
                                  BrokerId on, const Slice& body, Instant deadline) {
  if (on != config_.id) {
    TRY(peers_.call(task, on, service, {body}, deadline));
    return {};
  }
  Question<Result<Chain>> question(runtime_);
  shards_.at(shard_of(key, runtime_.shape()).value)
      .post(runtime_, [service, body, answer = question.answer()](BrokerShard& s) {
        s.serve_replica(service, body, answer);
      });
  const Result<Chain> done = TRY(question.wait(task, deadline));
  if (!done) return std::unexpected(done.error());
  return {};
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

bool BrokerShard::is_mine(const PartitionKey& key) const {
  return shard_of(key, runtime_.shape()) == runtime_.shard();
}

TopicConfig BrokerShard::effective_config(const TopicRecord& topic) const {
  const ConfigMap broker = acting_configs(cluster_->image(), config_.id, config_.static_configs);
  TopicConfig config = TopicConfig::from(with_cluster_defaults(topic.configs, broker));
  // An entry reaches a broker of an earlier release in one message, and its link queues 64 MiB.
  if (feature_level(cluster_->image(), kFormatVersion) < 3)
    config.max_message_bytes = std::min(config.max_message_bytes, 56 << 20);
  // Before this start's registration, the image may name a cleanup.policy that was changed since.
  if (registered_ && feature_level(cluster_->image(), kFormatVersion) >= 1)
    config.allow_compaction(broker);
  return config;
}

void BrokerShard::run_reconciler(Task& task) {
  while (!task.cancelled()) {
    if (!reconcile_wanted_) {
      if (!reconcile_wake_.wait(task)) return;
      continue;
    }
    reconcile_wanted_ = false;
    tell_new_brokers();
    const Result<> done = reconcile(task);
    if (done || task.cancelled()) continue;
    runtime_.log().error("node",
                         "what group 0 asks for could not be done here: {}; it is tried again",
                         done.error().text());
    reconcile_wanted_ = true;
    if (!runtime_.sleep_for(task, 500_ms)) return;
  }
}

// An image only goes forward: what was in it and is not any more was deleted.
void BrokerShard::forget_deleted_topics() {
  const auto& topics = cluster_->image().topics();
  const size_t deleted =
      std::erase_if(topics_seen_, [&](const TopicId& id) { return !topics.contains(id); });
  for (const auto& [id, topic] : topics) topics_seen_.insert(id);
  if (deleted > 0) coordinators_.on_topic_deleted();
}

// Whether the partition's log holds a newer assignment than the image, one that brings this replica
// back. The log follows its own leader, not group 0, and that leader relies on its contents.
bool BrokerShard::comes_back(const PartitionKey& key, const Partition& partition) const {
  const PartitionRecord* record = cluster_->image().find_partition(key);
  if (record == nullptr || partition.group() == nullptr) return false;
  const Configuration& members = partition.group()->configuration();
  return members.revision > record->revision && members.is_member(identity_.replica);
}

// The image may change during every wait, so what is to be done is collected first and looked up
// again.
Result<> BrokerShard::reconcile(Task& task) {
  forget_deleted_topics();
  const bool bug_m58 = PLANT("M58 replicas stay on a failed directory");
  if (!directory_failure_.empty() && !(store_ && bug_m58)) {
    let_go_of_replicas(task);
    return {};
  }
  if (feature_level(cluster_->image(), kFormatVersion) >= 2) store_->allow_data_files();
  std::set<PartitionKey> wanted;
  std::vector<std::pair<TopicId, int32_t>> to_open;
  const auto look_at = [&](const TopicRecord& topic) {
    std::optional<TopicConfig> config;
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionKey key{topic.id, static_cast<int32_t>(p)};
      if (!is_mine(key)) continue;
      if (!is_assigned_here(topic.partitions[p])) continue;
      wanted.insert(wanted.end(), key);
      const auto open = partitions_.find(key);
      if (open == partitions_.end()) {
        // A partition without a log here may have moved away. A stale image would recreate it empty
        // under its old identity. The image is recent enough once this start's registration is
        // applied.
        if (registered_ || store_->find_log(key) != nullptr)
          to_open.push_back({topic.id, key.partition});
      } else {
        if (!config) config = effective_config(topic);
        open->second->set_config(*config);
      }
    }
  };
  for_each_topic_in_turns(task, *cluster_, look_at);
  if (task.cancelled()) return fail(Errc::kCancelled);
  // A partition that cannot be opened holds up no other. The next pass tries it again.
  Result<> opened;
  for (size_t count = 0; const auto& [id, partition] : to_open) {
    if (++count % 64 == 0) runtime_.scheduler().yield(task);
    const TopicRecord* topic = cluster_->image().find_topic(id);
    if (topic == nullptr) continue;
    if (Result<> one = open_partition(task, *topic, partition); !one) opened = std::move(one);
    if (task.cancelled()) return fail(Errc::kCancelled);
  }
  std::vector<PartitionKey> to_close;
  const bool bug_m63 = PLANT("M63 stale metadata closes a replica that has returned");
  for (const auto& [key, partition] : partitions_)
    if (!wanted.contains(key) && !(comes_back(key, *partition) && !bug_m63))
      to_close.push_back(key);
  for (const PartitionKey& key : to_close) {
    close_partition(task, key);
    if (cluster_->image().find_topic(key.topic) == nullptr) leaders_.forget_topic(key.topic);
  }
  const bool bug_m02 = PLANT("M02 stale metadata deletes logs that it does not list");
  // A log is made by a record of group 0 and goes by one: its absence from an image that may be
  // older than the log proves nothing. Once this start's registration is applied, the image is
  // younger than every log.
  if (!registered_ && !bug_m02) return opened;
  std::vector<PartitionKey> gone;
  for (Log* log : store_->logs())
    if (log->key() != kMetadataPartition && !partitions_.contains(log->key()))
      gone.push_back(log->key());
  for (const PartitionKey& key : gone) {
    const PartitionRecord* record = cluster_->image().find_partition(key);
    // The partition is assigned here again: the next pass opens it.
    if (record != nullptr && is_assigned_here(*record)) continue;
    runtime_.log().info(
        "node", "{}: {}; the data goes", key.text(),
        record == nullptr ? "its topic was deleted" : "it has moved to other brokers");
    TRY(store_->remove_log(task, key));
  }
  return opened;
}

bool BrokerShard::is_assigned_here(const PartitionRecord& record) const {
  const std::vector<ReplicaId> everywhere = record.everywhere();
  return std::find(everywhere.begin(), everywhere.end(), identity_.replica) != everywhere.end();
}

// Advances the reassignment of each group led here and reports completion. On a retiring broker it
// also transfers leaderships, retrying for replicas that cannot take over yet.
void BrokerShard::run_movers(Task& task) {
  while (!task.cancelled()) {
    bool under_way = false;
    std::vector<FinishMoveCommand> there;
    const bool bug_m52 = PLANT("M52 a retiring broker keeps its leaderships");
    const bool retires = !takes_replicas(cluster_->image(), config_.id) && !bug_m52;
    const std::vector<BrokerId> alive = retires ? alive_() : std::vector<BrokerId>();
    for (const auto& [key, partition] : partitions_) {
      const PartitionRecord* record = cluster_->image().find_partition(key);
      if (retires && partition->is_leader() && partition->group() != nullptr) {
        under_way = under_way || record == nullptr || record->replicas.size() > 1;
        (void)pass_on(*partition->group(), cluster_->image(), alive);
      }
      if (record == nullptr || !record->moving() || !partition->is_leader() ||
          partition->group() == nullptr)
        continue;
      under_way = true;
      const Result<bool> arrived =
          partition->group()->step_to_members(record->replicas, {}, record->revision);
      if (arrived && *arrived) there.push_back({key.topic, key.partition, record->revision});
    }
    // The command is idempotent, so it is resent if no reply comes.
    for (const FinishMoveCommand& command : there) {
      (void)cluster_->submit(task, command, runtime_.now() + 5_s);
      if (task.cancelled()) return;
    }
    if (under_way ? !runtime_.sleep_for(task, config_.raft.heartbeat) : !movers_wake_.wait(task))
      return;
  }
}

Result<> BrokerShard::open_partition(Task& task, const TopicRecord& topic, int32_t partition) {
  const PartitionKey key{topic.id, partition};
  Log* log = store_->find_log(key);
  const bool fresh = log == nullptr;
  // Only a topic that is older than this start can have lost its log here.
  const bool old = !registered_ || old_topics_.contains(topic.id);
  const PartitionRecord record = topic.partitions[static_cast<size_t>(partition)];
  const int64_t joined = record.joined_at(identity_.replica);
  if (fresh)
    log = TRY(store_->create_log(key, old ? Store::Past::kPossible : Store::Past::kNone, joined));
  Configuration bootstrap;
  bootstrap.voters = sorted_replicas(record.first_members());
  constexpr uint32_t kQueueScaleMax = 256;  // The queue shrinks as that of a link does.
  PartitionOptions options;
  options.replica_lag_max = config_.replica_lag_max;
  options.producer_expiration = config_.producer_expiration;
  options.housekeeping_interval = config_.housekeeping_interval;
  options.scrub_round = config_.scrub_round;
  options.snapshot_entries = config_.snapshot_entries;
  options.uncommitted_max /= std::min(config_.storage.scale_down, kQueueScaleMax);
  options.compaction_bytes = config_.storage.compaction_memory / runtime_.shard_count();
  options.heavy = &heavy_;
  options.clearances = &clearances_;
  options.scans = &scans_;
  options.check_compressed = config_.check_compressed;
  auto made = std::make_unique<Partition>(runtime_, *driver_, *log, key, topic.name,
                                          effective_config(topic), options);
  made->on_leadership = [this](Partition& p) { on_leadership(p); };
  Partition& opened = *made;
  partitions_[key] = std::move(made);
  coordinators_.open(opened);
  opened.set_coordinators(txn_exchange_.get());
  if (const Result<> started = opened.start(task, bootstrap); !started) {
    runtime_.log().error("node", "{}-{} cannot be served here: {}", opened.topic_name(), partition,
                         started.error().text());
    stop_replica(task, opened);
    erase_replica(key);
    return started;
  }
  const bool bug_m67 = PLANT("M67 the first replica is guessed to lead after a restart");
  // The partition had a leader before, and none is known now. Announce that, so that its leader is
  // not guessed as for a new one.
  if (const Term term = opened.group()->term();
      term > Term{} && leaders_.find(key) == nullptr && !bug_m67)
    announce(key, {term, kNoBroker, 0, {}});
  // The first of the list is preferred: it need not wait for a timeout to lead a group that is new.
  if (fresh && joined == 0 && record.replicas.front() == identity_.replica &&
      takes_replicas(cluster_->image(), config_.id))
    opened.group()->campaign_soon();
  return {};
}

void BrokerShard::close_partition(Task& task, const PartitionKey& key) {
  const auto it = partitions_.find(key);
  if (it == partitions_.end()) return;
  stop_replica(task, *it->second);
  announce_.erase(key);
  erase_replica(key);
}

void BrokerShard::stop_replica(Task& task, Partition& partition) {
  coordinators_.stop(task, partition.key());
  partition.stop(task);
}

void BrokerShard::erase_replica(const PartitionKey& key) {
  partitions_.erase(key);
  coordinators_.erase(key);
}

void BrokerShard::on_leadership(Partition& partition) {
  const PartitionKey key = partition.key();
  if (!partition.is_leader()) {
    // Retract our announced leadership even if there is no successor yet.
    const Leadership* known = leaders_.find(key);
    if (known == nullptr || known->leader != config_.id) return;
    announce(key, {known->epoch, kNoBroker, ++leader_versions_[key], known->in_sync});
  } else {
    announce(key, {partition.epoch(), config_.id, ++leader_versions_[key], partition.in_sync()});
  }
  // Their pass looks at every partition, so thousands of elections must not each start one.
  const PartitionRecord* record = cluster_->image().find_partition(key);
  if (record == nullptr || record->moving() || !takes_replicas(cluster_->image(), config_.id))
    movers_wake_.notify_all();
}

void BrokerShard::announce(const PartitionKey& key, Leadership leadership) {
  leaders_.update(key, std::move(leadership));
  txn_exchange_->on_routes_changed();
  announce_.insert(key);
  announce_wake_.notify_all();
}

// A new link carries the full state, but updates go only to registered brokers. A broker that
// registers after its link came up has missed the updates in between.
void BrokerShard::tell_new_brokers() {
  const auto& brokers = cluster_->image().brokers();
  std::erase_if(brokers_seen_, [&](BrokerId id) { return !brokers.contains(id); });
  const bool bug_m40 = PLANT("M40 a newly registered broker is not sent the leaders");
  for (const auto& [id, broker] : brokers)
    if (brokers_seen_.insert(id).second && id != config_.id && !bug_m40)
      peers_.send(id, PeerKind::kLeaders, {Leaders::encode(leaders_.all())});
}

void BrokerShard::run_announcer(Task& task) {
  while (!task.cancelled()) {
    if (announce_.empty()) {
      if (!announce_wake_.wait(task)) return;
      continue;
    }
    std::vector<Leaders::Update> updates;
    for (const PartitionKey& key : announce_)
      if (const Leadership* known = leaders_.find(key)) updates.push_back({key, *known});
    announce_.clear();
    // Shard 0 knows before it sends: a link that comes up meanwhile starts with all that shard 0
    // knows.
    for (const Remote<BrokerShard>& other : shards_)
      if (other.shard() != runtime_.shard())
        other.post(runtime_, [updates](BrokerShard& s) { s.learn_leaders(updates); });
    const Slice body = Leaders::encode(updates);
    for (const auto& [id, broker] : cluster_->image().brokers())
      if (id != config_.id) peers_.send(id, PeerKind::kLeaders, {body});
    // Batch the changes of the next few milliseconds, so that mass failover takes few messages.
    if (!runtime_.sleep_for(task, 5_ms)) return;
  }
}

}  // namespace taffrail
