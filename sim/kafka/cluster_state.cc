#include "sim/kafka/cluster_state.h"

#include <fmt/core.h>

#include <map>

#include "base/printable.h"
#include "base/text/strings.h"
#include "consensus/driver/driver.h"
#include "coordinator/kinds.h"
#include "group/service.h"
#include "node/shard/shard.h"
#include "partition/partition.h"
#include "sim/kafka/cluster.h"
#include "txn/service.h"

namespace taffrail::sim {
namespace {

std::string raft_state(const std::string& node, const RaftGroup& group) {
  const auto& raft = group.raft();
  return fmt::format("  {}  {} in term {}{}; entries: last {}, durable {}, committed {}", node,
                     role_name(raft.role()), raft.term().value, raft.in_doubt() ? ", in doubt" : "",
                     raft.log().last().index.value, raft.durable().value, raft.commit().value);
}

std::string replica_state(const std::string& node, const Partition& partition) {
  const ReadView view = partition.view();
  std::string text =
      fmt::format("{}; offsets: start {}, stable {}, high watermark {}, end {}\n",
                  raft_state(node, *partition.group()), view.log_start.value,
                  view.last_stable.value, view.high_watermark.value, view.log_end.value);
  for (const Partition::ProducerView& one : partition.producers())
    text += fmt::format(
        "      producer {}: epoch {}, sequence {}{}\n", one.id.value, one.epoch.value,
        one.last_sequence.value,
        one.open == kNoOffset ? "" : fmt::format(", in a transaction from {}", one.open.value));
  return text;
}

std::string groups_state(const std::string& node, const group::Table& table) {
  std::string text;
  for (const auto& [id, stored] : table.groups()) {
    const size_t members = (stored.state ? stored.state->members.size() : 0) +
                           stored.consumers.members.size() + stored.streams.members.size();
    text += fmt::format("group {}, at {}: {}\n", printable(id), node, count_of(members, "member"));
    for (const auto& [at, value] : stored.offsets)
      text +=
          fmt::format("  {}  committed {}\n",
                      printable(at.topic) + fmt::format("-{}", at.partition), value.offset.value);
  }
  for (const auto& [id, stored] : table.shares())
    text += fmt::format("share group {}, at {}: {}\n", printable(id), node,
                        count_of(stored.members.size(), "member"));
  return text;
}

std::string transactions_state(const std::string& node, const txn::Table& table) {
  std::string text;
  for (const auto& [id, one] : table.all())
    text += fmt::format("transaction {}, at {}: {}, producer {}, epoch {}, {}\n", printable(id),
                        node, txn::status_name(one.status), one.producer.producer.value,
                        one.producer.epoch.value, count_of(one.partitions.size(), "partition"));
  return text;
}

}  // namespace

std::string print_state(SimCluster& cluster) {
  std::string nodes, metadata, coordinated;
  std::map<std::pair<std::string, int32_t>, std::string> logs;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    const std::string& name = cluster.world().name(cluster.broker(i));
    Node* node = cluster.node(i);
    append_item(nodes, name + (node == nullptr                             ? " is down"
                               : cluster.world().paused(cluster.broker(i)) ? " is paused"
                               : cluster.serving(i)                        ? " serves"
                                                                           : " does not serve"));
    if (!cluster.serving(i)) continue;
    if (const RaftGroup* group = node->find_group(kMetadataPartition))
      metadata += raft_state(name, *group) + "\n";
    for (const Partition* partition : node->partitions())
      if (partition->group() != nullptr)
        logs[{partition->topic_name(), partition->key().partition}] +=
            replica_state(name, *partition);
    for (BrokerShard* shard : node->shards()) {
      for (const group::Service* service : shard->coordinators().all<group::Service>())
        if (service->partition().is_leader()) coordinated += groups_state(name, service->table());
      for (const txn::Service* service : shard->coordinators().all<txn::Service>())
        if (service->partition().is_leader())
          coordinated += transactions_state(name, service->table());
    }
  }
  std::string text = nodes + "\nmetadata\n" + metadata;
  for (const auto& [at, replicas] : logs)
    text += fmt::format("{}-{}\n{}", at.first, at.second, replicas);
  return text + coordinated;
}

}  // namespace taffrail::sim
