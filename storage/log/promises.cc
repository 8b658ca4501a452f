// What a log has promised, and when the journal of promises hears of it.
#include "storage/promises.h"

#include <tuple>

#include "storage/log/log.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteCachingFlag("log.caching_flag");

}  // namespace

Promise Log::promise() const { return {hard_, joined_, hard_state_doubtful_, born_, promised_}; }

void Log::record_promise() {
  if (removed_) return;
  store_.promises().record({key_, promise()});
  promise_sequence_ = store_.wal().last();
}

// The frame that clears the flag follows every entry for which the replica was counted, so a start
// that finds no flag has all those entries.
void Log::set_caching(bool on) {
  if (std::exchange(caching_, on) == on) return;
  store_.runtime().note(kNoteCachingFlag, [&](Note& note) {
    note.says("{} the caching flag of {}, which ends at entry {} and is durable up to entry {}",
              on ? "sets" : "clears", key_.text(), last_.index.value, durable_index().value)
        .about(subject::log(key_.text()));
  });
  promise_sequence_ = push_state(false);
}

bool Log::caching_is_durable() const {
  return caching_ && !removed_ && store_.wal().durable() >= promise_sequence_;
}

void Log::promise_first_config(Slice payload) {
  if (!promised_ && configs_.empty())
    promised_ = {{{}, {}, EntryKind::kConfig, {}}, std::move(payload)};
}

bool Log::reaches_promised_config() const {
  return !promised_ ||
         std::tie(last_.term, last_.index) >= std::tie(promised_->meta.term, promised_->meta.index);
}

// Returns whether that changed the promise.
bool Log::promise_newest_config() {
  if (configs_.empty() && promised_ && promised_->meta.index == LogIndex(0)) return false;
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
  possibly_longer_ = doubts_only_unsynced_ = false;
  const bool was_doubtful = std::exchange(hard_state_doubtful_, false);
  push_state(false);
  if (promise_newest_config() || was_doubtful) record_promise();
  return last_sequence_;
}

}  // namespace taffrail
