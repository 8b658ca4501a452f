#include "tier/backup/steward.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/leading_term.h"
#include "base/printable.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::tier::backup {
namespace {

Duration configured_time(const ClusterImage& image, std::string_view name) {
  constexpr int64_t kFiftyYearsMs = 50 * 365 * int64_t{86'400'000};
  const auto set = image.cluster_configs().find(name);
  const int64_t ms = config_number(set != image.cluster_configs().end()
                                       ? std::string_view(set->second)
                                       : find_setting(broker_config_keys(), name)->default_value);
  return Duration::from_ms(std::min(ms, kFiftyYearsMs));
}

}  // namespace

std::string edition_of(const ClusterImage& image) {
  const std::optional<ArchiveRecord> archive = archive_of(image);
  if (!archive || !archive->is_marked) return {};
  const auto item = image.archive_items().find(kEditionItem);
  return archive->name + (item == image.archive_items().end() ? "" : item->second);
}

Duration backup_interval(const ClusterImage& image) {
  return configured_time(image, kBackupIntervalConfig);
}

Duration backup_retention(const ClusterImage& image) {
  return std::max(configured_time(image, kBackupRetentionConfig), backup_interval(image) * 4);
}

std::vector<BackupRecord> backups_of(const ClusterImage& image) {
  std::vector<BackupRecord> all;
  for (const auto& [key, value] : image.archive_items())
    if (key.starts_with("backup/"))
      if (Result<BackupRecord> record = decode_tier<BackupRecord>(as_bytes(value)))
        all.push_back(*std::move(record));
  std::ranges::stable_sort(all, {}, &BackupRecord::time);
  return all;
}

std::vector<BackupRecord> usable_backups(const ClusterImage& image) {
  std::vector<BackupRecord> all = backups_of(image);
  std::erase_if(all, [](const BackupRecord& one) { return !one.is_written || one.is_expired; });
  return all;
}

Result<BackupRecord> find_usable(const ClusterImage& image, const std::string& id) {
  for (const BackupRecord& backup : usable_backups(image))
    if (backup.id == id) return backup;
  return fail(Errc::kNotFound, fmt::format("backup {} does not exist, or has expired",
                                           printable(id.substr(0, 100))));
}

ArchiveCommand::Change setting(BackupRecord backup, bool BackupRecord::* flag) {
  std::string before = encode_tier(backup);
  backup.*flag = true;
  return {item_key(backup.id), std::move(before), encode_tier(backup)};
}

TierTopic outline_of(const ClusterImage& image, const TopicRecord& topic) {
  return {topic.name, topic.id, static_cast<int32_t>(topic.partitions.size()),
          static_cast<int16_t>(topic.partitions.front().replicas.size()),
          is_uploaded(image, topic)};
}

Result<> Steward::open(Task& task) {
  if (!archive_of(image())) return fail(Errc::kNotFound, "this cluster has no backups");
  bucket = TRY(shard.buckets().own(task, runtime().now(), soon()));
  archive = archive_of(image()).value_or(ArchiveRecord{});
  return {};
}

Result<> Steward::check_current() const {
  if (leading_term(shard.broker()) != term)
    return fail(Errc::kNotLeader, "the metadata has another leader");
  if (!archive.name.empty() && archive_name(image()) != archive.name)
    return fail(Errc::kNotLeader, "the cluster has left the archive");
  return {};
}

Result<> Steward::commit(Task& task, Changes changes) const {
  TRY(check_current());
  // A request to leave the archive that has timed out may still precede this command.
  if (!archive.name.empty() && !changes.empty()) {
    const std::string& item = image().archive_items().at("archive");
    changes.push_back({"archive", item, item});
  }
  const ControllerCommand command = ArchiveCommand{term.value, std::move(changes)};
  const ControllerReply reply = TRY(shard.broker().controller().submit(task, command, soon()));
  for (const ItemReply& item : reply.items)
    if (item.error != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable, item.message);
  return check_current();
}

Reports Steward::ask(Task& task, const TierRequest& request, TierReply* rest) const {
  Reports reports;
  for (const TopicId& id : request.topics)
    for (PartitionKey key{id, 0}; image().find_partition(key) != nullptr; ++key.partition)
      reports[key].key = key;
  if (reports.empty() && rest == nullptr) return reports;
  TierReply reply = shard.ask_all(task, request);
  for (const TierPartition& report : std::exchange(reply.partitions, {}))
    if (reports.contains(report.key)) reports[report.key] = report;
  if (rest != nullptr) *rest = std::move(reply);
  return reports;
}

Reports Steward::ask_confirmed(Task& task, const std::set<TopicId>& topics) const {
  return ask(task, {.action = Action::kRelease,
                    .timeout_ms = 3000,
                    .topics = std::vector(topics.begin(), topics.end())});
}

Result<> Steward::list(Task& task, const std::string& prefix, bool by_folder,
                       const std::function<Result<>(s3::Page&)>& visit) const {
  return bucket->list_all(task, prefix, by_folder, [this] { return soon(); }, visit);
}

Result<std::map<std::string, WallTime>> Steward::list_ids(Task& task,
                                                          const std::string& folder) const {
  constexpr size_t kListedMax = 200'000;
  std::map<std::string, WallTime> dates;
  TRY(list(task, folder, /*by_folder=*/false, [&](s3::Page& page) -> Result<> {
    for (const s3::Listed& one : page.objects)
      if (one.key.starts_with(folder) && one.key != folder)
        dates[one.key.substr(folder.size())] = one.modified;
    if (dates.size() <= kListedMax) return {};
    return fail(Errc::kInvalid, fmt::format("the archive has more than {} backups", kListedMax));
  }));
  return dates;
}

Result<> Steward::list_purged(Task& task, const std::string& archive_name,
                              const std::function<Result<>(const std::string&)>& visit) const {
  const std::string folder = purged_folder(archive_name);
  return list(task, folder, /*by_folder=*/true, [&](s3::Page& page) -> Result<> {
    for (const std::string& one : page.folders)
      if (one.starts_with(folder) && one.size() > folder.size())
        TRY(visit(one.substr(folder.size(), one.size() - folder.size() - 1)));
    return {};
  });
}

std::vector<TierFinding> Steward::recorded_damage() const {
  std::vector<TierFinding> all;
  for (const DamageItem& item : damage_items(image()))
    if (!item.is_mended() && image().find_partition(item.key) != nullptr)
      all.push_back({"object damaged", place_of(item.key),
                     fmt::format("an object with offsets from {} to {} was damaged or missing, and "
                                 "no leader has read it since",
                                 item.start.value, item.end.value - 1),
                     true});
  return all;
}

std::vector<TierFinding> Steward::find_damage(Task& task) const {
  // No topic has the zero id, so the answers have only findings.
  TierReply reply =
      shard.ask_all(task, {.action = Action::kReport, .timeout_ms = 3000, .topics = {TopicId{}}});
  std::ranges::move(recorded_damage(), std::back_inserter(reply.findings));
  std::erase_if(reply.findings,
                [](const TierFinding& one) { return one.name != "object damaged"; });
  return std::move(reply.findings);
}

Result<> Steward::check_undamaged(Task& task) const {
  const std::vector<TierFinding> damage = find_damage(task);
  if (damage.empty()) return {};
  return fail(Errc::kCorrupt,
              damage.front().subject + ": one of its objects is damaged or missing");
}

std::string Steward::place_of(const PartitionKey& key) const {
  const TopicRecord* topic = image().find_topic(key.topic);
  return topic == nullptr ? key.text() : fmt::format("{}-{}", topic->name, key.partition);
}

}  // namespace taffrail::tier::backup
