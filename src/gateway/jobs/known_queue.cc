#include "gateway/jobs/known_queue.h"

#include <fmt/core.h>

#include "client/admin/queue_admin.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway {

Outcome<std::vector<client::TopicPartition>> KnownQueue::partitions(Task& task) {
  Runtime& runtime = cluster_.runtime();
  const bool is_known = !partitions_.empty();
  if (is_known && runtime.now() < stale_at_) return partitions_;
  stale_at_ = Instant::never();  // Other takes go on with the old list.
  auto found = look_up(task, runtime.now() + (is_known ? 3_s : 15_s));
  stale_at_ = runtime.now() + kAgeMax;
  if (!found && found.error().code == rest::kRetriable && !partitions_.empty()) return partitions_;
  partitions_ = found.value_or(std::vector<client::TopicPartition>());
  return found;
}

Outcome<std::vector<client::TopicPartition>> KnownQueue::look_up(Task& task, Instant deadline) {
  client::QueueAdmin queues(cluster_);
  const client::QueueStates states = TRY(from_brokers(queues.states(task, name_, deadline)));
  if (states.empty()) {
    const auto described = queues.describe(task, name_, deadline);
    if (!described && described.error().code == Errc::kNotFound)
      return refuse(
          rest::kNotFound,
          fmt::format("There is no queue {}. Create it with `taffrail queue create`.", name_));
    TRY(from_brokers(described));
    return refuse(
        409,
        fmt::format("Queue {} has no topics, or this caller lacks the right Read on them.", name_));
  }
  std::vector<client::TopicPartition> found;
  std::vector<std::string> topics;
  for (const auto& [at, state] : states) {
    found.push_back(at);
    if (topics.empty() || topics.back() != at.topic) topics.push_back(at.topic);
  }
  TRY(from_brokers(cluster_.refresh(task, topics, deadline)));
  return found;
}

}  // namespace taffrail::gateway
