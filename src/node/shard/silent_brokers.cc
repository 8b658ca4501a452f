#include "node/shard/silent_brokers.h"

#include <map>

#include "consensus/driver/driver.h"

namespace taffrail {

void watch_silent_brokers(Task& task, BrokerContext& shard) {
  struct Contact {
    std::optional<Instant> heard;
    Instant report_at = Instant::never();
  };
  Runtime& runtime = shard.runtime();
  const Duration lag_max = shard.config().replica_lag_max;
  std::map<BrokerId, Contact> contacts;
  while (runtime.sleep_for(task, shard.config().housekeeping_interval / 4)) {
    if (shard.driver() == nullptr) continue;
    std::map<BrokerId, Contact> before = std::exchange(contacts, {});
    std::vector<BrokerId> silent;
    for (const auto& [node, record] : shard.controller().image().brokers()) {
      if (node == shard.id()) continue;
      // The driver forgets a broker whose link breaks, so a silence counts from the last change.
      Contact now{shard.driver()->last_heard(node), runtime.now() + lag_max};
      if (const auto known = before.find(node);
          known != before.end() && known->second.heard == now.heard)
        now.report_at = known->second.report_at;
      if (now.report_at < runtime.now()) {
        silent.push_back(node);
        now.report_at = Instant::never();
      }
      contacts.emplace(node, now);
    }
    for (const BrokerId node : silent)
      for (Partition* partition : shard.partitions()) partition->on_link_broken(node);
  }
}

}  // namespace taffrail
