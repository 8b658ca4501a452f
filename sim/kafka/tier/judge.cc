#include "sim/kafka/tier/judge.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "partition/command.h"
#include "partition/tier/tiering.h"
#include "protocol/messages/list_offsets.h"

namespace taffrail::sim::tiers {

void Branch::append(Offset offset, Item item) {
  for (const Offset ended : add(offset, std::move(item))) markers[ended] = offset;
}

Item Branch::as_written(Offset offset) const {
  Item item = items.at(offset);
  if (markers.contains(offset)) item.fate = Item::Fate::kOpen;
  return item;
}

mirrors::LogHistory Branch::as_of(Offset cut) const {
  mirrors::LogHistory then;
  then.forget_below = forget_below;
  then.items.insert(items.begin(), items.lower_bound(cut));
  for (const auto& [record, marker] : markers)
    if (record < cut && marker >= cut) then.items[record].fate = Item::Fate::kOpen;
  return then;
}

Offset Branch::first_job(Offset from) const {
  for (auto it = items.lower_bound(std::max(from, owed_from())); it != items.end(); ++it)
    if (it->second.fate == Item::Fate::kCommitted && !delivered.contains(it->first))
      return it->first;
  return end;
}

void Judge::blame(Violation violation, const PartitionKey* key) {
  if (!violation.at) violation.at = world_.now();
  if (key != nullptr) {
    const Topic& topic = topics[key->topic];
    violation.place = fmt::format("{}-{} at {}", topic.name, key->partition, name_of(topic.site));
    violation.subjects.push_back(subject::log(key->text()));
  }
  world_.fail_run(std::move(violation));
}

Topic* Judge::find(Site site, std::string_view name) {
  for (auto& [id, topic] : topics)
    if (topic.site == site && topic.name == name && topic.exists) return &topic;
  return nullptr;
}

std::vector<PartitionKey> Judge::partitions(Site site) const {
  std::vector<PartitionKey> keys;
  for (const auto& [id, topic] : topics)
    if (topic.site == site && topic.exists && !is_internal_topic(topic.name))
      for (int32_t p = 0; p < topic.partitions; ++p) keys.push_back({id, p});
  return keys;
}

Branch& Judge::log(const PartitionKey& key) {
  std::list<Branch>& branches = logs_[key];
  return branches.empty() ? branches.emplace_front() : branches.front();
}

void Judge::see_metadata(Site site, LogIndex index, const ClusterImage& image) {
  if (index <= metadata_seen[site]) return;
  metadata_seen[site] = index;
  archives[site] = archive_of(image).value_or(ArchiveRecord{});
  for (auto& [id, topic] : topics)
    if (topic.site == site) topic.exists = false;
  for (const auto& [id, record] : image.topics()) see_topic(site, record, image);
  see_backups(site, image);
}

void Judge::see_topic(Site site, const TopicRecord& record, const ClusterImage& image) {
  Topic& topic = topics[record.id];
  topic.site = site;
  topic.id = record.id;
  topic.name = record.name;
  topic.exists = true;
  topic.partitions = static_cast<int32_t>(record.partitions.size());
  const auto policy = record.configs.find("cleanup.policy");
  topic.is_compacted = is_internal_topic(record.name) ||
                       (policy != record.configs.end() && policy->second == "compact");
  const auto item = image.archive_items().find(record.mirror.source_cluster);
  if (topic.origin != nullptr || item == image.archive_items().end()) return;
  const RestoreRecord restore = decode_tier<RestoreRecord>(as_bytes(item->second)).value();
  topic.origin = &backups.at(restore.backup);
  for (const TierTopic& old : topic.origin->manifest->topics)
    if (restore.prefix + old.name == record.name) topic.source = old.id;
}

void Judge::see_entry(const Partition& replica, const Entry& entry) {
  const PartitionKey& key = replica.key();
  const auto kept = [&] { return Entry{entry.meta, Slice(entry.payload.view())}; };
  if (Branch& old = log(key); old.is_unsure) {
    old.entries[entry.meta.index] = kept();
    const RaftGroup* group = replica.group();
    if (!group || group->role() != Role::kLeader || entry.meta.term != group->term()) return;
    begin_branch(key, entry.meta.index);
    // The election gives up damaged entries only now if a snapshot has spared their replay.
    for (const auto& [first, end] : replica.log().holes())
      for (const auto& [index, damaged] : log(key).entries)
        if (first <= index && index < end)
          for (const auto& [offset, item] : mirrors::items_in(damaged))
            given_up_.emplace(key, offset);
  }
  // A replica that returns after an unclean election replays entries of the old history.
  if (const auto& known = log(key).entries;
      !known.empty() && (entry.meta.index <= known.rbegin()->first ||
                         entry.meta.term < known.rbegin()->second.meta.term))
    return;
  apply(key, kept());
}

void Judge::begin_branch(const PartitionKey& key, LogIndex at) {
  const Branch& old = log(key);
  Branch& fresh = logs_[key].emplace_front();
  fresh.is_unsure = true;
  for (const auto& [index, entry] : old.entries)
    if (index < at) apply(key, entry);
  fresh.is_unsure = false;
  for (const auto& [offset, item] : old.items)
    if (offset < fresh.end && fresh.items.emplace(offset, item).second)
      given_up_.emplace(key, offset);
  fresh.revived = std::min(old.owed_from(), fresh.end);
  fresh.forget_below = std::max(fresh.forget_below, std::min(old.forget_below, fresh.end));
  fresh.delivered.insert(old.delivered.begin(), old.delivered.lower_bound(fresh.end));
}

void Judge::apply(const PartitionKey& key, const Entry& entry) {
  const Topic& topic = topics[key.topic];
  Branch& now = log(key);
  now.entries[entry.meta.index] = entry;
  if (entry.meta.kind == EntryKind::kBatch) now.end = entry.meta.next_offset();
  for (auto& [offset, item] : mirrors::items_in(entry)) {
    // Values and the metadata of offsets have a unique name in double brackets.
    const std::string value = item.record.value.value_or("");
    if (const size_t at = value.find("[["); at != std::string::npos && topic.origin == nullptr)
      written_.try_emplace(value.substr(at, value.find("]]", at) + 2 - at), key, offset);
    now.append(offset, std::move(item));
  }
  if (entry.meta.kind != EntryKind::kCommand) return;
  using Kind = PartitionCommand::Kind;
  const PartitionCommand command = PartitionCommand::decode(entry.payload).value();
  if (command.kind == Kind::kForget) now.forget_below = std::max(now.forget_below, command.start);
  if (command.kind == Kind::kMirror) now.state = *command.mirror;
  if (command.kind == Kind::kSetLogStart && command.start > now.start) {
    if (!now.is_unsure) check_start(key, command.start);
    now.start = command.start;
  }
  if (command.kind != Kind::kTier) return;
  const TierState before = std::exchange(now.table, *command.tier);
  if (!before.rows.empty() && before.generation != now.table.generation)
    ++reached["new generations"];
  if (now.table.borrowed_end > before.borrowed_end && now.items.empty()) {
    ++reached["tables borrowed"];
    const Branch& source = *topic.origin->branches.at({topic.source, key.partition});
    // A partial backup that ends with its uploads may lack a marker, whose outcome footers know.
    const bool has_markers = topic.origin->manifest->backup.is_whole;
    for (const auto& [offset, item] : source.items)
      if (offset < now.table.borrowed_end)
        now.append(offset, has_markers ? source.as_written(offset) : item);
  }
  check_cold(key, topic.origin == nullptr ? kReadable : kOwnCopy, "after a change of the table");
}

bool Judge::is_given_up(const PartitionKey& key, Offset offset) {
  return given_up_.contains({key, offset}) ||
         given_up_.contains({{topics[key.topic].source, key.partition}, offset});
}

bool Judge::may_be_older(int64_t time_ms, int64_t age_ms) const {
  const int64_t now_ms = world_.knobs().clock.wall_start.ms + (world_.now() - Instant{}).ms();
  return !deeds.clock_error_ms || time_ms + age_ms <= now_ms + *deeds.clock_error_ms;
}

void Judge::check_start(const PartitionKey& key, Offset start) {
  const Topic& topic = topics[key.topic];
  const Branch& now = log(key);
  if (is_internal_topic(topic.name)) return;
  const bool is_orders = topic.name == kOrders && topic.origin == nullptr;
  Offset allowed = topic.site == kEast ? deeds.trims[{topic.name, key.partition}] : Offset(0);
  if (topic.origin != nullptr)
    allowed = std::max(allowed, topic.origin->find({topic.source, key.partition})->start);
  if (is_orders && deeds.has_disabled) allowed = std::max(allowed, now.table.local_start);
  int64_t left_bytes = 0;
  for (const auto& [index, entry] : now.entries)
    if (entry.meta.kind == EntryKind::kBatch && entry.meta.next_offset() > start)
      left_bytes += static_cast<int64_t>(entry.payload.size());
  if (is_orders && deeds.retention_bytes > 0 && left_bytes >= deeds.retention_bytes) return;
  for (const auto& [at, item] : now.items)
    if (at >= std::max(allowed, now.owed_from()) && at < start &&
        !(is_orders && deeds.retention_ms > 0 &&
          may_be_older(*item.record.timestamp_ms, deeds.retention_ms)))
      return blame(violated(kReadable,
                            "the log now starts at {} and has {} bytes, but nothing allowed the "
                            "deletion of offset {}",
                            start.value, left_bytes, at.value),
                   &key);
}

// A replica that has missed an unclean election holds the start of another history.
void Judge::see_replica(const Partition& replica) {
  Branch& now = log(replica.key());
  if (replica.leads_with_all_applied() && !replica.tiering().is_unsure() && !deeds.has_lost &&
      now.table.line != 0 && replica.applied().index == now.entries.rbegin()->first)
    if (const auto table = replica.tiering().applied(); !table || table->rows != now.table.rows)
      blame(violated(kReadable, "the leader's table is not the committed one"), &replica.key());
  const Offset first = replica.log().start_offset();
  if (first <= now.dropped || now.is_unsure || (deeds.has_lost && !replica.is_leader())) return;
  if (replica.tiering().is_unsure()) return;  // Its table is newer than its log.
  now.dropped = first;
  if (first > now.start) ++reached["local drops"];
  check_cold(replica.key(), kReadable, "after a local drop");
}

void Judge::check_read(const PartitionKey& key, Offset from, const client::Fetched& read,
                       bool committed) {
  const Branch& now = log(key);
  if (from < now.table.local_start && !read.records.empty()) ++reached["cold reads"];
  std::set<Offset> given;
  for (const client::ConsumedRecord& r : read.records) {
    given.insert(r.offset);
    const Item* item = now.find(r.offset);
    if (item == nullptr || item->record != client::Record{r.key, r.value, {}, r.timestamp_ms} ||
        (committed && item->fate == Item::Fate::kAborted))
      blame(
          violated(kSameAnswers, "a client gets a record at offset {} that is not committed there",
                   r.offset.value),
          &key);
  }
  for (Offset at = std::max(from, now.start); at < read.next; ++at) {
    const Item* item = now.find(at);
    if (item == nullptr || given.contains(at) || item->fate == Item::Fate::kMarker) continue;
    if ((committed && item->fate == Item::Fate::kAborted) || is_given_up(key, at)) continue;
    if (!topics[key.topic].is_compacted || !now.is_obsolete(at, false))
      blame(violated(kSameAnswers, "a fetch from {} skips offset {}", from.value, at.value), &key);
  }
}

void Judge::check_lookup(const PartitionKey& key, int64_t time, Offset found, Offset end) {
  const Branch& now = log(key);
  const Item* answer = now.find(found);
  if (time == protocol::ListOffsetsTimestamp::kEarliest && found > now.owed_from())
    blame(violated(kSameAnswers, "a client is told the start {}, but the log starts at {}",
                   found.value, now.start.value),
          &key);
  if (time == protocol::ListOffsetsTimestamp::kMaxTimestamp)
    return check_lookup(key, answer ? *answer->record.timestamp_ms + 1 : 0, kNoOffset, end);
  if (time < 0 || topics[key.topic].is_compacted) return;
  bool is_right = found == kNoOffset || (answer && answer->record.timestamp_ms >= time);
  for (const auto& [at, item] : now.items)
    if (at >= now.owed_from() && at < (found == kNoOffset ? end : found) && !is_given_up(key, at))
      is_right &= item.fate == Item::Fate::kMarker || item.record.timestamp_ms < time;
  if (!is_right)
    blame(violated(kSameAnswers, "offset {} is not the first that reaches the time {}", found.value,
                   time),
          &key);
}

}  // namespace taffrail::sim::tiers
