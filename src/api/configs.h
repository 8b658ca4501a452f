// Configs as DescribeConfigs and CreateTopics report them: value, source and synonyms.
#pragma once

#include <string>
#include <vector>

#include "api/context.h"
#include "protocol/messages/describe_configs.h"

namespace taffrail::handlers {

/// Every topic config in force on a topic with `set`, by name.
std::vector<protocol::DescribeConfigsResponse::Config> topic_configs(BrokerContext& broker,
                                                                     const ConfigMap& set);
/// Every config of a group that can be set for it alone.
std::vector<protocol::DescribeConfigsResponse::Config> group_configs(BrokerContext& broker,
                                                                     const std::string& group);
/// Configs of this broker; `cluster_wide`: only what was set for all brokers.
std::vector<protocol::DescribeConfigsResponse::Config> broker_configs(BrokerContext& broker,
                                                                      bool cluster_wide);

}  // namespace taffrail::handlers
