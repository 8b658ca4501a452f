#include "protocol/messages/alter_partition_reassignments.h"

#include "api/common.h"
#include "api/items.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

Outcome<protocol::AlterPartitionReassignmentsResponse> alter_partition_reassignments(
    const Request& request, protocol::AlterPartitionReassignmentsRequest message) {
  MovePartitionsCommand command;
  command.may_change_count = message.allow_replication_factor_change;
  for (const auto& topic : message.topics)
    for (const auto& partition : topic.partitions)
      command.partitions.push_back(
          {bounded_topic(topic.name), partition.partition_index, partition.replicas});
  return Outcome<protocol::AlterPartitionReassignmentsResponse>::later(
      [&broker = request.broker, command = std::move(command),
       message = std::move(message)](Task& task) {
        protocol::AlterPartitionReassignmentsResponse response;
        response.allow_replication_factor_change = message.allow_replication_factor_change;
        const Result<ControllerReply> reply = broker.controller().submit(
            task, command, deadline_in(broker.runtime(), message.timeout_ms));
        if (!reply || reply->items.size() != command.partitions.size()) {
          response.error_code =
              reply ? ErrorCode::kUnknownServerError : error_of_submit(reply.error());
          response.error_message = reply ? "the controller's response does not match the request"
                                         : reply.error().message;
          return response;
        }
        size_t next = 0;
        for (const auto& topic : message.topics) {
          auto& topic_out = response.responses.emplace_back();
          topic_out.name = topic.name;
          const auto invalid = bad_topic_name(topic.name);
          for (const auto& partition : topic.partitions) {
            const ItemReply& item = reply->items[next++];
            auto& out = topic_out.partitions.emplace_back();
            out.partition_index = partition.partition_index;
            out.error_code = item.error;
            if (item.error != ErrorCode::kNone) out.error_message = invalid.value_or(item.message);
          }
        }
        return response;
      });
}

}  // namespace taffrail::handlers
