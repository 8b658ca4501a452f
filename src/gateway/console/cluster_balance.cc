// The progress of the balancer, and of the moves that people have begun.
#include "admin/move_progress.h"
#include "client/admin/balance_admin.h"
#include "gateway/console/cluster_handlers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

using protocol::BalancingStatus;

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
      security::Operation::kDescribe, admin::read_all_moves(task, call.caller->cluster())));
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
