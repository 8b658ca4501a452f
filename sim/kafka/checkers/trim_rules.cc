#include "sim/kafka/checkers/trim_rules.h"

#include <algorithm>

#include "partition/topic_config.h"
#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {

void TrimRules::trim_asked(int32_t partition, Offset before) {
  trimmed_[partition] = std::max(trimmed_[partition], before);
}

void TrimRules::config_asked(std::string_view name, const std::string& value) {
  if (name != "retention.bytes" || config_number(value) < 0) return;
  const auto bytes = static_cast<ByteCount>(config_number(value));
  least_retention_bytes_ = std::min(least_retention_bytes_.value_or(bytes), bytes);
}

std::optional<Violation> TrimRules::check(int32_t partition, Offset start,
                                          ByteCount size_bytes) const {
  const auto trimmed = trimmed_.find(partition);
  const Offset asked = trimmed == trimmed_.end() ? Offset(0) : trimmed->second;
  if (start <= asked || (least_retention_bytes_ && size_bytes >= *least_retention_bytes_))
    return std::nullopt;
  return violated("early-delete",
                  "partition {} begins at {} and keeps {} bytes; deletion was asked for before {}, "
                  "and retention.bytes was never below {}",
                  partition, start.value, size_bytes, asked.value,
                  least_retention_bytes_ ? std::to_string(*least_retention_bytes_) : "unlimited")
      .about(record_at(start.value - 1));
}

}  // namespace taffrail::sim
