#include "cli/waiting.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::cli {

std::string why_silent(const client::Cluster& cluster, const client::TopicPartition& at) {
  const client::TopicView* topic = cluster.find_topic(at.topic);
  const client::PartitionView* partition = topic == nullptr ? nullptr : topic->find(at.partition);
  if (partition == nullptr || partition->leader != kNoBroker) return "";
  const auto alive = std::ranges::count_if(partition->replicas, [&](BrokerId id) {
    return cluster.brokers().contains(id) && std::ranges::count(partition->offline, id) == 0;
  });
  return fmt::format("{} has no leader: {} of its {} {} alive", at.text(), alive,
                     partition->replicas.size(), alive == 1 ? "replicas is" : "replicas are");
}

void to_the_end(Task& task, Runtime& runtime, const std::function<void(Task&)>& body) {
  Scope scope;
  runtime.spawn(scope, "cli/last words", body);
  scope.join(task);
}

}  // namespace taffrail::cli
