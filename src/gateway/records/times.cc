#include "gateway/records/times.h"

#include <fmt/core.h>

namespace taffrail::gateway {
namespace {

constexpr int64_t kMsPerDay = 86'400'000;

int days_in_month(int64_t year, int month) {
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  if (month == 2) return leap ? 29 : 28;
  return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31;
}

// The days from 1970 to the first day of `year`.
int64_t days_before_year(int64_t year) {
  const auto leap_days = [](int64_t until) { return until / 4 - until / 100 + until / 400; };
  return (year - 1970) * 365 + leap_days(year - 1) - leap_days(1969);
}

// In `shape`, a 0 stands for any digit.
bool has_shape(std::string_view text, std::string_view shape) {
  if (text.size() != shape.size()) return false;
  for (size_t i = 0; i < text.size(); ++i)
    if (shape[i] == '0' ? text[i] < '0' || text[i] > '9' : text[i] != shape[i]) return false;
  return true;
}

int digits_at(std::string_view text, size_t at, size_t count) {
  int number = 0;
  for (const char c : text.substr(at, count)) number = number * 10 + (c - '0');
  return number;
}

std::optional<int> minutes_ahead_of_utc(std::string_view zone) {
  if (zone == "Z") return 0;
  if (!has_shape(zone, "+00:00") && !has_shape(zone, "-00:00")) return std::nullopt;
  const int hours = digits_at(zone, 1, 2);
  const int minutes = digits_at(zone, 4, 2);
  if (hours > 23 || minutes > 59) return std::nullopt;
  return (zone[0] == '-' ? -1 : 1) * (hours * 60 + minutes);
}

}  // namespace

std::optional<WallTime> parse_rfc3339(std::string_view text) {
  constexpr std::string_view kShape = "0000-00-00T00:00:00";
  if (!has_shape(text.substr(0, kShape.size()), kShape)) return std::nullopt;
  const int year = digits_at(text, 0, 4);
  const int month = digits_at(text, 5, 2);
  const int day = digits_at(text, 8, 2);
  const int hour = digits_at(text, 11, 2);
  const int minute = digits_at(text, 14, 2);
  const int second = digits_at(text, 17, 2);
  if (year < 1969 || month < 1 || month > 12 || day < 1 || day > days_in_month(year, month) ||
      hour > 23 || minute > 59 || second > 59)
    return std::nullopt;
  text.remove_prefix(kShape.size());
  int ms = 0;
  if (text.starts_with('.')) {
    const size_t end = text.find_first_not_of("0123456789", 1);
    if (end == 1 || end == std::string_view::npos) return std::nullopt;
    ms = digits_at(std::string(text.substr(1, end - 1)) + "00", 0, 3);
    text.remove_prefix(end);
  }
  const std::optional<int> ahead = minutes_ahead_of_utc(text);
  if (!ahead) return std::nullopt;
  int64_t days = days_before_year(year) + day - 1;
  for (int earlier = 1; earlier < month; ++earlier) days += days_in_month(year, earlier);
  const int64_t seconds = (hour * 60 + minute - *ahead) * 60 + second;
  const WallTime time{days * kMsPerDay + seconds * 1000 + ms};
  if (time.ms < 0) return std::nullopt;
  return time;
}

std::string to_rfc3339(WallTime time) {
  int64_t days = time.ms / kMsPerDay;
  const int64_t ms = time.ms % kMsPerDay;
  int64_t year = 1970 + days / 365;
  while (days_before_year(year) > days) --year;
  days -= days_before_year(year);
  int month = 1;
  for (; days >= days_in_month(year, month); ++month) days -= days_in_month(year, month);
  const std::string fraction = ms % 1000 == 0 ? "" : fmt::format(".{:03}", ms % 1000);
  return fmt::format("{}-{:02}-{:02}T{:02}:{:02}:{:02}{}Z", year, month, days + 1, ms / 3'600'000,
                     ms / 60'000 % 60, ms / 1000 % 60, fraction);
}

}  // namespace taffrail::gateway
