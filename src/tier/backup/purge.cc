// Deletes the objects of a line that its partition has lost. The backups that list the line stay
// for the sake of their other lines, and get a mark that tells restores to leave it out.
#include <fmt/core.h>

#include "tier/backup/removal_steps.h"

namespace taffrail::tier::backup {
namespace {

ArchiveCommand::Change making_partial(BackupRecord backup, const std::string& why) {
  const std::string before = encode_tier(backup);
  backup.is_whole = false;
  backup.trouble = why;
  return {item_key(backup.id), before, encode_tier(backup)};
}

/// Returns why a partition or a backup of another topic needs the line; empty if none does.
Result<std::string> why_in_use(Task& task, const Steward& steward, const LineKey& line) {
  const std::string folder = folder_of(steward.archive.name, line.first);
  std::set<TopicId> topics = {line.first.topic};
  std::multimap<std::string, TierPartition> borrowers;
  const auto visit = [&](const Manifest& manifest) {
    for (const TierPartition& p : manifest.partitions) {
      if (p.line != line.second || p.source_folder != folder) continue;
      borrowers.emplace(manifest.backup.id, p);
      topics.insert(p.key.topic);
    }
  };
  const auto lost = TRY(read_each(task, steward, usable_backups(steward.image()), visit));
  TRY(check_none_lost(lost));
  Reports reports = steward.ask_confirmed(task, topics);
  for (const auto& [key, now] : reports) {
    if (key.partition != line.first.partition) continue;
    if (now.leader == kNoBroker) return steward.place_of(key) + " has no leader";
    if (now.line == line.second && (key == line.first || now.is_borrowing))
      return steward.place_of(key) + " uses it";
  }
  for (const auto& [backup, entry] : borrowers) {
    const TierPartition& now = reports[entry.key];
    const bool has_copied_all = now.line == entry.line && now.start <= entry.start;
    if (!has_copied_all &&
        !TRY(has_keys(task, steward, mark_key(steward, backup, {entry.key, entry.line}))))
      return fmt::format("backup {} of {} borrows from it; remove that backup, or let it expire",
                         backup, steward.place_of(entry.key));
  }
  return std::string();
}

}  // namespace

Result<> recall_purged(Task& task, const Steward& steward, const Permission& permission) {
  return steward.list_purged(task, steward.archive.name, [&](const std::string& id) -> Result<> {
    const Result<BackupRecord> backup = find_usable(steward.image(), id);
    if (!backup && !permission.listed.contains(id))
      return remove_folder(task, steward, purged_folder(steward.archive.name) + id + "/");
    if (!backup || !backup->is_whole) return {};
    return steward.commit(task, {making_partial(*backup, "a line was purged")});
  });
}

Result<> purge_line(Task& task, const Steward& steward, uint64_t id, Decisions& decisions) {
  const Mutex::Lock alone = TRY(steward.shard.restore_gate().lock(task, steward.give_up));
  const Permission permission = TRY(obtain_permission(task, steward));
  const auto refuse = [&](const std::string& why) {
    return fail(Errc::kRefused, fmt::format("line {:016x} cannot be purged: {}", id, why));
  };
  std::optional<LineKey> line;
  std::vector<BackupRecord> listing;
  const auto visit = [&](const Manifest& manifest) {
    for (const TierPartition& p : manifest.partitions) {
      if (p.line == 0 || line_id(p.key, p.line) != id) continue;
      line = {p.key, p.line};
      listing.push_back(manifest.backup);
    }
  };
  const auto lost = TRY(read_each(task, steward, stored_backups(steward, permission), visit));
  TRY(check_none_lost(lost));
  if (!line) return fail(Errc::kNotFound, fmt::format("no backup has line {:016x}", id));
  if (const std::string why = TRY(why_in_use(task, steward, *line)); !why.empty())
    return refuse(why);
  const Reasons needed = needed_backups(task, steward);
  const std::string trouble =
      fmt::format("{}: line {:016x} was purged", steward.place_of(line->first), id);
  Changes changes;
  for (const BackupRecord& backup : listing) {
    if (needed.contains(backup.id))
      return refuse(fmt::format("backup {} has it, and {}", backup.id, needed.at(backup.id)));
    changes.push_back(making_partial(backup, trouble));
  }
  decisions.purged.emplace(folder_of(steward.archive.name, line->first), line->second);
  TRY(steward.commit(task, std::move(changes)));
  TRY(steward.each(task, listing, [&](Task& marker, const BackupRecord& backup) {
    return steward.bucket->put(marker, mark_key(steward, backup.id, *line),
                               Slice(as_bytes(backup.id)), steward.soon());
  }));
  // A later leader could have begun a restore before the marks were written.
  TRY(steward.commit(task, {}));
  return remove_folder(task, steward, line_folder(steward, *line));
}

}  // namespace taffrail::tier::backup
