#include "tier/upload/precedents.h"

#include <algorithm>
#include <ranges>

#include "controller/image/rewinds.h"
#include "tier/backup/steward.h"

namespace taffrail::tier {
namespace {

// Every election reads the cluster's own backups, but only a loss leaves those of other histories.
constexpr size_t kRecentOwnMax = 16;
constexpr size_t kRecentForeignMax = 256;

// Ids begin with their time, as in 20260101T000006026Z-NAME, and so sort by it.
bool is_id_of_backup(std::string_view name) { return name.find("Z-") == 18; }

}  // namespace

Result<> Precedents::refresh(Task& task, Shard& shard, Instant since) {
  const Mutex::Lock turn = TRY(turn_.lock(task));
  if (read_at_ > since) return {};
  Runtime& runtime = shard.broker().runtime();
  const Instant began = runtime.now();
  if (began < rests_until_) return outcome_;
  auto found = read(task, shard);
  if (!found) {
    // The callers are the uploader's workers, which other partitions need too.
    rests_until_ = runtime.now() + (runtime.now() - began);
    return outcome_ = std::unexpected(found.error());
  }
  all_ = *std::move(found);
  read_at_ = began;
  return {};
}

// It reads this cluster's newest backup, its newest whole one, and the newest of another history.
// A second loss may undo what those backups rest on, so it also reads each that was still the
// newest when a late removal may have been sent.
Result<std::vector<Precedents::Precedent>> Precedents::read(Task& task, Shard& shard) {
  backup::Steward steward{shard, Term{}};
  TRY(steward.open(task));
  const auto listed = TRY(steward.list_ids(task, backups_folder(steward.archive.name)));
  std::map<std::string, BackupRecord> own;
  for (const BackupRecord& one : backup::backups_of(steward.image()))
    if (!one.is_claimed) own[one.id] = one;
  std::vector<Precedent> found;
  bool has_own = false;
  bool has_foreign = false;
  bool has_last = false;
  WallTime newest;
  std::optional<WallTime> replaced;
  for (const auto& [id, dated] : listed | std::views::reverse) {
    if (!is_id_of_backup(id)) continue;
    const auto item = own.find(id);
    const bool is_foreign = item == own.end();
    newest = std::max(newest, dated);
    const bool is_recent = found.size() < (is_foreign ? kRecentForeignMax : kRecentOwnMax) &&
                           newest.ms - replaced.value_or(newest).ms < kLateRequestMax.ms();
    replaced = dated;
    // No table lay behind the backups before such a one, or its objects were found.
    const bool is_last = !is_foreign && item->second.is_whole;
    if (!is_recent && (has_last || (is_foreign ? has_foreign : has_own && !is_last))) continue;
    has_foreign |= is_foreign;
    Precedent& one = found.emplace_back(Precedent{dated, is_foreign});
    const Result<Manifest> manifest =
        read_manifest(task, *steward.bucket, steward.archive.name, id, steward.soon());
    if (!manifest) {
      if (backup::is_unreadable_manifest(manifest.error())) continue;
      return std::unexpected(manifest.error());
    }
    has_own |= !is_foreign;
    one.time = manifest->backup.time;
    for (const TierPartition& entry : manifest->partitions)
      if (entry.line != 0 && shard.broker().find_partition(entry.key) != nullptr)
        one.partitions[entry.key] = {entry.line, {entry.generation, entry.start}};
    has_last |= is_last;
  }
  return found;
}

Reach Precedents::furthest(const TierPartition& partition) const {
  Reach reach;
  for (const Precedent& one : all_) {
    const auto seen = one.partitions.find(partition.key);
    const bool is_listed = seen != one.partitions.end();
    if (is_listed && seen->second.line == partition.line) {
      reach = std::max(reach, seen->second.reach);
    } else if ((is_listed || one.is_foreign) && !partition.is_borrowing) {
      // The line may have been purged, or its topic deleted, unless it is newer than the backup.
      reach = std::max(reach, {wide_floor(one.time), Offset(0)});
    }
  }
  return reach;
}

}  // namespace taffrail::tier
