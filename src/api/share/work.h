// Carries out a ShareFetch or a ShareAcknowledge on the shards of its partitions, once its session
// has admitted it. The connection's shard leads, and works on its own partitions without a message.
//
// In a *round*, the right to acquire goes from shard to shard with what is left of the limits. Each
// shard appends its acknowledgements and acquisitions together, and passes the right on without
// waiting for their commit. Once the limits are used up, the remaining shards get their
// acknowledgements at the same time. So a round takes one commit on any number of shards.
//
// If a round acquires nothing, the fetch watches its queues, and then begins another round.
#pragma once

#include "api/handler.h"
#include "api/share/piece.h"

namespace taffrail::handlers {

struct ShareWork {
  ShareMember member;
  ShareItems items;         ///< Sorted by partition.
  uint64_t rotation = 0;    ///< ShareSessions::Turn::rotation.
  ShareLimits limits = {};  ///< By default, nothing is acquired.
  Instant wait_until = {};
  std::shared_ptr<const void> fetching = {};  ///< ShareSessions::Turn::fetching.
};

/// Checks the client's right to each topic, and does the work. The response has the partitions that
/// are listed or have records or an error. Its errors are only those that clients survive.
/// Work that acquires nothing is begun before this returns, so it keeps the order of requests.
Outcome<protocol::ShareFetchResponse>::Later do_share_work(const Request& request,
                                                           std::string_view api, ShareWork work);

/// Releases the locks of a session whose connection has ended. It does not wait.
void release_share_locks(BrokerContext& broker, const std::string& group, uint64_t owner,
                         const std::vector<PartitionKey>& partitions);

}  // namespace taffrail::handlers
