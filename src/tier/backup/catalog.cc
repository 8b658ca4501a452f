// Lists the backups of this cluster or of a source, and finds those that a restore may choose.
#include <algorithm>

#include "tier/backup/steward.h"

namespace taffrail::tier::backup {
namespace {

constexpr size_t kHeadsAtOnce = 32;
/// The choice reads so many partial backups to see whether they are whole for its topics.
constexpr size_t kPartialBackupsReadMax = 32;

/// The backups of one archive, the oldest first. Those of a source have only their names.
using Archive = std::vector<BackupRecord>;

Result<std::vector<Archive>> list_archives(Task& task, const Steward& steward) {
  std::vector<Archive> archives;
  TRY(steward.list(task, "", /*by_folder=*/true, [&](s3::Page& page) -> Result<> {
    for (const std::string& folder : page.folders) {
      const std::string name = folder.substr(0, folder.size() - 1);
      Archive& archive = archives.emplace_back();
      for (const auto& [id, dated] : TRY(steward.list_ids(task, backups_folder(name))))
        archive.push_back({id, name});
    }
    return {};
  }));
  return archives;
}

Result<bool> read_is_whole_for(Task& task, Steward& steward, const BackupRecord& backup,
                               const std::string& pattern, Listing& known) {
  const Mutex::Lock alone = TRY(known.reading.lock(task, steward.give_up));
  if (std::exchange(known.pattern, pattern) != pattern || known.partial.size() > 1000)
    known.partial.clear();
  if (known.partial.contains(backup.id)) return false;
  if (steward.bucket == nullptr) TRY(steward.open(task));
  Result<Manifest> manifest =
      read_manifest(task, *steward.bucket, backup.archive, backup.id, steward.soon());
  if (!manifest && is_unreadable_manifest(manifest.error())) return false;
  if (!manifest) return std::unexpected(manifest.error());
  const auto purged =
      TRY(read_purged(task, *steward.bucket, backup.archive, backup.id, steward.soon()));
  leave_out_purged(*manifest, purged);
  if (is_whole_for(*manifest, pattern)) return true;
  known.partial.insert(backup.id);
  return false;
}

/// Keeps the backups of unfinished restores, and all from the newest back to the first that is
/// whole for the wanted topics. That one is then called whole.
Result<> keep_candidates(Task& task, Steward& steward, const TierRequest& request, Archive& all,
                         Listing& known) {
  const RestoreRecord& what = request.restore;
  const std::string latest = id_of_time(WallTime{request.cut}) + '~';
  // The client has to learn of an archive even if all its backups are too late.
  if (all.empty() || all.front().id > latest) {
    all.resize(std::min<size_t>(all.size(), 1));
    return {};
  }
  std::erase_if(all, [&](const BackupRecord& one) { return one.id > latest; });
  std::ranges::reverse(all);
  std::set<std::string> running;
  for (const RestoreRecord& one : restores_in(steward.image()))
    if (!one.has_ended() && one.source == what.source && one.topics == what.topics)
      running.insert(one.backup);
  const auto others = std::ranges::stable_partition(
      all, [&](const BackupRecord& one) { return running.contains(one.id); });
  const size_t rejoined = all.size() - others.size();
  size_t read = what.source.empty() ? all.size() : 0;
  for (size_t i = 0; i < all.size(); ++i) {
    if (i == read) {
      read = std::min(all.size(), i == 0 ? rejoined + 1 : i + kHeadsAtOnce * 8);
      TRY(read_heads(task, steward, std::span(all).subspan(i, read - i), known));
    }
    BackupRecord& one = all[i];
    if (!one.is_whole && !what.topics.empty() && i < rejoined + kPartialBackupsReadMax)
      one.is_whole = TRY(read_is_whole_for(task, steward, one, what.topics, known));
    if (one.is_whole && i >= rejoined) all.resize(i + 1);
  }
  return {};
}

}  // namespace

Result<> read_heads(Task& task, const Steward& steward, std::span<BackupRecord> backups,
                    Listing& known) {
  const auto read = [&](Task& reader, BackupRecord& one) -> Result<> {
    const std::string key = backups_folder(one.archive) + one.id;
    const Result<BackupRecord> head =
        known.heads.contains(key)
            ? known.heads.at(key)
            : read_manifest_head(reader, *steward.bucket, one.archive, one.id, steward.soon());
    if (!head && !is_unreadable_manifest(head.error())) return std::unexpected(head.error());
    if (head)
      one = known.heads[key] = *head;
    else
      one.trouble = head.error().detail();
    one.is_written = true;
    return {};
  };
  TRY(for_each_at_once(task, steward.runtime(), "tier/archive", backups, kHeadsAtOnce, read,
                       BegunWork::kIsCancelled));
  std::map<std::string, std::map<std::string, BackupRecord*>> archives;
  for (BackupRecord& one : backups) archives[one.archive][one.id] = &one;
  for (const auto& [archive, by_id] : archives)
    TRY(steward.list_purged(task, archive, [&](const std::string& id) -> Result<> {
      if (const auto found = by_id.find(id); found != by_id.end()) {
        found->second->is_whole = false;
        found->second->trouble = "a line was purged";
      }
      return {};
    }));
  return {};
}

Result<std::vector<BackupRecord>> list_backups(Task& task, Steward& steward,
                                               const TierRequest& request, Listing& known) {
  const RestoreRecord& what = request.restore;
  std::vector<Archive> archives{usable_backups(steward.image())};
  if (!what.source.empty()) {
    steward.bucket = TRY(steward.shard.buckets().open(task, what.source));
    archives = TRY(list_archives(task, steward));
  }
  std::vector<BackupRecord> all;
  for (Archive& archive : archives) {
    if (!what.backup.empty())
      std::erase_if(archive, [&](const BackupRecord& one) { return one.id != what.backup; });
    if (what.backup.empty() && request.cut != 0)
      TRY(keep_candidates(task, steward, request, archive, known));
    else if (!what.source.empty())
      TRY(read_heads(task, steward, archive, known));
    std::ranges::move(archive, std::back_inserter(all));
  }
  if (!what.source.empty()) known.heads.clear();
  std::ranges::stable_sort(all, {}, &BackupRecord::time);
  return all;
}

}  // namespace taffrail::tier::backup
