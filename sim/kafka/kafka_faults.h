// The faults that only a cluster of brokers has, beside the general ones of sim/faults/faults.h.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sim/faults/faults.h"

namespace taffrail::sim {

/// Each kind has a row in the table of kafka_faults.cc, which says what it does.
struct KafkaFault {
  // Operator actions that run among the faults.
  /// Partition `amount` of the workload's topic moves to nodes.
  static constexpr FaultKind kMove = model_fault(0);
  /// That partition gets its preferred leader.
  static constexpr FaultKind kElect = model_fault(1);
  /// nodes[0] is to give up its leaderships (amount 1), or its replicas too, and to leave (2); or
  /// to stay (0).
  static constexpr FaultKind kRetire = model_fault(2);

  // These strike the broker that then leads partition `amount`; -1: a coordinator of groups.
  static constexpr FaultKind kPauseLeader = model_fault(3);
  static constexpr FaultKind kStallLeader = model_fault(4);

  // These look at the cluster when they strike (sim/kafka/aimed). Partition -2 is group 0.
  static constexpr FaultKind kHarm = model_fault(5);
  static constexpr FaultKind kAmbush = model_fault(6);
  static constexpr FaultKind kDepose = model_fault(7);
  static constexpr FaultKind kCutController = model_fault(8);
  static constexpr FaultKind kLoseAnswers = model_fault(9);
  static constexpr FaultKind kGarble = model_fault(10);
  /// nodes[0] stops cleanly; again after `duration`.
  static constexpr FaultKind kStop = model_fault(11);
  static constexpr FaultKind kUnmount = model_fault(12);
  static constexpr FaultKind kRestore = model_fault(13);
  static constexpr FaultKind kCopy = model_fault(14);
  static constexpr FaultKind kReaddress = model_fault(15);
  static constexpr FaultKind kLend = model_fault(16);
  static constexpr FaultKind kUpgrade = model_fault(17);
  static constexpr FaultKind kRuin = model_fault(70);

  // An administrator's requests, for the clients that the scenario has.
  static constexpr FaultKind kRetain = model_fault(18);
  static constexpr FaultKind kCompact = model_fault(19);
  static constexpr FaultKind kRecreate = model_fault(20);
  static constexpr FaultKind kOutsize = model_fault(21);
  static constexpr FaultKind kOrphan = model_fault(22);
  static constexpr FaultKind kWiden = model_fault(23);
  static constexpr FaultKind kSwell = model_fault(24);
  static constexpr FaultKind kBloat = model_fault(25);
  static constexpr FaultKind kFlood = model_fault(26);
  static constexpr FaultKind kBigBatch = model_fault(27);
  static constexpr FaultKind kInspect = model_fault(28);
  static constexpr FaultKind kConfuse = model_fault(29);
  static constexpr FaultKind kForeign = model_fault(30);

  // The configs that a topic inherits. Until a file is edited, the brokers act as an old release.
  static constexpr FaultKind kStoreRetention = model_fault(31);
  static constexpr FaultKind kUpgradeOne = model_fault(32);
  static constexpr FaultKind kFileRetention = model_fault(33);
  static constexpr FaultKind kFileCompact = model_fault(34);
  static constexpr FaultKind kAppendCompact = model_fault(35);

  // These need the setting balance (sim/kafka/drills/balancing.h).
  static constexpr FaultKind kStopBalancer = model_fault(50);
  static constexpr FaultKind kThrottle = model_fault(51);
  static constexpr FaultKind kCrowdDisk = model_fault(52);

  // These need the settings security.* (sim/kafka/access/security_faults.h).
  static constexpr FaultKind kExpireCertificate = model_fault(36);
  static constexpr FaultKind kRotateSecret = model_fault(37);
  static constexpr FaultKind kIntrude = model_fault(38);
  static constexpr FaultKind kImpostor = model_fault(39);
  static constexpr FaultKind kStallLogins = model_fault(40);

  static constexpr FaultKind kBreakLane = model_fault(41);
  static constexpr FaultKind kStaleLeader = model_fault(42);
  static constexpr FaultKind kAdminister = model_fault(43);
  static constexpr FaultKind kStutter = model_fault(44);

  // These need a second cluster (sim/kafka/mirror).
  static constexpr FaultKind kMirror = model_fault(71);
  static constexpr FaultKind kCutSites = model_fault(72);
  static constexpr FaultKind kLoseSite = model_fault(73);

  // These need an object store (sim/kafka/tier).
  static constexpr FaultKind kTier = model_fault(74);
  static constexpr FaultKind kBucket = model_fault(75);
};

/// The table of scripted faults in docs/internals/simulator.md is generated from these rows.
struct KafkaFaultRow {
  FaultSyntax syntax;
  std::string_view effect = {};  ///< It is empty if docs/reference/scenarios.md describes the kind.
  std::string_view amount = {};  ///< The meaning of `amount=`, if it has one.
};
std::span<const KafkaFaultRow> kafka_fault_rows();

/// Whether the fault waits for a state of the cluster, so that its time does not say when it acts.
inline bool is_aimed(FaultKind kind) {
  return (kind >= KafkaFault::kHarm && kind <= KafkaFault::kUpgrade) ||
         kind == KafkaFault::kBreakLane || kind == KafkaFault::kStaleLeader ||
         kind == KafkaFault::kStutter;
}
/// Whether an Activity carries it out.
inline bool is_request(FaultKind kind) { return kind >= KafkaFault::kRetain && !is_aimed(kind); }
/// Whether it changes a config that topics inherit.
inline bool changes_inherited(FaultKind kind) {
  return kind >= KafkaFault::kStoreRetention && kind <= KafkaFault::kAppendCompact;
}

inline constexpr int64_t kOfCoordinator = -1;  ///< As the partition that a fault names.
inline constexpr int64_t kOfMetadata = -2;
inline constexpr int64_t kOfTransactions = -3;
inline constexpr int64_t kOfJobs = -5;
inline constexpr int64_t kOfBooks = -6;
inline constexpr int64_t kOfAnyClient = -7;  ///< A partition of any other client's topic.

/// What kAdminister does. It is the fault's first word.
enum class Errand : uint8_t {
  kConfigs,
  kRights,
  kTopics,
  kBackup,
  kSurvey,
  kMoves,
  kVoters,
  kDrain,
  kRoll,
  kRestore
};

/// The part of a log that kRuin damages. It is the fault's first word.
enum class RuinIn : uint8_t { kWal, kSegment, kSnapshot, kDisk };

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
  kPutBack,          ///< The only follower with an entry starts from an old copy of its disks.
  kUnregistered,     ///< A broker that cannot register has the only log that can win.
  kPutBackAlone,     ///< The only replica starts from a copy that predates a move.
};

/// What kBreakLane does to the connections. It is the fault's first word.
enum class LaneBreak : uint8_t {
  kReset,      ///< They end, and may be dialled again at once.
  kRefuse,     ///< They end, and new ones are refused.
  kStall,      ///< Their bytes wait, and arrive late.
  kBlackHole,  ///< They lose all bytes for good, and neither end is told. New ones work.
};

/// The words of a kHarm fault.
Aim aim_of(const Fault& harm);
void set_aim(Fault& harm, const Aim& aim);
void set_aim(Fault& harm, Aim::After after);
void set_aim(Fault& harm, Aim::In in);
void set_aim(Fault& harm, Aim::How how);
void set_aim(Fault& harm, Aim::Then then);
/// The word of a kAmbush fault.
Plan plan_of(const Fault& ambush);
void set_plan(Fault& ambush, Plan plan);

/// What an operator does in the meantime with a topic of so many partitions and profile.replicas
/// replicas, and, of more brokers than that, with one of them; put among `faults` by time. Drawn
/// from streams of its own: the faults stay what they were, but some strike when a change has just
/// begun. Of the profile's servers, so many `controllers` take no replicas.
void add_changes(const Profile& profile, uint32_t partitions, Tape& tape,
                 std::vector<Fault>& faults, uint32_t controllers = 0);

/// Adds faults that chance rarely puts in the right place: at a leader, at a start, or at a disk
/// that a partition leaves and comes back to. Drawn from a stream of their own.
void add_aimed(const Profile& profile, uint32_t partitions, Tape& tape, std::vector<Fault>& faults);

}  // namespace taffrail::sim
