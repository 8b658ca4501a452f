#include "sim/kafka/mirror/theme.h"

#include <algorithm>
#include <utility>

#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/delays.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

constexpr const char* kFoundingNote = "node.enter_cluster";

void add_mirror_step(themes::Script& play, MirrorStep step, Duration time = {},
                     int64_t amount = 0) {
  play.add(KafkaFault::kMirror, {}, time, amount);
  play.s.faults.back().words[0] = std::to_underlying(step);
  play.wait(play.ms(50, 400));
}

void let_tombstones_expire(themes::Script& play) {
  play.s.stated["mirror.tombstone_ms"] = play.ms(100, 1'000).ms();
  play.s.stated["clock.offset"] = (1_ms).ns;
  play.s.stated["clock.drift_ppm"] = 100;
}

// Each broker costs as much as in a run with one cluster, so most runs have a site of one broker.
void draw_sites(themes::Script& play) {
  Scenario& s = play.s;
  auto [east, west] = play.one_of<std::pair<uint32_t, uint32_t>>(
      {{1, 1}, {1, 1}, {1, 1}, {1, 1}, {1, 3}, {1, 3}, {1, 3}, {3, 1}, {3, 1}, {3, 3}});
  // A move needs a fourth broker, and an unclean election a fifth.
  if (play.one_in(16))
    std::tie(east, west) =
        play.one_of<std::pair<uint32_t, uint32_t>>({{1, 4}, {1, 4}, {4, 1}, {5, 1}});
  s.brokers = east + west;
  s.partitions = play.one_of({1, 1, 2});
  s.operations = play.one_of({15u, 25u, 40u});
  s.transactions = play.one_in(2) ? 1 : 0;
  s.compaction = play.one_in(2);
  s.metadata_snapshot = play.one_of({0u, 0u, 10u});
  s.stated["mirror.brokers"] = west;
  s.stated["mirror.interval"] = play.ms(150, 600).ns;
  s.stated["mirror.own_retention"] = play.one_in(6);
  if (play.one_in(5)) s.stated[play.one_in(3) ? "mirror.from_end" : "mirror.schemas"] = 1;
  if (play.one_in(8)) s.stated["mirror.rate_bytes"] = play.one_of({20'000, 100'000});
  if (play.one_in(4)) s.stated["mirror.memory_bytes"] = 1 << 16;
  if (s.compaction && play.one_in(2)) let_tombstones_expire(play);
  if (play.one_in(6)) {
    s.stated["security.login"] = std::to_underlying(ClientLogin::kPlain);
    if (play.one_in(5)) s.stated["security.tls"] = s.stated["security.secret"] = 1;
  }
  for (const char* name : {"end.drill", "end.trash_drill", "end.loss_drill", "end.two_histories",
                           "broker.tombstone_retention_ms"})
    s.stated[name] = 0;
}

void add_mirror_chores(themes::Script& play, int64_t most) {
  using enum MirrorStep;
  if (has_logins(play.s))
    add_mirror_step(play, kAccess, {}, has_tls(play.s) ? 1 : play.one_of({2, 3, 3, 4}));
  for (int64_t left = play.draws.draw_between(0, most, "chores"); left > 0; --left) {
    if (play.one_in(3)) play.add(KafkaFault::kCutSites, play.ms(200, 1'500));
    const MirrorStep step =
        play.one_of({kPause, kPause, kTrim, kTrim, kTrim, kGrow, kCreate, kRecreate, kUncompact,
                     kQueue, kMoveGroup, kMisdirect, kStray});
    const Duration time = step == kPause || step == kMisdirect ? play.ms(100, 1'500) : Duration{};
    add_mirror_step(play, step, time, play.one_in(3) ? 1 : 0);
    play.wait(time);
  }
}

void add_mirror_trial(themes::Script& play) {
  using enum MirrorStep;
  const MirrorStep step =
      has_logins(play.s) ? play.one_of({kRights, kDemote})
      : play.one_in(8)   ? play.one_of({kExpired, kLatePause})
                       : play.one_of({kTombstone, kTombstone, kJobs, kJobs, kConsumers, kConsumers,
                                      kConsumers, kMistakes, kMistakes, kUndelete, kMarker});
  if (step == kTombstone || step == kMarker) let_tombstones_expire(play);
  if (step == kUndelete) play.s.stated["trash.retention_ms"] = 86'400'000;
  // The second queue stays opening meanwhile.
  if (step == kJobs && play.one_in(2)) {
    auto& when = play.add(FaultKind::kHold, play.ms(500, 1'500)).when.emplace();
    when.note = "queue.send_order";
    when.count = 2;
  }
  int64_t amount = play.one_of({0, 1});
  amount += step == kMarker ? play.one_of({0, 2, 4, 4}) : play.one_of({0, 0, 2, 4});
  add_mirror_step(play, step, step == kDemote ? play.ms(800, 2'000) : Duration{}, amount);
  play.wait(1'500_ms);
}

// Returns whether one site still follows the other.
bool add_mirror_turn(themes::Script& play, bool is_first) {
  using enum MirrorStep;
  const MirrorStep step =
      is_first ? play.one_of({kSwitch, kSwitch, kCancel, kCancel, kForce, kForce, kForce, kPromote})
               : play.one_of({kSwitch, kSwitch, kCancel, kForce});
  if (step != kForce) {
    const Duration timeout = play.ms(1, play.one_of({20, 100, 1'000}));
    add_mirror_step(play, step, timeout, play.one_in(2) ? 1 : 0);
    return step != kPromote;
  }
  const Duration outage = play.ms(300, 1'200);
  add_mirror_step(play, kForce, outage, play.one_of({0, 1, 1, 2}));
  play.wait(outage);
  if (play.one_in(2)) return false;
  add_mirror_step(play, kRejoin);
  return true;
}

// Both clusters stay within their promises, so whatever is lost was lost by a mirror.
void add_faults_of_sites(themes::Script& play, Tape& tape, Instant from, bool may_damage) {
  Scenario& s = play.s;
  const auto west = static_cast<uint32_t>(s.stated.at("mirror.brokers"));
  const uint32_t east = s.brokers - west;
  const Profile profile{.servers = s.brokers,
                        .clients = s.clients,
                        .from = from,
                        .heal_at = play.now,
                        .faults_max = 5,
                        .damage = may_damage};
  for (const Fault& f : expand(profile, tape)) {
    if (Profile::damages(f.kind) && (f.nodes[0] < east ? east : west) < 3) continue;
    if (f.kind == FaultKind::kMisdirected || f.kind == FaultKind::kLostWrite) continue;
    // Whether a tombstone may have been missed is a matter of time.
    const bool is_of_clock = f.kind == FaultKind::kClockJump || f.kind == FaultKind::kClockDrift;
    if (!is_of_clock || !s.stated.contains("mirror.tombstone_ms")) s.faults.push_back(f);
  }
  add_delays(s, from, {"mirror."});
  for (const FaultKind kind : {KafkaFault::kStop, KafkaFault::kLoseSite}) {
    if (!play.one_in(6)) continue;
    Fault& fault = play.add(kind, play.ms(1, 1'000));
    fault.at = from + play.ms(0, (play.now - from).ms() - 1);
    if (kind == KafkaFault::kStop)
      fault.nodes = {play.broker()};
    else
      fault.amount = play.one_of({0, 1});
  }
}

// These steps fall among the others. The first may precede the mirror, which then copies cold
// records.
void add_buckets_to_sites(themes::Script& play, bool may_try) {
  using enum MirrorStep;
  Scenario& s = play.s;
  s.stated["mirror.buckets"] = 1;
  const auto go_to = [&](int64_t first_ms, int64_t last_ms) {
    play.now = Instant{} + std::min(play.ms(first_ms, last_ms), s.length - 1_ms);
  };
  for (const int64_t at_standby : {0, 1}) {
    go_to(at_standby * 2'200, 1'500 + at_standby * 1'200);
    if (!play.one_in(4)) add_mirror_step(play, kTier, {}, at_standby);
  }
  go_to(s.length.ms() / 2, s.length.ms());
  const MirrorStep step = play.one_of({kTier, kUntier, kUntier, kCold});
  if (may_try) add_mirror_step(play, step, {}, play.one_of({0, 1, 1}));
  for (int64_t left = play.draws.draw_between(0, 2, "troubles"); left > 0; --left) {
    go_to(1'500, s.length.ms());
    Fault& fault = play.add(KafkaFault::kBucket, play.ms(50, 2'000));
    fault.words[0] = static_cast<uint8_t>(play.draws.draw(7, "which trouble"));
  }
}

bool is_gentle_to_mirrors(const Fault& fault) {
  using enum MirrorStep;
  if (fault.kind != KafkaFault::kMirror)
    return fault.kind == KafkaFault::kCutSites || fault.kind == KafkaFault::kBucket;
  const MirrorStep step{fault.words[0]};
  return step != kMisdirect && step != kRewind && step != kUnclean && step != kDemote &&
         (step != kForce || fault.amount < 2);
}

}  // namespace

bool is_mirrored(uint64_t seed) {
  return is_small(seed) && !is_fragile(seed) && mix64(seed, 114) % 14 < 3;
}

bool has_mirrors(const Scenario& scenario) {
  const auto west = scenario.stated.find("mirror.brokers");
  return west != scenario.stated.end() && west->second > 0 && west->second < scenario.brokers;
}

bool has_mirrors_with_buckets(const Scenario& scenario) {
  const auto stated = scenario.stated.find("mirror.buckets");
  return has_mirrors(scenario) && stated != scenario.stated.end() && stated->second != 0;
}

// A topic that is created meanwhile has too few replicas to survive damage.
void add_late_founder(Scenario& scenario, Duration time) {
  std::erase_if(scenario.faults, [](const Fault& fault) { return Profile::damages(fault.kind); });
  scenario.faults.push_back({4999, FaultKind::kHold, Instant{}, time, {scenario.brokers - 2}});
  scenario.faults.back().when.emplace().note = kFoundingNote;
}

bool has_late_founder(const Scenario& scenario) {
  return std::ranges::any_of(scenario.faults, [](const Fault& fault) {
    return fault.when && fault.when->note == kFoundingNote;
  });
}

Scenario mirror_scenario(uint64_t seed) {
  Scenario s{.seed = seed, .clients = 1, .unstated = Scenario::Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  themes::Script play(s, tape, 5000);  // Above the ids of expand().
  draw_sites(play);
  quicken(s, play.draws);
  const Instant from = play.now = Instant{} + 1'500_ms;
  play.wait(play.ms(0, 600));
  if (play.one_in(6)) add_mirror_step(play, MirrorStep::kTrim);
  add_mirror_step(play, MirrorStep::kAdd);
  play.wait(300_ms);
  const int64_t west = s.stated.at("mirror.brokers");
  const int64_t east = s.brokers - west;
  if (east == 4 || west == 4) add_mirror_step(play, MirrorStep::kMove, {}, west == 4 ? 1 : 0);
  const bool rewinds = east == 5 || play.one_in(10);
  const bool has_trial = !rewinds && play.one_in(s.brokers == 2 ? 2 : 5);
  if (has_trial) add_mirror_trial(play);
  add_mirror_chores(play, rewinds || has_trial ? 0 : 3);
  if (east == 5) {
    add_mirror_step(play, MirrorStep::kUnclean);
    play.wait(1_s);  // The heal would start the missing replica.
  } else if (rewinds) {
    const Duration lost = play.ms(100, 800);
    add_mirror_step(play, MirrorStep::kRewind, lost, play.one_of({0, 1, 2, 2, 3}));
  } else if (!play.one_in(has_trial ? 2 : 6) && add_mirror_turn(play, true) && play.one_in(3)) {
    add_mirror_chores(play, 1);
    add_mirror_turn(play, false);
  }
  play.wait(400_ms);
  s.length = play.now - Instant{};
  add_faults_of_sites(play, tape, from, !rewinds);
  if (play.one_in(5)) add_buckets_to_sites(play, !rewinds);
  add_caching_to_sites(s, play.draws, is_gentle_to_mirrors);
  if (west == 3 && has_tls(s) && play.one_in(2)) add_late_founder(s, play.ms(2'000, 3'000));
  sort_by_time(s.faults);
  return s;
}

std::string why_sites_ignore(const Fault& fault, const Scenario& scenario) {
  const bool needs_two = fault.kind >= KafkaFault::kMirror && fault.kind <= KafkaFault::kLoseSite;
  if (!has_mirrors(scenario))
    return needs_two ? "there is no second cluster without the setting mirror.brokers" : "";
  if (needs_two || !is_of_model(fault.kind) || fault.kind == KafkaFault::kStop ||
      fault.kind == KafkaFault::kStutter)
    return {};
  if (fault.kind == KafkaFault::kBucket && has_mirrors_with_buckets(scenario)) return {};
  return "this fault has no effect in a run with two clusters";
}

}  // namespace taffrail::sim
