#include "tier/backup/rule.h"

#include <algorithm>

namespace taffrail::tier::backup {
namespace {

bool lies_below(const ObjectId& id, int64_t generation, Offset start) {
  return std::pair(id.generation, id.end) <= std::pair(generation, start);
}

}  // namespace

void RemovalRule::add_expired(const Manifest& manifest, WallTime dated) {
  // It tells of another history, in which records may have been deleted that this one has.
  if (manifest.backup.is_claimed) return;
  last_expired_ = std::max(last_expired_, dated);
  for (const TopicId& topic : manifest.deleted) deleted_[topic] = std::max(deleted_[topic], dated);
  for (const TierPartition& p : manifest.partitions) {
    if (p.is_repeated) continue;  // It is older than its date.
    Evidence& known = evidence_[{p.key, p.line}];
    if (known.dated <= dated) known = {dated, p.generation, p.start};
  }
}

void RemovalRule::add_remaining(const Manifest& manifest) {
  for (const TierPartition& p : manifest.partitions) {
    if (p.is_borrowing) borrowed_.insert(p.line);
    if (p.is_bundled()) bundles_.insert(p.part.bundle);
    Offset start = p.start;
    Offset end = p.newest.end;
    if (end <= start) continue;
    auto& ranges = covered_[{{p.key, p.line}, p.newest.generation}];
    for (auto it = ranges.lower_bound(start); it != ranges.end() && it->second <= end;
         it = ranges.erase(it)) {
      start = std::min(start, it->second);
      end = std::max(end, it->first);
    }
    ranges[end] = start;
  }
}

WallTime RemovalRule::deleted_before(const ObjectKey& object) const {
  if (const auto topic = deleted_.find(object.partition.topic); topic != deleted_.end())
    return topic->second;
  const auto shown = evidence_.find({object.partition, object.line});
  if (shown == evidence_.end()) return {};
  const auto& [dated, generation, start] = shown->second;
  return lies_below(object.id, generation, start) ? dated : WallTime{};
}

bool RemovalRule::is_covered(const ObjectKey& object) const {
  if (borrowed_.contains(object.line)) return true;
  const auto ranges = covered_.find({{object.partition, object.line}, object.id.generation});
  if (ranges == covered_.end()) return false;
  const auto range = ranges->second.lower_bound(object.id.end);
  return range != ranges->second.end() && range->second < object.id.end;
}

bool RemovalRule::allows(const ObjectKey& object, WallTime modified,
                         const TierPartition* present) const {
  const WallTime shown = deleted_before(object);
  if (shown == WallTime{}) return false;
  // After an unclean election, a newer object may hold other records at deleted offsets.
  if (modified >= shown) return false;
  if (is_covered(object)) return false;
  if (present == nullptr) return true;
  // Such an election may also revive an older table.
  return present->leader != kNoBroker &&
         (present->line != object.line ||
          lies_below(object.id, present->generation, present->start));
}

// The date spares the bundles of a copy of the cluster, whose first manifest is yet to come.
bool RemovalRule::allows_bundle(uint64_t bundle, WallTime modified) const {
  return modified < last_expired_ && !bundles_.contains(bundle);
}

}  // namespace taffrail::tier::backup
