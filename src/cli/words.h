// Words that users type: a suggestion for a mistyped one, and escapes. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace taffrail::cli {

/// "; did you mean X?" with the nearest of `known` between `quote`s, or nothing.
std::string did_you_mean(std::string_view word, const std::vector<std::string>& known,
                         std::string_view quote = "");

/// "\t", "\n", "\r", "\0", "\\" and "\x1f" as the bytes that they stand for; everything else stays.
std::string unescaped(std::string_view text);

}  // namespace taffrail::cli
