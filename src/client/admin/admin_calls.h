// How the admin calls build their requests, and when they repeat them.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "client/metadata.h"
#include "protocol/messages/incremental_alter_configs.h"

namespace taffrail::client::calls {

// The timeout for a request: the time until the deadline, from 1 ms to 1 minute.
inline int32_t timeout_ms(Runtime& runtime, Instant deadline) {
  return static_cast<int32_t>(std::clamp<int64_t>((deadline - runtime.now()).ms(), 1, 60'000));
}

template <class Answer>
Result<> verdict(const Answer& answer, std::string_view about) {
  return check_code(answer.error_code, about, answer.error_message.value_or(""));
}

// Sets these configs of one resource; those without a value go back to their default.
inline protocol::IncrementalAlterConfigsRequest alteration(
    protocol::ConfigResourceType type, const std::string& name,
    const std::map<std::string, std::optional<std::string>>& changes) {
  protocol::IncrementalAlterConfigsRequest request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = type;
  resource.resource_name = name;
  for (const auto& [key, value] : changes) {
    auto& config = resource.configs.emplace_back();
    config.name = key;
    config.config_operation =
        value ? protocol::AlterConfigOp::kSet : protocol::AlterConfigOp::kDelete;
    config.value = value;
  }
  return request;
}

inline bool is_unsettled(Errc code) {
  return code == Errc::kUnavailable || code == Errc::kNotLeader;
}

// Repeats `attempt` while it fails with a retriable error.
template <class Attempt>
auto until_settled(Task& task, Cluster& cluster, Instant deadline, Attempt attempt,
                   bool (*is_retriable)(Errc) = is_unsettled) -> decltype(attempt()) {
  Backoff pause = cluster.backoff();
  for (;;) {
    auto result = attempt();
    if (result) return result;
    const Instant next = cluster.runtime().now() + pause.next();
    if (!is_retriable(result.error().code) || next >= deadline) return result;
    TRY(cluster.runtime().sleep_until(task, next));
  }
}

// As until_settled(), for a change that needs the newest format level. A new cluster raises its
// level moments after its start, and reports UNSUPPORTED_VERSION until then.
template <class Attempt>
auto until_level_allows(Task& task, Cluster& cluster, Instant deadline, Attempt attempt)
    -> decltype(attempt()) {
  const Instant give_up = std::min(deadline, cluster.runtime().now() + 5_s);
  for (;;) {
    auto result = until_settled(task, cluster, deadline, attempt);
    const Instant next = cluster.runtime().now() + 200_ms;
    if (result || kafka_code(result.error()) != protocol::ErrorCode::kUnsupportedVersion ||
        next >= give_up)
      return result;
    TRY(cluster.runtime().sleep_until(task, next));
  }
}

// A read-only request may be retried whenever it got no response.
inline Errc again(Errc code) {
  return code == Errc::kTimedOut || code == Errc::kClosed ? Errc::kUnavailable : code;
}

}  // namespace taffrail::client::calls
