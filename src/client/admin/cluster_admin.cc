#include "client/admin/cluster_admin.h"

#include <algorithm>
#include <tuple>

#include "client/admin/admin_calls.h"
#include "client/admin/config_admin.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/unregister_broker.h"

namespace taffrail::client {

using calls::alteration;
using calls::timeout_ms;
using calls::verdict;
using protocol::ErrorCode;

namespace {

// For one that counts as alive and may yet not answer.
constexpr Duration kBrokerTimeout = 2_s;

std::string name_of(std::optional<BrokerId> broker) {
  return broker ? std::to_string(broker->value) : std::string();
}

std::string shown(std::optional<BrokerId> broker) {
  return broker ? fmt::format("broker {}", broker->value) : "the cluster";
}

}  // namespace

Result<protocol::DescribeClusterResponse> ClusterAdmin::contacts(Task& task,
                                                                 std::optional<BrokerId> broker,
                                                                 Instant deadline) {
  const auto ask = [&]() -> Result<protocol::DescribeClusterResponse> {
    protocol::DescribeClusterRequest request;
    request.include_fenced_brokers = true;
    request.include_contacts = true;
    auto answer = TRY(cluster_.call(task, broker, request, deadline));
    TRY(verdict(answer, "DescribeCluster"));
    return answer;
  };
  return broker ? ask() : retry(task, cluster_, Repeat::kAtLeastOnce, deadline, ask);
}

Result<std::vector<BrokerHealth>> ClusterAdmin::brokers(Task& task, Instant deadline) {
  const protocol::DescribeClusterResponse answer = TRY(contacts(task, std::nullopt, deadline));
  std::vector<BrokerHealth> all;
  for (const auto& b : answer.brokers)
    all.push_back({{b.broker_id, {b.host, static_cast<uint16_t>(b.port)}, b.rack}, !b.is_fenced});
  std::ranges::sort(all, {}, [](const BrokerHealth& health) { return health.broker.id; });
  TRY(add_details(task, all, deadline));
  return all;
}

Result<> ClusterAdmin::add_details(Task& task, std::vector<BrokerHealth>& brokers,
                                   Instant deadline) {
  const Instant give_up = std::min(deadline, cluster_.runtime().now() + kBrokerTimeout);
  Scope asking;
  for (BrokerHealth& health : brokers) {
    if (!health.alive) continue;
    cluster_.learn_broker(health.broker.id, health.broker.at, health.broker.rack);
    cluster_.runtime().spawn(asking, "admin/details", [this, &health, give_up](Task& t) {
      const auto set = configs(t, health.broker.id, give_up);
      (void)add_disk_details(t, health, give_up);
      if (!set) return;
      for (const ConfigEntry& config : *set)
        if (config.name == "taffrail.retire" && config.value) health.retire = *config.value;
    });
  }
  asking.join(task);
  if (task.cancelled()) return fail(Errc::kCancelled);
  return {};
}

Result<protocol::DescribeQuorumResponse> ClusterAdmin::describe_quorum(Task& task,
                                                                       Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline,
               [&]() -> Result<protocol::DescribeQuorumResponse> {
                 protocol::DescribeQuorumRequest request;
                 request.topics.push_back({kMetadataTopic, {{0, {}}}, {}});
                 auto answer = TRY(cluster_.call_any(task, request, deadline));
                 TRY(verdict(answer, "the cluster's metadata"));
                 if (answer.topics.size() != 1 || answer.topics[0].partitions.size() != 1)
                   return mismatched_response("DescribeQuorum");
                 TRY(verdict(answer.topics[0].partitions[0], "the cluster's metadata"));
                 return answer;
               });
}

Result<MetadataQuorum> ClusterAdmin::quorum(Task& task, Instant deadline) {
  const auto answer = TRY(describe_quorum(task, deadline));
  const auto& partition = answer.topics[0].partitions[0];
  MetadataQuorum quorum{partition.leader_id, partition.leader_epoch, {}};
  const auto add = [&](const auto& replicas, bool voter) {
    for (const auto& r : replicas)
      quorum.members.push_back({r.replica_id, r.replica_directory_id, voter, r.log_end_offset,
                                std::max<int64_t>(0, partition.high_watermark - r.log_end_offset),
                                r.last_caught_up_timestamp >= 0});
  };
  add(partition.current_voters, true);
  add(partition.observers, false);
  return quorum;
}

Result<std::vector<ConfigEntry>> ClusterAdmin::configs(Task& task, std::optional<BrokerId> broker,
                                                       Instant deadline) {
  return ConfigAdmin(cluster_).entries(
      task, {protocol::ConfigResourceType::kBroker, name_of(broker)}, deadline);
}

Result<> ClusterAdmin::add_disk_details(Task& task, BrokerHealth& health, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline, [&]() -> Result<> {
    protocol::DescribeLogDirsRequest request;
    request.topics.emplace();
    if (!cluster_.brokers().contains(health.broker.id)) TRY(cluster_.refresh(task, {}, deadline));
    const auto connection = TRY(cluster_.connect(task, health.broker.id, deadline));
    auto answer = TRY(connection->call(task, request, deadline));
    // List partitions only if a directory is full: the response may be large.
    if (std::ranges::any_of(answer.results,
                            &protocol::DescribeLogDirsResponse::Directory::is_full)) {
      request.topics.reset();
      answer = TRY(connection->call(task, request, deadline));
    }
    health.has_share_groups = answer.has_share_groups;
    for (const auto& notice : answer.notices)
      health.notices.push_back({notice.what, notice.why, notice.is_problem});
    for (const auto& directory : answer.results) {
      if (directory.is_full) {
        FullDirectory& full = health.full_directories.emplace_back();
        full.name = directory.log_dir;
        for (const auto& topic : directory.topics) {
          int64_t bytes = 0;
          for (const auto& partition : topic.partitions) bytes += partition.partition_size;
          full.topics.emplace_back(topic.name, bytes);
        }
        // The largest first.
        std::ranges::sort(full.topics, [](const auto& a, const auto& b) {
          return std::tie(b.second, a.first) < std::tie(a.second, b.first);
        });
      }
      if (directory.error_code == ErrorCode::kKafkaStorageError)
        health.failed_directories.push_back(directory.log_dir);
      for (const auto& trouble : directory.troubles)
        health.troubles.push_back({{trouble.topic, trouble.partition_index}, trouble.what});
    }
    return {};
  });
}

Result<> ClusterAdmin::alter_configs(
    Task& task, std::optional<BrokerId> broker,
    const std::map<std::string, std::optional<std::string>>& changes, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    const auto answer = TRY(cluster_.call_any(
        task, alteration(protocol::ConfigResourceType::kBroker, name_of(broker), changes),
        deadline));
    if (answer.responses.size() != 1) return mismatched_response("IncrementalAlterConfigs");
    if (answer.responses[0].error_code == ErrorCode::kBrokerIdNotRegistered)
      return fail(Errc::kNotFound, fmt::format("{} is not registered", shown(broker)));
    return verdict(answer.responses[0], shown(broker));
  });
}

Result<> ClusterAdmin::unregister(Task& task, BrokerId broker, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<> {
    const auto answer =
        TRY(cluster_.call_any(task, protocol::UnregisterBrokerRequest{broker, {}}, deadline));
    if (answer.error_code == ErrorCode::kBrokerIdNotRegistered)
      return fail(Errc::kNotFound, fmt::format("broker {} is not registered", broker.value));
    return verdict(answer, shown(broker));
  });
}

namespace {

/// DeleteRecords answers without a message.
std::string why_not_trimmed(ErrorCode code) {
  if (code == ErrorCode::kPolicyViolation)
    return " follows a mirror, is sealed, or is only compacted. In the last case, trimming needs "
           "cleanup.policy=compact,delete, under which "
           "retention.ms and retention.bytes delete records too";
  if (code == ErrorCode::kInvalidTopicException) return " belongs to an internal topic";
  return "";
}

}  // namespace

Result<Offset> ClusterAdmin::trim(Task& task, const TopicPartition& of, Offset before,
                                  Instant deadline) {
  // The offset belongs to the topic that the caller knows, and not to a later one of that name.
  const TopicView* known = cluster_.find_topic(of.topic);
  const TopicId id = known == nullptr ? TopicId{} : known->id;
  return retry(task, cluster_, Repeat::kAtMostOnce, deadline, [&]() -> Result<Offset> {
    const LeaderView leader = TRY(cluster_.leader(task, of, deadline));
    const auto connected = cluster_.connect(task, leader.broker, deadline);
    if (!connected) {
      cluster_.forget_leader(of, leader.epoch);
      return as_retriable(connected.error());
    }
    protocol::DeleteRecordsRequest request;
    request.timeout_ms = timeout_ms(cluster_.runtime(), deadline);
    auto& topic = request.topics.emplace_back();
    topic.name = of.topic;
    topic.expected_id = id;
    topic.partitions.push_back({of.partition, before, {}});
    const auto answer = TRY((*connected)->call(task, request, deadline));
    if (answer.topics.size() != 1 || answer.topics[0].partitions.size() != 1)
      return mismatched_response("DeleteRecords");
    const auto& done = answer.topics[0].partitions[0];
    if (done.error_code == ErrorCode::kNone) return done.low_watermark;
    cluster_.forget_leader(of, leader.epoch);
    if (done.error_code == ErrorCode::kOffsetOutOfRange)
      return fail(Errc::kInvalid,
                  fmt::format("offset {1} is out of range for {0}", of.text(), before.value));
    return retriable_error(done.error_code, of.text() + why_not_trimmed(done.error_code));
  });
}

}  // namespace taffrail::client
