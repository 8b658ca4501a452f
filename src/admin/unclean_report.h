// Where partitions continue after an unclean election, and which groups had read beyond that.
// New records take the offsets of the lost ones, so such a group may skip them.
#pragma once

#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

/// Returns sentences for the operator, which also say what could not be checked. Call it
/// as soon as `elected` have their leaders. Only the groups that this client may describe are
/// checked.
std::vector<std::string> report_unclean_elections(
    Task& task, client::Cluster& cluster, const std::vector<client::TopicPartition>& elected,
    Instant deadline);

}  // namespace taffrail::admin
