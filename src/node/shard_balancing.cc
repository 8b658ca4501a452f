// How a shard reaches the balancer on the leader of group 0.
#include "node/shard.h"
#include "protocol/list_partition_reassignments.h"

namespace taffrail {

Result<protocol::BalancingStatus> BrokerShard::describe_balancing(Task&, Instant) {
  return fail(Errc::kUnavailable, "this broker has no balancer");
}

}  // namespace taffrail
