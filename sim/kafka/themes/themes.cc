#include "sim/kafka/themes/themes.h"

#include <algorithm>

#include "sim/kafka/themes/balancing.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/steps.h"

namespace taffrail::sim {
namespace {

void sort_faults(Scenario& s) { std::ranges::stable_sort(s.faults, {}, &Fault::at); }

}  // namespace

std::optional<Theme> theme_of(uint64_t seed) {
  if (seed % 3 != 2) return std::nullopt;
  return static_cast<Theme>(seed / 3 % kThemes);
}

Scenario themed_scenario(Theme theme, uint64_t seed) {
  using namespace themes;
  constexpr void (*kPlays[kThemes])(Script&) = {
      damage_theme,   retention_theme,   group_sizes_theme, recreation_theme,
      growth_theme,   clocks_theme,      replacement_theme, batches_theme,
      operator_theme, maintenance_theme, catch_up_theme};
  Scenario s;
  s.seed = seed;
  s.unstated = Scenario::Unstated::kDrawn;
  s.within_promise = true;
  s.operations = 80;
  Trace unused;
  Tape tape(seed, unused);
  Script play(s, tape, 1);
  s.partitions = play.one_of({1, 2});
  s.metadata_snapshot = play.one_of({0u, 2u, 10u});
  kPlays[static_cast<size_t>(theme)](play);
  play.add(FaultKind::kHeal);
  s.length = play.now - Instant{};
  sort_faults(s);
  return s;
}

void add_to_general(Scenario& s, Tape& tape) {
  themes::Script play(s, tape, 5000);  // Above the ids of add_aimed().
  const auto at_some_time = [&] { play.now = Instant{} + play.ms(2'000, s.length.ms() - 1'000); };
  if (play.one_in(8)) {
    at_some_time();
    const uint32_t stopped = play.broker();
    play.add(KafkaFault::kStop, {stopped}, play.ms(1, 2'000));
  }
  if (play.one_in(8)) {
    at_some_time();
    const uint32_t receiver = play.broker();
    play.add(KafkaFault::kGarble, {receiver}, play.ms(100, 3'000),
             static_cast<int64_t>(s.seed % 2));
  }
  s.odd_batches = play.one_in(12) && s.run == RunKind::kSurvivable;
  // The victims of other damage are drawn beforehand, and a broker that leaves shrinks group 0.
  const bool may_harm = s.run == RunKind::kSurvivable && !s.has(KafkaFault::kRetire) &&
                        std::ranges::none_of(s.faults, &Profile::damages, &Fault::kind);
  for (int64_t left = may_harm ? play.draws.draw_between(-1, 3, "harms") : 0; left > 0; --left) {
    at_some_time();
    play.add_harm();
  }
  if (play.one_in(6) && s.run == RunKind::kSurvivable) {
    at_some_time();
    const uint32_t moved = play.broker();
    const Duration away = play.ms(1, 2'000);
    play.add(KafkaFault::kReaddress, {moved}, away, play.one_of({0, 1}));
  }
  Stream& returns = tape.stream({.kind = StreamKind::kKnobs, .name = "leader return"});
  if (returns.hits(1, 6, "leaderships return"))
    s.leader_return = static_cast<uint32_t>(returns.draw_between(1, 3, "seconds between"));
  sort_faults(s);
  add_upgrades(s);
  add_balancing(s, tape);
  add_lane_faults(s);
  add_death_after_damage(s);
  add_caching_to_some(s);
  add_step_faults(s, StepsOf::kCluster);
  if (s.members > 0 || has_drawn_groups(s)) add_step_faults(s, StepsOf::kGroups);
  if (s.transactions > 0 || has_drawn_transactions(s)) add_step_faults(s, StepsOf::kTransactions);
}

}  // namespace taffrail::sim
