// Scenarios with two clusters, east and west. East is the first primary. West mirrors it, restores
// its backups, or does both. The last `mirror.brokers` or `tier.brokers` brokers are west.
#pragma once

#include <cstdint>
#include <string>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

class RunSettings;

inline constexpr uint32_t kSeedsPerMirror = 7;
inline constexpr uint32_t kSeedsPerTier = 10;

/// Whether Scenario::from_seed() gives mirror_scenario(), or tier_scenario().
bool is_mirrored(uint64_t seed);
bool is_tiered(uint64_t seed);
Scenario mirror_scenario(uint64_t seed);
/// It has backups, and no mirror.
Scenario tier_scenario(uint64_t seed);
/// The same with the relay. Only these scenarios with two sites leave `end.relay_drill` open.
Scenario relay_scenario(uint64_t seed);

/// 0 in a scenario with one cluster.
uint32_t brokers_at_west(const Scenario& scenario);
bool has_mirrors(const Scenario& scenario);
/// Whether it has backups, and no mirror.
bool has_tiers(const Scenario& scenario);
bool has_backups(const Scenario& scenario);
bool has_store(const Scenario& scenario);
/// The second node of a west of three brokers does not register for a while after the founding.
bool has_late_founder(const Scenario& scenario);

/// The faults `mirror` and `tier` are steps of an operator.
inline bool is_step(const Fault& fault) {
  return fault.kind == KafkaFault::kMirror || fault.kind == KafkaFault::kTier;
}
inline bool is_by_second(const Fault& step) { return step.words[1] != 0; }
inline bool is_on_any_topic(const Fault& step) { return step.words[2] != 0; }
/// Whether the scenario has what the step's procedure needs.
bool can_act(const Fault& step, const Scenario& scenario);
/// Why the fault has no effect with the scenario's clusters and store; empty if it has one.
std::string why_sites_ignore(const Fault& fault, const Scenario& scenario);

/// The part of run_scenario() for a scenario with two clusters.
void run_sites(World& world, const Scenario& scenario, const RunSettings& settings,
               const RunOptions& options, RunReport& report);

}  // namespace taffrail::sim
