// The oracles about objects. They use the product's parsers, but none of its rules.
#include "sim/kafka/tier/judge.h"

#include <algorithm>

#include "base/crc32c.h"
#include "partition/tier/tiering.h"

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

void BucketJudge::see_put(const std::string& path, const std::string& bytes) {
  if (path.contains("probe-") || site_in_path(path) == misdirected) return;
  const Slice whole(as_bytes(bytes));
  const auto [place, is_new] = objects_.try_emplace(path);
  Object& object = place->second;
  if (std::exchange(object.crc, crc32c(whole.view())) != crc32c(whole.view()) && !is_new)
    history_.blame(violated(kReadable, "the object {} gets other bytes", path));
  if (!is_new) return;
  if (path.contains("/backups/"))
    if (auto manifest = tier::decode_manifest(whole))
      see_manifest(site_in_path(path), *std::move(manifest));
  const Result<tier::Footer> footer = tier::parse_object(whole);
  if (!footer) return;
  ++history_.reached["objects uploaded"];
  object.footer = std::make_shared<tier::Footer>(*footer);
  for (const tier::Block& block : footer->blocks) {
    const auto batches =
        tier::split_block(block, Slice(whole.view().subspan(block.position, block.size_bytes)));
    Entry entry;
    entry.meta.kind = EntryKind::kBatch;
    for (const Slice& batch : batches.value()) {
      entry.payload = batch;
      object.items.merge(items_in(entry));
    }
  }
}

void BucketJudge::see_delete(const std::string& path) {
  if (site_in_path(path) == misdirected || objects_.erase(path) == 0) return;
  const std::optional<tier::ObjectKey> object = key_in_path(path);
  for (const auto& [id, backup] : backups) {
    if (!backup.counts()) continue;
    if (path.ends_with(id))
      history_.blame(violated(kReadable, "the backup {} is removed too early", id));
    if (object) check_removal(path, *object, backup);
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
  std::string own = fmt::format("{}/{}{}", name_of(topic.site),
                                tier::folder_of(archives[topic.site].name, key), name);
  // The table of a backup names a lender, but does not say how much is copied.
  const bool is_borrowed = table.borrowed_end == Offset(0)
                               ? !table.source_folder.empty() && !holds(own)
                               : id.end > table.copied_end && id.end <= table.borrowed_end;
  if (!is_borrowed || topic.origin == nullptr) return own;
  return fmt::format("{}/{}{}", name_of(topic.origin->site), table.source_folder, name);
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
  TRY(footers(row.object));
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

Result<> BucketJudge::compare(const TierPartition& entry, const Branch& truth, Offset from) {
  from = std::max(from, entry.start);
  if (from >= entry.end) return {};
  const TierState table{.line = entry.line, .source_folder = entry.source_folder};
  const auto newest = objects_.find(path_of(entry.key, table, entry.newest));
  if (newest == objects_.end() || !newest->second.footer)
    return fail(Errc::kNotFound, "its newest object is missing or damaged");
  TierState listed = table;
  listed.rows = newest->second.footer->rows;
  if (!history_.topics[entry.key.topic].was_compacted)
    return compare(entry.key, listed, truth, from, entry.end);
  return compare(entry.key, listed, truth.as_of(entry.end), from, entry.end);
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
    const std::optional<tier::ObjectKey> object = key_in_path(path);
    if (!object || site_in_path(path) != site) continue;
    const Branch& now = history_.log(object->partition);
    const ObjectId& id = object->id;
    const bool is_passed = id.generation < now.table.generation ||
                           (id.generation == now.table.generation && id.end <= now.start);
    if (is_purged(object->partition, object->line) ||
        (object->line == now.table.line &&
         (is_passed || history_.topics[object->partition.topic].is_doomed)))
      paths.insert(path);
  }
  return paths;
}

}  // namespace taffrail::sim::sites
