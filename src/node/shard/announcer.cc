#include "node/shard/announcer.h"

#include <algorithm>

#include "base/check.h"

namespace taffrail {

void LeaderAnnouncer::join(const ClusterView& cluster) {
  CHECK(cluster_ == nullptr, "a shard joins its cluster once");
  cluster_ = &cluster;
  for (const auto& [id, broker] : cluster.image().brokers()) brokers_seen_.insert(id);
}

void LeaderAnnouncer::forget_topic(const TopicId& topic) {
  forget_leaders(topic);
  named_leader_.erase(named_leader_.lower_bound({topic, 0}),
                      named_leader_.upper_bound({topic, INT32_MAX}));
}

void LeaderAnnouncer::learn_leaders(std::span<const Leaders::Update> updates) {
  on_change_();
  for (const auto& [key, leadership] : updates) {
    if (leadership.leader == self_) named_leader_.insert(key);
    if (!leaders_.update(key, leadership) || leadership.leader != self_ || !is_mine(key)) continue;
    // Left over from our previous process. Announce that we do not lead, or others keep naming us
    // until somebody is elected.
    versions_[key] = leadership.version + 1;
    announce(key, {leadership.epoch, kNoBroker, versions_[key], leadership.in_sync});
  }
}

// A broker that still names this one as a leader may have no link to the successor, so it gets the
// correction from here.
Result<std::vector<Leaders::Update>> LeaderAnnouncer::receive_leaders(BrokerId from,
                                                                      ByteView body) {
  counts_.leader_bytes_received += body.size();
  std::vector<Leaders::Update> updates = TRY(Leaders::decode(body));
  std::vector<Leaders::Update> corrections;
  for (const auto& [key, theirs] : updates) {
    const Leadership* known = theirs.leader == self_ ? leaders_.find(key) : nullptr;
    if (known != nullptr && known->leader != self_ &&
        std::pair(known->epoch, known->version) > std::pair(theirs.epoch, theirs.version))
      corrections.push_back({key, *known});
  }
  if (!corrections.empty()) send_leaders(from, Leaders::encode(corrections));
  learn_leaders(updates);
  return updates;
}

// Whether the broker `to`, which may have missed any announcement, depends on this broker for the
// partition. If every broker sent its whole table, a restart would cost a table for each link.
bool LeaderAnnouncer::must_report(const PartitionKey& key, const Leadership& known,
                                  BrokerId to) const {
  // This broker leads, or `to` may believe so.
  if (named_leader_.contains(key)) return true;
  // `to` may have restarted, and must then retract its leadership.
  if (known.leader == to) return true;
  const PartitionRecord* record =
      cluster_ == nullptr ? nullptr : cluster_->image().find_partition(key);
  if (record == nullptr) return false;
  // A broker that knows no leader names the first replica to its clients.
  if (record->replicas.front().node == self_) return true;
  // No leader may be left to report the epoch, which an unclean election has to exceed. A starting
  // broker lacks links to live leaders too.
  if (known.leader != kNoBroker && (!registered_ || peers_.connected(known.leader))) return false;
  return std::ranges::count(record->everywhere(), to, &ReplicaId::node) > 0;
}

// Every broker has to reach the metadata leader in order to register. That leader sends its whole
// table, which covers the leaders that the broker cannot hear.
void LeaderAnnouncer::send_first_leaders(BrokerId to) {
  std::vector<Leaders::Update> updates = leaders_.all();
  if (cluster_ == nullptr || cluster_->leader() != self_)
    std::erase_if(updates, [&](const auto& u) { return !must_report(u.first, u.second, to); });
  send_leaders(to, Leaders::encode(updates));
}

void LeaderAnnouncer::send_leaders(BrokerId to, const Slice& body) {
  if (!peers_.connected(to)) return;
  ++counts_.leader_messages_sent;
  counts_.leader_bytes_sent += body.size();
  peers_.send(to, PeerKind::kLeaders, {body});
}

bool LeaderAnnouncer::report(const Partition& partition) {
  const PartitionKey key = partition.key();
  if (!partition.is_leader()) {
    // Retract our announced leadership even if there is no successor yet.
    const Leadership* known = leaders_.find(key);
    if (known == nullptr || known->leader != self_) return false;
    announce(key, {known->epoch, kNoBroker, ++versions_[key], known->in_sync});
  } else {
    announce(key, {partition.epoch(), self_, ++versions_[key], partition.in_sync()});
  }
  return true;
}

void LeaderAnnouncer::announce(const PartitionKey& key, Leadership leadership) {
  CHECK(is_mine(key), "only the shard of a partition numbers its announcements");
  if (leadership.leader == self_) named_leader_.insert(key);
  leaders_.update(key, std::move(leadership));
  on_change_();
  unsent_.insert(key);
  wake_.notify_all();
}

// Updates go only to registered brokers. A broker that registers after its link came up has missed
// the updates in between.
void LeaderAnnouncer::send_leaders_to_new_brokers() {
  const auto& brokers = cluster_->image().brokers();
  std::erase_if(brokers_seen_, [&](BrokerId id) { return !brokers.contains(id); });
  for (const auto& [id, broker] : brokers) {
    if (!brokers_seen_.insert(id).second || id == self_) continue;
    const bool whole = cluster_->leader() == self_;
    std::vector<Leaders::Update> updates;
    for (Leaders::Update& u : leaders_.all())
      if (is_mine(u.first) && (whole || must_report(u.first, u.second, id)))
        updates.push_back(std::move(u));
    if (!updates.empty()) send_leaders(id, Leaders::encode(updates));
  }
}

void LeaderAnnouncer::run(Task& task) {
  while (!task.cancelled()) {
    if (unsent_.empty()) {
      if (!wake_.wait(task)) return;
      continue;
    }
    std::vector<Leaders::Update> updates;
    for (const PartitionKey& key : unsent_)
      if (const Leadership* known = leaders_.find(key)) updates.push_back({key, *known});
    unsent_.clear();
    std::vector<BrokerId> linked;
    std::vector<BrokerId> unlinked;
    for (const auto& [id, broker] : cluster_->image().brokers())
      if (id != self_) (peers_.connected(id) ? linked : unlinked).push_back(id);
    // Shard 0 knows before it sends: a link that comes up meanwhile starts from shard 0's table.
    // A link may also be up already, unknown to this shard, and have started without these
    // updates. So shard 0 sends them over the links that this shard takes to be down.
    for (ShardId other(0); other.value < runtime_.shard_count(); ++other.value) {
      if (other == runtime_.shard()) continue;
      const auto missed = other == ShardId(0) ? unlinked : std::vector<BrokerId>();
      to_shard_(other, [updates, missed](LeaderAnnouncer& s) {
        s.learn_leaders(updates);
        for (const BrokerId id : missed)
          if (s.peers_.connected(id)) s.send_leaders(id, Leaders::encode(updates));
      });
    }
    const Slice body = Leaders::encode(updates);
    for (const BrokerId id : linked) send_leaders(id, body);
    // Batch the changes of the next few milliseconds, so that mass failover takes few messages.
    if (!runtime_.sleep_for(task, 5_ms)) return;
  }
}

}  // namespace taffrail
