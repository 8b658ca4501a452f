// What requests that make and delete partitions have in common: they ask the controller, within the
// quota of their client (KIP-599).
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/access/quotas.h"
#include "api/common.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

/// Partitions that one request makes and deletes. Newer versions are refused what is beyond it,
/// item by item; older ones are granted everything, and made to wait.
class Mutations {
 public:
  Mutations(BrokerContext& broker, const ConnectionInfo& connection, bool strictly)
      : broker_(broker),
        strictly_(strictly),
        limit_(
            find_quota(broker.controller().image().settings(), QuotaKind::kMutation, connection)) {}

  /// How many of the items, from the first on, may be done.
  size_t take(Task& task, std::vector<int64_t> partitions) {
    amounts_ = std::move(partitions);
    if (!limit_) return amounts_.size();
    const Quotas::Taken taken = take_quota(task, broker_, *limit_, amounts_, strictly_);
    throttle_ = taken.throttle;
    return taken.count;
  }
  /// Refunds mutations that failed for other reasons or were only validated.
  void give_back(Task& task, const std::vector<ItemReply>& items, bool all) {
    if (!limit_) return;
    int64_t unused = 0;
    for (size_t i = 0; i < items.size() && i < amounts_.size(); ++i)
      if (all || items[i].error != protocol::ErrorCode::kNone) unused += amounts_[i];
    if (unused > 0) throttle_ = take_quota(task, broker_, *limit_, {-unused}).throttle;
  }
  int32_t throttle_ms() const {
    return static_cast<int32_t>(std::min<int64_t>(throttle_.ms(), INT32_MAX));
  }
  static ItemReply refusal(std::string name) {
    return {.error = protocol::ErrorCode::kThrottlingQuotaExceeded,
            .message = "The throttling quota has been exceeded.",
            .name = std::move(name),
            .topic = {}};
  }

 private:
  BrokerContext& broker_;
  const bool strictly_;
  const std::optional<QuotaLimit> limit_;
  std::vector<int64_t> amounts_;
  Duration throttle_;
};

// Submits the items of a command that the quota allows; the others are refused.
template <class Command, class Items>
std::vector<ItemReply> submit_within(Task& task, BrokerContext& broker, Mutations& mutations,
                                     Command command, Items items, std::vector<int64_t> partitions,
                                     bool only_asked, Instant deadline) {
  auto& list = command.*items;
  const size_t all = list.size();
  const size_t granted = mutations.take(task, std::move(partitions));
  std::vector<ItemReply> out;
  std::vector<std::string> names;
  for (size_t i = granted; i < all; ++i) {
    if constexpr (requires { list[i].id; })
      names.push_back(list[i].name.value_or(""));
    else
      names.push_back(list[i].name);
  }
  list.resize(granted);
  if (granted > 0) {
    const Result<ControllerReply> reply =
        broker.controller().submit(task, ControllerCommand(std::move(command)), deadline);
    // A decision without records has not waited. A pause before it would let later requests pass.
    Pace(task).step(granted);
    out = items_of(reply, granted);
  }
  mutations.give_back(task, out, only_asked);
  for (std::string& name : names) out.push_back(Mutations::refusal(std::move(name)));
  return out;
}

}  // namespace taffrail::handlers
