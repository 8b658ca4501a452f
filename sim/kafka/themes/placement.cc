#include "sim/kafka/themes/placement.h"

#include <algorithm>

#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/script.h"

namespace taffrail::sim {
namespace {

using themes::Script;

void kill_any_broker(Script& play) {
  const uint32_t victim = play.broker();
  const FaultKind how = play.one_of({FaultKind::kKill, FaultKind::kPowerCut, KafkaFault::kStop});
  play.add(how, {victim}, play.ms(100, 1'500));
}

// The first five nodes have three in one rack.
void join_uneven_racks(Script& play) {
  play.s.brokers = 7;
  play.s.seeds = play.one_of({3U, 5U});
  play.s.stated["placement.uneven_racks"] = 1;
  for (const uint32_t late : {5U, 6U})
    play.s.faults.push_back(
        {100 + late, FaultKind::kKill, Instant{} + 1_us, play.ms(1'500, 2'500), {late}});
  play.wait(play.ms(1, 1'000));
  kill_any_broker(play);
  play.wait(2_s);
}

void decommission_beside_lost_majorities(Script& play) {
  play.s.brokers = 4;
  play.s.partitions = 2;
  play.s.stated["placement.pairs"] = 16;
  const uint32_t gone = play.broker();
  play.wait(500_ms);
  play.add(FaultKind::kKill, {gone}, {});
  play.wait(play.ms(1, 1'500));
  play.add(KafkaFault::kRetire, {gone}, {}, 2);
  play.wait(8_s);
}

void grow_from_one_node(Script& play) {
  Scenario& s = play.s;
  s.seeds = s.replicas = 1;
  (play.one_in(2) ? s.members : s.transactions) = 2;
  for (const uint32_t late : {1U, 2U})
    s.faults.push_back({100 + late,
                        FaultKind::kKill,
                        Instant{} + 1_us,
                        themes::kLoneSeedWaits + play.ms(1'000, 2'000),
                        {late}});
  play.wait(themes::kLoneSeedWaits + play.ms(1, 700));
  kill_any_broker(play);
  play.wait(2_s);
}

void change_factors(Script& play) {
  play.s.brokers = play.one_of({3U, 4U, 5U});
  play.s.stated["placement.uneven_racks"] = play.one_of({0, 1});
  play.s.stated["placement.factors"] = 1;
  for (int i = 0; i < 2; ++i) {
    kill_any_broker(play);
    play.wait(play.ms(1'600, 2'500));
  }
}

void replace_disk_during_stuck_move(Script& play) {
  play.s.brokers = 5;
  play.s.stated["placement.prompt_votes"] = 1;
  play.add(KafkaFault::kMove, {0, 1, 2}, {});
  play.wait(1'500_ms);
  play.add(FaultKind::kKill, {3}, {});
  play.add(KafkaFault::kMove, {0, 1, 3}, {});
  play.wait(2_s);
  play.add(KafkaFault::kHarm, {1}, play.ms(1, 500));
  set_aim(play.s.faults.back(), Aim::In::kDisk);
  play.wait(11_s);  // The registration of the new disk may take five seconds.
}

}  // namespace

bool draw_placement(Scenario& scenario, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "placement"});
  if (!draws.hits(1, 30, "the planner is aimed at")) return false;
  Script play = themes::begin_aimed(scenario, tape, 30);
  play.one_of({join_uneven_racks, decommission_beside_lost_majorities, grow_from_one_node,
               change_factors, replace_disk_during_stuck_move})(play);
  play.add(FaultKind::kHeal);
  scenario.length = play.now - Instant{};
  std::ranges::stable_sort(scenario.faults, {}, &Fault::at);
  return true;
}

}  // namespace taffrail::sim
