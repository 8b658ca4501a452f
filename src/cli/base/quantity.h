// The flags and configs of the command line that may have a unit. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/text/quantity.h"

namespace taffrail::cli {

using taffrail::BaseUnit;
using taffrail::parse_quantity;

/// Whether `text` begins like a number and ends in a letter. The unit need not exist.
bool has_unit(std::string_view text);

/// Returns `text` as a plain number if it has a unit, and unchanged otherwise. Errors: as
/// parse_quantity().
Result<std::string> without_unit(std::string_view text, BaseUnit base);

/// The same for a flag that counts seconds, in the form of a transformer of CLI11: changes `text`
/// and returns the error, or an empty string.
std::string rewrite_as_seconds(std::string& text);

/// The unit of a config of Kafka, by its name. Nothing if it is neither a duration nor a size.
std::optional<BaseUnit> unit_of_config(std::string_view name);

}  // namespace taffrail::cli
