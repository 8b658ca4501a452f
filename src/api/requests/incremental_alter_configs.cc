#include "protocol/messages/incremental_alter_configs.h"

#include <algorithm>

#include "api/altered_configs.h"

namespace taffrail::handlers {

Outcome<protocol::IncrementalAlterConfigsResponse> incremental_alter_configs(
    const Request& request, protocol::IncrementalAlterConfigsRequest message) {
  AlterConfigsCommand command;
  command.validate_only = message.validate_only;
  // A number that is no operation cannot be told to another broker; its resource is refused here.
  std::vector<bool> sent;
  for (const auto& resource : message.resources) {
    using Op = protocol::AlterConfigOp;
    const bool known =
        std::all_of(resource.configs.begin(), resource.configs.end(), [](const auto& config) {
          return config.config_operation >= Op::kSet && config.config_operation <= Op::kSubtract;
        });
    sent.push_back(known);
    if (!known) continue;
    auto& out = command.resources.emplace_back();
    out.type = static_cast<int8_t>(resource.resource_type);
    out.name = resource.resource_name;
    for (const auto& config : resource.configs)
      out.changes.push_back({config.name,
                             static_cast<AlterConfigsCommand::Op>(config.config_operation),
                             config.value});
  }
  return Outcome<protocol::IncrementalAlterConfigsResponse>::later(
      [&broker = request.broker, command = std::move(command), message = std::move(message),
       sent = std::move(sent)](Task& task) {
        protocol::IncrementalAlterConfigsResponse response;
        const std::vector<ItemReply> items = alter_resources(task, broker, command);
        const ItemReply unknown{.error = protocol::ErrorCode::kInvalidRequest,
                                .message = "Unknown operation type.",
                                .name = {},
                                .topic = {}};
        size_t next = 0;
        for (size_t i = 0; i < message.resources.size(); ++i)
          report_altered(message.resources[i], sent[i] ? items[next++] : unknown, response);
        return response;
      });
}

}  // namespace taffrail::handlers
