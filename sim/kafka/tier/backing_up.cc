#include "sim/kafka/tier/backing_up.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/controller.h"
#include "partition/queues/queues.h"
#include "partition/tier/tiering.h"

namespace taffrail::sim::sites {
namespace {

Changes pace_of_backups(Duration interval) {
  return {{std::string(kBackupIntervalConfig), std::to_string(interval.ms())},
          {std::string(kBackupRetentionConfig), std::to_string(4 * interval.ms())}};
}

}  // namespace

Result<> BackingUp::prepare() {
  const RunSettings& set = sites_.settings;
  Changes pace = pace_of_backups(set.time("tier.interval"));
  // A team that may not pause its retention can still get a restored topic.
  pace["taffrail.topic.limits.old"] = "taffrail.retention.paused=false";
  for (const char* way : {"copy", "fetch"})
    if (set.on("tier.rate_bytes"))
      pace[fmt::format("remote.log.manager.{}.max.bytes.per.second", way)] =
          set.word("tier.rate_bytes");
  for (Site site = kEast; site <= (sites_.mirrors ? kWest : kEast); ++site)
    TRY(insist("set the interval", [&]() -> Result<> {
      const Controller* newest = sites_.cluster(site).newest_controller();
      const size_t awaited = site == kEast ? sites_.cluster(site).broker_count() : 1;
      TRY(require(newest && newest->image().brokers().size() >= awaited));
      return client::ClusterAdmin(c_.at(site)).alter_configs(c_.task, {}, pace, soon());
    }));
  return insist("add a schema and a user", [&]() -> Result<> {
    if (set.on("tier.schemas")) desk_.schema_id = TRY(programs_.register_schema(c_, kEast, "old"));
    if (!has_logins(sites_.scenario) || sites_.mirrors) return {};
    client::AccessAdmin access(c_.at(kEast));
    client::ConfigAdmin configs(c_.at(kEast));
    TRY(access.log_out(c_.task, "leaver", soon()));
    TRY(access.change_passwords(c_.task, kLoneSuperUser, {{.password = "old"}}, soon()));
    TRY(access.add_rules(c_.task, {{.name = kOrders, .principal = "User:ann"}}, soon()));
    TRY(access.add_rules(c_.task, {denial_on(kOrders)}, soon()));
    TRY(access.change_passwords(c_.task, "ann", {{.password = "ann"}}, soon()));
    TRY(configs.alter(c_.task, {protocol::ConfigResourceType::kGroup, kJobs},
                      {{"share.isolation.level", "read_committed"}}, soon()));
    const client::ConfigAdmin::QuotaChange quota{{{"user", "ann"}},
                                                 {{"producer_byte_rate", 1'000}}};
    return configs.alter_quotas(c_.task, quota, soon());
  });
}

Result<> BackingUp::make() {
  TRY(back_up(/*keeps=*/step_.amount == 1));
  return {};
}

Result<> BackingUp::disable() {
  const Topic& topic = *TRY(choose(kOrders, [](const Topic& one) { return one.is_tiered; }));
  return toggle(topic,
                {{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}},
                step_.amount == 1 ? Changes() : Changes{{"remote.storage.enable", "true"}});
}

Result<> BackingUp::freeze() {
  const Topic& topic = *TRY(choose(kOrders, [](const Topic& one) { return one.is_tiered; }));
  return toggle(topic, {{"remote.log.copy.disable", "true"}},
                {{"remote.log.copy.disable", "false"}});
}

Result<> BackingUp::exclude() {
  Changes changes = {{"taffrail.backup", "false"}};
  // This remains set on a topic whose tiering has ended.
  if (step_.amount == 2) changes["remote.log.copy.disable"] = "true";
  return toggle(*TRY(use(at_, kTable)), changes,
                step_.amount == 1 ? Changes() : Changes{{"taffrail.backup", "true"}});
}

// A run cannot wait 20 minutes for the doubt to pass, so the operator deletes those records.
Result<> BackingUp::end_doubt(const std::string& trouble) {
  if (history_.losses == 0) return {};
  for (const PartitionKey& key : history_.partitions(at_))
    if ((" " + trouble)
            .contains(fmt::format(" {}-{}: it was reset", history_.topics[key.topic].name,
                                  key.partition)))
      TRY(trim_to(key, history_.log(key).dropped));
  return {};
}

Result<Backup*> BackingUp::back_up(bool keeps) {
  const Instant asked = sites_.world.now();
  std::map<PartitionKey, Offset> ends;
  for (const PartitionKey& key : history_.partitions(at_)) ends[key] = history_.log(key).end;
  const BackupRecord made = TRY(admin::create_backup(c_.task, c_.at(at_), keeps, c_.in(timeout())));
  Backup& backup = judge_.backups[made.id];
  if (!backup.manifest) object(violated(kWholeBackup, "the store lacks the backup {}", made.id));
  TRY(end_doubt(made.trouble));
  TRY(require(backup.manifest && made.is_whole && made.trouble.empty(),
              "the backup lacks records: " + made.trouble));
  for (const auto& [key, end] : ends) {
    const Topic& topic = history_.topics[key.topic];
    if (topic.uploaded_since >= asked || topic.is_doomed) continue;
    // The brokers were starting from old disks, which lack the partition.
    if (history_.losses > 0 && (!topic.exists || key.partition >= topic.partitions)) continue;
    if (const TierPartition* entry = backup.find(key); entry == nullptr || entry->end < end)
      object(history_.at(violated(kWholeBackup, "the backup {} ends before the earlier offset {}",
                                  made.id, end.value - 1),
                         key));
  }
  if (!backup.has_expired && !is_overtaken()) judge_.check_commits(backup, asked);
  return &backup;
}

Backup* BackingUp::draw_backup(Site site, bool may_be_lent) {
  std::vector<Backup*> fit;
  for (auto& [id, backup] : judge_.backups)
    if (backup.site == site && (may_be_lent || !backup.is_lent) &&
        judge_.check_restorable(backup) &&
        std::ranges::count(backup.manifest->topics, kOrders, &TierTopic::name) > 0)
      fit.push_back(&backup);
  const auto is_whole = [](const Backup* backup) { return backup->manifest->backup.is_whole; };
  // A partial backup does not owe the cold records that a lost history has deleted.
  if (sites_.store().has_late_removal()) std::erase_if(fit, std::not_fn(is_whole));
  // A whole backup may still lack the newest records of a topic that uploads nothing.
  const auto has_all = [](const Backup* one) { return one->manifest->backup.trouble.empty(); };
  if (!std::ranges::all_of(fit, has_all) && c_.draws.hits(1, 2, "a partial one"))
    std::erase_if(fit, has_all);
  return fit.empty() ? nullptr : fit[c_.draws.draw(fit.size(), "which backup")];
}

Result<> BackingUp::remove_backup(Backup* backup) {
  if (backup == nullptr) return {};
  backup->is_unwanted = true;
  TRY(ask({.action = Action::kRemove, .name = backup->record.id}));
  return {};
}

Result<> BackingUp::tend() {
  TRY(restore_configs());
  // Uploads wait at damage that no replica can repair, until the operator deletes it.
  if (const Topic* single = history_.find(at_, kSingle)) {
    const PartitionKey key{single->id, 0};
    SimCluster& cluster = sites_.cluster(at_);
    if (const auto leader = cluster.leader_of(key);
        leader && !cluster.node(*leader)->find_partition(key)->log().holes().empty())
      TRY(trim_to(key, history_.log(key).end));
  }
  const TierReply status = TRY(ask({Action::kStatus}));
  // Old disks list backups that are gone.
  for (const BackupRecord& one : status.backups)
    if (Backup& backup = judge_.backups[one.id]; backup.has_expired && !backup.record.is_expired)
      (void)remove_backup(&backup);
  for (const TierFinding& finding : status.findings)
    if (finding.name == "bucket shared" && ask({Action::kClaim}))
      ++history_.reached["buckets claimed"];
  for (const TierFinding& finding : status.findings)
    if (finding.name == "backup old") TRY(end_doubt(finding.text));
  for (const TierFinding& finding : status.findings)
    TRY(require(!finding.is_problem,
                fmt::format("{}: {}: {}", finding.name, finding.subject, finding.text)));
  return {};
}

Result<> BackingUp::work_off(const PartitionKey& key) {
  const Topic& topic = history_.topics[key.topic];
  Offset from;
  if (topic.origin != nullptr)
    for (const TierQueueStart& queue : topic.origin->manifest->queues)
      if (queue.key == PartitionKey{topic.original, key.partition}) from = queue.start;
  const Branch& log = history_.log(key);
  return insist("get every job", [&]() -> Result<> {
    programs_.work(c_, topic.site, topic.name, 50, [&, limit = c_.in(10_s)] {
      return log.first_job(from) < log.end && c_.runtime.now() < limit;
    });
    // An unclean election may lose a queue, which then needs `queue seek`.
    SimCluster& cluster = sites_.cluster(topic.site);
    if (const auto leader = cluster.leader_of(key);
        leader && history_.branches(key).size() > 1 &&
        cluster.node(*leader)->find_partition(key)->queues().table().find(kJobs) == nullptr)
      TRY(client::QueueAdmin(c_.at(topic.site))
              .set_offsets(c_.task, kJobs, {{{topic.name, key.partition}, log.start}}, soon()));
    return require(log.first_job(from) == log.end,
                   fmt::format("{}-{} at {} keeps offset {}", topic.name, key.partition,
                               name_of(topic.site), log.first_job(from).value));
  });
}

Result<> BackingUp::purge(std::set<std::string>& garbage) {
  std::set<uint64_t> lines = judge_.lost_lines(at_);
  const TierReply status = TRY(ask({Action::kStatus}));
  for (const TierFinding& finding : status.findings)
    if (finding.name == "line kept")
      lines.insert(parse_number<uint64_t>(finding.subject, 16).value());
  for (const uint64_t line : lines) {
    judge_.purged.insert(line);
    if (!TRY(purge_beside_restore(line))) continue;
    ++history_.reached["lines purged"];
    garbage.merge(judge_.garbage(at_));
    const std::optional<PartitionKey> copy = TRY(restore_line(line));
    if (copy && history_.log(*copy).end > Offset(0))
      object(
          history_.at(violated(kWholeBackup, "the restore of a purged line is not empty"), *copy));
  }
  return {};
}

Result<> BackingUp::check_last_backup() {
  if (sites_.settings.on("tier.open_transaction")) TRY(restore_open_transaction());
  if (sites_.settings.on("tier.odd_lags")) TRY(restore_odd_lags());
  desk_.garbage = judge_.garbage(at_);
  // Each replica compacts by itself, so only a lone one shows what readers can no longer get.
  if (const SimCluster& cluster = sites_.cluster(at_);
      cluster.broker_count() == 1 && cluster.serving(0))
    for (const Partition* replica : cluster.node(0)->partitions())
      if (replica->topic_name() == kTable && replica->log().compacted() &&
          !replica->tiering().has_cold_records()) {
        std::set<std::string> old = judge_.outdated(replica->key(), replica->log().prefix_offset());
        if (!old.empty()) ++history_.reached["compacted values in objects"];
        desk_.garbage.merge(old);
      }
  if (!desk_.has_restored || sites_.gone) TRY(restore_drawn(0));
  TRY(await_borrowers());
  for (const Site site : {kEast, kWest})
    for (const PartitionKey& key : history_.partitions(site))
      judge_.check_cold(key, site == at_ ? kReadable : kOwnCopy, "at the end");
  return insist("make a last backup", [&]() -> Result<> {
    const Result<Backup*> made = back_up(/*keeps=*/false);
    TRY(tend());
    return made ? Result<>() : std::unexpected(made.error());
  });
}

Result<> BackingUp::see_garbage_go() {
  // A backup that was made by a wrong clock may stay for years.
  if (sites_.scenario.has(FaultKind::kClockJump)) return {};
  std::set<std::string>& garbage = desk_.garbage;
  const Instant began = c_.runtime.now();
  const auto are_gone = [&]() -> Result<> {
    // For each page the removal lists all backups, and with tiny pages it cannot keep up with them.
    if (c_.runtime.now() > began + usual_time() / 4) sites_.store().page_keys = 1'000;
    // Each backup stays in the metadata for 20 minutes, and thousands would make a failure slow.
    if (c_.runtime.now() > began + usual_time())
      TRY(client::ClusterAdmin(c_.at(at_))
              .alter_configs(c_.task, {}, pace_of_backups(5_s), soon()));
    if (history_.losses > 0) TRY(purge(garbage));
    std::erase_if(garbage, [&](const std::string& path) { return !judge_.holds(path); });
    if (garbage.empty()) return {};
    for (auto& [id, backup] : judge_.backups)
      if (backup.site == at_ && backup.record.is_kept && !backup.record.is_expired)
        (void)remove_backup(&backup);
    TRY(tend());
    return require(false, judge_.describe(*garbage.begin()) + " stays");
  };
  return repeat("see deleted records go", are_gone, [&] { return garbage.size(); });
}

}  // namespace taffrail::sim::sites
