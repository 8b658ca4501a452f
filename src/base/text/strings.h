// Classifies, trims, splits and joins text. Letters and digits are those of ASCII, and all other
// bytes pass unchanged. A returned view points into its argument.
#pragma once

#include <fmt/format.h>

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail {

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr char lower_case(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }
constexpr char upper_case(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; }
constexpr bool is_letter(char c) { return lower_case(c) != upper_case(c); }
/// Whether `c` is a letter, a digit, or one of `others`.
constexpr bool is_alphanumeric(char c, std::string_view others = {}) {
  return is_letter(c) || is_digit(c) || others.contains(c);
}
/// Whether that holds for every byte of `text`, which may be empty.
bool is_alphanumeric(std::string_view text, std::string_view others = {});

std::string lower_case(std::string_view text);
std::string upper_case(std::string_view text);
bool equal_ignoring_case(std::string_view a, std::string_view b);

/// Removes spaces and control characters from both ends, as Java's String.trim() does.
constexpr std::string_view trimmed(std::string_view text) {
  while (!text.empty() && static_cast<uint8_t>(text.front()) <= ' ') text.remove_prefix(1);
  while (!text.empty() && static_cast<uint8_t>(text.back()) <= ' ') text.remove_suffix(1);
  return text;
}

/// Removes only white space. Stored configs use this, because every release must read them alike.
constexpr std::string_view without_blanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n\f\v";
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  return text.empty() ? text : text.substr(text.find_first_not_of(kBlanks));
}

/// Removes the first byte of `text` if it is one of `wanted`, and returns whether it was.
constexpr bool take_one_of(std::string_view& text, std::string_view wanted) {
  if (text.empty() || !wanted.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

/// Returns one piece more than `text` has separators. `separator` must not be empty.
std::vector<std::string_view> split_at(std::string_view text, std::string_view separator);

/// Appends `item`, after a separator unless `list` is empty.
void append_item(std::string& list, std::string_view item, std::string_view separator = ", ");

/// Joins the results of `print`, which may have any type that fmt prints.
template <class Print = std::identity>
std::string joined(const auto& items, std::string_view separator = ", ", Print print = {}) {
  std::string list;
  for (const auto& item : items) list.append(separator) += fmt::to_string(std::invoke(print, item));
  return list.erase(0, separator.size());
}

/// Names the first `most` items, and counts the rest: "a, b and 3 more".
std::string joined_up_to(size_t most, const auto& items) {
  std::string list;
  size_t named = 0;
  for (const auto& item : items) {
    if (named++ == most) return fmt::format("{} and {} more", list, items.size() - most);
    append_item(list, item);
  }
  return list;
}

/// "1 partition", "3 partitions".
std::string count_of(uint64_t count, std::string_view one);

}  // namespace taffrail
