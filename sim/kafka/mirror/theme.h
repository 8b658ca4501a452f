// Scenarios with two clusters, east and west, of which one mirrors the other. The last
// `mirror.brokers` brokers are west. East is the first primary.
#pragma once

#include <cstdint>
#include <string>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

class RunSettings;

/// What the fault `mirror` has the operator do. It is the fault's first word. The operator takes
/// one step after the other, and skips a step that the state of the sites does not allow.
enum class MirrorStep : uint8_t {
  kAdd,
  kPause,      ///< Pauses the mirror, or with amount 1 the table, for `duration`.
  kTrim,       ///< Deletes the first records of a partition at the primary.
  kGrow,       ///< Adds a partition there.
  kCreate,     ///< Creates a further topic there.
  kRecreate,   ///< Deletes the table there. With amount 0 it is created again.
  kUncompact,  ///< Ends the compaction of the table there.
  kAccess,     ///< Changes rules, a quota and a user there.
  kQueue,      ///< Sets the start and a config of a queue there.
  kMoveGroup,  ///< The pipeline's group commits at the standby.
  kMisdirect,  ///< The source's file names the wrong cluster for `duration`.
  kSwitch,     ///< Seals, promotes and reverses. The first attempt ends after `duration`.
  kCancel,     ///< The same, and a second operator cancels it after `duration`.
  kPromote,    ///< Promotes without a seal. With amount 1 a producer stays behind.
  kForce,      ///< Before it, the primary is cut off (amount 1) or down (2) for `duration`.
  kRejoin,     ///< The old primary follows, and its own records are rescued.
  /// The primary loses `duration` to a restore. From amount 1 on it restarts before the backup,
  /// from 2 on the mirror is paused until it has grown again, and with 3 the copy is empty by then.
  kRewind,
  kUnclean,  ///< A primary of five brokers loses copied records to an unclean election.
  kDemote,   ///< The source's login lacks rights for `duration`.
  kMove,     ///< Moves replicas at east, or with amount 1 at west.
  kStray,    ///< A transaction begins at the standby.
  kTier,     ///< Tiers the topics of the primary, or with amount 1 those of the standby.
  kUntier,   ///< Tries to turn that off, which deletes the cold records.
  // The rest are trials (trials.h). Their amount is a sum: 1 chooses the variant, 2 gives the
  // mirror a prefix, and 4 disguises a source of one broker as Kafka.
  kTombstone,  ///< One expires in a pause. Variant: its time is lowered only for that pause.
  kJobs,       ///< A queue of the copy opens before a gap. Variant: the topic is compacted.
  kConsumers,  ///< They move with a single topic. Variant: the source deletes their groups.
  kMistakes,   ///< Invalid options and orders. Variant: names that both sites use.
  kRights,     ///< The source's login gets its rights one by one.
  kUndelete,
  kCold,  ///< The gaps of a topic that was compacted move to the bucket in a pause.
  /// Only a pause of retention keeps the records of a promoted topic. Variant: the cluster's pause.
  kExpired,
  /// The old primary pauses retention before it rejoins. Variant: so does the new. Here 2 reverses
  /// the mirror instead, and 4 pauses the whole cluster.
  kLatePause,
  /// An old one is removed during the first copy. Variant: an abort follows. Here 4 damages it.
  kMarker,
};

inline constexpr uint32_t kSeedsPerMirror = 7;

/// Whether Scenario::from_seed() gives mirror_scenario().
bool is_mirrored(uint64_t seed);
bool has_mirrors(const Scenario& scenario);
bool has_mirrors_with_buckets(const Scenario& scenario);
/// The second node of a west of three brokers does not register for `time` after the founding.
void add_late_founder(Scenario& scenario, Duration time);
bool has_late_founder(const Scenario& scenario);
Scenario mirror_scenario(uint64_t seed);
/// Why the fault has no effect with as many clusters as the scenario has; empty if it has one.
std::string why_sites_ignore(const Fault& fault, const Scenario& scenario);

/// The part of run_scenario() for a scenario with mirrors.
void run_mirrors(World& world, const Scenario& scenario, const RunSettings& settings,
                 const RunOptions& options, RunReport& report);

}  // namespace taffrail::sim
