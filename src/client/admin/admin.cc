#include "client/admin/admin.h"

#include <algorithm>

#include "client/admin/admin_calls.h"
#include "client/admin/config_admin.h"
#include "client/offset_query.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/create_partitions.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/elect_leaders.h"

namespace taffrail::client {

using calls::alteration;
using calls::timeout_ms;
using calls::verdict;
using protocol::ErrorCode;

Result<> Admin::move_partition(Task& task, const TopicPartition& of,
                               const std::optional<std::vector<BrokerId>>& to, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    protocol::AlterPartitionReassignmentsRequest request;
    request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
    request.topics.push_back({of.topic, {{of.partition, to, {}}}, {}});
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    TRY(verdict(answer, of.text()));
    if (answer.responses.size() != 1 || answer.responses[0].partitions.size() != 1)
      return mismatched_response("AlterPartitionReassignments");
    return verdict(answer.responses[0].partitions[0], of.text());
  });
}

Result<> Admin::elect_preferred(Task& task, const TopicPartition& of, Instant deadline) {
  return elect(task, of, 0, deadline, nullptr);
}

Result<> Admin::elect_unclean(Task& task, const TopicPartition& of, Instant deadline,
                              std::string* lost) {
  return elect(task, of, 1, deadline, lost);
}

// `type`: of ElectLeadersRequest (KIP-460).
Result<> Admin::elect(Task& task, const TopicPartition& of, int8_t type, Instant deadline,
                      std::string* lost) {
  protocol::ElectLeadersRequest request;
  request.election_type = type;
  request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
  request.topic_partitions.emplace().push_back({of.topic, {of.partition}, {}});
  const auto answer = TRY(cluster_.call_any(task, request, deadline));
  if (answer.error_code != ErrorCode::kNone)
    return std::unexpected(kafka_error(answer.error_code, of.text()));
  if (answer.replica_election_results.size() != 1 ||
      answer.replica_election_results[0].partition_result.size() != 1)
    return mismatched_response("ElectLeaders");
  const auto& result = answer.replica_election_results[0].partition_result[0];
  if (result.error_code == ErrorCode::kElectionNotNeeded) return {};
  if (lost != nullptr && result.error_code == ErrorCode::kNone)
    *lost = result.error_message.value_or("");
  return verdict(result, of.text());
}

Result<CreatedTopic> Admin::create_topic(Task& task, const NewTopic& topic, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<CreatedTopic> {
    protocol::CreateTopicsRequest request;
    request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
    request.validate_only = topic.validate_only;
    auto& t = request.topics.emplace_back();
    t.name = topic.name;
    t.num_partitions = topic.partitions;
    t.replication_factor = topic.replication_factor;
    for (const auto& brokers : topic.replicas)
      t.assignments.push_back({static_cast<int32_t>(t.assignments.size()), brokers, {}});
    for (const auto& [name, value] : topic.configs) {
      auto& config = t.configs.emplace_back();
      config.name = name;
      config.value = value;
    }
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    if (answer.topics.size() != 1) return mismatched_response("CreateTopics");
    TRY(verdict(answer.topics[0], "topic " + topic.name));
    const auto& made = answer.topics[0];
    return CreatedTopic{made.topic_id, made.num_partitions, made.replication_factor};
  });
}

Result<> Admin::delete_topic(Task& task, const std::string& name, Instant deadline) {
  TRY(remove_topic(task, name, /*purge=*/false, deadline));
  return {};
}

Result<int64_t> Admin::remove_topic(Task& task, const std::string& name, bool purge,
                                    Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<int64_t> {
    const auto connection = TRY(cluster_.connect_any(task, deadline));
    const int16_t version = TRY(connection->version_of(protocol::ApiKey::kDeleteTopics));
    protocol::DeleteTopicsRequest request{.purge = purge, .include_trash = true};
    request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
    if (version >= 6)
      request.topics.emplace_back().name = name;
    else
      request.topic_names.push_back(name);
    const auto answer = TRY(connection->call(task, request, deadline, version));
    if (answer.responses.size() != 1) return mismatched_response("DeleteTopics");
    TRY(verdict(answer.responses[0], "topic " + name));
    return answer.responses[0].trash_ms;
  });
}

Result<> Admin::grow_topic(Task& task, const std::string& name, int32_t count, Instant deadline,
                           const std::optional<ReplicaLists>& replicas, bool validate_only) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    protocol::CreatePartitionsRequest request;
    request.validate_only = validate_only;
    request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.count = count;
    if (replicas) {
      topic.assignments.emplace();
      for (const auto& brokers : *replicas) topic.assignments->push_back({brokers, {}});
    }
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    if (answer.results.size() != 1) return mismatched_response("CreatePartitions");
    return verdict(answer.results[0], "topic " + name);
  });
}

Result<> Admin::alter_topic(Task& task, const std::string& name,
                            const std::map<std::string, std::optional<std::string>>& changes,
                            Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    const auto answer = TRY(cluster_.call_any(
        task, alteration(protocol::ConfigResourceType::kTopic, name, changes), deadline));
    if (answer.responses.size() != 1) return mismatched_response("IncrementalAlterConfigs");
    return verdict(answer.responses[0], "topic " + name);
  });
}

Result<std::vector<ConfigEntry>> Admin::describe_topic(Task& task, const std::string& name,
                                                       Instant deadline) {
  return ConfigAdmin(cluster_).entries(task, {protocol::ConfigResourceType::kTopic, name},
                                       deadline);
}

Result<ClusterView> Admin::describe_cluster(Task& task, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline, [&]() -> Result<ClusterView> {
    const auto answer = TRY(cluster_.call_any(task, protocol::DescribeClusterRequest(), deadline));
    TRY(verdict(answer, "DescribeCluster"));
    ClusterView view{answer.cluster_id, answer.controller_id, {}};
    for (const auto& b : answer.brokers)
      view.brokers.push_back({b.broker_id, {b.host, static_cast<uint16_t>(b.port)}, b.rack});
    std::ranges::sort(view.brokers, {}, &BrokerView::id);
    return view;
  });
}

// One partition may stand in a request once, so begin and end are two questions.
Result<Offset> Admin::find_offset(Task& task, const TopicPartition& of, int64_t what,
                                  Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline, [&]() -> Result<Offset> {
    const LeaderView leader = TRY(cluster_.leader(task, of, deadline));
    const auto connection = cluster_.connect(task, leader.broker, deadline);
    const Result<Offset> found =
        connection ? list_offset(task, **connection, of, leader.epoch, what,
                                 isolation_ == protocol::IsolationLevel::kReadCommitted, deadline)
                   : std::unexpected(connection.error());
    if (found) return found;
    // A broker that cannot be reached may not lead any more: the others know.
    cluster_.forget_leader(of, leader.epoch);
    return as_retriable(found.error());
  });
}

Result<OffsetRange> Admin::offsets(Task& task, const TopicPartition& of, Instant deadline) {
  OffsetRange range;
  range.begin = TRY(find_offset(task, of, protocol::ListOffsetsTimestamp::kEarliest, deadline));
  range.end = TRY(find_offset(task, of, protocol::ListOffsetsTimestamp::kLatest, deadline));
  return range;
}

Result<Offset> Admin::offset_at(Task& task, const TopicPartition& of, WallTime time,
                                Instant deadline) {
  const Offset found = TRY(find_offset(task, of, std::max<int64_t>(time.ms, 0), deadline));
  if (found != kNoOffset) return found;
  return find_offset(task, of, protocol::ListOffsetsTimestamp::kLatest, deadline);
}

}  // namespace taffrail::client
