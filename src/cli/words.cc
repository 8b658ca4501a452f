#include "cli/words.h"

#include <fmt/core.h>

#include "base/bytes.h"
#include "base/nearest_name.h"

namespace taffrail::cli {

std::string did_you_mean(std::string_view word, const std::vector<std::string>& known,
                         std::string_view quote) {
  const std::string near = nearest_name(word, known);
  return near.empty() ? "" : fmt::format("; did you mean {}{}{}?", quote, near, quote);
}

std::string unescaped(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\' || i + 1 == text.size()) {
      out.push_back(text[i]);
      continue;
    }
    const char next = text[++i];
    if (next == 't')
      out.push_back('\t');
    else if (next == 'n')
      out.push_back('\n');
    else if (next == 'r')
      out.push_back('\r');
    else if (next == '0')
      out.push_back('\0');
    else if (next == '\\')
      out.push_back('\\');
    else if (const std::string byte = from_hex(text.substr(i + 1, 2));
             next == 'x' && !byte.empty()) {
      out += byte;
      i += 2;
    } else {
      out += {'\\', next};
    }
  }
  return out;
}

}  // namespace taffrail::cli
