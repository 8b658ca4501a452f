#include "query/hidden_records.h"

#include <algorithm>

#include "base/text/strings.h"
#include "client/admin/txn_admin.h"

namespace taffrail::query {

std::string describe_hidden(Task& task, client::Cluster& cluster, std::span<const Unread> unread,
                            Instant deadline) {
  std::map<BrokerId, std::vector<client::TopicPartition>> by_leader;
  for (const Unread& each : unread)
    if (const client::TopicView* topic = cluster.find_topic(each.at.topic))
      if (const client::PartitionView* partition = topic->find(each.at.partition))
        by_leader[partition->leader].push_back(each.at);
  client::TxnAdmin admin(cluster);
  std::map<std::pair<client::TopicPartition, Offset>, ProducerId> producers;
  for (const auto& [leader, partitions] : by_leader)
    if (const auto open = admin.open_at(task, leader, partitions, deadline))
      for (const client::OpenTxn& each : *open) producers[{each.in, each.first}] = each.producer;
  if (producers.empty()) return {};

  // The reader may lack the right to know the transactional id.
  std::map<ProducerId, std::string> ids;
  if (const auto listed = admin.list(task, /*only_open=*/true, deadline))
    for (const client::TxnDescription& each : *listed) ids[each.producer] = each.id;
  std::vector<std::string> parts;
  for (const Unread& each : unread) {
    const auto found = producers.find({each.at, each.begin});
    if (found == producers.end()) continue;
    const ProducerId producer = found->second;
    parts.push_back(fmt::format(
        "the open transaction {} hides offsets {} to {} of {}",
        ids.contains(producer) ? ids[producer] : fmt::format("of producer {}", producer.value),
        each.begin.value, each.end.value - 1, each.at.text()));
  }
  return joined_up_to(3, parts);
}

}  // namespace taffrail::query
