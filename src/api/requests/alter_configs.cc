#include "protocol/messages/alter_configs.h"

#include "api/altered_configs.h"

namespace taffrail::handlers {

// Replaces everything that was set: the change of each resource begins by forgetting it.
Outcome<protocol::AlterConfigsResponse> alter_configs(const Request& request,
                                                      protocol::AlterConfigsRequest message) {
  AlterConfigsCommand command;
  command.validate_only = message.validate_only;
  for (const auto& resource : message.resources) {
    auto& out = command.resources.emplace_back();
    out.type = static_cast<int8_t>(resource.resource_type);
    out.name = resource.resource_name;
    out.changes.push_back({{}, AlterConfigsCommand::Op::kDeleteAll, {}});
    for (const auto& config : resource.configs)
      out.changes.push_back({config.name, AlterConfigsCommand::Op::kSet, config.value});
  }
  return Outcome<protocol::AlterConfigsResponse>::later([&broker = request.broker,
                                                         command = std::move(command),
                                                         message = std::move(message)](Task& task) {
    protocol::AlterConfigsResponse response;
    const std::vector<ItemReply> items = alter_resources(task, broker, command);
    for (size_t i = 0; i < message.resources.size(); ++i)
      report_altered(message.resources[i], items[i], response);
    return response;
  });
}

}  // namespace taffrail::handlers
