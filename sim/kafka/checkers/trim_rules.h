// How far the start of a log may have moved, in a topic whose records do not expire within a run.
// It goes by what administrators asked for, and not by what the brokers decided.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/units.h"
#include "base/violation.h"

namespace taffrail::sim {

class TrimRules {
 public:
  /// Call these before the request leaves: one without an answer may act at any later time.
  void trim_asked(int32_t partition, Offset before);
  void config_asked(std::string_view name, const std::string& value);

  /// The partition begins at `start`, and holds `size_bytes` from there on. A start that nobody
  /// asked for has to leave as much as retention.bytes.
  std::optional<Violation> check(int32_t partition, Offset start, ByteCount size_bytes) const;

 private:
  std::map<int32_t, Offset> trimmed_;
  std::optional<ByteCount> least_retention_bytes_;
};

}  // namespace taffrail::sim
