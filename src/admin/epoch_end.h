// Tells whether a log has lost records that were read earlier (KIP-320).
#pragma once

#include "client/retry.h"
#include "protocol/messages/offset_for_leader_epoch.h"

namespace taffrail::admin {

/// The offset after the remaining records of the leader epochs up to `epoch`, or without it of all
/// epochs before the leader's; kNoOffset if the leader does not know that epoch.
/// Errors: kNotFound, kRefused, kUnavailable, kCancelled.
inline Result<Offset> end_of_epoch(Task& task, client::Cluster& cluster,
                                   const client::TopicPartition& at, std::optional<int32_t> epoch,
                                   Instant deadline) {
  return client::retry(
      task, cluster, client::Repeat::kAtLeastOnce, deadline, [&]() -> Result<Offset> {
        const client::LeaderView leader = TRY(cluster.leader(task, at, deadline));
        protocol::OffsetForLeaderEpochRequest request;
        request.replica_id = kNoBroker;
        request.topics.push_back(
            {at.topic, {{at.partition, leader.epoch, epoch.value_or(leader.epoch - 1)}}});
        const auto response = cluster.call(task, leader.broker, request, deadline);
        if (!response) {
          cluster.forget_leader(at, leader.epoch);
          return client::as_retriable(response.error());
        }
        if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1)
          return client::mismatched_response("OffsetForLeaderEpoch");
        const auto& answer = response->topics[0].partitions[0];
        if (answer.error_code == protocol::ErrorCode::kNone) return answer.end_offset;
        cluster.forget_leader(at, leader.epoch);
        return client::retriable_error(answer.error_code, at.text());
      });
}

}  // namespace taffrail::admin
