// Reads numbers, whatever the locale. No function skips blanks, and each returns nothing for a
// number that its type cannot hold. An integer may be given a base.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

namespace taffrail {

/// Removes the number with which `text` begins. Without one, `text` is unchanged.
template <class T = int64_t>
std::optional<T> take_number(std::string_view& text, auto... base) {
  T number{};
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number, base...);
  if (read.ec != std::errc()) return std::nullopt;
  text.remove_prefix(static_cast<size_t>(read.ptr - text.data()));
  return number;
}

/// The number with which `text` begins, whatever follows it.
template <class T = int64_t>
std::optional<T> leading_number(std::string_view text, auto... base) {
  return take_number<T>(text, base...);
}

/// The number that is the whole of `text`. It may have a minus sign if `T` is signed.
template <class T = int64_t>
std::optional<T> parse_number(std::string_view text, auto... base) {
  const std::optional<T> number = take_number<T>(text, base...);
  return text.empty() ? number : std::nullopt;
}

/// As parse_number(), but stores the number, and returns whether there was one.
template <class T>
bool read_number_into(std::string_view text, T& into, auto... base) {
  const std::optional<T> number = parse_number<T>(text, base...);
  if (number) into = *number;
  return number.has_value();
}

/// As parse_number(), but also accepts a plus sign, as Java and therefore Kafka do.
template <class T = int64_t>
std::optional<T> parse_java_number(std::string_view text) {
  return parse_number<T>(text.substr(text.starts_with('+') && !text.starts_with("+-") ? 1 : 0));
}

}  // namespace taffrail
