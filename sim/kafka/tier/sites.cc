#include "sim/kafka/tier/sites.h"

#include <algorithm>
#include <ranges>

#include "controller/controller.h"
#include "partition/partition.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/mirror/theme.h"
#include "sim/kafka/run/draw.h"

namespace taffrail::sim::tiers {
namespace {

// Unlike WhiteBox::on_entry, it also shows the entries that replace lost ones.
struct EntryTap {
  std::function<void(const Entry&)> earlier;
  Judge* judge;
  const Partition* replica;
  void operator()(const Entry& entry) const {
    if (earlier) earlier(entry);
    judge->see_entry(*replica, entry);
  }
};

}  // namespace

Sites::Sites(World& in, const Scenario& written, const RunSettings& set)
    : world(in), scenario(written), settings(set), judge(in) {
  sizes_[kWest] = settings.get<uint32_t>("tier.brokers");
  sizes_[kEast] = scenario.brokers - sizes_[kWest];
  const SecurityOptions security = draw_security(scenario, settings);
  if (security.tls || security.secret || security.has_logins())
    keyring_.emplace(world, security, scenario.brokers, scenario.clients);
  std::vector<NodeId> machines;
  for (const Site site : {kEast, kWest}) {
    std::ranges::copy(clusters_[site].emplace(world, options_of(site)).machines(),
                      std::back_inserter(machines));
    watch(site);
  }
  // The store's machine comes last, so that the brokers have the numbers that faults use.
  store_.emplace(world);
  store_->page_keys = settings.get<size_t>("tier.page_keys");
  if (settings.on("tier.md5")) store_->checks = ObjectStore::Checks::kMd5;
  store_->on_put = std::bind_front(&Judge::see_put, &judge);
  store_->on_delete = std::bind_front(&Judge::see_delete, &judge);
  store_->equip(equipped_[kEast], name_of(kEast));
  store_->equip(equipped_[kWest], settings.on("tier.bare_west") ? "" : name_of(kWest));
  nemesis_.emplace(world, machines, scenario.faults, Nemesis::Options{.servers = scenario.brokers});
  nemesis_->on_heal = [this] { store_->heal(); };
  judge.deeds.retention_bytes = settings.get("tier.retention_bytes");
  judge.deeds.retention_ms = settings.get("tier.retention_ms");
  judge.deeds.backup_retention_ms = 4 * settings.time("tier.interval").ms();
  if (!scenario.has(FaultKind::kClockJump) && !scenario.has(FaultKind::kClockDrift))
    judge.deeds.clock_error_ms =
        world.knobs().clock.wall_offset_max.ms() + world.knobs().clock.drift_ppm_max / 2 + 1;
}

ClusterOptions Sites::options_of(Site site) {
  ClusterOptions shape = draw_cluster(scenario, settings).options;
  shape.brokers = sizes_[site];
  shape.seeds = shape.controllers = 0;
  shape.clients = site == kEast ? 0 : scenario.clients;
  shape.starts.assign(shape.brokers, Duration{});
  std::ranges::rotate(shape.shards,
                      shape.shards.begin() + first_broker(site) % std::ssize(shape.shards));
  shape.prepare = [this, site](uint32_t i, Node& node) { equipped_[site].prepare(i, node); };
  shape.adjust = [this, site](uint32_t i, NodeConfig& config) {
    mirrors::add_lone_super_user(i, site == kWest && has_late_founder(scenario), config);
    if (settings.on("tier.racks")) {
      config.rack = std::to_string(i);
      // The rolling restart that sets it has not reached the first broker.
      if (i > 0)
        config.static_configs["replica.selector.class"] =
            "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    }
    config.is_new_cluster |= sizes_[site] == 1;
    config.tier = equipped_[site].config.tier;
    config.mirror.sources_dir = equipped_[site].config.mirror.sources_dir;
    if (site == kEast && has_other_url) config.tier.url += "/other";
  };
  TierConfig& tier = equipped_[site].config.tier;
  tier.credentials = settings.word("tier.credentials");
  tier.object_bytes = settings.get<uint64_t>("tier.object_bytes");
  tier.block_bytes = settings.get<uint64_t>("tier.block_bytes");
  tier.fold_rows = 2;
  tier.removal_interval = settings.time("tier.interval") * 2;
  if (settings.on("tier.memory_bytes")) tier.memory = settings.get<uint64_t>("tier.memory_bytes");
  NodeConfig& config = shape.config;
  config.groups.offsets_partitions = config.transactions.partitions = 1;
  config.groups.offsets_replicas = config.transactions.replicas = replicas(site);
  config.groups.offsets_retention = 315'360'000_s;
  config.groups.share.assignment_interval = {};
  config.groups.share.session_timeout = 1'500_ms;
  config.groups.share.heartbeat_interval = 300_ms;
  config.groups.share.queue.lock_duration = 1_s;
  config.groups.share.queue.delivery_limit = 25;
  config.groups.share.queue.read_committed = true;
  config.groups.share.queue.reset = queue::Config::Reset::kEarliest;
  // East's topics inherit this, so a backup has to hold their effective configs.
  if (site == kEast) config.static_configs["log.retention.ms"] = "-1";
  // A broker whose clock has jumped back would refuse every record.
  config.static_configs["log.message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  if (keyring_) keyring_->equip(shape);
  return shape;
}

void Sites::watch(Site site) {
  SimCluster& it = cluster(site);
  it.on_metadata = [this, site, &it](uint32_t broker, const Entry*) {
    const Controller& controller = *it.node(broker)->controller();
    judge.see_metadata(site, controller.applied(), controller.image());
  };
  insides_[site].emplace(it);
  it.on_step = [this, site, &it, check = it.on_step](const PartitionKey& key,
                                                     const RaftSent* sent) {
    if (is_checked(site)) check(key, sent);
    for (uint32_t i = 0; i < it.broker_count() && sent == nullptr; ++i) {
      Partition* replica = it.node(i) == nullptr ? nullptr : it.node(i)->find_partition(key);
      if (replica == nullptr || replica->group() == nullptr) continue;
      if (replica->on_apply.target<EntryTap>() == nullptr)
        replica->on_apply = EntryTap{replica->on_apply, &judge, replica};
      judge.see_replica(*replica);
    }
  };
}

void Sites::spawn(std::string name, std::function<void(Client&)> body) {
  Stream& draws = world.stream(StreamKind::kWorkload, kFirstTierStream + spawned_++);
  ++running_;
  world.spawn(cluster(kWest).client(0), std::move(name),
              [this, &draws, body = std::move(body)](Task& task, Runtime& runtime) {
                client::Cluster east(runtime, cluster(kEast).bootstrap());
                client::Cluster west(runtime, cluster(kWest).bootstrap());
                Client c{task, runtime, draws, {&east, &west}};
                body(c);
                east.close(task);
                west.close(task);
                --running_;
              });
}

Result<> Sites::outside(Client& c, std::function<void()> action) {
  world.after({}, std::move(action));
  return c.sleep(1_ms);
}

void Sites::strike(const Fault& fault) {
  if (fault.kind == KafkaFault::kBucket) {
    note_fault(world, store_->machine(), fault, "suffers " + fault.text());
    store_->suffer(ObjectStore::Trouble{fault.words[0]}, fault.duration);
    nemesis_->took(fault.kind);
  }
  if (fault.kind != KafkaFault::kStop || fault.nodes[0] >= scenario.brokers) return;
  const Site site = fault.nodes[0] < sizes_[kEast] ? kEast : kWest;
  const uint32_t broker = fault.nodes[0] - first_broker(site);
  if (!cluster(site).serving(broker)) return;
  nemesis_->took(fault.kind);
  cluster(site).stop(broker, [this, fault] {
    nemesis_->begin({fault.id, FaultKind::kKill, world.now(), fault.duration + 1_ms, fault.nodes});
  });
}

void Sites::take_down(FaultKind how, BrokerId broker, Duration time) {
  nemesis_->begin({0, how, world.now(), time, {static_cast<uint32_t>(broker.value) - 1}});
}

void Sites::restart_east() {
  for (uint32_t i = 0; i < sizes_[kEast]; ++i) take_down(FaultKind::kKill, id_of_broker(i), 1_ms);
}

void Sites::copy_disks(Duration delay) {
  for (const auto& [id, topic] : judge.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == kEast; ++p)
      for (const std::string& path : judge.paths_of({id, p})) store_->delay_removal(path, delay);
  copies_.clear();
  copied_metadata_ = judge.metadata_seen[kEast];
  for (uint32_t i = 0; i < sizes_[kEast]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d)
      copies_.push_back(
          copy_of(world.disk(cluster(kEast).broker(i), d), knob(world, Knob::kTiers)));
}

void Sites::rewind() {
  restart_after_loss();
  auto image = copies_.begin();
  for (uint32_t i = 0; i < sizes_[kEast]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d) {
      SimDisk& disk = world.disk(cluster(kEast).broker(i), d);
      disk.image() = std::move(*image);
      *image++ = copy_of(disk, knob(world, Knob::kTiers));
    }
  judge.metadata_seen[kEast] = copied_metadata_;
}

void Sites::restart_after_loss() {
  restart_east();
  judge.deeds.has_lost = true;
  for (const auto& [id, topic] : judge.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == kEast; ++p)
      judge.log({id, p}).is_unsure = true;
}

void Sites::swap_bucket() {
  restart_east();
  auto& objects = store_->objects;
  const auto first = objects.lower_bound(name_of(kEast));
  const auto end = objects.lower_bound(name_of(kWest));
  auto back = std::exchange(aside_, decltype(aside_)(first, end));
  objects.erase(first, end);
  objects.merge(back);
  store_->is_swapped = judge.deeds.is_misdirected = !judge.deeds.is_misdirected;
}

void Sites::destroy_east() {
  judge.deeds.has_lost = true;
  for (uint32_t i = 0; i < sizes_[kEast]; ++i) take_down(FaultKind::kKill, id_of_broker(i), {});
  std::erase_if(store_->objects,
                [](const auto& it) { return it.first.starts_with(name_of(kEast)); });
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
  for (const Site site : {kEast, kWest})
    for (uint32_t i = 0; i < sizes_[site] && is_checked(site); ++i) {
      const NodeId node = cluster(site).broker(i);
      if (world.up(node) || !refuses_start(site, i) || !damaged(site)[i]) continue;
      world.wipe(node);
      world.restart(node);
    }
}

}  // namespace taffrail::sim::tiers
