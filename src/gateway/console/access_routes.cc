#include "gateway/console/routes.h"

namespace taffrail::gateway::console {

std::vector<Route> access_routes() { return {}; }

}  // namespace taffrail::gateway::console
