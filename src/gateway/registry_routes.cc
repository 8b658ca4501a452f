#include "gateway/registry_routes.h"

namespace taffrail::gateway {

registry::Access access_of(CallerPtr caller, Instant deadline) {
  return {deadline, [caller = std::move(caller)](Task& task, std::vector<std::string> subjects) {
            return caller->allowed(task, security::Operation::kDescribe, std::move(subjects));
          }};
}

std::vector<Route> registry_routes() { return {}; }

}  // namespace taffrail::gateway
