// Which objects may be removed, by what the backups say (I-O1). Pure.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "tier/backup/manifest.h"
#include "tier/object/object.h"

namespace taffrail::tier::backup {

/// A restored topic has the line numbers of its source, so only the pair names a line.
using LineKey = std::pair<PartitionKey, uint64_t>;

class RemovalRule {
 public:
  /// `dated` is the manifest's time in the store's listing.
  void add_expired(const Manifest& manifest, WallTime dated);
  void add_remaining(const Manifest& manifest, bool expires_soon = false);
  /// `modified` is by the store's clock too. `present` is null if the metadata has no such
  /// partition, and otherwise the report of its leader, with kNoBroker if none has answered.
  bool allows(const ObjectKey& object, WallTime modified, const TierPartition* present) const;
  /// The offset below which nothing needs the object's records, by the same conditions.
  Offset unneeded_below(const ObjectKey& object, WallTime modified,
                        const TierPartition* present) const;
  /// Whether a backup that expires soon shows all of the object deleted.
  bool goes_soon(const ObjectKey& object) const;
  /// Ask only while this leader takes no backup, whose bundles no manifest would name yet.
  bool allows_bundle(uint64_t bundle, WallTime modified) const;

 private:
  /// All of a line that lay below this generation and start was deleted before `dated`.
  struct Evidence {
    WallTime dated;
    int64_t generation = 0;
    Offset start;
  };
  /// The lowest start of the remaining backups that may name the object.
  Offset covered_from(const ObjectKey& object) const;

  std::map<LineKey, Evidence> evidence_;
  std::map<LineKey, Evidence> coming_;  ///< That of the backups which expire soon, without dates.
  std::map<TopicId, WallTime> deleted_;
  /// For each line and generation, the starts of disjoint ranges by their ends. One range for all
  /// would let a kept backup protect everything that was written after it.
  std::map<std::pair<LineKey, int64_t>, std::map<Offset, Offset>> covered_;
  std::set<uint64_t> borrowed_;
  std::set<uint64_t> bundles_;
  WallTime last_expired_;
};

}  // namespace taffrail::tier::backup
