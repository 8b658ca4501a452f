// The operator's backups and restores.
#include "admin/epoch_end.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/controller.h"
#include "sim/kafka/tier/operator.h"

namespace taffrail::sim::tiers {

Result<Backup*> Operator::back_up(Client& c, bool keeps) {
  const Instant asked = sites_.world.now();
  std::map<PartitionKey, Offset> ends;
  for (const PartitionKey& key : judge_.partitions(kEast)) ends[key] = judge_.log(key).end;
  const BackupRecord made = TRY(admin::create_backup(c.task, c.at(kEast), keeps, c.in(timeout())));
  Backup& backup = judge_.backups[made.id];
  if (!backup.manifest)
    judge_.blame(violated(kWholeBackup, "the store lacks the backup {}", made.id));
  // A run cannot wait 20 minutes for the doubt to pass, so the operator deletes those records.
  for (const auto& [key, end] : ends)
    if (judge_.deeds.has_lost &&
        made.trouble.starts_with(
            fmt::format("{}-{}: it was reset", judge_.topics[key.topic].name, key.partition)))
      TRY(trim(c, key, judge_.log(key).dropped));
  TRY(require(backup.manifest && made.is_whole, "the backup is partial: " + made.trouble));
  for (const auto& [key, end] : ends) {
    const auto& listed = backup.manifest->topics;
    const auto topic = std::ranges::find(listed, key.topic, &TierTopic::id);
    if (topic != listed.end() && !topic->is_uploaded && toggled_.contains(topic->name)) continue;
    if (judge_.topics[key.topic].origin != nullptr && !toggled_.empty()) continue;
    if (const TierPartition* entry = backup.find(key); entry == nullptr || entry->end < end)
      judge_.blame(violated(kWholeBackup, "the backup {} ends before the earlier offset {}",
                            made.id, end.value - 1),
                   &key);
  }
  if (!backup.has_expired) judge_.check_commits(backup, asked);
  return &backup;
}

Backup* Operator::draw_backup(Client& c) {
  std::vector<Backup*> fit;
  for (auto& [id, backup] : judge_.backups)
    if (judge_.is_restorable(backup) &&
        std::ranges::count(backup.manifest->topics, kOrders, &TierTopic::name) > 0)
      fit.push_back(&backup);
  const auto is_whole = [](const Backup* backup) { return backup->manifest->backup.is_whole; };
  // A partial backup does not owe the cold records that a lost history has deleted.
  if (judge_.deeds.has_lost && sites_.store().has_late_removal())
    std::erase_if(fit, std::not_fn(is_whole));
  if (!std::ranges::all_of(fit, is_whole) && c.draws.hits(1, 2, "a partial one"))
    std::erase_if(fit, is_whole);
  return fit.empty() ? nullptr : fit[c.draws.draw(fit.size(), "which backup")];
}

Result<> Operator::remove_backup(Client& c, Backup* backup) {
  if (backup == nullptr) return {};
  backup->is_unwanted = true;
  TRY(ask(c, {.action = Action::kRemove, .name = backup->record.id}));
  return {};
}

// Amount 0 is all at west, 1 is kOrders at west, and 2 is kOrders at east.
Result<RestoreRecord> Operator::plan_restore(Client& c, int64_t amount) {
  RestoreRecord what{.id = fmt::format("{:016x}", ++restores_),
                     .source = amount == 2 ? "" : name_of(kEast)};
  if (amount != 0 || has_restored_) {
    what.topics = kOrders;
    what.prefix = fmt::format("old{}.", restores_);
  }
  TRY(insist(c, "keep a backup", [&]() -> Result<> {
    if (judge_.deeds.has_lost || !toggled_.empty()) (void)tend(c);
    Backup* backup = c.draws.hits(1, 4, "a new backup") ? nullptr : draw_backup(c);
    if (backup == nullptr)
      backup = TRY(back_up(c, /*keeps=*/true));
    else
      TRY(ask(c, {.action = Action::kKeep, .name = backup->record.id}));
    backup->is_promised = true;
    what.backup = backup->record.id;
    what.archive = c.draws.hits(1, 3, "a listing") ? "" : backup->record.archive;
    return require(judge_.is_restorable(*backup), "the backup names deleted objects");
  }));
  return what;
}

Result<> Operator::carry_out(Client& c, Site site, const RestoreRecord& what) {
  const std::string topic = what.prefix + (what.topics.empty() ? kOrders : what.topics);
  const auto has_jumped = [this](const Fault& fault) {
    return fault.kind == FaultKind::kClockJump && fault.amount >= 60'000 &&
           fault.at <= sites_.world.now();
  };
  TRY(insist(c, "restore", [&]() -> Result<> {
    const auto done =
        admin::restore_backup(c.task, c.at(site), what, std::nullopt, c.in(timeout()));
    // A clock that jumps ahead expires the record of a finished restore. Callers judge the topics.
    if (done || (done.error().code == Errc::kNotFound && judge_.find(site, topic) != nullptr &&
                 std::ranges::any_of(sites_.scenario.faults, has_jumped)))
      return {};
    return std::unexpected(done.error());
  }));
  ++judge_.reached["backups restored"];
  return {};
}

Result<PartitionKey> Operator::restore_one(Client& c, const Backup& backup,
                                           const PartitionKey& key) {
  ++restores_;
  const RestoreRecord what{.id = fmt::format("{:016x}", restores_),
                           .archive = backup.record.archive,
                           .backup = backup.record.id,
                           .topics = judge_.topics[key.topic].name,
                           .prefix = fmt::format("old{}.", restores_)};
  TRY(carry_out(c, kEast, what));
  return first_of(what.prefix + what.topics);
}

Result<> Operator::restore_lost(Client& c, const PartitionKey& key, uint64_t line) {
  Backup* last = nullptr;
  TRY(insist(c, "keep the backup of a lost line", [&]() -> Result<> {
    for (auto& [id, backup] : judge_.backups)
      if (backup.counts() && backup.record.is_written && backup.branches.contains(key) &&
          backup.find(key)->line == line)
        last = &backup;
    TRY(require(last != nullptr));
    TRY(ask(c, {.action = Action::kKeep, .name = last->record.id}));
    return {};
  }));
  judge_.check_restored(TRY(restore_one(c, *last, key)));
  if (last->find(key)->is_borrowing) ++judge_.reached["lost borrowers restored"];
  return {};
}

Result<std::optional<PartitionKey>> Operator::restore_line(Client& c, uint64_t line_id) {
  for (const auto& [id, backup] : judge_.backups) {
    if (!backup.counts() || backup.is_unwanted || !backup.record.is_written ||
        !backup.record.is_kept)
      continue;
    for (const TierPartition& entry : backup.manifest->partitions)
      if (tier::line_id(entry.key, entry.line) == line_id &&
          judge_.topics[entry.key.topic].name.ends_with("single"))
        return TRY(restore_one(c, backup, entry.key));
  }
  return std::nullopt;
}

Result<bool> Operator::purge_beside_restore(Client& c, uint64_t line_id) {
  Result<std::optional<PartitionKey>> copy;
  Scope beside;
  if (c.draws.hits(1, 2, "a restore meanwhile"))
    c.runtime.spawn(beside, "sites/restorer", [&](Task& task) {
      client::Cluster east(c.runtime, sites_.cluster(kEast).bootstrap());
      Client other{task, c.runtime, c.draws, {&east, &c.at(kWest)}};
      const int64_t latest_ms = int64_t{1} << c.draws.draw_between(2, 8, "scale of the delay");
      (void)other.sleep(Duration::from_ms(c.draws.draw_between(0, latest_ms, "delay")));
      copy = restore_line(other, line_id);
      east.close(task);
    });
  const bool is_purged =
      ask(c, {.action = Action::kPurge, .name = fmt::format("{:016x}", line_id)}).has_value();
  beside.join(c.task);
  if (!copy) return std::unexpected(copy.error());
  return is_purged;
}

Result<> Operator::restore(Client& c, int64_t amount) {
  const Site site = amount == 2 ? kEast : kWest;
  const RestoreRecord what = TRY(plan_restore(c, amount));
  Backup& backup = judge_.backups.at(what.backup);
  has_restored_ |= site == kWest;
  TRY(carry_out(c, site, what));
  // The cluster has to spare what it still borrows from its own bucket.
  if (site == kEast) (void)remove_backup(c, &backup);
  for (const TierTopic& old : backup.manifest->topics) {
    if (old.name.starts_with("__") || (!what.topics.empty() && old.name != what.topics)) continue;
    const Topic* topic = judge_.find(site, what.prefix + old.name);
    if (topic == nullptr || topic->origin != &backup || topic->partitions != old.partitions) {
      judge_.blame(violated(kWholeBackup, "the topic {} is not restored", old.name));
      return {};
    }
    for (int32_t p = 0; p < old.partitions && old.is_uploaded; ++p)
      judge_.check_restored({topic->id, p});
    if (old.name != kOrders || !old.is_uploaded) continue;
    (void)programs_.read_all(c, {topic->id, 0});
    TRY(insist(c, "ask for offsets", [&] { return check_groups(c, *topic); }));
    TRY(insist(c, "write", [&] { return programs_.write(c, {topic->id, 0}, 3); }));
    // A consumer of the earlier topic would skip these records.
    TRY(insist(c, "see the earlier topic end at the cut", [&]() -> Result<> {
      const Offset end =
          TRY(admin::end_of_epoch(c.task, c.at(site), {topic->name, 0}, 1, c.in(3_s)));
      return require(end == judge_.log({topic->id, 0}).state.fork,
                     fmt::format("its first epoch ends at offset {}", end.value));
    }));
  }
  if (!what.topics.empty() || !backup.manifest->backup.is_whole) return {};
  return insist(c, "see users and schemas", [&] { return check_rest(c, backup); });
}

Result<> Operator::cancel_restore(Client& c, Duration after) {
  const RestoreRecord what = TRY(plan_restore(c, 1));
  TRY(insist(c, "begin a restore", [&] {
    (void)admin::restore_backup(c.task, c.at(kWest), what, std::nullopt, c.in(after));
    after = std::min(after * 2 + 1_ms, 10_s);
    return require(judge_.find(kWest, what.prefix + kOrders) != nullptr);
  }));
  ++judge_.reached["restores cancelled"];
  return remove(c, *judge_.find(kWest, what.prefix + kOrders));
}

// A commit names its topic by name, so it may have reached the successor of a deleted topic.
Result<> Operator::check_groups(Client& c, const Topic& orders) {
  const client::TopicPartition first{orders.name, 0};
  const PartitionKey key{orders.id, 0};
  const TierPartition& entry = *orders.origin->find({orders.source, 0});
  const auto stored =
      TRY(client::GroupAdmin(c.at(orders.site)).committed(c.task, kGroup, c.in(2_s)));
  const Commit* last = judge_.last_commit(*orders.origin, orders.source);
  const Offset owed = last == nullptr ? kNoOffset : std::min(last->offset, entry.end);
  const Offset offset = stored.contains(first) ? stored.at(first).offset : kNoOffset;
  if (offset != owed && !has_recreated_)
    judge_.blame(violated(kWholeBackup, "the restored offset is {}, but the backup has {}",
                          offset.value, owed.value),
                 &key);
  for (const TierQueueStart& queue : orders.origin->manifest->queues) {
    // At east the original may still exist, and then the queue gets no position in its copy.
    if (queue.key != entry.key || orders.site == kEast) continue;
    const auto states = TRY(client::QueueAdmin(c.at(orders.site)).states(c.task, kJobs, c.in(2_s)));
    TRY(require(states.contains(first) && states.at(first) &&
                    states.at(first)->start >= std::min(queue.start, entry.end),
                "the queue's start is not restored"));
    if (!orders.origin->manifest->backup.is_whole || judge_.deeds.has_lost) continue;
    // With share.auto.offset.reset=latest, a queue that opens later skips the restored jobs.
    for (client::TopicPartition at = first; at.partition < orders.partitions; ++at.partition)
      TRY(require(states.contains(at) && states.at(at) && states.at(at)->start >= Offset(0),
                  "the queue has no start in " + at.text()));
  }
  return {};
}

Result<> Operator::check_rest(Client& c, const Backup& backup) {
  if (schema_id_ != 0) {
    const int32_t fresh = TRY(programs_.register_schema(c, kWest, "fresh"));
    const int32_t old = TRY(programs_.register_schema(c, kWest, "old"));
    if (old != schema_id_ || fresh == old)
      judge_.blame(violated(kWholeBackup, "the schema {} has the id {} at west", schema_id_, old));
  }
  if (!has_logins(sites_.scenario) || !backup.manifest->access.is_known) return {};
  const Controller* west = sites_.cluster(kWest).newest_controller();
  TRY(require(west != nullptr && !west->image().accounts().users.contains(kLoneSuperUser),
              "a super user has the backup's password"));
  TRY(require(!west->image().accounts().logouts.empty(), "a logout is not restored"));
  client::AccessAdmin access(c.at(kWest));
  const auto rules = TRY(access.rules(c.task, {.principal = "User:ann"}, c.in(2_s)));
  const auto users = TRY(access.users(c.task, {"ann"}, c.in(2_s)));
  const auto quotas = TRY(client::ConfigAdmin(c.at(kWest)).quotas(c.task, {}, c.in(2_s)));
  return require(!rules.empty() && !users.empty() && !quotas.empty(), "a user is not restored");
}

}  // namespace taffrail::sim::tiers
