#include "tier/backup/rule.h"

#include <algorithm>

namespace taffrail::tier::backup {
namespace {

constexpr Offset kAllOffsets{INT64_MAX};

/// What a line with this generation and start has deleted of the object's generation.
Offset deleted_below(const ObjectId& id, int64_t generation, Offset start) {
  return id.generation < generation ? kAllOffsets : id.generation == generation ? start : Offset(0);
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

void RemovalRule::add_remaining(const Manifest& manifest, bool expires_soon) {
  for (const TierPartition& p : manifest.partitions) {
    if (expires_soon) {
      Evidence& known = coming_[{p.key, p.line}];
      if (std::pair(known.generation, known.start) < std::pair(p.generation, p.start))
        known = {{}, p.generation, p.start};
    }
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

Offset RemovalRule::covered_from(const ObjectKey& object) const {
  if (borrowed_.contains(object.line)) return {};
  const auto ranges = covered_.find({{object.partition, object.line}, object.id.generation});
  if (ranges == covered_.end()) return kAllOffsets;
  const auto range = ranges->second.lower_bound(object.id.end);
  return range == ranges->second.end() ? kAllOffsets : range->second;
}

Offset RemovalRule::unneeded_below(const ObjectKey& object, WallTime modified,
                                   const TierPartition* present) const {
  Evidence shown;
  if (const auto topic = deleted_.find(object.partition.topic); topic != deleted_.end())
    shown = {topic->second, INT64_MAX, kAllOffsets};
  else if (const auto line = evidence_.find({object.partition, object.line});
           line != evidence_.end())
    shown = line->second;
  // After an unclean election, a newer object may hold other records at deleted offsets. The
  // original of a remainder has passed this test.
  if (shown.dated == WallTime{} || (modified >= shown.dated && object.remainder == Offset(0)))
    return {};
  Offset end = deleted_below(object.id, shown.generation, shown.start);
  end = std::min(end, covered_from(object));
  if (present == nullptr) return end;
  // Such an election may also revive an older table.
  if (present->leader == kNoBroker) return {};
  if (present->line != object.line) return end;
  return std::min(end, deleted_below(object.id, present->generation, present->start));
}

bool RemovalRule::allows(const ObjectKey& object, WallTime modified,
                         const TierPartition* present) const {
  const Offset end = unneeded_below(object, modified, present);
  return end > Offset(0) && end >= object.id.end;
}

bool RemovalRule::goes_soon(const ObjectKey& object) const {
  const auto shown = coming_.find({object.partition, object.line});
  return shown != coming_.end() &&
         deleted_below(object.id, shown->second.generation, shown->second.start) >= object.id.end;
}

// The date spares the bundles of a copy of the cluster, whose first manifest is yet to come.
bool RemovalRule::allows_bundle(uint64_t bundle, WallTime modified) const {
  return modified < last_expired_ && !bundles_.contains(bundle);
}

}  // namespace taffrail::tier::backup
