#include "protocol/messages/streams_group_heartbeat.h"

#include <fmt/core.h>

#include "api/access/access.h"
#include "api/mutations.h"
#include "api/routing/groups.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/controller.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::StreamsGroupHeartbeatRequest;
using protocol::StreamsGroupHeartbeatResponse;

namespace {

/// A heartbeat waits this long for its topics at most. The next heartbeat tries again.
constexpr Duration kInternalTopicsTimeout = 3_s;

std::optional<std::string> bad_topic_of(const StreamsGroupHeartbeatRequest& message) {
  std::optional<std::string> why;
  if (!message.topology) return why;
  for (const protocol::StreamsSubtopology& part : message.topology->subtopologies) {
    group::for_each_topic(part, [&](const std::string& name) {
      if (why) return;
      why = is_internal_topic(name) ? fmt::format("A topology must not use the topic {}.", name)
                                    : bad_topic_name(name);
    });
  }
  return why;
}

NewTopic internal_topic_of(const protocol::StreamsTopicInfo& info) {
  NewTopic topic;
  topic.name = info.name;
  topic.partition_count = info.partitions;
  if (info.replication_factor != 0) topic.replication_factor = info.replication_factor;
  for (const protocol::StreamsKeyValue& config : info.topic_configs)
    topic.configs[config.key] = config.value;
  return topic;
}

// Creates the topics as CreateTopics would for this client, with its rights and its quota. As in
// Kafka, none is created unless the client may create all. Returns the first failure.
std::optional<std::string> create_for_member(
    Task& task, BrokerContext& broker, ConnectionInfo& connection,
    const std::vector<protocol::StreamsTopicInfo>& missing) {
  const Access access(broker, connection, "StreamsGroupHeartbeat");
  Pace pace(task);
  if (!access.has(security::on_cluster(security::Operation::kCreate))) {
    for (const protocol::StreamsTopicInfo& topic : missing) {
      pace.step();
      const security::Right right = on_topic(security::Operation::kCreate, topic.name);
      if (!access.permits(right)) return access.refusal_text(right);
    }
  }
  CreateTopicsCommand command;
  std::vector<int64_t> partitions;
  for (const protocol::StreamsTopicInfo& topic : missing) {
    // All threads of an application start at once, and each is told of the same topics.
    if (!broker.topics_underway().insert(topic.name).second) continue;
    command.topics.push_back(internal_topic_of(topic));
    partitions.push_back(topic.partitions);
    access.audit_change("create topic " + escaped(topic.name));
    pace.step(kStepsPerAuditLine);
  }
  Mutations mutations(broker, connection, true);
  const std::vector<ItemReply> items =
      submit_within(task, broker, mutations, command, &CreateTopicsCommand::topics,
                    std::move(partitions), false, broker.runtime().now() + kInternalTopicsTimeout);
  for (const NewTopic& topic : command.topics) broker.topics_underway().erase(topic.name);
  for (size_t i = 0; i < items.size(); ++i)
    if (items[i].error != ErrorCode::kNone && items[i].error != ErrorCode::kTopicAlreadyExists)
      return fmt::format("{} could not be created ({}): {}", command.topics[i].name,
                         protocol::error_name(items[i].error), items[i].message);
  return std::nullopt;
}

StreamsGroupHeartbeatResponse streams_response_of(group::StreamsBeatReply&& reply) {
  if (reply.error_code != ErrorCode::kNone) reply.member_id.clear();
  return std::move(reply);
}

}  // namespace

Outcome<StreamsGroupHeartbeatResponse> streams_group_heartbeat(
    const Request& request, StreamsGroupHeartbeatRequest message) {
  using Response = StreamsGroupHeartbeatResponse;
  if (!serves_streams_groups(request.broker))
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  // The next coordinator may run an earlier version, which would end the member.
  if (message.instance_id)
    if (auto why =
            why_delivery_level_is_missing(request.broker.controller().image(), "A static member"))
      return Response{.error_code = ErrorCode::kInvalidRequest, .error_message = std::move(why)};
  if (auto why = bad_topic_of(message))
    return Response{.error_code = ErrorCode::kStreamsInvalidTopology,
                    .error_message = std::move(why)};
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<Response>();
  const std::string host = "/" + request.connection.peer.host;
  Asked<group::Answer> asked =
      ask_coordinator(*groups, &group::Service::streams_heartbeat, request.version, message,
                      request.connection.client_id, host);
  if (asked->done.is_set()) {
    auto& reply = std::get<group::StreamsBeatReply>(asked->answer);
    if (reply.missing_topics.empty()) return streams_response_of(std::move(reply));
  }
  return Outcome<Response>::later([&broker = request.broker, &connection = request.connection,
                                   asked](Task& task) -> std::optional<Response> {
    if (!asked->done.wait(task)) return std::nullopt;
    auto& reply = std::get<group::StreamsBeatReply>(asked->answer);
    if (!reply.missing_topics.empty())
      if (const auto failure = create_for_member(task, broker, connection, reply.missing_topics))
        for (protocol::StreamsStatus& status : *reply.status)
          if (status.status_code == protocol::StreamsStatusCode::kMissingInternalTopics)
            status.status_detail += "; " + *failure;
    return streams_response_of(std::move(reply));
  });
}

}  // namespace taffrail::handlers
