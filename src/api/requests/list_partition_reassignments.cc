#include "protocol/messages/list_partition_reassignments.h"

#include <algorithm>
#include <map>

#include "api/common.h"

namespace taffrail::handlers {

namespace {

std::vector<BrokerId> nodes_of(const std::vector<ReplicaId>& replicas) {
  std::vector<BrokerId> nodes;
  for (const ReplicaId& replica : replicas)
    if (std::find(nodes.begin(), nodes.end(), replica.node) == nodes.end())
      nodes.push_back(replica.node);
  return nodes;
}

// A broker whose disk was replaced is on both sides: the old one goes, the new one comes.
protocol::ListPartitionReassignmentsResponse::Partition describe_move(
    int32_t index, const PartitionRecord& record) {
  protocol::ListPartitionReassignmentsResponse::Partition out;
  out.partition_index = index;
  out.replicas = nodes_of(record.everywhere());
  std::vector<ReplicaId> adding;
  for (const ReplicaId& replica : record.replicas)
    if (std::find(record.original.begin(), record.original.end(), replica) == record.original.end())
      adding.push_back(replica);
  out.adding_replicas = nodes_of(adding);
  out.removing_replicas = nodes_of(record.leaving);
  return out;
}

void list_excluded_topics(const ClusterImage& image, protocol::BalancingStatus& status) {
  for (const auto& [name, id] : image.names()) {
    const TopicPlacement placement = image.find_topic(id)->placement;
    if (placement == TopicPlacement::kManual) status.manual_topics.push_back(name);
    if (placement == TopicPlacement::kUnrecorded) status.unrecorded_topics.push_back(name);
  }
}

}  // namespace

Outcome<protocol::ListPartitionReassignmentsResponse> list_partition_reassignments(
    const Request& request, protocol::ListPartitionReassignmentsRequest message) {
  const ClusterImage& image = request.broker.controller().image();
  protocol::ListPartitionReassignmentsResponse response;
  const auto add = [&](const TopicRecord& topic, const std::vector<int32_t>* only) {
    protocol::ListPartitionReassignmentsResponse::Topic out;
    out.name = topic.name;
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const auto index = static_cast<int32_t>(p);
      if (!topic.partitions[p].moving()) continue;
      if (only != nullptr && !std::ranges::binary_search(*only, index)) continue;
      out.partitions.push_back(describe_move(index, topic.partitions[p]));
    }
    if (!out.partitions.empty()) response.topics.push_back(std::move(out));
  };
  if (message.topics) {
    // A topic that is named several times is answered once.
    std::map<TopicId, std::vector<int32_t>> wanted;
    std::vector<const TopicRecord*> topics;
    for (const auto& asked : *message.topics) {
      const TopicRecord* topic = image.find_topic(std::string_view(asked.name));
      if (topic == nullptr) continue;
      if (!wanted.contains(topic->id)) topics.push_back(topic);
      std::ranges::copy(asked.partition_indexes, std::back_inserter(wanted[topic->id]));
    }
    for (auto& [id, indexes] : wanted) std::ranges::sort(indexes);
    for (const TopicRecord* topic : topics) add(*topic, &wanted[topic->id]);
  } else {
    for (const auto& [name, id] : image.names()) add(*image.find_topic(id), nullptr);
  }
  if (message.include_excluded) list_excluded_topics(image, response.balancing);
  if (!message.include_plan) return response;
  return Outcome<protocol::ListPartitionReassignmentsResponse>::later(
      [&broker = request.broker, response = std::move(response)](Task& task) mutable {
        Result<protocol::BalancingStatus> status =
            broker.describe_balancing(task, broker.runtime().now() + 10_s);
        if (!status) {
          response.error_code = protocol::ErrorCode::kNotController;
          response.error_message = "The balancer did not answer: " + status.error().text();
          return std::move(response);
        }
        status->manual_topics = std::move(response.balancing.manual_topics);
        status->unrecorded_topics = std::move(response.balancing.unrecorded_topics);
        response.balancing = *std::move(status);
        return std::move(response);
      });
}

}  // namespace taffrail::handlers
