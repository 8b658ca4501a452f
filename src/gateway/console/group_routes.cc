#include "gateway/console/routes.h"

namespace taffrail::gateway::console {

std::vector<Route> group_routes() { return {}; }

}  // namespace taffrail::gateway::console
