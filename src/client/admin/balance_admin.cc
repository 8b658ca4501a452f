#include "client/admin/balance_admin.h"

#include <algorithm>
#include <set>

#include "client/admin/admin_calls.h"
#include "client/admin/cluster_admin.h"

namespace taffrail::client {
namespace {

constexpr const char* kBalanceKey = "taffrail.balance";
constexpr size_t kTopicsOfRequest = 1000;

}  // namespace

Result<protocol::BalancingStatus> BalanceAdmin::ask(Task& task, bool with_plan, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline,
               [&]() -> Result<protocol::BalancingStatus> {
                 protocol::ListPartitionReassignmentsRequest request;
                 request.topics.emplace();
                 request.include_excluded = true;
                 request.include_plan = with_plan;
                 const auto connection = TRY(cluster_.connect_any(task, deadline));
                 auto answer = connection->call(task, request, deadline);
                 if (!answer) return as_retriable(answer.error());
                 TRY(calls::verdict(*answer, "the balancer"));
                 return std::move(answer->balancing);
               });
}

Result<protocol::BalancingStatus> BalanceAdmin::describe(Task& task, Instant deadline) {
  protocol::BalancingStatus status = TRY(ask(task, true, deadline));
  if (status.state.empty())
    return fail(Errc::kUnsupported,
                "the broker has no balancer, which needs Taffrail 0.3 or later on every broker");
  return status;
}

Result<protocol::BalancingStatus> BalanceAdmin::excluded_topics(Task& task, Instant deadline) {
  return ask(task, false, deadline);
}

Result<ReplicaMoves> BalanceAdmin::moves(Task& task, Instant deadline) {
  protocol::ListPartitionReassignmentsRequest request;
  request.topics = std::nullopt;
  const auto answer = TRY(cluster_.call_any(task, request, deadline));
  TRY(calls::verdict(answer, "the reassignments"));
  ReplicaMoves all;
  for (const auto& topic : answer.topics)
    for (const auto& partition : topic.partitions) {
      ReplicaMove& move = all[{topic.name, partition.partition_index}];
      move.leaving = partition.removing_replicas;
      for (const BrokerId id : std::set(partition.replicas.begin(), partition.replicas.end())) {
        const bool joins = std::ranges::count(partition.adding_replicas, id) > 0;
        const bool leaves = std::ranges::count(move.leaving, id) > 0;
        if (leaves || !joins) move.from.push_back(id);
        if (joins || !leaves) move.to.push_back(id);
      }
    }
  return all;
}

Result<> BalanceAdmin::set_enabled(Task& task, bool enabled, Instant deadline) {
  return ClusterAdmin(cluster_).alter_configs(
      task, std::nullopt, {{kBalanceKey, enabled ? "true" : "false"}}, deadline);
}

Result<> BalanceAdmin::set_included(Task& task, const std::vector<std::string>& topics,
                                    bool included, Instant deadline) {
  const std::set<std::string> distinct(topics.begin(), topics.end());
  for (auto next = distinct.begin(); next != distinct.end();) {
    protocol::IncrementalAlterConfigsRequest request;
    for (; next != distinct.end() && request.resources.size() < kTopicsOfRequest; ++next)
      request.resources.push_back(calls::alteration(protocol::ConfigResourceType::kTopic, *next,
                                                    {{kBalanceKey, included ? "true" : "false"}})
                                      .resources.front());
    TRY(retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
      const auto answer = TRY(cluster_.call_any(task, request, deadline));
      if (answer.responses.size() != request.resources.size())
        return mismatched_response("IncrementalAlterConfigs");
      for (const auto& one : answer.responses) TRY(calls::verdict(one, one.resource_name));
      return {};
    }));
  }
  return {};
}

}  // namespace taffrail::client
