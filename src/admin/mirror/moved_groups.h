// What the deletion of a mirror's copy takes from the groups that have moved to this cluster.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

/// For each of `topics` that follows a mirror, a sentence for some groups with offsets in it. The
/// result lacks whatever could not be read in time.
std::map<std::string, std::vector<std::string>> offsets_in_copies(
    Task& task, client::Cluster& cluster, const std::vector<std::string>& topics, Instant deadline);

}  // namespace taffrail::admin
