// Faults as a list: drawn from a profile before a run, then executed as written. A failing run is
// therefore a scenario that people can read, edit, shrink and keep (the manual's "Scenario
// files").
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "sim/world/tape.h"

namespace taffrail::sim {

enum class FaultKind : uint8_t {
  kKill,          ///< kill -9 of nodes[0]; again after `duration`.
  kPowerCut,      ///< Power loss of nodes[0]; again after `duration`.
  kPowerCutAll,   ///< Power cut of every broker at once.
  kRestartStorm,  ///< nodes[0] is killed `amount` times, `duration` apart.
  kPause,         ///< nodes[0] stands still for `duration`; its kernel does not.
  kSlowCpu,       ///< Turns of nodes[0] take `amount` times as long.
  kWipe,          ///< nodes[0] loses power and its disk; again after `duration`, empty.
  kIsolate,  ///< nodes[0] from everybody; amount 1: from the other brokers, clients still reach it.
  kSplit,    ///< nodes from everybody else.
  kOneWay,   ///< Drops traffic from nodes[0] to nodes[1] only.
  kBridge,   ///< nodes[1...] and the rest see each other only through nodes[0].
  kLinkSlow,     ///< Between nodes[0] and nodes[1], `amount` times.
  kConnReset,    ///< Connections between nodes[0] and nodes[1] end.
  kHalfOpen,     ///< Those connections silently drop all traffic.
  kDiskSlow,     ///< nodes[0], `amount` times.
  kStuckSync,    ///< Syncs of nodes[0] take until `duration` is over.
  kSyncFail,     ///< The next `amount` syncs of nodes[0] fail, their pages count as clean.
  kReadError,    ///< The next `amount` reads.
  kWriteError,   ///< The next `amount` writes.
  kBadPage,      ///< Drawn pages of nodes[0] cannot be read until they are written.
  kDiskFull,     ///< `amount` bytes are left on nodes[0].
  kBitRot,       ///< `amount` bits flip within each of some pages at rest.
  kMisdirected,  ///< In the next syncs `amount` pages land elsewhere.
  kLostWrite,    ///< In the next syncs `amount` pages land nowhere.
  kClockJump,    ///< The wall clock of nodes[0] moves by `amount` ms.
  kClockDrift,   ///< The clocks of nodes[0] run `amount` ppm fast.
  kHeal,         ///< Everything that can heal does, every broker runs.
  /// Only `nodes` and what is between them; amount: 0 the others heal too, 1 they lose power for
  /// good, 2 they are cut off for good.
  kHealCore,
  // Operator actions that run among the faults.
  kMove,   ///< Partition `amount` of the workload's topic moves to nodes.
  kElect,  ///< That partition gets its preferred leader.
  /// nodes[0] is to give up its leaderships (amount 1), or its replicas too, and to leave (2); or
  /// to stay (0).
  kRetire,
  // What becomes of files behind a broker's back: nodes[0] is killed; again after `duration`.
  kTruncate,  ///< One of its files is shorter then.
  kDelete,    ///< One is gone.
  // Drawn by add_aimed().
  kFullStart,    ///< nodes[0] is killed and starts again, with `amount` bytes left on its disks for
                 ///< `duration`.
  kDescriptors,  ///< nodes[0] has none left for `duration`: files wait, connections fail.
  kLookups,      ///< nodes[0] finds no other machine by its name for `duration`.
  // These strike the broker that then leads partition `amount`; -1: a coordinator of groups.
  kPauseLeader,  ///< It stands still for `duration`.
  kStallLeader,  ///< Its syncs are stuck for `duration`. It is cut off for the first two thirds.
  // These look at the cluster when they strike (sim/kafka/aimed). Partition -2 is group 0.
  /// A replica of partition `amount` is damaged as `aim` says, and starts again after `duration`.
  /// It waits until the promise covers a victim, which is among `nodes` if those are given.
  kHarm,
  /// Leads partition `amount` step by step into the state that `plan` names, and harms it there.
  kAmbush,
  /// The leader of partition `amount` is cut off until another leads, and then reaches a follower.
  kDepose,
  kCutController,  ///< The leader of group 0 and one other broker do not reach each other.
  kLoseAnswers,    ///< What the leader of group 0 sends to nodes[0] is lost.
  /// Bytes from other brokers change on their way to nodes[0]: within records, or, with amount 1,
  /// anywhere.
  kGarble,
  kStop,     ///< nodes[0] stops cleanly; again after `duration`.
  kUnmount,  ///< Every broker starts without its first data directory, until `duration` is over.
  kRestore,  ///< nodes[0] is killed, and starts from copies of its files that share no hard links.
  kCopy,     ///< A copy of nodes[0] starts beside it, and stays for `duration` at most.
  /// nodes[0] is killed, and starts after `duration` at a new internal address, with the seeds as
  /// they are then. All brokers do so with amount 1, or if nodes[0] is the only seed.
  kReaddress,
  // An administrator's requests, for the clients that the scenario has.
  kRetain,    ///< The fleeting topic keeps its records for `amount` ms; -1: for ever.
  kCompact,   ///< It is compacted, and retention deletes nothing.
  kRecreate,  ///< The recreated topic is deleted through nodes[0], and created through the others.
  kOutsize,   ///< A key in a batch of over 32 MiB is deleted, and max.message.bytes changes.
  kOrphan,    ///< A transaction is left open, and the topic of the transactions is deleted.
  kWiden,     ///< The topic of the groups' offsets gets `amount` partitions.
  kSwell,     ///< The metadata grows by `amount` KiB, and so does each partition of a bulk topic.
  kBloat,     ///< The metadata alone grows by `amount` KiB.
  kFlood,     ///< A new topic is led by nodes[0], and each of its partitions gets `amount` KiB.
  kBigBatch,  ///< A new topic is led by nodes[0], and gets one batch of `amount` KiB.
  kInspect,   ///< An operator asks for the cluster's health, and whether nodes[0] may restart.
  kConfuse,   ///< A coordinator of groups on nodes[0] meets a record that it does not understand.
  kForeign,   ///< A broker of another cluster dials nodes[0] for `duration`.
  // The configs that a topic inherits. Until a file is edited, the brokers act as an old release.
  kStoreRetention,  ///< A retention of `amount` ms is set for all brokers.
  /// The policy "compact" is set for all brokers. nodes[0] alone is upgraded, with that policy in
  /// its file, and is asked to remove the stored one.
  kUpgradeOne,
  kFileRetention,  ///< All brokers restart with a file that sets a retention of `amount` ms.
  kFileCompact,    ///< All brokers restart with a file that sets the cleanup policy "compact".
  kAppendCompact,  ///< "compact" is appended to the cleanup policy of the topic that inherits.
};
inline constexpr size_t kFaultKinds = static_cast<size_t>(FaultKind::kAppendCompact) + 1;

/// Whether the fault waits for a state of the cluster, so that its time does not say when it acts.
inline bool is_aimed(FaultKind kind) {
  return kind >= FaultKind::kHarm && kind <= FaultKind::kReaddress;
}
/// Whether an Activity carries it out.
inline bool is_request(FaultKind kind) { return kind >= FaultKind::kRetain; }
/// Whether it changes a config that topics inherit.
inline bool changes_inherited(FaultKind kind) {
  return kind >= FaultKind::kStoreRetention && kind <= FaultKind::kAppendCompact;
}

inline constexpr int64_t kOfCoordinator = -1;  ///< As the partition that a fault names.
inline constexpr int64_t kOfMetadata = -2;

/// When, where and how kHarm damages a disk, and what follows.
struct Aim {
  /// The message of the victim that the damage follows.
  enum class After : uint8_t { kNothing, kAck, kVote, kMembership };
  enum class In : uint8_t {
    kEnd,       ///< The replica's last entry in the write-ahead log.
    kEarly,     ///< Its first entry there.
    kJournal,   ///< One copy of the journal of promises.
    kJournals,  ///< Both copies.
    kVote,      ///< The frame of its term and vote.
    kVotes,     ///< That frame, and its record in both copies of the journal.
    kSnapshot,
    kAnywhere,  ///< Any page at rest. Nobody knows when that is found, so the harm lasts.
    kDisk,      ///< The disk is replaced.
  };
  enum class How : uint8_t { kFlip, kZero, kRevert };
  enum class Then : uint8_t { kNothing, kLeaderDies, kLeaderIsCutOff, kPowerFails };

  After after{};
  In in{};
  How how{};
  Then then{};
  bool operator==(const Aim&) const = default;
};

/// What kAmbush brings about (sim/kafka/aimed/ambushes.cc).
enum class Plan : uint8_t {
  kLoneAck,          ///< The only follower with an entry loses it, and the leader is cut off.
  kUncleanStart,     ///< The same, and the follower is started with --unclean.
  kDepartingLeader,  ///< A leader that is no voter any more counts a lost acknowledgement.
  kRelay,            ///< During one poll a voter is refilled, and its source is damaged.
  kFurthestLearner,  ///< Only a learner still holds the end of the log.
  kMissedMove,       ///< A damaged replica has missed a move, and its vote is needed.
  kLostSnapshot,     ///< The only snapshot that reaches the start of the log is damaged.
  kLostArrival,      ///< The second of two replicas loses the membership that added it.
  kSingleDamaged,    ///< The only replica has moved, and loses that membership.
  kSingleReplaced,   ///< It has moved and loses its disk, and an unclean election is asked for.
  kLostShard,        ///< The first broker loses the files of its first shard.
  kLostDeletion,     ///< The frame that deleted a log is damaged.
};

/// "power_cut".
std::string_view fault_kind_name(FaultKind kind);

struct Fault {
  uint32_t id = 0;  ///< Names its stream: taking other faults away changes nothing for this one.
  FaultKind kind = FaultKind::kKill;
  Instant at{};
  Duration duration{};            ///< 0: at once over, or, for a node that goes down, for good.
  std::vector<uint32_t> nodes{};  ///< Machines: brokers from 0, clients behind them.
  int64_t amount = 0;
  Aim aim{};    ///< Only kHarm has one.
  Plan plan{};  ///< Only kAmbush has one.

  bool operator==(const Fault&) const = default;
  /// "fault 7 one_way nodes=1,3 at=1500ms for=2s amount=0"; machines count from 1, as their names
  /// do.
  std::string text() const;
};

/// One line each. Errors of parse_faults: kInvalid with the line. Empty lines and "#..." are
/// skipped.
std::string print_faults(const std::vector<Fault>& faults);
Result<std::vector<Fault>> parse_faults(std::string_view text);

enum class RunKind : uint8_t {
  kSurvivable,  ///< No more than a minority of a log's replicas is ever damaged or wiped.
  kAny,         ///< Any number of faults, anywhere; only safety is checked.
  kLiveness,    ///< Survivable, and at `heal_at` a random majority heals and must make progress.
};
std::string_view run_kind_name(RunKind kind);

struct Profile {
  RunKind run = RunKind::kSurvivable;
  uint32_t brokers = 3;
  /// Replicas of the log that has the fewest: survivable damage leaves a majority of them.
  uint32_t replicas = 3;
  uint32_t clients = 0;
  Instant from{};                      ///< No fault before.
  Instant heal_at = Instant{} + 10_s;  ///< None begins after.
  uint32_t faults_max = 20;
  bool damage = true;  ///< Disks may be damaged at all.

  /// Whether `kind` damages a disk, and therefore counts against the budget.
  static bool damages(FaultKind kind);
};

/// The faults of one run: by swarm (each kind is absent from about half of all runs), within the
/// profile's budget, sorted by time, the last one a heal. One in three begins soon after another
/// ended: what recovers is hit while it recovers.
std::vector<Fault> expand(const Profile& profile, Tape& tape);

/// What an operator does in the meantime with a topic of so many partitions and profile.replicas
/// replicas, and, of more brokers than that, with one of them; put among `faults` by time. Drawn
/// from streams of its own: the faults stay what they were, but some strike when a change has just
/// begun.
void add_changes(const Profile& profile, uint32_t partitions, Tape& tape,
                 std::vector<Fault>& faults);

/// Adds faults that chance rarely puts in the right place: at a leader, at a start, or at a disk
/// that a partition leaves and comes back to. Drawn from a stream of their own.
void add_aimed(const Profile& profile, uint32_t partitions, Tape& tape, std::vector<Fault>& faults);

}  // namespace taffrail::sim
