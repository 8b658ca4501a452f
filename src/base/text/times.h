// Dates and times as ISO 8601 writes them, in the Gregorian calendar and without leap seconds.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/units.h"

namespace taffrail {

struct DateTime {
  int64_t seconds = 0;  ///< Since 1970. A text without a zone is read as UTC.
  int32_t nanos = 0;
  size_t fraction_digits = 0;  ///< Those beyond the ninth are ignored.
  bool has_zone = false;
  bool is_rfc3339 = false;  ///< The text had the full form, "2026-12-18T10:30:00.25+01:00".

  WallTime wall() const { return {seconds * 1000 + nanos / 1'000'000}; }
};

/// Reads a date, which a time with or without seconds and a zone may follow: "2026-12-18 10:30Z".
std::optional<DateTime> parse_date_time(std::string_view text);
/// Accepts only the full form, and no time before 1970.
std::optional<WallTime> parse_rfc3339(std::string_view text);

/// A point and three, six or nine digits; empty for 0.
std::string fraction_text(int32_t nanos);
/// The full form in UTC. The year must lie between 0 and 32767.
std::string utc_text(int64_t seconds, int32_t nanos);
/// The same for a time that is not before 1970.
std::string to_rfc3339(WallTime time);

}  // namespace taffrail
