#include "gateway/consumers.h"

namespace taffrail::gateway {

Consumers::Consumers(Runtime& runtime) : runtime_(runtime) {}

Consumers::~Consumers() = default;

void Consumers::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail::gateway
