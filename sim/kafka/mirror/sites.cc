#include "sim/kafka/mirror/sites.h"

#include <algorithm>
#include <ranges>

#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "partition/partition.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/mirror/theme.h"
#include "sim/kafka/run/draw.h"

namespace taffrail::sim::mirrors {
namespace {

// It edits the answer to ApiVersions, so the mirror finds no private request, fetches by name, and
// reads the offsets of one group at a time.
class KafkaDisguise final : public client::WireObserver {
 public:
  void on_request(const std::vector<Slice>&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }
  void on_response(const Slice& frame) override {
    constexpr size_t kCountAt = 6;
    constexpr size_t kRowBytes = 7;  // The key, two versions, and no tags.
    if (std::exchange(has_edited_, true)) return;
    const MutableBytes bytes = frame.mutable_view();
    for (size_t i = 0; i + 1 < bytes[kCountAt]; ++i) {
      const MutableBytes row = bytes.subspan(kCountAt + 1 + i * kRowBytes, kRowBytes);
      const protocol::ApiKey key{ByteReader(row).i16()};
      if (key == protocol::ApiKey::kDescribeCluster) row[0] = 1;
      if (key == protocol::ApiKey::kFetch) row[5] = 12;
      if (key == protocol::ApiKey::kOffsetFetch) row[5] = 7;
    }
  }

 private:
  bool has_edited_ = false;
};

}  // namespace

Sites::Sites(World& in, const Scenario& written, const RunSettings& set)
    : world(in), scenario(written), settings(set), judge(in) {
  sizes_[1] = settings.get<uint32_t>("mirror.brokers");
  sizes_[0] = scenario.brokers - sizes_[1];
  const SecurityOptions security = draw_security(scenario, settings);
  if (security.tls || security.secret || security.has_logins())
    keyring_.emplace(world, security, scenario.brokers, scenario.clients);
  judge.deeds.tombstones_expire =
      settings.on("mirror.tombstone_ms") || settings.on("broker.tombstone_retention_ms");
  std::vector<NodeId> machines;
  for (const Site site : {0u, 1u}) {
    SimCluster& added = clusters_[site].emplace(world, options_of(site));
    std::ranges::copy(added.machines(), std::back_inserter(machines));
    added.mirror_sources = [this, site](uint32_t, const std::string& name) {
      return read_source(site, name);
    };
    added.on_metadata = [this, site](uint32_t broker, const Entry*) {
      const Controller& controller = *cluster(site).node(broker)->controller();
      judge.see_metadata(site, controller.applied(), controller.image());
    };
    watch(site);
  }
  nemesis_.emplace(world, machines, scenario.faults, Nemesis::Options{.servers = scenario.brokers});
  if (settings.on("mirror.buckets")) add_store();
}

// The store's machine comes last, so that the brokers have the numbers that faults use.
void Sites::add_store() {
  store_.emplace(world);
  for (const Site site : {0u, 1u}) {
    equipped_[site].config.tier = {.object_bytes = 1'000, .block_bytes = 400, .fold_rows = 2};
    store_->equip(equipped_[site], name_of(site));
  }
  nemesis_->on_heal = [this] { store_->heal(); };
}

int16_t Sites::replicas(Site site) const {
  return static_cast<int16_t>(std::min(sizes_[site], 3u));
}

client::ClusterOptions Sites::login(Site site, std::string_view user) {
  client::ClusterOptions options = cluster(site).bootstrap();
  for (Endpoint& at : options.bootstrap) at.port = keyring_->sasl_port();
  options.connection.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{keyring_->client_tls(), security::Mechanism::kPlain, std::string(user),
                             Keyring::password_of(user)});
  return options;
}

Result<client::ClusterOptions> Sites::read_source(Site reader, std::string_view name) {
  const bool names_other = name.starts_with(name_of(other(reader)));
  if (!names_other && name != name_of(reader))
    return fail(Errc::kNotFound, "there is no such source");
  const Site site = names_other && !is_misdirected ? other(reader) : reader;
  client::ClusterOptions options = is_demoted               ? login(site, kFileUser)
                                   : name.ends_with(kAsApp) ? login(site, kAppUser)
                                                            : cluster(site).bootstrap();
  if (name.contains(kAsKafka))
    options.connection.observe = [](const Endpoint&, const std::string&) {
      return std::make_unique<KafkaDisguise>();
    };
  return options;
}

ClusterOptions Sites::options_of(Site site) {
  ClusterOptions shape = draw_cluster(scenario, settings).options;
  shape.brokers = sizes_[site];
  shape.seeds = shape.controllers = 0;
  shape.clients = site == 0 ? 0 : scenario.clients;
  shape.starts.clear();
  std::ranges::rotate(shape.shards,
                      shape.shards.begin() + first_broker(site) % std::ssize(shape.shards));
  // A lone seed would first listen for its cluster for some seconds.
  shape.adjust = [this, site](uint32_t i, NodeConfig& config) {
    add_lone_super_user(i, site == 1 && has_late_founder(scenario), config);
    config.is_new_cluster |= sizes_[site] == 1;
    config.tier = equipped_[site].config.tier;
  };
  if (settings.on("mirror.buckets")) {
    shape.starts.assign(shape.brokers, Duration{});
    shape.prepare = [this, site](uint32_t i, Node& node) { equipped_[site].prepare(i, node); };
  }
  NodeConfig& config = shape.config;
  config.groups.offsets_partitions = config.transactions.partitions = 1;
  config.groups.offsets_replicas = config.transactions.replicas = replicas(site);
  config.groups.initial_rebalance_delay = config.groups.share.assignment_interval = {};
  config.groups.session_timeout_min = config.groups.share.session_timeout = 1'500_ms;
  config.groups.share.heartbeat_interval = 200_ms;
  config.groups.share.queue.lock_duration = 1_s;
  config.groups.share.queue.delivery_limit = 25;
  if (settings.on("mirror.memory_bytes"))
    config.mirror.memory = settings.get<uint64_t>("mirror.memory_bytes");
  // East's topics inherit this, and west would delete their old records by its own default.
  if (site == 0) config.static_configs["log.retention.ms"] = "-1";
  // A broker whose clock has jumped back would refuse every record for good.
  config.static_configs["log.message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  if (keyring_) keyring_->equip(shape);
  return shape;
}

void Sites::watch(Site site) {
  insides_[site].emplace(cluster(site)).on_entry = [this, site](const PartitionKey& key,
                                                                const Entry& entry) {
    judge.see_entry(site, key, entry);
  };
}

void Sites::spawn(std::string name, std::function<void(Client&)> body) {
  Stream& draws = world.stream(StreamKind::kWorkload, kFirstMirrorStream + spawned_++);
  ++running_;
  world.spawn(cluster(1).client(0), std::move(name),
              [this, &draws, body = std::move(body)](Task& task, Runtime& runtime) {
                client::Cluster east(runtime, cluster(0).bootstrap());
                client::Cluster west(runtime, cluster(1).bootstrap());
                Client c{task, runtime, draws, {&east, &west}};
                body(c);
                east.close(task);
                west.close(task);
                --running_;
              });
}

void Sites::strike(const Fault& fault) {
  const Duration time = std::max(fault.duration, 1_ms);
  if (fault.kind == KafkaFault::kCutSites) {
    // The clients' machine still reaches both sites.
    Fault bridge{fault.id, FaultKind::kBridge, world.now(), time, {scenario.brokers}};
    for (uint32_t i = 0; i < sizes_[0]; ++i) bridge.nodes.push_back(i);
    nemesis_->begin(bridge);
  } else if (fault.kind == KafkaFault::kLoseSite) {
    const Site site = fault.amount == 0 ? 0 : 1;
    for (uint32_t i = 0; i < sizes_[site]; ++i)
      nemesis_->begin(
          {fault.id, FaultKind::kPowerCut, world.now(), time, {first_broker(site) + i}});
  } else if (fault.kind == KafkaFault::kBucket && store_) {
    note_fault(world, store_->machine(), fault, "suffers " + fault.text());
    store_->suffer(ObjectStore::Trouble{fault.words[0]}, time);
  } else if (fault.kind == KafkaFault::kStop && fault.nodes[0] < scenario.brokers) {
    const Site site = fault.nodes[0] < sizes_[0] ? 0 : 1;
    const uint32_t broker = fault.nodes[0] - first_broker(site);
    if (!cluster(site).serving(broker)) return;
    cluster(site).stop(broker, [this, fault, time] {
      nemesis_->begin({fault.id, FaultKind::kKill, world.now(), time, fault.nodes});
    });
  } else {
    return;
  }
  nemesis_->took(fault.kind);
}

void Sites::restart(Site site) {
  for (uint32_t i = 0; i < sizes_[site]; ++i) kill(site, id_of_broker(i), 1_ms);
}

void Sites::kill(Site site, BrokerId broker, Duration time) {
  const uint32_t node = first_broker(site) + static_cast<uint32_t>(broker.value) - 1;
  nemesis_->begin({0, FaultKind::kKill, world.now(), time, {node}});
}

void Sites::seclude(Site site, const std::string& host, Duration time) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    if (world.name(cluster(site).broker(i)) == host)
      nemesis_->begin(
          {0, FaultKind::kBridge, world.now(), time, {scenario.brokers, first_broker(site) + i}});
}

void Sites::wipe(Site site, BrokerId broker) {
  kill(site, broker, 1_ms);
  world.wipe(cluster(site).broker(static_cast<uint32_t>(broker.value) - 1));
}

void Sites::back_up(Site site) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d)
      backup_.push_back(
          copy_of(world.disk(cluster(site).broker(i), d), knob(world, Knob::kMirrors)));
}

void Sites::rewind(Site site) {
  restart(site);
  auto image = backup_.begin();
  for (uint32_t i = 0; image != backup_.end(); ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d)
      std::swap(world.disk(cluster(site).broker(i), d).image(), *image++);
  judge.deeds.rewound = site;
  // Raft's checker would take the restore for a loss, so only the judge goes on looking.
  cluster(site).on_step = [this, site](const PartitionKey& key, const RaftSent*) {
    for (uint32_t i = 0; i < sizes_[site]; ++i)
      if (taffrail::Node* node = cluster(site).node(i))
        if (Partition* replica = node->find_partition(key); replica && !replica->on_apply)
          replica->on_apply = [this, site, key](const Entry& entry) {
            judge.see_entry(site, key, entry);
          };
  };
}

std::vector<bool> Sites::damaged(Site site) const {
  std::vector<bool> brokers(sizes_[site]);
  for (const Fault& fault : scenario.faults)
    for (uint32_t i = 0; i < sizes_[site] && Profile::damages(fault.kind); ++i)
      if (fault.nodes.empty() || fault.nodes[0] == first_broker(site) + i) brokers[i] = true;
  return brokers;
}

bool Sites::refuses_start(Site site, uint32_t broker) {
  const auto stops = world.stops() | std::views::reverse;
  const auto last = std::ranges::find(stops, cluster(site).broker(broker), &Stop::node);
  return last != stops.end() && last->cause == Cause::kUnusableDirectory;
}

void Sites::replace_disks() {
  for (const Site site : {0u, 1u})
    for (uint32_t i = 0; i < sizes_[site]; ++i) {
      const NodeId node = cluster(site).broker(i);
      if (world.up(node) || !refuses_start(site, i) || !damaged(site)[i]) continue;
      world.wipe(node);
      world.restart(node);
    }
}

}  // namespace taffrail::sim::mirrors
