// Lists and cancels scheduled records (protocol/messages/queue_schedule.h).
#pragma once

#include "api/handler.h"
#include "protocol/messages/share_acknowledge.h"

namespace taffrail::handlers {

/// Answers `message.schedule` on the shard of its partition. The guard has checked all rights.
Outcome<protocol::ShareAcknowledgeResponse> answer_schedule(
    const Request& request, protocol::ShareAcknowledgeRequest message);

}  // namespace taffrail::handlers
