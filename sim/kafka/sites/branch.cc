#include "sim/kafka/sites/branch.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/command.h"
#include "record/control.h"
#include "record/records.h"

namespace taffrail::sim::sites {

Items items_in(const Entry& entry) {
  Items items;
  if (entry.meta.kind != EntryKind::kBatch) return items;
  const BatchView batch = BatchView::parse(entry.payload).value();
  const std::optional<EndMarker> marker = read_end_marker(batch);
  Result<RecordWalk> walk = RecordWalk::open(batch);
  while (walk) {
    const std::optional<RecordView> stored = walk->next().value_or(std::nullopt);
    if (!stored) break;
    Item& item = items[stored->offset];
    if (stored->key) item.record.key = as_text(*stored->key);
    if (stored->value) item.record.value = as_text(*stored->value);
    item.record.timestamp_ms = stored->timestamp;
    item.producer = batch.producer_id();
    item.term = entry.meta.term;
    item.index = entry.meta.index;
    if (batch.is_transactional()) item.fate = marker ? Item::Fate::kMarker : Item::Fate::kOpen;
    item.commits = marker && marker->commit;
  }
  return items;
}

std::string text_of(const Item* item) {
  if (item == nullptr) return "nothing";
  if (item->fate == Item::Fate::kMarker) return item->commits ? "a commit" : "an abort";
  return item->record.value ? fmt::format("\"{:.12}\"", *item->record.value) : "a tombstone";
}

void Branch::reopen_from(Offset first_marker) {
  std::erase_if(markers, [&](const auto& ended) {
    const auto& [record, marker] = ended;
    if (marker >= first_marker && items.contains(record)) items[record].fate = Item::Fate::kOpen;
    return marker >= first_marker;
  });
}

Branch Branch::cut(LogIndex from) const {
  Branch next = *this;
  ++next.number;
  next.entries.erase(next.entries.lower_bound(from), next.entries.end());
  std::erase_if(next.items, [&](const auto& one) { return one.second.index >= from; });
  next.start = next.end = next.dropped = Offset(0);
  next.lost_commands.erase(next.lost_commands.lower_bound(from), next.lost_commands.end());
  next.table = {};
  next.state = {};
  for (const auto& [index, entry] : next.entries) {
    if (entry.meta.kind == EntryKind::kBatch) next.end = entry.meta.next_offset();
    if (entry.meta.kind == EntryKind::kCommand)
      next.apply(PartitionCommand::decode(entry.payload).value());
  }
  next.fork = next.end;
  next.reopen_from(next.end);
  next.revived = std::min(owed_from(), next.end);
  next.forget_below = std::min(forget_below, next.end);
  next.local_start = std::min(local_start, next.end);
  next.delivered.erase(next.delivered.lower_bound(next.end), next.delivered.end());
  return next;
}

std::vector<Offset> Branch::end_transaction(ProducerId producer, bool commits) {
  std::vector<Offset> ended;
  for (auto& [at, item] : items) {
    if (item.fate != Item::Fate::kOpen || item.producer != producer) continue;
    item.fate = commits ? Item::Fate::kCommitted : Item::Fate::kAborted;
    ended.push_back(at);
  }
  return ended;
}

std::vector<Offset> Branch::add(Offset offset, Item item) {
  std::vector<Offset> ended;
  if (item.fate == Item::Fate::kMarker) ended = end_transaction(item.producer, item.commits);
  for (const Offset record : ended) markers[record] = offset;
  items[offset] = std::move(item);
  return ended;
}

std::vector<Offset> Branch::forget(ProducerId producer, LogIndex last) {
  for (const auto& [at, item] : items)
    if (item.producer == producer && item.index > last) return {};
  return end_transaction(producer, /*commits=*/true);
}

void Branch::apply(const PartitionCommand& command) {
  using Kind = PartitionCommand::Kind;
  if (command.kind == Kind::kForget) forget_below = std::max(forget_below, command.start);
  if (command.kind == Kind::kSetLogStart) start = std::max(start, command.start);
  if (command.kind == Kind::kMirror) state = *command.mirror;
  if (command.kind == Kind::kTier) table = *command.tier;
  local_start = std::max(local_start, table.local_start);
}

bool Branch::may_lack_table() const {
  if (lost_commands.empty()) return false;
  for (auto it = entries.rbegin(); it != entries.rend(); ++it)
    if (it->second.meta.kind == EntryKind::kCommand &&
        PartitionCommand::decode(it->second.payload).value().kind == PartitionCommand::Kind::kTier)
      return lost_commands.contains(it->first);
  return false;
}

const Item* Branch::find(Offset offset) const {
  const auto found = items.find(offset);
  return found == items.end() ? nullptr : &found->second;
}

const Item* Branch::find(const Place& place) const {
  const Item* item = find(place.offset);
  const bool is_it = item && item->record.value && item->record.value->starts_with(place.beginning);
  return is_it ? item : nullptr;
}

std::vector<Place> Branch::attempts(const Place& place) const {
  std::vector<Place> found;
  for (const auto& [offset, item] : items)
    if (item.record.value && item.record.value->starts_with(place.beginning))
      found.push_back({place.key, offset, place.beginning});
  return found;
}

Item Branch::as_written(Offset offset) const {
  Item item = items.at(offset);
  if (markers.contains(offset)) item.fate = Item::Fate::kOpen;
  return item;
}

Branch Branch::as_of(Offset then) const {
  Branch early;
  early.forget_below = forget_below;
  early.items.insert(items.begin(), items.lower_bound(then));
  early.markers = markers;
  early.reopen_from(then);
  return early;
}

Offset Branch::newest(const std::optional<std::string>& key) const {
  for (auto it = items.rbegin(); it != items.rend(); ++it)
    if (it->second.fate == Item::Fate::kCommitted && it->second.record.key == key) return it->first;
  return kNoOffset;
}

Offset Branch::first_job(Offset from) const {
  for (auto it = items.lower_bound(std::max(from, owed_from())); it != items.end(); ++it)
    if (it->second.fate == Item::Fate::kCommitted && !it->second.is_lost &&
        !delivered.contains(it->first))
      return it->first;
  return end;
}

bool Branch::is_obsolete(Offset offset, bool is_strict) const {
  const Item& item = items.at(offset);
  if (item.fate == Item::Fate::kMarker) return offset < forget_below;
  if (item.fate != Item::Fate::kCommitted) return item.fate == Item::Fate::kAborted;
  if (!item.record.value && offset < forget_below) return true;
  return std::any_of(items.upper_bound(offset), items.end(), [&](const auto& later) {
    return later.second.fate == Item::Fate::kCommitted &&
           later.second.record.key == item.record.key && (later.second.replaces || !is_strict);
  });
}

bool Branch::has_lost_marker() const {
  return std::ranges::any_of(items, [](const auto& one) {
    return one.second.is_lost && one.second.fate == Item::Fate::kMarker;
  });
}

}  // namespace taffrail::sim::sites
