#include "base/text/times.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail {
namespace {

bool take_digits(std::string_view& text, size_t count, uint16_t& into) {
  if (text.size() < count || !read_number_into(text.substr(0, count), into)) return false;
  text.remove_prefix(count);
  return true;
}

bool take_time_of_day(std::string_view& text, DateTime& time) {
  uint16_t hour = 0, minute = 0, second = 0;
  if (!take_digits(text, 2, hour) || !take_one_of(text, ":") || !take_digits(text, 2, minute))
    return false;
  time.is_rfc3339 &= text.starts_with(':') && !text.contains(',');
  if (take_one_of(text, ":") && !take_digits(text, 2, second)) return false;
  if (take_one_of(text, ".,")) {
    time.fraction_digits = std::min(text.find_first_not_of("0123456789"), text.size());
    if (time.fraction_digits == 0) return false;
    for (size_t i = 0; i < 9; ++i)
      time.nanos = time.nanos * 10 + (i < time.fraction_digits ? text[i] - '0' : 0);
    text.remove_prefix(time.fraction_digits);
  }
  time.seconds += (hour * 60 + minute) * 60 + second;
  return hour < 24 && minute < 60 && second < 60;
}

bool read_zone(std::string_view text, DateTime& time) {
  time.has_zone = !text.empty();
  time.is_rfc3339 &= text == "Z" || text.size() == std::string_view("+00:00").size();
  if (text.empty() || text == "Z" || text == "z") return true;
  const int64_t sign = text.starts_with('-') ? -1 : 1;
  uint16_t hours = 0, minutes = 0;
  if (!take_one_of(text, "+-") || !take_digits(text, 2, hours)) return false;
  take_one_of(text, ":");
  take_digits(text, 2, minutes);
  time.is_rfc3339 &= hours < 24 && minutes < 60;
  time.seconds -= sign * (hours * 60 + minutes) * 60;
  return text.empty();
}

}  // namespace

std::optional<DateTime> parse_date_time(std::string_view text) {
  uint16_t year = 0, month = 0, day = 0;
  if (!take_digits(text, 4, year) || !take_one_of(text, "-") || !take_digits(text, 2, month) ||
      !take_one_of(text, "-") || !take_digits(text, 2, day))
    return std::nullopt;
  const std::chrono::year_month_day date = std::chrono::year(year) / month / day;
  if (!date.ok()) return std::nullopt;
  const std::chrono::sys_seconds midnight = std::chrono::sys_days(date);
  DateTime time{.seconds = midnight.time_since_epoch().count(),
                .is_rfc3339 = text.starts_with('T')};
  if (take_one_of(text, "T ") && !take_time_of_day(text, time)) return std::nullopt;
  return read_zone(text, time) ? std::optional(time) : std::nullopt;
}

std::optional<WallTime> parse_rfc3339(std::string_view text) {
  const std::optional<DateTime> time = parse_date_time(text);
  if (!time || !time->is_rfc3339 || time->seconds < 0) return std::nullopt;
  return time->wall();
}

std::string fraction_text(int32_t nanos) {
  std::string text = fmt::format(".{:09}", nanos);
  while (text.ends_with("000")) text.resize(text.size() - 3);
  return text == "." ? "" : text;
}

std::string utc_text(int64_t seconds, int32_t nanos) {
  const std::chrono::sys_seconds time{std::chrono::seconds(seconds)};
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(midnight);
  const int64_t second = (time - midnight).count();
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}Z", int{date.year()},
                     unsigned{date.month()}, unsigned{date.day()}, second / 3600, second / 60 % 60,
                     second % 60, fraction_text(nanos));
}

std::string to_rfc3339(WallTime time) {
  return utc_text(time.ms / 1000, static_cast<int32_t>(time.ms % 1000 * 1'000'000));
}

}  // namespace taffrail
