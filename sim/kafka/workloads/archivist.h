// Writes records that are dated a month ago, to a topic without configs of its own. The files of
// some brokers keep such records, and those of the others would delete them. The topic is then
// handed to each of the others, and must lose nothing.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// The setting in which the brokers' files differ.
enum class Differs : uint8_t { kRetention, kPolicy, kBytes };

/// Adds the static configs of a broker that keeps the records, or of one that would not.
void configure_archive(Differs in, bool keeps, NodeConfig& config);

/// The first `keepers` brokers keep the records.
std::unique_ptr<Activity> make_archivist(SimCluster& cluster, uint32_t keepers);

}  // namespace taffrail::sim
