// Text from elsewhere, made safe for a terminal.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace taffrail {

/// Takes one character of UTF-8 off the front of `text`, which is not empty. If none begins there,
/// takes one byte and returns nothing.
std::optional<uint32_t> take_character(std::string_view& text);
/// Control characters, line separators, and the marks that change the direction of writing.
bool drives_a_terminal(uint32_t character);

/// `text` with what a terminal would obey (control characters, escapes) as \xNN. Bytes of a topic
/// may be anything.
std::string printable(std::string_view text);

}  // namespace taffrail
