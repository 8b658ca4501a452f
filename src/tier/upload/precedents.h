// The generation and start that the last backups show for each partition. A removal deletes only
// what lies below those of some backup, and its request may land late. So if old disks or an
// unclean election bring back a table that lies behind a backup, finding its objects proves nothing
// (I-O1).
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tier/parts.h"

namespace taffrail::tier {

/// A generation, and a log start.
using Reach = std::pair<int64_t, Offset>;

/// The leaders of one shard share it.
class Precedents {
 public:
  /// Reads the backups, unless a reading began after `since`.
  Result<> refresh(Task& task, Shard& shard, Instant since);
  /// The furthest that the partition's line may have come.
  Reach furthest(const TierPartition& partition) const;

 private:
  struct Seen {
    uint64_t line = 0;
    Reach reach;
  };
  struct Precedent {
    WallTime time;
    bool is_foreign = false;
    std::map<PartitionKey, Seen> partitions = {};  ///< Those of this shard, if it is readable.
  };
  static Result<std::vector<Precedent>> read(Task& task, Shard& shard);

  std::vector<Precedent> all_;
  Mutex turn_;
  Instant read_at_;
  Result<> outcome_;
  Instant rests_until_;
};

}  // namespace taffrail::tier
