#include "sim/kafka/checkers/retention_rules.h"

#include <algorithm>

#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {

size_t RetentionRules::asked(Config config, Instant now) {
  requests_.push_back({config, now});
  return requests_.size() - 1;
}

void RetentionRules::acknowledged(size_t request, Instant now) {
  requests_[request].acknowledged = now;
  for (size_t i = 0; i < request; ++i)
    if (requests_[i].acknowledged <= requests_[request].asked)
      requests_[i].replaced = std::min(requests_[i].replaced, now);
}

void RetentionRules::written(int32_t partition, Offset offset, Instant sent, bool tombstone) {
  records_[partition][offset] = {sent, tombstone};
}

bool RetentionRules::may_delete(Instant sent, Instant now) const {
  return std::ranges::any_of(requests_, [&](const Request& r) {
    return r.config.retention && sent + *r.config.retention <= std::min(r.replaced, now) + kSlack;
  });
}

bool RetentionRules::may_compact(Instant sent) const {
  return std::ranges::any_of(requests_, [&](const Request& r) {
    return r.config.compacts && sent - kSlack <= r.replaced;
  });
}

std::optional<Violation> RetentionRules::check(int32_t partition, const Gone& gone,
                                               Instant now) const {
  const auto records = records_.find(partition);
  if (records == records_.end()) return std::nullopt;
  for (const auto& [offset, record] : records->second) {
    const int64_t sent_ms = (record.sent - Instant{}).ms();
    if (offset < gone.start && !may_delete(record.sent, now))
      return violated("early-delete",
                      "the record at {}, written at {} ms, is deleted, and no retention that was "
                      "in force allows that",
                      offset.value, sent_ms)
          .about(record_at(offset.value))
          .seen("a writer", fmt::format("sends the record of offset {}", offset.value),
                record.sent);
    if (offset < gone.start) continue;
    if (offset >= gone.compacted) break;
    if (!may_compact(record.sent))
      return violated("early-delete",
                      "the record at {}, written at {} ms, is compacted, and the topic has not "
                      "been compacted since then",
                      offset.value, sent_ms)
          .about(record_at(offset.value))
          .seen("a writer", fmt::format("sends the record of offset {}", offset.value),
                record.sent);
    if (record.tombstone && offset < gone.forgotten)
      return violated("early-delete",
                      "the tombstone at {}, written at {} ms, is forgotten before its time",
                      offset.value, sent_ms)
          .about(record_at(offset.value))
          .seen("a writer", fmt::format("sends the record of offset {}", offset.value),
                record.sent);
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
