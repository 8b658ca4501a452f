#include "admin/move_progress.h"

#include <algorithm>
#include <map>

#include "admin/placement.h"
#include "admin/survey.h"

namespace taffrail::admin {
namespace {

using protocol::BalancingStatus;

/// Fills in the sizes of the running moves that the balancer does not measure.
void measure_moves(Task& task, Inquiry& inquiry, const BrokerList& brokers,
                   BalancingStatus& status) {
  std::map<client::TopicPartition, std::map<BrokerId, int64_t>> sizes;
  for (const BalancingStatus::Move& move : status.moves)
    if (move.total_bytes < 0) sizes[{move.topic, move.partition_index}];
  if (sizes.empty()) return;
  const auto reported = survey_directories(task, inquiry, brokers.alive());
  for (const auto& [id, directories] : reported)
    for (const SurveyedDirectory& directory : directories)
      for (const auto& [topic, replicas] : directory.replicas)
        for (const auto& [partition, bytes] : replicas)
          if (const auto found = sizes.find({topic, partition}); found != sizes.end())
            found->second[id] = bytes;
  for (BalancingStatus::Move& move : status.moves) {
    auto& on = sizes[{move.topic, move.partition_index}];
    int64_t whole = -1;
    for (const BrokerId id : move.from)
      if (on.contains(id)) whole = std::max(whole, on[id]);
    const auto has_reported = [&](BrokerId id) {
      return lists(move.from, id) || reported.contains(id);
    };
    if (move.total_bytes >= 0 || whole < 0 || !std::ranges::all_of(move.to, has_reported)) continue;
    move.total_bytes = 0;
    for (const BrokerId id : move.to) {
      if (lists(move.from, id)) continue;
      move.total_bytes += whole;
      move.copied_bytes += std::min(whole, on[id]);
    }
    status.remaining_bytes += move.total_bytes - move.copied_bytes;
  }
}

}  // namespace

Result<BalancingStatus> read_all_moves(Task& task, client::Cluster& cluster) {
  Inquiry inquiry(cluster);
  const BrokerList brokers = TRY(survey_brokers(task, inquiry));
  client::BalanceAdmin balancer(cluster);
  client::ReplicaMoves others = TRY(balancer.moves(task, inquiry.request_deadline()));
  BalancingStatus status = TRY(balancer.describe(task, cluster.runtime().now() + 5_s));
  for (const BalancingStatus::Move& move : status.moves)
    others.erase({move.topic, move.partition_index});
  for (const auto& [at, move] : others) {
    status.moves.push_back({at.topic, at.partition, move.from, move.to, "requested", true, -1});
    ++status.running_moves;
  }
  measure_moves(task, inquiry, brokers, status);
  return status;
}

}  // namespace taffrail::admin
