// What faults and operators do to the machines, the disks and the buckets of the two sites.
#include "partition/partition.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/sites/two_sites.h"
#include "sim/kafka/tier/judge.h"

namespace taffrail::sim::sites {

std::pair<Site, uint32_t> TwoSites::broker_at(uint32_t machine) const {
  const Site site = machine < sizes_[kEast] ? kEast : kWest;
  return {site, machine - first_broker(site)};
}

void TwoSites::note_damage(const Fault& fault) {
  if (!Profile::damages(fault.kind) || fault.nodes.front() >= scenario.brokers) return;
  world.at(std::max(fault.at - Duration{1}, world.now()),
           [this, at = broker_at(fault.nodes.front())] {
             losses(at.first).note_damage(at.second, /*careful=*/false);
           });
}

void TwoSites::strike(const Fault& fault) {
  const Duration time = std::max(fault.duration, 1_ms);
  if (gone) return;
  if (fault.kind == KafkaFault::kCutSites && mirrors) {
    // The clients' machine still reaches both sites.
    Fault bridge{fault.id, FaultKind::kBridge, world.now(), time, {scenario.brokers}};
    for (uint32_t i = 0; i < sizes_[kEast]; ++i) bridge.nodes.push_back(i);
    nemesis_->begin(bridge);
  } else if (fault.kind == KafkaFault::kLoseSite && mirrors) {
    const Site site = fault.amount == 0 ? kEast : kWest;
    for (uint32_t i = 0; i < sizes_[site]; ++i)
      nemesis_->begin(
          {fault.id, FaultKind::kPowerCut, world.now(), time, {first_broker(site) + i}});
  } else if (fault.kind == KafkaFault::kBucket && store_) {
    note_fault(world, store_->machine(), fault, "suffers " + fault.text());
    store_->suffer(ObjectStore::Trouble{fault.words[0]}, time);
  } else if (fault.kind == KafkaFault::kStop && fault.nodes[0] < scenario.brokers) {
    const auto [site, broker] = broker_at(fault.nodes[0]);
    if (!cluster(site).serving(broker)) return;
    cluster(site).stop(broker, [this, fault, time] {
      nemesis_->begin({fault.id, FaultKind::kKill, world.now(), time, fault.nodes});
    });
  } else if (fault.kind == KafkaFault::kStutter) {
    stutter(world, *nemesis_, fault, cluster(kWest).broker(sizes_[kWest] - 1));
  } else {
    return;
  }
  nemesis_->took(fault.kind);
}

void TwoSites::take_down(FaultKind how, Site site, BrokerId broker, Duration time) {
  if (gone == site) return;
  const uint32_t number = static_cast<uint32_t>(broker.value) - 1;
  if (Profile::damages(how)) losses(site).note_damage(number, /*careful=*/false);
  nemesis_->begin({0, how, world.now(), time, {first_broker(site) + number}});
}

void TwoSites::restart(Site site) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    take_down(FaultKind::kKill, site, id_of_broker(i), 1_ms);
}

void TwoSites::seclude(Site site, const std::string& host, Duration time) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    if (world.name(cluster(site).broker(i)) == host)
      nemesis_->begin(
          {0, FaultKind::kBridge, world.now(), time, {scenario.brokers, first_broker(site) + i}});
}

void TwoSites::copy_disks(Site site, Duration delay) {
  for (const auto& [id, topic] : history.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == site && bucket; ++p)
      for (const std::string& path : bucket->paths_of({id, p})) store_->delay_removal(path, delay);
  copied = site;
  copied_commits_ = insides_[site]->commits();
  copies_.clear();
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d)
      copies_.push_back(
          copy_of(world.disk(cluster(site).broker(i), d), knob(world, Knob::kMirrors)));
}

void TwoSites::put_disks_back() {
  const Site site = copied.value();
  was_rewound[site] = true;
  restart(site);
  auto image = copies_.begin();
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d) {
      SimDisk& disk = world.disk(cluster(site).broker(i), d);
      disk.image() = std::move(*image);
      *image++ = copy_of(disk, knob(world, Knob::kTiers));
    }
  insides_[site]->rewind(copied_commits_);
}

void TwoSites::swap_bucket(Site site) {
  restart(site);
  auto& objects = store_->objects;
  const auto first = objects.lower_bound(name_of(site));
  const auto end = site == kEast ? objects.lower_bound(name_of(kWest)) : objects.end();
  auto back = std::exchange(aside_, decltype(aside_)(first, end));
  objects.erase(first, end);
  objects.merge(back);
  bucket->misdirected = bucket->misdirected ? std::nullopt : std::optional(site);
  store_->is_swapped = bucket->misdirected.has_value();
}

void TwoSites::destroy(Site site, bool with_bucket) {
  repairers_[site]->leave();
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    take_down(FaultKind::kKill, site, id_of_broker(i), {});
  gone = site;
  ++history.losses;
  if (with_bucket)
    std::erase_if(store_->objects,
                  [&](const auto& it) { return it.first.starts_with(name_of(site)); });
}

bool TwoSites::has_applied_all(Site site) {
  for (uint32_t i = 0; i < sizes_[site]; ++i) {
    if (!cluster(site).serving(i)) continue;
    for (const Partition* replica : cluster(site).node(i)->partitions()) {
      const auto& seen = history.log(replica->key()).entries;
      const LogIndex last = seen.empty() ? LogIndex{} : seen.rbegin()->first;
      if (replica->group() != nullptr && replica->group()->raft().commit() > last) return false;
    }
  }
  return true;
}

}  // namespace taffrail::sim::sites
