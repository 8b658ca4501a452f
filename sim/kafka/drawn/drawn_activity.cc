#include "sim/kafka/drawn/drawn_activity.h"

#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "client/coordinator_link.h"
#include "controller/controller.h"
#include "controller/coordinator_partitions.h"

namespace taffrail::sim {

DrawnActivity::DrawnActivity(SimCluster& cluster, Audit& audit, const DrawnOptions& options,
                             uint32_t first_stream)
    : ClientActivity(cluster, first_stream, options.length),
      audit_(audit),
      options_(options),
      timeout_(400_ms + (audit.evidence().round_trip + audit.evidence().sync) * 8) {
  client_id_ = kDrawnClient;
}

void DrawnActivity::add_client(std::string name, uint32_t steps,
                               std::function<void(Client&)> step) {
  steps_.emplace_back(name, step);
  const Duration pause = options_.length / std::max<int64_t>(steps, 1);
  spawn(std::move(name), [this, pause, step = std::move(step)](Client& c) {
    // Without a pause, a request meets what the one before it has begun.
    while (rest(c, c.draws.hits(1, 2, "no pause") ? 10_us : pause * 2)) step(c);
  });
}

std::optional<Violation> DrawnActivity::finish() {
  constexpr int kLastSteps = 6;
  if (auto stuck = await_clients()) return stuck;
  for (const auto& [name, step] : steps_)
    spawn(name, [&step](Client& c) {
      for (int i = 0; i < kLastSteps; ++i) step(c);
    });
  return await_clients();
}

uint32_t DrawnActivity::broker_for(Client& c, const PartitionKey& key) {
  const auto any = static_cast<uint32_t>(c.draws.draw(cluster_.broker_count(), "any broker"));
  const uint32_t leader = cluster_.leader_of(key).value_or(any);
  Leaders& known = leaders_.try_emplace(key, Leaders{leader, leader}).first->second;
  if (leader != known.now) known = {leader, known.now};
  const uint64_t drawn = c.draws.draw(20, "which broker");
  const RaftGroup* former = cluster_.replica(known.former, key);
  const bool is_deposed = former != nullptr && former->role() == Role::kLeader;
  const uint32_t chosen = drawn < (is_deposed ? 9 : 16) ? leader : drawn < 19 ? known.former : any;
  return cluster_.serving(chosen) ? chosen : leader;
}

uint32_t DrawnActivity::coordinator_for(Client& c, const std::string& key,
                                        protocol::CoordinatorType type) {
  const Controller* controller = cluster_.newest_controller();
  const std::string_view name =
      type == protocol::CoordinatorType::kGroup ? kOffsetsTopic : kTransactionsTopic;
  const TopicRecord* topic = controller ? controller->image().find_topic(name) : nullptr;
  if (topic != nullptr)
    return broker_for(c,
                      {topic->id, handlers::group_partition(key, coordinator_partitions(*topic))});
  // The first lookup creates the coordinators' topic.
  (void)client::find_coordinator(c.task, c.view, key, c.in(timeout_), type);
  return 0;
}

}  // namespace taffrail::sim
