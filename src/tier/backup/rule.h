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
  void add_remaining(const Manifest& manifest);
  /// `modified` is by the store's clock too. `present` is null if the metadata has no such
  /// partition, and otherwise the report of its leader, with kNoBroker if none has answered.
  bool allows(const ObjectKey& object, WallTime modified, const TierPartition* present) const;
  /// Ask only while this leader takes no backup, whose bundles no manifest would name yet.
  bool allows_bundle(uint64_t bundle, WallTime modified) const;

 private:
  /// All of a line that lay below this generation and start was deleted before `dated`.
  struct Evidence {
    WallTime dated;
    int64_t generation = 0;
    Offset start;
  };
  /// Zero if no backup shows the object deleted.
  WallTime deleted_before(const ObjectKey& object) const;
  bool is_covered(const ObjectKey& object) const;

  std::map<LineKey, Evidence> evidence_;
  std::map<TopicId, WallTime> deleted_;
  /// For each line and generation, the starts of disjoint ranges by their ends. One range for all
  /// would let a kept backup protect everything that was written after it.
  std::map<std::pair<LineKey, int64_t>, std::map<Offset, Offset>> covered_;
  std::set<uint64_t> borrowed_;
  std::set<uint64_t> bundles_;
  WallTime last_expired_;
};

}  // namespace taffrail::tier::backup
