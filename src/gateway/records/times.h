// Times as RFC 3339 writes them: "2026-12-18T10:30:00.250Z".
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/units.h"

namespace taffrail::gateway {

/// Nothing for a time before 1970 or without a zone. Digits beyond milliseconds are ignored.
std::optional<WallTime> parse_rfc3339(std::string_view text);
/// In UTC, with milliseconds unless they are zero. `time` is not before 1970.
std::string to_rfc3339(WallTime time);

}  // namespace taffrail::gateway
