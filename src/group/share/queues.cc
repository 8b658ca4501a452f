#include "group/share/queues.h"

#include <algorithm>

namespace taffrail::group {

bool ShareQueues::OfTopic::keeps(int32_t partition) const {
  const auto it = partitions.find(partition);
  return it != partitions.end() && !(it->second && it->second->drops);
}

bool ShareQueues::OfTopic::keeps_any() const {
  return std::ranges::any_of(
      partitions, [](const auto& queue) { return !queue.second || !queue.second->drops; });
}

ShareQueues::ShareQueues(const std::optional<Value>& value) {
  if (!value) return;
  last_serial_ = value->last_serial;
  const auto add = [this](const auto& stored, const std::optional<QueueOrder>& order) -> OfTopic& {
    OfTopic& topic = topics_[stored.topic_id];
    topic.name = stored.topic_name;
    if constexpr (requires { stored.first_partition_count; })
      topic.first_partition_count = stored.first_partition_count;
    for (const int32_t partition : stored.partitions) topic.partitions[partition] = order;
    return topic;
  };
  for (const Value::Topic& stored : value->initialized_topics) add(stored, std::nullopt);
  for (const Value::Topic& stored : value->initializing_topics) {
    OfTopic& topic = add(stored, QueueOrder{});
    for (const Value::Opening& opening : stored.openings)
      topic.partitions[opening.partition] = {opening.serial, false, opening.start, opening.offset};
  }
  for (const Value::DeletingTopic& stored : value->deleting_topics)
    add(stored, QueueOrder{.serial = stored.serial, .drops = true});
  std::erase_if(topics_, [](const auto& topic) { return topic.second.partitions.empty(); });
}

std::optional<ShareQueues::Value> ShareQueues::value() const {
  if (topics_.empty()) return std::nullopt;
  Value out;
  out.last_serial = last_serial_;
  for (const auto& [id, topic] : topics_) {
    Value::Topic open{.topic_id = id,
                      .topic_name = topic.name,
                      .first_partition_count = topic.first_partition_count};
    Value::Topic opening = open;
    Value::DeletingTopic dropping{.topic_id = id, .topic_name = topic.name};
    for (const auto& [partition, order] : topic.partitions) {
      if (!order) {
        open.partitions.push_back(partition);
      } else if (order->drops) {
        dropping.partitions.push_back(partition);
        dropping.serial = order->serial;  // drop() gives all of a topic the same.
      } else {
        opening.partitions.push_back(partition);
        opening.openings.push_back({partition, order->serial, order->start, order->offset, {}});
      }
    }
    if (!open.partitions.empty()) out.initialized_topics.push_back(std::move(open));
    if (!opening.partitions.empty()) out.initializing_topics.push_back(std::move(opening));
    if (!dropping.partitions.empty()) out.deleting_topics.push_back(std::move(dropping));
  }
  return out;
}

void ShareQueues::take_serial(LogIndex applied, int64_t skip) {
  last_serial_ = std::max(last_serial_, static_cast<int64_t>(applied.value)) + 1 + skip;
}

ShareQueues::OfTopic& ShareQueues::come_to(const Topic& topic) {
  OfTopic& known = topics_[topic.id];
  known.name = topic.name;
  if (!known.keeps_any()) known.first_partition_count = topic.partitions;
  return known;
}

void ShareQueues::open(const Topic& topic, int32_t partition, QueueStart start, Offset offset) {
  come_to(topic).partitions[partition] = {last_serial_, false, start, offset};
}

void ShareQueues::open_missing(const Topic& topic) {
  if (!lacks_queues(topic)) return;
  OfTopic& known = come_to(topic);
  for (int32_t partition = 0; partition < topic.partitions; ++partition) {
    if (known.keeps(partition)) continue;
    const bool is_added = partition >= known.first_partition_count;
    known.partitions[partition] = {last_serial_, false,
                                   is_added ? QueueStart::kEarliest : QueueStart::kByPolicy};
  }
}

// A queue that is still opening is dropped too, because its order may be on its way.
void ShareQueues::drop(const TopicId& topic) {
  auto& partitions = topics_.at(topic).partitions;
  for (auto& [partition, order] : partitions) order = {.serial = last_serial_, .drops = true};
}

bool ShareQueues::confirm(const PartitionKey& key, int64_t serial) {
  const auto topic = topics_.find(key.topic);
  if (topic == topics_.end()) return false;
  auto& partitions = topic->second.partitions;
  const auto queue = partitions.find(key.partition);
  if (queue == partitions.end() || !queue->second) return false;
  if (queue->second->serial != serial) return false;
  if (queue->second->drops)
    partitions.erase(queue);
  else
    queue->second.reset();
  if (partitions.empty()) topics_.erase(topic);
  return true;
}

bool ShareQueues::lacks_queues(const Topic& topic) const {
  const auto known = topics_.find(topic.id);
  for (int32_t partition = 0; partition < topic.partitions; ++partition)
    if (known == topics_.end() || !known->second.keeps(partition)) return true;
  return false;
}

bool ShareQueues::reads(const PartitionKey& key) const {
  const auto found = topics_.find(key.topic);
  if (found == topics_.end()) return false;
  const OfTopic& known = found->second;
  return known.keeps(key.partition) ||
         (key.partition >= known.first_partition_count && known.keeps_any());
}

std::vector<int32_t> ShareQueues::open_partitions(const TopicId& topic) const {
  std::vector<int32_t> open;
  if (const auto known = topics_.find(topic); known != topics_.end())
    for (const auto& [partition, order] : known->second.partitions)
      if (!order) open.push_back(partition);
  return open;
}

std::map<PartitionKey, QueueOrder> ShareQueues::orders() const {
  std::map<PartitionKey, QueueOrder> out;
  for (const auto& [id, topic] : topics_)
    for (const auto& [partition, order] : topic.partitions)
      if (order) out.emplace_hint(out.end(), PartitionKey{id, partition}, *order);
  return out;
}

}  // namespace taffrail::group
