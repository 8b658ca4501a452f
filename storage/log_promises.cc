// What a log has promised, and when the journal of promises hears of it.
#include <tuple>

#include "storage/log.h"
#include "storage/promises.h"
#include "storage/store.h"

namespace taffrail {

Promise Log::promise() const { return {hard_, joined_, hard_state_doubtful_, born_, promised_}; }

void Log::record_promise() {
  if (!removed_) store_.promises().record({key_, promise()});
}

bool Log::reaches_promised_config() const {
  return !promised_ ||
         std::tie(last_.term, last_.index) >= std::tie(promised_->meta.term, promised_->meta.index);
}

// Returns whether that changed the promise.
bool Log::promise_newest_config() {
  if (configs_.empty()) return std::exchange(promised_, std::nullopt).has_value();
  if (promised_ && promised_->meta.id() == configs_.back().meta.id()) return false;
  promised_ = configs_.back();
  return true;
}

// Call when a frame that moves the log's end has been queued. A log that is being refilled passes
// through old memberships, which must not replace the one under which it has acknowledged entries.
void Log::follow_config() {
  if (reaches_promised_config() && promise_newest_config()) record_promise();
}

WalSequence Log::settle() {
  if (!possibly_longer_ && !hard_state_doubtful_) return last_sequence_;
  possibly_longer_ = false;
  const bool was_doubtful = std::exchange(hard_state_doubtful_, false);
  push_state(false);
  if (promise_newest_config() || was_doubtful) record_promise();
  return last_sequence_;
}

}  // namespace taffrail
