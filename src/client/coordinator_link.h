// The way to the coordinator of one group, or of one producer's transactions: looked for when it is
// needed, and again when somebody else coordinates.
#pragma once

#include <algorithm>
#include <memory>
#include <string>

#include "client/metadata.h"
#include "protocol/enums.h"
#include "protocol/errors.h"
#include "runtime/sync.h"

namespace taffrail::client {

/// One broker's FindCoordinator result.
struct FoundCoordinator {
  protocol::ErrorCode error{};  ///< kNone: the rest holds.
  BrokerId node;
  Endpoint at;
};
/// Asks any broker, in whichever version it speaks. Errors: kCorrupt for another answer than was
/// asked for; kRefused without the right to describe `key`; as KafkaConnection::call.
Result<FoundCoordinator> find_coordinator(
    Task& task, Cluster& cluster, const std::string& key, Instant deadline,
    protocol::CoordinatorType type = protocol::CoordinatorType::kGroup);

class CoordinatorLink {
 public:
  /// How long a coordinator is looked for at a time.
  static constexpr Duration kLookup = 2_s;

  /// `key`: the group, or the transactional id. `cluster` outlives it.
  CoordinatorLink(Cluster& cluster, std::string key,
                  protocol::CoordinatorType type = protocol::CoordinatorType::kGroup)
      : cluster_(cluster), key_(std::move(key)), type_(type) {}

  /// Errors: kUnavailable while nobody coordinates; as KafkaConnection::call.
  template <class Request>
  Result<typename Request::Response> ask(Task& task, const Request& request, Instant deadline,
                                         int16_t version_max = INT16_MAX) {
    const auto connection =
        TRY(connect(task, std::min(deadline, cluster_.runtime().now() + kLookup)));
    return connection->call(task, request, deadline, version_max);
  }
  /// Handles an error that says the coordinator moved or is not ready. False for any other code.
  bool moved(protocol::ErrorCode code);
  /// How often a coordinator was dialled: the number of the connection that is asked now.
  uint64_t dialled() const { return dialled_; }
  void close(Task& task);

 private:
  Result<std::shared_ptr<KafkaConnection>> connect(Task& task, Instant deadline);

  Cluster& cluster_;
  std::string key_;
  protocol::CoordinatorType type_;
  /// Its own: a join that waits would hold up fetches.
  std::shared_ptr<KafkaConnection> connection_;
  uint64_t dialled_ = 0;
  /// Held by a request or a heartbeat while it looks up the coordinator.
  Mutex dialing_;
};

}  // namespace taffrail::client
