#include "net/http/message.h"

#include <algorithm>

namespace taffrail::http {

std::optional<std::string_view> header_in(const std::vector<Header>& headers,
                                          std::string_view name) {
  for (const Header& each : headers)
    if (same_word(each.name, name)) return each.value;
  return std::nullopt;
}

bool same_word(std::string_view text, std::string_view lower) {
  return std::ranges::equal(
      text, lower, [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a - 'A' + 'a' : a) == b; });
}

}  // namespace taffrail::http
