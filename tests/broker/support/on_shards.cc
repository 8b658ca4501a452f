#include "broker/support/on_shards.h"

#include "coordinator/kinds.h"
#include "group/service.h"
#include "node/shard/shard.h"

namespace taffrail::test {

std::vector<const group::Service*> group_services_of(Node& node) {
  std::vector<const group::Service*> all;
  for (BrokerShard* shard : node.shards())
    for (const group::Service* groups : shard->coordinators().all<group::Service>())
      all.push_back(groups);
  return all;
}

void begin_transfer(Node& node, const PartitionKey& key, const ReplicaId& to) {
  for (BrokerShard* shard : node.shards())
    shard->run("transfer", [=](Task&) {
      if (Partition* partition = shard->find_partition(key))
        partition->group()->transfer_leadership(to);
    });
}

void begin_topic_check(Node& node, const TopicId& topic,
                       std::shared_ptr<TopicChecks::Round>& round) {
  BrokerShard* shard = node.shards().front();
  shard->run("check",
             [shard, topic, &round](Task&) { round = shard->topic_checks().check(topic); });
}

}  // namespace taffrail::test
