#include "gateway/console/routes.h"

#include "gateway/call.h"
#include "gateway/route.h"

namespace taffrail::gateway {
namespace {

// Clients and load balancers use it to see whether a registry is there.
Outcome<http::Response> get_root(Task&, Call& call) { return call.reply_text("{}"); }

Outcome<http::Response> get_openapi(Task&, Call& call) {
  static const std::string kDocument = openapi_document(routes());
  return call.reply_text(kDocument);
}

std::vector<Route> whole_table() {
  std::vector<Route> table{
      {"GET", "/", Dialect::kRegistry, Need::kNothing, get_root,
       "Returns an empty object while the gateway runs. A browser is led to the console."},
      {"GET", "/openapi.json", Dialect::kOwn, Need::kNothing, get_openapi,
       "Describes all routes in OpenAPI 3.0."},
  };
  for (const auto part : {registry_routes, record_routes, job_routes})
    for (const Route& route : part()) table.push_back(route);
  for (const auto part : {console::page_routes, console::cluster_routes, console::group_routes,
                          console::queue_routes, console::access_routes, console::query_routes})
    for (const Route& route : part()) table.emplace_back(route).of_console = true;
  return table;
}

}  // namespace

const std::vector<Route>& routes() {
  static const std::vector<Route> kTable = whole_table();
  return kTable;
}

}  // namespace taffrail::gateway
