#include "sim/kafka/kafka_faults.h"

#include <algorithm>
#include <map>
#include <utility>

namespace taffrail::sim {
namespace {

// The values of an Aim's fields, in the order of their enumerations.
constexpr std::string_view kAfterNames[] = {"nothing", "ack", "vote", "membership"};
constexpr std::string_view kInNames[] = {"end",   "early",    "journal",  "journals", "vote",
                                         "votes", "snapshot", "anywhere", "disk"};
constexpr std::string_view kHowNames[] = {"flip", "zero", "revert"};
constexpr std::string_view kThenNames[] = {"nothing", "leader_dies", "leader_is_cut_off",
                                           "power_fails"};
constexpr std::string_view kPlanNames[] = {
    "lone_ack",    "unclean_start", "departing_leader", "relay",          "furthest_learner",
    "missed_move", "lost_snapshot", "lost_arrival",     "single_damaged", "single_replaced",
    "lost_shard",  "lost_deletion", "put_back",         "unregistered"};

constexpr std::string_view kLaneBreakNames[] = {"reset", "refuse", "stall", "black_hole"};

constexpr std::string_view kRuinNames[] = {"wal", "segment", "snapshot", "disk"};

constexpr std::string_view kErrandNames[] = {"configs", "rights", "topics", "backup", "survey",
                                             "moves",   "voters", "drain",  "roll",   "restore"};
constexpr FaultWord kErrandWords[] = {{"what", kErrandNames}};
constexpr std::string_view kMirrorStepNames[] = {
    "add",      "pause",  "trim",       "grow",       "create",    "recreate", "uncompact",
    "access",   "queue",  "move_group", "misdirect",  "switch",    "cancel",   "promote",
    "force",    "rejoin", "rewind",     "unclean",    "demote",    "move",     "stray",
    "tier",     "untier", "tombstone",  "jobs",       "consumers", "mistakes", "rights",
    "undelete", "cold",   "expired",    "late_pause", "marker",    "abandon",  "take_name"};
constexpr std::string_view kOperatorNames[] = {"first", "second"};
constexpr std::string_view kWhichTopicNames[] = {"usual", "any"};
constexpr FaultWord kMirrorWords[] = {
    {"what", kMirrorStepNames}, {"by", kOperatorNames}, {"on", kWhichTopicNames}};
constexpr std::string_view kCutNames[] = {"reset", "stall"};
constexpr FaultWord kCutWords[] = {{"how", kCutNames}};
constexpr std::string_view kTierStepNames[] = {
    "backup",   "remove", "restore",   "trim",       "grow",   "recreate",
    "disable",  "freeze", "exclude",   "move",       "crowd",  "inspect",
    "mistakes", "damage", "misdirect", "copy_disks", "rewind", "unclean",
    "lose_log", "cancel", "retain",    "lose_object"};
constexpr FaultWord kTierWords[] = {
    {"what", kTierStepNames}, {"by", kOperatorNames}, {"on", kWhichTopicNames}};
constexpr std::string_view kBucketNames[] = {"away",         "slow", "throttle", "errors",
                                             "lost_replies", "late", "garble"};
constexpr FaultWord kBucketWords[] = {{"how", kBucketNames}};
constexpr FaultWord kRuinWords[] = {{"in", kRuinNames}};
constexpr FaultWord kLaneWords[] = {{"how", kLaneBreakNames}};
constexpr FaultWord kAimWords[] = {
    {"after", kAfterNames}, {"in", kInNames}, {"how", kHowNames}, {"then", kThenNames}};
constexpr FaultWord kPlanWords[] = {{"plan", kPlanNames}};

constexpr FaultSyntax kKafkaFaults[] = {
    {KafkaFault::kMove, "move", 1},
    {KafkaFault::kElect, "elect", 0},
    {KafkaFault::kRetire, "retire", 1},
    {KafkaFault::kPauseLeader, "pause_leader", 0},
    {KafkaFault::kStallLeader, "stall_leader", 0},
    {KafkaFault::kHarm, "harm", 0, kAimWords},
    {KafkaFault::kAmbush, "ambush", 0, kPlanWords},
    {KafkaFault::kRuin, "ruin", 1, kRuinWords},
    {KafkaFault::kDepose, "depose", 0, kCutWords},
    {KafkaFault::kCutController, "cut_controller", 0, kCutWords},
    {KafkaFault::kLoseAnswers, "lose_answers", 1},
    {KafkaFault::kGarble, "garble", 1},
    {KafkaFault::kStop, "stop", 1},
    {KafkaFault::kUnmount, "unmount", 0},
    {KafkaFault::kRestore, "restore", 1},
    {KafkaFault::kCopy, "copy", 1},
    {KafkaFault::kReaddress, "readdress", 1},
    {KafkaFault::kLend, "lend", 0},
    {KafkaFault::kUpgrade, "upgrade", 1},
    {KafkaFault::kRetain, "retain", 0},
    {KafkaFault::kCompact, "compact", 0},
    {KafkaFault::kRecreate, "recreate", 1},
    {KafkaFault::kOutsize, "outsize", 0},
    {KafkaFault::kOrphan, "orphan", 0},
    {KafkaFault::kWiden, "widen", 0},
    {KafkaFault::kSwell, "swell", 0},
    {KafkaFault::kBloat, "bloat", 0},
    {KafkaFault::kFlood, "flood", 1},
    {KafkaFault::kBigBatch, "big_batch", 1},
    {KafkaFault::kInspect, "inspect", 1},
    {KafkaFault::kConfuse, "confuse", 1},
    {KafkaFault::kForeign, "foreign", 1},
    {KafkaFault::kStoreRetention, "store_retention", 0},
    {KafkaFault::kUpgradeOne, "upgrade_one", 1},
    {KafkaFault::kFileRetention, "file_retention", 0},
    {KafkaFault::kFileCompact, "file_compact", 0},
    {KafkaFault::kAppendCompact, "append_compact", 0},
    {KafkaFault::kExpireCertificate, "expire_certificate", 1},
    {KafkaFault::kRotateSecret, "rotate_secret", 0},
    {KafkaFault::kIntrude, "intrude", 1},
    {KafkaFault::kImpostor, "impostor", 1},
    {KafkaFault::kStallLogins, "stall_logins", 1},
    {KafkaFault::kBreakLane, "break_lane", 2, kLaneWords},
    {KafkaFault::kStaleLeader, "stale_leader", 0},
    {KafkaFault::kStopBalancer, "stop_balancer", 0},
    {KafkaFault::kThrottle, "throttle", 0},
    {KafkaFault::kCrowdDisk, "crowd_disk", 1},
    {KafkaFault::kAdminister, "administer", 0, kErrandWords},
    {KafkaFault::kStutter, "stutter", 0},
    {KafkaFault::kMirror, "mirror", 0, kMirrorWords},
    {KafkaFault::kCutSites, "cut_sites", 0},
    {KafkaFault::kLoseSite, "lose_site", 0},
    {KafkaFault::kTier, "tier", 0, kTierWords},
    {KafkaFault::kBucket, "bucket", 0, kBucketWords},
};
const FaultTable kKafkaFaultTable(kKafkaFaults);

// Within what a round trip takes, or a change of leaders.
Duration soon_after(Stream& s) {
  constexpr int64_t kWithin[] = {5'000'000, 50'000'000, 500'000'000, 2'000'000'000};
  return Duration{s.draw_between(0, kWithin[s.draw(4, "how soon, roughly")], "how soon")};
}

constexpr uint32_t kFirstChange =
    1000;  // Above the ids of expand(), whose streams they would share.

// In half of the runs that can spare a broker one of them is to leave, or hands over what it leads
// and, half of the time, is told later that it may stay.
void add_retirement(const Profile& profile, Tape& tape, std::vector<Fault>& faults) {
  Stream& s = tape.stream({.kind = StreamKind::kFaultPlan, .a = kFirstChange - 1});
  if (profile.servers <= profile.replicas || !s.hits(1, 2, "a broker retires")) return;
  const int64_t span = profile.heal_at.ns - profile.from.ns;
  Fault f{.id = kFirstChange - 1, .kind = KafkaFault::kRetire};
  f.nodes = {static_cast<uint32_t>(s.draw(profile.servers, "which broker"))};
  f.at = profile.from + Duration{s.draw_between(0, span - 1, "when")};
  f.amount = s.hits(1, 3, "its leaders only") ? 1 : 2;
  faults.push_back(f);
  const Instant later = f.at + Duration{s.draw_between(0, span / 2, "how long")};
  if (f.amount != 1 || !s.hits(1, 2, "it may stay") || later >= profile.heal_at) return;
  f.id = kFirstChange - 2;
  f.at = later;
  f.amount = 0;
  faults.push_back(std::move(f));
}

}  // namespace

Aim aim_of(const Fault& harm) {
  return {Aim::After{harm.words[0]}, Aim::In{harm.words[1]}, Aim::How{harm.words[2]},
          Aim::Then{harm.words[3]}};
}

void set_aim(Fault& harm, const Aim& aim) {
  harm.words = {std::to_underlying(aim.after), std::to_underlying(aim.in),
                std::to_underlying(aim.how), std::to_underlying(aim.then)};
}

void set_aim(Fault& harm, Aim::After after) { harm.words[0] = std::to_underlying(after); }
void set_aim(Fault& harm, Aim::In in) { harm.words[1] = std::to_underlying(in); }
void set_aim(Fault& harm, Aim::How how) { harm.words[2] = std::to_underlying(how); }
void set_aim(Fault& harm, Aim::Then then) { harm.words[3] = std::to_underlying(then); }
Plan plan_of(const Fault& ambush) { return Plan{ambush.words[0]}; }
void set_plan(Fault& ambush, Plan plan) { ambush.words[0] = std::to_underlying(plan); }

void add_changes(const Profile& profile, uint32_t partitions, Tape& tape,
                 std::vector<Fault>& faults, uint32_t controllers) {
  Stream& plan = tape.stream({.kind = StreamKind::kFaultPlan, .a = kFirstChange});
  const uint64_t count = 1 + plan.draw(8, "how many changes");
  const size_t drawn = faults.size() - 1;  // Without the heal.
  add_retirement(profile, tape, faults);
  const bool one_less = faults.back().kind == KafkaFault::kRetire;
  std::vector<Fault> moves;
  for (uint32_t i = 1; i <= count; ++i) {
    Stream& s = tape.stream({.kind = StreamKind::kFaultPlan, .a = kFirstChange + i});
    Fault f{.id = kFirstChange + i,
            .kind = s.draw(4, "what changes") == 3 ? KafkaFault::kElect : KafkaFault::kMove};
    f.at = profile.from +
           Duration{s.draw_between(0, profile.heal_at.ns - profile.from.ns - 1, "when")};
    f.amount = static_cast<int64_t>(s.draw(partitions, "of which partition"));
    if (f.kind == KafkaFault::kMove) {
      f.nodes = shuffled(s, profile.servers);
      // A broker that leaves needs another that has none of it.
      const uint32_t most =
          std::min(profile.replicas + 1, profile.servers - controllers - (one_less ? 1 : 0));
      // Four of five may well leave the leader out, and no two of the four are most of them.
      f.nodes.resize(s.hits(profile.servers > 4 ? 2 : 1, 4, "to one more") ? most
                                                                           : profile.replicas);
      // Often move a partition that just moved, so that a removed replica returns or a new one
      // leaves.
      if (!moves.empty() && s.hits(1, 2, "after another")) {
        const Fault& other = moves[s.draw(moves.size(), "of which")];
        f.amount = other.amount;
        if (const Instant soon = other.at + soon_after(s); soon < profile.heal_at) f.at = soon;
      }
      moves.push_back(f);
    }
    // What changes is hit while it changes.
    if (drawn > 0 && s.hits(1, 2, "and is hit")) {
      Fault& other = faults[s.draw(drawn, "by which fault")];
      if (const Instant soon = f.at + soon_after(s); soon < profile.heal_at) other.at = soon;
    }
    faults.push_back(std::move(f));
  }
  // The heal stays the last: nothing begins when it does.
  sort_by_time(faults);
}

void add_aimed(const Profile& profile, uint32_t partitions, Tape& tape,
               std::vector<Fault>& faults) {
  uint32_t id = 4000;  // Above the ids of take_files().
  Stream& s = tape.stream({.kind = StreamKind::kFaultPlan, .a = id});
  for (const FaultKind kind :
       {KafkaFault::kPauseLeader, KafkaFault::kStallLeader, FaultKind::kFullStart,
        FaultKind::kDescriptors, FaultKind::kLookups}) {
    Fault f{.id = ++id, .kind = kind};
    const bool at_leader = nodes_needed(kind) == 0;
    if (!s.hits(1, at_leader ? 6 : 20, "is this kind in the run")) continue;
    f.at = profile.from +
           Duration{s.draw_between(0, (profile.heal_at - profile.from).ns * 3 / 4, "when")};
    f.duration = Duration::from_ms(s.draw_between(1'500, 4'000, "longer than an election"));
    if (at_leader)
      f.amount = s.draw_between(-1, int64_t{partitions} - 1, "of which partition");
    else
      f.nodes = {static_cast<uint32_t>(s.draw(profile.servers, "which broker"))};
    faults.push_back(std::move(f));
  }
  // A broker that one move leaves out and the next names again may still be removing the directory.
  std::map<int64_t, Fault> last_move;
  for (const Fault& move : std::vector(faults)) {
    if (move.kind != KafkaFault::kMove) continue;
    const Fault before = std::exchange(last_move[move.amount], move);
    for (const uint32_t node : move.nodes)
      if (!before.nodes.empty() && std::ranges::count(before.nodes, node) == 0 &&
          s.hits(1, 4, "slow to remove"))
        faults.push_back(
            {++id, FaultKind::kDiskSlow, before.at, move.at - before.at + 1_s, {node}, 100});
  }
  sort_by_time(faults);
}

}  // namespace taffrail::sim
