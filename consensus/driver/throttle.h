// Limits the rate at which a learner is filled. A voter is never throttled, because a commit may
// have to wait for it.
#pragma once

#include <optional>

#include "base/ids.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

class ReplicaThrottle {
 public:
  /// The replica of `key` on `follower` is filled from the one on `leader`.
  struct Copy {
    PartitionKey key;
    BrokerId leader;
    BrokerId follower;
  };
  struct Limit {
    ByteCount bytes_per_second = 0;
    /// Only entries from before the learner was added are throttled. The copy then ends even if
    /// the partition grows faster than the limit.
    bool spares_new_entries = false;
  };
  /// A waiting copy asks again this often, so that it notices a change of the configs.
  static constexpr Duration kPoll = 250_ms;

  virtual ~ReplicaThrottle() = default;
  /// Nothing if the copy is not throttled. Does not wait.
  virtual std::optional<Limit> limit_of(const Copy& copy) const = 0;
  /// Counts `bytes`, which may be 0, on both brokers. Returns how long the copy has to wait before
  /// it asks again, or zero if it may send.
  virtual Duration charge(Task& task, const Copy& copy, ByteCount bytes) = 0;
};

}  // namespace taffrail
