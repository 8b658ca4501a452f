#include "base/iso_duration.h"

#include <string>

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail {
namespace {

bool take_iso_letter(std::string_view& text, char upper) {
  if (text.empty() || upper_case(text[0]) != upper) return false;
  text.remove_prefix(1);
  return true;
}

std::string_view take_iso_digits(std::string_view& text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(digits.size());
  return digits;
}

/// Takes a count of `unit` off `text`, and returns its milliseconds. If `text` begins with anything
/// else, it stays as it is and the result is 0.
int64_t take_iso_part(std::string_view& text, char unit, int64_t unit_ms) {
  std::string_view rest = text;
  const std::string_view digits = take_iso_digits(rest);
  int32_t count = 0;
  if (!read_number_into(digits, count)) return 0;
  std::string fraction;
  if (unit == 'S' && (rest.starts_with('.') || rest.starts_with(','))) {
    rest.remove_prefix(1);
    fraction = take_iso_digits(rest);
  }
  if (fraction.size() > 9 || !take_iso_letter(rest, unit)) return 0;
  text = rest;
  fraction.resize(3, '0');
  int64_t fraction_ms = 0;
  for (const char digit : fraction) fraction_ms = fraction_ms * 10 + (digit - '0');
  return count * unit_ms + fraction_ms;
}

}  // namespace

std::optional<Duration> iso_duration(std::string_view text) {
  if (!take_iso_letter(text, 'P') || text.empty()) return std::nullopt;
  int64_t ms = take_iso_part(text, 'D', 86'400'000);
  if (take_iso_letter(text, 'T')) {
    if (text.empty()) return std::nullopt;
    ms += take_iso_part(text, 'H', 3'600'000);
    ms += take_iso_part(text, 'M', 60'000);
    ms += take_iso_part(text, 'S', 1000);
  }
  if (!text.empty() || ms > Duration{INT64_MAX}.ms()) return std::nullopt;
  return Duration::from_ms(ms);
}

}  // namespace taffrail
