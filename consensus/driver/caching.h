// Decides when a replica with write.caching may be counted for entries that are only in its memory
// (I-R19). The argument for counting them is in held.cc.
#pragma once

#include <vector>

#include "storage/log/log.h"

namespace taffrail {

class CachingLimits {
 public:
  /// RaftGroup::set_caching(). Sets or clears the caching flag of the log.
  void set(Log& log, Duration age_max);
  /// Call after each step in which the log has queued frames.
  void on_queued(const Log& log, Instant now);
  /// Whether the entries that have just arrived may be counted.
  bool allows(const Log& log, Instant now) const {
    return age_max_ > Duration{} && check(log, now);
  }

 private:
  struct Queued {
    WalSequence sequence;
    Instant at;
  };
  bool check(const Log& log, Instant now) const;
  std::vector<Queued>::const_iterator oldest_unsynced(const Log& log) const;

  Duration age_max_;
  std::vector<Queued> queued_;  ///< Ascending. Empty while caching is off.
};

}  // namespace taffrail
