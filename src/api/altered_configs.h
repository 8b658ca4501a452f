// What AlterConfigs and IncrementalAlterConfigs do alike.
#pragma once

#include "api/common.h"

namespace taffrail::handlers {

/// Carries out `command`, and returns a reply for each of its resources.
std::vector<ItemReply> alter_resources(Task& task, BrokerContext& broker,
                                       AlterConfigsCommand command);

/// What became of one resource that was to be altered.
template <class Resource, class Response>
void report_altered(const Resource& resource, const ItemReply& item, Response& response) {
  auto& out = response.responses.emplace_back();
  out.resource_type = resource.resource_type;
  out.resource_name = resource.resource_name;
  out.error_code = item.error;
  out.error_message = message_of(item);
}

}  // namespace taffrail::handlers
