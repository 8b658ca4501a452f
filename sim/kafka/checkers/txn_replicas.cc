#include "sim/kafka/checkers/txn_replicas.h"

#include "coordinator/kinds.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/drills/stuck.h"
#include "txn/service.h"

namespace taffrail::sim {
namespace {

std::optional<Violation> find_unfinished_on(BrokerShard& shard) {
  for (const txn::Service* coordinator : shard.coordinators().all<txn::Service>()) {
    if (!coordinator->partition().is_leader()) continue;
    for (const auto& [id, transaction] : coordinator->table().all())
      if (id != kStuckName &&
          (transaction.status == txn::Status::kOngoing || transaction.is_being_ended()))
        return violated("I-T4 all ends",
                        "the transaction of {} is still {} on broker {}, long after its timeout",
                        id, txn::status_name(transaction.status), shard.id().value)
            .about(subject::transactional_id(std::string(id)))
            .about(subject::log(coordinator->partition().key().text()));
  }
  for (const Partition* partition : shard.partitions()) {
    const auto open = partition->producer_table().oldest_open();
    if (!open || !partition->is_leader()) continue;
    ProducerId owner = kNoProducer;
    for (const auto& [id, producer] : partition->producer_table().applied())
      if (producer.open == *open) owner = id;
    return violated("I-T4 all ends",
                    "{}-{} has a transaction of producer {} open since offset {} on broker {}",
                    partition->topic_name(), partition->key().partition, owner.value, open->value,
                    shard.id().value)
        .about(subject::producer(owner.value))
        .about(subject::offsets(partition->key().text(), open->value, open->value));
  }
  return std::nullopt;
}

/// Each batch of this log holds one record. Compacted ones lack the steps between them.
std::optional<Violation> apply_if_legal(txn::Table& table, const Entry& entry, bool compacted) {
  const txn::Table before = table;
  const auto batch = BatchView::parse(entry.payload);
  if (!batch || !table.apply(*batch))
    return violated("I-S5 replay", "entry {} cannot be read", entry.meta.index.value)
        .about(entry_at(entry.meta.index.value));
  if (compacted) return std::nullopt;
  for (const auto& [id, next] : table.all()) {
    const txn::Transaction* known = before.find(id);
    if ((known == nullptr || *known != next) && !txn::may_follow(known, &next))
      return violated("I-T11 legal transitions", "entry {} takes {} from {} to {}",
                      entry.meta.index.value, id,
                      known == nullptr ? "nothing" : txn::status_name(known->status),
                      txn::status_name(next.status))
          .about(entry_at(entry.meta.index.value))
          .about(subject::transactional_id(std::string(id)));
  }
  return std::nullopt;
}

/// Says nothing of a log that cannot be read from its first entry.
std::optional<Violation> replay_transactions(Task& task, const txn::Service& coordinator) {
  const txn::Table live = coordinator.table();
  const LogIndex last = coordinator.partition().applied().index;
  txn::Table replayed;
  Log& log = coordinator.partition().log();
  const LogIndex first = log.first_index();
  const auto batches = read_for_replay(task, log, last);
  if (!batches) return std::nullopt;
  for (const Entry& entry : *batches)
    if (auto wrong = apply_if_legal(replayed, entry, entry.meta.index < first)) return wrong;
  if (replayed == live) return std::nullopt;
  return Violation("I-S5 replay", "the transactions are not those that the log gives");
}

}  // namespace

std::optional<Violation> find_unfinished_transaction(SimCluster& cluster) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (BrokerShard* shard : cluster.node(i)->shards())
      if (auto found = find_unfinished_on(*shard)) return found;
  }
  return std::nullopt;
}

std::vector<Violation> check_transaction_replicas(SimCluster& cluster) {
  std::vector<Violation> found;
  std::map<std::pair<PartitionKey, LogIndex>, txn::Table> tables;
  const auto check_shard = [&](Task& task, BrokerShard& shard) {
    const std::vector<txn::Service*> coordinators = shard.coordinators().all<txn::Service>();
    std::vector<std::shared_ptr<void>> held;
    for (const txn::Service* one : coordinators)
      held.push_back(shard.find_partition(one->partition().key())->hold());
    for (const txn::Service* one : coordinators) {
      const Partition& partition = one->partition();
      std::optional<Violation> wrong = replay_transactions(task, *one);
      const auto first =
          tables.try_emplace({partition.key(), partition.applied().index}, one->table()).first;
      if (!wrong && first->second != one->table())
        wrong =
            Violation("I-S5 replay", "another replica has other transactions at the same entry");
      if (!wrong) continue;
      wrong->place = fmt::format("{}-{} on broker {}", partition.topic_name(),
                                 partition.key().partition, shard.id().value);
      found.push_back(in_partition(*std::move(wrong), partition.key().text()));
    }
  };
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    inspect_on(cluster.world(), cluster.broker(i), [&](Task& task, Runtime&) {
      for (BrokerShard* shard : cluster.node(i)->shards()) check_shard(task, *shard);
    });
  }
  return found;
}

}  // namespace taffrail::sim
