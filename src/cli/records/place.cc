#include "cli/records/place.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "cli/base/quantity.h"

namespace taffrail::cli {
namespace {

/// As seconds, numbers from here on are after the year 5000; as milliseconds, after March 1973.
constexpr int64_t kMillisecondsFrom = 100'000'000'000;

template <class Int>
bool whole(std::string_view text, Int& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size() && !text.empty() &&
         text.front() != '-';
}

/// Takes `digits` digits off the front of `text`.
bool take_number(std::string_view& text, size_t digits, int& value) {
  if (text.size() < digits || !whole(text.substr(0, digits), value)) return false;
  text.remove_prefix(digits);
  return true;
}

bool take_char(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

/// Days from 1970-01-01; nothing for a date that no calendar has. Years begin in March here, so
/// that the day that leap years add is their last.
std::optional<int64_t> days_of(int year, int month, int day) {
  constexpr std::array<int, 12> kDays{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  if (month < 1 || month > 12 || day < 1) return std::nullopt;
  if (day > kDays[static_cast<size_t>(month) - 1] + (leap && month == 2 ? 1 : 0))
    return std::nullopt;
  const int64_t from_march = (month + 9) % 12;
  const int64_t y = month <= 2 ? year - 1 : year;
  const int64_t day_of_year = (153 * from_march + 2) / 5 + day - 1;
  return y * 365 + y / 4 - y / 100 + y / 400 + day_of_year - 719'468;
}

struct ReadTime {
  int64_t ms = 0;                          ///< Since 1970, read as UTC.
  std::optional<int64_t> ahead_of_utc_ms;  ///< What the text says of its zone.
};

std::optional<ReadTime> read_time(std::string_view text) {
  int year = 0, month = 0, day = 0;
  if (!take_number(text, 4, year) || !take_char(text, "-") || !take_number(text, 2, month) ||
      !take_char(text, "-") || !take_number(text, 2, day))
    return std::nullopt;
  const auto days = days_of(year, month, day);
  if (!days) return std::nullopt;
  int hour = 0, minute = 0, second = 0, ms = 0;
  if (take_char(text, "T ")) {
    if (!take_number(text, 2, hour) || !take_char(text, ":") || !take_number(text, 2, minute))
      return std::nullopt;
    if (take_char(text, ":") && !take_number(text, 2, second)) return std::nullopt;
    if (take_char(text, ".,") && !take_number(text, 3, ms)) return std::nullopt;
  }
  if (hour > 23 || minute > 59 || second > 59) return std::nullopt;
  ReadTime out;
  out.ms = (((*days * 24 + hour) * 60 + minute) * 60 + second) * 1000 + ms;
  if (take_char(text, "Zz")) {
    out.ahead_of_utc_ms = 0;
  } else if (!text.empty() && (text.front() == '+' || text.front() == '-')) {
    const int sign = text.front() == '-' ? -1 : 1;
    text.remove_prefix(1);
    int hours = 0, minutes = 0;
    if (!take_number(text, 2, hours)) return std::nullopt;
    take_char(text, ":");
    if (!text.empty() && !take_number(text, 2, minutes)) return std::nullopt;
    out.ahead_of_utc_ms = sign * (hours * 60 + minutes) * int64_t{60'000};
  }
  return text.empty() ? std::optional(out) : std::nullopt;
}

}  // namespace

Result<WallTime> parse_time(std::string_view text, Host& host, Zone zone) {
  int64_t number = 0;
  if (whole(text, number)) return WallTime{number < kMillisecondsFrom ? number * 1000 : number};
  const auto read = read_time(text);
  if (!read)
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" is not a time; write 2026-12-18, 2026-12-18T10:30, or seconds "
                            "or milliseconds since 1970",
                            text));
  if (read->ahead_of_utc_ms) return WallTime{read->ms - *read->ahead_of_utc_ms};
  if (zone == Zone::kUtc) return WallTime{read->ms};
  // The offset from UTC depends on the instant, and the instant on that offset. The second round is
  // exact, except in the hour that a change to summer time skips.
  int64_t ms = read->ms;
  for (int round = 0; round < 2; ++round) {
    const auto here = read_time(host.format_time(WallTime{ms}, Zone::kLocal));
    if (here) ms = read->ms - (here->ms - ms);
  }
  return WallTime{ms};
}

Result<Place> parse_place(std::string_view text, std::string_view option, Session& session) {
  if (text == "start") return Place{Place::kStart, 0};
  if (text == "end") return Place{Place::kEnd, 0};
  int64_t number = 0;
  if (whole(text, number)) return Place{Place::kOffset, number};
  std::string_view rest = text;
  const bool time = take_char(rest, "@");
  if (std::string_view ago = rest; take_char(ago, "-")) {
    if (has_unit(ago)) {
      const Result<int64_t> ago_ms = parse_quantity(ago, BaseUnit::kMilliseconds);
      if (!ago_ms) return fail(ago_ms.error(), option);
      return Place{Place::kTime, std::max<int64_t>(session.runtime.wall_now().ms - *ago_ms, 0)};
    }
    if (!time && whole(ago, number)) return Place{Place::kBeforeEnd, number};
  }
  if (time) {
    const auto at = parse_time(rest, session.host);
    if (!at) return fail(at.error(), option);
    return Place{Place::kTime, at->ms};
  }
  return fail(Errc::kInvalid,
              fmt::format("{} must be {}; not \"{}\"", option, kPositionHelp, text));
}

Result<FoundPlace> find_place(Task& task, client::Admin& admin, const client::TopicPartition& at,
                              const Place& place, Instant deadline) {
  FoundPlace found;
  found.range = TRY(admin.offsets(task, at, deadline));
  const Offset at_time = place.kind == Place::kTime
                             ? TRY(admin.offset_at(task, at, WallTime{place.value}, deadline))
                             : kNoOffset;
  found.offset = admin::offset_of(place, found.range.begin, found.range.end, at_time);
  found.moved = place.kind == Place::kOffset && found.offset.value != place.value;
  return found;
}

}  // namespace taffrail::cli
