#include "gateway/consumers.h"

#include "gateway/route.h"

namespace taffrail::gateway {

Consumers::Consumers(Runtime& runtime) : runtime_(runtime) {}

Consumers::~Consumers() = default;

void Consumers::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

std::vector<Route> record_routes() { return {}; }

}  // namespace taffrail::gateway
