#include "protocol/messages/describe_configs.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/common.h"
#include "api/configs.h"
#include "api/items.h"
#include "api/routing/pace.h"
#include "base/conditional_append.h"
#include "base/schema_limits.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"

namespace taffrail::handlers {

using protocol::ConfigResourceType;
using protocol::ConfigSource;
using protocol::ErrorCode;
using Config = protocol::DescribeConfigsResponse::Config;

namespace {

// The level of all that a broker logs; it is not changed while the broker runs.
std::vector<Config> logger_configs(BrokerContext& broker) {
  const Logger& log = broker.runtime().log();
  Config root;
  root.name = "root";
  root.value = log.enabled(LogLevel::kDebug)  ? "DEBUG"
               : log.enabled(LogLevel::kInfo) ? "INFO"
               : log.enabled(LogLevel::kWarn) ? "WARN"
                                              : "ERROR";
  root.read_only = true;
  root.config_source = ConfigSource::kDynamicBrokerLoggerConfig;
  return {std::move(root)};
}

// Configs of a subscription that nobody made: clients are not asked for metrics here (KIP-714).
std::vector<Config> client_metrics_configs() {
  const auto unset = [](const char* name, const char* value, ConfigType type, const char* doc) {
    Config config;
    config.name = name;
    config.value = value;
    config.read_only = true;
    config.config_source = ConfigSource::kDefaultConfig;
    config.config_type = static_cast<protocol::ConfigType>(type);
    config.documentation = doc;
    return config;
  };
  return {
      unset("interval.ms", "300000", ConfigType::kInt,
            "The interval at which a client pushes metrics."),
      unset("match", "", ConfigType::kList, "The clients that the subscription applies to."),
      unset("metrics", "", ConfigType::kList, "The requested metrics. This broker requests none.")};
}

struct Refused {
  ErrorCode code;
  std::string why;
};

std::expected<std::vector<Config>, Refused> configs_of(BrokerContext& broker,
                                                       ConfigResourceType type,
                                                       const std::string& name) {
  const auto refuse = [](ErrorCode code, std::string why) {
    return std::unexpected(Refused{code, std::move(why)});
  };
  const bool is_here = name == std::to_string(broker.id().value);
  const auto of_another = [&] {
    return refuse(
        ErrorCode::kInvalidRequest,
        fmt::format(
            "this is broker {}; send the request for the configs of broker \"{}\" to that broker",
            broker.id().value, name));
  };
  switch (type) {
    case ConfigResourceType::kTopic: {
      const TopicRecord* topic = broker.controller().image().find_topic(std::string_view(name));
      if (topic != nullptr) return topic_configs(broker, topic->configs);
      if (const auto bad = bad_topic_name(name))
        return refuse(ErrorCode::kInvalidTopicException, *bad);
      return refuse(ErrorCode::kUnknownTopicOrPartition, "there is no such topic");
    }
    case ConfigResourceType::kBroker:
      if (!name.empty() && !is_here) return of_another();
      return broker_configs(broker, /*cluster_wide=*/name.empty());
    case ConfigResourceType::kBrokerLogger:
      if (name.empty()) return refuse(ErrorCode::kInvalidRequest, "Broker id must not be empty");
      if (!is_here) return of_another();
      return logger_configs(broker);
    case ConfigResourceType::kClientMetrics:
      if (name.empty())
        return refuse(ErrorCode::kInvalidRequest,
                      "Client metrics subscription name must not be empty");
      return client_metrics_configs();
    case ConfigResourceType::kGroup:
      if (name.empty())
        return refuse(ErrorCode::kInvalidRequest, "Default group resources are not allowed.");
      return group_configs(broker, name);
    default:
      return refuse(ErrorCode::kInvalidRequest, "this resource type has no configs");
  }
}

// A registry may describe only its topic, whatever its name. It also learns from these limits that
// it may store the authors of schemas.
std::vector<int64_t> schema_limits_for(const ClusterImage& image, std::string_view topic_name) {
  const TopicRecord* topic = image.find_topic(topic_name);
  if (topic == nullptr || !is_config_true(topic->configs, kCheckOffsetsConfig) ||
      feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    return {};
  std::vector<int64_t> limits;
  for (const auto name : {kSchemasBytesConfig, kSubjectBytesConfig, kUserSchemasBytesConfig}) {
    const auto set = image.cluster_configs().find(name);
    limits.push_back(config_number(set != image.cluster_configs().end()
                                       ? std::string_view(set->second)
                                       : find_setting(broker_config_keys(), name)->default_value));
  }
  return limits;
}

// A mirror asks for a topic's pause by name, and may lack the right to read the cluster's. A list
// of all configs does not inherit it, because tools store such a list as the topic's own.
void inherit_retention_pause(const ClusterImage& image, std::vector<Config>& configs) {
  if (!withholds_deletion(image)) return;
  std::erase_if(configs, [](const Config& c) { return c.name == kRetentionPausedConfig; });
  configs.push_back({.name = std::string(kRetentionPausedConfig),
                     .value = "true",
                     .config_source = ConfigSource::kDynamicDefaultBrokerConfig,
                     .config_type = protocol::ConfigType::kBoolean});
}

/// Describing a resource takes about this many steps.
constexpr size_t kStepsPerResource = 50;

protocol::DescribeConfigsResponse describe_resources(Pace& pace, BrokerContext& broker,
                                                     protocol::DescribeConfigsRequest& message) {
  protocol::DescribeConfigsResponse response;
  response.results.reserve(message.resources.size());
  for (auto& resource : message.resources) {
    pace.step(kStepsPerResource);
    auto& out = response.results.emplace_back();
    out.resource_type = resource.resource_type;
    out.resource_name = resource.resource_name;
    auto found = configs_of(broker, resource.resource_type, resource.resource_name);
    if (!found) {
      out.error_code = found.error().code;
      out.error_message = std::move(found.error().why);
      continue;
    }
    out.configs = std::move(*found);
    if (message.resources.size() == 1 && resource.resource_type == ConfigResourceType::kTopic)
      response.schema_limits =
          schema_limits_for(broker.controller().image(), resource.resource_name);
    // An empty list asks for all of them, as null does.
    if (auto& keys = resource.configuration_keys; keys && !keys->empty()) {
      if (resource.resource_type == ConfigResourceType::kTopic)
        inherit_retention_pause(broker.controller().image(), out.configs);
      std::ranges::sort(*keys);
      std::erase_if(out.configs,
                    [&](const Config& c) { return !std::ranges::binary_search(*keys, c.name); });
    }
    out.configs.shrink_to_fit();
    for (Config& config : out.configs) {
      if (!message.include_synonyms) config.synonyms = decltype(config.synonyms)();
      if (!message.include_documentation) config.documentation.reset();
    }
  }
  response.first_schema_id = std::max(broker.controller().image().rewound().first_schema_id,
                                      broker.controller().image().mirror_floors().schema_id);
  return response;
}

}  // namespace

Outcome<protocol::DescribeConfigsResponse> describe_configs(
    const Request& request, protocol::DescribeConfigsRequest message) {
  keep_first(message.resources, [](const auto& resource) {
    return ItemKey{.number = static_cast<int64_t>(resource.resource_type),
                   .name = resource.resource_name};
  });
  const size_t steps = message.resources.size() * kStepsPerResource;
  return built_in_turns<protocol::DescribeConfigsResponse>(
      request.broker, steps,
      [&broker = request.broker, message = std::move(message)](Pace& pace) mutable {
        return describe_resources(pace, broker, message);
      });
}

}  // namespace taffrail::handlers
