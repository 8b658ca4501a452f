// The procedures in which the primary loses committed entries, and what the operator then does.
#include <algorithm>

#include "client/admin/admin.h"
#include "controller/controller.h"
#include "sim/kafka/mirror/mirroring.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/tier/backing_up.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::sites {

Result<> Procedure::lose(const std::function<void()>& loss,
                         const std::function<Result<>(Procedure&)>& recovery) {
  used_.clear();
  losses_seen_.reset();
  bool is_done = false;
  TRY(insist("see all commits applied", [&]() -> Result<> {
    TRY(sites_.outside(c_, [&] {
      is_done = sites_.has_applied_all(at_) && history_.has_seen_all_acknowledged();
      if (is_done) loss();
    }));
    return require(is_done);
  }));
  desk_.owed = {};
  return sites_.with_new_clients(c_, [&](Client& fresh) {
    Procedure again(*this, fresh);
    return recovery(again);
  });
}

std::vector<ReplicaId> Procedure::replicas_of(const PartitionKey& key) {
  const Controller* newest = sites_.cluster(at_).newest_controller();
  const auto* partition = newest == nullptr ? nullptr : newest->image().find_partition(key);
  return partition == nullptr ? std::vector<ReplicaId>() : partition->replicas;
}

Result<> Procedure::elect(const PartitionKey& key) {
  const client::TopicPartition of{history_.topics[key.topic].name, key.partition};
  return insist("elect a leader", [&]() -> Result<> {
    if (sites_.cluster(at_).leader_of(key)) return {};
    sites_.losses(at_).write_off({});
    TRY(client::Admin(c_.at(at_)).elect_unclean(c_.task, of, soon()));
    return require(false, of.text() + " has no leader yet");
  });
}

// Old disks would forget that the other site still needs a kept backup.
Result<> Procedure::await_borrowers() {
  return insist("see borrowed objects copied", [&] {
    for (const Site site : {kEast, kWest})
      for (const PartitionKey& key : history_.partitions(site))
        if (const TierState& table = history_.log(key).table;
            table.copied_end < table.borrowed_end && sites_.gone != site)
          return require(false, history_.topics[key.topic].name + " still borrows");
    return Result<>();
  });
}

Result<> Procedure::copy_disks() {
  if (has_backups(sites_.scenario))
    TRY(insist("see the marker", [&] { return require(sites_.bucket->archives[at_].is_marked); }));
  TRY(await_borrowers());
  return sites_.outside(c_, [this] {
    // A start after the copy takes the same epochs as the start after the rewind.
    if (is_of_mirror() && step_.amount >= 1) sites_.restart(at_);
    sites_.copy_disks(at_, is_of_mirror() ? Duration{} : step_.duration);
  });
}

// The disks are put back without `taffrail restore`, so the cluster keeps its generation. Around a
// repeated rewind, backups see the old disks before the operator has corrected anything.
Result<> Procedure::rewind() {
  if (sites_.copied != at_) return {};
  TRY(await_borrowers());
  // The old disks would give the epoch of a running transactional producer to its successor.
  TRY(programs_.drain(c_));
  if (sites_.mirrors) ++history_.reached["sources rewound"];
  if (sites_.bucket) ++history_.reached["rewinds beside a bucket"];
  const auto put_back = [this] { sites_.put_disks_back(); };
  if (!is_of_mirror() && step_.amount == 1) {
    TRY(lose(put_back, &Procedure::await_leaders));
    TRY(c_.sleep(step_.duration));
    ++history_.reached["second rewinds"];
  }
  return lose(put_back, [this](Procedure& again) -> Result<> {
    if (!is_of_mirror() && step_.amount == 1) TRY(c_.sleep(step_.duration));
    TRY(again.recover());
    return c_.sleep(is_of_mirror() ? Duration{} : step_.duration);
  });
}

Result<> Procedure::copy_and_rewind() {
  TRY(copy_disks());
  TRY(c_.sleep(step_.duration));
  for (const char* name : {kOrders, kTable})
    if (const Result<Topic*> topic = use(at_, name)) TRY(write({(*topic)->id, 0}));
  if (step_.amount >= 1) TRY(Mirroring(*this).prepare_for_rewind());
  return rewind();
}

// One replica misses records that are copied or uploaded, and is elected after the other two have
// lost their disks. The metadata keeps its majority only with five brokers.
Result<> Procedure::lose_end() {
  SimCluster& cluster = sites_.cluster(at_);
  if (cluster.broker_count() < 5) return {};
  const PartitionKey key{TRY(use(at_, kOrders))->id, 0};
  while (!is_of_mirror() && !sites_.nemesis().healed()) TRY(c_.sleep(100_ms));
  TRY(insist("see the primary settle", [&] { return require(!cluster.unsettled()); }));
  const std::vector<ReplicaId> replicas = replicas_of(key);
  if (replicas.size() != 3) return {};
  TRY(sites_.outside(c_, [&] {
    sites_.world.kill(cluster.broker(static_cast<uint32_t>(replicas[2].node.value) - 1));
  }));
  TRY(write(key, 12));
  if (step_.amount == 1) (void)trim_to(key, std::max(Offset(0), history_.log(key).end - 1));
  if (has_backups(sites_.scenario)) (void)BackingUp(*this).back_up(/*keeps=*/false);
  TRY(c_.sleep(200_ms));
  if (sites_.mirrors) ++history_.reached["unclean elections at a source"];
  if (sites_.bucket) ++history_.reached["unclean elections beside a bucket"];
  const auto wipe = [&] {
    for (const size_t i : {0U, 1U}) sites_.take_down(FaultKind::kWipe, at_, replicas[i].node, 1_ms);
    sites_.restart(at_);
  };
  return lose(wipe, [this](Procedure& again) -> Result<> {
    TRY(c_.sleep(1_s));
    for (const auto& [id, topic] : history_.topics)
      for (int32_t p = 0; p < topic.partitions && topic.site == at_ && topic.exists; ++p)
        TRY(again.elect({id, p}));
    return again.recover();
  });
}

Result<> Procedure::await_leaders() {
  return insist("see leaders", [&]() -> Result<> {
    const std::optional<Missing> missing = sites_.cluster(at_).unsettled();
    return require(!missing, missing ? missing->why.text : "");
  });
}

// A copy then has no end to go by, and has to compare the records.
Result<> Procedure::overwrite() {
  for (const PartitionKey& key : history_.partitions(at_)) {
    const Topic& topic = history_.topics[key.topic];
    const std::deque<Branch>& branches = history_.branches(key);
    if (branches.size() < 2 || (topic.name != kOrders && topic.name != kTable)) continue;
    for (const Offset end = branches[branches.size() - 2].end; history_.log(key).end <= end;)
      TRY(write(key));
  }
  // Compaction may remove the batch by which a paused copy would see the divergence.
  const Topic* table = history_.find(at_, kTable);
  for (int turn = 0; turn < 3 && desk_.has_paused && table && table->was_compacted; ++turn) {
    (void)programs_.write(c_, {table->id, 0}, 2);
    TRY(c_.sleep(300_ms));
  }
  return {};
}

// The operator repeats the deletions that the loss has undone, and restarts the programs.
Result<> Procedure::recover() {
  sites_.copied.reset();
  TRY(await_leaders());
  for (const PartitionKey& key : history_.partitions(at_))
    if (Topic& topic = history_.topics[key.topic]; topic.is_doomed) TRY(remove(topic));
  for (const char* name : {kOrders, kTable}) TRY(create(name));
  for (const PartitionKey& key : history_.partitions(at_))
    if (const Branch& log = history_.log(key); log.revived > log.start)
      TRY(insist("delete records again", [&]() -> Result<> {
        const Topic& topic = history_.topics[key.topic];
        if (!topic.is_writable()) return {};
        if (topic.keeps_all) TRY(alter(at_, topic.name, {{"cleanup.policy", "delete"}}));
        return trim_to(key, log.revived);
      }));
  if (desk_.link == Link::kFollows) TRY(overwrite());
  programs_.start(at_);
  return desk_.link == Link::kFollows ? Mirroring(*this).catch_up(/*may_stop=*/true) : Result<>();
}

}  // namespace taffrail::sim::sites
