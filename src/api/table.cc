#include "api/table.h"

#include <algorithm>

#include "api/routing/in_parts.h"
#include "api/routing/on_groups.h"
#include "api/routing/on_partitions.h"
#include "api/serve.h"
#include "protocol/messages.h"

namespace taffrail::handlers {
namespace {

/// On the shard of the connection.
template <class Message>
Outcome<typename Message::Response> here(const Request& request, Message message,
                                         Handler<Message> handler) {
  return handler(request, std::move(message));
}
/// Like `here`, for handlers that call other shards themselves.
template <class Message>
constexpr auto by_itself = here<Message>;

/// A commit of offsets. Under a very long group name it is accepted or refused as a whole.
template <class Message>
Outcome<typename Message::Response> on_group_in_parts(Task& task, const Request& request,
                                                      Message message, Handler<Message> handler) {
  const auto handle = [&](Message part) { return on_group(request, std::move(part), handler); };
  if (message.group_id.size() > protocol::kOrdinaryName) return handle(std::move(message));
  return in_parts(task, std::move(message), handle);
}

/// On the shard of the connection, for a handler that lets other fibers run before it returns.
template <class Message>
Outcome<typename Message::Response> in_turns(
    Task& task, const Request& request, Message message,
    Outcome<typename Message::Response> (*handler)(Task&, const Request&, Message)) {
  return handler(task, request, std::move(message));
}

template <class Message, auto guard, auto handler, auto route>
Result<AnyAnswer> run(Task& task, const Request& request, const Slice& body,
                      protocol::ItemCount& items) {
  return serve<Message>(task, request, body, items, guard, [&](Message& message) {
    if constexpr (std::is_invocable_v<decltype(route), const Request&, Message, decltype(handler)>)
      return route(request, std::move(message), handler);
    else
      return route(task, request, std::move(message), handler);
  });
}

}  // namespace

// Declares the guard and the handler, and makes their row. Omitted fields have ServedApi's
// defaults.
#define ROW(Name, guard, handler, parameters, route, ...)                                \
  [] {                                                                                   \
    using Message = protocol::Name##Request;                                             \
    Ruling<Message::Response> guard(Guard&, Message&);                                   \
    Outcome<Message::Response> handler parameters;                                       \
    return ServedApi{                                                                    \
        .key = Message::kApi.key,                                                        \
        .run = run<Message, guard, handler, route<Message>> __VA_OPT__(, ) __VA_ARGS__}; \
  }()
#define API(Name, guard, handler, ...) \
  ROW(Name, guard, handler, (const Request&, Message), __VA_ARGS__)
// The same for a handler that takes the connection's task.
#define API_IN_TURNS(Name, guard, handler, ...) \
  ROW(Name, guard, handler, (Task&, const Request&, Message), in_turns, __VA_ARGS__)

constexpr AnswerSize kLarge = AnswerSize::kAsHeldHere;
// The controller decides all entries in one turn, and each costs more than a topic does.
constexpr Lists kCostlyChanges{40'000, kLongChanges.item_bytes};
// The description of a streams group is a large struct, even if it holds only an error.
constexpr Lists kStreamsDescriptions{kLongLists.items_max, 1024};

// Message, guard (api/guard.h), handler, where it runs, and what is special about it. ApiVersions
// lists them in this order. Produce and Fetch name their guards in their own files.
constexpr ServedApi kServed[] = {
    {.key = protocol::ApiKey::kProduce,
     .run = serve_produce,
     .lists = kLongLists,
     .quota = QuotaKind::kProduce,
     .in_turn = true},
    {.key = protocol::ApiKey::kFetch,
     .run = serve_fetch,
     .lists = kLongLists,
     .waits = Waits::kAsAsked},
    API(ListOffsets, describes_topics, list_offsets, on_partitions, .lists = kLongLists),
    API(Metadata, checked_by_handler, metadata, here, .lists = kLongLists, .answer = kLarge),
    API(OffsetCommit, commits_offsets, offset_commit, on_group_in_parts, .lists = kLongChanges),
    API(OffsetFetch, describes_offsets, offset_fetch, by_itself, .lists = kLongLists,
        .answer = kLarge),
    API(FindCoordinator, describes_keys, find_coordinator, here, .lists = kLongLists),
    API(JoinGroup, reads_group, join_group, on_group, .waits = Waits::kInGroup),
    API(Heartbeat, reads_group, heartbeat, on_group),
    API(LeaveGroup, reads_group, leave_group, on_group, .lists = kLongLists),
    API(SyncGroup, reads_group, sync_group, on_group, .lists = kLongLists,
        .waits = Waits::kInGroup),
    API(DescribeGroups, describes_groups, describe_groups, on_groups, .lists = kLongLists,
        .answer = kLarge),
    API(ListGroups, filters_list, list_groups, on_every_shard, .answer = kLarge),
    API(ApiVersions, needs_nothing, api_versions, here),
    API(CreateTopics, creates_topics, create_topics, here, .lists = kLongChanges),
    API(DeleteTopics, deletes_topics, delete_topics, here, .lists = kLongChanges),
    API(DeleteRecords, deletes_topics, delete_records, on_partitions, .lists = kLongLists),
    API(InitProducerId, writes_anything, init_producer_id, by_itself),
    API(OffsetForLeaderEpoch, describes_topics, offset_for_leader_epoch, on_partitions_in_parts,
        .lists = kLongLists),
    API(DescribeConfigs, describes_configs, describe_configs, here, .lists = kLongLists,
        .answer = kLarge),
    API(AlterConfigs, alters_configs, alter_configs, here, .lists = kLongChanges),
    API(DescribeLogDirs, describes_cluster, describe_log_dirs, by_itself, .lists = kLongLists,
        .answer = kLarge),
    API(CreatePartitions, alters_topics, create_partitions, here, .lists = kLongChanges),
    API(DeleteGroups, deletes_groups, delete_groups, on_groups, .lists = kLongLists),
    API(ElectLeaders, alters_cluster, elect_leaders, here, .lists = kLongLists),
    API(IncrementalAlterConfigs, alters_configs, incremental_alter_configs, here,
        .lists = kLongChanges),
    API(AlterPartitionReassignments, alters_cluster, alter_partition_reassignments, here,
        .lists = kLongChanges),
    API(ListPartitionReassignments, describes_cluster, list_partition_reassignments, here,
        .lists = kLongLists, .answer = kLarge),
    API(OffsetDelete, deletes_offsets, offset_delete, on_group, .lists = kLongChanges),
    API(DescribeClientQuotas, describes_cluster_configs, describe_client_quotas, here,
        .answer = kLarge),
    API(AlterClientQuotas, alters_cluster_configs, alter_client_quotas, here,
        .lists = kCostlyChanges),
    API(DescribeQuorum, describes_cluster, describe_quorum, here, .answer = kLarge),
    API(UpdateFeatures, alters_cluster, update_features, here),
    API(DescribeCluster, describes_cluster_for_contacts, describe_cluster, here, .answer = kLarge),
    API_IN_TURNS(DescribeProducers, reads_topics, describe_producers, .lists = kLongLists,
                 .answer = kLarge),
    API(UnregisterBroker, alters_cluster, unregister_broker, here),
    API(ConsumerGroupHeartbeat, reads_group, consumer_group_heartbeat, on_group,
        .lists = kLongChanges),
    API(ConsumerGroupDescribe, describes_groups, consumer_group_describe, on_groups,
        .lists = kLongLists, .answer = kLarge),
    API(ShareGroupHeartbeat, reads_group, share_group_heartbeat, on_group, .lists = kLongChanges),
    API(ShareGroupDescribe, describes_groups, share_group_describe, on_groups, .lists = kLongLists,
        .answer = kLarge),
    API(DescribeShareGroupOffsets, describes_offsets, describe_share_group_offsets, on_groups,
        .lists = kLongLists, .answer = kLarge),
    API(AlterShareGroupOffsets, commits_offsets, alter_share_group_offsets, on_group,
        .lists = kLongChanges),
    API(DeleteShareGroupOffsets, deletes_offsets, delete_share_group_offsets, on_group,
        .lists = kLongChanges),
    API_IN_TURNS(ShareFetch, reads_group, share_fetch, .lists = kLongChanges,
                 .waits = Waits::kAsAsked),
    API_IN_TURNS(ShareAcknowledge, reads_group, share_acknowledge, .lists = kLongChanges),
    API(GetTelemetrySubscriptions, needs_nothing, get_telemetry_subscriptions, here),
    API(PushTelemetry, needs_nothing, push_telemetry, here),
    API(ListConfigResources, describes_cluster_configs, list_config_resources, here,
        .answer = kLarge),
    API(DescribeTopicPartitions, checked_by_handler, describe_topic_partitions, here,
        .lists = kLongLists, .answer = kLarge),
    API(AddRaftVoter, alters_cluster, add_raft_voter, here),
    API(RemoveRaftVoter, alters_cluster, remove_raft_voter, here),
    API(StreamsGroupHeartbeat, reads_group, streams_group_heartbeat, on_group,
        .lists = kLongChanges),
    API(StreamsGroupDescribe, describes_groups, streams_group_describe, on_groups,
        .lists = kStreamsDescriptions, .answer = kLarge),
    API(UnregisterController, alters_cluster, unregister_controller, here),
    API(DescribeAcls, describes_cluster, describe_acls, here, .answer = kLarge),
    API(DescribeUserScramCredentials, describes_cluster, describe_user_scram_credentials, here,
        .lists = kLongLists, .answer = kLarge),
    API(SaslHandshake, needs_nothing, sasl_handshake, here),
    API(SaslAuthenticate, needs_nothing, sasl_authenticate, here),
    API(CreateAcls, alters_cluster_strictly, create_acls, here, .lists = kCostlyChanges),
    API(DeleteAcls, alters_cluster_strictly, delete_acls, here, .lists = kCostlyChanges),
    API(AlterUserScramCredentials, alters_cluster_strictly, alter_user_scram_credentials, here,
        .lists = kCostlyChanges),
    API(AlterReplicaLogDirs, alters_cluster, alter_replica_log_dirs, here, .lists = kLongLists),
    API(CreateDelegationToken, checked_by_handler, create_delegation_token, here),
    API(RenewDelegationToken, checked_by_handler, renew_delegation_token, here),
    API(ExpireDelegationToken, checked_by_handler, expire_delegation_token, here),
    API(DescribeDelegationToken, checked_by_handler, describe_delegation_token, here,
        .answer = kLarge),
    API(AddPartitionsToTxn, writes_transaction, add_partitions_to_txn, by_itself,
        .lists = kLongChanges),
    API(AddOffsetsToTxn, writes_transaction, add_offsets_to_txn, by_itself),
    API(EndTxn, writes_transaction, end_txn, by_itself),
    API(WriteTxnMarkers, alters_cluster, write_txn_markers, by_itself, .lists = kLongLists),
    API(TxnOffsetCommit, commits_offsets, txn_offset_commit, on_group_in_parts,
        .lists = kLongChanges),
    API(DescribeTransactions, describes_transactions, describe_transactions, by_itself,
        .lists = kLongLists, .answer = kLarge),
    API(ListTransactions, filters_list, list_transactions, on_every_shard, .lists = kLongLists,
        .answer = kLarge),
};

#undef API_IN_TURNS
#undef API
#undef ROW

std::span<const ServedApi> served_apis() { return kServed; }

const ServedApi* find_served(protocol::ApiKey key) {
  const auto row = std::ranges::find(kServed, key, &ServedApi::key);
  return row == std::end(kServed) ? nullptr : row;
}

}  // namespace taffrail::handlers
