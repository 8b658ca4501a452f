// A shard's side of a cut. A partition that cannot take a step is left out of the answer.
#include <algorithm>

#include "coordinator/kinds.h"
#include "partition/queues/queues.h"
#include "tier/backup/steward.h"
#include "txn/service.h"

namespace taffrail::tier::backup {
namespace {

/// Deletions wait so long for the uploads of a backup.
constexpr Duration kKeptForUpload = 10_s;

Partition* find_led(BrokerContext& broker, const PartitionKey& key) {
  Partition* p = broker.find_partition(key);
  const bool is_ready = p != nullptr && p->is_leader() && p->log_start_is_current() &&
                        !p->awaits_producer_table() && !p->tiering().is_unsure();
  return is_ready ? p : nullptr;
}

void read_start(Partition& partition, Instant now, TierReply& reply) {
  const Offset start = partition.view().log_start;
  partition.tiering().keep_for_backup(now + kKeptForUpload);
  // Any record of a lost queue may be unfinished.
  for (const auto& [group, queue] : partition.queues().table().queues())
    reply.queues.push_back(
        {group, partition.key(), queue.lost ? start : std::max(start, queue.first_unfinished())});
}

// A hold waits for the markers of all topics, which the relay would delay for longer than it lasts.
void send_markers_directly(BrokerContext& broker) {
  const auto is_transactional = [](const Partition::ProducerView& producer) {
    return producer.open != kNoOffset || producer.coordinator != Term{};
  };
  for (Partition* partition : broker.partitions())
    if (partition->config().is_relayed && partition->is_leader() &&
        std::ranges::any_of(partition->producers(), is_transactional))
      partition->group()->go_direct();
}

bool await_markers(Task& task, BrokerContext& broker, const PartitionKey& key, Instant deadline) {
  Runtime& runtime = broker.runtime();
  while (const txn::Service* coordinator = broker.coordinators().find<txn::Service>(key)) {
    if (coordinator->has_marked_commits()) return true;
    if (runtime.now() >= deadline || !runtime.sleep_for(task, 1_ms)) break;
  }
  return false;
}

}  // namespace

TierReply serve_cut_step(Task& task, BrokerContext& broker, const TierRequest& request,
                         Instant deadline) {
  const Action step = request.action;
  const Instant asked = broker.runtime().now();
  // One slow partition must not cost the answers of the others.
  const Instant give_up = deadline - (deadline - asked) / 4;
  TierReply reply;
  if (step == Action::kStarts) send_markers_directly(broker);
  // All holds begin or end before the first wait.
  std::vector<PartitionKey> keys;
  for (const TopicId& topic : request.topics)
    for (PartitionKey key{topic, 0}; broker.controller().image().find_partition(key) != nullptr;
         ++key.partition) {
      if (txn::Service* coordinator = broker.coordinators().find<txn::Service>(key)) {
        if (step == Action::kHold) coordinator->begin_hold(request.cut, deadline);
        if (step == Action::kRelease && !coordinator->end_hold(request.cut)) continue;
      }
      if (find_led(broker, key) != nullptr) keys.push_back(key);
    }
  for (const PartitionKey& key : keys) {
    if (step == Action::kHold && !await_markers(task, broker, key, give_up)) continue;
    Partition* partition = find_led(broker, key);
    if (partition == nullptr) continue;
    const std::shared_ptr<void> held = partition->hold();
    const Term term = partition->epoch();
    if (step == Action::kStarts) read_start(*partition, asked, reply);
    if (step == Action::kEnds && partition->wait_for_cached(task, give_up)) continue;
    // The heartbeats that confirm one partition also confirm the others of the same brokers.
    if (step == Action::kRelease && partition->confirm_leads(task, asked, give_up)) continue;
    if (find_led(broker, key) == partition && partition->epoch() == term)
      reply.partitions.push_back(describe_partition(*partition));
  }
  return reply;
}

}  // namespace taffrail::tier::backup
