// The faults are over. The cluster has to recover, with an operator where the manual calls for one.
#include <algorithm>
#include <ranges>

#include "node/shard/shard.h"
#include "sim/kafka/run/run.h"
#include "sim/kafka/wait.h"
#include "storage/promises.h"
#include "storage/wal/scan.h"

namespace taffrail::sim {
namespace {

constexpr Duration kUsualWriting = 60_s;  ///< Beyond the scenario's length.

// An internal topic that is older than the third broker has two voters until it has grown. After
// the loss of one disk, the manual asks for an unclean election, which loses nothing.
bool has_lost_one_of_two(SimCluster& cluster) {
  const auto waits = [](const Partition* partition) {
    // A replica learns of replaced disks when it is asked for its trouble.
    if (partition->group() == nullptr || partition->group()->trouble().empty()) return false;
    const Raft& raft = partition->group()->raft();
    const Configuration& members = raft.configuration();
    return raft.majority_is_lost() &&
           (members.voters.size() == 2 || members.old_voters.size() == 2);
  };
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (cluster.serving(i) && std::ranges::any_of(cluster.node(i)->partitions(), waits))
      return true;
  return false;
}

// The only node that had entered the cluster has lost its disk. Those that it has dialled cannot
// tell that from a cluster whose other members are down, and ask to be restarted.
bool has_lost_its_only_member(SimCluster& cluster) {
  return cluster.world().noted(*NoteKind::find("node.enter_cluster")) == 1 &&
         std::ranges::all_of(std::views::iota(0u, cluster.broker_count()), [&](uint32_t i) {
           return cluster.node(i) != nullptr &&
                  cluster.node(i)->find_group(kMetadataPartition) == nullptr;
         });
}

Cause cause_of_last_stop(const World& world, NodeId broker) {
  const auto stops = world.stops() | std::views::reverse;
  const auto last = std::ranges::find(stops, broker, &Stop::node);
  return last == stops.end() ? Cause::kNone : last->cause;
}

bool asks_to_empty_a_directory(SimCluster& cluster, uint32_t broker) {
  return cluster.serving(broker) &&
         std::ranges::any_of(cluster.node(broker)->shards(), [](BrokerShard* shard) {
           return shard->directory_failure().contains("empty the data directory");
         });
}

}  // namespace

void Run::heal() {
  repair_losses();
  await_writers();
  const std::vector<uint32_t> core = brokers_among(nemesis_.core());
  const auto fit = std::ranges::count_if(
      core, [&](uint32_t i) { return i >= cluster_.controller_count() && !needs_new_disk(i); });
  const int16_t replicas = workload_.options().replication_factor;
  no_topic_ = !workload_.topic_created() && fit < replicas;
  // Founding needs every founder.
  unavailable_ = no_topic_ && core.size() < cluster_.broker_count() &&
                 std::ranges::none_of(core, [&](uint32_t i) { return cluster_.serving(i); });
  if (!check() || unavailable_) return;
  if (!workload_.writers_done() && !no_topic_ && (fit <= replicas / 2 || needs_operator())) {
    await_cluster();
    await_writers();
  }
  const auto writers = [this]() -> std::optional<Missing> {
    if (workload_.writers_done() || no_topic_) return std::nullopt;
    return Missing("writers did not come to an end");
  };
  if (await({world_, "writers", kUsualWriting + scenario_.length, last_remedy_}, writers))
    await_cluster();
}

void Run::await_writers() {
  last_remedy_ = world_.now();
  const Instant limit = world_.now() + kUsualWriting + scenario_.length;
  const auto brokers = std::views::iota(0u, cluster_.broker_count());
  Instant restart_at = world_.now() + 20_s;
  std::vector<bool> replaced(cluster_.broker_count());
  while (check() && !workload_.writers_done() && world_.now() < limit) {
    world_.run_for(100_ms);
    if (std::ranges::any_of(brokers, [&](uint32_t i) { return cluster_.serving(i); })) continue;
    // A cluster that is not founded yet waits for a founder that refuses to start. A founder that
    // lost its first disk before the others joined asks the operator to empty the other disks too.
    for (const uint32_t i : brokers) {
      const bool asks = damaged_[i] && cause_of_last_stop(world_, cluster_.broker(i)) ==
                                           Cause::kFirstDirectoryEmpty;
      if (replaced[i] || !(asks || needs_new_disk(i))) continue;
      replaced[i] = true;
      replace_disk(i);
    }
    if (world_.now() < restart_at || !has_lost_its_only_member(cluster_)) continue;
    restart_at = Instant::never();
    for (const uint32_t i : brokers) {
      world_.kill(cluster_.broker(i));
      world_.restart(cluster_.broker(i));
    }
  }
}

void Run::await_cluster() {
  std::vector<NodeId> core = nemesis_.core();
  last_remedy_ = world_.now();
  // Whatever has recovered must be on the disks.
  if (settings_.on("end.power_cut")) {
    for (const NodeId broker : core) world_.power_cut(broker);
    for (const NodeId broker : core) world_.restart(broker);
  }
  auto why = cluster_.await_settled(10_s, core);
  // A stray may hold up a move. TrashWatch purges it in check(), if an upgrade explains it.
  if (why && check()) why = cluster_.await_settled(20_s, core);
  // A broker that lost both copies of its identity joins again as new. The others have to settle
  // without it, but replicas that waited for its answer get one.
  for (uint32_t i = 0; why && i < cluster_.broker_count(); ++i) {
    if (!needs_new_disk(i)) continue;
    std::erase(core, cluster_.broker(i));
    replace_disk(i);
    why = cluster_.await_settled(30_s, core);
  }
  // The same holds for one of several data directories.
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    for (uint32_t d = 0; damaged_[i] && d < scenario_.directories; ++d) {
      // The cluster settles without a directory that has no replicas. No restart brings that back,
      // and the operator's endless attempts would keep the balancer paused.
      if (!why && !(settings_.on("balance") && asks_to_empty_a_directory(cluster_, i))) break;
      // Its operator may have started it again just now, with other shards on a slow disk.
      // If every restart comes before it serves, only some moments show the failed directory.
      std::optional<uint32_t> directory;
      for (int k = 0; k < 300 && !cluster_.serving(i); ++k) {
        world_.run_for(100_ms);
        if (const auto seen = cluster_.failed_directory(i)) directory = seen;
      }
      if (cluster_.serving(i)) directory = cluster_.failed_directory(i);
      if (!directory) break;
      replace_disk(i, directory);
      why = cluster_.await_settled(30_s, core);
    }
  }
  if (check() &&
      (needs_operator() || (why && (ledger().has_missed_any() || has_lost_one_of_two(cluster_))))) {
    ++report_.waiting;
    accept_loss(nemesis_.core());
  } else if (why) {
    require_settled("heal", core);
  }
}

bool Run::require_settled(std::string_view name, const std::vector<NodeId>& who) {
  return await({world_, name, SimCluster::kUsualSettling, last_remedy_},
               [&] { return cluster_.unsettled(who); });
}

void Run::replace_disk(uint32_t broker, std::optional<uint32_t> directory) {
  world_.wipe(cluster_.broker(broker), directory);
  world_.restart(cluster_.broker(broker));
  ++report_.refused;
  last_remedy_ = world_.now();
}

bool Run::refuses_start(uint32_t broker) const {
  return cause_of_last_stop(world_, cluster_.broker(broker)) == Cause::kUnusableDirectory;
}

bool Run::needs_new_disk(uint32_t broker) const {
  return damaged_[broker] && !cluster_.serving(broker) && refuses_start(broker);
}

// A replica whose last write was torn waits to hear what the others hold. If one of them is gone
// for good, only an operator can end that wait.
bool Run::needs_operator() const {
  if (nemesis_.core().size() >= cluster_.broker_count() || scenario_.faults.empty() ||
      scenario_.faults.back().amount == 0)
    return false;
  const auto in_doubt = [](const RaftGroup* group) {
    return group != nullptr && group->raft().in_doubt();
  };
  for (const uint32_t i : brokers_among(nemesis_.core())) {
    taffrail::Node* node = cluster_.node(i);
    if (node == nullptr) continue;
    if (in_doubt(node->find_group(kMetadataPartition))) return true;
    for (const Partition* partition : node->partitions())
      if (in_doubt(partition->group())) return true;
  }
  return false;
}

std::vector<uint32_t> Run::brokers_among(const std::vector<NodeId>& nodes) const {
  std::vector<uint32_t> brokers;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (std::ranges::count(nodes, cluster_.broker(i)) > 0) brokers.push_back(i);
  return brokers;
}

}  // namespace taffrail::sim
