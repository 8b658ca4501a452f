// Reads text as editors and shells save it. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::cli::outside {

/// Takes UTF-8, or UTF-16 with a byte-order mark. Returns UTF-8 without such marks, in which each
/// line ends with "\n", and blank lines are empty. Errors: kInvalid, with the line.
Result<std::string> plain_lines(std::string_view bytes);

}  // namespace taffrail::cli::outside
