// What a campaign of Kafka's model has to reach: each counter, in at least one run of so many. Set
// a number to about three times the measured distance between runs that raise the counter, so that
// it reports a workload or fault that has stopped working, and not a small change of the draws.
// Measure without flags, with --large and with --groups, and take the greatest distance.
#include <algorithm>

#include "sim/kafka/model.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/compounds.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/security.h"

namespace taffrail::sim {
namespace {

/// The runs among which a rate holds.
enum class Among : uint8_t {
  kAll,
  kLarge,     ///< Small scenarios seldom or never raise the counter.
  kThemes,    ///< Likewise, and only themes raise it. --groups draws no themes.
  kLogins,    ///< The rate holds with --secure. Without it, only some small scenarios have logins.
  kTls,       ///< Likewise, and fewer have TLS.
  kRegistry,  ///< The rate holds with --registry. Few default seeds have a registry.
  kOperator,  ///< The rate holds with --operator. Some default seeds have an operator.
  kQueues,    ///< The rate holds with --queues. Without it, only some scenarios have queues.
  kMirrors,   ///< The rate holds with --mirrors.
  kRelay,     ///< The rate holds with --relay.
  kTiers,     ///< The rate holds with --tiers.
  kDefault,   ///< The rate holds without flags. No other campaign draws fragile scenarios.
  kWithoutLogins,  ///< Mostly small scenarios raise it, and none with --secure.
};

struct LeastRate {
  std::string_view counter;
  uint32_t one_in;  ///< 0: the counter is only reported.
  Among among = Among::kAll;
};

// Without flags, these scenarios are so many times rarer than with their flag.
constexpr uint32_t kSeedsPerTheme = 10;
constexpr uint32_t kSeedsPerGeneralScenario = 50;
constexpr uint32_t kSeedsPerRelay = 50;
constexpr uint32_t kSeedsPerRegistry = 100;

// Each kind of fault is a counter, too. These rates hold for the kinds that the table leaves out.
constexpr uint32_t kGeneralFaultOneIn = 50;
constexpr uint32_t kFaultOfThemesOneIn = 500;

constexpr LeastRate kLeastRates[] = {
    {"elections", 3},
    {"campaigns retried early", 30},
    {"restores", 150},
    {"emptied seeds", 400},
    {"slow readers", 400},
    {"undeletes on full disks", 400},
    {"late ends of transactions", 200, Among::kWithoutLogins},
    {"returns to a deposed leader", 600, Among::kWithoutLogins},
    {"loss drills", 50},
    {"relay drills", 150},
    {"metadata joined from several logs", 1'500},
    {"undeletes around damage", 1'000},
    {"epochs given out again", 1'000},
    {"undeletes refused for damage", 2'000},
    {"undeletes before a repair", 2'000},
    {"undeletes across a gap", 1'000},
    {"heartbeat differences", 10},
    {"recoveries", 3},
    {"truncations", 20},
    {"repairs", 20},
    {"logs trashed", 30},
    {"trashed replicas reopened", 500},
    {"undeletes", 110},
    {"partial undeletes", 760},
    {"restarts with other shards", 40},
    {"failed data directories", 300},
    {"operator's word", 250},
    {"entries lost", 20, Among::kDefault},
    {"steps judged after a loss", 30, Among::kDefault},
    {"tables judged after a loss", 800, Among::kDefault},
    {"queues judged after a loss", 600, Among::kDefault},
    {"lost queues reset", 0},
    {"old records handed over", 200, Among::kDefault},
    {"ruin", 15, Among::kDefault},
    {"losses audited", 20, Among::kDefault},
    {"excused: a broken transaction", 0},
    {"excused: a disk lied", 0},
    {"excused: a forgotten producer", 0},
    {"excused: a lost deletion", 0},
    {"excused: records in a hole", 0},
    {"excused: other clients after a loss", 0},
    {"excused: too few brokers", 0},
    {"excused: the cluster is lost", 0},
    {"lanes used", 8},
    {"lanes broken", 15},
    {"bytes sent from files", 30},
    {"holes punched", 8},
    {"write-ahead files grown", 20},
    {"quotas set", 25},
    {"administer", 4, Among::kOperator},
    {"orders carried out", 8, Among::kOperator},
    {"orders beyond limits", 90, Among::kOperator},
    {"crowds limited", 30, Among::kOperator},
    {"orders refused", 8, Among::kOperator},
    {"items left stuck", 0},
    {"records deleted", 35},
    {"groups", 60},
    {"counts told", 60},
    {"transactions committed", 50},
    {"transactions aborted", 130},
    {"transactions abandoned", 130},
    {"late transaction requests", 130},
    {"requests audited", 5},
    {"faults at fallback.census", 0},
    {"faults at fallback.clocks", 1200, Among::kDefault},
    {"faults at fallback.drop", 60, Among::kTiers},
    {"faults at fallback.leadership", 350, Among::kDefault},
    {"faults at fallback.metadata", 1200, Among::kDefault},
    {"faults at fallback.orphans", 0},
    {"races with a producer's expiry", 2'000, Among::kDefault},
    {"races with a session's end", 600, Among::kDefault},
    {"races with a transaction's timeout", 180, Among::kDefault},
    {"requests repeated", 7},
    {"pipeline transactions", 100},
    {"logs compacted", 35},
    {"tombstones forgotten", 50},
    {"acknowledged from memory", 20},
    {"read from memory", 100},
    {"doubts after caching", 20},
    {"caching switched off", 70},
    {"batches lost from memory", 340},
    {"acknowledged records excused", 870},
    {"sessions by hand", 60},
    {"greetings refused", 60},
    {"connections left unread", 60},
    {"round trips timed", 150},
    {"times looked up", 90},
    {"first batches refused", 100},
    {"wrong offset deltas", 120},
    {"replicas balanced", 99, Among::kWithoutLogins},
    {"leaders balanced", 340, Among::kWithoutLogins},
    {"balancer moves cancelled", 2500, Among::kWithoutLogins},
    {"replication factors changed", 300, Among::kWithoutLogins},
    {"racks repaired", 6000, Among::kWithoutLogins},
    {"old topics included", 1200, Among::kWithoutLogins},
    {"joins abandoned", 200, Among::kLarge},
    {"leader epochs read back", 200, Among::kLarge},
    {"records expired", 70, Among::kThemes},
    {"offsets of a recreated topic", 70, Among::kThemes},
    {"outsize batches compacted", 400, Among::kThemes},
    {"runs under rules", 5, Among::kLogins},
    {"requests allowed", 7, Among::kLogins},
    {"requests refused", 6, Among::kLogins},
    {"rules changed", 6, Among::kLogins},
    {"rights revoked during a poll", 45, Among::kLogins},
    {"logins accepted", 5, Among::kLogins},
    {"logins refused", 6, Among::kLogins},
    {"logins with a delegation token", 30, Among::kLogins},
    {"users logged out", 12, Among::kLogins},
    {"sessions ended", 35, Among::kLogins},
    {"logins with groups", 20, Among::kLogins},
    {"sessions renewed", 20, Among::kLogins},
    {"new topic ids tried", 30, Among::kLogins},
    {"patterns resolved", 35, Among::kLogins},
    {"transactions under rules", 35, Among::kLogins},
    {"logins with a certificate", 16, Among::kTls},
    {"intruders refused", 9, Among::kTls},
    {"impostors refused", 11, Among::kTls},
    {"old secrets refused", 15, Among::kTls},
    {"expired certificates refused", 18, Among::kTls},
    {"records acquired", 4, Among::kQueues},
    {"records accepted", 4, Among::kQueues},
    {"records redelivered", 5, Among::kQueues},
    {"queues drained", 5, Among::kQueues},
    {"acknowledgements refused", 9, Among::kQueues},
    {"bad acknowledgements sent", 10, Among::kQueues},
    {"locks renewed", 9, Among::kQueues},
    {"workers died", 10, Among::kQueues},
    {"records given up", 11, Among::kQueues},
    {"dead letters written", 10, Among::kQueues},
    {"searches for parked jobs", 15, Among::kQueues},
    {"indexes of queues written", 100, Among::kQueues},
    {"jobs cancelled", 20, Among::kQueues},
    {"queues purged", 40, Among::kQueues},
    {"censuses of queues", 25, Among::kQueues},
    {"dead letters refused", 35, Among::kQueues},
    {"renewals at deposed leaders", 120, Among::kQueues},
    {"queue configs changed", 15, Among::kQueues},
    {"stale_leader", 100, Among::kQueues},
    {"letters redriven", 40, Among::kQueues},
    {"redrives interrupted", 25, Among::kQueues},
    {"redrives taken over", 70, Among::kQueues},
    {"unfinished records gone", 16, Among::kQueues},
    {"share groups reset", 22, Among::kQueues},
    {"share groups deleted", 12, Among::kQueues},
    {"slow share fetches refused", 0, Among::kQueues},
    {"share sessions refused", 150, Among::kQueues},
    {"queue topics grown", 25, Among::kQueues},
    {"streams tasks assigned", 10, Among::kQueues},
    {"streams tasks revoked", 30, Among::kQueues},
    {"streams groups converged", 13, Among::kQueues},
    {"schemas registered", 2, Among::kRegistry},
    {"incompatible schemas refused", 4, Among::kRegistry},
    {"schemas confirmed without a leader", 0, Among::kRegistry},
    {"appends in conflict", 4, Among::kRegistry},
    {"schemas checked again", 4, Among::kRegistry},
    {"unanswered appends recognised", 10, Among::kRegistry},
    {"gateways overtaken by compaction", 6, Among::kRegistry},
    {"gateways started after a compacted deletion", 4, Among::kRegistry},
    {"registries adopted", 10, Among::kRegistry},
    {"schema ids accepted", 10, Among::kRegistry},
    {"schema ids refused", 10, Among::kRegistry},
    {"records produced over HTTP", 14, Among::kRegistry},
    {"records piped", 10, Among::kRegistry},
    {"records read over HTTP", 10, Among::kRegistry},
    {"offsets committed over HTTP", 10, Among::kRegistry},
    {"batches mirrored", 2, Among::kMirrors},
    {"gaps mirrored", 8, Among::kMirrors},
    {"offsets mirrored", 4, Among::kMirrors},
    {"rules mirrored", 20, Among::kMirrors},
    {"mirrored partitions stopped", 20, Among::kMirrors},
    {"sealed promotions", 10, Among::kMirrors},
    {"unsealed promotions", 35, Among::kMirrors},
    {"forced promotions", 10, Among::kMirrors},
    {"promotions cancelled", 30, Among::kMirrors},
    {"transactions aborted at a fork", 50, Among::kMirrors},
    {"topics rejoined", 80, Among::kMirrors},
    {"topics rescued", 30, Among::kMirrors},
    {"sources rewound", 40, Among::kMirrors},
    {"unclean elections at a source", 250, Among::kMirrors},
    {"moves beside a mirror", 60, Among::kMirrors},
    {"transactions at a copy", 60, Among::kMirrors},
    {"transactions ended without their markers", 200, Among::kMirrors},
    {"commit markers given up at a source", 400, Among::kMirrors},
    {"stops for missed tombstones", 60, Among::kMirrors},
    {"jobs kept across a gap", 60, Among::kMirrors},
    {"jobs taken at a copy without membership", 60, Among::kMirrors},
    {"consumers moved with their topic", 80, Among::kMirrors},
    {"deletions of groups mirrored", 80, Among::kMirrors},
    {"promotions refused", 200, Among::kMirrors},
    {"differences accepted", 200, Among::kMirrors},
    {"promotions beside a consumer without members", 200, Among::kMirrors},
    {"stranded records reported", 200, Among::kMirrors},
    {"copies kept", 200, Among::kMirrors},
    {"mistakes with mirrors", 60, Among::kMirrors},
    {"mirrors with the least rights", 120, Among::kMirrors},
    {"undeletes beside a mirror", 120, Among::kMirrors},
    {"cold batches mirrored", 100, Among::kMirrors},
    {"local drops at a copy", 30, Among::kMirrors},
    {"sites lost for good", 60, Among::kMirrors},
    {"restores from a lost site", 150, Among::kMirrors},
    {"retentions lowered", 30, Among::kMirrors},
    {"procedures at the same time", 10, Among::kMirrors},
    {"procedures overtaken", 200, Among::kMirrors},
    {"procedures on restored or promoted topics", 100, Among::kMirrors},
    {"excused: records that cannot be compared", 0, Among::kMirrors},
    {"excused: a procedure during a loss", 0, Among::kMirrors},
    {"mirror", 2, Among::kMirrors},
    {"cut_sites", 7, Among::kMirrors},
    {"lose_site", 9, Among::kMirrors},

    {"objects uploaded", 2, Among::kTiers},
    {"objects relayed", 2, Among::kRelay},
    {"relays bypassed", 10, Among::kRelay},
    {"bundles uploaded", 3, Among::kTiers},
    {"remainders stored", 30, Among::kTiers},
    {"compacted values in objects", 50, Among::kTiers},
    {"damage found by the cluster", 40, Among::kTiers},
    {"archives left", 20, Among::kTiers},
    {"uploads overtaken", 40, Among::kTiers},
    {"refusals outlasted", 40, Among::kTiers},
    {"reads over a slow link", 40, Among::kTiers},
    {"restores chosen by time", 50, Among::kTiers},
    {"open transactions restored", 15, Among::kTiers},
    {"restores without lost records", 60, Among::kTiers},
    {"objects removed", 5, Among::kTiers},
    {"local drops", 2, Among::kTiers},
    {"cold reads", 2, Among::kTiers},
    {"cold jobs", 20, Among::kTiers},
    {"reads in a rack", 70, Among::kTiers},
    {"fetches beyond a quota", 30, Among::kTiers},
    {"new generations", 6, Among::kTiers},
    {"whole backups", 2, Among::kTiers},
    {"partial backups", 15, Among::kTiers},
    {"backups expired", 3, Among::kTiers},
    {"backups restored", 2, Among::kTiers},
    {"tables borrowed", 4, Among::kTiers},
    {"restores cancelled", 60, Among::kTiers},
    {"damaged objects found", 40, Among::kTiers},
    {"wrong buckets", 30, Among::kTiers},
    {"mistakes with a bucket", 40, Among::kTiers},
    {"rewinds beside a bucket", 25, Among::kTiers},
    {"second rewinds", 150, Among::kTiers},
    {"unclean elections beside a bucket", 60, Among::kTiers},
    {"moves beside a bucket", 100, Among::kTiers},
    {"buckets claimed", 30, Among::kTiers},
    {"lines purged", 100, Among::kTiers},
    {"lost borrowers restored", 400, Among::kTiers},
    {"tier", 2, Among::kTiers},
    {"bucket", 3, Among::kTiers},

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
    {"stutter", 14},
    {"upgrade", 25},
    {"break_lane", 30},
    {"move", 30},
    {"harm", 75},
    {"pause_leader", 50},
    {"stall_leader", 50},
    {"readdress", 60},
    {"stop", 60},
    {"elect", 75},
    {"retire", 75},
    {"garble", 250},
    {"two histories", 250},
    {"throttle", 170, Among::kWithoutLogins},
    {"stop_balancer", 330, Among::kWithoutLogins},
    {"crowd_disk", 340, Among::kWithoutLogins},
    {"stall_logins", 20, Among::kLogins},
    {"intrude", 8, Among::kTls},
    {"impostor", 9, Among::kTls},
    {"rotate_secret", 8, Among::kTls},
    {"expire_certificate", 9, Among::kTls},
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

// The number of seeds for each run among which a rate holds; 0: no seed draws such a run.
uint32_t dilution(Among among, const Choices& choices) {
  if (choices.contains("--mirrors")) return among == Among::kMirrors ? 1 : 0;
  if (choices.contains("--relay")) return among == Among::kRelay ? 1 : 0;
  if (among == Among::kRelay) return choices.empty() ? kSeedsPerRelay : 0;
  if (choices.contains("--tiers")) return among == Among::kTiers ? 1 : 0;
  if (among == Among::kTiers) return choices.empty() ? kSeedsPerTier : 0;
  if (among == Among::kMirrors) return choices.empty() ? kSeedsPerMirror : 0;
  if (among == Among::kOperator)
    return choices.contains("--operator") ? 1 : choices.empty() ? kSeedsPerOperator : 0;
  if (among == Among::kRegistry && choices.empty()) return kSeedsPerRegistry;
  // The registry's clients replace most others, and its runs have no themes.
  if (choices.contains("--registry") || among == Among::kRegistry)
    return choices.contains("--registry") && among == Among::kRegistry ? 1 : 0;
  const bool secure = choices.contains("--secure");
  const bool large = choices.contains("--groups") || choices.contains("--large");
  if (among == Among::kQueues) return choices.contains("--queues") ? 1 : kSeedsPerQueues * 2;
  if (among == Among::kDefault) return choices.empty() ? 1 : 0;
  if (among == Among::kWithoutLogins) return secure || large ? 0 : 1;
  if (among == Among::kLogins || among == Among::kTls) {
    // The access clients cannot run beside transactional programs, and seldom beside a group.
    if (choices.contains("--transactions") || choices.contains("--groups")) return 0;
    if (secure) return large ? 2 : 1;
    return large ? 0 : among == Among::kTls ? kSeedsPerTls : kSeedsPerLogins;
  }
  // The access clients take the place of the audited ones in most secure runs.
  return (among == Among::kAll || large ? 1
          : among == Among::kThemes     ? kSeedsPerTheme
                                        : kSeedsPerGeneralScenario) *
         (secure ? 3 : 1);
}

uint32_t one_in_with(const LeastRate& rate, const Choices& choices) {
  const bool groups = choices.contains("--groups");
  const bool queues = choices.contains("--queues");
  if ((groups || queues) && rate.among == Among::kThemes) return 0;
  // Three in four scenarios with queues lose their upgrade.
  if (queues && rate.counter == "upgrade") return 0;
  // The configs of a long scenario seldom change while this fault lasts.
  if ((groups || choices.contains("--large")) && rate.counter == "stale_leader") return 0;
  // This fault deletes the topic that transactional programs need, so it is skipped beside them.
  if (choices.contains("--transactions") && rate.counter == "orphan") return 0;
  // TLS sends nothing from files, and hides the records that this fault looks for.
  if (choices.contains("--secure") &&
      (rate.counter == "bytes sent from files" || rate.counter == "garble"))
    return 0;
  // A stretch leaves the faults their durations, so each meets fewer operations and other faults.
  const auto stretch = choices.contains("--stretch") ? choices.at("--stretch") : 1;
  const uint32_t one_in =
      rate.one_in * dilution(rate.among, choices) * static_cast<uint32_t>(stretch);
  // Without flags, half of the seeds are fragile or have two sites.
  const bool is_ordinary =
      rate.among != Among::kDefault && rate.among != Among::kMirrors && rate.among != Among::kTiers;
  return choices.empty() && is_ordinary ? one_in * 3 / 2 : one_in;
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
