// The oracles about objects and backups. They use the product's parsers, but none of its rules.
#include <algorithm>

#include "base/crc32c.h"
#include "sim/kafka/tier/judge.h"

namespace taffrail::sim::tiers {
namespace {

// An object's key is the last five parts of its path.
std::optional<tier::ObjectKey> key_in_path(std::string_view path) {
  while (std::ranges::count(path, '/') > 4) path.remove_prefix(path.find('/') + 1);
  return tier::parse_key(path);
}

}  // namespace

const TierPartition* Backup::find(const PartitionKey& key) const {
  const auto found = std::ranges::find(manifest->partitions, key, &TierPartition::key);
  return found == manifest->partitions.end() ? nullptr : &*found;
}

void Judge::see_put(const std::string& path, const std::string& bytes) {
  const Site site = path.starts_with(name_of(kEast)) ? kEast : kWest;
  if (path.contains("probe-") || (site == kEast && deeds.is_misdirected)) return;
  const Slice whole(as_bytes(bytes));
  const auto [place, is_new] = objects_.try_emplace(path);
  Object& object = place->second;
  if (std::exchange(object.crc, crc32c(whole.view())) != crc32c(whole.view()) && !is_new)
    blame(violated(kReadable, "the object {} gets other bytes", path));
  if (!is_new) return;
  if (path.contains("/backups/"))
    if (auto manifest = tier::decode_manifest(whole)) see_manifest(site, *std::move(manifest));
  const Result<tier::Footer> footer = tier::parse_object(whole);
  if (!footer) return;
  ++reached["objects uploaded"];
  object.footer = std::make_shared<tier::Footer>(*footer);
  for (const tier::Block& block : footer->blocks) {
    const auto batches =
        tier::split_block(block, Slice(whole.view().subspan(block.position, block.size_bytes)));
    Entry entry;
    entry.meta.kind = EntryKind::kBatch;
    for (const Slice& batch : batches.value()) {
      entry.payload = batch;
      object.items.merge(mirrors::items_in(entry));
    }
  }
}

void Judge::see_delete(const std::string& path) {
  if ((deeds.is_misdirected && path.starts_with(name_of(kEast))) || objects_.erase(path) == 0)
    return;
  const std::optional<tier::ObjectKey> object = key_in_path(path);
  for (const auto& [id, backup] : backups) {
    if (!backup.counts()) continue;
    if (path.ends_with(id)) blame(violated(kReadable, "the backup {} is removed too early", id));
    if (!object) continue;
    for (const auto& [key, truth] : backup.branches) {
      const TierPartition& entry = *backup.find(key);
      if (entry.line != object->line || is_purged(key, entry.line)) continue;
      if (key != object->partition && !entry.is_borrowing) continue;
      Offset from = backup.manifest->backup.is_whole ? entry.start : truth->revived;
      // A borrower does not copy what it has deleted.
      if (key != object->partition) from = truth->owed_from();
      if (const Result<> same = compare(entry, *truth, from); !same)
        blame(violated(kReadable, "the removal of {} ruins the backup {}: {}", path, id,
                       same.error().message),
              &key);
    }
  }
  if (!object) return;
  ++reached["objects removed"];
  for (const auto& [id, topic] : topics)
    if (id == object->partition.topic || (topic.source == object->partition.topic))
      check_cold({id, object->partition.partition}, kReadable, "after the removal of " + path);
}

std::string Judge::path_of(const PartitionKey& key, const TierState& table, const ObjectId& id) {
  const Site site = topics[key.topic].site;
  const std::string name = tier::name_of(table.line, id);
  std::string own =
      fmt::format("{}/{}{}", name_of(site), tier::folder_of(archives[site].name, key), name);
  // The table of a backup names a lender, but does not say how much is copied.
  const bool is_borrowed = table.borrowed_end == Offset(0)
                               ? !table.source_folder.empty() && !holds(own)
                               : id.end > table.copied_end && id.end <= table.borrowed_end;
  if (!is_borrowed) return own;
  return fmt::format("{}/{}{}", name_of(kEast), table.source_folder, name);
}

Result<TierRow> Judge::row_of(const PartitionKey& key, const TierState& table, Offset offset) {
  const auto footers = [&](const ObjectId& id) -> Result<std::shared_ptr<const tier::Footer>> {
    const std::string path = path_of(key, table, id);
    if (holds(path) && objects_[path].footer) return objects_[path].footer;
    return fail(Errc::kNotFound,
                fmt::format("offset {} needs {}, which is missing or damaged", offset.value, path));
  };
  const TierRow row = TRY(tier::find_row(table.rows, offset, footers));
  TRY(footers(row.object));
  return row;
}

Result<> Judge::compare(const PartitionKey& key, const mirrors::Items& copy,
                        const mirrors::LogHistory& truth, Offset from, Offset end) {
  for (Offset at = from; at < end; ++at) {
    const Item* original = truth.find(at);
    const auto held = copy.find(at);
    if (held != copy.end() && (original == nullptr || !original->is_same(held->second)))
      return fail(Errc::kCorrupt, fmt::format("offset {} has another record", at.value));
    if (held == copy.end() && original != nullptr && !is_given_up(key, at) &&
        !(topics[key.topic].is_compacted && truth.is_obsolete(at, false)))
      return fail(Errc::kCorrupt, fmt::format("offset {} is missing", at.value));
  }
  return {};
}

Result<> Judge::compare(const PartitionKey& key, const TierState& table,
                        const mirrors::LogHistory& truth, Offset from, Offset end) {
  while (from < end) {
    const TierRow row = TRY(row_of(key, table, from));
    const Object& object = objects_.at(path_of(key, table, row.object));
    TRY(compare(key, object.items, truth, from, std::min(row.end, end)));
    from = row.end;
  }
  return {};
}

Result<> Judge::compare(const TierPartition& entry, const Branch& truth, Offset from) {
  from = std::max(from, entry.start);
  if (from >= entry.end) return {};
  TierState table{.line = entry.line};
  // East owes nothing to the backups of west.
  if (entry.source.empty()) table.source_folder = entry.source_folder;
  const auto newest = objects_.find(path_of(entry.key, table, entry.newest));
  if (newest == objects_.end() || !newest->second.footer)
    return fail(Errc::kNotFound, "its newest object is missing or damaged");
  table.rows = newest->second.footer->rows;
  if (!topics[entry.key.topic].is_compacted)
    return compare(entry.key, table, truth, from, entry.end);
  return compare(entry.key, table, truth.as_of(entry.end), from, entry.end);
}

void Judge::check_cold(const PartitionKey& key, std::string_view oracle, std::string_view when) {
  const Topic& topic = topics[key.topic];
  const Branch& now = log(key);
  if (now.is_unsure || topic.is_doomed) return;
  Offset from = now.owed_from();
  if (const auto* entry =
          topic.origin ? topic.origin->find({topic.source, key.partition}) : nullptr)
    from = std::max(from, entry->start);
  if (const Result<> same = compare(key, now.table, now, from, now.dropped); !same)
    blame(violated(oracle, "{}, the offsets from {} to {} are unreadable: {}", when, from.value,
                   now.dropped.value, same.error().message),
          &key);
}

std::vector<std::string> Judge::paths_of(const PartitionKey& key) {
  const Branch& now = log(key);
  std::vector<std::string> paths;
  for (auto row = row_of(key, now.table, now.start); row; row = row_of(key, now.table, row->end))
    paths.push_back(path_of(key, now.table, row->object));
  return paths;
}

std::set<std::string> Judge::garbage() {
  std::set<std::string> paths;
  for (const auto& [path, stored] : objects_) {
    const std::optional<tier::ObjectKey> object = key_in_path(path);
    if (!object || topics[object->partition.topic].site != kEast) continue;
    const Branch& now = log(object->partition);
    const ObjectId& id = object->id;
    const bool is_passed = id.generation < now.table.generation ||
                           (id.generation == now.table.generation && id.end <= now.start);
    if (is_purged(object->partition, object->line) ||
        (!now.is_unsure && object->line == now.table.line &&
         (is_passed || topics[object->partition.topic].is_doomed)))
      paths.insert(path);
  }
  return paths;
}

bool Judge::is_lost(const TierPartition& entry) {
  const Topic& topic = topics[entry.key.topic];
  return entry.newest.random != 0 && !topic.is_doomed && !is_purged(entry.key, entry.line) &&
         (!topic.exists || entry.key.partition >= topic.partitions ||
          log(entry.key).table.line != entry.line);
}

std::set<uint64_t> Judge::lost_lines() {
  std::set<uint64_t> lines;
  for (const auto& [id, backup] : backups)
    if (backup.counts() && backup.site == kEast)
      for (const TierPartition& entry : backup.manifest->partitions)
        if (is_lost(entry)) lines.insert(tier::line_id(entry.key, entry.line));
  return lines;
}

void Judge::see_backups(Site site, const ClusterImage& image) {
  for (auto& [id, backup] : backups)
    if (backup.site == site) backup.has_item = false;
  for (const auto& [name, value] : image.archive_items()) {
    if (!name.starts_with("backup/")) continue;
    const BackupRecord record = decode_tier<BackupRecord>(as_bytes(value)).value();
    Backup& backup = backups[record.id];
    if (record.is_expired && !std::exchange(backup.has_expired, true)) check_expiry(backup);
    backup.site = site;
    backup.record = record;
    backup.has_item = true;
    backup.predates_loss |= !deeds.has_lost;
  }
}

void Judge::check_expiry(const Backup& backup) {
  if (!backup.record.is_written || !backup.manifest) return;
  ++reached["backups expired"];
  const auto another = [&](const auto& fits) {
    return std::ranges::any_of(backups, [&](const auto& each) {
      return each.second.site == backup.site && each.second.counts() && fits(each.second);
    });
  };
  const auto object = [&](std::string_view why) {
    blame(violated(kReadable, "the backup {} expires, but {}", backup.record.id, why));
  };
  for (const TierPartition& entry : backup.manifest->partitions) {
    const auto lists_it = [&](const Backup& other) {
      return other.find(entry.key) != nullptr && other.find(entry.key)->line == entry.line;
    };
    if (is_lost(entry) && !another(lists_it)) object("it is the last that lists a lost line");
  }
  if (backup.record.is_whole && !another([](const Backup& b) { return b.record.is_whole; }))
    object("it is the last whole one");
  if (backup.is_unwanted) return;
  if (backup.record.is_kept || backup.is_promised) object("it is kept");
  if (!may_be_older(backup.record.time.ms, deeds.backup_retention_ms)) object("it is too young");
}

void Judge::see_manifest(Site site, tier::Manifest manifest) {
  const std::string id = manifest.backup.id;
  Backup& backup = backups[id];
  if (backup.manifest) return;
  backup.site = site;
  backup.manifest = std::move(manifest);
  if (backup.has_expired) return;
  const bool is_whole = backup.manifest->backup.is_whole;
  ++reached[is_whole ? "whole backups" : "partial backups"];
  if (backup.manifest->backup.trouble.starts_with("table-0: remote.log.copy.disable"))
    blame(violated(kWholeBackup, "the backup {} does not wait for a topic that is not tiered", id));
  for (const TierPartition& entry : backup.manifest->partitions) {
    std::string why;
    bool may_lack = entry.is_borrowing;
    (void)log(entry.key);
    for (const Branch& truth : logs_[entry.key]) {
      const Result<> same = compare(entry, truth, is_whole ? entry.start : truth.revived);
      // Old disks may bring back a table whose objects have been removed since.
      const bool is_gone = !same && same.error().code == Errc::kNotFound && deeds.has_lost;
      may_lack |= is_gone;
      // A late PUT may bring a manifest whose item was lost. No client was told of that backup, and
      // nothing kept its objects.
      if (is_gone && backup.predates_loss && !backup.has_item) {
        backup.has_expired = true;
        return;
      }
      if (same) backup.branches.emplace(entry.key, &truth);
      if (!same && why.empty()) why = same.error().message;
    }
    // Old disks may bring a deleted topic back, but not its objects.
    if (deeds.has_lost && topics[entry.key.topic].is_doomed)
      backup.branches.erase(entry.key);
    else if ((is_whole || !may_lack) && !backup.branches.contains(entry.key))
      blame(violated(kWholeBackup, "the backup {} names the offsets from {} to {}, but {}", id,
                     entry.start.value, entry.end.value, why),
            &entry.key);
  }
  for (const TierQueueStart& queue : backup.manifest->queues)
    if (const Offset job = log(queue.key).first_job({});
        job < std::min(queue.start, log(queue.key).end) && !deeds.has_lost &&
        topics[queue.key.topic].origin == nullptr)
      blame(
          violated(kWholeBackup, "the queue of the backup {} has passed the job {}", id, job.value),
          &queue.key);
}

bool Judge::is_restorable(const Backup& backup) {
  return backup.site == kEast && backup.counts() && !backup.is_unwanted &&
         std::ranges::all_of(backup.manifest->partitions, [&](const TierPartition& entry) {
           return backup.branches.contains(entry.key) &&
                  compare(entry, *backup.branches.at(entry.key), entry.start);
         });
}

std::optional<bool> Judge::includes(const Backup& backup, const std::string& value) {
  if (!written_.contains(value)) return std::nullopt;
  const auto& [key, offset] = written_.at(value);
  if (!backup.branches.contains(key)) return std::nullopt;
  for (const TierTopic& topic : backup.manifest->topics)
    if (topic.id == key.topic && !topic.is_uploaded) return std::nullopt;
  const Branch& truth = *backup.branches.at(key);
  const Item* item = truth.find(offset);
  return item != nullptr && item->fate == Item::Fate::kCommitted &&
         item->record.value.value_or("").contains(value) &&
         (truth.markers.contains(offset) ? truth.markers.at(offset) : offset) <
             backup.find(key)->end;
}

// After a loss the cluster itself may hold half of a transaction.
void Judge::check_commits(const Backup& backup, Instant asked) {
  if (!backup.manifest || !backup.manifest->backup.is_whole || deeds.has_lost) return;
  const std::string& id = backup.manifest->backup.id;
  for (const Commit& commit : commits) {
    const bool has_offset = includes(backup, commit.name).value_or(false);
    if (commit.acknowledged < asked && !has_offset)
      blame(violated(kWholeBackup, "the backup {} lacks the earlier commit {}", id, commit.name));
    for (const std::string& output : commit.outputs)
      if (includes(backup, output) == !has_offset && (has_offset || commit.is_atomic))
        blame(violated(kWholeBackup, "the backup {} {} the commit {}, but {} its output {}", id,
                       has_offset ? "has" : "lacks", commit.name, has_offset ? "lacks" : "has",
                       output),
              &written_.at(output).first);
  }
}

const Commit* Judge::last_commit(const Backup& backup, const TopicId& input) {
  const Commit* last = nullptr;
  for (const Commit& commit : commits)
    if (commit.input == input && includes(backup, commit.name) == true &&
        (last == nullptr || written_.at(commit.name) > written_.at(last->name)))
      last = &commit;
  return last;
}

void Judge::check_restored(const PartitionKey& key) {
  const Topic& topic = topics[key.topic];
  const TierPartition* entry = topic.origin->find({topic.source, key.partition});
  if (entry == nullptr || entry->start >= entry->end) return;
  const Branch& copy = log(key);
  const mirrors::LogHistory truth = topic.origin->branches.at(entry->key)->as_of(entry->end);
  Result<> same = compare(entry->key, copy.items, truth, entry->start, entry->end);
  if (copy.start != entry->start || copy.state.fork != entry->end)
    same = fail(Errc::kCorrupt,
                fmt::format("it has those from {} to {}", copy.start.value, copy.state.fork.value));
  for (const auto& [at, item] : truth.items)
    if (const Item* held = copy.find(at);
        at >= entry->start && held != nullptr &&
        held->fate != (item.fate == Item::Fate::kOpen ? Item::Fate::kAborted : item.fate))
      same = fail(Errc::kCorrupt, fmt::format("the transaction at {} ends otherwise", at.value));
  if (!same)
    blame(violated(kWholeBackup, "a restore owes the offsets from {} to {}, but {}",
                   entry->start.value, entry->end.value, same.error().message),
          &key);
}

}  // namespace taffrail::sim::tiers
