#include "node/node.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/check.h"
#include "base/plant.h"
#include "controller/features.h"
#include "controller/metadata_members.h"
#include "node/address_book.h"
#include "node/foreign_brokers.h"
#include "node/format_survey.h"
#include "node/founding.h"
#include "node/hand_over.h"
#include "node/identity.h"
#include "node/lone_founder.h"
#include "node/node_checks.h"
#include "node/peer_options.h"
#include "node/retiring.h"
#include "node/secondary_shard.h"
#include "node/shard.h"
#include "node/shard_count.h"
#include "node/twin_watch.h"
#include "runtime/sync.h"

namespace taffrail {

namespace {
// Poll for possible voters: no event tells that a broker that was down is back.
constexpr Duration kMembersLook = 2_s;
// For this long a broker that is gone may still count as alive, and keep another disk from its
// place.
constexpr Duration kGoneWithin = 15_s;
// A new broker waits so long for the format level, so that its first clients find all features.
constexpr Duration kFirstFormatWait = 500_ms;
}  // namespace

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
        addresses_(r, peers_, config_.seeds),
        home_(r, peers_, shards_->home),
        shard_(r, config_, peers_) {}

  Result<> start(Task& task);
  void stop(Task& task);
  Endpoint advertised(const ListenerConfig& listener, const Endpoint& bound) const;
  Result<> prepare_directories(Task& task);
  Result<> open_shards(Task& task);
  Result<> keep_cluster(Task& task);
  Result<> start_peers(Task& task);
  Result<ClusterId> cluster_of_other_directories() const;
  TwinWatch twin_watch();
  Result<> start_group_zero(Task& task);
  Result<> register_self(Task& task);
  void remember_leaving(Task& task);
  void leave(Task& task);
  void hand_over(Task& task);
  void accept_clients();
  int16_t format_level() const {
    return std::min(config_.format_limit, find_feature(kFormatVersion)->max);
  }

  // The other shards.
  bool alone() const { return runtime_.shard_count() == 1; }
  bool all_arrived() const { return shards_->secondaries.size() + 1 == runtime_.shard_count(); }
  Result<> on_secondaries(Task& task, const std::function<Result<>(Task&, SecondaryShard&)>& what);
  template <class F>
  void tell_secondaries(const F& what) {
    for (const auto& [id, arrived] : shards_->secondaries) arrived.secondary.post(runtime_, what);
  }
  void join_shards();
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
  uint64_t incarnation_ = 0;
  std::unique_ptr<DirectoryLock> lock_;
  ForeignBrokers foreign_;
  Peers peers_;
  AddressBook addresses_;
  NodeHome home_;
  BrokerShard shard_;
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<Retiring> retiring_;
  std::unique_ptr<FormatSurvey> formats_;
  BrokerShard::Look look_;
  std::map<uint32_t, std::string> failed_directories_;  ///< When the node started, and why.
  /// The cluster id stored in each directory but the first; zero for a new disk.
  std::map<uint32_t, ClusterId> directory_clusters_;
  /// The identity named a cluster before this start: group 0 was here.
  bool known_cluster_ = false;
  bool twin_looked_for_ = true;  ///< False if no seed could say where this node is registered.
  bool joined_ = false;          ///< The other shards have an image and receive its changes.
  bool registered_ = false;
  bool stopped_ = false;
  WaitQueue members_wake_;
  Scope scope_;
};

Node::Node(Runtime& runtime, NodeConfig config, std::shared_ptr<NodeShards> shards)
    : state_(std::make_unique<State>(*this, runtime, std::move(config),
                                     shards ? std::move(shards) : std::make_shared<NodeShards>())) {
  CHECK(runtime.shard() == ShardId(0),
        "a node lives on shard 0, and a SecondaryShard on each of the others");
}
Node::~Node() = default;

Result<> Node::start(Task& task) {
  const Result<> started = state_->start(task);
  if (!started) state_->stop(task);
  return started;
}
void Node::stop(Task& task) { state_->stop(task); }
void Node::observe(RaftLook look) { state_->look_ = std::move(look); }
BrokerContext& Node::context() { return state_->shard_; }
Endpoint Node::internal() const { return state_->peers_.local(); }
Endpoint Node::listener(std::string_view name) const {
  return state_->shard_.listener(std::string(name));
}

const Controller* Node::controller() const { return state_->controller_.get(); }

std::vector<BrokerShard*> Node::shards() {
  std::vector<BrokerShard*> out{&state_->shard_};
  for (const auto& [id, arrived] : state_->shards_->secondaries)
    if (BrokerShard* shard = arrived.shard.here()) out.push_back(shard);
  return out;
}

Store* Node::store() { return state_->shard_.store(); }

std::vector<Partition*> Node::partitions() {
  std::vector<Partition*> out;
  for (BrokerShard* shard : shards())
    for (Partition* partition : shard->partitions()) out.push_back(partition);
  return out;
}

Partition* Node::find_partition(const PartitionKey& key) {
  for (BrokerShard* shard : shards())
    if (Partition* found = shard->find_partition(key)) return found;
  return nullptr;
}

RaftGroup* Node::find_group(const PartitionKey& key) {
  const auto look = [&](BrokerShard* shard) -> RaftGroup* {
    return shard == nullptr || shard->driver() == nullptr ? nullptr : shard->driver()->find(key);
  };
  if (RaftGroup* found = look(&state_->shard_)) return found;
  for (const auto& [id, arrived] : state_->shards_->secondaries)
    if (RaftGroup* found = look(arrived.shard.here())) return found;
  return nullptr;
}

std::vector<std::pair<PartitionKey, std::string>> Node::quarantines() {
  std::vector<std::pair<PartitionKey, std::string>> out;
  for (BrokerShard* shard : shards())
    out.insert(out.end(), shard->quarantines().begin(), shard->quarantines().end());
  return out;
}

Endpoint Node::State::advertised(const ListenerConfig& listener, const Endpoint& bound) const {
  Endpoint out = listener.advertised;
  if (out.host.empty()) out.host = listener.bind.host;
  if (out.port == 0) out.port = bound.port;
  return out;
}

Result<> Node::State::start(Task& task) {
  incarnation_ = runtime_.random().next();
  TRY(check_not_empty(task, runtime_, config_));
  auto lock = runtime_.disk().lock(task, "lock");
  if (!lock && lock.error().code == Errc::kBusy)
    return fail(lock.error(), "the data directory is in use by another process");
  if (!lock) return fail(lock.error(), "the data directory cannot be used");
  lock_ = *std::move(lock);
  identity_ = TRY(load_identity(task, runtime_, config_.id));
  if (identity_.left) return std::unexpected(decommissioned(config_.id, config_.data_dirs));
  // These mistakes are fatal only for a new node, so existing setups keep working.
  for (const std::string& mistake : find_listener_mistakes(config_)) {
    if (identity_.cluster.is_zero()) return fail(Errc::kInvalid, mistake);
    runtime_.log().error("node", "{}", mistake);
  }
  TRY(match_shards(task, runtime_, identity_, store_options(config_, identity_, ShardId(0))));
  known_cluster_ = !identity_.cluster.is_zero();
  while (!all_arrived()) TRY(shards_->changed.wait(task));
  TRY(prepare_directories(task));
  TRY(open_shards(task));
  TRY(start_peers(task));
  TRY(keep_cluster(task));
  TRY(start_group_zero(task));
  TRY(register_self(task));
  if (!known_cluster_) (void)formats_->wait(task, runtime_.now() + kFirstFormatWait);
  if (task.cancelled()) return fail(Errc::kCancelled);
  accept_clients();
  return {};
}

// Each directory but the first is prepared by its first shard. The first directory stores their
// disk ids, so the node registers the same disks even while one has failed.
Result<> Node::State::prepare_directories(Task& task) {
  const uint32_t count = runtime_.directory_count();
  if (count == 1) return {};
  CHECK(count <= runtime_.shard_count(), "each data directory has a shard");
  std::vector<Question<Result<NodeIdentity>>> questions;
  for (uint32_t i = 1; i < count; ++i) {
    const auto answer = questions.emplace_back(runtime_).answer();
    shards_->secondaries.at(ShardId(i))
        .secondary.post(runtime_, [cluster = identity_.cluster, answer](SecondaryShard& secondary) {
          secondary.run<NodeIdentity>(
              [cluster](Task& t, SecondaryShard& p) { return p.prepare_directory(t, cluster); },
              answer);
        });
  }
  std::vector<Result<NodeIdentity>> found;
  for (auto& question : questions) found.push_back(question.wait_through(task));
  std::vector<DiskId> disks;
  for (uint32_t i = 1; i < count; ++i) {
    Result<NodeIdentity>& one = found[i - 1];
    const std::string where =
        fmt::format("data directory {}{}", i + 1,
                    i < config_.data_dirs.size() ? " (" + config_.data_dirs[i] + ")" : "");
    if (one) {
      disks.push_back(one->replica.disk);
      directory_clusters_[i] = one->cluster;
      continue;
    }
    if (one.error().code != Errc::kIo || i > identity_.more_disks.size())
      return fail(one.error(), where);
    failed_directories_[i] = one.error().message;
    disks.push_back(identity_.more_disks[i - 1]);
  }
  if (disks == identity_.more_disks) return {};
  for (uint32_t i = 1; i < count; ++i)
    if (i <= identity_.more_disks.size() && identity_.more_disks[i - 1] != disks[i - 1])
      runtime_.log().warn("node",
                          "data directory {} is another disk than before: its replicas are brought "
                          "from other brokers",
                          i + 1);
  identity_.more_disks = std::move(disks);
  return save_identity(task, runtime_, identity_);
}

Result<> Node::State::open_shards(Task& task) {
  TRY(shard_.open(task, identity_, look_));
  return on_secondaries(
      task, [identity = identity_, failed = failed_directories_, clusters = directory_clusters_,
             look = look_](Task& t, SecondaryShard& secondary) {
        const uint32_t directory = secondary.shard().runtime().directory();
        NodeIdentity own = identity;
        if (directory > 0) {
          own.replica.disk = identity.more_disks[directory - 1];
          const auto cluster = clusters.find(directory);
          own.cluster = cluster == clusters.end() ? ClusterId{} : cluster->second;
        }
        const auto why = failed.find(directory);
        return secondary.open(t, own, why == failed.end() ? std::string() : why->second, look);
      });
}

Result<> Node::State::keep_cluster(Task& task) {
  if (runtime_.directory_count() == 1) return {};
  return on_secondaries(
      task, [cluster = identity_.cluster](Task& t, SecondaryShard& secondary) -> Result<> {
        BrokerShard& shard = secondary.shard();
        if (!shard.runtime().is_first_of_directory() || !shard.directory_failure().empty())
          return {};
        const Result<> kept = secondary.keep_cluster(t, cluster);
        if (!kept && kept.error().code == Errc::kIo)
          shard.go_without_directory(kept.error());
        else if (!kept)
          return kept;
        return {};
      });
}

Result<> Node::State::start_peers(Task& task) {
  peers_.on_message = [this](const PeerIdentity& from, PeerKind kind, Slice body) {
    on_peer_message(from, kind, std::move(body));
  };
  peers_.on_link = [this](BrokerId node, bool up) { on_link(node, up); };
  peers_.on_sender_gone = [this](BrokerId node) {
    shard_.on_sender_gone(node);
    tell_secondaries([node](SecondaryShard& secondary) { secondary.shard().on_sender_gone(node); });
  };
  peers_.on_greeting = [this](const PeerIdentity& who, const Endpoint& at) {
    addresses_.note(who, at);
    const bool bug_n23 = PLANT("N23 a second cluster is not reported");
    if (registered_ && bug_n23) return;
    if (!registered_ || who.cluster != identity_.cluster) foreign_.note(who, at);
  };
  for (const std::string_view service : RaftDriver::kServices)
    peers_.serve(std::string(service), [this, service](Task& t, const PeerIdentity&, Slice body) {
      return serve_log(t, service, std::move(body));
    });
  peers_.serve("brokers", [this](Task&, const PeerIdentity&, Slice body) -> Result<Chain> {
    if (!joined_ || stopped_)
      return fail(Errc::kUnavailable, "this broker is starting or stopping");
    return Chain{TRY(addresses_.answer(body))};
  });
  serve_other_run(peers_);
  formats_ =
      std::make_unique<FormatSurvey>(runtime_, peers_, FormatSupport{format_level(), incarnation_});
  const auto greeting = [this] {
    return PeerIdentity{identity_.cluster, identity_.replica, incarnation_, runtime_.shard_count(),
                        identity_.more_disks};
  };
  TRY(peers_.start(task, config_.internal.bind, greeting()));
  const Endpoint internal = advertised(config_.internal, peers_.local());
  peers_.advertise(internal);
  addresses_.set_own(internal, identity_.cluster.is_zero());
  if (identity_.cluster.is_zero()) {
    const FoundingLimits limits{TRY(cluster_of_other_directories()), config_.may_be_new,
                                time_between_dials(config_), config_.cluster_alias};
    identity_ = TRY(join_or_found(task, runtime_, peers_, identity_, internal, config_.seeds,
                                  limits, foreign_));
    peers_.set_identity(greeting());
  } else {
    const Slice answer = encode_discover({identity_, internal, config_.seeds});
    peers_.serve("discover", [answer](Task&, const PeerIdentity&, Slice) {
      return Result<Chain>(Chain{answer});
    });
    twin_looked_for_ =
        TRY(check_id_unused(task, runtime_, peers_, identity_, internal, config_.seeds));
  }
  return {};
}

// Zero if they name none.
Result<ClusterId> Node::State::cluster_of_other_directories() const {
  ClusterId found;
  if (PLANT("N21 only the first data directory says which cluster a node is in")) return found;
  for (const auto& [directory, cluster] : directory_clusters_) {
    if (cluster.is_zero()) continue;
    if (!found.is_zero() && cluster != found)
      return fail(Errc::kInvalid,
                  fmt::format("data directory {} belongs to cluster {}, and an earlier one to {}. "
                              "Give the node its own directories",
                              directory + 1, cluster.text(), found.text()));
    found = cluster;
  }
  return found;
}

TwinWatch Node::State::twin_watch() {
  return {runtime_,     peers_,    addresses_,
          *controller_, identity_, advertised(config_.internal, peers_.local())};
}

Result<> Node::State::start_group_zero(Task& task) {
  Store& store = *shard_.store();
  Log* log = store.find_log(kMetadataPartition);
  if (log == nullptr)
    log = TRY(store.create_log(kMetadataPartition,
                               known_cluster_ ? Store::Past::kPossible : Store::Past::kNone));
  TRY(check_lone_founder(task, runtime_, config_, identity_, *log, foreign_));
  Configuration voters;
  for (const FoundingVoter& v : identity_.voters) voters.voters.push_back(v.replica);
  follow_addresses();
  voters.voters = sorted_replicas(std::move(voters.voters));
  const ControllerOptions controller{.default_partitions = config_.default_partitions,
                                     .default_replicas = config_.default_replication_factor,
                                     .snapshot_every = config_.metadata_snapshot_entries,
                                     .scrub_round = config_.scrub_round,
                                     .static_configs = config_.static_configs};
  controller_ = std::make_unique<Controller>(runtime_, *shard_.driver(), *log, peers_, controller);
  controller_->alive = [this] { return alive_brokers(); };
  controller_->alive_disks = [this] { return alive_disks(); };
  controller_->formats = [this] { return formats_->answers(); };
  controller_->on_applied = [this](const Entry* entry) { on_applied(entry); };
  controller_->find_trouble = [this] { return foreign_.trouble(identity_.cluster, config_.seeds); };
  TRY(controller_->start(task, voters));
  learn_addresses();
  // The seeds may be down, or this node may be the only one. No partition is open yet.
  if (!twin_looked_for_) twin_looked_for_ = TRY(twin_watch().look(task, config_.seeds));
  home_.controller = controller_.get();
  addresses_.start();
  join_shards();
  retiring_ = std::make_unique<Retiring>(
      runtime_, *controller_, *shard_.driver(), identity_.replica,
      [this] { return alive_brokers(); }, [this](Task& t) { leave(t); });
  runtime_.spawn(scope_, "node/formats",
                 [this](Task& t) { formats_->run(t, *controller_, *shard_.driver()); });
  runtime_.spawn(scope_, "node/members", [this](Task& t) { run_members(t); });
  runtime_.spawn(scope_, "node/retiring", [this](Task& t) { retiring_->run_moves(t); });
  return {};
}

// Every shard starts with the image as it is now; what is applied from here on follows it.
void Node::State::join_shards() {
  std::vector<Remote<BrokerShard>> all{shard_.remote()};
  for (const auto& [id, arrived] : shards_->secondaries) all.push_back(arrived.shard);
  if (!alone()) {
    tell_secondaries([identity = identity_, image = controller_->image(),
                      all](SecondaryShard& secondary) { secondary.join(identity, image, all); });
    runtime_.spawn(scope_, "node/alive", [this](Task& t) { run_alive(t); });
  }
  joined_ = true;
  shard_.join(identity_, *controller_, [this] { return brokers_for_clients(); }, std::move(all));
}

// Persists that the node has left, so that a restart reports it.
void Node::State::remember_leaving(Task& task) {
  identity_.left = true;
  const Result<> kept = save_identity(task, runtime_, identity_);
  if (!kept && !task.cancelled())
    runtime_.log().error("node", "the data directory does not remember that it was left: {}",
                         kept.error().text());
}

void Node::State::leave(Task& task) {
  remember_leaving(task);
  if (task.cancelled()) return;
  const std::string why =
      fmt::format("broker {} {}: nothing is left on it", config_.id.value, kHasLeft);
  if (!node_.on_left) return runtime_.stop_node(why);
  runtime_.log().info("node", "{}", why);
  node_.on_left();
}

Result<> Node::State::register_self(Task& task) {
  if (known_cluster_ && TRY(retiring_->has_left(task))) {
    remember_leaving(task);
    return std::unexpected(decommissioned(config_.id, config_.data_dirs));
  }
  // Ports are bound before the cluster is told of them; nobody is answered before accept_clients.
  RegisterBrokerCommand command;
  command.broker.replica = identity_.replica;
  command.broker.incarnation = incarnation_;
  command.broker.internal = advertised(config_.internal, peers_.local());
  command.broker.rack = config_.rack;
  command.broker.more_disks = identity_.more_disks;
  const BrokerShard::Endpoints bound = TRY(shard_.bind(task, {}));
  TRY(on_secondaries(task, [bound](Task& t, SecondaryShard& secondary) -> Result<> {
    TRY(secondary.shard().bind(t, bound));
    return {};
  }));
  for (const auto& [name, listener] : config_.listeners)
    command.broker.listeners[name] = advertised(listener, bound.at(name));
  if (!twin_looked_for_) TRY(twin_watch().look_once_in_contact(task, config_.seeds));
  std::string said;
  std::optional<Instant> refused_since;
  for (;;) {
    const Result<ControllerReply> reply = controller_->submit(task, command, runtime_.now() + 5_s);
    if (task.cancelled()) return fail(Errc::kCancelled);
    const protocol::ErrorCode refused =
        reply && !reply->items.empty() ? reply->items.front().error : protocol::ErrorCode::kNone;
    // An older leader could not read the level, so it is told only to a cluster that asks for it.
    if (refused == protocol::ErrorCode::kUnsupportedVersion &&
        command.format_level < format_level()) {
      command.format_level = format_level();
      continue;
    }
    // What this disk replaces is forgotten once nothing was heard of it for a while.
    const bool wait = refused == protocol::ErrorCode::kDuplicateBrokerRegistration;
    if (!wait) refused_since.reset();
    if (wait && runtime_.now() - refused_since.value_or(runtime_.now()) > kGoneWithin)
      return fail(Errc::kExists, reply->items.front().message);
    if (wait && !refused_since) refused_since = runtime_.now();
    if (refused != protocol::ErrorCode::kNone && !wait)
      return fail(Errc::kInvalid, fmt::format("the cluster does not take this broker: {}",
                                              reply->items.front().message));
    if (reply && !wait) break;
    const std::string why = wait ? "the other one to stop: " + reply->items.front().message
                                 : fmt::format("a leader of group 0 ({})", reply.error().text());
    if (why != said) runtime_.log().info("node", "waiting for {}", why);
    said = why;
    TRY(runtime_.sleep_for(task, 50_ms));
  }
  shard_.set_registered();
  tell_secondaries([](SecondaryShard& secondary) { secondary.shard().set_registered(); });
  registered_ = true;
  learn_addresses();
  runtime_.spawn(scope_, "node/leaving", [this](Task& t) { retiring_->run_leaving(t); });
  runtime_.spawn(scope_, "node/twin", [this](Task& t) { twin_watch().run(t); });
  return {};
}

void Node::State::accept_clients() {
  shard_.accept_clients();
  tell_secondaries([](SecondaryShard& secondary) { secondary.shard().accept_clients(); });
  for (const auto& [name, listener] : config_.listeners)
    runtime_.log().info("node", "broker {} serves {} on {}", config_.id.value, name,
                        shard_.listener(name).text());
}

// Clients are served meanwhile, so that they learn of the new leaders from the old one.
void Node::State::hand_over(Task& task) {
  std::vector<BrokerId> others = alive_brokers();
  std::erase(others, config_.id);
  hand_over_before_stop(
      task, runtime_, peers_, std::move(others), [&](const std::vector<BrokerId>& staying) {
        const bool here = pass_on_leaderships(shard_, staying);
        const Result<> done = on_secondaries(task, [staying](Task&, SecondaryShard& secondary) {
          return pass_on_leaderships(secondary.shard(), staying) ? fail(Errc::kBusy) : Result<>();
        });
        return here || !done;
      });
}

void Node::State::stop(Task& task) {
  if (stopped_) return;
  stopped_ = true;
  if (registered_ && config_.hand_over_at_stop) hand_over(task);
  // Stop clients on every shard first, which also ends their requests to other shards.
  shard_.stop_serving(task);
  while (!all_arrived()) shards_->changed.wait_through(task);
  (void)on_secondaries(task, [](Task& t, SecondaryShard& secondary) -> Result<> {
    secondary.shard().stop_serving(t);
    return {};
  });
  scope_.cancel();
  scope_.join(task);
  addresses_.stop(task);
  stop_secondaries(task);
  home_.controller = nullptr;
  home_.jobs.stop(task);
  shard_.stop_partitions(task);
  if (controller_) controller_->stop(task);
  shard_.stop_raft(task);
  peers_.stop(task);
  retiring_.reset();
  controller_.reset();
  shard_.close(task);
  tell_secondaries([](SecondaryShard& secondary) { secondary.release(); });
  lock_.reset();
}

// Runs `what` on all other shards at once and returns the first error. Waits for all even if the
// caller is cancelled, because they are still running.
Result<> Node::State::on_secondaries(Task& task,
                                     const std::function<Result<>(Task&, SecondaryShard&)>& what) {
  std::vector<Question<Result<>>> questions;
  for (const auto& [id, arrived] : shards_->secondaries) {
    const auto answer = questions.emplace_back(runtime_).answer();
    arrived.secondary.post(
        runtime_, [what, answer](SecondaryShard& secondary) { secondary.run(what, answer); });
  }
  Result<> all;
  for (auto& question : questions) {
    const Result<> one = question.wait_through(task);
    if (all && !one) all = one;
  }
  return all;
}

void Node::State::stop_secondaries(Task& task) {
  std::vector<Question<Result<>>> questions;
  for (const auto& [id, arrived] : shards_->secondaries) {
    const auto answer = questions.emplace_back(runtime_).answer();
    arrived.secondary.post(runtime_,
                           [answer](SecondaryShard& secondary) { secondary.stop(answer); });
  }
  for (auto& question : questions) (void)question.wait_through(task);
}

// Liveness depends on time, so poll it and publish changes.
void Node::State::run_alive(Task& task) {
  std::vector<BrokerId> told;
  BrokerId told_leader = kNoBroker;
  for (;;) {
    std::vector<BrokerId> alive = brokers_for_clients();
    const BrokerId leader = controller_->leader();
    if (alive != told || leader != told_leader) {
      tell_secondaries(
          [alive, leader](SecondaryShard& secondary) { secondary.set_alive(alive, leader); });
      told = std::move(alive);
      told_leader = leader;
    }
    if (!runtime_.sleep_for(task, config_.raft.heartbeat / 2)) return;
  }
}

// On the leader of group 0: registered brokers become members, and voters while more are wanted.
void Node::State::run_members(Task& task) {
  for (;;) {
    bool under_way = false;
    RaftGroup* group = shard_.driver()->find(kMetadataPartition);
    if (group != nullptr && group->commit_is_current() && retiring_->pass_on_group_zero()) {
      under_way = true;
    } else if (group != nullptr && group->commit_is_current()) {
      MetadataMembers wanted =
          wanted_metadata_members(controller_->image(), group->configuration(), alive_brokers());
      const Result<bool> done =
          group->step_to_members(std::move(wanted.voters), std::move(wanted.learners), 0);
      under_way = !done || !*done;
    }
    const Instant next = runtime_.now() + (under_way ? config_.raft.heartbeat : kMembersLook);
    const Result<> woken = members_wake_.wait(task, next);
    if (!woken && woken.error().code == Errc::kCancelled) return;
    // Pace a membership change in progress: its own entries must not trigger the next step early.
    if (under_way && !runtime_.sleep_until(task, next)) return;
  }
}

std::vector<BrokerId> Node::State::alive_brokers() {
  std::vector<BrokerId> out;
  const Instant now = runtime_.now();
  for (const auto& [id, broker] : controller_->image().brokers()) {
    const auto heard = shard_.driver()->last_heard(id);
    if (id == config_.id || (heard && now - *heard < config_.raft.election_max)) out.push_back(id);
  }
  return out;
}

// A broker that hears few peers, and no majority of group 0's voters, is itself the isolated one.
// Its last known brokers then serve clients better than those it hears.
std::vector<BrokerId> Node::State::brokers_for_clients() {
  std::vector<BrokerId> alive = alive_brokers();
  const auto& registered = controller_->image().brokers();
  const bool bug_r65 = PLANT("R65 an isolated broker reports all other brokers as gone");
  if (alive.size() * 2 > registered.size() || bug_r65) return alive;
  if (const RaftGroup* group = shard_.driver()->find(kMetadataPartition); group != nullptr) {
    const std::vector<ReplicaId>& voters = group->configuration().voters;
    const auto heard = std::ranges::count_if(voters, [&](const ReplicaId& voter) {
      return std::binary_search(alive.begin(), alive.end(), voter.node);
    });
    if (static_cast<size_t>(heard) * 2 > voters.size()) return alive;
  }
  alive.clear();
  for (const auto& [id, broker] : registered) alive.push_back(id);
  return alive;
}

std::vector<ReplicaId> Node::State::alive_disks() {
  std::vector<ReplicaId> out;
  const Instant now = runtime_.now();
  for (const auto& [id, broker] : controller_->image().brokers()) {
    const auto heard = shard_.driver()->last_heard(broker.replica);
    if (broker.replica == identity_.replica || (heard && now - *heard < config_.raft.election_max))
      out.push_back(broker.replica);
  }
  return out;
}

void Node::State::on_applied(const Entry* entry) {
  if (!joined_) return;
  members_wake_.notify_all();
  retiring_->on_applied();
  formats_->on_applied();
  const BrokerRecord* self = controller_->image().find_broker(config_.id);
  if (registered_ && self != nullptr && self->replica != identity_.replica)
    return runtime_.stop_node(
        fmt::format("broker {} has another disk now, {}: this one, {}, was replaced",
                    config_.id.value, self->replica.disk.text(), identity_.replica.disk.text()));
  learn_addresses();
  shard_.on_applied();
  if (alone()) return;
  if (entry == nullptr) {
    tell_secondaries(
        [image = controller_->image()](SecondaryShard& secondary) { secondary.set_image(image); });
  } else if (entry->meta.kind == EntryKind::kCommand) {
    tell_secondaries([records = entry->payload, index = entry->meta.index](
                         SecondaryShard& secondary) { secondary.apply(records, index); });
  }
}

// The founders' addresses serve only while no other is known: a founder may have been
// decommissioned. The metadata is current once this run has registered.
void Node::State::learn_addresses() {
  AddressBook::Addresses stored;
  if (registered_) {
    for (const auto& [id, broker] : controller_->image().brokers()) stored[id] = broker.internal;
  } else {
    if (controller_) stored = controller_->addresses();
    if (stored.empty())
      for (const FoundingVoter& v : identity_.voters) stored[v.replica.node] = v.internal;
  }
  addresses_.set_stored(std::move(stored), registered_);
}

void Node::State::follow_addresses() {
  addresses_.on_found = [this](BrokerId id, const Endpoint& at) {
    if (controller_ && !registered_ && !controller_->addresses().contains(id))
      controller_->hear_of(id, at);
  };
  addresses_.on_apart = [this](const AddressBook::Addresses& apart) {
    shard_.set_apart(apart);
    tell_secondaries([apart](SecondaryShard& secondary) { secondary.shard().set_apart(apart); });
  };
  learn_addresses();
}

void Node::State::on_link(BrokerId node, bool up) {
  shard_.on_link(node, up);
  tell_secondaries([node, up, shape = peers_.shape_of(node)](SecondaryShard& secondary) {
    secondary.on_link(node, up, shape);
  });
  if (up) peers_.send(node, PeerKind::kLeaders, {Leaders::encode(shard_.leaders().all())});
}

void Node::State::on_peer_message(const PeerIdentity& from, PeerKind kind, Slice body) {
  const auto dropped = [&](const Error& error) {
    runtime_.log().warn("node", "a message from broker {} was dropped: {}", from.replica.node.value,
                        error.text());
  };
  if (kind == PeerKind::kLeaders) {
    const auto updates = Leaders::decode(body);
    if (!updates) return dropped(updates.error());
    shard_.learn_leaders(*updates);
    if (alone()) return;
    return tell_secondaries([updates = *updates](SecondaryShard& secondary) {
      secondary.shard().learn_leaders(updates);
    });
  }
  if (kind == PeerKind::kTxn) {
    Result<txn::Envelope> envelope = txn::decode_envelope(body);
    if (!envelope) return dropped(envelope.error());
    return shard_.deliver(from.replica.node, *std::move(envelope));
  }
  if (alone()) return shard_.on_message(from, kind, std::move(body));
  const Result<ShardId> to = RaftDriver::shard_for(kind, body, runtime_.shape());
  if (!to) return dropped(to.error());
  if (*to == ShardId(0)) return shard_.on_message(from, kind, std::move(body));
  shards_->secondaries.at(*to).shard.post(
      runtime_, [from, kind, body = std::move(body)](BrokerShard& s) mutable {
        s.on_message(from, kind, std::move(body));
      });
}

Result<Chain> Node::State::serve_log(Task& task, std::string_view service, Slice body) {
  const ShardId owner = TRY(RaftDriver::shard_for_call(body, runtime_.shape()));
  if (owner == ShardId(0)) return shard_.driver()->serve(task, service, std::move(body));
  Question<Result<Chain>> question(runtime_);
  shards_->secondaries.at(owner).secondary.post(
      runtime_, [service, body, answer = question.answer()](SecondaryShard& secondary) {
        secondary.serve_log(service, body, answer);
      });
  return TRY(question.wait(task));
}

}  // namespace taffrail
