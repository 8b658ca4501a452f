#include "admin/retiring.h"

#include <fmt/core.h>

#include "admin/words.h"

namespace taffrail::admin {

using client::BrokerHealth;
using client::PartitionView;

std::vector<std::string> without_heir(const std::vector<BrokerHealth>& brokers,
                                      const std::vector<client::TopicView>& topics,
                                      BrokerId leaving) {
  std::vector<std::string> stuck;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      if (lists(p.replicas, leaving) &&
          std::ranges::none_of(brokers, [&](const BrokerHealth& other) {
            return other.alive && other.retire == "none" && !lists(p.replicas, other.broker.id);
          }))
        stuck.push_back(partition_name(topic.name, p));
  return stuck;
}

std::string nowhere_text(const std::vector<std::string>& stuck, BrokerId leaving) {
  return fmt::format(
      "{} partition(s), including {}, cannot be moved: every other broker is down, is being "
      "drained or decommissioned, or already has a replica. Start or add a broker, or cancel with "
      "`taffrail cluster decommission {} --undo`",
      stuck.size(), stuck.front(), leaving.value);
}

}  // namespace taffrail::admin
