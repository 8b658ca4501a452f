// A hash of a consumer group's topic metadata, stored in its log. A change triggers a new
// assignment.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "group/topics.h"

namespace taffrail::group {

/// Hash of those of `names` that exist, as Kafka computes it (KIP-1101); 0 if none does.
int64_t metadata_hash(const std::set<std::string>& names, const Topics& topics);

}  // namespace taffrail::group
