// The oracles about objects. They use the product's parsers, but none of its rules.
#include "sim/kafka/tier/judge.h"

#include <algorithm>

#include "base/crc32c.h"
#include "partition/tier/tiering.h"
#include "record/batch.h"

namespace taffrail::sim::sites {
namespace {

// An object's key is the last five parts of its path.
std::optional<tier::ObjectKey> key_in_path(std::string_view path) {
  while (std::ranges::count(path, '/') > 4) path.remove_prefix(path.find('/') + 1);
  return tier::parse_key(path);
}

Site site_in_path(std::string_view path) {
  return path.starts_with(name_of(kEast)) ? kEast : kWest;
}

}  // namespace

void BucketJudge::see_table(const PartitionKey& key, const TierState& before) {
  const Topic& topic = history_.topics[key.topic];
  Branch& now = history_.log(key);
  if (!before.rows.empty() && before.generation != now.table.generation)
    ++history_.reached["new generations"];
  if (now.table.borrowed_end > before.borrowed_end && now.items.empty()) {
    ++history_.reached["tables borrowed"];
    const Branch& source = *topic.origin->branches.at({topic.original, key.partition});
    // A partial backup that ends with its uploads may lack a marker, whose outcome footers know.
    const bool has_markers = topic.origin->is_whole_in({topic.original, key.partition});
    for (const auto& [offset, item] : source.items) {
      if (offset >= now.table.borrowed_end) break;
      Item borrowed = has_markers ? source.as_written(offset) : item;
      borrowed.index = now.entries.rbegin()->first;
      now.add(offset, std::move(borrowed));
    }
  }
  check_cold(key, topic.origin == nullptr ? kReadable : kOwnCopy, "after a change of the table");
}

void BucketJudge::see_replica(const Partition& replica) {
  Branch& now = history_.log(replica.key());
  // A replica that has missed an unclean election is still in another branch.
  const auto applied = now.entries.find(replica.applied().index);
  if (applied == now.entries.end() || applied->second.meta.term != replica.applied().term) return;
  if (replica.tiering().is_unsure()) return;  // Its table is newer than its log.
  if (replica.leads_with_all_applied() && now.table.line != 0 && !now.may_lack_table() &&
      std::next(applied) == now.entries.end())
    if (const auto table = replica.tiering().applied(); !table || table->rows != now.table.rows)
      history_.blame(history_.at(violated(kReadable, "the leader's table is not the committed one"),
                                 replica.key()));
  const Offset first = replica.log().start_offset();
  if (first <= now.dropped) return;
  now.dropped = first;
  if (first > now.start) ++history_.reached["local drops"];
  check_cold(replica.key(), kReadable, "after a local drop");
}

BucketJudge::Object BucketJudge::parsed(const Slice& bytes) {
  Object object;
  const Result<tier::Footer> footer = tier::parse_object(bytes);
  if (!footer) return object;
  object.footer = std::make_shared<tier::Footer>(*footer);
  object.first_batch_end = BatchView::of(bytes)->next_offset();
  for (const tier::Block& block : footer->blocks) {
    const auto batches =
        tier::split_block(block, Slice(bytes.view().subspan(block.position, block.size_bytes)));
    Entry entry;
    entry.meta.kind = EntryKind::kBatch;
    for (const Slice& batch : batches.value()) {
      entry.payload = batch;
      object.items.merge(items_in(entry));
    }
  }
  return object;
}

void BucketJudge::see_put(const std::string& path, const std::string& bytes) {
  if (path.contains("probe-") || path.contains("/relay/") || site_in_path(path) == misdirected)
    return;
  const Slice whole(as_bytes(bytes));
  const uint32_t crc = crc32c(whole.view());
  if (holds(path)) {
    if (objects_.at(path).crc != crc)
      history_.blame(violated(kReadable, "the object {} gets other bytes", path));
    return;
  }
  Object& object = objects_[path];
  if (path.contains("/bundles/")) {
    ++history_.reached["bundles uploaded"];
    object.bundle = whole;
  } else {
    object = parsed(whole);
  }
  object.crc = crc;
  if (object.footer)
    ++history_.reached[key_in_path(path)->remainder > Offset(0) ? "remainders stored"
                                                                : "objects uploaded"];
  if (path.contains("/backups/"))
    if (auto manifest = tier::decode_manifest(whole))
      see_manifest(site_in_path(path), *std::move(manifest));
}

std::string BucketJudge::stored_path(const std::string& path) const {
  const auto next = objects_.lower_bound(path);
  return next != objects_.end() && next->first.starts_with(path) ? next->first : path;
}

std::string BucketJudge::describe(const std::string& path) {
  const auto footer = holds(path) ? objects_.at(path).footer : nullptr;
  if (footer == nullptr) return path;
  const PartitionKey key = key_in_path(path)->partition;
  const Branch& now = history_.log(key);
  return fmt::format("{} (offsets {} to {} of {}, whose generation {:x} starts at {})", path,
                     footer->first().value, footer->id.end.value - 1,
                     history_.topics[key.topic].name, now.table.generation, now.start.value);
}

bool BucketJudge::has_remainder(const std::string& path) const {
  const auto next = objects_.upper_bound(path);
  if (next == objects_.end()) return false;
  const std::optional<tier::ObjectKey> own = key_in_path(path);
  const std::optional<tier::ObjectKey> other = key_in_path(next->first);
  return own && other && own->partition == other->partition && own->id == other->id;
}

bool BucketJudge::is_named(const Backup& backup, const std::string& path, Offset end) {
  const std::optional<tier::ObjectKey> object = key_in_path(path);
  if (!holds(path) || !backup.manifest || !backup.branches.contains(object->partition) ||
      !backup.is_whole_in(object->partition) || backup.find(object->partition)->start >= end)
    return false;
  auto without = objects_.extract(path);
  const TierPartition& entry = *backup.find(object->partition);
  const bool is_needed = !compare(entry, *backup.branches.at(entry.key), entry.start);
  objects_.insert(std::move(without));
  return is_needed;
}

void BucketJudge::give_up_archive(Site site, bool loses_objects) {
  given_up_.insert(archives[site].name);
  for (auto& [id, backup] : backups) backup.has_expired |= backup.site == site;
  if (loses_objects)
    std::erase_if(objects_, [&](const auto& one) { return site_in_path(one.first) == site; });
}

void BucketJudge::check_bundle_removal(const std::string& path, const Backup& backup) {
  for (const TierPartition& entry : backup.manifest->partitions)
    if (entry.is_bundled() && backup.branches.contains(entry.key) &&
        path.ends_with(tier::bundle_key(backup.manifest->backup.archive, entry.part.bundle)))
      history_.blame(history_.at(violated(kReadable, "the removal of {} ruins the backup {}", path,
                                          backup.manifest->backup.id),
                                 entry.key));
}

void BucketJudge::see_delete(const std::string& path) {
  if (site_in_path(path) == misdirected || objects_.erase(path) == 0) return;
  const std::optional<tier::ObjectKey> object = key_in_path(path);
  for (const auto& [id, backup] : backups) {
    if (!backup.counts()) continue;
    if (path.ends_with(id))
      history_.blame(violated(kReadable, "the backup {} is removed too early", id));
    if (object) check_removal(path, *object, backup);
    if (path.contains("/bundles/")) check_bundle_removal(path, backup);
  }
  if (!object) return;
  ++history_.reached["objects removed"];
  for (const auto& [id, topic] : history_.topics)
    if (id == object->partition.topic || topic.original == object->partition.topic)
      check_cold({id, object->partition.partition}, kReadable, "after the removal of " + path);
}

void BucketJudge::check_removal(const std::string& path, const tier::ObjectKey& object,
                                const Backup& backup) {
  for (const auto& [key, truth] : backup.branches) {
    const TierPartition& entry = *backup.find(key);
    if (entry.line != object.line || is_purged(key, entry.line)) continue;
    // A site owes nothing to the backups of the other.
    if (key != object.partition && (!entry.is_borrowing || !entry.source.empty())) continue;
    Offset from = backup.is_whole_in(key) ? entry.start : truth->revived;
    // A borrower does not copy what it has deleted.
    if (key != object.partition) from = truth->owed_from();
    if (const Result<> same = compare(entry, *truth, from); !same)
      history_.blame(history_.at(violated(kReadable, "the removal of {} ruins the backup {}: {}",
                                          path, backup.manifest->backup.id, same.error().message),
                                 key));
  }
}

std::string BucketJudge::path_of(const PartitionKey& key, const TierState& table,
                                 const ObjectId& id) {
  const Topic& topic = history_.topics[key.topic];
  const std::string name = tier::name_of(table.line, id);
  std::string own = stored_path(fmt::format("{}/{}{}", name_of(topic.site),
                                            tier::folder_of(archives[topic.site].name, key), name));
  // The table of a backup names a lender, but does not say how much is copied.
  const bool is_borrowed = table.borrowed_end == Offset(0)
                               ? !table.source_folder.empty() && !holds(own)
                               : id.end > table.copied_end && id.end <= table.borrowed_end;
  if (!is_borrowed || topic.origin == nullptr) return own;
  return stored_path(
      fmt::format("{}/{}{}", name_of(topic.origin->site), table.source_folder, name));
}

Result<TierRow> BucketJudge::row_of(const PartitionKey& key, const TierState& table,
                                    Offset offset) {
  const auto footers = [&](const ObjectId& id) -> Result<std::shared_ptr<const tier::Footer>> {
    const std::string path = path_of(key, table, id);
    if (holds(path) && objects_[path].footer) return objects_[path].footer;
    return fail(Errc::kNotFound,
                fmt::format("offset {} needs {}, which is missing or damaged", offset.value, path));
  };
  const TierRow row = TRY(tier::find_row(table.rows, offset, footers));
  if (TRY(footers(row.object))->first() > offset)
    return fail(Errc::kNotFound, fmt::format("offset {} was erased from its object", offset.value));
  return row;
}

Result<> BucketJudge::compare(const PartitionKey& key, const Items& copy, const Branch& truth,
                              Offset from, Offset end) {
  for (Offset at = from; at < end; ++at) {
    const Item* original = truth.find(at);
    const auto held = copy.find(at);
    if (held != copy.end() && (original == nullptr || !original->is_same(held->second)))
      return fail(Errc::kCorrupt, fmt::format("offset {} has another record", at.value));
    if (held == copy.end() && original != nullptr && !original->is_lost &&
        !(history_.topics[key.topic].was_compacted && truth.is_obsolete(at, false)))
      return fail(Errc::kCorrupt, fmt::format("offset {} is missing", at.value));
  }
  return {};
}

Result<> BucketJudge::compare(const PartitionKey& key, const TierState& table, const Branch& truth,
                              Offset from, Offset end) {
  while (from < end) {
    const TierRow row = TRY(row_of(key, table, from));
    const Object& object = objects_.at(path_of(key, table, row.object));
    TRY(compare(key, object.items, truth, from, std::min(row.end, end)));
    from = row.end;
  }
  return {};
}

Result<> BucketJudge::compare_part(const TierPartition& entry, const Branch& truth, Offset from) {
  const Site site = history_.topics[entry.key.topic].site;
  const auto bundle = objects_.find(fmt::format(
      "{}/{}", name_of(site), tier::bundle_key(archives[site].name, entry.part.bundle)));
  if (bundle == objects_.end()) return fail(Errc::kNotFound, "its bundle is missing");
  const Object part = parsed(bundle->second.bundle.sub(static_cast<size_t>(entry.part.position),
                                                       static_cast<size_t>(entry.part.size_bytes)));
  return compare(entry.key, part.items, truth, std::max(from, entry.part.base), entry.end);
}

Result<> BucketJudge::compare(const TierPartition& entry, const Branch& all, Offset from) {
  from = std::max(from, entry.start);
  if (from >= entry.end) return {};
  std::optional<Branch> then;
  if (history_.topics[entry.key.topic].was_compacted) then = all.as_of(entry.end);
  const Branch& truth = then ? *then : all;
  if (entry.is_bundled()) TRY(compare_part(entry, truth, from));
  if (from >= entry.unbundled_end()) return {};
  TierState table{.line = entry.line, .source_folder = entry.source_folder};
  const auto newest = objects_.find(path_of(entry.key, table, entry.newest));
  if (newest == objects_.end() || !newest->second.footer)
    return fail(Errc::kNotFound, "its newest object is missing or damaged");
  table.rows = newest->second.footer->rows;
  return compare(entry.key, table, truth, from, entry.unbundled_end());
}

void BucketJudge::check_cold(const PartitionKey& key, std::string_view oracle,
                             std::string_view when) {
  const Topic& topic = history_.topics[key.topic];
  const Branch& now = history_.log(key);
  if (topic.is_doomed) return;
  Offset from = now.owed_from();
  if (const auto* entry =
          topic.origin ? topic.origin->find({topic.original, key.partition}) : nullptr)
    from = std::max(from, entry->start);
  if (const Result<> same = compare(key, now.table, now, from, now.dropped); !same)
    history_.blame(history_.at(violated(oracle, "{}, the offsets from {} to {} are unreadable: {}",
                                        when, from.value, now.dropped.value, same.error().message),
                               key));
}

std::vector<std::string> BucketJudge::paths_of(const PartitionKey& key) {
  const Branch& now = history_.log(key);
  std::vector<std::string> paths;
  for (auto row = row_of(key, now.table, now.start); row; row = row_of(key, now.table, row->end))
    paths.push_back(path_of(key, now.table, row->object));
  return paths;
}

std::set<std::string> BucketJudge::garbage(Site site) {
  std::set<std::string> paths;
  for (const auto& [path, stored] : objects_) {
    if (!path.starts_with(fmt::format("{}/{}/", name_of(site), archives[site].name))) continue;
    if (!stored.bundle.empty()) paths.insert(path);
    const std::optional<tier::ObjectKey> object = key_in_path(path);
    if (!object) continue;
    const Branch& now = history_.log(object->partition);
    const ObjectId& id = object->id;
    const bool is_passed =
        id.generation < now.table.generation ||
        (id.generation == now.table.generation && stored.first_batch_end <= now.start);
    if (is_purged(object->partition, object->line) ||
        (object->line == now.table.line &&
         (is_passed || history_.topics[object->partition.topic].is_doomed)))
      paths.insert(path);
  }
  return paths;
}

std::set<std::string> BucketJudge::outdated(const PartitionKey& key, Offset clean_end) {
  const Branch then = history_.log(key).as_of(clean_end);
  const auto is_replaced = [&](const auto& one) {
    const Item* item = then.find(one.first);
    return item != nullptr && item->fate == Item::Fate::kCommitted && item->record.key &&
           then.newest(item->record.key) > one.first && then.is_obsolete(one.first, true);
  };
  std::set<std::string> paths;
  for (const std::string& path : paths_of(key))
    if (std::ranges::any_of(objects_.at(path).items, is_replaced)) paths.insert(path);
  return paths;
}

}  // namespace taffrail::sim::sites
