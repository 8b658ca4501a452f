#include "partition/schema_id_cache.h"

#include "record/subject_ids.h"

namespace taffrail {

void SchemaIdCache::update(Update update) {
  ids_ = std::move(update.ids);
  failure_ = std::move(update.failure);
  if (failure_.empty()) answered_ = std::max(answered_, update.request);
  updated_.notify_all();
}

SubjectCheck SchemaIdCache::check_for(std::string subject) const {
  SubjectIds::Ids ids = ids_ == nullptr ? nullptr : ids_->find(subject);
  return {std::move(subject), std::move(ids)};
}

void SchemaIdCache::prefetch() {
  if (ids_ == nullptr) request_(++requested_);
}

// After a failure shard 0 tries again by itself. Batches do not wait for these attempts, because
// the valid batches that are queued after them would wait too.
Result<> SchemaIdCache::wait_for_answer(Task& task, uint64_t request) {
  constexpr Duration kWaitMax = 10_s;
  const Instant deadline = runtime_.now() + kWaitMax;
  while (!has_answered(request)) {
    if (!failure_.empty()) return fail(Errc::kUnavailable, failure_);
    if (requested_ < request) request_(++requested_);
    const Result<> woken = updated_.wait(task, deadline);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (!woken) return fail(Errc::kUnavailable, "the attempt to read it has not ended yet");
  }
  return {};
}

}  // namespace taffrail
