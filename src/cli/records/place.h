// Places in a partition as people name them: "start", "end", 42, -10 (before the end), -1h (ago),
// @2026-12-18, @1797640360 (seconds or milliseconds since 1970).
#pragma once

#include <string_view>

#include "admin/place.h"
#include "cli/command.h"
#include "client/admin/admin.h"

namespace taffrail::cli {

using admin::Place;

/// For the help of options that take one.
inline constexpr std::string_view kPositionHelp =
    "start, end, OFFSET, -COUNT (offsets before the end), -1h (time ago), or @TIME, where TIME is "
    "2026-12-18, 2026-12-18T10:30, or seconds or milliseconds since 1970";

/// `option` stands in the message. Errors: kInvalid.
Result<Place> parse_place(std::string_view text, std::string_view option, Session& session);
/// "2026-12-18", "2026-12-18T10:30:00.123", "2026-12-18 10:30Z", "...+01:00", or digits: seconds
/// since 1970, milliseconds where seconds would lie thousands of years away. Without a zone it is
/// that of this machine. Errors: kInvalid.
Result<WallTime> parse_time(std::string_view text, Host& host, Zone zone = Zone::kLocal);

/// Where a place is in one partition.
struct FoundPlace {
  Offset offset;  ///< From range.begin to range.end.
  client::OffsetRange range;
  bool moved = false;  ///< The position is out of range; `offset` is the nearest end.
};
/// Errors: as Admin::offsets.
Result<FoundPlace> find_place(Task& task, client::Admin& admin, const client::TopicPartition& at,
                              const Place& place, Instant deadline);

}  // namespace taffrail::cli
