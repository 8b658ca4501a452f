#include "admin/deletion.h"

#include "protocol/messages/delete_records.h"
#include "protocol/messages/delete_topics.h"

namespace taffrail::admin {
namespace {

constexpr Duration kDeletionTime = 10_s;

Trimmed trimmed_by(const protocol::DeleteRecordsResponse::Partition& done) {
  using enum protocol::ErrorCode;
  switch (done.error_code) {
    case kNone:
      return {Trimmed::kDeleted, done.low_watermark.value};
    case kPolicyViolation:
      return {
          Trimmed::kNotDeleted, 0,
          client::kafka_error(done.error_code,
                              "the topic follows a mirror, is sealed, or is only compacted; in the "
                              "last case, deleting records needs cleanup.policy=compact,delete")};
    case kInvalidTopicException:
      return {Trimmed::kNotDeleted, 0,
              client::kafka_error(done.error_code, "the topic is internal")};
    case kOffsetOutOfRange:
    case kTopicAuthorizationFailed:
    case kUnknownTopicOrPartition:
      return {Trimmed::kNotDeleted, 0, client::kafka_error(done.error_code, "")};
    // A leader may lose its place after it has proposed the deletion.
    default:
      return {Trimmed::kUnknown, 0, client::kafka_error(done.error_code, "")};
  }
}

}  // namespace

Result<> delete_topic_by_id(Task& task, client::Cluster& cluster, const TopicId& id,
                            Instant deadline) {
  protocol::DeleteTopicsRequest request;
  request.timeout_ms = static_cast<int32_t>(kDeletionTime.ms());
  request.topics.emplace_back().topic_id = id;
  const auto response = TRY(cluster.call_any(task, request, deadline));
  if (response.responses.size() != 1) return client::mismatched_response("DeleteTopics");
  const auto& done = response.responses[0];
  return client::check_code(done.error_code, done.error_message.value_or(""));
}

std::map<int32_t, Trimmed> delete_records(Task& task, Inquiry& inquiry,
                                          const client::TopicView& topic,
                                          const std::map<int32_t, int64_t>& before) {
  std::map<int32_t, Trimmed> results;
  std::map<BrokerId, protocol::DeleteRecordsRequest> requests;
  std::vector<BrokerId> leaders;
  for (const auto& [index, offset] : before) {
    const BrokerId leader = topic.find(index)->leader;
    if (leader == kNoBroker) {
      results[index] = {Trimmed::kNotDeleted, 0, {Errc::kUnavailable, "there is no leader"}};
      continue;
    }
    results[index].error = client::mismatched_response("DeleteRecords").error();
    protocol::DeleteRecordsRequest& request = requests[leader];
    if (request.topics.empty()) {
      leaders.push_back(leader);
      request.timeout_ms = static_cast<int32_t>(kDeletionTime.ms());
      request.topics.push_back({.name = topic.name, .expected_id = topic.id});
    }
    request.topics[0].partitions.push_back({index, Offset(offset)});
  }
  const auto ask = [&](Task& t, BrokerId id, client::KafkaConnection& to,
                       Instant deadline) -> Result<> {
    const auto response = TRY(to.call(t, requests.at(id), deadline));
    for (const auto& answered : response.topics)
      for (const auto& done : answered.partitions)
        if (const auto result = results.find(done.partition_index); result != results.end())
          result->second = trimmed_by(done);
    return {};
  };
  for (const auto& [id, error] : inquiry.ask_each(task, leaders, ask, kDeletionTime))
    for (const auto& asked : requests.at(id).topics[0].partitions)
      results[asked.partition_index].error = error;
  return results;
}

}  // namespace taffrail::admin
