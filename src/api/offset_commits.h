// What OffsetCommit and TxnOffsetCommit share: their topics and partitions have the same fields.
#pragma once

#include <utility>

#include "api/on_groups.h"
#include "controller/features.h"

namespace taffrail::handlers {

/// Adds the offsets of `message` to `commit`, and asks the group's coordinator on this shard.
/// `by_id`: the message names its topics by id.
template <class Message>
Outcome<typename Message::Response> commit_offsets(const Request& request, Message message,
                                                   group::CommitRequest commit, bool by_id) {
  using protocol::ErrorCode;
  using Response = typename Message::Response;
  commit.group = message.group_id;
  commit.member = message.member_id;
  commit.instance = message.group_instance_id;
  // An earlier release finds an offset's expiry time only in the layout that has no topic id, and
  // would delete the offset by the default retention.
  const bool with_id = commit.retention_ms < 0 ||
                       feature_level(request.broker.controller().image(), kFormatVersion) >= 3;
  Response response;
  for (auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.name, topic.topic_id, by_id);
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = topic.name;
    topic_out.topic_id = topic.topic_id;
    for (auto& partition : topic.partitions) {
      auto& item = commit.items.emplace_back();
      item.at = {record == nullptr ? topic.name : record->name, partition.partition_index};
      if (!has_partition(record, partition.partition_index))
        item.error = record == nullptr ? unknown_topic(by_id) : ErrorCode::kUnknownTopicOrPartition;
      else if (with_id)
        item.value.topic_id = record->id;
      topic_out.partitions.push_back({partition.partition_index, item.error, {}});
      item.value.offset = partition.committed_offset;
      item.value.leader_epoch = partition.committed_leader_epoch;
      item.value.metadata = std::move(partition.committed_metadata).value_or("");
    }
  }
  auto finish = [response = std::move(response)](const group::OffsetsReply& reply) mutable {
    size_t next = 0;
    for (auto& topic : response.topics)
      for (auto& partition : topic.partitions) {
        const ErrorCode of_group = next < reply.items.size() ? reply.items[next] : reply.error;
        ++next;
        // A partition that is not there is none whatever became of the group.
        if (partition.error_code == ErrorCode::kNone) partition.error_code = of_group;
      }
    return std::move(response);
  };
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return finish(group::OffsetsReply{ErrorCode::kNotCoordinator, {}});
  return when_answered<Response>(groups->commit(request.version, commit),
                                 [finish = std::move(finish)](group::Answer& answer) mutable {
                                   return finish(std::get<group::OffsetsReply>(answer));
                                 });
}

}  // namespace taffrail::handlers
