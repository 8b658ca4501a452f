// The routes of the console: its pages, and what they ask under /api/v1.
#pragma once

#include <vector>

#include "gateway/route.h"

namespace taffrail::gateway::console {

/// Each list is in the file of its name.
std::vector<Route> page_routes();
std::vector<Route> cluster_routes();
std::vector<Route> group_routes();
std::vector<Route> queue_routes();
std::vector<Route> access_routes();
std::vector<Route> query_routes();

}  // namespace taffrail::gateway::console
