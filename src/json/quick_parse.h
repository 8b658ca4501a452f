// The two ways in which json::parse() reads text. They give equal values.
#pragma once

#include "json/json.h"

namespace taffrail::json {

/// Reads ordinary, valid JSON several times faster than the library. Returns nothing for text that
/// is invalid, exceeds a limit, has a byte-order mark, or has a number that may be out of range.
std::optional<Value> parse_quickly(std::string_view text, const Limits& limits);
/// Decides every case, and words the errors.
Result<Value> parse_with_library(std::string_view text, const Limits& limits);

}  // namespace taffrail::json
