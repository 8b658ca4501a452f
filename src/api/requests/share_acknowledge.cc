// ShareAcknowledge: the work of a ShareFetch that acquires nothing, and leaves the partitions of
// its session as they are.
#include "protocol/messages/share_acknowledge.h"

#include "api/share/request.h"
#include "api/share/schedule.h"
#include "api/share/turns.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ShareAcknowledgeResponse;

namespace {

ShareAcknowledgeResponse acknowledgements_of(protocol::ShareFetchResponse done) {
  ShareAcknowledgeResponse response{.acquisition_lock_timeout_ms = done.acquisition_lock_timeout_ms,
                                    .node_endpoints = std::move(done.node_endpoints)};
  for (auto& topic : done.responses) {
    auto& partitions = response.responses.emplace_back(topic.topic_id).partitions;
    for (auto& partition : topic.partitions)
      partitions.push_back({partition.partition_index, partition.acknowledge_error_code,
                            std::move(partition.acknowledge_error_message),
                            std::move(partition.current_leader)});
  }
  return response;
}

}  // namespace

Outcome<ShareAcknowledgeResponse> share_acknowledge(Task& task, const Request& request,
                                                    protocol::ShareAcknowledgeRequest message) {
  if (message.schedule) return answer_schedule(request, std::move(message));
  const int32_t epoch = message.share_session_epoch;
  ErrorCode error =
      check_share_request(request.broker, message.group_id, message.member_id, message.topics);
  if (error == ErrorCode::kNone && epoch == protocol::kOpenShareSession)
    error = ErrorCode::kInvalidShareSessionEpoch;
  if (error != ErrorCode::kNone) return ShareAcknowledgeResponse{.error_code = error};
  const Result<ShareSessions::Turn> turn = take_share_turn(
      task, request.broker, request.connection,
      {share_session_key(request, *message.group_id, *std::move(message.member_id)), epoch});
  if (!turn) return Outcome<ShareAcknowledgeResponse>::none();
  if (turn->refused != ErrorCode::kNone)
    return ShareAcknowledgeResponse{.error_code = turn->refused};

  ShareWork work = share_work_of(task, *std::move(message.group_id), epoch, *turn, message.topics,
                                 /*fetches=*/false);
  work.member.may_renew = message.is_renew_ack;
  return Outcome<ShareAcknowledgeResponse>::later(
      [finish = do_share_work(request, "ShareAcknowledge", std::move(work))](Task& later) mutable {
        return finish(later).transform(acknowledgements_of);
      });
}

}  // namespace taffrail::handlers
