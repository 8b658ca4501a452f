#include "protocol/messages/offset_commit.h"

#include "api/offset_commits.h"

namespace taffrail::handlers {

Outcome<protocol::OffsetCommitResponse> offset_commit(const Request& request,
                                                      protocol::OffsetCommitRequest message) {
  group::CommitRequest commit;
  commit.generation = message.generation_id_or_member_epoch;
  commit.retention_ms = message.retention_time_ms;
  return commit_offsets(request, std::move(message), std::move(commit), request.version >= 10);
}

}  // namespace taffrail::handlers
