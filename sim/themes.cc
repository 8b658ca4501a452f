#include "sim/themes.h"

#include <algorithm>
#include <initializer_list>

namespace taffrail::sim {
namespace {

using After = Aim::After;
using In = Aim::In;
using How = Aim::How;

// A lone seed first looks for a cluster that dials it, and the others join only afterwards.
constexpr Duration kLoneSeedWaits = 4_s;

/// Adds faults to a scenario, along a time that it moves forward.
class Script {
 public:
  Script(Scenario& scenario, Tape& tape, uint32_t first_id)
      : s(scenario),
        draws(tape.stream({.kind = StreamKind::kKnobs, .name = "theme"})),
        next_id_(first_id) {}

  Duration ms(int64_t least, int64_t most) {
    return Duration::from_ms(draws.draw_between(least, most, "how long"));
  }
  bool one_in(uint64_t cases) { return draws.hits(1, cases, "a turn of the theme"); }
  template <class T>
  T one_of(std::initializer_list<T> choices) {
    return choices.begin()[draws.draw(choices.size(), "which of them")];
  }
  uint32_t broker() { return static_cast<uint32_t>(draws.draw(s.brokers, "which broker")); }
  int64_t partition() { return draws.draw_between(0, s.partitions - 1, "which partition"); }
  std::vector<uint32_t> brokers(uint32_t count) {
    std::vector<uint32_t> some;
    for (const uint32_t first = broker(); some.size() < count;)
      some.push_back((first + static_cast<uint32_t>(some.size())) % s.brokers);
    return some;
  }

  /// Where a theme has two variants, they take turns as the themes do.
  bool is_first_variant() const { return s.seed / 3 / kThemes % 2 == 0; }

  void wait(Duration time) { now = now + time; }
  /// The result is good until the next call.
  Fault& add(FaultKind kind, Duration duration = {}) {
    return s.faults.emplace_back(Fault{next_id_++, kind, now, duration});
  }
  void add(FaultKind kind, std::vector<uint32_t> nodes, Duration duration, int64_t amount = 0) {
    s.faults.push_back({next_id_++, kind, now, duration, std::move(nodes), amount});
  }
  Fault& add_harm();
  void restart_all();

  Scenario& s;
  Stream& draws;
  Instant now = Instant{} + 2_s;  ///< The topics are there by then.

 private:
  uint32_t next_id_;
};

Fault& Script::add_harm() {
  Aim aim;
  aim.after = one_of({After::kNothing, After::kAck, After::kAck, After::kVote});
  aim.in =
      one_of({In::kEnd, In::kEnd, In::kEnd, In::kEarly, In::kEarly, In::kJournal, In::kJournals});
  aim.how = one_of({How::kFlip, How::kZero});
  if (aim.in == In::kJournal && one_in(3)) aim.how = How::kRevert;
  aim.then = static_cast<Aim::Then>(draws.draw(4, "what follows"));
  const int64_t group = one_in(4) ? kOfMetadata : partition();
  Fault& harm = add(FaultKind::kHarm, one_in(4) ? ms(100, 1'000) : ms(1, 10));
  harm.amount = group;
  harm.aim = aim;
  return harm;
}

void Script::restart_all() {
  const FaultKind how = one_of({FaultKind::kKill, FaultKind::kPowerCut});
  for (uint32_t i = 0; i < s.brokers; ++i) add(how, {i}, ms(1, 300));
}

void harm_repeatedly(Script& play, int times) {
  play.s.settings = true;  // Group 0 has entries to acknowledge then.
  for (int i = 0; i < times; ++i) {
    play.add_harm();
    play.wait(play.ms(800, 2'000));
  }
}

void damage_theme(Script& play) {
  harm_repeatedly(play, 3);
  Fault& last = play.add_harm();
  if (play.one_in(2)) {
    last.aim = {After::kAck, In::kEnd, How::kRevert, last.aim.then};
    play.wait(2500_ms);
  } else {
    last.aim.in = In::kAnywhere;
    last.aim.how = How::kZero;
  }
  play.wait(2_s);
}

void group_sizes_theme(Script& play) {
  Scenario& s = play.s;
  s.replicas = play.one_of({1u, 2u, 2u, 2u, 4u, 5u, 5u, 5u});
  s.brokers = std::max(3u, s.replicas);
  s.partitions = 1;
  s.deletes_records = s.replicas <= 2;  // A snapshot is needed once the log's start has moved.
  harm_repeatedly(play, 4);
  if (s.replicas == 1) {
    // The only replica survives nothing else.
    for (Fault& harm : s.faults) harm.aim = {After::kNothing, In::kJournal, harm.aim.how};
    return;
  }
  if (!s.deletes_records) return;
  Fault& last = play.add_harm();
  last.amount = 0;
  last.aim.in = In::kSnapshot;
  last.aim.after = After::kNothing;
  play.wait(1500_ms);
}

void growth_theme(Script& play) {
  Scenario& s = play.s;
  s.seeds = 1;
  s.replicas = 1;
  s.partitions = 1;
  play.wait(kLoneSeedWaits);
  s.operations = 40;  // The first entries stay in the write-ahead log.
  if (play.one_in(2)) {
    Fault& harm = play.add_harm();
    harm.amount = 0;
    harm.aim.after = After::kMembership;
  }
  play.add(FaultKind::kMove, play.brokers(3), {});
  for (int i = 0; i < 4; ++i) {
    play.wait(play.ms(800, 1'500));
    Fault& harm = play.add_harm();
    if (i == 3) continue;
    harm.aim.after = After::kNothing;
    harm.aim.in = In::kEarly;
    // The first broker has founded the cluster, and any may have founded the topic.
    harm.amount = i == 0 ? kOfMetadata : 0;
    if (i == 0) harm.nodes = {0};
  }
  play.wait(2_s);
}

void replacement_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 1;
  if (play.is_first_variant()) {
    for (const uint32_t broker : play.brokers(2)) {
      play.add(FaultKind::kHarm, {broker}, play.ms(1, 500));
      s.faults.back().aim.in = In::kDisk;
      play.wait(2500_ms);
    }
    return harm_repeatedly(play, 3);
  }
  s.brokers = 4;
  std::vector<uint32_t> target = play.brokers(3);
  for (int i = 0; i < 2; ++i) {
    Fault& harm = play.add_harm();
    harm.amount = 0;
    const bool misses_the_move = play.one_in(2);
    harm.aim.after = misses_the_move ? After::kNothing : After::kMembership;
    if (misses_the_move) harm.duration = play.ms(1'500, 2'500);
    play.wait(100_ms);
    play.add(FaultKind::kMove, target, {});
    for (uint32_t& broker : target) broker = (broker + 1) % s.brokers;
    play.wait(3500_ms);
  }
}

// The leaders of the partitions miss the change, or all brokers start with older metadata.
void retention_theme(Script& play) {
  Scenario& s = play.s;
  s.fleeting = play.ms(800, 1'500);
  s.replicas = play.one_of({3u, 3u, 1u});
  // A start takes its first metadata from the last snapshot.
  s.metadata_snapshot = play.one_of({0u, 2u, 2u, 3u});
  play.wait(s.fleeting);  // Some records expire, as they should.
  for (int round = 0; round < 2; ++round) {
    const bool compacted = play.one_in(3);
    play.add(compacted ? FaultKind::kCompact : FaultKind::kRetain).amount =
        compacted ? 0 : s.fleeting.ms();
    play.wait(play.ms(400, 800));
    const bool cut = play.one_in(2);
    const Duration watched = s.fleeting + (compacted ? 2_s : 1_s);
    if (cut) play.add(FaultKind::kCutController, watched + 500_ms);
    play.wait(50_ms);
    if (!compacted && play.one_in(3))
      play.add(FaultKind::kCompact);
    else
      play.add(FaultKind::kRetain).amount = play.one_of({-1, 60'000});
    play.wait(watched);
    if (!cut) play.restart_all();
    play.wait(cut ? 700_ms : 2_s);
  }
}

void recreation_theme(Script& play) {
  play.s.recreation = true;
  play.wait(1_s);
  for (int round = 0; round < 3; ++round) {
    const uint32_t through = play.broker();
    switch (play.draws.draw(4, "what goes wrong")) {
      case 0:
      case 1:
        play.add(FaultKind::kLoseAnswers, {through}, play.ms(500, 1'500));
        break;
      case 2:
        play.add(FaultKind::kPauseLeader, play.ms(1'000, 2'000)).amount = kOfCoordinator;
        break;
      default:
        play.add(FaultKind::kDepose, play.ms(500, 1'500)).amount = kOfCoordinator;
    }
    play.wait(play.ms(1, 20));
    play.add(FaultKind::kRecreate, {through}, {});
    play.wait(play.ms(2'200, 3'000));
  }
  if (play.is_first_variant()) play.add(FaultKind::kWiden).amount = 5;
  play.wait(300_ms);
  play.restart_all();
  play.wait(1500_ms);
}

void clocks_theme(Script& play) {
  constexpr int64_t kMonthMs = int64_t{30} * 86'400'000;
  Scenario& s = play.s;
  s.fleeting = 60_s;
  s.recreation = s.idle_ids = true;
  if (play.one_in(2)) play.add(FaultKind::kCompact);
  play.wait(500_ms);
  for (const uint32_t broker : play.brokers(3)) {
    const int64_t by = play.one_in(3) ? -kMonthMs : kMonthMs;
    play.add(FaultKind::kClockJump, {broker}, {}, by);
    if (play.one_in(4)) play.add(FaultKind::kKill, {broker}, play.ms(1, 100));
    play.wait(play.ms(1'200, 2'200));
    play.add(FaultKind::kClockJump, {broker}, {}, -by);
    // What the wrong clock has told the others is out of date before the next one is wrong.
    play.wait(1_s);
  }
}

void batches_theme(Script& play) {
  play.s.odd_batches = true;
  for (int round = 0; round < 4; ++round) {
    const uint32_t receiver = play.broker();
    if (round % 2 == 0) play.add(FaultKind::kGarble, {receiver}, play.ms(500, 2'000));
    const int64_t partition = play.partition();
    play.add(FaultKind::kDepose, play.ms(800, 1'200)).amount = partition;
    play.wait(play.ms(1'500, 2'000));
  }
}

void operator_theme(Script& play) {
  Scenario& s = play.s;
  if (play.is_first_variant()) {
    s.brokers = s.replicas = play.one_of({1u, 3u, 3u});
    s.directories = 2;
    play.wait(s.brokers == 1 ? kLoneSeedWaits + 2_s : 3_s);
    play.add(FaultKind::kUnmount, play.ms(2'500, 4'000));
  } else {
    s.seeds = 1;
    play.wait(kLoneSeedWaits + 1_s);
    play.add(FaultKind::kHarm, {0}, play.ms(1, 2'000), kOfMetadata);
    s.faults.back().aim.in = In::kDisk;
  }
  play.wait(8_s);
  if (s.brokers == 1) return;
  play.add(FaultKind::kCopy, {play.broker()}, 2_s);
  play.wait(3_s);
}

void maintenance_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 4;
  if (play.is_first_variant()) {
    for (const uint32_t broker : play.brokers(3)) {
      play.add(FaultKind::kStop, {broker}, play.ms(1, 500));
      play.wait(2_s);
    }
    return;
  }
  // Shards share data files by hard links, and give up each other's ranges in a copy.
  s.other_shards = true;
  s.operations = 160;
  for (int round = 0; round < 5; ++round) {
    for (uint32_t i = 0; i < s.brokers; ++i) play.add(FaultKind::kRestore, {i}, play.ms(1, 50));
    play.wait(play.ms(1'200, 2'000));
  }
}

void catch_up_theme(Script& play) {
  Scenario& s = play.s;
  s.small_links = true;
  s.metadata_snapshot = 20;
  s.operations = 20;
  const uint32_t away = play.broker();
  const Duration absence = play.ms(2'000, 3'000);
  play.add(play.one_of({FaultKind::kKill, FaultKind::kStop}), {away}, absence);
  play.wait(500_ms);
  play.add(FaultKind::kSwell).amount = play.one_of({160, 400});
  play.wait(absence - 600_ms);
  const int64_t factor = play.one_of({2, 20, 100});
  for (uint32_t other = 0; other < s.brokers; ++other)
    if (other != away) play.add(FaultKind::kLinkSlow, {away, other}, 3_s, factor);
  if (play.one_in(2)) play.add(FaultKind::kDiskSlow, {away}, 3_s, 100);
  // A new leader knows nothing yet of how far the replica has come.
  play.wait(play.ms(300, 1'000));
  if (play.one_in(2)) play.add(FaultKind::kElect).amount = 0;
  play.wait(2500_ms);
}

void sort_faults(Scenario& s) { std::ranges::stable_sort(s.faults, {}, &Fault::at); }

}  // namespace

std::optional<Theme> theme_of(uint64_t seed) {
  if (seed % 3 != 2) return std::nullopt;
  return static_cast<Theme>(seed / 3 % kThemes);
}

Scenario themed_scenario(Theme theme, uint64_t seed) {
  constexpr void (*kPlays[kThemes])(Script&) = {
      damage_theme,   retention_theme,   group_sizes_theme, recreation_theme,
      growth_theme,   clocks_theme,      replacement_theme, batches_theme,
      operator_theme, maintenance_theme, catch_up_theme};
  Scenario s;
  s.seed = seed;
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
  Script play(s, tape, 5000);  // Above the ids of add_aimed().
  const auto at_some_time = [&] { play.now = Instant{} + play.ms(2'000, s.length.ms() - 1'000); };
  if (play.one_in(8)) {
    at_some_time();
    const uint32_t stopped = play.broker();
    play.add(FaultKind::kStop, {stopped}, play.ms(1, 2'000));
  }
  if (play.one_in(8)) {
    at_some_time();
    const uint32_t receiver = play.broker();
    play.add(FaultKind::kGarble, {receiver}, play.ms(100, 3'000));
  }
  s.odd_batches = play.one_in(12) && s.run == RunKind::kSurvivable;
  // The victims of other damage are drawn beforehand, and a broker that leaves shrinks group 0.
  const bool may_harm = s.run == RunKind::kSurvivable && !s.has(FaultKind::kRetire) &&
                        std::ranges::none_of(s.faults, &Profile::damages, &Fault::kind);
  for (int64_t left = may_harm ? play.draws.draw_between(-1, 3, "harms") : 0; left > 0; --left) {
    at_some_time();
    play.add_harm();
  }
  sort_faults(s);
}

}  // namespace taffrail::sim
