#include "pipe/retention.h"

#include <fmt/core.h>

#include "base/text/numbers.h"
#include "client/admin/admin.h"

namespace taffrail::pipe {

void RetentionCheck::open(Task& task) {
  constexpr int64_t kDefaultRetentionMs = 7 * 86'400'000;
  const auto configs = client::Admin(cluster_).describe_topic(
      task, options_.output, cluster_.runtime().now() + options_.request_timeout);
  is_assumed_ = !configs;
  retention_ms_ = kDefaultRetentionMs;
  if (!configs) return;
  std::map<std::string, std::string> values;
  for (const client::ConfigEntry& entry : *configs) values[entry.name] = entry.value.value_or("");
  const bool expires = values["cleanup.policy"].contains("delete") &&
                       values["message.timestamp.type"] != "LogAppendTime";
  retention_ms_ = expires ? parse_number(values["retention.ms"]).value_or(-1) : -1;
}

void RetentionCheck::advance() {
  oldest_kept_ms_ = retention_ms_ < 0 ? 0 : cluster_.runtime().wall_now().ms - retention_ms_;
}

void RetentionCheck::report(Task& task) {
  options_.report(
      task,
      fmt::format(
          "results keep their timestamps, and some are older than {}retention.ms={} of topic {}, "
          "which may delete them at once; raise it, or set message.timestamp.type=LogAppendTime",
          is_assumed_ ? "the presumed " : "", retention_ms_, options_.output));
  retention_ms_ = -1;
  advance();
}

}  // namespace taffrail::pipe
