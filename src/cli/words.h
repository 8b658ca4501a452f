// Small things about words: the right one for a mistyped one, numbers with their nouns, bytes as
// text and back. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::cli {

/// The entry of `known` that `word` is a typo of, or shares a prefix with. Empty if none is near.
std::string nearest_word(std::string_view word, const std::vector<std::string>& known);
/// "; did you mean X?" with the nearest of `known` between `quote`s, or nothing.
std::string did_you_mean(std::string_view word, const std::vector<std::string>& known,
                         std::string_view quote = "");

/// ASCII letters in small ones; all else stays.
std::string lower_case(std::string_view text);
std::string upper_case(std::string_view text);

/// "1 partition", "3 partitions".
std::string count_of(uint64_t count, std::string_view one);

/// "\t", "\n", "\r", "\0", "\\" and "\x1f" as the bytes that they stand for; everything else stays.
std::string unescaped(std::string_view text);

bool is_utf8(std::string_view text);
std::string to_hex(std::string_view bytes);
std::string to_base64(std::string_view bytes);
/// Nothing if `text` is not of that kind.
std::optional<std::string> from_hex(std::string_view text);
std::optional<std::string> from_base64(std::string_view text);

}  // namespace taffrail::cli
