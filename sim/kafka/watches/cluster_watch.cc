#include "sim/kafka/watches/cluster_watch.h"

#include <algorithm>

#include "node/shard/shard.h"
#include "node/startup/lineage.h"
#include "partition/partition.h"
#include "sim/kafka/checkers/on_medium.h"

namespace taffrail::sim {
namespace {

// The leader needs a round trip to learn where the replica's log ends. It rightly relies on an
// acknowledgement until then, and its first probe is lost if the replica is not open yet.
Duration time_to_notice(const SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  const Raft& replica = cluster.replica(broker, key)->raft();
  const Raft& leader = cluster.replica(cluster.leader_of(key).value(), key)->raft();
  const bool has_lost_entries = std::ranges::any_of(leader.progress(), [&](const Progress& one) {
    return one.replica == replica.self() && one.match > replica.log().last().index;
  });
  return has_lost_entries ? 1_s + leader.options().append_timeout : 1_s;
}

// I-N5: a full visit would find nothing in the partitions that a session skips. The news of another
// shard's partition may still be on its way, so only the readers' progress judges those.
std::optional<Violation> check_idle_partitions(BrokerShard& shard) {
  std::optional<Violation> found;
  shard.fetch_sessions().for_each_idle([&](const FetchSessions::Member& member, ReadLimit limit) {
    const auto& [name, id, index] = member.key;
    const ClusterImage& image = shard.controller().image();
    const TopicRecord* topic = name.empty() ? image.find_topic(id) : image.find_topic(name);
    const Partition* replica = topic ? shard.find_partition({topic->id, index}) : nullptr;
    if (replica == nullptr || !replica->is_leader()) return;
    const ReadView view = replica->view(limit);
    const bool committed = limit == ReadLimit::kStable;
    if (!is_at_end(member.asked.fetch_offset, view.high_watermark, view.last_stable, committed))
      found = violated("I-N5 fetch sessions",
                       "a session skips {} at offset {}, although there are records up to {}",
                       replica->key().text(), member.asked.fetch_offset.value,
                       (committed ? view.last_stable : view.high_watermark).value)
                  .about(subject::log(replica->key().text()));
  });
  return found;
}

}  // namespace

ClusterWatch::ClusterWatch(SimCluster& cluster) : cluster_(cluster) {
  cluster_.world().on_warning = [this](NodeId node, std::string_view line) {
    if (!overrun_ && line.contains("and the peer does not read them"))
      overrun_ = violated("link-overrun", "{}: {}", cluster_.world().name(node), line);
  };
}

ClusterWatch::~ClusterWatch() { cluster_.world().on_warning = nullptr; }

std::optional<Violation> ClusterWatch::check_now() {
  if (overrun_) return overrun_;
  World& world = cluster_.world();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    Start& start = starts_[i];
    if (const uint64_t life = world.incarnation(cluster_.broker(i)); life != start.incarnation)
      start = {life, world.now(), committed_, {}};
    if (auto wrong = check_one_cluster(i)) return wrong;
    if (auto wrong = check_in_sync(i, start)) return wrong;
  }
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    if (i < cluster_.controller_count() && !cluster_.node(i)->partitions().empty())
      return violated("replica-on-controller",
                      "node {} is a controller only, and has a replica of {}", i + 1,
                      cluster_.node(i)->partitions().front()->key().text());
    for (BrokerShard* shard : cluster_.node(i)->shards())
      if (auto wrong = check_idle_partitions(*shard)) return wrong;
    for (const Partition* partition : cluster_.node(i)->partitions())
      if (partition->is_leader() && partition->group() != nullptr)
        committed_[partition->key()] = partition->group()->commit();
  }
  return std::nullopt;
}

// A founder may lose its disk before anybody has followed it, so only brokers that serve count.
std::optional<Violation> ClusterWatch::check_one_cluster(uint32_t broker) {
  if (!cluster_.serving(broker)) return std::nullopt;
  const ClusterId& its = cluster_.node(broker)->context().cluster();
  if (id_.is_zero()) id_ = its;
  if (are_related(its, id_)) return std::nullopt;
  return violated("second-cluster", "broker {} serves cluster {}, and the cluster was {}",
                  broker + 1, its.text(), id_.text());
}

std::optional<Violation> ClusterWatch::check_in_sync(uint32_t broker, Start& start) {
  const Instant now = cluster_.world().now();
  std::erase_if(start.committed, [&](const auto& needed) {
    const RaftGroup* replica = cluster_.replica(broker, needed.first);
    if (replica == nullptr) return false;
    // A leader lacks the entry only after a loss, which I-R4 judges.
    const std::optional<uint32_t> leader = cluster_.leader_of(needed.first);
    return replica->raft().log().last().index >= needed.second ||
           (leader && cluster_.replica(*leader, needed.first)->log().last_index() < needed.second);
  });
  for (const auto& [key, needed] : start.committed) {
    if (!is_wrongly_in_sync(broker, start, key)) {
      start.wrong_since.erase(key);
    } else if (now > start.wrong_since.try_emplace(key, now).first->second +
                         time_to_notice(cluster_, broker, key)) {
      return violated("false-in-sync",
                      "broker {} is called in sync for {}, and lacks entry {}, which was committed "
                      "before it started",
                      broker + 1, key.text(), needed.value)
          .about(subject::entries(key.text(), needed.value, needed.value));
    }
  }
  return std::nullopt;
}

// A leader that has not heard of the replica since its start cannot know of that start.
bool ClusterWatch::is_wrongly_in_sync(uint32_t broker, const Start& start,
                                      const PartitionKey& key) const {
  const RaftGroup* replica = cluster_.replica(broker, key);
  const std::optional<uint32_t> leader = replica ? cluster_.leader_of(key) : std::nullopt;
  if (!leader || *leader == broker || cluster_.world().paused(cluster_.broker(*leader)))
    return false;
  const ReplicaId self = replica->raft().self();
  const Partition& led = *cluster_.node(*leader)->find_partition(key);
  if (replica->term() != led.epoch() || std::ranges::count(led.in_sync(), self.node) == 0)
    return false;
  // If a disk has faked the last sync, neither replica can know of the loss before the next append.
  const bool was_lied_to =
      !never_lied(disk_of_log(cluster_, broker, key)) && !replica->raft().in_doubt();
  const Instant its_now = cluster_.node(*leader)->context().runtime().now();
  return std::ranges::any_of(led.group()->members(), [&](const RaftGroup::MemberView& member) {
    return member.replica == self && !(was_lied_to && member.match > replica->log().last_index()) &&
           its_now - member.last_contact < (cluster_.world().now() - start.seen) / 2;
  });
}

}  // namespace taffrail::sim
