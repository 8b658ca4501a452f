// Admin calls about the balancer, which only Taffrail's brokers answer. Calls behave as those of
// Admin do (client/admin.h), and have its errors.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "protocol/list_partition_reassignments.h"

namespace taffrail::client {

class BalanceAdmin {
 public:
  /// `cluster` outlives it.
  explicit BalanceAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// Errors: kUnsupported if the broker that was asked has no balancer.
  Result<protocol::BalancingStatus> describe(Task& task, Instant deadline);
  /// Fills in only the topics that the balancer leaves alone. It needs no controller.
  Result<protocol::BalancingStatus> excluded_topics(Task& task, Instant deadline);
  /// The brokers that each moving partition is leaving, whoever began the move.
  Result<std::map<TopicPartition, std::vector<BrokerId>>> leaving_replicas(Task& task,
                                                                           Instant deadline);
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
