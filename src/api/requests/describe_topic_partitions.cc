#include "protocol/describe_topic_partitions.h"

#include <algorithm>
#include <set>

#include "api/common.h"
#include "api/operations.h"
#include "api/pace.h"
#include "api/partition_view.h"
#include "base/internal_topics.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

protocol::DescribeTopicPartitionsResponse page_of_partitions(
    BrokerContext& broker, const std::string& listener,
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
      return response;
    }
    auto& out = response.topics.emplace_back();
    out.name = name;
    out.topic_authorized_operations = kAllOnTopic;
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
        return response;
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
  return response;
}

}  // namespace

Outcome<protocol::DescribeTopicPartitionsResponse> describe_topic_partitions(
    const Request& request, protocol::DescribeTopicPartitionsRequest message) {
  const size_t steps = message.topics.size();
  return built_in_turns<protocol::DescribeTopicPartitionsResponse>(
      request.broker, steps,
      [&broker = request.broker, listener = request.connection.listener,
       message = std::move(message)](Pace& pace) {
        return page_of_partitions(broker, listener, message, pace);
      });
}

}  // namespace taffrail::handlers
