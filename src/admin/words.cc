#include "admin/words.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/printable.h"
#include "base/text/strings.h"

namespace taffrail::admin {

std::string broker_name(BrokerId id) { return fmt::format("broker {}", id.value); }

std::string partition_name(const std::string& topic, const client::PartitionView& p) {
  return fmt::format("{}-{}", printable(topic), p.index);
}

std::string some_of(std::vector<BrokerId> brokers, size_t count) {
  std::ranges::sort(brokers);
  if (count >= brokers.size()) return "broker " + list_of(brokers);
  if (count > 1) return fmt::format("{} of the brokers {}", count, list_of(brokers));
  const BrokerId last = brokers.back();
  brokers.pop_back();
  return fmt::format("broker {} or {}", list_of(brokers), last.value);
}

std::string partitions_text(const std::vector<client::TopicPartition>& partitions) {
  std::string out;
  const std::string* topic = nullptr;
  for (const auto& at : partitions) {
    if (topic == nullptr || *topic != at.topic) append_item(out, at.topic);
    topic = &at.topic;
    out += fmt::format(" {}", at.partition);
  }
  return out;
}

std::string few_replicas_text(size_t replicas, std::string_view topic) {
  return fmt::format(
      "with {}, one stopped broker ends reads and writes of a partition. On three or more brokers, "
      "`taffrail topic alter {} --replicas 3` prevents that",
      replicas == 1 ? "1 replica" : "2 replicas", printable(topic));
}

}  // namespace taffrail::admin
