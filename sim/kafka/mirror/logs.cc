#include "sim/kafka/mirror/logs.h"

#include <algorithm>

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
    if (batch.is_transactional()) item.fate = marker ? Item::Fate::kMarker : Item::Fate::kOpen;
    item.commits = marker && marker->commit;
  }
  return items;
}

const Item* LogHistory::find(Offset offset) const {
  const auto found = items.find(offset);
  return found == items.end() ? nullptr : &found->second;
}

std::vector<Offset> LogHistory::add(Offset offset, Item item) {
  std::vector<Offset> ended;
  if (item.fate == Item::Fate::kMarker)
    for (auto& [at, earlier] : items) {
      if (earlier.fate != Item::Fate::kOpen || earlier.producer != item.producer) continue;
      earlier.fate = item.commits ? Item::Fate::kCommitted : Item::Fate::kAborted;
      ended.push_back(at);
    }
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
  if (item.fate == Item::Fate::kMarker) return offset < forget_below;
  if (item.fate != Item::Fate::kCommitted) return item.fate == Item::Fate::kAborted;
  if (!item.record.value && offset < forget_below) return true;
  return std::any_of(items.upper_bound(offset), items.end(), [&](const auto& later) {
    return later.second.fate == Item::Fate::kCommitted &&
           later.second.record.key == item.record.key && (later.second.replaces || !is_strict);
  });
}

}  // namespace taffrail::sim::mirrors
