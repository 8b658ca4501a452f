#include "sim/kafka/tier/sites.h"

#include <algorithm>

#include "controller/controller.h"
#include "partition/partition.h"
#include "sim/kafka/mirror/theme.h"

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
    : TwoSites(in, written, set, set.get<uint32_t>("tier.brokers"), kFirstTierStream), judge(in) {
  build(/*has_store=*/true, std::bind_front(&Sites::configure, this));
  for (const Site site : {kEast, kWest}) watch(site);
  store().page_keys = settings.get<size_t>("tier.page_keys");
  if (settings.on("tier.md5")) store().checks = ObjectStore::Checks::kMd5;
  store().on_put = std::bind_front(&Judge::see_put, &judge);
  store().on_delete = std::bind_front(&Judge::see_delete, &judge);
  store().equip(equipped_[kEast], name_of(kEast));
  store().equip(equipped_[kWest], settings.on("tier.bare_west") ? "" : name_of(kWest));
  judge.deeds.retention_bytes = settings.get("tier.retention_bytes");
  judge.deeds.retention_ms = settings.get("tier.retention_ms");
  judge.deeds.backup_retention_ms = 4 * settings.time("tier.interval").ms();
  if (!scenario.has(FaultKind::kClockJump) && !scenario.has(FaultKind::kClockDrift))
    judge.deeds.clock_error_ms =
        world.knobs().clock.wall_offset_max.ms() + world.knobs().clock.drift_ppm_max / 2 + 1;
}

void Sites::configure(Site site, ClusterOptions& shape) {
  shape.adjust = [this, site, common = shape.adjust](uint32_t i, NodeConfig& config) {
    common(i, config);
    if (settings.on("tier.racks")) {
      config.rack = std::to_string(i);
      // The rolling restart that sets it has not reached the first broker.
      if (i > 0)
        config.static_configs["replica.selector.class"] =
            "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    }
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
  group::Options& groups = shape.config.groups;
  groups.offsets_retention = 315'360'000_s;
  groups.share.heartbeat_interval = 300_ms;
  groups.share.queue.read_committed = true;
  groups.share.queue.reset = queue::Config::Reset::kEarliest;
}

void Sites::watch(Site site) {
  SimCluster& it = cluster(site);
  it.on_metadata = [this, site, &it](uint32_t broker, const Entry*) {
    const Controller& controller = *it.node(broker)->controller();
    judge.see_metadata(site, controller.applied(), controller.image());
  };
  it.on_step = [this, &it, check = it.on_step](const PartitionKey& key, const RaftSent* sent) {
    check(key, sent);
    for (uint32_t i = 0; i < it.broker_count() && sent == nullptr; ++i) {
      Partition* replica = it.node(i) == nullptr ? nullptr : it.node(i)->find_partition(key);
      if (replica == nullptr || replica->group() == nullptr) continue;
      if (replica->on_apply.target<EntryTap>() == nullptr)
        replica->on_apply = EntryTap{replica->on_apply, &judge, replica};
      judge.see_replica(*replica);
    }
  };
}

void Sites::copy_east(Duration delay) {
  for (const auto& [id, topic] : judge.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == kEast; ++p)
      for (const std::string& path : judge.paths_of({id, p})) store().delay_removal(path, delay);
  copied_metadata_ = judge.metadata_seen[kEast];
  copy_disks(kEast);
}

void Sites::rewind() {
  expect_loss();
  put_disks_back(kEast);
  judge.metadata_seen[kEast] = copied_metadata_;
}

void Sites::expect_loss() {
  judge.deeds.has_lost = true;
  for (const auto& [id, topic] : judge.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == kEast; ++p)
      judge.log({id, p}).is_unsure = true;
}

void Sites::swap_bucket() {
  restart(kEast);
  auto& objects = store().objects;
  const auto first = objects.lower_bound(name_of(kEast));
  const auto end = objects.lower_bound(name_of(kWest));
  auto back = std::exchange(aside_, decltype(aside_)(first, end));
  objects.erase(first, end);
  objects.merge(back);
  store().is_swapped = judge.deeds.is_misdirected = !judge.deeds.is_misdirected;
}

void Sites::destroy_east() {
  judge.deeds.has_lost = true;
  for (uint32_t i = 0; i < sizes_[kEast]; ++i)
    take_down(FaultKind::kKill, kEast, id_of_broker(i), {});
  std::erase_if(store().objects,
                [](const auto& it) { return it.first.starts_with(name_of(kEast)); });
}

}  // namespace taffrail::sim::tiers
