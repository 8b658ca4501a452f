// Which errors are temporary, and the one loop in which clients repeat a request.
#pragma once

#include <optional>

#include "client/metadata.h"

namespace taffrail::client {

/// What a caller can afford to repeat. Each kind repeats at least what kAtMostOnce does.
enum class Repeat : uint8_t {
  kAtMostOnce,   ///< A change. It is repeated only after an error that shows that it had no effect.
  kAtLeastOnce,  ///< A read or an idempotent change. It is also repeated after a lost response.
  /// As kAtLeastOnce, and also after a response that cannot be read. A member of a group or a
  /// transaction would otherwise lose its place for one damaged connection.
  kInSession,
  /// As kAtLeastOnce, and also after errors that a lagging broker or stale metadata may cause. The
  /// caller asks for new metadata first, which shows whether the topic is really gone.
  kWithNewMetadata,
};

/// Whether the same request may succeed later, and `repeat` allows sending it again.
bool is_temporary(const Error& error, Repeat repeat = Repeat::kAtLeastOnce);

/// For a caller that may repeat the request and has forgotten the leader: gives the error the code
/// kUnavailable if the response was lost, or if Kafka calls the broker's error retriable.
std::unexpected<Error> as_retriable(const Error& error);

/// The first and the longest pause between two attempts.
struct Pauses {
  Duration min;
  Duration max;
};

/// Calls `attempt()`, which returns a Result, until it succeeds or `is_worth_repeating(error)` is
/// false. Makes at least one attempt, and begins none after `deadline`. The pauses double, with
/// jitter. Errors: that of the last attempt; kCancelled.
template <class Attempt, class Test>
auto retry_if(Task& task, Runtime& runtime, Pauses pauses, Instant deadline, Attempt attempt,
              Test is_worth_repeating) -> decltype(attempt()) {
  for (Backoff pause(runtime, pauses.min, pauses.max);;) {
    auto result = attempt();
    if (result) return result;
    const Instant next = runtime.now() + pause.next();
    if (!is_worth_repeating(result.error()) || next >= deadline) return result;
    TRY(runtime.sleep_until(task, next));
  }
}

/// The same, with the pauses of the cluster's options.
template <class Attempt, class Test>
auto retry_if(Task& task, Cluster& cluster, Instant deadline, Attempt attempt,
              Test is_worth_repeating) {
  const Pauses pauses{cluster.options().backoff_min, cluster.options().backoff_max};
  return retry_if(task, cluster.runtime(), pauses, deadline, attempt, is_worth_repeating);
}

/// Repeats `attempt` while its error is temporary.
template <class Attempt>
auto retry(Task& task, Cluster& cluster, Repeat repeat, Instant deadline, Attempt attempt) {
  return retry_if(task, cluster, deadline, attempt,
                  [repeat](const Error& error) { return is_temporary(error, repeat); });
}

/// The broker to ask after `last` has failed, because a broker that responds may still be cut off
/// from the others. Nothing stands for any broker, and begins and ends each round. At the beginning
/// of a round it asks for the brokers, until `deadline`. It skips the broker at `failed`.
std::optional<BrokerId> next_broker(Task& task, Cluster& cluster, std::optional<BrokerId> last,
                                    Instant deadline, const Endpoint& failed = {});

}  // namespace taffrail::client
