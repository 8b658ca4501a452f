// Draws share groups and a streams group into a scenario, with faults that wait for their steps.
// They draw from streams of their own, so a seed without them has the scenario that it always had.
#pragma once

#include <string_view>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

inline constexpr uint32_t kSeedsPerQueues = 5;

bool has_queues(const Scenario& scenario);
bool has_queue_transactions(const Scenario& scenario);
bool changes_queue_configs(const Scenario& scenario);
bool has_streams_group(const Scenario& scenario);
/// Whether only a run with share groups or streams groups can make the note.
bool is_step_of_queues(std::string_view note);

/// Has no effect on a scenario that has queues already. The scenario must have no theme.
void add_queues(Scenario& scenario);
void add_queues_to_some(Scenario& scenario);

}  // namespace taffrail::sim
