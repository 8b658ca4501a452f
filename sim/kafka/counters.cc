// What a campaign of Kafka's model has to reach: each counter, in at least one run of so many. Set
// a number to about three times the measured distance between runs that raise the counter, so that
// it reports a workload or fault that has stopped working, and not a small change of the draws.
// Measure without flags, with --large and with --groups, and take the greatest distance.
#include <algorithm>

#include "sim/kafka/model.h"

namespace taffrail::sim {
namespace {

/// The runs among which a rate holds.
enum class Among : uint8_t {
  kAll,
  kLarge,   ///< Small scenarios seldom or never raise the counter.
  kThemes,  ///< Likewise, and only themes raise it. --groups draws no themes.
};

struct LeastRate {
  std::string_view counter;
  uint32_t one_in;  ///< 0: the counter is only reported.
  Among among = Among::kAll;
};

constexpr uint32_t kSeedsPerLargeScenario = 10;

// Each kind of fault is a counter, too. These rates hold for the kinds that the table leaves out.
constexpr uint32_t kGeneralFaultOneIn = 50;
constexpr uint32_t kFaultOfThemesOneIn = 500;

constexpr LeastRate kLeastRates[] = {
    {"elections", 3},
    {"recoveries", 3},
    {"truncations", 20},
    {"repairs", 20},
    {"restarts with other shards", 40},
    {"failed data directories", 300},
    {"operator's word", 250},
    {"bytes sent from files", 30},
    {"holes punched", 8},
    {"quotas set", 25},
    {"records deleted", 35},
    {"groups", 60},
    {"counts told", 60},
    {"transactions committed", 50},
    {"transactions aborted", 130},
    {"transactions abandoned", 130},
    {"late transaction requests", 130},
    {"requests audited", 5},
    {"requests repeated", 7},
    {"pipeline transactions", 100},
    {"logs compacted", 35},
    {"tombstones forgotten", 50},
    {"sessions by hand", 60},
    {"greetings refused", 60},
    {"connections left unread", 60},
    {"round trips timed", 150},
    {"times looked up", 90},
    {"first batches refused", 100},
    {"wrong offset deltas", 120},
    {"joins abandoned", 200, Among::kLarge},
    {"leader epochs read back", 200, Among::kLarge},
    {"records expired", 70, Among::kThemes},
    {"offsets of a recreated topic", 70, Among::kThemes},
    {"outsize batches compacted", 400, Among::kThemes},

    {"heal", 4},
    {"hold", 6},
    {"kill", 6},
    {"power_cut", 7},
    {"isolate", 10},
    {"pause", 12},
    {"power_cut_all", 12},
    {"stuck_sync", 15},
    {"heal_core", 20},
    {"link_slow", 70},
    {"descriptors", 100},
    {"full_start", 100},
    {"lookups", 100},
    {"disk_full", 250},
    {"reseed", 0},  // Only scenario files have it.

    {"lend", 20},
    {"upgrade", 25},
    {"move", 30},
    {"harm", 75},
    {"pause_leader", 50},
    {"stall_leader", 50},
    {"readdress", 60},
    {"stop", 60},
    {"elect", 75},
    {"retire", 75},
    {"garble", 250},
    {"ambush", 35, Among::kThemes},
    {"depose", 70, Among::kThemes},
    {"retain", 75, Among::kThemes},
    {"compact", 130, Among::kThemes},
    {"recreate", 100, Among::kThemes},
    {"cut_controller", 120, Among::kThemes},
    {"lose_answers", 170, Among::kThemes},
    {"inspect", 200, Among::kThemes},
    {"restore", 200, Among::kThemes},
    {"widen", 200, Among::kThemes},
    {"swell", 250, Among::kThemes},
    {"copy", 300, Among::kThemes},
};

uint32_t one_in_with(const LeastRate& rate, const Choices& choices) {
  const bool groups = choices.contains("--groups");
  if (groups && rate.among == Among::kThemes) return 0;
  // This fault deletes the topic that transactional programs need, so it is skipped beside them.
  if (choices.contains("--transactions") && rate.counter == "orphan") return 0;
  const bool all_count = rate.among == Among::kAll || groups || choices.contains("--large");
  // A stretch leaves the faults their durations, so each meets fewer operations and other faults.
  const auto stretch = choices.contains("--stretch") ? choices.at("--stretch") : 1;
  return rate.one_in * (all_count ? 1 : kSeedsPerLargeScenario) * static_cast<uint32_t>(stretch);
}

}  // namespace

std::vector<DeclaredCounter> KafkaModel::counters(const Choices& choices) const {
  std::vector<LeastRate> rates(std::begin(kLeastRates), std::end(kLeastRates));
  for (const FaultSyntax& fault : fault_kinds())
    if (std::ranges::count(kLeastRates, fault.name, &LeastRate::counter) == 0)
      rates.push_back(is_of_model(fault.kind)
                          ? LeastRate{fault.name, kFaultOfThemesOneIn, Among::kThemes}
                          : LeastRate{fault.name, kGeneralFaultOneIn});
  std::vector<DeclaredCounter> counters;
  for (const LeastRate& rate : rates)
    counters.push_back({std::string(rate.counter), one_in_with(rate, choices)});
  return counters;
}

}  // namespace taffrail::sim
