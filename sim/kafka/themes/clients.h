// Draws which of the audited clients a general scenario has (sim/kafka/drawn, and the pipeline).
#pragma once

#include <string_view>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// States the settings "audit" and "clients.*".
void add_audited_clients(Scenario& scenario);
/// The same with given main clients, such as "clients.writes"; null: none.
void add_audited_clients(Scenario& scenario, const char* main);

/// Whether the scenario switches on that setting, such as "clients.pipeline", and it has an effect.
bool has_clients(const Scenario& scenario, std::string_view setting);
/// Whether any of these clients needs a coordinator of transactions.
bool has_drawn_transactions(const Scenario& scenario);
/// Whether any of them needs a coordinator of groups.
bool has_drawn_groups(const Scenario& scenario);

}  // namespace taffrail::sim
