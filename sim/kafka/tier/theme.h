// Scenarios with an object store and two clusters. East uploads, and west restores its backups. The
// last `tier.brokers` brokers are west.
#pragma once

#include <cstdint>
#include <string>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

class RunSettings;

/// What the fault `tier` has the operator do. It is the fault's first word.
/// docs/internals/simulator.md explains each step and its amount.
enum class TierStep : uint8_t {
  kBackup,
  kRemove,
  kRestore,
  kTrim,
  kGrow,
  kRecreate,
  kDisable,
  kFreeze,
  kExclude,
  kMove,
  kCrowd,
  kInspect,
  kMistakes,
  kDamage,
  kMisdirect,
  kCopyDisks,
  kRewind,
  kUnclean,
  kLoseLog,
  kCancel,
};

inline constexpr uint32_t kSeedsPerTier = 10;

/// Whether Scenario::from_seed() gives tier_scenario().
bool is_tiered(uint64_t seed);
bool has_tiers(const Scenario& scenario);
Scenario tier_scenario(uint64_t seed);
/// Why the fault has no effect with, or without, an object store; empty if it has one.
std::string why_tiers_ignore(const Fault& fault, const Scenario& scenario);

/// The part of run_scenario() for a scenario with an object store.
void run_tiers(World& world, const Scenario& scenario, const RunSettings& settings,
               const RunOptions& options, RunReport& report);

}  // namespace taffrail::sim
