// Guards of the requests that describe or alter the cluster as a whole.
#include <fmt/core.h>

#include "api/guards/lists.h"
#include "controller/trash_messages.h"
#include "protocol/messages/add_raft_voter.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/alter_replica_log_dirs.h"
#include "protocol/messages/describe_client_quotas.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/elect_leaders.h"
#include "protocol/messages/list_config_resources.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "protocol/messages/remove_raft_voter.h"
#include "protocol/messages/unregister_broker.h"
#include "protocol/messages/unregister_controller.h"
#include "protocol/messages/update_features.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

/// For a response that has one error. `change`, if not empty, is audited.
template <class Response>
Ruling<Response> guard_cluster(Guard& guard, Operation operation, std::string_view change = {}) {
  if (const auto denial = guard.check(on_cluster(operation)))
    return guard.filled<Response>(*denial);
  if (!change.empty()) guard.audit(change);
  return {};
}

}  // namespace

// Kafka's part of the response needs no right. The contacts show what DescribeQuorum shows.
Ruling<protocol::DescribeClusterResponse> describes_cluster_for_contacts(
    Guard& guard, protocol::DescribeClusterRequest& message) {
  if (!message.include_contacts) return {};
  return guard_cluster<protocol::DescribeClusterResponse>(guard, Operation::kDescribe);
}

// The name of a deleted topic may have changed owners, so no rule can grant access to the trash.
Ruling<protocol::DescribeLogDirsResponse> describes_cluster(
    Guard& guard, protocol::DescribeLogDirsRequest& message) {
  if (message.trash.empty())
    return guard_cluster<protocol::DescribeLogDirsResponse>(guard, Operation::kDescribe);
  if (!guard.access.permits_super_user("access to the trash"))
    return protocol::DescribeLogDirsResponse{.error_code =
                                                 protocol::ErrorCode::kClusterAuthorizationFailed};
  // The handler reports a malformed request.
  const TrashRequest request = decode_trash_request(message.trash).value_or(TrashRequest{});
  if (request.action == TrashRequest::Action::kPurge)
    guard.audit("purge the closed logs of the topic with id " + request.key.topic.text());
  return {};
}

// The state of a replica also shows its topic's offsets. The handler refuses several topics.
Ruling<protocol::DescribeQuorumResponse> describes_cluster(
    Guard& guard, protocol::DescribeQuorumRequest& message) {
  auto denial = guard.check(on_cluster(Operation::kDescribe));
  if (!denial && message.own_replica && message.topics.size() == 1 &&
      message.topics[0].topic_name != kMetadataTopic)
    denial = guard.check(on_topic(Operation::kDescribe, message.topics[0].topic_name));
  if (denial) return guard.filled<protocol::DescribeQuorumResponse>(*denial);
  return {};
}

Ruling<protocol::ListPartitionReassignmentsResponse> describes_cluster(
    Guard& guard, protocol::ListPartitionReassignmentsRequest& message) {
  const auto denial = guard.check(on_cluster(Operation::kDescribe));
  if (!denial) return {};
  auto response = guard.filled<protocol::ListPartitionReassignmentsResponse>(*denial);
  if (!message.topics) return response;
  for (const auto& topic : *message.topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const int32_t index : topic.partition_indexes)
      out.partitions.emplace_back().partition_index = index;
  }
  return response;
}

Ruling<protocol::ListConfigResourcesResponse> describes_cluster_configs(
    Guard& guard, protocol::ListConfigResourcesRequest&) {
  return guard_cluster<protocol::ListConfigResourcesResponse>(guard, Operation::kDescribeConfigs);
}

Ruling<protocol::DescribeClientQuotasResponse> describes_cluster_configs(
    Guard& guard, protocol::DescribeClientQuotasRequest&) {
  const auto denial = guard.check(on_cluster(Operation::kDescribeConfigs));
  if (!denial) return {};
  auto response = guard.filled<protocol::DescribeClientQuotasResponse>(*denial);
  response.entries.reset();
  return response;
}

Ruling<protocol::AlterClientQuotasResponse> alters_cluster_configs(
    Guard& guard, protocol::AlterClientQuotasRequest& message) {
  const auto denial = guard.check(on_cluster(Operation::kAlterConfigs));
  protocol::AlterClientQuotasResponse response;
  for (const auto& entry : message.entries) {
    if (denial) {
      auto& out = response.entries.emplace_back();
      guard.fill(out, *denial);
      for (const auto& part : entry.entity)
        out.entity.push_back({part.entity_type, part.entity_name, {}});
    } else if (!message.validate_only) {
      std::string entity;
      for (const auto& part : entry.entity)
        entity += " " + part.entity_type + "=" + part.entity_name.value_or("<default>");
      guard.audit("alter the quotas of" + escaped(entity, 1024));
    }
  }
  if (!denial) return {};
  return response;
}

Ruling<protocol::AlterPartitionReassignmentsResponse> alters_cluster(
    Guard& guard, protocol::AlterPartitionReassignmentsRequest& message) {
  using Response = protocol::AlterPartitionReassignmentsResponse;
  const auto denial = guard.check(on_cluster(Operation::kAlter));
  if (!denial) {
    for (const auto& topic : message.topics)
      guard.audit(fmt::format("reassign {} partitions of topic {}", topic.partitions.size(),
                              escaped(topic.name)));
    return {};
  }
  auto response = guard.filled<Response>(*denial);
  for (const auto& topic : message.topics)
    response.responses.push_back(refused_topic<Response::Topic>(guard, topic, *denial));
  return response;
}

Ruling<protocol::ElectLeadersResponse> alters_cluster(Guard& guard,
                                                      protocol::ElectLeadersRequest& message) {
  const auto denial = guard.check(on_cluster(Operation::kAlter));
  if (!denial) {
    const char* kind = message.election_type == 0 ? "preferred" : "unclean";
    if (!message.topic_partitions)
      guard.audit(fmt::format("elect {} leaders in all topics", kind));
    else
      for (const auto& topic : *message.topic_partitions)
        guard.audit(fmt::format("elect {} leaders in topic {}", kind, escaped(topic.topic)));
    return {};
  }
  protocol::ElectLeadersResponse response;
  if (guard.version >= 1) guard.fill(response, *denial);
  if (!message.topic_partitions) return response;
  for (const auto& topic : *message.topic_partitions) {
    auto& out = response.replica_election_results.emplace_back();
    out.topic = topic.topic;
    for (const int32_t index : topic.partitions) {
      out.partition_result.emplace_back().partition_id = index;
      guard.fill(out.partition_result.back(), *denial);
    }
  }
  return response;
}

// The handler never moves a replica, so there is no change to audit.
Ruling<protocol::AlterReplicaLogDirsResponse> alters_cluster(
    Guard& guard, protocol::AlterReplicaLogDirsRequest& message) {
  const auto denial = guard.check(on_cluster(Operation::kAlter));
  if (!denial) return {};
  protocol::AlterReplicaLogDirsResponse response;
  for (const auto& dir : message.dirs)
    for (const auto& topic : dir.topics) {
      auto& out = response.results.emplace_back();
      out.topic_name = topic.name;
      for (const int32_t index : topic.partitions)
        out.partitions.push_back({index, denial->code, {}});
    }
  return response;
}

Ruling<protocol::UpdateFeaturesResponse> alters_cluster(Guard& guard,
                                                        protocol::UpdateFeaturesRequest& message) {
  auto ruling = guard_cluster<protocol::UpdateFeaturesResponse>(guard, Operation::kAlter);
  if (ruling.runs_handler && !message.validate_only)
    for (const auto& update : message.feature_updates)
      guard.audit(fmt::format("set {}={}", escaped(update.feature), update.max_version_level));
  return ruling;
}

Ruling<protocol::UnregisterBrokerResponse> alters_cluster(
    Guard& guard, protocol::UnregisterBrokerRequest& message) {
  return guard_cluster<protocol::UnregisterBrokerResponse>(
      guard, Operation::kAlter, fmt::format("unregister broker {}", message.broker_id.value));
}

Ruling<protocol::UnregisterControllerResponse> alters_cluster(
    Guard& guard, protocol::UnregisterControllerRequest& message) {
  return guard_cluster<protocol::UnregisterControllerResponse>(
      guard, Operation::kAlter,
      fmt::format("unregister controller {}", message.controller_id.value));
}

Ruling<protocol::AddRaftVoterResponse> alters_cluster(Guard& guard,
                                                      protocol::AddRaftVoterRequest& message) {
  return guard_cluster<protocol::AddRaftVoterResponse>(
      guard, Operation::kAlter, fmt::format("add voter {}", message.voter_id.value));
}

Ruling<protocol::RemoveRaftVoterResponse> alters_cluster(
    Guard& guard, protocol::RemoveRaftVoterRequest& message) {
  return guard_cluster<protocol::RemoveRaftVoterResponse>(
      guard, Operation::kAlter, fmt::format("remove voter {}", message.voter_id.value));
}

}  // namespace taffrail::handlers
