// Draws the faults that follow the state of a run and not its clock: those that wait for a note or
// for a fiber, the loans of leaderships, and upgrades. They are added to general scenarios.
#pragma once

#include <cstdint>
#include <string_view>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// A part of the product whose steps a scenario may reach. Each part has its own stream and its own
/// faults, so that the faults stay the same when a group or transactions are added to a scenario.
enum class StepsOf : uint8_t { kCluster, kGroups, kTransactions, kSecurity, kQueues };

/// Adds faults that wait for steps of that part, and loans of its leaderships, unless the scenario
/// has them.
void add_step_faults(Scenario& scenario, StepsOf part);

/// Whether only a run with gateways can make the note.
bool is_step_of_registry(std::string_view note);

/// In some runs, follows damage to a disk with the death of the next leader that acknowledges.
void add_death_after_damage(Scenario& scenario);

/// In some runs, gives the brokers up to four shards each, and breaks single lanes and links.
void add_lane_faults(Scenario& scenario);

/// In some runs, deposes a leader of a queue during renewals, strikes between an order to a
/// queue and its confirmation, or gives a queue a leader that has missed a change of its configs.
void add_queue_faults(Scenario& scenario);

/// In some runs, starts the brokers at an older level of formats and upgrades them.
void add_upgrades(Scenario& scenario);

}  // namespace taffrail::sim
