#include "partition/cleanup/scrubber.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {

void Scrubber::scrub_due(Task& task) {
  if (due_at_ == Instant::never()) {
    // With a random start, a broker that restarts often still covers the whole log in time.
    const auto entries = static_cast<uint64_t>(p_.log.last_index() - p_.log.first_stored()) + 1;
    next_ = p_.log.first_stored() +
            static_cast<int64_t>(p_.runtime.random().next() % std::max<uint64_t>(entries, 1));
    due_at_ = round_ends_ = p_.runtime.now();
  }
  while (due_at_ <= p_.runtime.now() && !task.cancelled()) {
    const auto done = p_.log.scrub(task, next_, 1);
    if (!done) return;  // Retry from this position next time.
    if (done->bad > 0)
      p_.runtime.log().error("partition",
                             "{}: damage found in stored records around entry {}; they are not "
                             "served until they are repaired from another replica",
                             p_.name(), done->next.value - 1);
    const bool round_over = done->next <= next_;
    next_ = done->next;
    due_at_ = std::max(due_at_, p_.runtime.now() - p_.options.housekeeping_interval);
    if (round_over) {
      scrub_snapshot(task);
      due_at_ = std::max(due_at_, round_ends_);
      round_ends_ = due_at_ + p_.options.scrub_round;
      continue;
    }
    const auto all = static_cast<int64_t>(std::max<ByteCount>(p_.log.payload_bytes(), 1));
    const auto read = std::min(static_cast<int64_t>(done->payload_bytes), all);
    due_at_ = due_at_ + Duration::from_ms(p_.options.scrub_round.ms() * read / all + 1);
  }
}

// A damaged snapshot can be rewritten from memory.
void Scrubber::scrub_snapshot(Task& task) {
  const Result<> good = p_.log.snapshot().check(task);
  if (good || good.error().code != Errc::kCorrupt) return;
  const Result<> saved = p_.snapshots.save(task);
  p_.runtime.log().error(
      "partition", "{}: {}; {}", p_.name(), good.error().text(),
      saved ? std::string("the snapshot was written again from memory")
            : fmt::format("could not write the snapshot again: {}", saved.error().text()));
}

}  // namespace taffrail
