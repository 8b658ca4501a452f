// Guards of the requests about committed offsets.
#include <map>

#include "api/guards/lists.h"
#include "api/items.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/txn_offset_commit.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::OffsetDeleteResponse;
using protocol::OffsetFetchRequest;
using protocol::OffsetFetchResponse;

namespace {

/// `of_all`: a denial that applies to every partition.
template <class Message>
Ruling<typename Message::Response> guard_commit(Guard& guard, Message& message,
                                                std::optional<Denial> of_all, bool by_id) {
  using Response = typename Message::Response;
  if (!of_all) of_all = guard.check(on_group_id(Operation::kRead, message.group_id));
  // Even a commit of nothing would reach the coordinator.
  if (of_all && message.topics.empty()) return Response();
  return refuse_topics(guard, message.topics, &Response::topics, [&](const auto& topic) {
    if (of_all) return of_all;
    return by_id ? guard.check(Operation::kRead, topic.topic_id)
                 : guard.check(on_topic(Operation::kRead, topic.name));
  });
}

template <class Out>
Out without_offsets(Guard& guard, const auto& asked, const Denial& denial) {
  Out topic = refused_topic<Out>(guard, asked, denial);
  for (auto& partition : topic.partitions) partition.committed_offset = kNoOffset;
  return topic;
}

/// The check of the topics in OffsetFetch. `Out` is a topic of the response.
template <class Out>
class FetchedTopics {
 public:
  template <class In>
  FetchedTopics(Guard& guard, std::optional<std::vector<In>>& asked) {
    if (!asked) return;
    refused_.emplace(*asked, [&](const In& topic) -> std::optional<Out> {
      std::optional<Denial> denial;
      if constexpr (requires { topic.topic_id; })
        if (guard.version >= 10) denial = guard.check(Operation::kDescribe, topic.topic_id);
      if (guard.version < 10) denial = guard.check(on_topic(Operation::kDescribe, topic.name));
      if (!denial) return std::nullopt;
      return without_offsets<Out>(guard, topic, *denial);
    });
  }

  void complete(const Access& access, Pace& pace, std::vector<Out>& answered) {
    if (refused_) return refused_->merge_into(answered);
    std::erase_if(answered, [&](const Out& topic) {
      pace.step();
      return !access.shows(on_topic(Operation::kDescribe, topic.name));
    });
  }

 private:
  std::optional<RefusedItems<Out>> refused_;  ///< Absent if all topics were asked for.
};

Ruling<OffsetFetchResponse> guard_fetch_of_one(Guard& guard, OffsetFetchRequest& message) {
  using Topic = OffsetFetchResponse::Topic;
  if (const auto denial = guard.check(on_group_id(Operation::kDescribe, message.group_id))) {
    auto response = guard.filled<OffsetFetchResponse>(*denial);
    // Version 1 has no error of the whole response.
    if (guard.version < 2 && message.topics)
      for (const auto& topic : *message.topics)
        response.topics.push_back(without_offsets<Topic>(guard, topic, *denial));
    return response;
  }
  return Ruling<OffsetFetchResponse>::editing(
      [access = guard.access, version = guard.version,
       topics = FetchedTopics<Topic>(guard, message.topics)](
          Pace& pace, OffsetFetchResponse& response) mutable {
        if (response.error_code == ErrorCode::kNone || version < 2)
          topics.complete(access, pace, response.topics);
      });
}

}  // namespace

Ruling<protocol::OffsetCommitResponse> commits_offsets(Guard& guard,
                                                       protocol::OffsetCommitRequest& message) {
  return guard_commit(guard, message, std::nullopt, guard.version >= 10);
}

// A transaction of version 2 has no other check before the group joins it.
Ruling<protocol::TxnOffsetCommitResponse> commits_offsets(
    Guard& guard, protocol::TxnOffsetCommitRequest& message) {
  auto denial = guard.check(on_transactional_id(Operation::kWrite, message.transactional_id));
  return guard_commit(guard, message, std::move(denial), guard.version >= 6);
}

Ruling<OffsetFetchResponse> describes_offsets(Guard& guard, OffsetFetchRequest& message) {
  if (guard.version < 8) return guard_fetch_of_one(guard, message);
  using Group = OffsetFetchResponse::Group;
  // The handler answers only the first mention of a group.
  keep_first(message.groups, [](const auto& group) { return ItemKey{.name = group.group_id}; });
  std::map<std::string, FetchedTopics<Group::Topic>> topics;
  auto ruling = refuse_items(message.groups, &OffsetFetchResponse::groups, [&](auto& group) {
    auto out = refused_group<Group>(guard, Operation::kDescribe, group.group_id);
    if (!out) topics.try_emplace(group.group_id, guard, group.topics);
    return out;
  });
  return with_filter(std::move(ruling), [access = guard.access, topics = std::move(topics)](
                                            Pace& pace, OffsetFetchResponse& response) mutable {
    for (Group& group : response.groups) {
      pace.step();
      if (group.error_code == ErrorCode::kNone)
        topics.at(group.group_id).complete(access, pace, group.topics);
    }
  });
}

Ruling<OffsetDeleteResponse> deletes_offsets(Guard& guard, protocol::OffsetDeleteRequest& message) {
  using Topic = OffsetDeleteResponse::Topic;
  if (const auto denial = guard.check(on_group_id(Operation::kDelete, message.group_id)))
    return guard.filled<OffsetDeleteResponse>(*denial);
  RefusedItems<Topic> refused(message.topics, [&](const auto& topic) -> std::optional<Topic> {
    if (const auto denial = guard.check(on_topic(Operation::kRead, topic.name)))
      return refused_topic<Topic>(guard, topic, *denial);
    guard.audit("delete offsets of group " + escaped(message.group_id) + " in topic " +
                escaped(topic.name));
    return std::nullopt;
  });
  // An error of the group takes precedence, so the handler runs even if no topic is left.
  return Ruling<OffsetDeleteResponse>::editing(
      [refused = std::move(refused)](Pace&, OffsetDeleteResponse& response) mutable {
        if (response.error_code == ErrorCode::kNone) refused.merge_into(response.topics);
      });
}

}  // namespace taffrail::handlers
