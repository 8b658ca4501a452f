// What the themes are written with (sim/kafka/themes/themes.h).
#pragma once

#include <initializer_list>
#include <vector>

#include "sim/kafka/themes/themes.h"

namespace taffrail::sim::themes {

using After = Aim::After;
using In = Aim::In;
using How = Aim::How;

/// A lone seed first looks for a cluster that dials it, and the others join only afterwards.
inline constexpr Duration kLoneSeedWaits = 4_s;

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
  /// The same for `count` variants: 0 to `count` - 1.
  uint64_t variant(uint64_t count) const { return s.seed / 3 / kThemes % count; }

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

/// Begins a small scenario that is aimed at one situation: it is survivable, has one partition, and
/// all its brokers start at once.
Script begin_aimed(Scenario& scenario, Tape& tape, uint32_t operations);

// damage.cc
void damage_theme(Script& play);
void group_sizes_theme(Script& play);
void growth_theme(Script& play);
void replacement_theme(Script& play);
void maintenance_theme(Script& play);
// deletion.cc
void retention_theme(Script& play);
void recreation_theme(Script& play);
void clocks_theme(Script& play);
void batches_theme(Script& play);
// operations.cc
void operator_theme(Script& play);
void catch_up_theme(Script& play);

}  // namespace taffrail::sim::themes
