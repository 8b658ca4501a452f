// ElectLeaders: the current leader of each partition transfers leadership to the first replica.
#include "protocol/messages/elect_leaders.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/common.h"
#include "api/routing/pace.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

constexpr int8_t kPreferred = 0;
constexpr int8_t kUnclean = 1;
constexpr Duration kLook = 50_ms;
constexpr Duration kElectionTimeout = 10_s;
constexpr Duration kRenewalTimeout = 2_s;
constexpr Duration kTakeOverLook = 5_ms;
constexpr Duration kTakeOverLimit = 3_s;

using PartitionResult = protocol::ElectLeadersResponse::Partition;

PartitionResult refused(int32_t partition, ErrorCode error, std::string message) {
  return {partition, error, std::move(message), {}};
}

// A success carries the description of what was lost in its message.
PartitionResult elected(int32_t partition, const std::string& lost) {
  return {partition, ErrorCode::kNone, lost.empty() ? std::nullopt : std::optional(lost), {}};
}

// A leader may still wait for a repair that no replica can make.
PartitionResult give_up_on_leader(Task& task, BrokerContext& broker, const PartitionKey& key,
                                  BrokerId leader, Instant deadline) {
  if (key != kMetadataPartition) {
    const Result<std::string> lost = broker.give_up_doubts(task, key, leader, deadline);
    if (lost) return elected(key.partition, *lost);
    if (const Errc code = lost.error().code; code == Errc::kBusy || code == Errc::kTimedOut)
      return refused(key.partition,
                     code == Errc::kBusy ? ErrorCode::kEligibleLeadersNotAvailable
                                         : ErrorCode::kRequestTimedOut,
                     fmt::format("Broker {}: {}.", leader.value, lost.error().text()));
  }
  return refused(key.partition, ErrorCode::kElectionNotNeeded,
                 "The partition already has a leader.");
}

// A replica that may have lost the end of its log waits for every voter, and a group whose majority
// of disks was replaced can elect nobody. Here the operator accepts the loss in both cases.
// Replicas that are merely stopped are never outvoted by a minority, because they could still elect
// a leader.
PartitionResult elect_unclean(Task& task, BrokerContext& broker, const PartitionKey& key,
                              const std::vector<BrokerId>& replicas, Instant deadline) {
  const auto leader = [&] {
    return key == kMetadataPartition ? broker.controller().leader() : leader_of(broker, key).first;
  };
  if (leader() != kNoBroker) return give_up_on_leader(task, broker, key, leader(), deadline);
  const std::vector<BrokerId> alive = broker.alive_brokers();
  size_t gave_up = 0;
  std::string why;
  std::string lost;
  for (const BrokerId replica : replicas) {
    if (!std::binary_search(alive.begin(), alive.end(), replica)) continue;
    const Result<std::string> done = broker.give_up_doubts(
        task, key, replica, std::min(deadline, broker.runtime().now() + kElectionTimeout));
    lost += done.value_or("");
    if (done)
      ++gave_up;
    else
      why += fmt::format(" Broker {}: {}.", replica.value, done.error().message);
  }
  // Only the metadata's leader can record that a disk was replaced.
  if (key != kMetadataPartition && broker.controller().leader() == kNoBroker)
    why = " The cluster's metadata has no leader either; elect its leader first." + why;
  if (gave_up == 0)
    return refused(
        key.partition, ErrorCode::kEligibleLeadersNotAvailable,
        fmt::format("An unclean election cannot help: a majority of the replicas must be running, "
                    "or be replaced by nodes with empty disks.{}",
                    why));
  for (const Instant end = std::min(deadline, broker.runtime().now() + kElectionTimeout);
       leader() == kNoBroker;) {
    if (broker.runtime().now() >= end || !broker.runtime().sleep_for(task, kLook))
      return refused(
          key.partition, ErrorCode::kRequestTimedOut,
          fmt::format(
              "No leader has been elected yet; a majority of the replicas must be running.{}",
              lost.empty() ? why : fmt::format(" So far, {}.", lost)));
  }
  return elected(key.partition, lost);
}

// Partitions refuse the epochs that a coordinator has forgotten and gives out again (I-T15). With
// its old id, a producer would have to fail once for each of them.
void renew_producers(Task& task, BrokerContext& broker) {
  ClusterView& cluster = broker.controller();
  if (feature_level(cluster.image(), kFormatVersion) < kDeliveryFormatLevel) return;
  Result<ControllerReply> renewed = fail(Errc::kUnavailable, "the metadata has no leader");
  if (cluster.leader() != kNoBroker)
    renewed =
        cluster.submit(task, RenewProducersCommand{}, broker.runtime().now() + kRenewalTimeout);
  if (renewed) return;
  broker.runtime().log().warn("txn",
                              "could not renew the producer ids after the unclean election: {}. "
                              "Give a producer that keeps failing a new transactional id",
                              renewed.error().text());
}

PartitionResult elect(Task& task, BrokerContext& broker, const std::string& name, int32_t partition,
                      int8_t type, Instant deadline) {
  std::vector<BrokerId> replicas;
  if (type == kUnclean && name == kMetadataTopic && partition == 0) {
    for (const auto& [id, record] : broker.controller().image().brokers()) replicas.push_back(id);
    return elect_unclean(task, broker, kMetadataPartition, replicas, deadline);
  }
  const TopicRecord* topic = broker.controller().image().find_topic(std::string_view(name));
  const PartitionKey key{topic == nullptr ? TopicId{} : topic->id, partition};
  const PartitionRecord* record = broker.controller().image().find_partition(key);
  if (record == nullptr)
    return refused(partition, ErrorCode::kUnknownTopicOrPartition,
                   "This server does not host this topic-partition.");
  const BrokerId preferred = record->replicas.front().node;
  const BrokerId leader = leader_of(broker, key).first;
  if (type == kUnclean) {
    for (const ReplicaId& replica : record->everywhere())
      if (std::ranges::count(replicas, replica.node) == 0) replicas.push_back(replica.node);
    PartitionResult result = elect_unclean(task, broker, key, replicas, deadline);
    // An election that has timed out may still take effect.
    const bool may_have_lost =
        result.error_code == ErrorCode::kNone || result.error_code == ErrorCode::kRequestTimedOut;
    if (may_have_lost && name == kTransactionsTopic) renew_producers(task, broker);
    return result;
  }
  if (leader == preferred)
    return refused(partition, ErrorCode::kElectionNotNeeded,
                   "Leader election not needed for topic partition.");
  const std::vector<BrokerId> alive = broker.alive_brokers();
  if (leader == kNoBroker || !std::binary_search(alive.begin(), alive.end(), preferred) ||
      !takes_replicas(broker.controller().image(), preferred))
    return refused(
        partition, ErrorCode::kPreferredLeaderNotAvailable,
        fmt::format("Broker {}, the preferred leader, cannot take over now.", preferred.value));
  const Result<> done = broker.hand_over(task, key, leader, preferred, Urgency::kOrdered, deadline);
  if (done) {
    // The leader has stepped down, but any replica may have won the election.
    for (const Instant end = std::min(deadline, broker.runtime().now() + kTakeOverLimit);
         leader_of(broker, key).first != preferred;) {
      if (broker.runtime().now() >= end || !broker.runtime().sleep_for(task, kTakeOverLook))
        return refused(
            partition, ErrorCode::kPreferredLeaderNotAvailable,
            fmt::format("Broker {}, the preferred leader, has not taken over.", preferred.value));
    }
    return {partition, ErrorCode::kNone, std::nullopt, {}};
  }
  // This result stands unless await_drains() gets another before the deadline.
  if (done.error().code == Errc::kBusy)
    return refused(partition, ErrorCode::kRequestTimedOut, done.error().message);
  if (done.error().code == Errc::kTimedOut && broker.runtime().now() >= deadline)
    return refused(partition, ErrorCode::kRequestTimedOut, done.error().text());
  return refused(partition, ErrorCode::kPreferredLeaderNotAvailable, done.error().text());
}

struct DrainingElection {
  const std::string* topic;
  PartitionResult* result;
  Instant drained_at;  ///< When its leader was last known to wait.
};

// Returns whether the result is final. The preferred replica may itself have asked for the
// leadership, so a failure just after the drain may only mean that it is taking over.
bool repeat_election(Task& task, BrokerContext& broker, DrainingElection& election,
                     Instant deadline) {
  PartitionResult& result = *election.result;
  result = elect(task, broker, *election.topic, result.partition_id, kPreferred, deadline);
  if (result.error_code == ErrorCode::kElectionNotNeeded) result = elected(result.partition_id, {});
  const Instant now = broker.runtime().now();
  if (result.error_code == ErrorCode::kRequestTimedOut) election.drained_at = now;
  return result.error_code == ErrorCode::kNone || now > election.drained_at + kTakeOverLimit;
}

// Repeats the elections whose leaders wait for running jobs. These leaders all wait at the same
// time, and hold up no other election.
void await_drains(Task& task, BrokerContext& broker, protocol::ElectLeadersResponse& response,
                  Instant deadline) {
  Runtime& runtime = broker.runtime();
  std::vector<DrainingElection> waiting;
  for (auto& topic : response.replica_election_results)
    for (PartitionResult& result : topic.partition_result)
      if (result.error_code == ErrorCode::kRequestTimedOut)
        waiting.push_back({&topic.topic, &result, runtime.now()});
  Pace pace(task);
  while (!waiting.empty() && runtime.now() + kLook * 2 < deadline && runtime.sleep_for(task, kLook))
    for (DrainingElection& election : std::exchange(waiting, {})) {
      pace.step();
      if (!repeat_election(task, broker, election, deadline)) waiting.push_back(election);
    }
}

protocol::ElectLeadersResponse unknown_type(const protocol::ElectLeadersRequest& message) {
  protocol::ElectLeadersResponse response;
  response.error_code = ErrorCode::kInvalidRequest;
  if (!message.topic_partitions) return response;
  for (const auto& topic : *message.topic_partitions) {
    auto& out = response.replica_election_results.emplace_back();
    out.topic = topic.topic;
    for (const int32_t partition : topic.partitions)
      out.partition_result.push_back(
          refused(partition, ErrorCode::kInvalidRequest, "Unknown election type."));
  }
  return response;
}

}  // namespace

Outcome<protocol::ElectLeadersResponse> elect_leaders(const Request& request,
                                                      protocol::ElectLeadersRequest message) {
  if (message.election_type < kPreferred || message.election_type > kUnclean)
    return unknown_type(message);
  const bool all = !message.topic_partitions.has_value();
  if (all) {
    message.topic_partitions.emplace();
    for (const auto& [name, id] : request.broker.controller().image().names()) {
      auto& topic = message.topic_partitions->emplace_back();
      topic.topic = name;
      const size_t count = request.broker.controller().image().find_topic(id)->partitions.size();
      for (size_t p = 0; p < count; ++p) topic.partitions.push_back(static_cast<int32_t>(p));
    }
  }
  return Outcome<protocol::ElectLeadersResponse>::later(
      [&broker = request.broker, all, message = std::move(message)](Task& task) {
        const Instant deadline = deadline_in(broker.runtime(), message.timeout_ms);
        protocol::ElectLeadersResponse response;
        Pace pace(task);
        for (const auto& topic : *message.topic_partitions) {
          protocol::ElectLeadersResponse::Topic out;
          out.topic = topic.topic;
          for (const int32_t partition : topic.partitions) {
            pace.step();
            PartitionResult result =
                elect(task, broker, topic.topic, partition, message.election_type, deadline);
            // As in Kafka, a request for all partitions omits those that needed no election.
            if (!all || result.error_code != ErrorCode::kElectionNotNeeded)
              out.partition_result.push_back(std::move(result));
          }
          if (!all || !out.partition_result.empty())
            response.replica_election_results.push_back(std::move(out));
        }
        if (message.election_type == kPreferred) await_drains(task, broker, response, deadline);
        return response;
      });
}

}  // namespace taffrail::handlers
