// Durations and sizes with units, such as "7d" and "1.5GiB". A conversion is exact or refused.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail {

/// What a plain number counts.
enum class BaseUnit : uint8_t { kNanoseconds, kMilliseconds, kSeconds, kBytes };

/// Reads digits, an optional fraction and a unit, and returns the amount in `base`. Errors:
/// kInvalid if the unit is unknown or of the other kind, or if the amount has a sign, is not whole
/// in `base` or exceeds INT64_MAX.
Result<int64_t> parse_quantity(std::string_view text, BaseUnit base);

/// A size for people, rounded down: "12 MiB", "1.5 GiB".
std::string size_text(uint64_t bytes);

}  // namespace taffrail
