// Adds write.caching to a run.
#include "sim/kafka/drawn/drawn_activity.h"
#include "sim/kafka/drills/caching.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/run/run.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/queues.h"

namespace taffrail::sim {

void Run::add_caching(Audit* audit) {
  const WorkloadOptions& load = workload_.options();
  CachingOptions options{
      .topic = load.topic,
      .others = {},
      .replicas = load.replication_factor,
      .length = scenario_.length,
      .switches = settings_.get<CachingUse>("topic.write_caching") == CachingUse::kSwitched};
  if (scenario_.transactions > 0) options.others.emplace_back(kTxnOutputTopic);
  if (settings_.on("clients.writes")) options.others.emplace_back(kDrawnTopic);
  if (has_queues(scenario_)) options.others.emplace_back(kJobsTopic);
  if (settings_.on("queues.dead_letters")) options.others.emplace_back(kDeadJobsTopic);
  activities_.push_back(
      make_caching(cluster_, losses(), workload_.history(), audit, std::move(options)));
}

}  // namespace taffrail::sim
