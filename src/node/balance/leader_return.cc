#include "node/balance/leader_return.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "consensus/driver/driver.h"
#include "controller/configs/setting_keys.h"
#include "coordinator/kinds.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteReturn("node.leader_return");

constexpr Duration kDiskPoll = 1_s;
constexpr Duration kBetweenReturns = 10_ms;
constexpr Duration kDrainingPoll = 100_ms;
constexpr int kPromptTriesMax = 10;

class LeaderReturn {
 public:
  LeaderReturn(BrokerContext& shard, const PeerChannel& peers, const std::function<bool()>& serving,
               const std::function<bool(const PartitionKey&)>& has_led, const uint64_t& changes)
      : shard_(shard),
        runtime_(shard.runtime()),
        peers_(peers),
        serving_(serving),
        has_led_(has_led),
        changes_(changes) {}

  void run(Task& task);

 private:
  bool has_sound_disk() const;
  bool is_preferred_here(const Partition& partition) const;
  bool could_lead(const Partition& partition) const;
  bool is_in_sync_and_linked(const Partition& partition) const;
  bool is_newly_preferred(const Partition& partition);
  bool may_have_newly_preferred();
  void take_all_back(Task& task, bool only_new);
  bool may_take_back(const Partition* partition) const;
  bool take_back(Task& task, const PartitionKey& key);
  Result<> follow_drains(Task& task, Instant until);

  BrokerContext& shard_;
  Runtime& runtime_;
  const PeerChannel& peers_;
  const std::function<bool()>& serving_;
  const std::function<bool(const PartitionKey&)>& has_led_;
  const uint64_t& changes_;
  /// For the partitions whose preferred replica is here: the revision, and how often the
  /// leadership was asked for since.
  std::map<PartitionKey, std::pair<int64_t, int>> preferred_;
  std::optional<uint64_t> settled_at_;  ///< After so many changes, no replica was newly preferred.
  std::set<PartitionKey> draining_;  ///< Their leaders wait for running jobs, and are asked again.
};

void LeaderReturn::run(Task& task) {
  const Duration interval = 1_s * int64_t{shard_.config().leader_return_seconds};
  Instant due = runtime_.now() + interval;
  // A replica that was preferred before this start waits for the interval.
  for (const Partition* partition : shard_.partitions())
    if (is_newly_preferred(*partition)) preferred_[partition->key()].second = kPromptTriesMax;
  while (follow_drains(task, std::min(due, runtime_.now() + kDiskPoll)) && serving_()) {
    const bool sound = has_sound_disk();
    const bool is_due = runtime_.now() >= due;
    if (sound && (is_due || may_have_newly_preferred())) take_all_back(task, /*only_new=*/!is_due);
    if (!sound || is_due) due = runtime_.now() + interval;
  }
}

// A replica that has just become the preferred one does not wait for the interval. It tries until
// it has led once, so that a later change of leader is not undone at once.
bool LeaderReturn::is_newly_preferred(const Partition& partition) {
  const PartitionRecord* record = shard_.controller().image().find_partition(partition.key());
  if (record == nullptr || record->moving() || record->replicas.front().node != shard_.id())
    return false;
  auto& [revision, tries] = preferred_[partition.key()];
  if (std::exchange(revision, record->revision) != record->revision) tries = 0;
  if (partition.is_leader() || (record->founders.empty() && has_led_(partition.key())))
    tries = kPromptTriesMax;
  return tries < kPromptTriesMax;
}

// This may run every second, and visiting thousands of idle replicas would miss the cache for each.
bool LeaderReturn::may_have_newly_preferred() {
  if (settled_at_ == changes_) return false;
  bool awaits_opening = false;
  auto known = preferred_.begin();
  for (const auto& [id, topic] : shard_.controller().image().topics())
    for (PartitionKey key{id, 0}; key.partition < std::ssize(topic.partitions); ++key.partition) {
      const PartitionRecord& record = topic.partitions[key.partition];
      if (known == preferred_.end() || known->first != key) known = preferred_.find(key);
      if (known != preferred_.end() &&
          (known++)->second == std::pair(record.revision, kPromptTriesMax))
        continue;
      if (record.replicas.front().node != shard_.id()) continue;
      if (shard_.find_partition(key) != nullptr) return true;
      awaits_opening |= shard_of(key, runtime_.shape()) == runtime_.shard();
    }
  if (!awaits_opening) settled_at_ = changes_;
  return false;
}

// A leader with a slow or full disk hands over by itself, so the leadership would go to and fro.
bool LeaderReturn::has_sound_disk() const {
  if (shard_.store() == nullptr) return false;
  return !shard_.store()->wal().slow() && !shard_.store()->wal().disk_full();
}

// A broker whose metadata is stale may be preferred no longer, or be drained. It and the replica
// that is preferred now would take the leadership from each other.
bool LeaderReturn::is_preferred_here(const Partition& partition) const {
  const ClusterImage& image = shard_.controller().image();
  const PartitionRecord* record = image.find_partition(partition.key());
  const RaftGroup* group = partition.group();
  if (record == nullptr || group == nullptr || record->replicas.front() != group->raft().self())
    return false;
  const Configuration& members = group->configuration();
  if (record->moving() || members.joint() || members.revision > record->revision) return false;
  return shard_.controller().leader() != kNoBroker && takes_replicas(image, shard_.id());
}

// RaftGroup::trouble() covers quarantine, doubt and damaged records.
bool LeaderReturn::could_lead(const Partition& partition) const {
  const coordinator::Replica* coordinator = shard_.coordinators().find(partition.key());
  return partition.group()->trouble().empty() && !partition.group()->raft().in_doubt() &&
         (coordinator == nullptr || coordinator->trouble().empty());
}

// A replica that reaches fewer replicas than its leader would shrink the in-sync set, or depose
// the leader and then lose the election.
bool LeaderReturn::is_in_sync_and_linked(const Partition& partition) const {
  const Leadership* known = shard_.leaders().find(partition.key());
  if (known == nullptr || known->epoch != partition.group()->term() || known->leader == kNoBroker ||
      known->leader == shard_.id() || std::ranges::count(known->in_sync, shard_.id()) == 0)
    return false;
  const std::vector<BrokerId> alive = shard_.alive_brokers();
  return std::ranges::all_of(known->in_sync, [&](BrokerId id) {
    return id == shard_.id() || (peers_.connected(id) && std::ranges::binary_search(alive, id));
  });
}

bool LeaderReturn::may_take_back(const Partition* partition) const {
  return partition != nullptr && is_preferred_here(*partition) && could_lead(*partition) &&
         is_in_sync_and_linked(*partition);
}

// Returns at `until`. All partitions drain at the same time, so none waits for another's jobs.
Result<> LeaderReturn::follow_drains(Task& task, Instant until) {
  while (!draining_.empty() && runtime_.now() < until) {
    TRY(runtime_.sleep_for(task, kDrainingPoll));
    for (const PartitionKey& key : std::exchange(draining_, {}))
      if (serving_() && has_sound_disk() && may_take_back(shard_.find_partition(key)))
        (void)take_back(task, key);
  }
  return runtime_.sleep_until(task, until);
}

void LeaderReturn::take_all_back(Task& task, bool only_new) {
  std::erase_if(preferred_, [&](const auto& one) { return !shard_.find_partition(one.first); });
  std::vector<std::pair<PartitionKey, LogIndex>> wanted;
  for (const Partition* partition : shard_.partitions())
    if ((is_newly_preferred(*partition) || !only_new) && !partition->is_leader() &&
        is_preferred_here(*partition) && (!only_new || is_in_sync_and_linked(*partition)))
      wanted.emplace_back(partition->key(), partition->group()->commit());
  size_t returned = 0;
  for (const auto& [key, committed] : wanted) {
    if (!runtime_.sleep_for(task, kBetweenReturns) || !serving_() || !has_sound_disk()) break;
    const Partition* partition = shard_.find_partition(key);
    // A replica that is still replaying its log would keep clients waiting.
    if (may_take_back(partition) && partition->applied().index >= committed && take_back(task, key))
      ++returned;
  }
  if (only_new ? returned > 0 : !wanted.empty())
    runtime_.log().info(
        "node",
        "{} of {} leaderships have returned to this broker, which is their preferred replica",
        returned, wanted.size());
}

// Waits until the new leader serves, so that the next transfer does not overlap this one.
bool LeaderReturn::take_back(Task& task, const PartitionKey& key) {
  const BrokerId leader = shard_.leaders().find(key)->leader;
  if (int& tries = preferred_[key].second; tries < kPromptTriesMax) ++tries;
  const Instant deadline = runtime_.now() + shard_.config().raft.election_max * 2;
  runtime_.note(kNoteReturn, [&](Note& note) {
    note.says("asks n{} for the leadership of {}, because it is the preferred replica",
              leader.value, key.text())
        .about(subject::log(key.text()))
        .value("to", leader.value);
  });
  const Result<> handed =
      shard_.hand_over(task, key, leader, shard_.id(), Urgency::kOptional, deadline);
  if (!handed && handed.error().code == Errc::kBusy) draining_.insert(key);
  if (!handed) return false;
  do {
    const Partition* partition = shard_.find_partition(key);
    if (partition != nullptr && partition->leads_with_all_applied()) return true;
  } while (runtime_.now() < deadline && runtime_.sleep_for(task, kBetweenReturns));
  return false;
}

}  // namespace

void run_leader_return(Task& task, BrokerContext& shard, const PeerChannel& peers,
                       const std::function<bool()>& serving,
                       const std::function<bool(const PartitionKey&)>& has_led,
                       const uint64_t& changes) {
  LeaderReturn(shard, peers, serving, has_led, changes).run(task);
}

}  // namespace taffrail
