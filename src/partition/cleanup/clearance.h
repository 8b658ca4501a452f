// What must be obtained before anything is deleted because of a config or of time.
//
// A broker's metadata may be old and its clock may be wrong. So whoever finds that something is due
// first fixes what it would delete, then obtains a clearance, and then decides again, with the
// configs that it has by then and with the clearance's time. It deletes only what both decisions
// allow. Whatever goes was therefore deletable under a config that was in force after it was
// written, at a time that a majority of the cluster had reached.
#pragma once

#include <optional>

#include "base/result.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

struct Clearance {
  /// A majority of the cluster's clocks has reached it, and so has this broker's. It is 0 if too
  /// few brokers have told their time; then nothing is old.
  WallTime time;
  /// The metadata is current, but may have lost changes (controller/image/rewinds.h). Nothing may
  /// be deleted, and `time` is 0.
  bool is_paused = false;
};

/// The times after which unused state is deleted.
struct Expiries {
  Duration offsets = {};
  Duration producers = {};
  Duration transactional_ids = {};
};

/// One for each shard. It outlives the shard's partitions.
class Clearances {
 public:
  virtual ~Clearances() = default;
  /// Returns once this shard's image, and the config of each of its partitions, include every
  /// change that was acknowledged before the call. Concurrent callers share one question. Takes a
  /// few seconds at most. Errors: kUnavailable, kTimedOut, kCancelled.
  virtual Result<Clearance> obtain(Task& task) = 0;
  /// As obtain(), for a deletion that does not rest on the time alone. Errors: also kBusy while
  /// deletion is paused.
  Result<Clearance> obtain_to_delete(Task& task) {
    const Clearance cleared = TRY(obtain(task));
    if (cleared.is_paused) return fail(Errc::kBusy, "retention is paused");
    return cleared;
  }
  /// The time to store with data whose age will count: this broker's clock, unless that is known to
  /// be behind the majority's. A stamp that is too late only delays a deletion.
  virtual WallTime stamp() = 0;
  /// The time by which records are due: this broker's clock, unless that is known to be behind the
  /// majority's or ahead of it. It needs no clearance, because a wrong one deletes nothing.
  virtual WallTime agreed_time() = 0;
  /// A time that neither this broker's clock nor a majority of the clocks has passed. Nothing until
  /// the cluster has told its time.
  virtual std::optional<WallTime> ceiling() const = 0;
  /// The longest that any broker has registered, by this shard's metadata. They override shorter
  /// settings of this broker (controller/configs/deletion_settings.h).
  virtual Expiries expiries() const { return {}; }
};

}  // namespace taffrail
