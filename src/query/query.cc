#include "query/query.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/printable.h"
#include "base/text/utf8.h"

namespace taffrail::query {
namespace {

/// The bytes of a long line that are shown on each side of the mistake.
constexpr size_t kContextBytes = 70;

std::string shown_part(std::string_view part) {
  std::string text(part);
  std::ranges::replace(text, '\t', ' ');
  return printable(text);
}

}  // namespace

std::string shown_in(const Failure& failure, std::string_view text) {
  const std::string message = printable(failure.error.message);
  if (!failure.at) return message;
  const auto continues = [](char c) { return !begins_character(c); };
  const size_t at = std::min(*failure.at, text.size());
  const size_t line_begin = text.substr(0, at).rfind('\n') + 1;
  const size_t line_end = std::min(text.find_first_of("\r\n", at), text.size());
  size_t begin = at - std::min(at - line_begin, kContextBytes);
  size_t end = std::min(line_end, at + kContextBytes);
  while (begin < at && continues(text[begin])) ++begin;
  while (end < line_end && continues(text[end])) ++end;
  const std::string before =
      fmt::format("line {}: {}{}", std::ranges::count(text.substr(0, at), '\n') + 1,
                  begin > line_begin ? "..." : "", shown_part(text.substr(begin, at - begin)));
  const size_t width =
      before.size() - static_cast<size_t>(std::ranges::count_if(before, continues));
  return fmt::format("{}\n{}{}{}\n{}^", message, before, shown_part(text.substr(at, end - at)),
                     end < line_end ? "..." : "", std::string(width, ' '));
}

}  // namespace taffrail::query
