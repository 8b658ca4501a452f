// Guards of the requests that read or write partitions.
#include <fmt/core.h>

#include "api/guards/lists.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "record/batch.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

bool has_transactional_batch(const protocol::ProduceRequest& message) {
  for (const auto& topic : message.topic_data)
    for (const auto& partition : topic.partition_data) {
      const Slice records = partition.records.flat();
      const Result<BatchView> batch = BatchView::parse(records);
      if (batch && batch->is_transactional()) return true;
    }
  return false;
}

// The handler checks the topics, because a session adds partitions to a request, and a right may be
// revoked while a fetch waits. It also refuses a request without a group.
template <class Message>
Ruling<typename Message::Response> guard_share_session(Guard& guard, const Message& message) {
  if (!message.group_id) return {};
  const auto denial = guard.check(on_group_id(Operation::kRead, *message.group_id));
  if (!denial) return {};
  return guard.filled<typename Message::Response>(*denial);
}

}  // namespace

// A transaction of version 2 has no other check before a partition joins it. As in Kafka, only
// transactional batches need a right to the transactional id. An id that was not checked is
// removed, and a partition refuses a transactional batch whose request names no id.
Ruling<protocol::ProduceResponse> writes_topics(Guard& guard, protocol::ProduceRequest& message) {
  std::optional<Denial> of_all;
  if (!has_transactional_batch(message))
    message.transactional_id.reset();
  else if (!message.transactional_id)
    of_all = Denial{protocol::ErrorCode::kTransactionalIdAuthorizationFailed,
                    "A batch is transactional, but the request has no transactional id."};
  else
    of_all = guard.check(on_transactional_id(Operation::kWrite, *message.transactional_id));
  auto ruling = refuse_topics(
      guard, message.topic_data, &protocol::ProduceResponse::responses, [&](const auto& topic) {
        if (of_all) return of_all;
        return guard.version >= 13 ? guard.check(Operation::kWrite, topic.topic_id)
                                   : guard.check(on_topic(Operation::kWrite, topic.name));
      });
  if (message.acks == 0 && ruling.edit)
    ruling.close_because = "a produce request with acks=0 was refused";
  return ruling;
}

Ruling<protocol::ShareFetchResponse> reads_group(Guard& guard,
                                                 protocol::ShareFetchRequest& message) {
  return guard_share_session(guard, message);
}

Ruling<protocol::ShareAcknowledgeResponse> reads_group(Guard& guard,
                                                       protocol::ShareAcknowledgeRequest& message) {
  if (!message.schedule || !message.group_id) return guard_share_session(guard, message);
  const protocol::ScheduleQuestion& question = *message.schedule;
  auto denial = guard.check(on_group_id(Operation::kRead, *message.group_id));
  if (!denial) denial = guard.check(Operation::kRead, question.topic_id);
  if (denial) return guard.filled<protocol::ShareAcknowledgeResponse>(*denial);
  if (question.cancels)
    guard.audit(fmt::format("cancel offset {} of partition {} of topic {} for share group {}",
                            question.offset.value, question.partition_index,
                            question.topic_id.text(), escaped(*message.group_id)));
  return {};
}

Ruling<protocol::ListOffsetsResponse> describes_topics(Guard& guard,
                                                       protocol::ListOffsetsRequest& message) {
  return refuse_topics(
      guard, message.topics, &protocol::ListOffsetsResponse::topics,
      [&](const auto& topic) { return guard.check(on_topic(Operation::kDescribe, topic.name)); });
}

Ruling<protocol::OffsetForLeaderEpochResponse> describes_topics(
    Guard& guard, protocol::OffsetForLeaderEpochRequest& message) {
  if (guard.access.has(on_cluster(Operation::kClusterAction))) return {};
  return refuse_topics(
      guard, message.topics, &protocol::OffsetForLeaderEpochResponse::topics,
      [&](const auto& topic) { return guard.check(on_topic(Operation::kDescribe, topic.topic)); });
}

Ruling<protocol::DescribeProducersResponse> reads_topics(
    Guard& guard, protocol::DescribeProducersRequest& message) {
  return refuse_topics(guard, message.topics, &protocol::DescribeProducersResponse::topics,
                       [&](const auto& topic) -> std::optional<Denial> {
                         if (bad_topic_name(topic.name)) return std::nullopt;
                         return guard.check(on_topic(Operation::kRead, topic.name));
                       });
}

Ruling<protocol::DeleteRecordsResponse> deletes_topics(Guard& guard,
                                                       protocol::DeleteRecordsRequest& message) {
  return refuse_topics(guard, message.topics, &protocol::DeleteRecordsResponse::topics,
                       [&](const auto& topic) {
                         auto denial = guard.check(on_topic(Operation::kDelete, topic.name));
                         if (!denial) guard.audit("delete records of topic " + escaped(topic.name));
                         return denial;
                       });
}

}  // namespace taffrail::handlers
