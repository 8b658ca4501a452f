// What a streams group shows of itself: its state, its description, and its members' endpoints.
#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "group/streams/group.h"

namespace taffrail::group {
namespace {

using DescribedStreams = protocol::StreamsGroupDescribeResponse;
using ServedPartitions = std::vector<protocol::StreamsGroupHeartbeatResponse::TopicPartitions>;

ServedPartitions partitions_read_by(const TaskSet& tasks, const TopologyLayout& layout) {
  std::map<std::string_view, std::vector<int32_t>> by_topic;
  for (const StreamsTask& task : tasks)
    if (const auto part = layout.parts.find(task.subtopology); part != layout.parts.end())
      for (const auto& [topic, partitions] : part->second.inputs)
        if (task.partition < partitions) by_topic[topic].push_back(task.partition);
  ServedPartitions out;
  for (auto& [topic, partitions] : by_topic)
    out.push_back({std::string(topic), std::move(partitions), {}});
  return out;
}

void write_partitions(const ServedPartitions& list, ByteWriter& out) {
  out.u32(static_cast<uint32_t>(list.size()));
  for (const auto& topic : list) {
    out.sized(as_bytes(topic.topic));
    out.u32(static_cast<uint32_t>(topic.partitions.size()));
    for (const int32_t partition : topic.partitions) out.i32(partition);
  }
}

DescribedStreams::Assignment described_tasks(const TaskRoles& tasks) {
  return {task_list(tasks.active), task_list(tasks.standby), {}, {}};
}

DescribedStreams::Subtopology described_part(const protocol::StreamsSubtopology& part,
                                             const TopologyLayout& layout) {
  DescribedStreams::Subtopology out{part.subtopology_id, part.source_topics,
                                    part.repartition_sink_topics, part.state_changelog_topics,
                                    part.repartition_source_topics};
  std::ranges::sort(out.source_topics);
  std::ranges::sort(out.repartition_sink_topics);
  for (auto* list : {&out.state_changelog_topics, &out.repartition_source_topics}) {
    std::ranges::stable_sort(*list, {}, &protocol::StreamsTopicInfo::name);
    if (layout.obstacle) continue;
    for (protocol::StreamsTopicInfo& topic : *list)
      topic.partitions = layout.internal.at(topic.name);
  }
  return out;
}

}  // namespace

// The threads of a process have one endpoint, and a client keeps only the last entry for each, so
// their tasks are merged. Clients only send the epoch back. It is a checksum of the list, because
// a counter would start again at a new coordinator and pass an old list for the current one.
const StreamsGroup::Endpoints& StreamsGroup::endpoints() {
  const TopologyLayout& laid = layout();
  if (endpoints_) return *endpoints_;
  std::map<std::pair<std::string_view, uint16_t>, TaskRoles> served;
  for (const auto& [id, member] : state_.members) {
    if (!member.meta || !member.meta->user_endpoint) continue;
    TaskRoles& all = served[{member.meta->user_endpoint->host, member.meta->user_endpoint->port}];
    TaskRoles own = roles_in(current_of(id));
    all.active.merge(own.active);
    all.standby.merge(own.standby);
  }
  Endpoints& out = endpoints_.emplace(Endpoints{});
  ByteWriter bytes;
  for (const auto& [endpoint, tasks] : served) {
    out.list.push_back({{std::string(endpoint.first), endpoint.second, {}},
                        partitions_read_by(tasks.active, laid),
                        partitions_read_by(tasks.standby, laid)});
    bytes.sized(as_bytes(endpoint.first));
    bytes.u16(endpoint.second);
    write_partitions(out.list.back().active_partitions, bytes);
    write_partitions(out.list.back().standby_partitions, bytes);
  }
  if (!served.empty()) out.epoch = 1 + static_cast<int32_t>(crc32c(bytes.view()) % INT32_MAX);
  return out;
}

std::string_view StreamsGroup::state_name() const {
  if (state_.members.empty()) return "Empty";
  if (!state_.epoch || state_.epoch->validated_topology_epoch < 0) return "NotReady";
  if (epoch() > target_epoch()) return "Assigning";
  for (const auto& [id, member] : state_.members)
    if (current_of(id).state != MemberState::kStable ||
        current_of(id).member_epoch != target_epoch())
      return "Reconciling";
  return "Stable";
}

DescribedStreams::DescribedGroup StreamsGroup::describe() {
  DescribedStreams::DescribedGroup out;
  out.group_id = id_;
  out.group_state = state_name();
  out.group_epoch = epoch();
  out.assignment_epoch = target_epoch();
  out.assignor_name = "sticky";
  auto& parts = (out.topology = DescribedStreams::Topology())->subtopologies.emplace();
  if (state_.topology) {
    out.topology->epoch = state_.topology->epoch;
    for (const auto& part : state_.topology->subtopologies)
      parts.push_back(described_part(part, layout()));
  }
  for (const auto& [id, member] : state_.members) {
    const Meta& meta = meta_of(id);
    DescribedStreams::Member& shown = out.members.emplace_back();
    shown.member_id = id;
    shown.member_epoch = current_of(id).member_epoch;
    shown.instance_id = meta.instance_id;
    shown.rack_id = meta.rack_id;
    shown.client_id = meta.client_id;
    shown.client_host = meta.client_host;
    shown.topology_epoch = meta.topology_epoch;
    shown.process_id = meta.process_id;
    shown.user_endpoint = meta.user_endpoint;
    shown.client_tags = meta.client_tags;
    shown.task_offsets = sessions_.at(id).task_offsets;
    shown.task_end_offsets = sessions_.at(id).task_end_offsets;
    shown.assignment = described_tasks(roles_in(current_of(id)));
    if (member.target) shown.target_assignment = described_tasks(roles_in(*member.target));
  }
  return out;
}

}  // namespace taffrail::group
