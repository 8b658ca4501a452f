// Includes every message, for the table of described.h, tests and fuzz targets. Other code includes
// only the headers it needs.
#pragma once

#include "protocol/frame.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/add_raft_voter.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/alter_replica_log_dirs.h"
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/create_acls.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/create_partitions.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_client_quotas.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/describe_topic_partitions.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/describe_user_scram_credentials.h"
#include "protocol/messages/elect_leaders.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/get_telemetry_subscriptions.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/list_config_resources.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "protocol/messages/list_transactions.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/push_telemetry.h"
#include "protocol/messages/remove_raft_voter.h"
#include "protocol/messages/renew_delegation_token.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "protocol/messages/share_group_describe.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "protocol/messages/sync_group.h"
#include "protocol/messages/txn_offset_commit.h"
#include "protocol/messages/unregister_broker.h"
#include "protocol/messages/unregister_controller.h"
#include "protocol/messages/update_features.h"
#include "protocol/messages/write_txn_markers.h"
#include "protocol/records/consumer_group_records.h"
#include "protocol/records/coordinator_records.h"
#include "protocol/records/share_group_records.h"
#include "protocol/records/streams_group_records.h"

namespace taffrail::protocol {

template <class... Message>
void visit_messages(auto& visit) {
  (visit.template operator()<Message>(), ...);
}

template <class... Request>
void visit_apis(auto& visit) {
  (visit_messages<Request, typename Request::Response>(visit), ...);
}

/// Calls `visit.template operator()<M>()` for each request and response, the two headers, and the
/// records of coordinators.
template <class Visit>
void for_each_message(Visit&& visit) {
  visit_messages<RequestHeader, ResponseHeader, OffsetCommitKey, OffsetCommitValue,
                 GroupMetadataKey, GroupMetadataValue, ConsumerGroupMetadataValue,
                 ConsumerGroupMemberMetadataValue, ConsumerGroupTargetAssignmentMetadataValue,
                 ConsumerGroupTargetAssignmentMemberValue,
                 ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupRegularExpressionKey,
                 ConsumerGroupRegularExpressionValue, GroupRecordKey, MemberRecordKey,
                 ShareGroupMemberMetadataValue, ShareGroupMetadataValue,
                 ShareGroupTargetAssignmentMetadataValue, ShareGroupTargetAssignmentMemberValue,
                 ShareGroupCurrentMemberAssignmentValue, ShareGroupStatePartitionMetadataValue,
                 StreamsGroupMetadataValue, StreamsGroupMemberMetadataValue,
                 StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTargetAssignmentMemberValue,
                 StreamsGroupCurrentMemberAssignmentValue, StreamsGroupTopologyValue>(visit);
  visit_apis<
      AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddRaftVoterRequest,
      AlterClientQuotasRequest, AlterConfigsRequest, AlterPartitionReassignmentsRequest,
      AlterReplicaLogDirsRequest, AlterShareGroupOffsetsRequest, AlterUserScramCredentialsRequest,
      ApiVersionsRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest,
      CreateAclsRequest, CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest,
      DeleteAclsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteShareGroupOffsetsRequest,
      DeleteTopicsRequest, DescribeAclsRequest, DescribeClientQuotasRequest, DescribeClusterRequest,
      DescribeConfigsRequest, DescribeDelegationTokenRequest, DescribeGroupsRequest,
      DescribeLogDirsRequest, DescribeProducersRequest, DescribeQuorumRequest,
      DescribeShareGroupOffsetsRequest, DescribeTopicPartitionsRequest, DescribeTransactionsRequest,
      DescribeUserScramCredentialsRequest, ElectLeadersRequest, EndTxnRequest,
      ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest,
      GetTelemetrySubscriptionsRequest, HeartbeatRequest, IncrementalAlterConfigsRequest,
      InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest, ListConfigResourcesRequest,
      ListGroupsRequest, ListOffsetsRequest, ListPartitionReassignmentsRequest,
      ListTransactionsRequest, MetadataRequest, OffsetCommitRequest, OffsetDeleteRequest,
      OffsetFetchRequest, OffsetForLeaderEpochRequest, ProduceRequest, PushTelemetryRequest,
      RemoveRaftVoterRequest, RenewDelegationTokenRequest, SaslAuthenticateRequest,
      SaslHandshakeRequest, ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupDescribeRequest,
      ShareGroupHeartbeatRequest, StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest,
      SyncGroupRequest, TxnOffsetCommitRequest, UnregisterBrokerRequest,
      UnregisterControllerRequest, UpdateFeaturesRequest, WriteTxnMarkersRequest>(visit);
}

}  // namespace taffrail::protocol
