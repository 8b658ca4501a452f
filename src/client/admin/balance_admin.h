// Admin calls about the balancer, which only Taffrail's brokers answer. Calls behave as those of
// Admin do (client/admin/admin.h), and have its errors.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "protocol/messages/list_partition_reassignments.h"

namespace taffrail::client {

/// The brokers of a moving partition. A broker whose disk is being replaced is in all three lists.
struct ReplicaMove {
  std::vector<BrokerId> from;  ///< After a move was redirected, it includes the earlier targets.
  std::vector<BrokerId> to;
  std::vector<BrokerId> leaving;
};
using ReplicaMoves = std::map<TopicPartition, ReplicaMove>;

class BalanceAdmin {
 public:
  /// `cluster` outlives it.
  explicit BalanceAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// Errors: kUnsupported if the broker that was asked has no balancer.
  Result<protocol::BalancingStatus> describe(Task& task, Instant deadline);
  /// Fills in only the topics that the balancer leaves alone. It needs no controller.
  Result<protocol::BalancingStatus> excluded_topics(Task& task, Instant deadline);
  /// The moves in progress, whoever began them. It needs no controller.
  Result<ReplicaMoves> moves(Task& task, Instant deadline);
  /// Starts or stops the balancer.
  Result<> set_enabled(Task& task, bool enabled, Instant deadline);
  /// Hands topics to the balancer, or takes them from it. After an error for one topic, others may
  /// have been changed.
  Result<> set_included(Task& task, const std::vector<std::string>& topics, bool included,
                        Instant deadline);

 private:
  Result<protocol::BalancingStatus> ask(Task& task, bool with_plan, Instant deadline);

  Cluster& cluster_;
};

}  // namespace taffrail::client
