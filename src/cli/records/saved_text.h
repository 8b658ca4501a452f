// Reads text as editors and shells save it. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::cli {

/// Takes UTF-8, or UTF-16 with a byte-order mark. Returns UTF-8 without such marks, in which each
/// line ends with "\n". Errors: kInvalid, with the line.
Result<std::string> plain_lines(std::string_view bytes);
/// Nothing unless `bytes` have letters beyond ASCII, and can only be a code page such as
/// Windows-1252.
std::optional<std::string> utf8_of_western_text(std::string_view bytes);

}  // namespace taffrail::cli
