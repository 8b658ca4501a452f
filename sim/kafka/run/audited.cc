// Adds the audit to a run, and the clients that only the audit judges.
#include <algorithm>

#include "sim/kafka/run/run.h"
#include "sim/kafka/workloads/pipeline.h"

namespace taffrail::sim {

// The audit is the only judge of what clients are told after a loss. It cannot see the requests of
// gateways, or of the clients that test access.
bool Run::needs_audit() const {
  const auto may_destroy = [this](FaultKind kind) {
    return (Profile::damages(kind) && !scenario_.within_promise) || kind == KafkaFault::kRuin ||
           kind == KafkaFault::kAmbush;
  };
  const bool may_lose = settings_.on("clients.books") ||
                        std::ranges::any_of(scenario_.faults, may_destroy, &Fault::kind);
  return settings_.on("audit") ||
         (may_lose && gateways_.empty() && !settings_.on("clients.access"));
}

Audit& Run::add_audit() {
  auto owned = std::make_unique<Audit>(
      cluster_, inside_.applied(),
      AuditOptions{.config = drawn_.options.config,
                   .faults = &known_faults_,
                   .length = scenario_.length,
                   .may_throttle = scenario_.settings || scenario_.client_memory > 0,
                   .may_refuse_appends =
                       scenario_.leader_return > 0 || settings_.on("group.needs_all_replicas"),
                   .draws_versions = settings_.on("clients.versions"),
                   .is_unreadable = [this](const PartitionKey& key, LogIndex index) {
                     return losses().has_missed(key, index);
                   }});
  Audit& audit = *owned;
  losses().listener = &audit;
  add_in_full(std::move(owned));
  const WorkloadOptions& load = workload_.options();
  DrawnOptions options{load.replication_factor, load.operations, scenario_.length};
  if (settings_.on("clients.pipeline"))
    activities_.push_back(make_pipeline(cluster_, audit, options));
  options.operations *= settings_.get<uint32_t>("clients.pace");
  if (settings_.on("clients.writes")) add_in_full(make_drawn_writes(cluster_, audit, options));
  if (settings_.on("clients.members"))
    add_in_full(make_drawn_members(cluster_, audit, options, load.topic));

  if (settings_.on("clients.reads")) add_in_full(make_drawn_reads(cluster_, audit, options));
  return audit;
}

}  // namespace taffrail::sim
