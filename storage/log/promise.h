// What a replica has promised to the others (its term, vote and membership), and whether its log
// may have lost entries that it acknowledged. This class does no I/O. A change returns true if it
// has to be stored, which LogFrames does.
#pragma once

#include <optional>
#include <utility>

#include "storage/log/outline.h"
#include "storage/types.h"

namespace taffrail {

struct Promise;

class LogPromise {
 public:
  explicit LogPromise(const LogOutline& outline) : outline_(outline) {}

  /// Damage never rolls it back (I-S18), unless hard_state_doubtful().
  LogHardState hard_state() const { return hard_; }
  /// The membership that the journal of promises holds; nothing if the log has none. The log's
  /// newest membership replaces it whenever the log's end has reached it (by term, then by index),
  /// at settle(), and at a start without doubt. While the log is in doubt it may lie beyond the
  /// end.
  const std::optional<Entry>& config() const { return promised_; }
  /// The revision of the assignment that brought this replica to a log that was there before; 0: it
  /// was there from the log's beginning.
  int64_t joined() const { return joined_; }
  /// The log is in doubt: it may have lost entries that it acknowledged. Lasts until settle().
  bool possibly_longer() const { return possibly_longer_; }
  /// The doubt comes from the flag of write.caching alone, and no damage was found.
  bool doubts_only_unsynced() const { return doubts_only_unsynced_; }
  /// The disk has gone back in time, or the doubt began without a journal of promises, in a
  /// directory of an older release. So the term, the vote and the membership may be lost too. Lasts
  /// until settle().
  bool hard_state_doubtful() const { return hard_state_doubtful_; }
  bool caching() const { return caching_; }
  /// The promise as the journal stores it, with `born` as Promise::born.
  Promise record(WalSequence born = {}) const;

  /// Sets the promise of a log that is new or recovered. `end_is_news` says that the journal may
  /// not have seen the log's last entry.
  void begin(const Promise& promise, bool possibly_longer, bool end_is_news);
  /// Puts an undamaged log in doubt, because it had the flag of write.caching.
  void doubt_unsynced() { possibly_longer_ = doubts_only_unsynced_ = true; }
  /// Puts the log in doubt, with its term, vote and membership.
  void doubt_all() {
    possibly_longer_ = hard_state_doubtful_ = true;
    doubts_only_unsynced_ = false;
  }
  void set_first_config(Slice payload);
  bool set_hard_state(const LogHardState& state) { return std::exchange(hard_, state) != state; }
  bool set_caching(bool on) { return std::exchange(caching_, on) != on; }
  /// Call when the log's end has moved. A log that is being refilled passes through old
  /// memberships, which must not replace the one under which it has acknowledged entries.
  bool follow_config() { return reaches_promised_config() && promise_newest_config(); }
  bool settle();

 private:
  bool reaches_promised_config() const;
  bool promise_newest_config();

  const LogOutline& outline_;
  LogHardState hard_;
  int64_t joined_ = 0;
  std::optional<Entry> promised_;
  bool possibly_longer_ = false;
  bool hard_state_doubtful_ = false;
  bool caching_ = false;
  bool doubts_only_unsynced_ = false;
};

}  // namespace taffrail
