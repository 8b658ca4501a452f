#include "api/table.h"

#include <algorithm>

#include "api/in_parts.h"
#include "api/on_groups.h"
#include "api/on_partitions.h"
#include "protocol/messages.h"

namespace taffrail::handlers {
namespace {

[[gnu::noinline]] Result<AnswerBytes> bytes_of(Result<protocol::Chain>&& encoded) {
  if (!encoded) return std::unexpected(std::move(encoded.error()));
  return AnswerBytes(std::move(encoded->pieces), std::move(encoded->ranges));
}

template <class Response>
class AnswerOf final : public Answer {
 public:
  explicit AnswerOf(Response&& response) : response_(std::move(response)) {}
  Result<AnswerBytes> encode(int32_t correlation_id, int16_t version,
                             const protocol::Pause& pause) const override {
    return bytes_of(protocol::encode_answer(correlation_id, response_, version, pause));
  }
  ByteCount size_bytes(int16_t version, const protocol::Pause& pause) const override {
    return protocol::answer_size(response_, version, pause).value_or(0);
  }
  int32_t* throttle_time_ms() override {
    if constexpr (requires { response_.throttle_time_ms; })
      return &response_.throttle_time_ms;
    else
      return nullptr;
  }
  void count_errors(RequestMeter::Errors& into) const override { CountErrors{into}.add(response_); }

 private:
  Response response_;
};

template <class Response>
AnyAnswer any_answer(Response& response) {
  // make_unique would compile one more unique_ptr for each API.
  return AnyAnswer(new AnswerOf<Response>(std::move(response)));
}

template <class Response>
Outcome<AnyAnswer> any(Outcome<Response>&& outcome) {
  if (!outcome.close_because.empty())
    return Outcome<AnyAnswer>::close(std::move(outcome.close_because));
  if (outcome.now) return any_answer(*outcome.now);
  if (auto& later = outcome.finish)
    return Outcome<AnyAnswer>::later(
        [finish = std::move(later)](Task& task) mutable -> std::optional<AnyAnswer> {
          std::optional<Response> response = finish(task);
          if (!response) return std::nullopt;
          return any_answer(*response);
        });
  return Outcome<AnyAnswer>::none();
}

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

template <class Message, auto handler, auto route>
Result<Outcome<AnyAnswer>> run(Task& task, const Request& request, const Slice& body,
                               protocol::ItemCount& items) {
  Result<Message> message = protocol::decode_request<Message>(body, request.version, items);
  if (!message) return std::unexpected(std::move(message.error()));
  // Decoding so many items was a turn's work.
  if (items.seen > 10 * Pace::kStepsPerTurn) give_way(task);
  if constexpr (requires { route(task, request, *std::move(message), handler); })
    return any(route(task, request, *std::move(message), handler));
  else
    return any(route(request, *std::move(message), handler));
}

}  // namespace

// Declares the handler, and makes its row. Omitted fields have ServedApi's defaults.
#define ROW(Name, handler, parameters, route, ...)                                             \
  [] {                                                                                         \
    using Message = protocol::Name##Request;                                                   \
    Outcome<Message::Response> handler parameters;                                             \
    return ServedApi{.key = Message::kApi.key,                                                 \
                     .run = run<Message, handler, route<Message>> __VA_OPT__(, ) __VA_ARGS__}; \
  }()
#define API(Name, handler, ...) ROW(Name, handler, (const Request&, Message), __VA_ARGS__)
// The same for a handler that takes the connection's task.
#define API_IN_TURNS(Name, handler, ...) \
  ROW(Name, handler, (Task&, const Request&, Message), in_turns, __VA_ARGS__)

constexpr AnswerSize kLarge = AnswerSize::kAsHeldHere;
// The controller decides all entries in one turn, and each costs more than a topic does.
constexpr Lists kQuotaLists{40'000, kLongChanges.item_bytes};

// Message, handler, where it runs, and what is special about it. ApiVersions lists them in this
// order.
constexpr ServedApi kServed[] = {
    API_IN_TURNS(Produce, produce, .lists = kLongLists, .quota = QuotaKind::kProduce,
                 .in_turn = true),
    API_IN_TURNS(Fetch, fetch, .lists = kLongLists, .quota = QuotaKind::kFetch,
                 .waits = Waits::kAsAsked),
    API(ListOffsets, list_offsets, on_partitions, .lists = kLongLists),
    API(Metadata, metadata, here, .lists = kLongLists, .answer = kLarge),
    API(OffsetCommit, offset_commit, on_group_in_parts, .lists = kLongChanges),
    API(OffsetFetch, offset_fetch, by_itself, .lists = kLongLists, .answer = kLarge),
    API(FindCoordinator, find_coordinator, here, .lists = kLongLists),
    API(JoinGroup, join_group, on_group, .waits = Waits::kInGroup),
    API(Heartbeat, heartbeat, on_group),
    API(LeaveGroup, leave_group, on_group, .lists = kLongLists),
    API(SyncGroup, sync_group, on_group, .lists = kLongLists, .waits = Waits::kInGroup),
    API(DescribeGroups, describe_groups, on_groups, .lists = kLongLists, .answer = kLarge),
    API(ListGroups, list_groups, on_every_shard, .answer = kLarge),
    API(ApiVersions, api_versions, here),
    API(CreateTopics, create_topics, here, .lists = kLongChanges),
    API(DeleteTopics, delete_topics, here, .lists = kLongChanges),
    API(DeleteRecords, delete_records, on_partitions, .lists = kLongLists),
    API(InitProducerId, init_producer_id, by_itself),
    API(OffsetForLeaderEpoch, offset_for_leader_epoch, on_partitions_in_parts, .lists = kLongLists),
    API(DescribeConfigs, describe_configs, here, .lists = kLongLists, .answer = kLarge),
    API(AlterConfigs, alter_configs, here, .lists = kLongChanges),
    API(DescribeLogDirs, describe_log_dirs, by_itself, .lists = kLongLists, .answer = kLarge),
    API(CreatePartitions, create_partitions, here, .lists = kLongChanges),
    API(DeleteGroups, delete_groups, on_groups, .lists = kLongLists),
    API(ElectLeaders, elect_leaders, here, .lists = kLongLists),
    API(IncrementalAlterConfigs, incremental_alter_configs, here, .lists = kLongChanges),
    API(AlterPartitionReassignments, alter_partition_reassignments, here, .lists = kLongChanges),
    API(ListPartitionReassignments, list_partition_reassignments, here, .lists = kLongLists,
        .answer = kLarge),
    API(OffsetDelete, offset_delete, on_group, .lists = kLongChanges),
    API(DescribeClientQuotas, describe_client_quotas, here, .answer = kLarge),
    API(AlterClientQuotas, alter_client_quotas, here, .lists = kQuotaLists),
    API(DescribeQuorum, describe_quorum, here, .answer = kLarge),
    API(UpdateFeatures, update_features, here),
    API(DescribeCluster, describe_cluster, here, .answer = kLarge),
    API_IN_TURNS(DescribeProducers, describe_producers, .lists = kLongLists, .answer = kLarge),
    API(UnregisterBroker, unregister_broker, here),
    API(ConsumerGroupHeartbeat, consumer_group_heartbeat, on_group, .lists = kLongChanges),
    API(ConsumerGroupDescribe, consumer_group_describe, on_groups, .lists = kLongLists,
        .answer = kLarge),
    API(GetTelemetrySubscriptions, get_telemetry_subscriptions, here),
    API(PushTelemetry, push_telemetry, here),
    API(ListConfigResources, list_config_resources, here, .answer = kLarge),
    API(DescribeTopicPartitions, describe_topic_partitions, here, .lists = kLongLists,
        .answer = kLarge),
    API(AddRaftVoter, add_raft_voter, here),
    API(RemoveRaftVoter, remove_raft_voter, here),
    API(DescribeAcls, describe_acls, here),
    API(DescribeUserScramCredentials, describe_user_scram_credentials, here, .lists = kLongLists),
    API(SaslHandshake, sasl_handshake, here),
    API(SaslAuthenticate, sasl_authenticate, here),
    API(CreateAcls, create_acls, here, .lists = kLongLists),
    API(DeleteAcls, delete_acls, here, .lists = kLongLists),
    API(AlterUserScramCredentials, alter_user_scram_credentials, here, .lists = kLongLists),
    API(AlterReplicaLogDirs, alter_replica_log_dirs, here, .lists = kLongLists),
    API(CreateDelegationToken, create_delegation_token, here),
    API(RenewDelegationToken, renew_delegation_token, here),
    API(ExpireDelegationToken, expire_delegation_token, here),
    API(DescribeDelegationToken, describe_delegation_token, here),
    API(AddPartitionsToTxn, add_partitions_to_txn, by_itself, .lists = kLongChanges),
    API(AddOffsetsToTxn, add_offsets_to_txn, by_itself),
    API(EndTxn, end_txn, by_itself),
    API(WriteTxnMarkers, write_txn_markers, by_itself, .lists = kLongLists),
    API(TxnOffsetCommit, txn_offset_commit, on_group_in_parts, .lists = kLongChanges),
    API(DescribeTransactions, describe_transactions, by_itself, .lists = kLongLists,
        .answer = kLarge),
    API(ListTransactions, list_transactions, on_every_shard, .lists = kLongLists, .answer = kLarge),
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
