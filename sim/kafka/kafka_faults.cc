#include "sim/kafka/kafka_faults.h"

#include <algorithm>
#include <array>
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
    "lost_shard",  "lost_deletion", "put_back",         "unregistered",   "put_back_alone"};

constexpr std::string_view kLaneBreakNames[] = {"reset", "refuse", "stall", "black_hole"};

constexpr std::string_view kRuinNames[] = {"wal", "segment", "snapshot", "disk"};

constexpr std::string_view kErrandNames[] = {"configs", "rights", "topics", "backup", "survey",
                                             "moves",   "voters", "drain",  "roll",   "restore"};
constexpr FaultWord kErrandWords[] = {{"what", kErrandNames}};
constexpr std::string_view kMirrorStepNames[] = {
    "add",       "pause",      "trim",     "grow",       "create",    "recreate",
    "uncompact", "access",     "queue",    "move_group", "misdirect", "switch",
    "cancel",    "promote",    "force",    "rejoin",     "rewind",    "unclean",
    "demote",    "move",       "stray",    "tier",       "untier",    "tombstone",
    "jobs",      "consumers",  "mistakes", "rights",     "undelete",  "cold",
    "expired",   "late_pause", "marker",   "abandon",    "take_name", "leftover"};
constexpr std::string_view kOperatorNames[] = {"first", "second"};
constexpr std::string_view kWhichTopicNames[] = {"usual", "any"};
constexpr FaultWord kMirrorWords[] = {
    {"what", kMirrorStepNames}, {"by", kOperatorNames}, {"on", kWhichTopicNames}};
constexpr std::string_view kCutNames[] = {"reset", "stall"};
constexpr FaultWord kCutWords[] = {{"how", kCutNames}};
constexpr std::string_view kTierStepNames[] = {
    "backup",   "remove", "restore",   "trim",        "grow",   "recreate",
    "disable",  "freeze", "exclude",   "move",        "crowd",  "inspect",
    "mistakes", "damage", "misdirect", "copy_disks",  "rewind", "unclean",
    "lose_log", "cancel", "retain",    "lose_object", "leave"};
constexpr FaultWord kTierWords[] = {
    {"what", kTierStepNames}, {"by", kOperatorNames}, {"on", kWhichTopicNames}};
constexpr std::string_view kBucketNames[] = {"away",         "slow", "throttle", "errors",
                                             "lost_replies", "late", "garble",   "meddle"};
constexpr FaultWord kBucketWords[] = {{"how", kBucketNames}};
constexpr FaultWord kRuinWords[] = {{"in", kRuinNames}};
constexpr FaultWord kLaneWords[] = {{"how", kLaneBreakNames}};
constexpr FaultWord kAimWords[] = {
    {"after", kAfterNames}, {"in", kInNames}, {"how", kHowNames}, {"then", kThenNames}};
constexpr FaultWord kPlanWords[] = {{"plan", kPlanNames}};

constexpr KafkaFaultRow kKafkaFaults[] = {
    {{KafkaFault::kMove, "move", 1}},
    {{KafkaFault::kElect, "elect", 0}},
    {{KafkaFault::kRetire, "retire", 1}},
    {{KafkaFault::kPauseLeader, "pause_leader", 0},
     "the current leader of a partition is suspended for `for`",
     "the partition; -1: a group coordinator; -4: `_schemas`; -5: `jobs-0`"},
    {{KafkaFault::kStallLeader, "stall_leader", 0},
     "the leader's syncs hang for `for`, and it is cut off from other brokers for the first two "
     "thirds of that time",
     "as for `pause_leader`"},
    {{KafkaFault::kHarm, "harm", 0, kAimWords},
     "a replica loses power, is damaged, and starts again after `for`; see below",
     "partition"},
    {{KafkaFault::kAmbush, "ambush", 0, kPlanWords},
     "a Raft group is brought step by step into the state that `plan=` names, and is then damaged; "
     "see below",
     "partition"},
    {{KafkaFault::kRuin, "ruin", 1, kRuinWords},
     "`nodes` lose power for `for`, and their replicas are damaged even if no other is left; `in=` "
     "is `wal`, `segment`, `snapshot`, or `disk` for a new disk",
     "partition"},
    {{KafkaFault::kDepose, "depose", 0, kCutWords},
     "the leader is cut off until a new leader has committed; then its old messages reach a "
     "follower",
     "partition"},
    {{KafkaFault::kCutController, "cut_controller", 0, kCutWords},
     "the leader of group 0 and one broker that leads a partition do not reach each other"},
    {{KafkaFault::kLoseAnswers, "lose_answers", 1},
     "messages from the leader of group 0 to the node are lost"},
    {{KafkaFault::kGarble, "garble", 1},
     "bits flip in what other brokers send to the node",
     "0: within records; 1: anywhere, mostly two that lie close together, unless either broker "
     "plays a release without checksums"},
    {{KafkaFault::kStop, "stop", 1}},
    {{KafkaFault::kUnmount, "unmount", 0},
     "until `for` is over, every broker starts without its first data directory; needs "
     "`directories 2` or more"},
    {{KafkaFault::kRestore, "restore", 1},
     "the broker is killed, and starts from copies of its files that share no hard links; the "
     "operator names no node, and then all brokers are restored into a new generation"},
    {{KafkaFault::kCopy, "copy", 1},
     "a copy of the node runs at another address for at most `for`, while the original keeps "
     "running"},
    {{KafkaFault::kReaddress, "readdress", 1},
     "the broker is killed, and starts after `for` at a new internal address, with the current "
     "addresses of the seed brokers",
     "1: all brokers do so, as they also do if the node is the only seed"},
    {{KafkaFault::kLend, "lend", 0},
     "the leader hands the partition over to another replica, and gets it back after `for`",
     "partition"},
    {{KafkaFault::kUpgrade, "upgrade", 1},
     "the broker is killed, and starts after `for` without a limit on its level of formats"},
    {{KafkaFault::kRetain, "retain", 0},
     "an administrator gives `fleeting` the policy `delete` and a retention",
     "ms; -1: for ever"},
    {{KafkaFault::kCompact, "compact", 0},
     "an administrator gives `fleeting` the policy `compact`"},
    {{KafkaFault::kRecreate, "recreate", 1},
     "one DeleteTopics for `again` is sent to the node; its timeout is 8 s, or `for` if that is "
     "shorter; the topic is created again through the other nodes"},
    {{KafkaFault::kOutsize, "outsize", 0},
     "a key in a batch of over 32 MiB is deleted, and compacted under a low and then a high "
     "`max.message.bytes`; the value must not outlive its tombstone (I-S17)"},
    {{KafkaFault::kOrphan, "orphan", 0},
     "a producer leaves a transaction open, and asks to delete `__transaction_state`, which must "
     "be refused; the topic is then deleted as a broker of version 0.5 would do it; readers have "
     "to get past that transaction within 150 s of the heal"},
    {{KafkaFault::kWiden, "widen", 0},
     "`__consumer_offsets` gets more partitions",
     "how many in all"},
    {{KafkaFault::kSwell, "swell", 0},
     "data is added to the metadata and to each of three partitions",
     "KiB"},
    {{KafkaFault::kBloat, "bloat", 0}, "the metadata alone grows", "KiB"},
    {{KafkaFault::kFlood, "flood", 1},
     "the node leads a new topic, and each of its six partitions is filled",
     "KiB"},
    {{KafkaFault::kBigBatch, "big_batch", 1},
     "the node leads a new topic, which gets one batch; no leader may change because of it (I-K1)",
     "KiB"},
    {{KafkaFault::kInspect, "inspect", 1},
     "an operator runs the checks of `cluster health`, and of `cluster safe-to-restart` for the "
     "node (`src/admin`)"},
    {{KafkaFault::kConfuse, "confuse", 1},
     "the node's coordinator of groups meets a record that it does not understand"},
    {{KafkaFault::kForeign, "foreign", 1}, "a broker of another cluster dials the node for `for`"},
    {{KafkaFault::kStoreRetention, "store_retention", 0},
     "`log.retention.ms` is set for all brokers; the topic `inheritor` has no retention and no "
     "policy of its own",
     "ms"},
    {{KafkaFault::kUpgradeOne, "upgrade_one", 1},
     "the policy `compact` is set for all brokers; only this node is upgraded, with that policy in "
     "its static configuration, and it is then asked to remove the policy that is stored for all "
     "brokers"},
    {{KafkaFault::kFileRetention, "file_retention", 0},
     "all brokers restart with a static configuration that holds only that retention; until the "
     "first such fault or `file_compact`, the brokers behave like a release before 0.3",
     "ms"},
    {{KafkaFault::kFileCompact, "file_compact", 0},
     "as `file_retention`, but the configuration holds only the policy `compact`"},
    {{KafkaFault::kAppendCompact, "append_compact", 0},
     "`compact` is appended to the cleanup policy of `inheritor`"},
    {{KafkaFault::kExpireCertificate, "expire_certificate", 1},
     "the broker's certificate expires, and is replaced after `for`"},
    {{KafkaFault::kRotateSecret, "rotate_secret", 0},
     "the secret of all brokers is replaced in three steps within `for`, while a former node keeps "
     "a connection with the old secret"},
    {{KafkaFault::kIntrude, "intrude", 1},
     "until `for` is over, a party dials the broker's internal port without TLS, or with a wrong "
     "secret"},
    {{KafkaFault::kImpostor, "impostor", 1},
     "until `for` is over, new connections to the broker arrive at a server with a self-signed "
     "certificate for the broker's name"},
    {{KafkaFault::kStallLogins, "stall_logins", 1},
     "until `for` is over, connections to the broker send a few bytes, and stall before their "
     "login",
     "how many for each shard"},
    {{KafkaFault::kBreakLane, "break_lane", 2, kLaneWords},
     "a lane from the first node to the second fails as `how=` says: it is `reset`; it is reset, "
     "and the second node will `refuse` it for `for`; its bytes `stall` for `for`; or it becomes a "
     "`black_hole`",
     "1: the link instead of a lane"},
    {{KafkaFault::kStaleLeader, "stale_leader", 0},
     "a follower gets no metadata for `for`, and is made the leader once the configs of "
     "`queue-steady` have changed in the partition",
     "partition"},
    {{KafkaFault::kStopBalancer, "stop_balancer", 0},
     "an operator stops the balancer, and starts it again after `for`"},
    {{KafkaFault::kThrottle, "throttle", 0},
     "both throttle rates of all brokers are set for `for`",
     "KiB a second"},
    {{KafkaFault::kCrowdDisk, "crowd_disk", 1},
     "until `for` is over, other files fill the broker's disks nearly to the balancer's limit",
     "KiB that are left below the limit"},
    {{KafkaFault::kAdminister, "administer", 0, kErrandWords},
     "[the operator](#the-operator) runs the errand that `what=` names, by default `configs`, "
     "within `for`",
     "requests, in the first five errands"},
    {{KafkaFault::kStutter, "stutter", 0},
     "until `for` is over, the fibers of a quarter of all names are held again and again, on all "
     "brokers",
     "the longest hold in ms"},
    {{KafkaFault::kMirror, "mirror", 0, kMirrorWords},
     "an operator of [two sites](#procedures) takes the step that `what=` names",
     "depends on the step"},
    {{KafkaFault::kCutSites, "cut_sites", 0},
     "the two clusters do not reach each other for `for`; clients reach both"},
    {{KafkaFault::kLoseSite, "lose_site", 0},
     "all brokers of one cluster lose power for `for`",
     "0: east; 1: west"},
    {{KafkaFault::kTier, "tier", 0, kTierWords},
     "an operator of [two sites](#procedures) takes the step that `what=` names",
     "depends on the step"},
    {{KafkaFault::kBucket, "bucket", 0, kBucketWords},
     "the object store fails for `for`, as `how=` says: `away`, `slow`, `throttle`, `errors`, "
     "`lost_replies`, `late`, `garble`, or `meddle` with the objects of the relay"},
};
constexpr auto kKafkaFaultSyntax = [] {
  std::array<FaultSyntax, std::size(kKafkaFaults)> all{};
  std::ranges::transform(kKafkaFaults, all.begin(), &KafkaFaultRow::syntax);
  return all;
}();
const FaultTable kKafkaFaultTable(kKafkaFaultSyntax);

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

std::span<const KafkaFaultRow> kafka_fault_rows() { return kKafkaFaults; }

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
