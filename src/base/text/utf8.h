// UTF-8 as RFC 3629 defines it. Every function is safe for any bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace taffrail {

constexpr bool begins_character(char byte) { return (byte & 0xc0) != 0x80; }
/// The bytes of the character with which `text` begins; 0 if it begins with none.
size_t character_size(std::string_view text);
bool is_utf8(std::string_view text);
size_t character_count(std::string_view text);
/// `character` is at most U+10FFFF, and no surrogate.
void append_utf8(std::string& out, uint32_t character);
/// A longer text is cut between two characters to at most `bytes_max`, and "..." is added.
std::string shortened(std::string_view text, size_t bytes_max);

}  // namespace taffrail
