// ShareFetch: the member's session (api/share/sessions.h) admits the request and names its
// partitions. Their queues then take the acknowledgements and give records (api/share/work.h).
#include "protocol/messages/share_fetch.h"

#include <algorithm>

#include "api/access/quotas.h"
#include "api/common.h"
#include "api/share/request.h"
#include "api/share/turns.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ShareFetchRequest;
using protocol::ShareFetchResponse;

namespace {

bool is_valid_share_fetch(const ShareFetchRequest& message) {
  using enum protocol::ShareAcquireMode;
  if (message.share_acquire_mode != kBatchOptimized && message.share_acquire_mode != kRecordLimit)
    return false;
  // A renewal must not wait, because its locks would run out meanwhile (KIP-1222).
  if (message.is_renew_ack && (message.max_wait_ms != 0 || message.min_bytes != 0 ||
                               message.max_bytes != 0 || message.max_records != 0))
    return false;
  if (message.share_session_epoch != protocol::kOpenShareSession) return true;
  for (const protocol::ShareTopic& topic : message.topics)
    for (const protocol::SharePartition& partition : topic.partitions)
      if (!partition.acknowledgement_batches.empty()) return false;
  return true;
}

ShareSessions::Step session_step_of(const Request& request, ShareFetchRequest& message) {
  ShareSessions::Step step{
      .key = share_session_key(request, *message.group_id, *std::move(message.member_id)),
      .epoch = message.share_session_epoch,
      .fetches = !message.is_renew_ack};
  for (const protocol::ShareTopic& topic : message.topics)
    for (const protocol::SharePartition& partition : topic.partitions)
      step.added.push_back({topic.topic_id, partition.partition_index});
  for (const protocol::AssignedTopic& topic : message.forgotten_topics_data)
    for (const int32_t partition : topic.partitions)
      step.forgotten.push_back({topic.topic_id, partition});
  return step;
}

// A response beyond the window of a quota would silence the client while its locks run out.
ShareLimits share_limits_of(const Request& request, const ShareFetchRequest& message) {
  BrokerContext& broker = request.broker;
  int64_t bytes = std::clamp<int64_t>(message.max_bytes, 0,
                                      static_cast<int64_t>(broker.config().server.fetch_bytes_max));
  if (const auto quota =
          find_quota(broker.controller().image().settings(), QuotaKind::kFetch, request.connection))
    bytes = std::min(bytes, window_of(*quota));
  return {{.records = std::max(message.max_records, 0),
           .is_exact = message.share_acquire_mode == protocol::ShareAcquireMode::kRecordLimit,
           .bytes = static_cast<ByteCount>(bytes)},
          static_cast<ByteCount>(std::clamp<int64_t>(message.min_bytes, 0, bytes))};
}

// Clients ask again at once, so the refusal takes as long as an empty fetch.
Outcome<ShareFetchResponse> refuse_at_session_limit(Runtime& runtime, Instant at) {
  return Outcome<ShareFetchResponse>::later([&runtime, at](Task& task) {
    (void)runtime.sleep_until(task, at);
    return std::optional(ShareFetchResponse{.error_code = ErrorCode::kShareSessionLimitReached});
  });
}

}  // namespace

Outcome<ShareFetchResponse> share_fetch(Task& task, const Request& request,
                                        ShareFetchRequest message) {
  BrokerContext& broker = request.broker;
  ErrorCode error =
      check_share_request(broker, message.group_id, message.member_id, message.topics);
  if (error == ErrorCode::kNone && !is_valid_share_fetch(message))
    error = ErrorCode::kInvalidRequest;
  if (error != ErrorCode::kNone) return ShareFetchResponse{.error_code = error};
  const Instant deadline = deadline_in(broker.runtime(), message.max_wait_ms);
  const Result<ShareSessions::Turn> turn =
      take_share_turn(task, broker, request.connection, session_step_of(request, message));
  if (!turn) return Outcome<ShareFetchResponse>::none();
  if (turn->refused == ErrorCode::kShareSessionLimitReached)
    return refuse_at_session_limit(broker.runtime(), deadline);
  if (turn->refused != ErrorCode::kNone) return ShareFetchResponse{.error_code = turn->refused};

  ShareWork work = share_work_of(task, *std::move(message.group_id), message.share_session_epoch,
                                 *turn, message.topics, /*fetches=*/!message.is_renew_ack);
  work.member.may_renew = message.is_renew_ack;
  work.member.arrived = broker.runtime().now();
  work.wait_until = deadline;
  work.fetching = turn->fetching;
  if (message.share_session_epoch != protocol::kCloseShareSession)
    work.limits = share_limits_of(request, message);
  return Outcome<ShareFetchResponse>::later(do_share_work(request, "ShareFetch", std::move(work)));
}

}  // namespace taffrail::handlers
