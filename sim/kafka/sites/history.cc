#include "sim/kafka/sites/history.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "group/records.h"
#include "partition/command.h"
#include "partition/topic_config.h"

namespace taffrail::sim::sites {

void History::see_metadata(Site site, LogIndex index, const ClusterImage& image) {
  if (index <= metadata_seen[site]) return;
  metadata_seen[site] = index;
  for (const auto& [id, topic] : topics)
    if (topic.site == site && topic.exists && image.find_topic(id) == nullptr) see_dropped(id);
  for (const auto& [id, record] : image.topics()) see_topic(site, record, image);
  for (HistoryReader* reader : readers) reader->see_metadata(site, image);
}

void History::see_topic(Site site, const TopicRecord& record, const ClusterImage& image) {
  Topic& topic = topics[record.id];
  topic.site = site;
  topic.id = record.id;
  topic.name = record.name;
  topic.exists = true;
  topic.has_shrunk |= std::ssize(record.partitions) < topic.partitions;
  topic.partitions = static_cast<int32_t>(record.partitions.size());
  const TopicMirror before = std::exchange(topic.mirror, record.mirror);
  if (topic.mirror.role == MirrorRole::kFollowing) topic.periods[topic.mirror.since] = topic.mirror;
  // A copy's own config is not trusted.
  const auto policy = record.configs.find("cleanup.policy");
  topic.was_compacted |=
      topic.mirror.origin() == CopyOrigin::kMirror
          ? topics[topic.mirror.source_id].was_compacted
          : is_internal_topic(topic.name) ||
                (policy != record.configs.end() && policy->second.contains("compact"));
  topic.keeps_jobs = record.configs.contains("taffrail.share.retain");
  const bool is_tiered = is_config_true(record.configs, "remote.storage.enable");
  if (std::exchange(topic.is_tiered, is_tiered) && !is_tiered)
    topic.was_untiered |= !topic.follows() || topic.mirror.has_own_retention;
  const bool is_uploaded = is_tiered || is_config_true(record.configs, "taffrail.backup");
  topic.uploaded_since =
      is_uploaded ? std::min(topic.uploaded_since, world_.now()) : Instant::never();
  for (HistoryReader* reader : readers) reader->see_topic(topic, before, image);
}

void History::see_entry(const PartitionKey& key, const Entry& entry) {
  log(key).entries[entry.meta.index] = {entry.meta, Slice(entry.payload.view())};
  if (entry.meta.kind == EntryKind::kBatch) see_batch(key, entry);
  if (entry.meta.kind == EntryKind::kCommand)
    see_command(key, PartitionCommand::decode(entry.payload).value());
  for (Waiting& one : std::exchange(waiting_, {}))
    fit(one.key, one.since, one.end, std::move(one.check));
}

void History::see_batch(const PartitionKey& key, const Entry& entry) {
  const Topic& topic = topics[key.topic];
  Branch& now = log(key);
  Appended batch{now.end, entry.meta.next_offset(), kNoOffset, {}};
  const bool is_own = now.state.role != MirrorRole::kFollowing;
  for (auto& [offset, item] : items_in(entry)) {
    if (batch.first == kNoOffset) batch.first = offset;
    // Old disks hold entries that were committed only after they were copied.
    for (const Branch& earlier : branches(key))
      if (const Item* then = earlier.find(offset); then && item.fate == Item::Fate::kOpen)
        item.is_broken |= then->is_same(item);
    if (is_own) item.replaces = !topic.keeps_all;
    if (item.fate != Item::Fate::kMarker && item.record.value) {
      if (topic.name == kOffsetsTopic) see_offset(key, offset, item);
      if (is_own && !topic.name.starts_with('_')) see_own(key, offset, item);
    }
    batch.ended = now.add(offset, std::move(item));
  }
  now.end = batch.end;
  if (is_internal_topic(topic.name)) return;
  for (HistoryReader* reader : readers) reader->see_batch(key, batch);
}

void History::see_command(const PartitionKey& key, const PartitionCommand& command) {
  using Kind = PartitionCommand::Kind;
  Branch& now = log(key);
  if (command.kind == Kind::kSetLogStart) check_start(key, command.start);
  const MirrorState state = now.state;
  const TierState table = now.table;
  now.apply(command);
  for (HistoryReader* reader : readers) {
    if (command.kind == Kind::kMirror) reader->see_state(key, state);
    if (command.kind == Kind::kTier) reader->see_table(key, table);
  }
  if (command.kind != Kind::kExpireProducers || now.state.role != MirrorRole::kFollowing) return;
  for (const auto& [producer, newest] : command.producers) {
    const std::vector<Offset> ended = now.forget(producer, newest.index);
    for (HistoryReader* reader : readers) reader->see_expiry(key, ended);
  }
}

void History::see_offset(const PartitionKey& key, Offset offset, const Item& item) {
  if (!item.record.key) return;
  const auto decoded = group::decode(as_bytes(*item.record.key), as_bytes(*item.record.value));
  const auto* record = decoded && *decoded ? std::get_if<group::OffsetRecord>(&**decoded) : nullptr;
  if (record == nullptr || !record->value || !topics.contains(record->value->topic_id)) return;
  Topic& topic = topics[record->value->topic_id];
  if (topic.name.starts_with(kTrial)) return;
  const uint64_t index = parse_number<uint64_t>(record->value->metadata).value_or(UINT64_MAX);
  if (index >= commits.size() || record->value->offset > commits[index].offset)
    return blame(violated("I-F5 offsets", "{} stores the offset {}, which nobody has committed",
                          name_of(topic.site), record->value->offset.value));
  const Place place{key, offset, *item.record.value};
  if (Commit& commit = commits[index]; commit.site == topic.site && !commit.place)
    commit.place = place;
  for (HistoryReader* reader : readers) reader->see_offset(topic, index);
  topic.stored.push_back({index, record->value->offset, place});
}

void History::break_transactions(Site site) {
  for (auto& [key, all] : logs_)
    if (topics[key.topic].site == site)
      for (auto& [offset, item] : all.back().items)
        item.is_broken |= item.fate == Item::Fate::kOpen;
}

void History::see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) {
  const Branch& old = log(key);
  if (old.entries.lower_bound(from) == old.entries.end()) return;
  // A record that has been compacted stays away, although the one that replaced it is lost.
  for (auto& [offset, item] : branches(key).emplace_back(old.cut(from)).items)
    item.is_lost |= item.index <= prefix && topics[key.topic].was_compacted &&
                    old.is_obsolete(offset, /*is_strict=*/false);
  break_transactions(topics[key.topic].site);
  ++losses;
}

void History::see_hole(const PartitionKey& key, const Hole& hole) {
  if (hole.part != GivenUp::kRecords && hole.part != GivenUp::kUnconfirmed) return;
  Branch& now = log(key);
  for (auto& [offset, item] : now.items) item.is_lost |= hole.holds(offset);
  for (const auto& [index, entry] : now.entries)
    if (hole.replaces(index) && entry.meta.kind == EntryKind::kCommand)
      now.lost_commands.insert(index);
}

void History::see_dropped(const TopicId& topic) {
  topics[topic].exists = false;
  topics[topic].was_gone = true;
}

void History::rewind(Site site, LogIndex index) {
  metadata_seen[site] = std::min(metadata_seen[site], index);
  deletions.keeps_policies = false;
  ++losses;
  for (HistoryReader* reader : readers) reader->see_rewind(site);
}

Topic* History::find(Site site, std::string_view name) {
  for (auto& [id, topic] : topics)
    if (topic.site == site && topic.name == name && topic.exists) return &topic;
  return nullptr;
}

std::vector<PartitionKey> History::partitions(Site site) const {
  std::vector<PartitionKey> keys;
  for (const auto& [id, topic] : topics)
    if (topic.site == site && topic.exists && !is_internal_topic(topic.name))
      for (int32_t p = 0; p < topic.partitions; ++p) keys.push_back({id, p});
  return keys;
}

std::deque<Branch>& History::branches(const PartitionKey& key) {
  return logs_.try_emplace(key, 1).first->second;
}

bool History::may_lack(const PartitionKey& key, const Branch& branch, Offset offset) {
  if (offset < branch.start) return true;
  if (topics[key.topic].was_compacted && branch.is_obsolete(offset, deletions.keeps_policies))
    return true;
  if (offset < branch.revived) return excuse("a lost deletion");
  return branch.items.at(offset).is_lost && excuse("records in a hole");
}

const Place* History::place_of(std::string_view value) const {
  const auto found = written_.find(beginning_of(value));
  return found == written_.end() ? nullptr : &found->second;
}

void History::fit(const PartitionKey& key, size_t since, Offset end, Check check) {
  std::optional<Violation> wrong;
  for (size_t number = since; number < branches(key).size(); ++number) {
    const Branch& branch = branches(key)[number];
    if (branch.end < end) continue;
    wrong = check(branch);
    if (!wrong) return;
  }
  if (log(key).end >= end) return blame(*std::move(wrong));
  waiting_.push_back({key, since, end, std::move(check)});
}

Violation History::at(Violation violation, const PartitionKey& key, Offset offset) {
  const Topic& topic = topics[key.topic];
  violation.place = fmt::format("{}-{} at {}", topic.name, key.partition, name_of(topic.site));
  violation.subjects.push_back(offset == kNoOffset
                                   ? subject::log(key.text())
                                   : subject::offsets(key.text(), offset.value, offset.value));
  return violation;
}

void History::blame(Violation violation) {
  if (!violation.at) violation.at = world_.now();
  world_.fail_run(std::move(violation));
}

bool History::excuse(std::string_view allowance) {
  ++reached[fmt::format("excused: {}", allowance)];
  return true;
}

}  // namespace taffrail::sim::sites
