#include "protocol/messages/alter_client_quotas.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::AlterClientQuotasResponse> alter_client_quotas(
    const Request& request, protocol::AlterClientQuotasRequest message) {
  AlterQuotasCommand command;
  command.validate_only = message.validate_only;
  for (const auto& entry : message.entries) {
    auto& out = command.entries.emplace_back();
    for (const auto& part : entry.entity)
      out.entity.push_back({part.entity_type, part.entity_name});
    for (const auto& op : entry.ops) out.changes.push_back({op.key, op.value, op.remove});
  }
  return Outcome<protocol::AlterClientQuotasResponse>::later(
      [&broker = request.broker, command = std::move(command)](Task& task) {
        protocol::AlterClientQuotasResponse response;
        const auto items =
            items_of(broker.controller().submit(task, command, broker.runtime().now() + 30_s),
                     command.entries.size());
        for (size_t i = 0; i < items.size(); ++i) {
          auto& out = response.entries.emplace_back();
          out.error_code = items[i].error;
          out.error_message = message_of(items[i]);
          for (const auto& [type, name] : command.entries[i].entity)
            out.entity.push_back({type, name, {}});
        }
        return response;
      });
}

}  // namespace taffrail::handlers
