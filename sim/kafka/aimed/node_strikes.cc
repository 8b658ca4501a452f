#include "sim/kafka/aimed/node_strikes.h"

#include <algorithm>

#include "node/startup/lineage.h"
#include "partition/partition.h"

namespace taffrail::sim {
namespace {

// As `cp -r` and `sync` do it: each name becomes a file of its own.
void copy_tree(DiskImage& from, DiskImage& to, const std::string& directory, Stream& draws) {
  for (const std::string& name : from.list(directory).value_or(std::vector<std::string>{})) {
    const std::string path = directory.empty() ? name : directory + "/" + name;
    const InodeRef original = from.find(path).value();
    const InodeRef copy = to.create(path, original->is_directory()).value();
    if (original->is_directory()) {
      copy_tree(from, to, path, draws);
      continue;
    }
    std::vector<uint8_t> bytes(original->size());
    if (bytes.empty() || !original->read(0, bytes)) continue;
    copy->write(0, bytes, draws, /*writeback_per_mille=*/0);
    to.commit(to.begin_sync(copy), [](uint64_t) { return Landing::kRight; });
  }
  CHECK(to.sync_names(directory).has_value(), "a directory that was just made can be synced");
}

}  // namespace

DiskImage copy_of(SimDisk& disk, Stream& draws) {
  DiskImage copy;
  copy_tree(disk.image(), copy, "", draws);
  return copy;
}

std::optional<Violation> run_restore_command(World& world, NodeId machine, const std::string& name,
                                             Stream& draws) {
  std::vector<DataDirectory> directories;
  for (uint32_t d = 0; d < world.disk_count(machine); ++d)
    directories.push_back({world.disk(machine, d)});
  for (const Duration limit : {1_us * draws.draw_between(1, 20'000, "until the cut"), 60_s}) {
    world.start(machine);
    Result<ClusterId> begun;
    const auto command = [&](Task& task, Runtime&) {
      begun = begin_generation(task, directories, name);
    };
    if (world.try_fiber(machine, command, limit) && !begun)
      return violated("generations", "the restore fails: {}", begun.error().text());
    world.power_cut(machine);
  }
  return std::nullopt;
}

// Only in a cluster that nothing else troubles is every hand-over bound to work.
std::set<PartitionKey> NodeStrikes::transferable(uint32_t broker) const {
  const auto troubles = [](const Fault& f) {
    return f.kind != KafkaFault::kStop && f.kind != FaultKind::kHeal;
  };
  if (std::ranges::any_of(stage_.nemesis.faults(), troubles)) return {};
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i)
    if (!stage_.cluster.serving(i)) return {};
  std::set<PartitionKey> keys;
  for (const Partition* partition : stage_.cluster.node(broker)->partitions()) {
    if (!partition->is_leader() || !partition->high_watermark_is_current()) continue;
    if (partition->group()->raft().transferring_to()) continue;  // It is on its way already.
    const size_t voters = partition->group()->configuration().voters.size();
    if (voters > 2 && partition->in_sync().size() == voters) keys.insert(partition->key());
  }
  return keys;
}

void NodeStrikes::on_sent(const PartitionKey& key, const RaftSent& sent) {
  const uint32_t broker = static_cast<uint32_t>(sent.from.node.value) - 1;
  const auto owed = to_hand_over_.find(broker);
  if (owed == to_hand_over_.end() || !owed->second.contains(key)) return;
  // A move may shrink the group during the stop, so that no successor could commit.
  const RaftGroup* group = stage_.cluster.replica(broker, key);
  if (std::holds_alternative<TimeoutNow>(sent.message) ||
      (group != nullptr && group->configuration().voters.size() <= 2))
    owed->second.erase(key);
}

void NodeStrikes::stop(const Fault& fault) {
  const uint32_t broker = fault.nodes[0];
  if (!stage_.cluster.serving(broker)) return;
  // The successors of one that stops already may be this one.
  for (auto& [other, keys] : to_hand_over_) keys.clear();
  to_hand_over_[broker] = transferable(broker);
  stage_.nemesis.took(fault.kind);
  stage_.cluster.stop(broker, [this, fault, broker] {
    if (const std::set<PartitionKey>& kept = to_hand_over_[broker]; !kept.empty())
      stage_.world.fail_run(
          violated("no-hand-over", "broker {} has stopped without passing on the leadership of {}",
                   broker + 1, kept.begin()->text()));
    stage_.inflict(fault, FaultKind::kKill, broker,
                   stage_.nemesis.healed() ? 1_ms : fault.duration);
  });
}

void NodeStrikes::swap_first_directories() {
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i) {
    stage_.inflict({}, FaultKind::kPowerCut, i, 1_ms);
    std::swap(stage_.world.disk(stage_.cluster.broker(i)).image(), unmounted_[i]);
  }
}

// One broker alone would join its cluster with a new disk, as it should, and the old disk would be
// replaced for good. So all of them make the mistake.
void NodeStrikes::unmount(const Fault& fault) {
  // With one directory nothing tells the mistake from a first start.
  if (!unmounted_.empty() || stage_.world.disk_count(stage_.cluster.broker(0)) == 1) return;
  for (uint32_t i = 0; i < stage_.cluster.broker_count(); ++i)
    if (!stage_.cluster.serving(i)) return;
  stage_.nemesis.took(fault.kind);
  unmounted_.resize(stage_.cluster.broker_count());
  swap_first_directories();
  stage_.after(fault.duration, [this] {
    swap_first_directories();
    unmounted_.clear();
  });
}

// The command runs in a world of its own, so that no other fault can start a broker meanwhile.
void NodeStrikes::restore_cluster(const Fault& fault) {
  SimCluster& cluster = stage_.cluster;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (!cluster.serving(i) || cluster.failed_directory(i)) return;
  stage_.nemesis.took(fault.kind);
  Stream& draws = stage_.draws(fault);
  World workshop(stage_.world.seed());
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    stage_.inflict(fault, FaultKind::kKill, i, drawn_within(draws, fault.duration + 1_ms));
    const uint32_t disks = stage_.world.disk_count(cluster.broker(i));
    const NodeId machine = workshop.add_node({.shards = disks, .disks = disks});
    for (uint32_t d = 0; d < disks; ++d)
      workshop.disk(machine, d).image() = copy_of(stage_.world.disk(cluster.broker(i), d), draws);
    if (auto wrong = run_restore_command(workshop, machine, std::to_string(fault.id), draws))
      stage_.world.fail_run(*std::move(wrong));
    for (uint32_t d = 0; d < disks; ++d)
      stage_.world.disk(cluster.broker(i), d).image() = copy_of(workshop.disk(machine, d), draws);
  }
}

void NodeStrikes::restore(const Fault& fault) {
  if (fault.nodes.empty()) return restore_cluster(fault);
  const NodeId node = stage_.cluster.broker(fault.nodes[0]);
  stage_.nemesis.took(fault.kind);
  stage_.inflict(fault, FaultKind::kKill, fault.nodes[0], fault.duration);
  for (uint32_t d = 0; d < stage_.world.disk_count(node); ++d) {
    SimDisk& disk = stage_.world.disk(node, d);
    disk.image() = copy_of(disk, stage_.draws(fault));
  }
}

void NodeStrikes::copy(const Fault& fault) {
  World& world = stage_.world;
  const uint32_t broker = fault.nodes[0];
  if (!stage_.cluster.serving(broker)) return;
  const NodeId original = stage_.cluster.broker(broker);
  const uint32_t disks = world.disk_count(original);
  const NodeId twin = world.add_node({.shards = stage_.cluster.shards_of(broker), .disks = disks});
  copies_.push_back(twin);
  stage_.inflict(fault, FaultKind::kKill, broker, 1_ms);
  for (uint32_t d = 0; d < disks; ++d)
    world.disk(twin, d).image() = copy_of(world.disk(original, d), stage_.draws(fault));
  const auto serves = [this, broker] { return stage_.cluster.serving(broker); };
  stage_.when(serves, 5_s, [=, this, &world] {
    if (!serves()) return;
    stage_.nemesis.took(fault.kind);
    stage_.cluster.start_copy(broker, twin, [=, &world] {
      if (serves())
        world.fail_run(violated("second-node", "a copy of broker {} acts beside it", broker + 1));
    });
    stage_.after(fault.duration, [&world, twin] { world.kill(twin); });
  });
}

// A node whose seeds are all new takes itself for a restored backup, so the only seed moves with
// all the others.
void NodeStrikes::readdress(const Fault& fault) {
  SimCluster& cluster = stage_.cluster;
  // Founders need equal lists of seeds.
  if (cluster.newest_controller() == nullptr || fault.nodes[0] >= cluster.broker_count()) return;
  stage_.nemesis.took(fault.kind);
  const bool all = fault.amount == 1 || (cluster.seed_count() == 1 && fault.nodes[0] == 0);
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!all && i != fault.nodes[0]) continue;
    cluster.readdress(i);
    stage_.inflict(fault, FaultKind::kKill, i, fault.duration);
  }
}

void stutter(World& world, const Nemesis& nemesis, const Fault& fault, NodeId last) {
  Stream& draws = world.stream(StreamKind::kFault, fault.id);
  const Instant end = world.now() + fault.duration;
  world.on_turn = [=, &world, &nemesis, &draws, other = world.on_turn, salt = draws.next()](
                      NodeId node, Task& fiber) {
    if (other) other(node, fiber);
    if (node > last || world.now() >= end || nemesis.healed()) return;
    const std::string_view name = fiber.name();
    if (mix64(salt, digest(name.substr(0, name.find_first_of("0123456789")))) % 4 == 0 &&
        draws.hits(1, 3, "this turn"))
      world.hold(
          node, fiber,
          1_us * draws.draw_between(0, std::min(fault.amount, (end - world.now()).ms()) * 1'000,
                                    "how long"));
  };
}

void NodeStrikes::heal() {
  if (!unmounted_.empty()) swap_first_directories();
  unmounted_.clear();
  for (const NodeId twin : copies_) stage_.world.kill(twin);
}

}  // namespace taffrail::sim
