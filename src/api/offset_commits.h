// What OffsetCommit and TxnOffsetCommit share: their topics and partitions have the same fields.
#pragma once

#include <map>
#include <utility>
#include <vector>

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
  const auto metadata_max = static_cast<size_t>(request.broker.config().groups.offset_metadata_max);
  Response response;
  std::vector<size_t> item_of;  // For each partition of the response that exists.
  std::map<PartitionKey, size_t> replaceable;
  for (auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.name, topic.topic_id, by_id);
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = topic.name;
    topic_out.topic_id = topic.topic_id;
    for (auto& partition : topic.partitions) {
      auto& out = topic_out.partitions.emplace_back();
      out.partition_index = partition.partition_index;
      if (!has_partition(record, partition.partition_index)) {
        out.error_code =
            record == nullptr ? unknown_topic(by_id) : ErrorCode::kUnknownTopicOrPartition;
        continue;
      }
      std::string metadata = std::move(partition.committed_metadata).value_or("");
      // The last offset of a repeated partition counts, so it takes the place of the earlier one.
      // One that may be refused for its metadata stands alone.
      const PartitionKey key{record->id, partition.partition_index};
      size_t place = commit.items.size();
      if (metadata.size() <= metadata_max)
        place = replaceable.try_emplace(key, place).first->second;
      else
        replaceable.erase(key);
      if (place == commit.items.size())
        commit.items.emplace_back().at = {record->name, partition.partition_index};
      item_of.push_back(place);
      auto& value = commit.items[place].value;
      if (with_id) value.topic_id = record->id;
      value.offset = partition.committed_offset;
      value.leader_epoch = partition.committed_leader_epoch;
      value.metadata = std::move(metadata);
    }
  }
  auto finish = [response = std::move(response),
                 item_of = std::move(item_of)](const group::OffsetsReply& reply) mutable {
    size_t next = 0;
    for (auto& topic : response.topics)
      for (auto& partition : topic.partitions) {
        // A partition that is not there is none whatever became of the group.
        if (partition.error_code != ErrorCode::kNone) continue;
        const size_t item = item_of[next++];
        partition.error_code = item < reply.items.size() ? reply.items[item] : reply.error;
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
