// TxnOffsetCommit stages a group's offsets. They count once the transaction's marker commits them.
#include "protocol/messages/txn_offset_commit.h"

#include "api/offset_commits.h"

namespace taffrail::handlers {

Outcome<protocol::TxnOffsetCommitResponse> txn_offset_commit(
    const Request& request, protocol::TxnOffsetCommitRequest message) {
  group::CommitRequest commit;
  commit.generation = message.generation_id;
  commit.transaction = {message.transactional_id, message.producer_id, message.producer_epoch,
                        request.version >= 5 ? uint8_t{2} : uint8_t{1}};
  return commit_offsets(request, std::move(message), std::move(commit), request.version >= 6);
}

}  // namespace taffrail::handlers
