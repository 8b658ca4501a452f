// Announces the leaderships of a shard to all other shards and brokers, and learns theirs.
#include "base/plant.h"
#include "controller/setting_keys.h"
#include "node/shard.h"
#include "node/txn_exchange.h"

namespace taffrail {

void BrokerShard::learn_leaders(std::span<const Leaders::Update> updates) {
  txn_exchange_->on_routes_changed();
  for (const auto& [key, leadership] : updates) {
    const bool bug_m66 = PLANT("M66 a restarted broker is still named as the leader");
    if (!leaders_.update(key, leadership) || leadership.leader != config_.id || !is_mine(key) ||
        bug_m66)
      continue;
    // Left over from our previous process. Announce that we do not lead, or others keep naming us
    // until somebody is elected.
    leader_versions_[key] = leadership.version + 1;
    announce(key, {leadership.epoch, kNoBroker, leader_versions_[key], leadership.in_sync});
  }
}

void BrokerShard::on_leadership(Partition& partition) {
  const PartitionKey key = partition.key();
  if (!partition.is_leader()) {
    // Retract our announced leadership even if there is no successor yet.
    const Leadership* known = leaders_.find(key);
    if (known == nullptr || known->leader != config_.id) return;
    announce(key, {known->epoch, kNoBroker, ++leader_versions_[key], known->in_sync});
  } else {
    announce(key, {partition.epoch(), config_.id, ++leader_versions_[key], partition.in_sync()});
  }
  // A pass of run_movers() visits every partition, so thousands of elections must not each start
  // one.
  const PartitionRecord* record = cluster_->image().find_partition(key);
  if (record == nullptr || record->moving() || !takes_replicas(cluster_->image(), config_.id))
    movers_wake_.notify_all();
}

void BrokerShard::announce(const PartitionKey& key, Leadership leadership) {
  leaders_.update(key, std::move(leadership));
  txn_exchange_->on_routes_changed();
  announce_.insert(key);
  announce_wake_.notify_all();
}

// A new link carries the full state, but updates go only to registered brokers. A broker that
// registers after its link came up has missed the updates in between.
void BrokerShard::send_leaders_to_new_brokers() {
  const auto& brokers = cluster_->image().brokers();
  std::erase_if(brokers_seen_, [&](BrokerId id) { return !brokers.contains(id); });
  const bool bug_m40 = PLANT("M40 a newly registered broker is not sent the leaders");
  for (const auto& [id, broker] : brokers)
    if (brokers_seen_.insert(id).second && id != config_.id && !bug_m40)
      peers_.send(id, PeerKind::kLeaders, {Leaders::encode(leaders_.all())});
}

void BrokerShard::run_announcer(Task& task) {
  while (!task.cancelled()) {
    if (announce_.empty()) {
      if (!announce_wake_.wait(task)) return;
      continue;
    }
    std::vector<Leaders::Update> updates;
    for (const PartitionKey& key : announce_)
      if (const Leadership* known = leaders_.find(key)) updates.push_back({key, *known});
    announce_.clear();
    // Shard 0 knows before it sends: a link that comes up meanwhile starts with all that shard 0
    // knows.
    for (const Remote<BrokerShard>& other : shards_)
      if (other.shard() != runtime_.shard())
        other.post(runtime_, [updates](BrokerShard& s) { s.learn_leaders(updates); });
    const Slice body = Leaders::encode(updates);
    for (const auto& [id, broker] : cluster_->image().brokers())
      if (id != config_.id) peers_.send(id, PeerKind::kLeaders, {body});
    // Batch the changes of the next few milliseconds, so that mass failover takes few messages.
    if (!runtime_.sleep_for(task, 5_ms)) return;
  }
}

}  // namespace taffrail
