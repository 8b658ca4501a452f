// Expires backups, and removes the objects that rule.h allows. A backup is first marked as expired
// in the metadata, then its objects go, then its manifest, and last its item.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "controller/configs/features.h"
#include "tier/backup/eraser.h"
#include "tier/backup/removal_steps.h"
#include "tier/backup/rule.h"
#include "tier/backup/steward.h"

namespace taffrail::tier::backup {
namespace {

const NoteKind kNoteExpireBackup("tier.expire");

std::string text_of_line(const LineKey& line) {
  return text_of_line_id(line_id(line.first, line.second));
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
        last = {backup.time, backup.id, p.is_borrowing || p.is_bundled()};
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
      const TierPartition* report = report_of(present, line.first);
      if (report != nullptr && report->line == line.second) continue;
      const bool is_certain = report == nullptr || report->leader != kNoBroker;
      if (is_certain && TRY(is_purged(task, steward, line, last))) continue;
      found.push_back({line, last.backup, is_certain});
    }
    return found;
  }

 private:
  struct Last {
    WallTime time;
    std::string backup;
    bool has_others = false;  ///< It names records outside the folder of the line.
  };

  static Result<bool> is_purged(Task& task, const Steward& steward, const LineKey& line,
                                const Last& last) {
    if (TRY(has_keys(task, steward, line_folder(steward, line)))) return false;
    if (!last.has_others) return true;
    return has_keys(task, steward, mark_key(steward, last.backup, line));
  }

  std::map<LineKey, Last> last_;
  std::set<TopicId> deleted_;
};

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
  for (const auto& [listed, key] : candidates)
    if (rule.allows(key, listed->modified, report_of(present, key.partition)))
      keys.push_back(listed->key);
  return keys;
}

std::vector<std::string> removable_bundles(const RemovalRule& rule, const s3::Page& page) {
  std::vector<std::string> keys;
  for (const s3::Listed& one : page.objects) {
    const auto bundle = parse_number<uint64_t>(one.key.substr(one.key.rfind('/') + 1), 16);
    if (bundle && rule.allows_bundle(*bundle, one.modified)) keys.push_back(one.key);
  }
  return keys;
}

// Such a manifest may still land, and name bundles that are older than an expired backup.
bool awaits_manifest(const ClusterImage& image, const Permission& permission) {
  bool is_awaited = false;
  for (const BackupRecord& one : backups_of(image)) {
    if (one.is_expired && is_awaited) return true;
    is_awaited |= !one.is_expired && !one.is_written && !permission.listed.contains(one.id);
  }
  return false;
}

TierFinding describe_kept(const Steward& steward, const Lines::Unused& one) {
  const std::string line = text_of_line(one.line);
  const TopicRecord* topic = steward.image().find_topic(one.line.first.topic);
  return {"line kept", line,
          fmt::format("{0} has lost the records of this line, so backup {1} does not expire: "
                      "restore them with `taffrail backup restore --id {1} --topics {3} "
                      "--prefix old. --yes`, wait until no "
                      "cluster borrows them, and then run `taffrail tier purge {2} --yes`",
                      steward.place_of(one.line.first), one.backup, line,
                      topic == nullptr ? "TOPIC" : topic->name)};
}

Result<> report_kept(Task& task, const Steward& steward, const Lines& lines,
                     RemovalFigures& figures) {
  const std::vector<Lines::Unused> unused = TRY(lines.unused(task, steward));
  std::set<std::string> reported;
  for (const TierFinding& one : std::exchange(figures.kept_lines, {})) reported.insert(one.subject);
  for (const Lines::Unused& one : unused)
    if (one.is_certain || reported.contains(text_of_line(one.line)))
      figures.kept_lines.push_back(describe_kept(steward, one));
  figures.may_lack_lines = figures.kept_lines.size() < unused.size();
  return {};
}

}  // namespace

Result<> find_kept_lines(Task& task, const Steward& steward, RemovalFigures& figures) {
  Lines lines;
  TRY(read_each(task, steward, backups_of(steward.image()),
                [&](const Manifest& one) { lines.add(one); }));
  return report_kept(task, steward, lines, figures);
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
        one.time.ms < limit.ms - kLateRequestMax.ms())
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
  const int64_t retention_ms = backup_retention(steward.image()).ms();
  RemovalRule rule;
  Lines lines;
  const auto lost = TRY(read_each(task, steward, backups, [&](const Manifest& manifest) {
    lines.add(manifest);
    const bool expires_soon = permission.time.ms - manifest.backup.time.ms > retention_ms / 4 * 3;
    if (!manifest.backup.is_expired) return rule.add_remaining(manifest, expires_soon);
    rule.add_expired(manifest, permission.listed.at(manifest.backup.id));
  }));
  TRY(report_kept(task, steward, lines, figures));
  TRY(check_none_lost(lost));
  if (expired.empty()) return {};
  Refusals refusals;
  const auto remove = [&](const std::vector<std::string>& keys) -> Result<> {
    if (keys.empty()) return {};
    TRY(obtain_permission(task, steward));
    for (const BackupRecord& one : backups_of(steward.image()))
      if (one.is_claimed && !one.is_expired && !permission.listed.contains(one.id))
        return fail(Errc::kBusy, "backups were claimed during the pass");
    return steward.each(task, keys, [&](Task& remover, const std::string& key) {
      const Result<> removed = remove_key(remover, steward, key);
      if (removed) ++figures.removed_objects;
      return refusals.pass(removed);
    });
  };
  // The bundles go before the first pause, in which a backup may be taken.
  if (!awaits_manifest(steward.image(), permission))
    TRY(steward.list(task, bundles_folder(steward.archive.name), false,
                     [&](s3::Page& page) { return remove(removable_bundles(rule, page)); }));
  Eraser eraser(steward, rule, figures, pause);
  // An earlier release would not find a remainder.
  const bool erases = feature_level(steward.image(), kFormatVersion) >= kDeliveryFormatLevel;
  TRY(steward.list(task, steward.archive.name + "/", false, [&](s3::Page& page) {
    pause();
    if (erases)
      for (const s3::Listed& one : page.objects) eraser.see(task, one);
    return remove(removable_keys(task, steward, rule, page));
  }));
  // A later pass needs these manifests to remove what was refused.
  if (refusals.first()) TRY(remove_keys(task, steward, expired));
  TRY(eraser.erase(task, refusals, remove));
  figures.is_complete = true;
  return refusals.first();
}

}  // namespace taffrail::tier::backup
