// Expires backups, and removes the objects that rule.h allows. A backup is first marked as expired
// in the metadata, then its objects go, then its manifest, and last its item.
#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "base/printable.h"
#include "tier/backup/rule.h"
#include "tier/backup/steward.h"
#include "tier/restore/steps.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteExpireBackup("tier.expire");
const NoteKind kNoteRemoveObject("tier.remove");

/// A store accepts a signed request for 15 minutes, so a PUT may land that late.
constexpr Duration kLatePutMax = 20_min;

/// Visits the manifests in any order, each with its item as its head. Returns the error of each
/// written backup that is missing or damaged.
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

Result<> remove_keys(Task& task, const Steward& steward, const std::vector<std::string>& keys) {
  return steward.each(task, keys, [&](Task& remover, const std::string& key) {
    steward.runtime().note(kNoteRemoveObject,
                           [&](Note& note) { note.says("removes the object {}", key); });
    return steward.bucket->remove(remover, key, steward.soon());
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
  s3::Page page;
  do {
    page = TRY(steward.bucket->list(task, prefix, /*by_folder=*/false, page.next, steward.soon()));
  } while (page.objects.empty() && !page.next.empty());
  return !page.objects.empty();
}

struct Permission {
  WallTime time;
  std::map<std::string, WallTime> listed;  ///< The manifests.
};

/// What every deletion here rests on. Errors: kBusy while retention is paused.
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

std::string text_of_line(const LineKey& line) {
  return fmt::format("{:016x}", line_id(line.first, line.second));
}

std::string kept_folder(const Steward& steward) { return steward.archive.name + "/kept/"; }

/// Makes the items say what the bucket says about keeping. Returns the kept ids that are not
/// usable.
Result<std::map<std::string, WallTime>> recall_kept(Task& task, const Steward& steward) {
  auto kept = TRY(steward.list_ids(task, kept_folder(steward)));
  Changes changes;
  for (BackupRecord& one : backups_of(steward.image())) {
    if (one.is_expired || kept.erase(one.id) == 0 || (one.is_kept && one.is_written)) continue;
    const std::string before = encode_tier(one);
    one.is_kept = one.is_written = true;
    changes.push_back({item_key(one.id), before, encode_tier(one)});
  }
  if (!changes.empty()) TRY(steward.commit(task, std::move(changes)));
  return kept;
}

/// Makes the items say what the bucket says about purges, and removes the marks of former backups.
Result<> recall_purged(Task& task, const Steward& steward, const Permission& permission) {
  return steward.list_purged(task, steward.archive.name, [&](const std::string& id) -> Result<> {
    Result<BackupRecord> backup = find_usable(steward.image(), id);
    if (!backup && !permission.listed.contains(id))
      return remove_folder(task, steward, purged_folder(steward.archive.name) + id + "/");
    if (!backup || !backup->is_whole) return {};
    const std::string before = encode_tier(*backup);
    backup->is_whole = false;
    backup->trouble = "a line was purged";
    return steward.commit(task, Changes(1, {item_key(id), before, encode_tier(*backup)}));
  });
}

/// The usable backups, and the others that a restore from a source could find.
std::vector<BackupRecord> stored_backups(const Steward& steward, const Permission& permission) {
  std::vector<BackupRecord> backups = backups_of(steward.image());
  std::erase_if(backups, [&](const BackupRecord& one) {
    return (one.is_expired || !one.is_written) && !permission.listed.contains(one.id);
  });
  return backups;
}

/// Finds the lines that only backups know, although nobody has deleted their topics.
class Lines {
 public:
  struct Unused {
    LineKey line;
    std::string backup;  ///< The last one that lists it.
    bool is_certain;     ///< Otherwise its partition is silent.
  };

  void add(const Manifest& manifest) {
    const BackupRecord& backup = manifest.backup;
    if (!backup.is_claimed) deleted_.insert(manifest.deleted.begin(), manifest.deleted.end());
    if (!backup.is_written || backup.is_expired) return;
    for (const TierPartition& p : manifest.partitions) {
      if (p.line == 0) continue;
      Last& last = last_[{p.key, p.line}];
      if (std::tie(last.time, last.backup) < std::tie(backup.time, backup.id))
        last = {backup.time, backup.id, p.is_borrowing};
    }
  }

  Result<std::vector<Unused>> unused(Task& task, const Steward& steward) const {
    std::set<TopicId> topics;
    for (const auto& [line, last] : last_) topics.insert(line.first.topic);
    const Reports present = steward.ask_confirmed(task, topics);
    std::vector<Unused> found;
    for (const auto& [line, last] : last_) {
      const TopicId& topic = line.first.topic;
      if (deleted_.contains(topic) || steward.image().removals().find(topic) != nullptr) continue;
      const auto report = present.find(line.first);
      if (report != present.end() && report->second.line == line.second) continue;
      const bool is_certain = report == present.end() || report->second.leader != kNoBroker;
      if (is_certain && TRY(is_purged(task, steward, line, last))) continue;
      found.push_back({line, last.backup, is_certain});
    }
    return found;
  }

 private:
  struct Last {
    WallTime time;
    std::string backup;
    bool is_borrowing = false;
  };

  static Result<bool> is_purged(Task& task, const Steward& steward, const LineKey& line,
                                const Last& last) {
    if (TRY(has_keys(task, steward, line_folder(steward, line)))) return false;
    // A borrower may never have had an object of its own.
    if (!last.is_borrowing) return true;
    return has_keys(task, steward, mark_key(steward, last.backup, line));
  }

  std::map<LineKey, Last> last_;
  std::set<TopicId> deleted_;
};

using Reasons = std::map<std::string, std::string>;

/// The backups that are needed whatever they hold.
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

/// Expires the chosen backups, except those for which it returns a reason.
Result<Reasons> expire(Task& task, const Steward& steward,
                       const std::function<bool(const BackupRecord&)>& is_chosen, bool is_ordered) {
  Reasons needed = needed_backups(task, steward);
  std::vector<BackupRecord> chosen;
  std::vector<BackupRecord> with_successors;
  bool is_successor = false;
  for (const BackupRecord& backup : backups_of(steward.image())) {
    if (backup.is_expired) continue;
    const bool goes = is_chosen(backup) && !needed.contains(backup.id);
    if (goes) chosen.push_back(backup);
    if (backup.is_written &&
        (std::exchange(is_successor, goes) || goes || needed.contains(backup.id)))
      with_successors.push_back(backup);
  }
  Lines lines;
  const auto lost =
      TRY(read_each(task, steward, with_successors, [&](const Manifest& one) { lines.add(one); }));
  // Only an operator gives up a backup that is unreadable, or that may have to replace such a one.
  if (!lost.empty() && !is_ordered) return needed;
  for (const Lines::Unused& one : TRY(lines.unused(task, steward)))
    needed.emplace(one.backup,
                   fmt::format("it is the last one with line {} of {}, which no "
                               "leader reports; see `taffrail tier status`",
                               text_of_line(one.line), steward.place_of(one.line.first)));
  Changes changes;
  for (const BackupRecord& backup : chosen) {
    if (needed.contains(backup.id)) continue;
    steward.runtime().note(kNoteExpireBackup,
                           [&](Note& note) { note.says("expires backup {}", backup.id); });
    changes.push_back(setting(backup, &BackupRecord::is_expired));
  }
  if (!changes.empty()) TRY(steward.commit(task, std::move(changes)));
  return needed;
}

std::vector<std::string> removable_keys(Task& task, const Steward& steward, const RemovalRule& rule,
                                        const s3::Page& page) {
  std::vector<std::pair<const s3::Listed*, ObjectKey>> candidates;
  std::set<TopicId> topics;
  for (const s3::Listed& listed : page.objects)
    if (const auto key = parse_key(listed.key);
        key && rule.allows(*key, listed.modified, nullptr)) {
      candidates.emplace_back(&listed, *key);
      topics.insert(key->partition.topic);
    }
  const Reports present = steward.ask_confirmed(task, topics);
  std::vector<std::string> keys;
  for (const auto& [listed, key] : candidates) {
    const auto report = present.find(key.partition);
    if (rule.allows(key, listed->modified, report == present.end() ? nullptr : &report->second))
      keys.push_back(listed->key);
  }
  return keys;
}

TierFinding describe_kept(const Steward& steward, const Lines::Unused& one) {
  const std::string line = text_of_line(one.line);
  return {"line kept", line,
          fmt::format("{0} has lost the records of this line, so backup {1} does not expire: "
                      "restore them with `taffrail backup restore --id {1}`, and then run "
                      "`taffrail tier purge {2} --yes`",
                      steward.place_of(one.line.first), one.backup, line)};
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

Result<> keep_backup(Task& task, Steward& steward, const std::string& id) {
  const BackupRecord backup = TRY(find_usable(steward.image(), id));
  TRY(steward.commit(task, {setting(backup, &BackupRecord::is_kept)}));
  TRY(steward.open(task));
  return steward.bucket->put(task, kept_folder(steward) + id, Slice(as_bytes(id)), steward.soon());
}

Result<> expire_old(Task& task, const Steward& steward) {
  const auto once_kept = TRY(recall_kept(task, steward));
  const Permission permission = TRY(obtain_permission(task, steward));
  TRY(recall_purged(task, steward, permission));
  // Backups from before the damage was found may have the object too, so any may be the last good
  // one.
  TRY(steward.check_undamaged(task));
  if (!damage_items(steward.image()).empty())
    return fail(Errc::kBusy, "no whole backup was taken since an object was damaged");
  for (const auto& [id, dated] : once_kept)
    if (!permission.listed.contains(id))
      TRY(remove_keys(task, steward, {kept_folder(steward) + id}));
  // Even a partial backup may have much that the newest whole one lacks.
  const std::vector<BackupRecord> usable = usable_backups(steward.image());
  const std::string newest = usable.empty() ? "" : usable.back().id;
  const WallTime limit{permission.time.ms - backup_retention(steward.image()).ms()};
  const auto is_old = [&](const BackupRecord& one) {
    return one.id != newest && !(one.is_kept && one.is_written) &&
           std::max(one.time, one.claimed_at) < limit;
  };
  TRY(expire(task, steward, is_old, /*is_ordered=*/false));
  Changes forgotten;
  for (const BackupRecord& one : backups_of(steward.image()))
    if (one.is_expired && !permission.listed.contains(one.id) &&
        one.time.ms < limit.ms - kLatePutMax.ms())
      forgotten.push_back({item_key(one.id), encode_tier(one), ""});
  return forgotten.empty() ? Result<>() : steward.commit(task, std::move(forgotten));
}

Result<> expire_one(Task& task, const Steward& steward, const std::string& id) {
  const auto is_named = [&](const BackupRecord& one) { return one.id == id; };
  for (const BackupRecord& one : backups_of(steward.image()))
    if (is_named(one) && one.is_expired) return {};  // The request is repeated.
  TRY(find_usable(steward.image(), id));
  const Reasons needed = TRY(expire(task, steward, is_named, /*is_ordered=*/true));
  if (!needed.contains(id)) return {};
  return fail(Errc::kRefused, fmt::format("backup {} cannot be removed: {}", id, needed.at(id)));
}

Result<> remove_expired(Task& task, const Steward& steward, RemovalFigures& figures,
                        const std::function<void()>& pause) {
  const Permission permission = TRY(obtain_permission(task, steward));
  std::vector<BackupRecord> backups = stored_backups(steward, permission);
  // A restore from a source may read this very bucket, and does not look at the items.
  const Reasons needed = needed_backups(task, steward);
  std::vector<std::string> expired;
  for (BackupRecord& one : backups) {
    if (needed.contains(one.id)) one.is_expired = false;
    if (one.is_expired) expired.push_back(backups_folder(steward.archive.name) + one.id);
  }
  RemovalRule rule;
  Lines lines;
  const auto lost = TRY(read_each(task, steward, backups, [&](const Manifest& manifest) {
    lines.add(manifest);
    if (!manifest.backup.is_expired) return rule.add_remaining(manifest);
    rule.add_expired(manifest, permission.listed.at(manifest.backup.id));
  }));
  const std::vector<Lines::Unused> unused = TRY(lines.unused(task, steward));
  figures.kept_lines.clear();
  for (const Lines::Unused& one : unused)
    if (one.is_certain) figures.kept_lines.push_back(describe_kept(steward, one));
  TRY(check_none_lost(lost));
  if (expired.empty()) return {};
  TRY(steward.list(task, steward.archive.name + "/", false, [&](s3::Page& page) -> Result<> {
    pause();
    const std::vector<std::string> keys = removable_keys(task, steward, rule, page);
    if (keys.empty()) return {};
    TRY(obtain_permission(task, steward));
    for (const BackupRecord& one : backups_of(steward.image()))
      if (one.is_claimed && !one.is_expired && !permission.listed.contains(one.id))
        return fail(Errc::kBusy, "backups were claimed during the pass");
    TRY(remove_keys(task, steward, keys));
    figures.removed_objects += keys.size();
    return {};
  }));
  return remove_keys(task, steward, expired);
}

Result<> purge_line(Task& task, const Steward& steward, uint64_t id) {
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
  const auto check_unneeded = [&]() -> Result<> {
    const Reasons needed = needed_backups(task, steward);
    for (const BackupRecord& backup : listing)
      if (needed.contains(backup.id))
        return refuse(fmt::format("backup {} has it, and {}", backup.id, needed.at(backup.id)));
    return {};
  };
  TRY(check_unneeded());
  // The backups stay for the sake of their other lines.
  Changes changes;
  for (BackupRecord& backup : listing) {
    const std::string before = encode_tier(backup);
    backup.is_whole = false;
    backup.trouble = fmt::format("{}: line {:016x} was purged", steward.place_of(line->first), id);
    changes.push_back({item_key(backup.id), before, encode_tier(backup)});
  }
  TRY(steward.commit(task, std::move(changes)));
  TRY(steward.each(task, listing, [&](Task& marker, const BackupRecord& backup) {
    return steward.bucket->put(marker, mark_key(steward, backup.id, *line),
                               Slice(as_bytes(backup.id)), steward.soon());
  }));
  // A restore that has begun meanwhile may not have seen its mark.
  TRY(steward.commit(task, {}));
  if (!check_unneeded())
    return fail(Errc::kRefused,
                "the backups no longer have the line, but a restore has begun during the purge: "
                "delete that restore's topics, and repeat the purge");
  return remove_folder(task, steward, line_folder(steward, *line));
}

}  // namespace taffrail::tier::backup
