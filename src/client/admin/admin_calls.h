// How the admin calls build their requests.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "client/metadata.h"
#include "client/retry.h"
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

// As retry(), for a change that needs the newest format level. A new cluster raises its
// level moments after its start, and reports UNSUPPORTED_VERSION until then.
template <class Attempt>
auto until_level_allows(Task& task, Cluster& cluster, Instant deadline, Attempt attempt)
    -> decltype(attempt()) {
  const Instant give_up = std::min(deadline, cluster.runtime().now() + 5_s);
  for (;;) {
    auto result = retry(task, cluster, Repeat::kAtMostOnce, deadline, attempt);
    const Instant next = cluster.runtime().now() + 200_ms;
    if (result || kafka_code(result.error()) != protocol::ErrorCode::kUnsupportedVersion ||
        next >= give_up)
      return result;
    TRY(cluster.runtime().sleep_until(task, next));
  }
}

}  // namespace taffrail::client::calls
