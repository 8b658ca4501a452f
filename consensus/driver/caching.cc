#include "consensus/driver/caching.h"

#include <algorithm>

#include "storage/store.h"

namespace taffrail {

void CachingLimits::set(Log& log, Duration age_max) {
  const bool on = age_max > Duration{};
  if (on != (age_max_ > Duration{})) {
    queued_ = {};
    // A replica that is reopened finds the flag set, and perhaps unsynced entries of unknown age.
    if (on && log.promise().caching()) queued_.push_back({log.last_sequence(), Instant{}});
  }
  age_max_ = age_max;
  log.set_caching(on);
}

std::vector<CachingLimits::Queued>::const_iterator CachingLimits::oldest_unsynced(
    const Log& log) const {
  return std::ranges::upper_bound(queued_, log.store().wal().durable(), {}, &Queued::sequence);
}

void CachingLimits::on_queued(const Log& log, Instant now) {
  if (age_max_ <= Duration{}) return;
  queued_.erase(queued_.begin(), oldest_unsynced(log));
  queued_.push_back({log.last_sequence(), now});
}

bool CachingLimits::check(const Log& log, Instant now) const {
  const Wal& wal = log.store().wal();
  if (!log.caching_is_durable()) return false;
  // The sync may never end, and then even a clean stop loses the entry.
  if (wal.failed() || wal.disk_full()) return false;
  // Producers that do not wait for syncs could otherwise fill the queue that all topics share.
  if (wal.queued_bytes() > log.store().options().wal_group_bytes_max) return false;
  const auto oldest = oldest_unsynced(log);
  return oldest == queued_.end() || now - oldest->at < age_max_;
}

}  // namespace taffrail
