#include "gateway/console/access.h"
#include "gateway/console/routes.h"

namespace taffrail::gateway::console {

std::vector<Route> access_routes() {
  std::vector<Route> table;
  for (const auto part : {access::subject_routes, access::user_routes, access::rule_routes})
    for (const Route& route : part()) table.push_back(route);
  return table;
}

}  // namespace taffrail::gateway::console
