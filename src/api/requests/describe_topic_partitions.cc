#include "protocol/messages/describe_topic_partitions.h"

#include <algorithm>
#include <set>

#include "api/access/access.h"
#include "api/common.h"
#include "api/routing/pace.h"
#include "api/routing/partition_view.h"
#include "base/internal_topics.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

// Removes the topics that the client may not describe, and returns the answers to those that it
// named. They are part of every page that they do not precede, as in Kafka.
std::vector<protocol::DescribeTopicPartitionsResponse::Topic> take_undescribable(
    const Access& access, const protocol::DescribeTopicPartitionsRequest& message,
    std::set<std::string>& names, Pace& pace) {
  std::vector<protocol::DescribeTopicPartitionsResponse::Topic> refused;
  if (!access.is_on()) return refused;
  std::erase_if(names, [&](const std::string& name) {
    if (message.cursor && name < message.cursor->topic_name) return true;
    pace.step();
    const security::Right right = on_topic(security::Operation::kDescribe, name);
    if (message.topics.empty()) return !access.shows(right);
    if (access.permits(right)) return false;
    pace.step(kStepsPerAuditLine);
    refused.push_back({.error_code = ErrorCode::kTopicAuthorizationFailed, .name = name});
    return true;
  });
  return refused;
}

protocol::DescribeTopicPartitionsResponse page_of_partitions(
    BrokerContext& broker, const Access& access, const std::string& listener,
    const protocol::DescribeTopicPartitionsRequest& message, Pace& pace) {
  const ClusterImage& image = broker.controller().image();
  protocol::DescribeTopicPartitionsResponse response;
  std::set<std::string> names;
  for (const auto& topic : message.topics) {
    names.insert(topic.name);
    pace.step();
  }
  if (message.topics.empty())
    for (const auto& [name, id] : image.names()) names.insert(names.end(), name);
  // A place that no page can have ended at.
  const auto& cursor = message.cursor;
  if (cursor && (cursor->partition_index < 0 ||
                 (!message.topics.empty() && !names.contains(cursor->topic_name)))) {
    for (const auto& topic : message.topics) {
      auto& out = response.topics.emplace_back();
      out.name = topic.name;
      out.error_code = ErrorCode::kInvalidRequest;
    }
    return response;
  }
  const auto refused = take_undescribable(access, message, names, pace);
  const auto page = [&] {
    response.topics.insert(response.topics.end(), refused.begin(), refused.end());
    return std::move(response);
  };
  int32_t left =
      std::clamp(message.response_partition_limit, 1, broker.config().server.partitions_per_page);
  const std::vector<BrokerId> alive = broker.alive_brokers();
  for (; !names.empty(); names.erase(names.begin())) {
    pace.step();
    const std::string& name = *names.begin();
    size_t first = 0;
    if (message.cursor) {
      if (name < message.cursor->topic_name) continue;
      if (name == message.cursor->topic_name)
        first = static_cast<size_t>(message.cursor->partition_index);
    }
    if (left == 0) {
      response.next_cursor = protocol::TopicPartitionsCursor{name, static_cast<int32_t>(first), {}};
      return page();
    }
    auto& out = response.topics.emplace_back();
    out.name = name;
    out.topic_authorized_operations = access.operations(security::ResourceType::kTopic, name);
    const TopicRecord* record = image.find_topic(std::string_view(name));
    if (record == nullptr) {
      out.error_code = bad_topic_name(name) ? ErrorCode::kInvalidTopicException
                                            : ErrorCode::kUnknownTopicOrPartition;
      continue;
    }
    out.topic_id = record->id;
    out.is_internal = is_internal_topic(name);
    for (size_t p = first; p < record->partitions.size(); ++p) {
      if (left == 0) {
        response.next_cursor = protocol::TopicPartitionsCursor{name, static_cast<int32_t>(p), {}};
        return page();
      }
      --left;
      PartitionView state = view_partition(broker, *record, p, alive, listener);
      auto& partition = out.partitions.emplace_back();
      partition.error_code = state.error;
      partition.partition_index = static_cast<int32_t>(p);
      partition.leader_id = state.leader;
      partition.leader_epoch = state.epoch;
      partition.replica_nodes = std::move(state.replicas);
      partition.isr_nodes = std::move(state.in_sync);
      // None are kept apart, and null is no way to say so: the Java admin client throws on it.
      partition.eligible_leader_replicas.emplace();
      partition.last_known_elr.emplace();
      partition.offline_replicas = std::move(state.offline);
    }
  }
  return page();
}

}  // namespace

Outcome<protocol::DescribeTopicPartitionsResponse> describe_topic_partitions(
    const Request& request, protocol::DescribeTopicPartitionsRequest message) {
  const size_t steps = message.topics.size();
  return built_in_turns<protocol::DescribeTopicPartitionsResponse>(
      request.broker, steps,
      [&broker = request.broker, listener = request.connection.listener,
       access = Access(request.broker, request.connection, "DescribeTopicPartitions"),
       message = std::move(message)](Pace& pace) {
        return page_of_partitions(broker, access, listener, message, pace);
      });
}

}  // namespace taffrail::handlers
