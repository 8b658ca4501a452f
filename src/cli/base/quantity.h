// Durations and sizes with units, as the command line takes them: "7d", "1.5GiB". A conversion is
// exact or refused. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::cli {

/// What a plain number counts.
enum class BaseUnit : uint8_t { kNanoseconds, kMilliseconds, kSeconds, kBytes };

/// Whether `text` begins like a number and ends in a letter. The unit need not exist.
bool has_unit(std::string_view text);

/// Reads digits, an optional fraction and a unit, and returns the amount in `base`. Errors:
/// kInvalid if the unit is unknown or of the other kind, or if the amount has a sign, is not whole
/// in `base` or exceeds INT64_MAX.
Result<int64_t> parse_quantity(std::string_view text, BaseUnit base);

/// Returns `text` as a plain number if it has a unit, and unchanged otherwise. Errors: as
/// parse_quantity().
Result<std::string> without_unit(std::string_view text, BaseUnit base);

/// The same for a flag that counts seconds, in the form of a transformer of CLI11: changes `text`
/// and returns the error, or an empty string.
std::string rewrite_as_seconds(std::string& text);

/// The unit of a config of Kafka, by its name. Nothing if it is neither a duration nor a size.
std::optional<BaseUnit> unit_of_config(std::string_view name);

}  // namespace taffrail::cli
