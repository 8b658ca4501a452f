// A reader's place in a topic, as text that any gateway can continue from. It grants no right, so
// it is neither secret nor signed. docs/internals/formats.md has its layout.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace taffrail::gateway {

/// With more partitions, a cursor would not fit into the head of a request.
inline constexpr size_t kCursorPartitionsMax = 1000;
/// Stands for the end of a partition that was unavailable when its end was asked for.
inline constexpr Offset kUnknownEnd{int64_t{1} << 62};

/// A place between two records of each partition, from which a read can go in either direction.
struct Cursor {
  TopicId topic;
  std::optional<int32_t> only = {};  ///< The first partition, if the cursor is for a fixed range.
  std::vector<Offset> offsets = {};  ///< The next offsets to read, from partition 0 or `only` on.
  uint32_t first = 0;                ///< The index in `offsets` whose turn is next.

  int32_t partition_at(size_t index) const {
    return only.value_or(0) + static_cast<int32_t>(index);
  }
  /// Begins with "c1", and needs no escaping in a URL.
  std::string text() const;
  /// Nothing unless `text` is a whole and valid cursor.
  static std::optional<Cursor> parse(std::string_view text);
  bool operator==(const Cursor&) const = default;
};

}  // namespace taffrail::gateway
