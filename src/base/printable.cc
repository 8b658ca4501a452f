#include "base/printable.h"

#include <fmt/core.h>

#include "base/text/utf8.h"

namespace taffrail {

std::optional<uint32_t> take_character(std::string_view& text) {
  const size_t size = character_size(text);
  uint32_t character = static_cast<uint8_t>(text[0]) & (0xffu >> size);
  for (size_t i = 1; i < size; ++i) character = character << 6 | (text[i] & 0x3f);
  text.remove_prefix(size == 0 ? 1 : size);
  return size == 0 ? std::nullopt : std::optional(character);
}

bool drives_a_terminal(uint32_t c) {
  return c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f ||
         (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

std::string printable(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const char* begin = text.data();
    const auto character = take_character(text);
    const std::string_view bytes(begin, text.data());
    if (character && !drives_a_terminal(*character))
      out += bytes;
    else
      for (const char c : bytes) out += fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
  }
  return out;
}

}  // namespace taffrail
