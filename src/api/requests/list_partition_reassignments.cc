#include "protocol/list_partition_reassignments.h"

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
  return response;
}

}  // namespace taffrail::handlers
