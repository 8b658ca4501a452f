// The progress of the balancer, and of the moves that people have begun.
#include "admin/retiring.h"
#include "client/admin/balance_admin.h"
#include "gateway/console/cluster_handlers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

using protocol::BalancingStatus;

/// Fills in the sizes of the running moves that the balancer does not measure.
void measure_moves(Task& task, admin::Inquiry& inquiry, const admin::BrokerList& brokers,
                   BalancingStatus& status) {
  std::map<client::TopicPartition, std::map<BrokerId, int64_t>> sizes;
  for (const BalancingStatus::Move& move : status.moves)
    if (move.total_bytes < 0) sizes[{move.topic, move.partition_index}];
  if (sizes.empty()) return;
  const auto reported = admin::survey_directories(task, inquiry, brokers.alive());
  for (const auto& [id, directories] : reported)
    for (const admin::SurveyedDirectory& directory : directories)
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
      return admin::lists(move.from, id) || reported.contains(id);
    };
    if (move.total_bytes >= 0 || whole < 0 || !std::ranges::all_of(move.to, has_reported)) continue;
    move.total_bytes = 0;
    for (const BrokerId id : move.to) {
      if (admin::lists(move.from, id)) continue;
      move.total_bytes += whole;
      move.copied_bytes += std::min(whole, on[id]);
    }
    status.remaining_bytes += move.total_bytes - move.copied_bytes;
  }
}

/// The balancer lists only its own moves.
Result<BalancingStatus> read_all_moves(Task& task, client::Cluster& cluster) {
  admin::Inquiry inquiry(cluster);
  const admin::BrokerList brokers = TRY(admin::survey_brokers(task, inquiry));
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

json::Object describe_move(const BalancingStatus::Move& move) {
  const bool has_sizes = move.total_bytes >= 0;
  json::Object item;
  put(item, "topic", move.topic);
  put(item, "partition", move.partition_index);
  put(item, "from", broker_ids(move.from));
  put(item, "to", broker_ids(move.to));
  put(item, "goal", move.goal);
  put(item, "state", move.is_running ? "running" : "waiting");
  put(item, "total_bytes", has_sizes ? move.total_bytes : json::Value());
  put(item, "copied_bytes", has_sizes ? move.copied_bytes : json::Value());
  return item;
}

}  // namespace

Outcome<http::Response> get_balance(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"state"}));
  const BalancingStatus status = TRY(needing_on_cluster(
      security::Operation::kDescribe, read_all_moves(task, call.caller->cluster())));
  std::vector<SortKey> keys;
  for (const BalancingStatus::Move& move : status.moves)
    keys.emplace_back(int64_t{move.is_running ? 0 : 1});
  json::Array items;
  for (const size_t index : paging.visible(keys))
    items.emplace_back(describe_move(status.moves[index]));
  json::Object page = page_of(std::move(items), keys.size());
  put(page, "state", status.state);
  put(page, "reason", status.reason.empty() ? json::Value() : status.reason);
  put(page, "running_moves", status.running_moves);
  put(page, "waiting_moves", status.waiting_moves);
  put(page, "remaining_bytes", status.remaining_bytes);
  return call.reply(std::move(page));
}

}  // namespace taffrail::gateway::console::cluster_api
