#include "sim/kafka/mirror/logs.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "record/control.h"
#include "record/records.h"

namespace taffrail::sim::mirrors {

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
    item.is_transactional = batch.is_transactional();
    item.commits = marker && marker->commit;
  }
  return items;
}

const Item* LogHistory::find(Offset offset) const {
  const auto found = items.find(offset);
  return found == items.end() ? nullptr : &found->second;
}

void LogHistory::cut(LogIndex from) {
  std::erase_if(items, [&](const auto& one) { return one.second.index >= from; });
  end = items.empty() ? Offset(0) : items.rbegin()->first + 1;
  start = std::min(start, end);
  std::set<ProducerId> ended;
  for (auto& [at, item] : items | std::views::reverse) {
    if (item.fate == Item::Fate::kMarker) ended.insert(item.producer);
    if (item.is_transactional && !ended.contains(item.producer)) item.fate = Item::Fate::kOpen;
  }
}

std::vector<Offset> LogHistory::end_transaction(ProducerId producer, bool commits) {
  std::vector<Offset> ended;
  for (auto& [at, item] : items) {
    if (item.fate != Item::Fate::kOpen || item.producer != producer) continue;
    item.fate = commits ? Item::Fate::kCommitted : Item::Fate::kAborted;
    ended.push_back(at);
  }
  return ended;
}

std::vector<Offset> LogHistory::forget(ProducerId producer, LogIndex last) {
  for (const auto& [at, item] : items)
    if (item.producer == producer && item.index > last) return {};
  return end_transaction(producer, /*commits=*/true);
}

std::vector<Offset> LogHistory::add(Offset offset, Item item) {
  std::vector<Offset> ended;
  if (item.fate == Item::Fate::kMarker) ended = end_transaction(item.producer, item.commits);
  items[offset] = std::move(item);
  return ended;
}

Offset LogHistory::newest(const std::optional<std::string>& key) const {
  for (auto it = items.rbegin(); it != items.rend(); ++it)
    if (it->second.fate == Item::Fate::kCommitted && it->second.record.key == key) return it->first;
  return kNoOffset;
}

bool LogHistory::is_obsolete(Offset offset, bool is_strict) const {
  const Item& item = items.at(offset);
  if (item.fate == Item::Fate::kMarker)
    return offset < forget_below || (has_lost_commit && item.commits);
  if (item.fate != Item::Fate::kCommitted) return item.fate == Item::Fate::kAborted;
  if (!item.record.value && offset < forget_below) return true;
  return std::any_of(items.upper_bound(offset), items.end(), [&](const auto& later) {
    return later.second.fate == Item::Fate::kCommitted &&
           later.second.record.key == item.record.key && (later.second.replaces || !is_strict);
  });
}

}  // namespace taffrail::sim::mirrors
