#include "client/offset_query.h"

#include <map>

#include "protocol/messages/mirror_tags.h"

namespace taffrail::client {

OffsetQuery::OffsetQuery(int64_t time, bool committed_only) : time_(time) {
  if (committed_only) request_.isolation_level = protocol::IsolationLevel::kReadCommitted;
}

void OffsetQuery::add(const TopicPartition& at, int32_t leader_epoch, bool confirms_leader) {
  if (request_.topics.empty() || request_.topics.back().name != at.topic)
    request_.topics.push_back({at.topic});
  auto& asked = request_.topics.back().partitions.emplace_back();
  asked = {at.partition, leader_epoch, time_};
  if (confirms_leader) asked.unknown_tags.add(protocol::kConfirmedEndTag, "");
  partitions_.push_back(at);
}

std::vector<Result<FoundOffset>> OffsetQuery::offsets(
    const Result<protocol::ListOffsetsResponse>& response) const {
  std::vector<Result<FoundOffset>> all(partitions_.size(), response
                                                               ? mismatched_response("ListOffsets")
                                                               : std::unexpected(response.error()));
  if (!response) return all;
  std::map<std::pair<std::string_view, int32_t>, size_t> places;
  for (size_t i = 0; i < partitions_.size(); ++i)
    places[{partitions_[i].topic, partitions_[i].partition}] = i;
  const bool is_bound = time_ == protocol::ListOffsetsTimestamp::kEarliest ||
                        time_ == protocol::ListOffsetsTimestamp::kLatest;
  for (const auto& topic : response->topics)
    for (const auto& part : topic.partitions) {
      const auto place = places.find({topic.name, part.partition_index});
      if (place == places.end()) continue;
      const size_t i = place->second;
      if (part.error_code != protocol::ErrorCode::kNone)
        all[i] = std::unexpected(kafka_error(part.error_code, partitions_[i].text()));
      else if (!is_bound || part.offset >= Offset(0))
        all[i] = FoundOffset{part.offset.value, part.timestamp};
    }
  return all;
}

Result<Offset> list_offset(Task& task, KafkaConnection& leader, const TopicPartition& at,
                           int32_t leader_epoch, int64_t time, bool committed_only,
                           Instant deadline) {
  OffsetQuery query(time, committed_only);
  query.add(at, leader_epoch);
  auto found = query.offsets(leader.call(task, query.request(), deadline));
  return Offset(TRY(std::move(found.front())).offset);
}

}  // namespace taffrail::client
