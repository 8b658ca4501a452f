// Each broker applies a change of users or rules by itself. A broker that is cut off from the
// cluster's metadata keeps serving with the old ones, so the author of a change asks every broker.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

struct RegisteredBroker {
  client::BrokerView view;
  bool fenced = false;  ///< The controller has lost contact with it.
};
/// Call this before a change, which may end the client's own login.
Result<std::vector<RegisteredBroker>> registered_brokers(Task& task, client::Cluster& cluster,
                                                         Instant deadline);

struct AwaitedChange {
  /// Asks one broker once whether it has the change.
  std::function<Result<bool>(Task&, const client::BrokerView&, Instant deadline)> is_applied;
  std::string_view otherwise;  ///< "still has the old rules".
  /// The change takes access away. Then even a broker that seems to be down counts as a failure,
  /// because other clients may still reach it.
  bool restricts = false;
};

struct UnconfirmedBroker {
  BrokerId id;
  std::string text;  ///< "broker 2 at tf-2:9092 still has the old rules".
  bool is_failure = true;
};

/// Waits until every broker has the change, and returns the brokers that have not confirmed it by
/// `deadline`. Errors: kCancelled.
Result<std::vector<UnconfirmedBroker>> await_every_broker(
    Task& task, Runtime& runtime, const std::vector<RegisteredBroker>& brokers,
    const AwaitedChange& change, Instant deadline);

}  // namespace taffrail::admin
