// Adds gateways to a run, with the clients and oracles of sim/kafka/registry.
#include "sim/kafka/registry/registry_workload.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {

std::vector<NodeId> Run::add_gateway_machines() const {
  std::vector<NodeId> machines;
  for (uint32_t i = 0; i < gateway_count(scenario_); ++i)
    machines.push_back(world_.add_node({.errors_fail = true}));
  return machines;
}

std::vector<NodeId> Run::all_machines() const {
  std::vector<NodeId> machines = cluster_.machines();
  machines.insert(machines.end(), gateways_.begin(), gateways_.end());
  return machines;
}

void Run::add_gateways() {
  activities_.push_back(make_registry_workload(
      cluster_, inside_.applied(),
      {.machines = gateways_,
       .keyring = keyring_.get(),
       .replicas = workload_.options().replication_factor,
       .length = scenario_.length,
       .may_lack_brokers = scenario_.run == RunKind::kLiveness,
       .origin = settings_.get<SchemasOrigin>("registry.topic"),
       .segment_time = settings_.time("registry.segment_time"),
       .tombstone_time = settings_.time("registry.tombstone_time"),
       .validates = settings_.on("registry.validation"),
       .posts = settings_.on("registry.posts"),
       .pipes = settings_.on("registry.pipes"),
       .consumers = settings_.on("registry.consumers"),
       .offsets_partitions = drawn_.options.config.groups.offsets_partitions}));
}

// A heal starts only the brokers.
void Run::restart_gateways() {
  for (const NodeId machine : gateways_)
    if (!world_.up(machine)) world_.restart(machine);
}

}  // namespace taffrail::sim
