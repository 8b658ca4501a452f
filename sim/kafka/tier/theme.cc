#include "sim/kafka/tier/theme.h"

#include <algorithm>
#include <utility>

#include "sim/kafka/mirror/theme.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/delays.h"
#include "sim/kafka/themes/fallbacks.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

void add_tier_step(themes::Script& play, TierStep step, int64_t amount = 0, Duration time = {}) {
  play.add(KafkaFault::kTier, {}, time, amount);
  play.s.faults.back().words[0] = std::to_underlying(step);
  play.wait(time + play.ms(50, 400));
}

// Each broker costs as much as in a run with one cluster, so most sites have one broker.
void draw_tier_sites(themes::Script& play) {
  using Sizes = std::pair<uint32_t, uint32_t>;
  Scenario& s = play.s;
  // A move needs a fourth broker, and an unclean election a fifth.
  const auto [east, west] = play.one_in(12)
                                ? play.one_of<Sizes>({{1, 3}, {3, 3}, {4, 1}, {5, 1}})
                                : play.one_of<Sizes>({{1, 1}, {1, 1}, {1, 1}, {1, 1}, {3, 1}});
  s.brokers = east + west;
  s.partitions = play.one_of({1, 1, 2});
  s.operations = play.one_of({15u, 25u, 40u});
  s.transactions = play.one_in(3) ? 0 : 1;
  s.compaction = play.one_in(2);
  s.metadata_snapshot = play.one_of({0u, 0u, 10u});
  s.stated["tier.brokers"] = west;
  s.stated["tier.interval"] = play.ms(200, 700).ns;
  s.stated["tier.object_bytes"] = play.one_of({300, 1'000, 4'000});
  s.stated["tier.block_bytes"] = play.one_of({100, 500, 4'000});
  s.stated["tier.page_keys"] = play.one_of({3, 10, 1'000, 1'000});
  s.stated["tier.local_bytes"] = play.one_of({0, 1, 1, 1'000});
  if (play.one_in(4)) s.stated["tier.memory_bytes"] = play.one_of({2'000, 16'000});
  if (play.one_in(8)) s.stated["tier.rate_bytes"] = 20'000;
  if (play.one_in(6)) s.stated["tier.retention_bytes"] = play.one_of({1'500, 4'000});
  if (play.one_in(8)) s.stated["tier.retention_ms"] = play.ms(700, 2'500).ms();
  if (play.one_in(4)) s.stated["tier.credentials"] = play.one_of({1, 2, 3});
  for (const char* name : {"tier.md5", "tier.queue", "tier.schemas", "tier.bare_west"})
    s.stated[name] = play.one_in(5);
  if (play.one_in(6)) s.stated["security.login"] = std::to_underlying(ClientLogin::kPlain);
  // A run has to outlast the retention of its backups, which the slowest clock may decide.
  s.stated["clock.offset"] = play.one_of({1_ms, 1_ms, 50_ms, 1_s}).ns;
  s.stated["clock.drift_ppm"] = 100;
  for (const char* name : {"end.drill", "end.trash_drill", "end.loss_drill", "end.two_histories"})
    s.stated[name] = 0;
}

void add_tier_chores(themes::Script& play, int64_t least, int64_t most) {
  using enum TierStep;
  for (int64_t left = play.draws.draw_between(least, most, "chores"); left > 0; --left) {
    const TierStep step = play.one_of({kBackup, kBackup, kBackup, kRemove, kTrim, kTrim, kTrim,
                                       kGrow, kRecreate, kDisable, kFreeze, kExclude, kCrowd,
                                       kInspect, kMistakes, kDamage, kDamage, kMisdirect});
    const bool lasts = (step >= kDisable && step <= kCrowd) || step >= kDamage;
    const Duration time = lasts ? play.ms(100, 1'200) : Duration{};
    add_tier_step(play, step, play.one_of({0, 1, 2}), time);
  }
}

// A table is replaced and its backups expire. It returns while its objects are being removed.
void add_rewind_during_removal(themes::Script& play) {
  using enum TierStep;
  const Duration expiry = Duration{play.s.stated.at("tier.interval")} * 8;
  add_tier_step(play, kCopyDisks);
  const bool is_repeated = play.one_in(2);
  play.s.faults.back().duration = expiry + play.ms(1'500, 3'500) + (is_repeated ? 2_s : 0_s);
  const Duration time = play.ms(300, 900);
  add_tier_step(play, play.one_of({kDisable, kExclude}), 0, time);
  play.wait(expiry);
  add_tier_step(play, kRewind, is_repeated ? 1 : 0, play.ms(1'000, 3'000));
}

// The general faults stay within the clusters' promises. Only the operator's steps lose records.
void add_tier_faults(themes::Script& play, Tape& tape, Instant from, bool may_damage) {
  Scenario& s = play.s;
  const auto west = static_cast<uint32_t>(s.stated.at("tier.brokers"));
  const uint32_t east = s.brokers - west;
  const auto some_time = [&] { return from + play.ms(0, (play.now - from).ms() - 1); };
  const Profile profile{.servers = s.brokers,
                        .clients = s.clients,
                        .from = from,
                        .heal_at = play.now,
                        .faults_max = 4,
                        .damage = may_damage};
  for (const Fault& f : expand(profile, tape)) {
    // A restored topic has no more replicas than it had at east.
    if (Profile::damages(f.kind) && (f.nodes[0] < east ? east : std::min(east, west)) < 3) continue;
    if (f.kind == FaultKind::kMisdirected || f.kind == FaultKind::kLostWrite) continue;
    s.faults.push_back(f);
    if (f.kind != FaultKind::kClockJump) continue;
    play.add(f.kind, f.nodes, {}, -f.amount);
    s.faults.back().at = std::max(f.at, some_time());
  }
  add_delays(s, from, {"tier."});
  add_fallback(s, from);
  for (int64_t left = play.draws.draw_between(0, 3, "troubles"); left > 0; --left) {
    Fault& fault = play.add(KafkaFault::kBucket, play.ms(50, play.one_of({500, 2'500})));
    fault.at = some_time();
    fault.words[0] = static_cast<uint8_t>(play.draws.draw(7, "which trouble"));
  }
  if (!play.one_in(4)) return;
  Fault& stop = play.add(KafkaFault::kStop, play.ms(1, 500));
  stop.at = some_time();
  stop.nodes = {play.broker()};
}

bool is_gentle_to_tiers(const Fault& fault) {
  using enum TierStep;
  if (fault.kind != KafkaFault::kTier) return fault.kind == KafkaFault::kBucket;
  const TierStep step{fault.words[0]};
  return step != kCrowd && (step < kDamage || step == kCancel);
}

}  // namespace

bool is_tiered(uint64_t seed) {
  return is_small(seed) && !is_fragile(seed) && !is_mirrored(seed) && mix64(seed, 171) % 11 < 2;
}

bool has_tiers(const Scenario& scenario) {
  const auto west = scenario.stated.find("tier.brokers");
  return west != scenario.stated.end() && west->second > 0 && west->second < scenario.brokers &&
         !has_mirrors(scenario);
}

Scenario tier_scenario(uint64_t seed) {
  using enum TierStep;
  Scenario s{.seed = seed, .clients = 1, .unstated = Scenario::Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  themes::Script play(s, tape, 5000);  // Above the ids of expand().
  draw_tier_sites(play);
  quicken(s, play.draws);
  const int64_t east = s.brokers - s.stated.at("tier.brokers");
  const Instant from = play.now = Instant{} + (s.brokers == 2 ? 500_ms : 1'500_ms);
  play.wait(play.ms(600, 1'500));
  add_tier_chores(play, 1, 3);
  if (east == 4) add_tier_step(play, kMove, play.one_of({0, 1}));
  const bool loses = east == 5 || play.one_in(east == 3 ? 4 : 7);
  if (east == 5) {
    add_tier_step(play, kUnclean, play.one_of({0, 1}));
  } else if (loses && east == 3 && !play.one_in(3)) {
    const int amount = play.one_of({0, 1, 1, 2, 2});
    if (amount == 2 && !play.one_in(4)) {
      const char* note = play.one_in(3) ? "tier.copy_borrowed" : "tier.read_borrowed";
      play.add(FaultKind::kHold, 3_s).when.emplace().note = note;
    }
    add_tier_step(play, kLoseLog, amount);
    if (amount == 2) play.wait(3_s);
  } else if (loses && play.one_in(3)) {
    add_rewind_during_removal(play);
  } else if (loses) {
    add_tier_step(play, kCopyDisks);
    add_tier_chores(play, 1, 2);
    play.wait(play.ms(0, 2'000));
    add_tier_step(play, kRewind, 0, play.ms(1, 2'000));
  } else if (play.one_in(5)) {
    const Duration time = play.ms(1, 100);
    add_tier_step(play, play.one_of({kRestore, kRestore, kCancel}), 2, time);
  } else if (s.stated.at("tier.queue") != 0 && play.one_in(2)) {
    // A backup finds a partition whose queue is still opening.
    play.add(FaultKind::kHold, play.ms(500, 1'500)).when.emplace().note = "queue.send_order";
    add_tier_step(play, kGrow);
    add_tier_step(play, kBackup);
  }
  add_tier_step(play, kRestore, play.one_of({0, 0, 0, 1}));
  play.wait(700_ms);
  s.length = play.now - Instant{};
  add_tier_faults(play, tape, from, !loses);
  add_caching_to_sites(s, play.draws, is_gentle_to_tiers);
  s.stated["tier.quota"] = play.one_in(8);
  s.stated["tier.racks"] = !loses && s.brokers > 2 && play.one_in(2);
  if (s.brokers - east == 3 && play.one_in(3)) {
    s.stated["security.login"] = std::to_underlying(ClientLogin::kPlain);
    add_late_founder(s, s.length);
  }
  sort_by_time(s.faults);
  return s;
}

std::string why_tiers_ignore(const Fault& fault, const Scenario& scenario) {
  if (fault.kind == KafkaFault::kBucket && has_mirrors_with_buckets(scenario)) return {};
  const bool needs_store = fault.kind == KafkaFault::kTier || fault.kind == KafkaFault::kBucket;
  if (!has_tiers(scenario))
    return needs_store ? "there is no object store without the setting tier.brokers" : "";
  if (needs_store || !is_of_model(fault.kind) || fault.kind == KafkaFault::kStop ||
      fault.kind == KafkaFault::kStutter)
    return {};
  return "this fault has no effect in a run with an object store";
}

}  // namespace taffrail::sim
