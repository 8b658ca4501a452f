#include "protocol/messages/list_config_resources.h"

#include <algorithm>

#include "api/common.h"
#include "controller/roles.h"

namespace taffrail::handlers {

Outcome<protocol::ListConfigResourcesResponse> list_config_resources(
    const Request& request, protocol::ListConfigResourcesRequest message) {
  using Type = protocol::ConfigResourceType;
  const ClusterImage& image = request.broker.controller().image();
  protocol::ListConfigResourcesResponse response;
  std::vector<Type> types = message.resource_types;
  if (types.empty()) types = {Type::kClientMetrics};
  if (request.version >= 1 && message.resource_types.empty())
    types = {Type::kTopic, Type::kBroker, Type::kBrokerLogger, Type::kClientMetrics, Type::kGroup};
  // A kind that is asked for twice is answered once.
  std::sort(types.begin(), types.end());
  types.erase(std::unique(types.begin(), types.end()), types.end());
  for (const Type type : types) {
    const auto add = [&](std::string name) {
      response.config_resources.push_back({std::move(name), type, {}});
    };
    switch (type) {
      case Type::kTopic:
        for (const auto& [name, id] : image.names()) add(name);
        break;
      case Type::kBroker:
      case Type::kBrokerLogger:
        for (const auto& [id, broker] : image.brokers())
          if (!is_controller_only(broker)) add(std::to_string(id.value));
        break;
      case Type::kGroup:
        for (const auto& [name, configs] : image.settings().groups) add(name);
        break;
      case Type::kClientMetrics:
        break;  // There are no metrics subscriptions.
      default:
        response.config_resources.clear();
        response.error_code = protocol::ErrorCode::kUnsupportedVersion;
        return response;
    }
  }
  return response;
}

}  // namespace taffrail::handlers
