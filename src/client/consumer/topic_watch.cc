#include "client/consumer/topic_watch.h"

#include <set>

namespace taffrail::client {
namespace {

constexpr Duration kPollInterval = 5_s;
constexpr Duration kLookTimeout = 1_s;

}  // namespace

TopicWatch::Shape TopicWatch::shape_of(const std::string& topic) const {
  const TopicView* view = cluster_.find_topic(topic);
  if (view == nullptr) return {};
  return {view->id, static_cast<int32_t>(view->partitions.size())};
}

void TopicWatch::watch(const std::vector<std::string>& topics) {
  shapes_.clear();
  for (const std::string& topic : topics) shapes_[topic] = shape_of(topic);
  next_poll_ = cluster_.runtime().now() + kPollInterval;
}

std::vector<TopicWatch::Change> TopicWatch::poll(Task& task) {
  if (!shapes_.empty() && cluster_.runtime().now() >= next_poll_) {
    std::vector<std::string> topics;
    for (const auto& [topic, shape] : shapes_) topics.push_back(topic);
    // If no broker answers, the next poll tries again.
    (void)cluster_.refresh(task, topics, cluster_.runtime().now() + kLookTimeout);
    next_poll_ = cluster_.runtime().now() + kPollInterval;
  }
  std::vector<Change> changes;
  for (auto& [topic, shape] : shapes_) {
    const Shape now = shape_of(topic);
    if (now.partitions == 0 || (now.id == shape.id && now.partitions <= shape.partitions)) continue;
    changes.push_back({topic, shape, now});
    shape = now;
  }
  return changes;
}

bool TopicWatch::is_new(const TopicPartition& at) const {
  const auto known = shapes_.find(at.topic);
  return known == shapes_.end() || at.partition >= known->second.partitions ||
         shape_of(at.topic).id != known->second.id;
}

Result<> learn_partitions(Task& task, Cluster& cluster,
                          const std::vector<TopicPartition>& partitions) {
  Runtime& runtime = cluster.runtime();
  const Instant deadline = runtime.now() + kPollInterval;
  Backoff pause = cluster.backoff();
  for (bool first = true; runtime.now() < deadline; first = false) {
    std::set<std::string> lacking;
    for (const TopicPartition& at : partitions) {
      const TopicView* topic = cluster.find_topic(at.topic);
      if (first || topic == nullptr || std::ssize(topic->partitions) <= at.partition)
        lacking.insert(at.topic);
    }
    if (lacking.empty()) break;
    if (!first) TRY(runtime.sleep_for(task, pause.next()));
    (void)cluster.refresh(task, {lacking.begin(), lacking.end()}, runtime.now() + kLookTimeout);
  }
  return {};
}

}  // namespace taffrail::client
