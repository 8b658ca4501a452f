// What OffsetCommit and TxnOffsetCommit share: their topics and partitions have the same fields.
#pragma once

#include <utility>

#include "api/on_groups.h"
#include "api/topic_checks.h"
#include "base/plant.h"
#include "controller/features.h"

namespace taffrail::handlers {

/// Waits for the coordinator's answer and for `round`, and takes back the acknowledgement of each
/// offset whose topic the round does not confirm. Such an offset may be stored, as after a timeout,
/// and the client sends it again. `topics` has an id for each item. False if the task is cancelled.
inline bool confirm_commit(Task& task, group::Asked& asked, TopicChecks::Round& round,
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
  std::vector<TopicId> ids;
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
      ids.push_back(record == nullptr ? TopicId{} : record->id);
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
  std::shared_ptr<group::Asked> asked = groups->commit(request.version, commit);
  // The name may belong to a newer topic, and an offset goes with the topic that it is stored for.
  // The check runs while the offsets are replicated.
  std::shared_ptr<TopicChecks::Round> round;
  const bool bug_e20 = PLANT("E20 a commit by name is acknowledged on old metadata");
  for (const TopicId& id : ids)
    if (!by_id && !id.is_zero() && !bug_e20) round = request.broker.topic_checks().check(id);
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

}  // namespace taffrail::handlers
