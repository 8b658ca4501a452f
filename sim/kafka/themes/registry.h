// The schema registry of a scenario: what it states, and how a seed draws it. The draws come from a
// stream of their own, so a scenario without a registry is not affected by them.
#pragma once

#include <cstdint>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// The keys of a run have certificates for this many machines after those of the clients.
inline constexpr uint32_t kGatewaysMax = 4;
/// As the partition that a fault names: the registry's topic.
inline constexpr int64_t kOfSchemas = -4;

/// How the registry's topic comes to exist: the setting `registry.topic`.
enum class SchemasOrigin : uint8_t { kCreated, kMissing, kAdopted };

/// Gateways have machines of their own, which are numbered after those of the clients.
uint32_t gateway_count(const Scenario& scenario);

/// A theme fixes its clients and faults, so the seed's general scenario takes its place.
Scenario without_theme(Scenario scenario);
/// Adds gateways and their faults. Their clients replace the audit and the access clients. A small
/// scenario becomes twice as long, so that compaction can overtake a gateway.
void add_registry(Scenario& scenario);

}  // namespace taffrail::sim
