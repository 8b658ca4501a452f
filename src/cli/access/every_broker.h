// Each broker applies a change of users or rules by itself. A broker that is cut off from the
// cluster's metadata keeps serving with the old ones, so a command asks every broker.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "cli/base/session.h"
#include "client/metadata.h"

namespace taffrail::cli {

struct RegisteredBroker {
  client::BrokerView view;
  bool fenced = false;  ///< The controller has lost contact with it.
};
/// A command calls this before its change, which may end the command's own login.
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

/// Waits for up to --timeout, and names on standard error each broker that does not confirm the
/// change. Errors: kTimedOut if there is such a broker, kCancelled.
Result<> await_every_broker(Task& task, Session& session,
                            const std::vector<RegisteredBroker>& brokers,
                            const AwaitedChange& change);

}  // namespace taffrail::cli
