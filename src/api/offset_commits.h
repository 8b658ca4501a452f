// What OffsetCommit and TxnOffsetCommit share: their topics and partitions have the same fields.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "api/routing/groups.h"
#include "api/tier/restoring.h"
#include "api/topic_checks.h"
#include "controller/configs/features.h"

namespace taffrail::handlers {

/// Waits for the coordinator's answer and for `round`, and takes back the acknowledgement of each
/// offset whose topic the round does not confirm. Such an offset may be stored, as after a timeout,
/// and the client sends it again. `topics` has an id for each item. False if the task is cancelled.
inline bool confirm_commit(Task& task, Awaited<group::Answer>& asked, TopicChecks::Round& round,
                           const std::vector<TopicId>& topics) {
  if (!asked.done.wait(task)) return false;
  std::vector<protocol::ErrorCode>& codes = std::get<group::OffsetsReply>(asked.answer).items;
  for (size_t i = 0; i < codes.size(); ++i) {
    if (codes[i] != protocol::ErrorCode::kNone) continue;
    if (!round.done.is_set() && !round.done.wait(task)) return false;
    if (!round.confirms(topics[i])) codes[i] = protocol::ErrorCode::kCoordinatorNotAvailable;
  }
  return true;
}

/// Asks the group's coordinator on this shard. `ids` has the topic of each item, and `finish` makes
/// the response from the coordinator's reply.
template <class Response, class Finish>
Outcome<Response> ask_to_commit(const Request& request, const group::CommitRequest& commit,
                                std::vector<TopicId> ids, bool by_id, Finish finish) {
  using protocol::ErrorCode;
  group::Service* groups = find_groups(request.broker, commit.group);
  if (groups == nullptr) return finish(group::OffsetsReply{ErrorCode::kNotCoordinator, {}});
  Asked<group::Answer> asked =
      ask_coordinator(*groups, &group::Service::commit, request.version, commit);
  // The name may belong to a newer topic, and an offset goes with the topic that it is stored for.
  // The check runs while the offsets are replicated.
  std::shared_ptr<TopicChecks::Round> round;
  for (const TopicId& id : ids)
    if (!by_id && !id.is_zero()) round = request.broker.topic_checks().check(id);
  if (round == nullptr)
    return when_answered<Response>(std::move(asked),
                                   [finish = std::move(finish)](group::Answer& answer) mutable {
                                     return finish(std::get<group::OffsetsReply>(answer));
                                   });
  return Outcome<Response>::later([asked, round, ids = std::move(ids), finish = std::move(finish)](
                                      Task& task) mutable -> std::optional<Response> {
    if (!confirm_commit(task, *asked, *round, ids)) return std::nullopt;
    return finish(std::get<group::OffsetsReply>(asked->answer));
  });
}

inline bool is_stored_offset(const group::StoredGroup* stored, const TopicRecord& topic,
                             int32_t partition, Offset offset) {
  if (stored == nullptr) return false;
  const auto found = stored->offsets.find({topic.name, partition});
  return found != stored->offsets.end() && found->second.topic_id == topic.id &&
         found->second.offset == offset;
}

inline protocol::ErrorCode check_commit_to(BrokerContext& broker,
                                           const group::CommitRequest& commit,
                                           const TopicRecord* topic, int32_t partition,
                                           Offset offset, bool by_id) {
  using protocol::ErrorCode;
  if (topic == nullptr) return unknown_topic(by_id);
  if (!has_partition(topic, partition)) return ErrorCode::kUnknownTopicOrPartition;
  if (!is_being_restored(topic)) return ErrorCode::kNone;
  group::Service* groups = find_groups(broker, commit.group);
  if (groups == nullptr) return ErrorCode::kNotCoordinator;
  // A member that waits for the records may repeat the offset that it was given.
  if (is_stored_offset(groups->table().find(commit.group), *topic, partition, offset))
    return ErrorCode::kNone;
  // Nobody has read this topic, so the position is that of an earlier one and may lie beyond the
  // backup's end. This error makes a member give it up and ask for the group's offset.
  return commit.generation >= 0 ? ErrorCode::kIllegalGeneration
                                : ErrorCode::kCoordinatorLoadInProgress;
}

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
  std::vector<TopicId> ids;
  for (auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.name, topic.topic_id, by_id);
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = topic.name;
    topic_out.topic_id = topic.topic_id;
    for (auto& partition : topic.partitions) {
      auto& out = topic_out.partitions.emplace_back();
      out.partition_index = partition.partition_index;
      out.error_code = check_commit_to(request.broker, commit, record, partition.partition_index,
                                       partition.committed_offset, by_id);
      if (out.error_code != ErrorCode::kNone) continue;
      std::string metadata = std::move(partition.committed_metadata).value_or("");
      // The last offset of a repeated partition counts, so it takes the place of the earlier one.
      // One that may be refused for its metadata stands alone.
      const PartitionKey key{record->id, partition.partition_index};
      size_t place = commit.items.size();
      if (metadata.size() <= metadata_max)
        place = replaceable.try_emplace(key, place).first->second;
      else
        replaceable.erase(key);
      if (place == commit.items.size()) {
        commit.items.emplace_back().at = {record->name, partition.partition_index};
        ids.push_back(record->id);
      }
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
  return ask_to_commit<Response>(request, commit, std::move(ids), by_id, std::move(finish));
}

}  // namespace taffrail::handlers
