#include "group/share/queues.h"

#include <algorithm>

#include "group/mirror_mark.h"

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
  awaited_.insert(value->awaited_topics.begin(), value->awaited_topics.end());
  const auto add = [this](const auto& stored, const std::optional<QueueOrder>& order) -> OfTopic& {
    OfTopic& topic = topics_[stored.topic_id];
    topic.name = stored.topic_name;
    if constexpr (requires { stored.first_partition_count; }) {
      topic.first_partition_count = stored.first_partition_count;
      const MirrorMark mark = MirrorMark::in(stored.unknown_tags);
      set_mirror_mark(stored.topic_id, mark.since, mark.round);
    }
    for (const int32_t partition : stored.partitions) topic.partitions[partition] = order;
    return topic;
  };
  for (const Value::Topic& stored : value->initialized_topics) add(stored, std::nullopt);
  for (const Value::Topic& stored : value->initializing_topics) {
    OfTopic& topic = add(stored, QueueOrder{});
    for (const Value::Opening& opening : stored.openings)
      topic.partitions[opening.partition] = {opening.serial, false, opening.start, opening.offset,
                                             opening.adopts};
  }
  for (const Value::DeletingTopic& stored : value->deleting_topics)
    add(stored, QueueOrder{.serial = stored.serial, .drops = true});
  std::erase_if(topics_, [](const auto& topic) { return topic.second.partitions.empty(); });
}

std::optional<ShareQueues::Value> ShareQueues::value(bool has_operations_format) const {
  Value out;
  if (has_operations_format) out.awaited_topics.assign(awaited_.begin(), awaited_.end());
  if (topics_.empty() && out.awaited_topics.empty()) return std::nullopt;
  out.last_serial = last_serial_;
  for (const auto& [id, topic] : topics_) {
    Value::Topic open{.topic_id = id,
                      .topic_name = topic.name,
                      .first_partition_count = topic.first_partition_count};
    MirrorMark{topic.mirror_since, topic.mirror_round}.add_to(open.unknown_tags);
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
        opening.openings.push_back({partition, order->serial, order->start, order->offset,
                                    order->adopts && has_operations_format});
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

bool ShareQueues::keeps_topic_named(const std::string& name) const {
  return std::ranges::any_of(topics_, [&](const auto& known) {
    return known.second.name == name && known.second.keeps_any();
  });
}

bool ShareQueues::awaits(const Topic& topic) const {
  return !topics_.contains(topic.id) &&
         (awaited_.contains(topic.name) || keeps_topic_named(topic.name));
}

void ShareQueues::await(const std::set<std::string>& names) {
  auto other = awaited_.begin();
  for (const std::string& name : names) {
    if (awaited_.contains(name) || keeps_topic_named(name)) continue;
    if (awaited_.size() >= kAwaitedMax) {
      while (other != awaited_.end() && names.contains(*other)) ++other;
      if (other == awaited_.end()) return;
      other = awaited_.erase(other);
    }
    awaited_.insert(name);
  }
}

void ShareQueues::set_mirror_mark(const TopicId& topic, int64_t since, int64_t round) {
  OfTopic& known = topics_.at(topic);
  known.mirror_since = since;
  known.mirror_round = round;
}

void ShareQueues::forget(const TopicId& topic) {
  const OfTopic gone = std::move(topics_.extract(topic).mapped());
  if (gone.keeps_any()) await({gone.name});
}

ShareQueues::OfTopic& ShareQueues::come_to(const Topic& topic) {
  const bool was_awaited = awaits(topic);
  awaited_.erase(topic.name);
  OfTopic& known = topics_[topic.id];
  known.name = topic.name;
  if (!known.keeps_any()) known.first_partition_count = was_awaited ? 0 : topic.partitions;
  return known;
}

void ShareQueues::open(const Topic& topic, int32_t partition, QueueStart start, Offset offset) {
  come_to(topic).partitions[partition] = {last_serial_, false, start, offset};
}

void ShareQueues::complete(const Topic& topic, int32_t partition, QueueStart start, Offset offset) {
  OfTopic& known = come_to(topic);
  if (known.keeps(partition)) return;
  if (partition >= known.first_partition_count) {
    start = QueueStart::kEarliest;
    offset = kNoOffset;
  }
  const bool adopts = !known.partitions.contains(partition);
  known.partitions[partition] = {last_serial_, false, start, offset, adopts};
}

void ShareQueues::open_missing(const Topic& topic) {
  for (int32_t partition = 0; partition < topic.partitions; ++partition)
    complete(topic, partition, QueueStart::kByPolicy);
}

// A queue that is still opening is dropped too, because its order may be on its way. So are those
// of a deleted topic of the same name, which would bring this one back as its successor.
void ShareQueues::drop(const TopicId& topic) {
  const std::string& name = topics_.at(topic).name;
  for (auto& [id, known] : topics_)
    if (known.name == name)
      for (auto& [partition, order] : known.partitions)
        order = {.serial = last_serial_, .drops = true};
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
