// The oracles about backups and restores.
#include <algorithm>
#include <ranges>

#include "sim/kafka/tier/judge.h"

namespace taffrail::sim::sites {

const TierPartition* Backup::find(const PartitionKey& key) const {
  const auto found = std::ranges::find(manifest->partitions, key, &TierPartition::key);
  return found == manifest->partitions.end() ? nullptr : &*found;
}

void BucketJudge::see_topic(Topic& topic, const TopicMirror& /*before*/,
                            const ClusterImage& image) {
  const auto item = image.archive_items().find(topic.mirror.source_cluster);
  if (topic.origin != nullptr || item == image.archive_items().end()) return;
  const RestoreRecord restore = decode_tier<RestoreRecord>(as_bytes(item->second)).value();
  topic.origin = &backups.at(restore.backup);
  for (const TierTopic& old : topic.origin->manifest->topics) {
    if (restore.prefix + old.name != topic.name) continue;
    topic.original = old.id;
    // Only a topic that returns with its records has its retention paused.
    auto& retention = history_.deletions.retention;
    if (!old.is_uploaded) retention[topic.name] = retention[old.name];
  }
  for (const TierPartition& entry : topic.origin->manifest->partitions)
    if (entry.key.topic == topic.original)
      history_.deletions.trims[{topic.site, {topic.name, entry.key.partition}}] = entry.start;
}

void BucketJudge::see_metadata(Site site, const ClusterImage& image) {
  archives[site] = archive_of(image).value_or(ArchiveRecord{});
  for (const auto& [name, value] : image.archive_items()) {
    if (!name.starts_with("backup/")) continue;
    const BackupRecord record = decode_tier<BackupRecord>(as_bytes(value)).value();
    Backup& backup = backups[record.id];
    backup.has_expired |= given_up_.contains(record.archive);
    if (record.is_expired && !std::exchange(backup.has_expired, true)) check_expiry(backup);
    backup.site = site;
    backup.record = record;
    if (backup.listed == LogIndex{})
      for (const PartitionKey& key : history_.partitions(site))
        backup.listed_in[key] = &history_.log(key);
    if (std::exchange(backup.is_unlisted, false) || backup.listed == LogIndex{})
      backup.listed = history_.metadata_seen[site];
  }
}

void BucketJudge::see_rewind(Site site) {
  for (auto& [id, backup] : backups) {
    if (backup.site != site) continue;
    backup.is_unlisted |= backup.listed > history_.metadata_seen[site];
    if (backup.promised > history_.metadata_seen[site]) backup.promised.reset();
  }
}

bool BucketJudge::is_lost(const TierPartition& entry) {
  const Topic& topic = history_.topics[entry.key.topic];
  return entry.newest.random != 0 && !topic.is_doomed && !is_purged(entry.key, entry.line) &&
         (!topic.exists || entry.key.partition >= topic.partitions ||
          history_.log(entry.key).table.line != entry.line);
}

std::set<uint64_t> BucketJudge::lost_lines(Site site) {
  std::set<uint64_t> lines;
  for (const auto& [id, backup] : backups)
    if (backup.counts() && backup.site == site)
      for (const TierPartition& entry : backup.manifest->partitions)
        if (is_lost(entry)) lines.insert(tier::line_id(entry.key, entry.line));
  return lines;
}

void BucketJudge::check_expiry(const Backup& backup) {
  if (!backup.record.is_written || !backup.manifest) return;
  ++history_.reached["backups expired"];
  const auto another = [&](const auto& fits) {
    return std::ranges::any_of(backups, [&](const auto& each) {
      return each.second.site == backup.site && each.second.counts() && fits(each.second);
    });
  };
  const auto object = [&](std::string_view why) {
    history_.blame(violated(kReadable, "the backup {} expires, but {}", backup.record.id, why));
  };
  for (const TierPartition& entry : backup.manifest->partitions) {
    const auto lists_it = [&](const Backup& other) {
      return other.find(entry.key) != nullptr && other.find(entry.key)->line == entry.line;
    };
    if (entry.start < entry.end && is_lost(entry) && !another(lists_it))
      object("it is the last that lists a lost line");
  }
  if (backup.record.is_whole && !another([](const Backup& b) { return b.record.is_whole; }))
    object("it is the last whole one");
  if (backup.is_unwanted) return;
  if (backup.record.is_kept || backup.promised) object("it is kept");
  if (!history_.may_be_older(backup.record.time.ms, retention_.ms())) object("it is too young");
}

void BucketJudge::find_branch(Backup& backup, const TierPartition& entry) {
  const bool is_whole = backup.is_whole_in(entry.key);
  const Topic& topic = history_.topics[entry.key.topic];
  const std::deque<Branch>& branches = history_.branches(entry.key);
  std::string why;
  bool lacks_object = false;
  // Any branch fits a partition without records.
  std::vector<const Branch*> candidates;
  if (backup.listed_in.contains(entry.key)) candidates.push_back(backup.listed_in.at(entry.key));
  for (const Branch& one : branches | std::views::reverse) candidates.push_back(&one);
  for (const Branch* candidate : candidates) {
    const Branch& truth = *candidate;
    const Result<> same = compare(entry, truth, is_whole ? entry.start : truth.revived);
    if (same) {
      backup.branches.emplace(entry.key, &truth);
      return;
    }
    lacks_object |= same.error().code == Errc::kNotFound;
    if (why.empty()) why = same.error().message;
  }
  // Old disks may bring a deleted topic back, but not its objects.
  if (topic.was_gone && topic.exists && history_.excuse("a lost deletion")) return;
  // A late PUT may bring a manifest whose item was lost. No client was told of that backup, and
  // nothing kept its objects.
  backup.has_expired |= lacks_object && backup.is_unlisted;
  if (backup.has_expired || (!is_whole && entry.is_borrowing)) return;
  // Old disks may bring back a table whose objects have been removed since.
  if (!is_whole && lacks_object && branches.size() > 1 && history_.excuse("a lost deletion"))
    return;
  history_.blame(
      history_.at(violated(kWholeBackup, "the backup {} names the offsets from {} to {}, but {}",
                           backup.manifest->backup.id, entry.start.value, entry.end.value, why),
                  entry.key));
}

void BucketJudge::see_manifest(Site site, tier::Manifest manifest) {
  const std::string id = manifest.backup.id;
  Backup& backup = backups[id];
  if (backup.manifest) return;
  backup.site = site;
  backup.manifest = std::move(manifest);
  backup.stored = history_.now();
  backup.has_expired |= given_up_.contains(backup.manifest->backup.archive);
  if (backup.has_expired) return;
  ++history_.reached[backup.manifest->backup.is_whole ? "whole backups" : "partial backups"];
  // A restore of some topics would take it for a whole one, whichever they are.
  if (!backup.manifest->backup.is_whole && backup.manifest->is_whole_elsewhere &&
      std::ranges::all_of(backup.manifest->partitions, [&](const TierPartition& entry) {
        return backup.manifest->is_whole_in(entry);
      }))
    history_.blame(violated(kWholeBackup, "the backup {} is partial in no partition", id));
  // Such a topic has left the backups. It must not keep the last whole one from being replaced.
  if (!backup.manifest->backup.is_whole &&
      backup.manifest->backup.trouble.contains(": remote.log.copy.disable"))
    history_.blame(
        violated(kWholeBackup, "the backup {} is partial for a topic that uploads nothing", id));
  if (std::ranges::any_of(backup.manifest->partitions, [&](const TierPartition& entry) {
        const auto topic = history_.topics.find(entry.key.topic);
        return entry.trouble.starts_with("remote.log.copy.disable") &&
               topic != history_.topics.end() && topic->second.name == kTable;
      }))
    history_.blame(
        violated(kWholeBackup, "the backup {} does not wait for a topic that is not tiered", id));
  for (const TierPartition& entry : backup.manifest->partitions) {
    const Branch& own = history_.log(entry.key);
    const auto may_be_of = [&](const Branch& one) {
      if (one.end < entry.end) return false;
      const Result<> same = compare(entry, one, entry.unbundled_end());
      return same || same.error().code == Errc::kNotFound;
    };
    if (own.end >= entry.end || std::ranges::any_of(history_.branches(entry.key), may_be_of)) {
      find_branch(backup, entry);
      continue;
    }
    // A backup may hold committed records that no broker has applied yet.
    history_.fit(entry.key, own.number, entry.end,
                 [&, this](const Branch&) -> std::optional<Violation> {
                   find_branch(backup, entry);
                   return std::nullopt;
                 });
  }
  for (const TierQueueStart& queue : backup.manifest->queues) {
    if (queue.group != kJobs || history_.topics[queue.key.topic].origin != nullptr) continue;
    history_.fit(queue.key, 0, {}, [=, this](const Branch& log) -> std::optional<Violation> {
      const Offset job = log.first_job({});
      if (job >= std::min(queue.start, log.end)) return std::nullopt;
      return history_.at(
          violated(kWholeBackup, "the queue of the backup {} has passed the job {}", id, job.value),
          queue.key);
    });
  }
}

Result<> BucketJudge::check_restorable(const Backup& backup) {
  if (!backup.counts() || backup.is_unwanted) return fail(Errc::kNotFound, "the backup is gone");
  for (const TierPartition& entry : backup.manifest->partitions) {
    const auto truth = backup.branches.find(entry.key);
    const Result<> same = truth == backup.branches.end()
                              ? fail(Errc::kNotFound, "it has deleted objects")
                              : compare(entry, *truth->second, entry.start);
    if (!same)
      return fail(same.error(),
                  fmt::format("{}-{}", history_.topics[entry.key.topic].name, entry.key.partition));
  }
  return {};
}

std::optional<bool> BucketJudge::includes(const Backup& backup, const Place* place) {
  if (place == nullptr || !backup.branches.contains(place->key)) return std::nullopt;
  for (const TierTopic& topic : backup.manifest->topics)
    if (topic.id == place->key.topic && !topic.is_uploaded) return std::nullopt;
  const Branch& truth = *backup.branches.at(place->key);
  const Item* item = truth.find(*place);
  const auto marker = truth.markers.find(place->offset);
  return item != nullptr && item->fate == Item::Fate::kCommitted &&
         (marker == truth.markers.end() ? place->offset : marker->second) <
             backup.find(place->key)->end;
}

bool BucketJudge::is_broken(const Backup& backup, const Place* place) {
  if (place == nullptr) return false;
  if (const Topic& topic = history_.topics[place->key.topic]; !backup.branches.contains(place->key))
    return topic.was_gone && !topic.is_doomed;
  const Branch& truth = *backup.branches.at(place->key);
  if (const Item* item = truth.find(*place)) return item->is_broken || item->is_lost;
  return std::ranges::any_of(history_.branches(place->key), [&](const Branch& earlier) {
    return earlier.number < truth.number && earlier.find(*place) != nullptr;
  });
}

void BucketJudge::check_commits(const Backup& backup, Instant asked) {
  if (!backup.manifest) return;
  for (size_t i = 0; i < history_.commits.size(); ++i) {
    const Commit& commit = history_.commits[i];
    if (commit.site != backup.site) continue;
    const Place* own = commit.place ? &*commit.place : nullptr;
    if (!(own == nullptr ? backup.manifest->backup.is_whole : backup.is_whole_in(own->key)))
      continue;
    // find_branch() has judged a partition whose objects cannot be read.
    if (own != nullptr && backup.find(own->key) != nullptr && !backup.branches.contains(own->key))
      continue;
    const bool has_offset = includes(backup, own).value_or(false);
    std::string wrong;
    if (commit.acknowledged < asked && !has_offset) wrong = "which was acknowledged earlier";
    bool may_differ = is_broken(backup, own);
    for (const std::string& output : commit.outputs) {
      const Place* place = history_.place_of(output);
      // Old disks may have committed another attempt of this write since the backup.
      std::vector<Place> earlier;
      if (place != nullptr && backup.branches.contains(place->key))
        if (const Branch& truth = *backup.branches.at(place->key); truth.find(*place) == nullptr)
          earlier = truth.attempts(*place);
      if (!earlier.empty()) place = &earlier.back();
      may_differ |= is_broken(backup, place);
      if (place != nullptr && !backup.is_whole_in(place->key)) continue;
      if (includes(backup, place) == !has_offset && (has_offset || commit.is_atomic))
        wrong =
            fmt::format("but {} its output \"{}\"", has_offset ? "lacks" : "has", place->beginning);
    }
    if (!wrong.empty() && !(may_differ && history_.excuse("a broken transaction")))
      history_.blame(violated(kWholeBackup, "the backup {} {} the commit {}, {}",
                              backup.manifest->backup.id, has_offset ? "has" : "lacks", i, wrong)
                         .about(subject::group(kGroup)));
  }
}

Offset BucketJudge::offset_in(const Backup& backup, const TopicId& input) {
  const Stored* last = nullptr;
  for (const Stored& one : history_.topics[input].stored)
    if (includes(backup, &one.place) == true && (!last || last->place.offset < one.place.offset))
      last = &one;
  return last == nullptr ? kNoOffset : last->offset;
}

void BucketJudge::check_once_written(const PartitionKey& key) {
  const Branch& copy = history_.log(key);
  for (const auto& [at, item] : copy.items) {
    const auto has_it = [&](const Branch& one) {
      return one.find(at) != nullptr && one.find(at)->is_same(item);
    };
    if (at < copy.state.fork &&
        std::ranges::none_of(
            history_.branches({history_.topics[key.topic].original, key.partition}), has_it))
      history_.blame(history_.at(
          violated(kWholeBackup, "the original never had the record at offset {}", at.value), key));
  }
}

void BucketJudge::check_restored(const PartitionKey& key, const std::set<Offset>& missing) {
  const Topic& topic = history_.topics[key.topic];
  const TierPartition* entry = topic.origin->find({topic.original, key.partition});
  if (entry == nullptr || entry->start >= entry->end) return;
  const Branch& copy = history_.log(key);
  Branch truth = topic.origin->branches.at(entry->key)->as_of(entry->end);
  // Before a gap, a copy need not have markers and aborted records.
  std::erase_if(truth.items, [&](const auto& one) {
    const auto& [at, item] = one;
    return missing.contains(at) ||
           (missing.upper_bound(at) != missing.end() && copy.find(at) == nullptr &&
            item.fate != Item::Fate::kCommitted);
  });
  Result<> same = compare(entry->key, copy.items, truth, entry->start, entry->end);
  // Another operator may have trimmed the copy already, which History has judged.
  if (copy.start < entry->start || copy.state.fork != entry->end)
    same = fail(Errc::kCorrupt,
                fmt::format("it has those from {} to {}", copy.start.value, copy.state.fork.value));
  for (const auto& [at, item] : truth.items)
    if (const Item* held = copy.find(at);
        at >= entry->start && held != nullptr &&
        held->fate != (item.fate == Item::Fate::kOpen ? Item::Fate::kAborted : item.fate))
      same = fail(Errc::kCorrupt, fmt::format("the transaction at {} ends otherwise", at.value));
  if (!same)
    history_.blame(
        history_.at(violated(kWholeBackup, "a restore owes the offsets from {} to {}, but {}",
                             entry->start.value, entry->end.value, same.error().message),
                    key));
}

}  // namespace taffrail::sim::sites
