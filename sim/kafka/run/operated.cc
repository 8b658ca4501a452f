// The operator's part in a run: errands during the faults, and afterwards the turn of each replica
// as the leader.
#include <algorithm>

#include "node/shard/shard.h"
#include "sim/kafka/aimed/link_strikes.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/operator/operator.h"
#include "sim/kafka/run/run.h"
#include "sim/kafka/themes/compounds.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/watches/state_watch.h"

namespace taffrail::sim {
namespace {

// The groups in which `broker` votes, and which another broker leads.
std::vector<PartitionKey> groups_to_take_over(SimCluster& cluster, uint32_t broker) {
  std::vector<PartitionKey> keys;
  const BrokerId id = id_of_broker(broker);
  if (!cluster.serving(broker) || !takes_replicas(cluster.newest_controller()->image(), id))
    return keys;
  if (cluster.controller_count() == 0) keys.push_back(kMetadataPartition);
  for (const Partition* partition : cluster.node(broker)->partitions())
    keys.push_back(partition->key());
  std::erase_if(keys, [&](const PartitionKey& key) {
    const RaftGroup* own = cluster.replica(broker, key);
    return own == nullptr || !own->configuration().is_voter(own->raft().self()) ||
           (own->role() == Role::kLeader && own->commit_is_current());
  });
  return keys;
}

}  // namespace

// The operator finishes first, so that the cluster no longer changes under the others.
void Run::add_operator() {
  if (!settings_.on("states") && !scenario_.has(KafkaFault::kAdminister)) return;
  auto watch = std::make_unique<StateWatch>(cluster_, inside_.applied(), losses());
  const MetadataStates& states = watch->metadata();
  activities_.push_back(std::move(watch));
  losses().on_metadata_cut = [this](LogIndex last) {
    for (const auto& activity : activities_) activity->see_metadata_cut(last);
  };
  if (!scenario_.has(KafkaFault::kAdminister) || scenario_.brokers > kOperatorBrokersMax) return;
  activities_.insert(
      activities_.begin(),
      make_operator(cluster_, states,
                    {as_operator(), scenario_.length, workload_.options().replication_factor,
                     may_reshape(scenario_), may_restore(scenario_), has_logins(scenario_),
                     keyring_ && settings_.on("clients.access"),
                     [this](const Fault& step) { strike(step); }}));
}

void Run::operate(const std::function<void(Task&, client::Cluster&)>& work) {
  inspect_on(world_, cluster_.client(0), [&](Task& task, Runtime& runtime) {
    client::Cluster view(runtime, as_operator());
    work(task, view);
    view.close(task);
  });
}

void Run::rotate_leaders() {
  if (!settings_.on("end.rotation") || failed() || unavailable_ || no_topic_) return;
  for (const uint32_t i : brokers_among(nemesis_.core())) {
    const BrokerId id = id_of_broker(i);
    std::vector<PartitionKey> left = groups_to_take_over(cluster_, i);
    await({world_, "rotation", 60_s}, [&]() -> std::optional<Missing> {
      const std::vector<PartitionKey> open = groups_to_take_over(cluster_, i);
      std::erase_if(left,
                    [&](const PartitionKey& key) { return std::ranges::count(open, key) == 0; });
      if (left.empty()) return std::nullopt;
      for (const PartitionKey& key : left)
        ask_to_hand_over(cluster_, key, [i](uint32_t broker) { return broker == i; });
      return Missing(
          violated("liveness",
                   "broker {} does not take over {}, although it is a voter and is asked to", i + 1,
                   left.front().text())
              .about(subject::log(left.front().text())),
          left.size());
    });
    if (!failed() && settings_.on("audit"))
      operate([&](Task& task, client::Cluster& view) { read_everything_at(task, view, id); });
  }
  if (!failed()) require_settled("after the rotation", nemesis_.core());
}

}  // namespace taffrail::sim
