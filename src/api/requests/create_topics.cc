#include "protocol/messages/create_topics.h"

#include "api/configs.h"
#include "api/mutations.h"
#include "api/routing/first_leaders.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

// `refused` has a place for each topic. Those that stay empty are the command's, in their order.
CreateTopicsCommand command_to_create(const protocol::CreateTopicsRequest& message,
                                      std::vector<std::optional<ItemReply>>& refused) {
  CreateTopicsCommand command;
  command.validate_only = message.validate_only;
  for (size_t i = 0; i < message.topics.size(); ++i) {
    const auto& topic = message.topics[i];
    NewTopic fresh;
    fresh.name = topic.name;
    fresh.partition_count = topic.num_partitions;
    fresh.replication_factor = topic.replication_factor;
    for (const auto& assignment : topic.assignments)
      fresh.assignments.push_back({assignment.partition_index, assignment.broker_ids});
    for (const auto& config : topic.configs) {
      if (config.value) {
        fresh.configs[config.name] = *config.value;
      } else if (!refused[i]) {
        refused[i] =
            ItemReply{.error = ErrorCode::kInvalidConfig,
                      .message = "Null value not supported for topic configs: " + config.name,
                      .name = {},
                      .topic = {}};
      }
    }
    if (!refused[i]) command.topics.push_back(std::move(fresh));
  }
  return command;
}

}  // namespace

Outcome<protocol::CreateTopicsResponse> create_topics(const Request& request,
                                                      protocol::CreateTopicsRequest message) {
  std::vector<std::optional<ItemReply>> refused(message.topics.size());
  CreateTopicsCommand command = command_to_create(message, refused);
  return Outcome<protocol::CreateTopicsResponse>::later(
      [&broker = request.broker, &connection = request.connection, version = request.version,
       command = std::move(command), message = std::move(message),
       refused = std::move(refused)](Task& task) {
        const Instant deadline = deadline_in(broker.runtime(), message.timeout_ms);
        Mutations mutations(broker, connection, version >= 6);
        std::vector<int64_t> partitions;
        for (const NewTopic& topic : command.topics) {
          const int32_t asked = topic.partition_count == -1 ? broker.config().default_partitions
                                                            : topic.partition_count;
          partitions.push_back(topic.assignments.empty()
                                   ? std::max<int64_t>(asked, 0)
                                   : static_cast<int64_t>(topic.assignments.size()));
        }
        const std::vector<ItemReply> items =
            submit_within(task, broker, mutations, command, &CreateTopicsCommand::topics,
                          std::move(partitions), command.validate_only, deadline);
        std::vector<std::string> made;
        for (size_t i = 0; i < items.size(); ++i)
          if (items[i].error == ErrorCode::kNone && !command.validate_only)
            made.push_back(command.topics[i].name);
        // Elections take longer than this only where replicas are away.
        await_first_leaders(task, broker, made,
                            std::min(deadline - broker.runtime().now(), Duration(1_s)));
        protocol::CreateTopicsResponse response;
        response.throttle_time_ms = mutations.throttle_ms();
        size_t next = 0;
        Pace pace(task);
        response.topics.reserve(refused.size());
        for (size_t i = 0; i < refused.size(); ++i) {
          pace.step();
          auto& out = response.topics.emplace_back();
          out.name = message.topics[i].name;
          const ItemReply& item = refused[i] ? *refused[i] : items[next];
          out.error_code = item.error;
          out.error_message = message_of(item);
          if (refused[i]) continue;
          const ConfigMap& configs = command.topics[next++].configs;
          if (item.error != ErrorCode::kNone) continue;
          out.topic_id = item.topic;
          out.num_partitions = item.partition_count;
          out.replication_factor = item.replication_factor;
          out.configs.emplace();
          const auto described = topic_configs(broker, configs);
          pace.step(described.size());
          out.configs->reserve(described.size());
          for (const auto& config : described)
            out.configs->push_back({config.name,
                                    config.value,
                                    config.read_only,
                                    config.config_source,
                                    config.is_sensitive,
                                    {}});
        }
        return response;
      });
}

}  // namespace taffrail::handlers
