// Damage, and the end of the faults. The cluster has to recover, with an operator where the manual
// calls for one.
#include <algorithm>

#include "client/admin/admin.h"
#include "controller/controller.h"
#include "partition/partition.h"
#include "sim/kafka/aimed/ruin.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {
namespace {

constexpr Duration kUsualWriting = 60_s;  ///< Beyond the scenario's length.

// A cluster settles even while a replica waits for the repair of its older records.
std::optional<Missing> find_unrepaired(SimCluster& cluster, const LossJudge& losses) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (const Partition* replica : cluster.node(i)->partitions())
      if (losses.is_beyond_promise(replica->key()) && replica->group() != nullptr &&
          !replica->group()->trouble().empty())
        return Missing(fmt::format("the replica of {} on broker {} is not repaired: {}",
                                   replica->key().text(), i + 1, replica->group()->trouble()));
  }
  return std::nullopt;
}

}  // namespace

void Run::foresee_damage(const Fault& fault) {
  world_.at(std::max(fault.at - Duration{1}, world_.now()), [this, broker = fault.nodes.front()] {
    losses().note_damage(broker, /*careful=*/scenario_.within_promise);
  });
}

void Run::strike_ruin(const Fault& fault) {
  const std::optional<PartitionKey> key = strikes_.key_of(fault.amount);
  if (key && !nemesis_.healed()) ruin(cluster_, nemesis_, losses(), fault, *key);
}

// After a loss of metadata, the operator checks the configs and creates the missing topic.
void Run::keep_restoring_metadata() {
  world_.after(200_ms, [this] { keep_restoring_metadata(); });
  resume_retention(cluster_);
  const WorkloadOptions& load = workload_.options();
  const Controller* newest =
      losses().is_dropped(load.topic) ? cluster_.newest_controller() : nullptr;
  if (newest == nullptr) return;
  // A client may have created the topic again, with the default number of partitions.
  const TopicRecord* topic = newest->image().find_topic(load.topic);
  if (topic != nullptr && std::ssize(topic->partitions) >= load.partitions) return;
  world_.spawn(
      cluster_.client(0), "operator/create",
      [load, options = as_operator()](Task& task, Runtime& runtime) {
        client::Cluster view(runtime, options);
        client::Admin admin(view);
        const Instant deadline = runtime.now() + 1_s;
        if (!admin.create_topic(
                task, {load.topic, load.partitions, load.replication_factor, load.topic_configs},
                deadline))
          (void)admin.grow_topic(task, load.topic, load.partitions, deadline);
        view.close(task);
      });
}

void Run::heal() {
  const std::vector<uint32_t> core = brokers_among(nemesis_.core());
  const auto stays_broken = [](const Fault& fault) {
    return fault.kind == FaultKind::kHealCore && fault.amount != 0;
  };
  std::set<uint32_t> gone;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (std::ranges::count(core, i) == 0 && std::ranges::any_of(scenario_.faults, stays_broken))
      gone.insert(i);
  repairer_.attend(gone);

  const auto fit =
      std::ranges::count_if(core, [&](uint32_t i) { return i >= cluster_.controller_count(); });
  const auto lacks_topic = [&] {
    return fit < workload_.options().replication_factor && !workload_.topic_created();
  };
  for (const Instant end = world_.now() + kUsualWriting;
       lacks_topic() && world_.now() < end && check();)
    world_.run_for(100_ms);
  no_topic_ = lacks_topic();
  // Founding needs every founder.
  unavailable_ = no_topic_ && core.size() < cluster_.broker_count() &&
                 std::ranges::none_of(core, [&](uint32_t i) { return cluster_.serving(i); });
  const auto writers = [this]() -> std::optional<Missing> {
    if (workload_.writers_done() || no_topic_) return std::nullopt;
    return Missing("writers did not come to an end");
  };
  if (unavailable_ || !await({world_, "writers", kUsualWriting + scenario_.length}, writers))
    return;
  // Whatever has recovered must be on the disks, and so must the stand-ins of a later election.
  const auto cut_power = [this] {
    if (!settings_.on("end.power_cut")) return;
    for (const NodeId broker : nemesis_.core()) world_.power_cut(broker);
    for (const NodeId broker : nemesis_.core()) world_.restart(broker);
  };
  cut_power();
  const uint64_t losses_before = losses().count();
  const auto repairs = [&]() -> std::optional<Missing> {
    if (auto missing = cluster_.unsettled(nemesis_.core())) return missing;
    return gone.empty() ? find_unrepaired(cluster_, losses()) : std::nullopt;
  };
  if (!await({world_, "heal", SimCluster::kUsualSettling}, repairs) ||
      losses().count() == losses_before)
    return;
  cut_power();
  require_settled("heal", nemesis_.core());
}

bool Run::require_settled(std::string_view name, const std::vector<NodeId>& who) {
  return await({world_, name, SimCluster::kUsualSettling}, [&] { return cluster_.unsettled(who); });
}

std::vector<uint32_t> Run::brokers_among(const std::vector<NodeId>& nodes) const {
  std::vector<uint32_t> brokers;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (std::ranges::count(nodes, cluster_.broker(i)) > 0) brokers.push_back(i);
  return brokers;
}

}  // namespace taffrail::sim
