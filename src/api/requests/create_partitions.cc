#include "protocol/messages/create_partitions.h"

#include "api/mutations.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

Outcome<protocol::CreatePartitionsResponse> create_partitions(
    const Request& request, protocol::CreatePartitionsRequest message) {
  CreatePartitionsCommand command;
  command.validate_only = message.validate_only;
  for (const auto& topic : message.topics) {
    auto& out = command.topics.emplace_back();
    out.name = topic.name;
    out.count = topic.count;
    if (!topic.assignments) continue;
    out.assignments.emplace();
    for (const auto& assignment : *topic.assignments)
      out.assignments->push_back(assignment.broker_ids);
  }
  return Outcome<protocol::CreatePartitionsResponse>::later(
      [&broker = request.broker, &connection = request.connection, version = request.version,
       command = std::move(command), timeout_ms = message.timeout_ms](Task& task) {
        Mutations mutations(broker, connection, version >= 3);
        std::vector<int64_t> partitions;
        for (const auto& wanted : command.topics) {
          const TopicRecord* topic =
              broker.controller().image().find_topic(std::string_view(wanted.name));
          const auto present =
              topic == nullptr ? wanted.count : static_cast<int32_t>(topic->partitions.size());
          partitions.push_back(std::max<int64_t>(0, int64_t{wanted.count} - present));
        }
        const auto items =
            submit_within(task, broker, mutations, command, &CreatePartitionsCommand::topics,
                          std::move(partitions), command.validate_only,
                          deadline_in(broker.runtime(), timeout_ms));
        protocol::CreatePartitionsResponse response;
        response.throttle_time_ms = mutations.throttle_ms();
        response.results.reserve(items.size());
        Pace pace(task);
        for (size_t next = 0; const auto& topic : command.topics) {
          pace.step();
          const ItemReply& item = items[next++];
          response.results.push_back({topic.name, item.error, message_of(item), {}});
        }
        return response;
      });
}

}  // namespace taffrail::handlers
