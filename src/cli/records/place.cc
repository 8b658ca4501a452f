#include "cli/records/place.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "cli/base/quantity.h"

namespace taffrail::cli {
namespace {

/// As seconds, numbers from here on are after the year 5000; as milliseconds, after March 1973.
constexpr int64_t kMillisecondsFrom = 100'000'000'000;

bool whole(std::string_view text, int64_t& value) {
  return !text.starts_with('-') && read_number_into(text, value);
}

}  // namespace

Result<WallTime> parse_time(std::string_view text, Host& host, Zone zone) {
  int64_t number = 0;
  if (whole(text, number)) return WallTime{number < kMillisecondsFrom ? number * 1000 : number};
  const auto read = parse_date_time(text);
  if (!read)
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" is not a time; write 2026-12-18, 2026-12-18T10:30, or seconds "
                            "or milliseconds since 1970",
                            text));
  if (read->has_zone || zone == Zone::kUtc) return read->wall();
  // The offset from UTC depends on the instant, and the instant on that offset. The second round is
  // exact, except in the hour that a change to summer time skips.
  int64_t ms = read->wall().ms;
  for (int round = 0; round < 2; ++round) {
    const auto here = parse_date_time(host.format_time(WallTime{ms}, Zone::kLocal));
    if (here) ms = read->wall().ms - (here->wall().ms - ms);
  }
  return WallTime{ms};
}

Result<Place> parse_place(std::string_view text, std::string_view option, Session& session) {
  if (text == "start") return Place{Place::kStart, 0};
  if (text == "end") return Place{Place::kEnd, 0};
  int64_t number = 0;
  if (whole(text, number)) return Place{Place::kOffset, number};
  std::string_view rest = text;
  const bool time = take_one_of(rest, "@");
  if (std::string_view ago = rest; take_one_of(ago, "-")) {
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
