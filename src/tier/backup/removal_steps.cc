#include "tier/backup/removal_steps.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "base/printable.h"
#include "tier/restore/steps.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteRemoveObject("tier.remove");

}  // namespace

Result<std::map<std::string, Error>> read_each(Task& task, const Steward& steward,
                                               const std::vector<BackupRecord>& backups,
                                               const std::function<void(const Manifest&)>& visit) {
  std::map<std::string, Error> lost;
  const auto read = [&](Task& reader, const BackupRecord& item) -> Result<> {
    Result<Manifest> manifest =
        read_manifest(reader, *steward.bucket, steward.archive.name, item.id, steward.soon());
    if (!manifest && !is_lost(manifest.error())) return std::unexpected(manifest.error());
    if (manifest) {
      manifest->backup = item;
      visit(*manifest);
    } else if (item.is_written && !item.is_expired) {
      lost.emplace(item.id, manifest.error());
    }
    return {};
  };
  TRY(steward.each(task, backups, read));
  return lost;
}

Result<> check_none_lost(const std::map<std::string, Error>& lost) {
  if (lost.empty()) return {};
  return fail(Errc::kCorrupt,
              fmt::format("{}: put the object back, or run `taffrail backup rm {} --yes`",
                          lost.begin()->second.message, printable(lost.begin()->first)));
}

Result<> Refusals::pass(const Result<>& done) {
  constexpr int kInRowMax = 32;
  if (done) in_row_ = 0;
  if (done || done.error().code != Errc::kRefused || ++in_row_ > kInRowMax) return done;
  if (first_) first_ = done;
  return {};
}

Result<> remove_key(Task& task, const Steward& steward, const std::string& key) {
  steward.runtime().note(kNoteRemoveObject,
                         [&](Note& note) { note.says("removes the object {}", key); });
  return steward.bucket->remove(task, key, steward.soon());
}

Result<> remove_keys(Task& task, const Steward& steward, const std::vector<std::string>& keys) {
  return steward.each(task, keys, [&](Task& remover, const std::string& key) {
    return remove_key(remover, steward, key);
  });
}

Result<> remove_folder(Task& task, const Steward& steward, const std::string& folder) {
  return steward.list(task, folder, /*by_folder=*/false, [&](s3::Page& page) {
    std::vector<std::string> keys;
    keys.reserve(page.objects.size());
    for (const s3::Listed& one : page.objects) keys.push_back(one.key);
    return remove_keys(task, steward, keys);
  });
}

Result<bool> has_keys(Task& task, const Steward& steward, const std::string& prefix) {
  bool has_any = false;
  TRY(steward.list(task, prefix, /*by_folder=*/false, [&](s3::Page& page) -> Result<> {
    has_any = !page.objects.empty();
    if (has_any) page.next.clear();
    return {};
  }));
  return has_any;
}

Result<Permission> obtain_permission(Task& task, const Steward& steward) {
  Permission permission;
  TRY(steward.shard.buckets().own(task, steward.runtime().now(), steward.soon()));
  permission.listed = TRY(steward.list_ids(task, backups_folder(steward.archive.name)));
  permission.time = TRY(steward.shard.broker().shard_clearances().obtain_to_delete(task)).time;
  TRY(steward.commit(task, {}));
  if (const std::string why = why_shared(steward.image(), permission.listed); !why.empty())
    return fail(Errc::kRefused, why);
  return permission;
}

std::string line_folder(const Steward& steward, const LineKey& line) {
  return fmt::format("{}{:016x}/", folder_of(steward.archive.name, line.first), line.second);
}

std::string mark_key(const Steward& steward, const std::string& backup, const LineKey& line) {
  return purged_folder(steward.archive.name) + purge_mark(backup, line_id(line.first, line.second));
}

std::vector<BackupRecord> stored_backups(const Steward& steward, const Permission& permission) {
  std::vector<BackupRecord> backups = backups_of(steward.image());
  std::erase_if(backups, [&](const BackupRecord& one) {
    return (one.is_expired || !one.is_written) && !permission.listed.contains(one.id);
  });
  return backups;
}

Reasons needed_backups(Task& task, const Steward& steward) {
  std::set<std::string> copied;
  for (const RestoreRecord& one : restores_in(steward.image())) {
    if (!one.has_ended()) continue;
    std::set<TopicId> topics;
    for (const MirrorTopic& topic : restore::topics_of_restore(steward.image(), one.id))
      topics.insert(topic.id);
    if (std::ranges::none_of(steward.ask_confirmed(task, topics), [](const auto& report) {
          return report.second.leader == kNoBroker || report.second.is_borrowing;
        }))
      copied.insert(one.id);
  }
  const ClusterImage& image = steward.image();
  Reasons needed;
  const std::vector<BackupRecord> usable = usable_backups(image);
  for (const BackupRecord& backup : usable | std::views::reverse) {
    if (!backup.is_whole || (backup.is_claimed && !needed.empty())) continue;
    needed[backup.id] = "it is the newest whole backup; run `taffrail backup create` first";
    if (!backup.is_claimed) break;
  }
  for (const RestoreRecord& one : restores_in(image))
    if (!copied.contains(one.id)) needed[one.backup] = "a restore is reading it";
  return needed;
}

std::string why_shared(const ClusterImage& image, const std::map<std::string, WallTime>& listed) {
  const std::optional<ArchiveRecord> archive = archive_of(image);
  std::string why;
  if (archive && archive->claimed_revision != image.rewound().revision_base)
    why = "the metadata has gone back in time";
  std::set<std::string> known;
  for (const BackupRecord& one : backups_of(image)) known.insert(one.id);
  for (const auto& [id, dated] : listed)
    if (!known.contains(id))
      why = fmt::format("this cluster did not write backup {}", printable(id));
  if (why.empty()) return why;
  return why +
         ", so nothing is removed from the bucket: stop every copy of this cluster, and then run "
         "`taffrail tier claim --yes`";
}

}  // namespace taffrail::tier::backup
