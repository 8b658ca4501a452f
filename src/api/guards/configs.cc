// Guards of the requests that describe and alter configs.
#include <fmt/core.h>

#include <algorithm>

#include "api/guards/lists.h"
#include "controller/setting_keys.h"
#include "protocol/alter_configs.h"
#include "protocol/describe_configs.h"
#include "protocol/incremental_alter_configs.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

using protocol::ConfigResourceType;

std::optional<Denial> check_configs(Guard& guard, Operation operation, const auto& resource) {
  switch (resource.resource_type) {
    case ConfigResourceType::kTopic:
      return guard.check(on_topic(operation, resource.resource_name));
    case ConfigResourceType::kGroup:
      return guard.check(on_group_id(operation, resource.resource_name));
    case ConfigResourceType::kBroker:
    case ConfigResourceType::kBrokerLogger:
    case ConfigResourceType::kClientMetrics:
      return guard.check(on_cluster(operation));
    default:
      return Denial{protocol::ErrorCode::kInvalidRequest, "This resource type has no configs."};
  }
}

template <class Out>
Out refused_configs(Guard& guard, const auto& resource, const Denial& denial) {
  Out out = guard.filled<Out>(denial);
  out.resource_type = resource.resource_type;
  out.resource_name = resource.resource_name;
  return out;
}

// Setting the config removes a broker, and removing it cancels that.
bool changes_retirement(BrokerContext& broker, const auto& resource, bool replaces_all) {
  if (resource.resource_type != ConfigResourceType::kBroker) return false;
  const BrokerId id(static_cast<int32_t>(config_number(resource.resource_name)));
  return std::ranges::any_of(resource.configs,
                             [](const auto& config) { return config.name == kRetireConfig; }) ||
         (replaces_all && !resource.resource_name.empty() &&
          broker.controller().image().settings().configs_of(id).contains(kRetireConfig));
}

// Values are left out, because a client may send a password as one.
std::string config_change_text(const auto& resource, bool replaces_all) {
  const ConfigResourceType type = resource.resource_type;
  std::string keys;
  for (const auto& config : resource.configs) keys += (keys.empty() ? "" : ", ") + config.name;
  return fmt::format("{} the configs of {} \"{}\": {}", replaces_all ? "replace" : "alter",
                     type == ConfigResourceType::kTopic           ? "topic"
                     : type == ConfigResourceType::kGroup         ? "group"
                     : type == ConfigResourceType::kClientMetrics ? "client metrics"
                                                                  : "broker",
                     escaped(resource.resource_name), escaped(keys, 2048));
}

template <class Message>
Ruling<typename Message::Response> guard_config_changes(Guard& guard, Message& message,
                                                        bool replaces_all) {
  using Out = typename Message::Response::Resource;
  const auto refusal = [&](const auto& resource) -> std::optional<Out> {
    auto denial = check_configs(guard, Operation::kAlterConfigs, resource);
    if (!denial && changes_retirement(guard.broker, resource, replaces_all))
      denial = guard.check(on_cluster(Operation::kAlter));
    if (denial) return refused_configs<Out>(guard, resource, *denial);
    if (!message.validate_only) guard.audit(config_change_text(resource, replaces_all));
    return std::nullopt;
  };
  return refuse_items(message.resources, &Message::Response::responses, refusal);
}

}  // namespace

Ruling<protocol::DescribeConfigsResponse> describes_configs(
    Guard& guard, protocol::DescribeConfigsRequest& message) {
  using Out = protocol::DescribeConfigsResponse::Resource;
  const auto refusal = [&](const auto& resource) -> std::optional<Out> {
    const auto denial = check_configs(guard, Operation::kDescribeConfigs, resource);
    if (!denial) return std::nullopt;
    return refused_configs<Out>(guard, resource, *denial);
  };
  return refuse_items(message.resources, &protocol::DescribeConfigsResponse::results, refusal);
}

Ruling<protocol::AlterConfigsResponse> alters_configs(Guard& guard,
                                                      protocol::AlterConfigsRequest& message) {
  return guard_config_changes(guard, message, /*replaces_all=*/true);
}

Ruling<protocol::IncrementalAlterConfigsResponse> alters_configs(
    Guard& guard, protocol::IncrementalAlterConfigsRequest& message) {
  return guard_config_changes(guard, message, /*replaces_all=*/false);
}

}  // namespace taffrail::handlers
