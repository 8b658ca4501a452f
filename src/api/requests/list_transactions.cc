#include "protocol/messages/list_transactions.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "api/items.h"
#include "api/routing/pace.h"
#include "api/routing/transactions.h"
#include "regex/regex.h"

namespace taffrail::handlers {

namespace {

constexpr std::array<std::string_view, 8> kTransactionStates = {
    "Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
    "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};

/// The filters of `message` are sorted.
bool passes_filters(const txn::Transaction& transaction,
                    const protocol::ListTransactionsRequest& message, WallTime wall) {
  const auto allows = [](const auto& filter, const auto& value) {
    return filter.empty() || std::binary_search(filter.begin(), filter.end(), value);
  };
  return allows(message.state_filters, txn::status_name(transaction.status)) &&
         allows(message.producer_id_filters, transaction.producer.producer.value) &&
         (message.duration_filter < 0 || wall.ms - transaction.start_ms > message.duration_filter);
}

}  // namespace

Outcome<protocol::ListTransactionsResponse> list_transactions(
    const Request& request, protocol::ListTransactionsRequest message) {
  using protocol::ErrorCode;
  using Response = protocol::ListTransactionsResponse;
  Response response;
  // An unknown state becomes the empty one, which matches nothing either. Few are left to sort.
  for (std::string& state : message.state_filters)
    if (std::ranges::find(kTransactionStates, state) == kTransactionStates.end())
      response.unknown_state_filters.push_back(std::exchange(state, {}));
  keep_first(message.state_filters);
  std::ranges::sort(message.state_filters);
  std::ranges::sort(message.producer_id_filters);

  const WallTime wall = request.broker.runtime().wall_now();
  for (const txn::Service* coordinator : request.broker.coordinators().all<txn::Service>()) {
    const ErrorCode refusal = coordinator->refusal();
    if (refusal == ErrorCode::kNotCoordinator) continue;
    if (refusal != ErrorCode::kNone) return Response{.error_code = refusal};
    for (const auto& [id, transaction] : coordinator->table().all()) {
      if (!passes_filters(transaction, message, wall)) continue;
      response.transaction_states.push_back({id,
                                             transaction.producer.producer,
                                             std::string(txn::status_name(transaction.status)),
                                             {}});
    }
  }

  const std::string pattern = message.transactional_id_pattern.value_or("");
  if (pattern.empty()) return response;
  const std::optional<Regex> regex = Regex::compile(pattern);
  if (!regex) return Response{.error_code = ErrorCode::kInvalidRegularExpression};
  const auto steps_for = [regex](const Response::State& state) {
    const int64_t work = regex->work_to_match(state.transactional_id);
    return 1 + static_cast<size_t>(work) * Pace::kStepsPerTurn / Regex::kWorkPerTurn;
  };
  size_t steps = 0;
  for (const Response::State& state : response.transaction_states) {
    // One id is matched without a pause, and may be far longer than a topic's name.
    if (steps_for(state) > 4 * Pace::kStepsPerTurn)
      return Response{.error_code = ErrorCode::kInvalidRegularExpression};
    steps += steps_for(state);
  }
  return built_in_turns<Response>(
      request.broker, steps, [regex, steps_for, all = std::move(response)](Pace& pace) mutable {
        std::erase_if(all.transaction_states, [&](const Response::State& state) {
          pace.step(steps_for(state));
          return !regex->matches(state.transactional_id);
        });
        return std::move(all);
      });
}

}  // namespace taffrail::handlers
