// The procedures that restore a backup, and what they check.
#include <cinttypes>
#include <cstdio>

#include "admin/epoch_end.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/controller.h"
#include "sim/kafka/tier/backing_up.h"

namespace taffrail::sim::sites {

// A site that is gone can keep no backup, but it removes none either.
Result<RestoreRecord> BackingUp::plan_restore(Site from, Site to, bool is_whole) {
  const int32_t number = ++desk_.names;
  RestoreRecord what{.id = fmt::format("{:016x}", number),
                     .source = from == to ? "" : name_of(from)};
  if (!is_whole) {
    what.topics = kOrders;
    what.prefix = fmt::format("old{}.", number);
  }
  Backup* backup = draw_backup(from, /*may_be_lent=*/true);
  const auto keep = [&]() -> Result<> {
    (void)tend();
    backup = c_.draws.hits(1, 4, "a new backup") ? nullptr : draw_backup(from, true);
    if (backup == nullptr)
      backup = TRY(back_up(/*keeps=*/true));
    else
      TRY(ask({.action = Action::kKeep, .name = backup->record.id}));
    if (!backup->promised) backup->promised = history_.metadata_seen[from];
    TRY(judge_.check_restorable(*backup));
    return require(std::ranges::count(backup->manifest->topics, kOrders, &TierTopic::name) > 0,
                   "the backup lacks the topic");
  };
  if (sites_.gone != from) TRY(insist("keep a backup", keep));
  if (backup == nullptr) return fail(Errc::kNotFound, "the site has left no backup");
  backup->is_lent = true;
  what.backup = backup->record.id;
  what.archive = c_.draws.hits(1, 3, "a listing") ? "" : backup->record.archive;
  return what;
}

Result<> BackingUp::carry_out(Site site, const RestoreRecord& what) {
  const std::string topic = what.prefix + (what.topics.empty() ? kOrders : what.topics);
  const auto has_jumped = [this](const Fault& fault) {
    return fault.kind == FaultKind::kClockJump && fault.amount >= 60'000 &&
           fault.at <= sites_.world.now();
  };
  TRY(insist("restore", [&]() -> Result<> {
    const auto done =
        admin::restore_backup(c_.task, c_.at(site), what, std::nullopt, c_.in(timeout()));
    // A clock that jumps ahead expires the record of a finished restore. Callers judge the topics.
    if (done || (done.error().code == Errc::kNotFound && history_.find(site, topic) != nullptr &&
                 std::ranges::any_of(sites_.scenario.faults, has_jumped)))
      return {};
    return std::unexpected(done.error());
  }));
  ++history_.reached["backups restored"];
  return {};
}

RestoreRecord BackingUp::plan_copy(const Backup& backup, const PartitionKey& key) {
  const int32_t number = ++desk_.names;
  return {.id = fmt::format("{:016x}", number),
          .archive = backup.record.archive,
          .backup = backup.record.id,
          .topics = history_.topics[key.topic].name,
          .prefix = fmt::format("old{}.", number)};
}

Result<PartitionKey> BackingUp::restore_one(const Backup& backup, const PartitionKey& key) {
  const RestoreRecord what = plan_copy(backup, key);
  TRY(carry_out(at_, what));
  return PartitionKey{history_.find(at_, what.prefix + what.topics)->id, 0};
}

Result<> BackingUp::restore_rest(const Backup& backup, const PartitionKey& key,
                                 const std::string& path) {
  RestoreRecord what = plan_copy(backup, key);
  const TierPartition& entry = *backup.find(key);
  const TierRow lost = judge_.row_at(path);
  const bool is_own = path.contains(tier::folder_of("", key));
  std::set<Offset> missing;
  bool mixes_histories = false;
  TRY(insist("verify a backup", [&]() -> Result<> {
    const TierReply verified =
        TRY(admin::verify_backup(c_.task, c_.at(at_), what, c_.in(timeout())));
    missing.clear();
    for (const TierFinding& one : verified.findings) {
      int64_t first = 0;
      int64_t last = -1;
      if (one.subject == what.topics + "-0")
        (void)std::sscanf(one.text.c_str(), "offsets %" SCNd64 " to %" SCNd64, &first, &last);
      for (Offset at(first); at.value <= last; ++at) missing.insert(at);
    }
    mixes_histories =
        std::ranges::count(verified.findings, "table missing", &TierFinding::name) > 0 &&
        history_.branches(key).size() > 1;
    // Bytes may be garbled on their way, too.
    TRY(require(std::ranges::count(verified.findings, "backup damaged", &TierFinding::name) == 0,
                "the backup seems damaged"));
    for (const Offset at : mixes_histories ? std::set<Offset>() : missing)
      TRY(require(is_own && at >= std::min(lost.base, entry.last_stable) &&
                      (at < lost.end || lost.end > entry.last_stable),
                  fmt::format("it misses offset {} needlessly", at.value)));
    what.purged = verified.restores.front().purged;
    return {};
  }));
  TRY(carry_out(at_, what));
  if (!missing.empty()) ++history_.reached["restores without lost records"];
  const Topic* copy = history_.find(at_, what.prefix + what.topics);
  if (copy == nullptr) return {};
  if (mixes_histories)
    judge_.check_once_written({copy->id, 0});
  else
    judge_.check_restored({copy->id, 0}, missing);
  return {};
}

Result<> BackingUp::restore_lost(const PartitionKey& key, uint64_t line) {
  Backup* last = nullptr;
  TRY(insist("keep the backup of a lost line", [&]() -> Result<> {
    for (auto& [id, backup] : judge_.backups)
      if (backup.counts() && !backup.is_unwanted && backup.record.is_written &&
          backup.branches.contains(key) && backup.find(key)->line == line)
        last = &backup;
    TRY(require(last != nullptr));
    last->is_lent = true;
    TRY(ask({.action = Action::kKeep, .name = last->record.id}));
    return {};
  }));
  judge_.check_restored(TRY(restore_one(*last, key)));
  if (last->find(key)->is_borrowing) ++history_.reached["lost borrowers restored"];
  return {};
}

Result<std::optional<PartitionKey>> BackingUp::restore_line(uint64_t line_id) {
  for (const auto& [id, backup] : judge_.backups) {
    if (!backup.counts() || backup.is_unwanted || !backup.record.is_written ||
        !backup.record.is_kept || backup.site != at_)
      continue;
    for (const TierPartition& entry : backup.manifest->partitions)
      if (tier::line_id(entry.key, entry.line) == line_id &&
          history_.topics[entry.key.topic].name.ends_with(kSingle))
        return TRY(restore_one(backup, entry.key));
  }
  return std::nullopt;
}

Result<bool> BackingUp::purge_beside_restore(uint64_t line_id) {
  Result<std::optional<PartitionKey>> copy;
  bool is_restoring = c_.draws.hits(1, 2, "a restore meanwhile");
  if (is_restoring)
    sites_.spawn("sites/colleague", [&](Client& colleague) {
      const int64_t latest_ms = int64_t{1} << c_.draws.draw_between(2, 8, "scale of the delay");
      (void)colleague.sleep(Duration::from_ms(c_.draws.draw_between(0, latest_ms, "delay")));
      copy = BackingUp(Procedure(*this, colleague)).restore_line(line_id);
      is_restoring = false;
    });
  const bool is_purged =
      ask({.action = Action::kPurge, .name = fmt::format("{:016x}", line_id)}).has_value();
  while (is_restoring) TRY(c_.sleep(20_ms));
  if (!copy) return std::unexpected(copy.error());
  return is_purged;
}

// Amount 0 is everything at the other site, 1 is kOrders there, and 2 is kOrders at the primary.
Result<> BackingUp::restore_drawn(int64_t amount) {
  const Site from = amount == 2 ? at_ : sites_.gone.value_or(at_);
  const Site site = amount == 2 || sites_.gone ? at_ : standby();
  const bool is_whole = amount == 0 && !desk_.has_restored && !sites_.mirrors;
  const Result<RestoreRecord> what = plan_restore(from, site, is_whole);
  if (!what) return sites_.gone == from ? Result<>() : std::unexpected(what.error());
  Backup& backup = judge_.backups.at(what->backup);
  desk_.has_restored |= site != from;
  TRY(carry_out(site, *what));
  if (sites_.gone == from) ++history_.reached["restores from a lost site"];
  // The cluster has to spare what it still borrows from its own bucket.
  if (site == from && !desk_.has_restored) (void)remove_backup(&backup);
  for (const TierTopic& old : backup.manifest->topics) {
    if (old.name.starts_with("__") || (!is_whole && old.name != what->topics)) continue;
    const auto copy = std::ranges::find_if(history_.topics, [&](const auto& one) {
      return one.second.site == site && one.second.name == what->prefix + old.name;
    });
    if (copy == history_.topics.end() || copy->second.origin != &backup ||
        copy->second.partitions < old.partitions) {
      object(violated(kWholeBackup, "the topic {} is not restored", old.name));
      return {};
    }
    const Topic& topic = copy->second;
    if (!old.is_uploaded || !topic.is_writable()) continue;
    for (int32_t p = 0; p < old.partitions; ++p) judge_.check_restored({topic.id, p});
    if (old.name != kOrders) continue;
    TRY(check_orders(topic));
    if (std::ranges::count(backup.manifest->access.rules, denial_on(kOrders)) > 0)
      TRY(insist("see the denial on a copy", [&] {
        const Controller* newest = sites_.cluster(site).newest_controller();
        return require(newest != nullptr &&
                       newest->image().rules().contains(denial_on(topic.name)));
      }));
  }
  if (!is_whole || !backup.manifest->backup.is_whole) return {};
  return insist("see users and schemas", [&] { return check_rest(backup); });
}

Result<> BackingUp::restore_open_transaction() {
  const Topic* orders = history_.find(at_, kOrders);
  if (orders == nullptr || !orders->is_writable()) return {};
  const PartitionKey key{orders->id, 0};
  client::TransactionalProducer producer(c_.at(at_), {"lingering", 10_min});
  Backup* backup = nullptr;
  const auto back_up_twice = [&]() -> Result<> {
    TRY(insist("open a transaction", [&]() -> Result<> {
      TRY(producer.init(c_.task, soon()));
      TRY(producer.begin());
      const client::Record record = programs_.draw_record(c_, at_, kOrders);
      TRY(TRY(producer.send(c_.task, kOrders, 0, record, 0, soon())).wait(c_.task, soon()));
      return {};
    }));
    for (int round = 0; round < 2; ++round) {
      TRY(write(key, 3));
      TRY(insist("back up beside an open transaction", [&]() -> Result<> {
        const Result<Backup*> made = back_up(/*keeps=*/round == 1);
        if (!made) (void)tend();
        backup = TRY(made);
        return {};
      }));
    }
    backup->is_lent = true;
    // The restore has to abort it even so.
    if (c_.draws.hits(1, 2, "it commits")) (void)producer.commit(c_.task, soon());
    return {};
  };
  const Result<> done = back_up_twice();
  const Result<> ended =
      insist("end a transaction", [&] { return producer.init(c_.task, soon()); });
  producer.close(c_.task);
  TRY(done);
  TRY(ended);
  judge_.check_restored(TRY(restore_one(*backup, key)));
  ++history_.reached["open transactions restored"];
  return {};
}

Result<> BackingUp::restore_odd_lags() {
  const Topic* orders = history_.find(at_, kOrders);
  if (orders == nullptr || !orders->is_writable()) return {};
  const auto set_lag = [&](const std::optional<std::string>& ms) {
    return client::ClusterAdmin(c_.at(at_))
        .alter_configs(c_.task, {}, {{"log.cleaner.min.compaction.lag.ms", ms}}, soon());
  };
  Backup* backup = nullptr;
  TRY(insist("keep a backup", [&]() -> Result<> {
    // While the lag is set, no config of the topic can be changed.
    TRY(set_lag(std::nullopt));
    (void)tend();
    TRY(set_lag("2"));
    backup = TRY(back_up(/*keeps=*/true));
    backup->is_lent = true;
    return set_lag(std::nullopt);
  }));
  judge_.check_restored(TRY(restore_one(*backup, {orders->id, 0})));
  return {};
}

Result<> BackingUp::check_orders(const Topic& orders) {
  TRY(use(orders.site, orders.name));
  const PartitionKey key{orders.id, 0};
  (void)programs_.read_all(c_, key, c_.draws.hits(2, 3, "read_committed"));
  TRY(insist("ask for offsets", [&] { return check_groups(orders); }));
  TRY(write(key, 3));
  // A consumer of the earlier topic would skip these records.
  return insist("see the earlier topic end at the cut", [&]() -> Result<> {
    const Offset end =
        TRY(admin::end_of_epoch(c_.task, c_.at(orders.site), {orders.name, 0}, 1, c_.in(3_s)));
    // Another operator may have trimmed the topic beyond the cut.
    return require(end == std::max(history_.log(key).state.fork, history_.log(key).start),
                   fmt::format("its first epoch ends at offset {}", end.value));
  });
}

Result<> BackingUp::cancel_restore() {
  if (sites_.gone) return {};
  const RestoreRecord what = TRY(plan_restore(at_, standby(), /*is_whole=*/false));
  Duration after = step_.duration;
  TRY(insist("begin a restore", [&] {
    (void)admin::restore_backup(c_.task, c_.at(standby()), what, std::nullopt, c_.in(after));
    after = std::min(after * 2 + 1_ms, 10_s);
    return require(history_.find(standby(), what.prefix + kOrders) != nullptr);
  }));
  ++history_.reached["restores cancelled"];
  return remove(*history_.find(standby(), what.prefix + kOrders));
}

Result<> BackingUp::check_groups(const Topic& orders) {
  const client::TopicPartition first{orders.name, 0};
  const Backup& backup = *orders.origin;
  const TierPartition& entry = *backup.find({orders.original, 0});
  client::Cluster& cluster = c_.at(orders.site);
  const auto stored = TRY(client::GroupAdmin(cluster).committed(c_.task, kGroup, soon()));
  const Offset owed = std::min(judge_.offset_in(backup, orders.original), entry.end);
  const Offset offset = stored.contains(first) ? stored.at(first).offset : kNoOffset;
  // A deletion of the topic removes its offsets, and a partial backup may have seen only that.
  if (offset != owed && !(offset == kNoOffset && history_.topics[orders.original].was_gone))
    object(history_.at(violated(kWholeBackup, "the restored offset is {}, but the backup has {}",
                                offset.value, owed.value),
                       {orders.id, 0}));
  for (const TierQueueStart& queue : backup.manifest->queues) {
    // A queue gets no position in the copy of a topic that still exists.
    if (queue.key != entry.key || queue.group != kJobs || orders.site == backup.site) continue;
    const auto states = TRY(client::QueueAdmin(cluster).states(c_.task, kJobs, soon()));
    TRY(require(states.contains(first) && states.at(first) &&
                    states.at(first)->start >= std::min(queue.start, entry.end),
                "the queue's start is not restored"));
    if (!backup.manifest->backup.is_whole) continue;
    // With share.auto.offset.reset=latest, a queue that opens later skips the restored jobs.
    for (client::TopicPartition at = first; at.partition < orders.partitions; ++at.partition)
      TRY(require(states.contains(at) && states.at(at) && states.at(at)->start >= Offset(0),
                  "the queue has no start in " + at.text()));
  }
  return {};
}

Result<> BackingUp::check_rest(const Backup& backup) {
  if (desk_.schema_id != 0) {
    const int32_t fresh = TRY(programs_.register_schema(c_, kWest, "fresh"));
    const int32_t old = TRY(programs_.register_schema(c_, kWest, "old"));
    if (old != desk_.schema_id || fresh == old)
      object(violated(kWholeBackup, "the schema {} has the id {} at west", desk_.schema_id, old));
  }
  if (!has_logins(sites_.scenario) || !backup.manifest->access.is_known) return {};
  const Controller* west = sites_.cluster(kWest).newest_controller();
  TRY(require(west != nullptr && !west->image().accounts().users.contains(kLoneSuperUser),
              "a super user has the backup's password"));
  TRY(require(!west->image().accounts().logouts.empty(), "a logout is not restored"));
  client::AccessAdmin access(c_.at(kWest));
  const auto rules = TRY(access.rules(c_.task, {.principal = "User:ann"}, soon()));
  const auto users = TRY(access.users(c_.task, {"ann"}, soon()));
  const auto quotas = TRY(client::ConfigAdmin(c_.at(kWest)).quotas(c_.task, {}, soon()));
  return require(!rules.empty() && !users.empty() && !quotas.empty(), "a user is not restored");
}

}  // namespace taffrail::sim::sites
