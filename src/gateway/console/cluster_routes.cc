#include "gateway/console/routes.h"

namespace taffrail::gateway::console {

std::vector<Route> cluster_routes() { return {}; }

}  // namespace taffrail::gateway::console
