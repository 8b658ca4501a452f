#include "client/retry.h"

#include <algorithm>

namespace taffrail::client {

bool is_temporary(const Error& error, Repeat repeat) {
  switch (error.code) {
    case Errc::kUnavailable:
    case Errc::kNotLeader:
      return true;
    case Errc::kTimedOut:
    case Errc::kClosed:
      return repeat != Repeat::kAtMostOnce;
    case Errc::kCorrupt:
      return repeat == Repeat::kInSession;
    case Errc::kFenced:
    case Errc::kNotFound:
    case Errc::kOutOfRange:
    case Errc::kBusy:
      return repeat == Repeat::kWithNewMetadata;
    default:
      return false;
  }
}

std::unexpected<Error> as_retriable(const Error& error) {
  const protocol::ErrorCode code = kafka_code(error);
  const bool may_succeed =
      code == protocol::ErrorCode::kNone ? is_temporary(error) : protocol::is_retriable(code);
  return fail(may_succeed ? Errc::kUnavailable : error.code, error);
}

std::optional<BrokerId> next_broker(Task& task, Cluster& cluster, std::optional<BrokerId> last,
                                    Instant deadline, const Endpoint& failed) {
  if (!last) (void)cluster.refresh(task, {}, deadline);
  const auto& all = cluster.brokers();
  const auto next = std::find_if(all.upper_bound(last.value_or(kNoBroker)), all.end(),
                                 [&](const auto& one) { return one.second.at != failed; });
  return next == all.end() ? std::nullopt : std::optional(next->first);
}

}  // namespace taffrail::client
