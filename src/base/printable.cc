#include "base/printable.h"

#include <fmt/core.h>

namespace taffrail {

std::optional<uint32_t> take_character(std::string_view& text) {
  constexpr uint32_t kLeast[] = {0, 0, 0x80, 0x800, 0x10000};  // By the number of bytes.
  const auto lead = static_cast<uint8_t>(text.front());
  const size_t size = lead < 0xc0 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  bool whole = lead < 0x80 || (size > 1 && lead < 0xf8 && size <= text.size());
  uint32_t character = size == 1 ? lead : lead & (0x7fu >> size);
  for (size_t i = 1; whole && i < size; ++i) {
    const auto byte = static_cast<uint8_t>(text[i]);
    whole = (byte & 0xc0) == 0x80;
    character = character << 6 | (byte & 0x3fu);
  }
  const bool is_surrogate = character >= 0xd800 && character <= 0xdfff;
  whole = whole && character >= kLeast[size] && character <= 0x10ffff && !is_surrogate;
  text.remove_prefix(whole ? size : 1);
  return whole ? std::optional(character) : std::nullopt;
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
