#include "gateway/records/committed_offsets.h"

#include "client/consumer/group_offsets.h"
#include "client/retry.h"
#include "gateway/records/brokers.h"
#include "protocol/messages/offset_commit.h"

namespace taffrail::gateway {
namespace {

using protocol::ErrorCode;

constexpr int16_t kLastVersionWithNames = 9;

bool means_not_a_member(ErrorCode code) {
  return code == ErrorCode::kUnknownMemberId || code == ErrorCode::kIllegalGeneration ||
         code == ErrorCode::kRebalanceInProgress;
}

// The error that a commit has ended with. A deleted topic is reported only if all else was stored.
Result<> check_commit(const protocol::OffsetCommitRequest& request,
                      const protocol::OffsetCommitResponse& response, size_t count,
                      client::CoordinatorLink& link) {
  Result<> result;
  size_t answered = 0;
  for (const auto& topic : response.topics) {
    std::string name = topic.name;
    for (const auto& asked : request.topics)
      if (name.empty() && asked.topic_id == topic.topic_id) name = asked.name;
    for (const auto& part : topic.partitions) {
      ++answered;
      if (part.error_code == ErrorCode::kNone) continue;
      if (part.error_code == ErrorCode::kUnknownTopicId) {
        result = fail(Errc::kNotFound,
                      "the offsets of topic " + name + " were read before it was deleted");
        continue;
      }
      (void)link.moved(part.error_code);
      const client::TopicPartition at{name, part.partition_index};
      Error why = client::kafka_error(part.error_code, at.text() + " in group " + request.group_id);
      if (means_not_a_member(part.error_code)) why.code = Errc::kFenced;
      return std::unexpected(std::move(why));
    }
  }
  if (answered != count) return client::mismatched_response("OffsetCommit");
  return result;
}

}  // namespace

Outcome<CommittedMap> CommittedOffsets::fetch(Task& task,
                                              const std::set<client::TopicPartition>& partitions,
                                              Instant deadline) {
  const auto attempt = [&]() -> Result<CommittedMap> {
    const auto response = TRY(link_.ask(task, client::committed_question(group_, partitions),
                                        deadline, kLastVersionWithNames));
    if (response.groups.size() != 1) return client::mismatched_response("OffsetFetch");
    if (const ErrorCode code = response.groups[0].error_code; code != ErrorCode::kNone) {
      (void)link_.moved(code);
      return std::unexpected(client::kafka_error(code, "group " + group_));
    }
    CommittedMap found;
    for (const auto& topic : response.groups[0].topics)
      for (const auto& part : topic.partitions) {
        const client::TopicPartition at{topic.name, part.partition_index};
        if (part.error_code != ErrorCode::kNone)
          return std::unexpected(client::kafka_error(part.error_code, at.text()));
        if (part.committed_offset != kNoOffset)
          found[at] = {part.committed_offset, part.metadata.value_or("")};
      }
    return found;
  };
  if (partitions.empty()) return CommittedMap();
  return from_brokers(client::retry(task, cluster_, client::Repeat::kInSession, deadline, attempt));
}

Outcome<> CommittedOffsets::store(Task& task, const client::GroupPlace& place,
                                  const CommittedMap& offsets, Instant deadline) {
  CommittedMap by_name;
  CommittedMap by_id;
  for (const auto& each : offsets) (each.second.topic.is_zero() ? by_name : by_id).insert(each);
  TRY(store_alike(task, place, by_name, deadline));
  return store_alike(task, place, by_id, deadline);
}

Outcome<> CommittedOffsets::store_alike(Task& task, const client::GroupPlace& place,
                                        const CommittedMap& offsets, Instant deadline) {
  if (offsets.empty()) return {};
  const int16_t version_max =
      offsets.begin()->second.topic.is_zero() ? kLastVersionWithNames : int16_t{INT16_MAX};
  protocol::OffsetCommitRequest request;
  request.group_id = group_;
  request.generation_id_or_member_epoch = place.generation;
  request.member_id = place.member;
  for (const auto& [at, committed] : offsets) {
    if (request.topics.empty() || request.topics.back().name != at.topic ||
        request.topics.back().topic_id != committed.topic)
      request.topics.push_back({at.topic, committed.topic, {}, {}});
    request.topics.back().partitions.push_back(
        {at.partition, committed.offset, -1, committed.metadata, {}});
  }
  const auto attempt = [&]() -> Result<> {
    const auto response = TRY(link_.ask(task, request, deadline, version_max));
    return check_commit(request, response, offsets.size(), link_);
  };
  const Result<> stored =
      client::retry(task, cluster_, client::Repeat::kInSession, deadline, attempt);
  if (!stored && stored.error().code == Errc::kFenced)
    return refuse(rest::kIllegalState,
                  "the consumer is not a current member of its group: " + stored.error().message);
  return from_brokers(stored);
}

}  // namespace taffrail::gateway
