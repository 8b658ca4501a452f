// Short runs that go straight to one edge of the promise. The general profile lets anything meet
// anything, and so hardly ever brings four events into the one order that matters. A theme fixes
// that order, and draws the rest. Its run is a scenario like any other.
#pragma once

#include <cstdint>
#include <optional>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

enum class Theme : uint8_t {
  kDamage,       ///< Groups of three are harmed again and again, just behind a message.
  kRetention,    ///< A retention is lifted, or a policy changed, while a broker does not hear it.
  kGroupSizes,   ///< Groups of one, two, four and five are harmed.
  kRecreation,   ///< A topic is deleted and created again while answers and coordinators get lost.
  kGrowth,       ///< A cluster and its topic grow from one node, which is harmed then.
  kClocks,       ///< One clock at a time is a month off.
  kReplacement,  ///< Disks are replaced and replicas move, and a harmed broker misses that.
  kBatches,      ///< Batches are refused, malformed, or garbled between brokers.
  kOperator,     ///< Nodes start without a directory, as a copy, or as the lone seed anew.
  kMaintenance,  ///< Nodes stop cleanly, or are restored from copies and get other shards.
  kCatchUp,      ///< A broker has much to catch up with, through a slow link.
};
inline constexpr uint64_t kThemes = static_cast<uint64_t>(Theme::kCatchUp) + 1;

/// Every third seed has one. They take turns, so that any 33 seeds in a row have them all.
std::optional<Theme> theme_of(uint64_t seed);
Scenario themed_scenario(Theme theme, uint64_t seed);

/// Mixes some of the themes' faults and clients into a scenario of the general profile.
void add_to_general(Scenario& scenario, Tape& tape);

}  // namespace taffrail::sim
