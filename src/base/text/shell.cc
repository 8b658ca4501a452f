#include "base/text/shell.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/printable.h"
#include "base/text/strings.h"

namespace taffrail {

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) { return is_alphanumeric(c, "._-:/@"); };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  const bool needs_escapes = printable(text) != text;
  std::string word = needs_escapes ? "$'" : "'";
  for (const char c : text)
    word += needs_escapes && !is_plain(c) ? fmt::format("\\x{:02x}", static_cast<uint8_t>(c))
            : c == '\''                   ? "'\\''"
                                          : std::string(1, c);
  return word + "'";
}

}  // namespace taffrail
