#include "api/share/schedule.h"

#include "api/common.h"
#include "api/routing/other_shard.h"
#include "partition/queues/queues.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ScheduleAnswer;
using protocol::ScheduleQuestion;
using protocol::ShareAcknowledgeRequest;
using protocol::ShareAcknowledgeResponse;

namespace {

constexpr Duration kCancellationTimeout = 10_s;

// The empty answer tells the client that this broker has the extension.
ShareAcknowledgeResponse refuse_schedule(ErrorCode code, std::optional<std::string> why = {}) {
  return {.error_code = code, .error_message = std::move(why), .schedule = ScheduleAnswer{}};
}

ErrorCode schedule_code_of(QueueFault fault) {
  if (fault == QueueFault::kNotHeld) return ErrorCode::kInvalidRecordState;
  if (fault == QueueFault::kInvalid) return ErrorCode::kInvalidRequest;
  if (fault == QueueFault::kStorage) return ErrorCode::kKafkaStorageError;
  return fault == QueueFault::kNotOpen ? ErrorCode::kOffsetNotAvailable
                                       : ErrorCode::kNotLeaderOrFollower;
}

Queued<ScheduleAnswer> ask_schedule(Task& task, Queues& queues, const std::string& group,
                                    const ScheduleQuestion& question, Instant deadline) {
  if (question.cancels) {
    const QueueTicket ticket = TRY(queues.cancel(task, group, question.offset));
    TRY(queues.wait(task, ticket, deadline));
    return ScheduleAnswer{};
  }
  const ScheduledRecords found = TRY(
      queues.scheduled(task, group, question.offset, static_cast<size_t>(question.max_records)));
  ScheduleAnswer answer{.count = found.count, .next_offset = found.next};
  for (const auto& [due_ms, offset] : found.earliest)
    answer.records.push_back({static_cast<int64_t>(due_ms), offset});
  return answer;
}

Outcome<ShareAcknowledgeResponse> answer_schedule_here(const Request& request,
                                                       ShareAcknowledgeRequest message) {
  return Outcome<ShareAcknowledgeResponse>::later(
      [&broker = request.broker, group = *std::move(message.group_id),
       question = *std::move(message.schedule)](Task& task) {
        Partition* partition = broker.find_partition({question.topic_id, question.partition_index});
        if (partition == nullptr) return refuse_schedule(ErrorCode::kNotLeaderOrFollower);
        const std::shared_ptr<void> held = partition->hold();
        auto answer = ask_schedule(task, partition->queues(), group, question,
                                   broker.runtime().now() + kCancellationTimeout);
        if (!answer)
          return refuse_schedule(schedule_code_of(answer.error().what), answer.error().message);
        return ShareAcknowledgeResponse{.schedule = *std::move(answer)};
      });
}

}  // namespace

Outcome<ShareAcknowledgeResponse> answer_schedule(const Request& request,
                                                  ShareAcknowledgeRequest message) {
  const ScheduleQuestion& question = *message.schedule;
  if (!serves_share_groups(request.broker)) return refuse_schedule(ErrorCode::kUnsupportedVersion);
  if (!message.group_id || message.member_id || !message.topics.empty() ||
      question.partition_index < 0 || question.offset < Offset(0) ||
      question.offset >= queue::kOffsetLimit || question.max_records < 0 ||
      question.max_records > ScheduleQuestion::kRecordsMax)
    return refuse_schedule(
        ErrorCode::kInvalidRequest,
        "the request must name a group but no member or topics, and its numbers must be in range");
  const ShardId shard =
      shard_of({question.topic_id, question.partition_index}, request.broker.runtime().shape());
  return on_shard(request, shard, std::move(message), &answer_schedule_here);
}

}  // namespace taffrail::handlers
