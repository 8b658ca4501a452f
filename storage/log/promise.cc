#include "storage/log/promise.h"

#include <tuple>

#include "base/check.h"
#include "storage/promise_format.h"

namespace taffrail {

Promise LogPromise::record(WalSequence born) const {
  CHECK(possibly_longer_ || !doubts_only_unsynced_, "only a doubt has a cause");
  return {hard_, joined_, hard_state_doubtful_, born, promised_};
}

void LogPromise::begin(const Promise& promise, bool possibly_longer, bool end_is_news) {
  CHECK(hard_ == LogHardState{} && !promised_, "I-S18 no promise is overwritten");
  hard_ = promise.hard;
  joined_ = promise.joined;
  hard_state_doubtful_ = promise.doubtful;
  promised_ = promise.config;
  possibly_longer_ = possibly_longer;
  if (!possibly_longer_ || (end_is_news && reaches_promised_config())) promise_newest_config();
}

void LogPromise::set_first_config(Slice payload) {
  if (!promised_ && outline_.configs().empty())
    promised_ = {{{}, {}, EntryKind::kConfig, {}}, std::move(payload)};
}

bool LogPromise::reaches_promised_config() const {
  const EntryId last = outline_.last();
  return !promised_ ||
         std::tie(last.term, last.index) >= std::tie(promised_->meta.term, promised_->meta.index);
}

// Returns whether that changed the promise.
bool LogPromise::promise_newest_config() {
  const std::vector<Entry>& configs = outline_.configs();
  if (configs.empty() && promised_ && promised_->meta.index == LogIndex(0)) return false;
  if (configs.empty()) return std::exchange(promised_, std::nullopt).has_value();
  if (promised_ && promised_->meta.id() == configs.back().meta.id()) return false;
  promised_ = configs.back();
  return true;
}

bool LogPromise::settle() {
  possibly_longer_ = doubts_only_unsynced_ = false;
  const bool was_doubtful = std::exchange(hard_state_doubtful_, false);
  return promise_newest_config() || was_doubtful;
}

}  // namespace taffrail
