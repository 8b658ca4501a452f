#include "sim/kafka/cluster.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/gateway_access.h"
#include "base/check.h"
#include "base/internal_topics.h"
#include "consensus/driver/driver.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "node/shard/secondary_shard.h"
#include "node/shard/shard.h"
#include "registry/known_ids.h"
#include "security/credentials.h"
#include "sim/kafka/cluster_state.h"
#include "sim/kafka/drills/stuck.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {
namespace {

// A leader may be any broker. One that is cut off has an older epoch.
Partition* newest_leader(const SimCluster& cluster, const PartitionKey& key) {
  Partition* leader = nullptr;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    Partition* replica = cluster.serving(i) ? cluster.node(i)->find_partition(key) : nullptr;
    if (replica != nullptr && replica->is_leader() &&
        (leader == nullptr || replica->epoch() > leader->epoch()))
      leader = replica;
  }
  return leader;
}

std::optional<ShardId> uninformed_shard(taffrail::Node& node, const Partition& leader) {
  for (BrokerShard* shard : node.shards())
    if (const Leadership* known = shard->leaders().find(leader.key());
        known == nullptr || known->epoch != leader.epoch() ||
        known->leader != leader.group()->raft().self().node)
      return shard->runtime().shard();
  return std::nullopt;
}

bool has_to_hand_over(const ClusterImage& image, BrokerId leader, const PartitionRecord& partition,
                      const std::vector<bool>& counts) {
  const auto takes_over = [&](const ReplicaId& r) {
    return counts.at(static_cast<size_t>(r.node.value) - 1) && takes_replicas(image, r.node);
  };
  return !takes_replicas(image, leader) && std::ranges::any_of(partition.replicas, takes_over);
}

}  // namespace

struct SimCluster::Process {
  Process(Runtime& runtime, NodeConfig config) : node(runtime, std::move(config), shards) {
    node.set_schema_source([this, &runtime] {
      return registry::open_known_ids(runtime, [this] { return gateway_access(node.context()); });
    });
  }
  std::shared_ptr<NodeShards> shards = std::make_shared<NodeShards>();
  taffrail::Node node;
  bool serving = false;
  Scope scope;
};

SimCluster::SimCluster(World& world, ClusterOptions options)
    : world_(world), options_(std::move(options)) {
  processes_.resize(options_.brokers);
  describer_ =
      std::make_shared<std::function<std::string()>>([this] { return print_state(*this); });
  world_.describe_by(describer_);
  for (uint32_t i = 0; i < options_.brokers; ++i)
    shards_.push_back(std::max(directories(), options_.shards.empty()
                                                  ? options_.config.shards
                                                  : options_.shards[i % options_.shards.size()]));
  for (uint32_t i = 0; i < options_.brokers; ++i)
    brokers_.push_back(world_.add_node({.shards = shards_of(i), .disks = directories()}));
  unclean_.resize(options_.brokers);
  internal_ports_.assign(options_.brokers, kInternalPort);
  format_limits_.assign(options_.brokers, options_.config.format_limit);
  for (uint32_t i = 0; i < options_.clients; ++i)
    clients_.push_back(world_.add_node({.errors_fail = true}));
  for (uint32_t i = 0; i < options_.brokers; ++i) {
    NodeMain main = [this, i](Runtime& runtime) -> std::shared_ptr<void> {
      NodeConfig config = config_of(i, brokers_[i]);
      config.shards = runtime.shard_count();
      config.unclean = unclean_[i];
      config.format_limit = format_limits_[i];
      if (runtime.shard() != ShardId(0))
        return std::make_shared<SecondaryShard>(runtime, config, processes_[i].lock()->shards);
      auto process = std::make_shared<Process>(runtime, config);
      processes_[i] = process;
      Process* p = process.get();
      if (options_.credentials)
        p->node.set_credentials(options_.credentials(i, world_.name(brokers_[i])));
      p->node.set_mirror_sources(
          [this, i](Task&, const std::string& name) -> Result<client::ClusterOptions> {
            if (!mirror_sources) return fail(Errc::kNotFound, "mirror.sources_dir is not set");
            return mirror_sources(i, name);
          });
      if (options_.prepare) options_.prepare(i, p->node);
      if (on_start) on_start(i);
      p->node.on_metadata = [this, i](const Entry* entry) {
        if (on_metadata) on_metadata(i, entry);
      };
      p->node.observe([this](const PartitionKey& key, const RaftSent* sent) {
        if (on_step) on_step(key, sent);
        if (on_sent && sent != nullptr) on_sent(key, *sent);
      });
      runtime.spawn(p->scope, "main", [this, p, &runtime](Task& task) {
        const Result<> started = p->node.start(task);
        if (started) {
          p->serving = has_served_ = true;
        } else if (started.error().code != Errc::kCancelled) {
          // Exit with the reason, as a real process would. The supervisor restarts it.
          runtime.stop_node_for(started.error().cause,
                                "the node did not start: " + started.error().text());
        }
      });
      return process;
    };
    if (i >= options_.starts.size())
      world_.start(brokers_[i], std::move(main));
    else
      world_.after(options_.starts[i], [this, i, m = std::move(main)] {
        // The end of an earlier fault has given the machine an empty process.
        if (world_.up(brokers_[i])) world_.kill(brokers_[i]);
        world_.start(brokers_[i], m);
      });
  }
  for (const NodeId id : clients_) world_.start(id);
}

NodeConfig SimCluster::config_of(uint32_t i, NodeId machine) const {
  NodeConfig config = options_.config;
  const std::string& name = world_.name(machine);
  config.id = id_of_broker(i);
  ListenerConfig& listener = config.listeners["PLAINTEXT"];
  listener.bind = listener.advertised = {name, kKafkaPort};
  config.internal = {{name, internal_ports_[i]}, {name, internal_ports_[i]}};
  config.seeds.clear();
  for (uint32_t seed = 0; seed < seed_count(); ++seed) config.seeds.push_back(internal(seed));
  config.is_new_cluster = !has_served_ && seed_count() > 1;
  if (!options_.credentials) config.security.internal_plaintext = true;
  // Most tests rely on replicas staying where they are. `adjust` or taffrail.balance turns it on.
  config.balances = false;
  config.controller_only = i < options_.controllers;
  if (options_.adjust) options_.adjust(i, config);
  if (config.controller_only) config.listeners.clear();
  return config;
}

void SimCluster::stop(uint32_t i, std::function<void()> done) {
  CHECK(serving(i), "only a broker that serves is stopped");
  Process* p = processes_[i].lock().get();
  p->serving = false;
  const uint64_t life = world_.incarnation(brokers_[i]);
  world_.runtime(brokers_[i]).spawn(p->scope, "stop", [=, this](Task& task) {
    p->node.stop(task);
    world_.after({}, [=, this] {
      if (world_.up(brokers_[i]) && world_.incarnation(brokers_[i]) == life) done();
    });
  });
}

void SimCluster::start_copy(uint32_t i, NodeId machine, std::function<void()> serves) {
  const auto credentials =
      options_.credentials ? options_.credentials(i, world_.name(machine)) : nullptr;
  NodeMain main = [config = config_of(i, machine), credentials, first = std::weak_ptr<Process>(),
                   serves](Runtime& runtime) mutable -> std::shared_ptr<void> {
    config.shards = runtime.shard_count();
    if (runtime.shard() != ShardId(0))
      return std::make_shared<SecondaryShard>(runtime, config, first.lock()->shards);
    auto process = std::make_shared<Process>(runtime, config);
    first = process;
    if (credentials) process->node.set_credentials(credentials);
    process->node.observe([serves](const PartitionKey&, const RaftSent* sent) {
      if (sent != nullptr) serves();
    });
    runtime.spawn(process->scope, "main", [p = process.get(), serves](Task& task) {
      if (p->node.start(task)) serves();
    });
    return process;
  };
  world_.start(machine, std::move(main));
}

crypto::TlsContextPtr SimCluster::secret_of(uint32_t i) const {
  return node(i) == nullptr ? nullptr : node(i)->context().credentials()->internal;
}

void SimCluster::after_shards(uint32_t i, std::function<void()> then) {
  Runtime& first = world_.runtime(brokers_[i]);
  const auto left = std::make_shared<uint32_t>(first.shard_count() - 1);
  if (*left == 0) return then();
  for (uint32_t shard = 1; shard < first.shard_count(); ++shard)
    first.post(ShardId(shard), [left, then] {
      if (--*left == 0) then();
    });
}

const Controller* SimCluster::newest_controller() const {
  const Controller* newest = nullptr;
  for (uint32_t i = 0; i < options_.brokers; ++i)
    if (const Controller* its = serving(i) ? node(i)->controller() : nullptr)
      if (newest == nullptr || its->applied() > newest->applied()) newest = its;
  return newest;
}

RaftGroup* SimCluster::replica(uint32_t i, const PartitionKey& key) const {
  taffrail::Node* it = node(i);
  return it == nullptr ? nullptr : it->find_group(key);
}

std::optional<uint32_t> SimCluster::leader_of(const PartitionKey& key) const {
  std::optional<uint32_t> leader;
  for (uint32_t i = 0; i < options_.brokers; ++i)
    if (const RaftGroup* group = serving(i) ? replica(i, key) : nullptr)
      if (group->role() == Role::kLeader &&
          (!leader || group->term() > replica(*leader, key)->term()))
        leader = i;
  return leader;
}

void SimCluster::force_deletion_of_transactions() {
  const std::optional<uint32_t> leader = leader_of(kMetadataPartition);
  if (!leader) return;
  BrokerContext& context = node(*leader)->context();
  context.run("orphan/delete", [&context](Task& task) {
    const DeleteTopicsCommand command{{{std::string(kTransactionsTopic), {}}}};
    (void)context.controller().submit(task, command, context.runtime().now() + 5_s);
  });
}

void SimCluster::set_shards(uint32_t i, uint32_t count) {
  shards_[i] = std::max(count, directories());
  world_.set_shards(brokers_[i], shards_[i]);
}

std::vector<NodeId> SimCluster::machines() const {
  std::vector<NodeId> all = brokers_;
  all.insert(all.end(), clients_.begin(), clients_.end());
  return all;
}

taffrail::Node* SimCluster::node(uint32_t i) const {
  const auto process = processes_[i].lock();
  return process ? &process->node : nullptr;
}

std::optional<uint32_t> SimCluster::failed_directory(uint32_t i) const {
  taffrail::Node* it = node(i);
  if (it == nullptr) return std::nullopt;
  for (BrokerShard* shard : it->shards())
    if (!shard->directory_failure().empty()) return shard->runtime().directory();
  return std::nullopt;
}

bool SimCluster::left(const Stop& stop) { return stop.cause == Cause::kLeftCluster; }

bool SimCluster::left(uint32_t i) const {
  return std::ranges::any_of(
      world_.stops(), [&](const Stop& stop) { return stop.node == brokers_[i] && left(stop); });
}

bool SimCluster::serving(uint32_t i) const {
  const auto process = processes_[i].lock();
  return process && process->serving;
}

client::ClusterOptions SimCluster::bootstrap() const {
  client::ClusterOptions options;
  options.connection.observe = observe_clients;
  options.connection.security = options_.client_security;
  options.connection.salted_password = salted_password_;
  // Workloads find a node's address by its number. A controller refuses their connections.
  for (const NodeId id : brokers_) options.bootstrap.push_back({world_.name(id), kKafkaPort});
  return options;
}

bool SimCluster::await_serving(Duration limit) {
  return world_.run_until(
      [this] {
        for (uint32_t i = 0; i < options_.brokers; ++i)
          if (!serving(i)) return false;
        return true;
      },
      limit);
}

// The amount counts the brokers and partitions that have yet to pass, and below them the offsets
// that replicas lack.
std::string SimCluster::why_unsettled(const std::vector<bool>& counts, uint64_t& amount) const {
  constexpr uint64_t kStep = uint64_t{1} << 32;
  amount = UINT64_MAX;
  const ClusterImage* image = nullptr;
  for (uint32_t i = 0; i < options_.brokers; ++i) {
    if (!counts[i] || left(i)) continue;
    if (!serving(i)) return fmt::format("broker {} does not serve", i + 1);
    const ClusterImage& mine = node(i)->context().controller().image();
    if (image != nullptr && !(mine == *image)) {
      std::string commits;
      for (uint32_t b = 0; b < options_.brokers; ++b)
        if (counts[b] && serving(b))
          commits += fmt::format(" broker {} has committed {};", b + 1,
                                 node(b)->find_group(kMetadataPartition)->commit().value);
      return "the brokers' images of group 0 differ:" + commits;
    }
    image = &mine;
    amount -= kStep;
  }
  for (uint32_t i = 0; i < options_.brokers; ++i) {
    const BrokerId id = id_of_broker(i);
    if (left(i) && image->find_broker(id) != nullptr)
      return fmt::format("broker {} has left, and is still registered", id.value);
    if (counts[i] && !left(i) && retirement_of(*image, id) == Retirement::kReplicas)
      return fmt::format("broker {} is to leave, and has not", id.value);
  }
  // A replica of a busy partition is often behind, which must not hide a lasting reason.
  std::string behind;
  uint64_t lag = 0;
  for (const auto& [id, topic] : image->topics()) {
    if (topic.name == kStuckName) continue;
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionKey key{id, static_cast<int32_t>(p)};
      Partition* leader = newest_leader(*this, key);
      if (leader == nullptr || !leader->high_watermark_is_current())
        return fmt::format("{}-{} has no leader", topic.name, p);
      if (const BrokerId on = leader->group()->raft().self().node;
          has_to_hand_over(*image, on, topic.partitions[p], counts))
        return fmt::format("broker {} is to give up its leaderships, and leads {}-{}", on.value,
                           topic.name, p);
      for (uint32_t i = 0; i < options_.brokers; ++i)
        if (const auto shard =
                counts[i] && !left(i) ? uninformed_shard(*node(i), *leader) : std::nullopt)
          return fmt::format("shard {} of broker {} does not know who leads {}-{}", shard->value,
                             i + 1, topic.name, p);
      // A move can finish if all target replicas and a majority of the source replicas are up.
      const PartitionRecord& record = topic.partitions[p];
      const auto there = [&](const ReplicaId& r) {
        return counts.at(static_cast<size_t>(r.node.value) - 1);
      };
      if (record.moving() && std::all_of(record.replicas.begin(), record.replicas.end(), there))
        return fmt::format(
            "{}-{} still moves: the metadata asks for {}, and its leader n{} has {}", topic.name, p,
            Configuration{.voters = record.replicas, .revision = record.revision}.text(),
            leader->group()->raft().self().node.value, leader->group()->configuration().text());
      for (const ReplicaId& replica : record.replicas) {
        const auto i = static_cast<uint32_t>(replica.node.value) - 1;
        if (i < options_.brokers && !counts[i]) continue;
        Partition* other = i < options_.brokers ? node(i)->find_partition(key) : nullptr;
        if (other == nullptr)
          return fmt::format("broker {} has no replica of {}-{}", i + 1, topic.name, p);
        if (other->group() == nullptr ||
            other->group()->leader() != leader->group()->raft().self().node)
          return fmt::format("broker {} does not follow the leader of {}-{}, whose members are {}",
                             i + 1, topic.name, p, leader->group()->configuration().text());
        const int64_t has = other->view().high_watermark.value;
        const int64_t end = leader->view().log_end.value;
        if (other->epoch() == leader->epoch() && has == end) continue;
        behind =
            fmt::format("broker {} is behind on {}-{}: {} of {}", i + 1, topic.name, p, has, end);
        lag += static_cast<uint64_t>(std::abs(end - has));
      }
      amount -= kStep;
    }
  }
  amount = lag;
  return behind;
}

std::optional<Missing> SimCluster::unsettled(const std::vector<NodeId>& who) const {
  std::vector<bool> counts(options_.brokers, who.empty());
  for (uint32_t i = 0; i < options_.brokers; ++i)
    if (std::find(who.begin(), who.end(), brokers_[i]) != who.end()) counts[i] = true;
  uint64_t amount = 0;
  std::string why = why_unsettled(counts, amount);
  if (why.empty()) return std::nullopt;
  return Missing(std::move(why), amount);
}

std::optional<std::string> SimCluster::await_settled(Duration limit,
                                                     const std::vector<NodeId>& who) {
  // Asked at intervals: the question itself walks all partitions.
  for (const Instant end = world_.now() + limit;; world_.run_for(50_ms)) {
    const std::optional<Missing> missing = unsettled(who);
    if (!missing) return std::nullopt;
    if (world_.now() >= end || world_.failure()) return missing->why.text;
  }
}

std::optional<Violation> SimCluster::settle(std::string_view name, const std::vector<NodeId>& who) {
  return Wait(world_, name, kUsualSettling).until([&] { return unsettled(who); });
}

}  // namespace taffrail::sim
