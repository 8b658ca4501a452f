#include "sim/kafka/themes/script.h"

#include <fmt/core.h>

#include "sim/kafka/run/settings.h"

namespace taffrail::sim::themes {

Fault& Script::add_harm() {
  Aim aim;
  aim.after = one_of({After::kNothing, After::kAck, After::kAck, After::kVote});
  aim.in =
      one_of({In::kEnd, In::kEnd, In::kEnd, In::kEarly, In::kEarly, In::kJournal, In::kJournals});
  aim.how = one_of({How::kFlip, How::kZero});
  if (aim.in == In::kJournal && one_in(3)) aim.how = How::kRevert;
  aim.then = static_cast<Aim::Then>(draws.draw(4, "what follows"));
  const int64_t group = one_in(4) ? kOfMetadata : partition();
  Fault& harm = add(KafkaFault::kHarm, one_in(4) ? ms(100, 1'000) : ms(1, 10));
  harm.amount = group;
  set_aim(harm, aim);
  return harm;
}

Script begin_aimed(Scenario& scenario, Tape& tape, uint32_t operations) {
  scenario.run = RunKind::kSurvivable;
  scenario.partitions = 1;
  scenario.operations = operations;
  for (uint32_t broker = 1; broker <= kSmallClusterMax; ++broker)
    scenario.stated[fmt::format("start.n{}", broker)] = 0;
  Script play(scenario, tape, 1);
  scenario.metadata_snapshot = play.one_of({0U, 2U, 10U});
  return play;
}

void Script::restart_all() {
  const FaultKind how = one_of({FaultKind::kKill, FaultKind::kPowerCut});
  for (uint32_t i = 0; i < s.brokers; ++i) add(how, {i}, ms(1, 300));
}

}  // namespace taffrail::sim::themes
