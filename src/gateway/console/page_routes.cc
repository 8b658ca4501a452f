#include "gateway/console/routes.h"

namespace taffrail::gateway::console {

std::vector<Route> page_routes() { return {}; }

}  // namespace taffrail::gateway::console
