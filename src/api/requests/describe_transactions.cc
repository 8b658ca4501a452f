#include "protocol/messages/describe_transactions.h"

#include "api/items.h"
#include "api/routing/on_groups.h"
#include "api/routing/pace.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

using protocol::DescribeTransactionsRequest;
using protocol::DescribeTransactionsResponse;
using protocol::ErrorCode;

namespace {

std::expected<txn::Transaction, ErrorCode> find_transaction(BrokerContext& broker,
                                                            const std::string& id) {
  if (id.empty()) return std::unexpected(ErrorCode::kInvalidRequest);
  const auto key = transaction_partition(broker, id);
  if (!key) return std::unexpected(ErrorCode::kTransactionalIdNotFound);
  const txn::Service* coordinator = broker.coordinators().find<txn::Service>(*key);
  if (coordinator == nullptr) return std::unexpected(ErrorCode::kNotCoordinator);
  if (coordinator->refusal() != ErrorCode::kNone) return std::unexpected(coordinator->refusal());
  std::optional<txn::Transaction> found = coordinator->describe(id);
  if (!found) return std::unexpected(ErrorCode::kTransactionalIdNotFound);
  return *std::move(found);
}

DescribeTransactionsResponse describe_each(BrokerContext& broker,
                                           const std::vector<std::string>& ids, Pace& pace) {
  DescribeTransactionsResponse response;
  response.transaction_states.reserve(ids.size());
  for (const std::string& id : ids) {
    pace.step();
    auto& out = response.transaction_states.emplace_back();
    out.transactional_id = id;
    const auto found = find_transaction(broker, id);
    if (!found) {
      out.error_code = found.error();
      continue;
    }
    out.transaction_state = txn::status_name(found->status);
    out.transaction_timeout_ms = found->timeout_ms;
    out.transaction_start_time_ms = found->status == txn::Status::kEmpty ? -1 : found->start_ms;
    out.producer_id = found->producer.producer;
    out.producer_epoch = found->producer.epoch;
    for (const auto& [key, topic] : found->partitions) {
      if (out.topics.empty() || out.topics.back().topic != topic)
        out.topics.push_back({topic, {}, {}});
      out.topics.back().partitions.push_back(key.partition);
    }
  }
  return response;
}

Outcome<DescribeTransactionsResponse> describe_on_shard(const Request& request,
                                                        DescribeTransactionsRequest message) {
  const size_t steps = message.transactional_ids.size();
  return built_in_turns<DescribeTransactionsResponse>(
      request.broker, steps,
      [&broker = request.broker, ids = std::move(message.transactional_ids)](Pace& pace) {
        return describe_each(broker, ids, pace);
      });
}

}  // namespace

Outcome<DescribeTransactionsResponse> describe_transactions(const Request& request,
                                                            DescribeTransactionsRequest message) {
  keep_first(message.transactional_ids);
  const Runtime& runtime = request.broker.runtime();
  std::map<ShardId, DescribeTransactionsRequest> by_shard;
  for (std::string& id : message.transactional_ids) {
    const auto key = transaction_partition(request.broker, id);
    const ShardId shard = key ? shard_of(*key, runtime.shape()) : runtime.shard();
    by_shard[shard].transactional_ids.push_back(std::move(id));
  }
  return on_shards(request, std::move(by_shard), &describe_on_shard);
}

}  // namespace taffrail::handlers
