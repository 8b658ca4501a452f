#include "gateway/records/read_request.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/times.h"

namespace taffrail::gateway::records {
namespace {

constexpr int64_t kPageRecordsDefault = 100;
constexpr int64_t kPageRecordsMax = 10'000;
/// It outlasts the election of a leader.
constexpr Duration kPlacingTime = 8_s;
/// As on the command line, a smaller number after "@" is in seconds.
constexpr int64_t kMillisecondsFrom = 100'000'000'000;

std::optional<WallTime> time_after_at_sign(std::string_view text) {
  const std::optional<int64_t> number = parse_number(text);
  if (!number) return parse_rfc3339(text);
  if (*number < 0) return std::nullopt;
  return WallTime{*number < kMillisecondsFrom ? *number * 1000 : *number};
}

OffsetQuestion question_about(const ScanStart& start) {
  OffsetQuestion question{start.topic.name, {}, 0, start.committed_only};
  for (size_t i = 0; i < start.cursor.offsets.size(); ++i)
    question.partitions.push_back(start.cursor.partition_at(i));
  return question;
}

Outcome<Extents> extents_of(Task& task, Call& call, const ScanStart& start) {
  return find_extents(task, call.caller->cluster(), start.topic, question_about(start),
                      call.services.runtime.now() + Scan::kLeaderTime);
}

// Sets the offsets of the cursor for a `from` that is not a cursor.
Outcome<> place_cursor(Task& task, Call& call, std::string_view from, ReadRequest& request) {
  Cursor& cursor = request.start.cursor;
  const std::optional<int64_t> number = parse_number(from);
  const auto fill = [&cursor](int64_t offset) {
    std::ranges::fill(cursor.offsets, Offset(offset));
    return Outcome<>();
  };
  if (number && *number >= kUnknownEnd.value) return refuse(416, "no partition has such an offset");
  if (number && !from.starts_with('-')) return fill(*number + (request.is_newest_first ? 1 : 0));
  if (request.is_newest_first && from == "end") return fill(kUnknownEnd.value);
  if (from == "start") {
    // An unavailable partition begins at 0, and its reader reports the deleted offsets as lost.
    const Extents extents = TRY(extents_of(task, call, request.start));
    for (size_t i = 0; i < cursor.offsets.size(); ++i)
      cursor.offsets[i] = extents.at(cursor.partition_at(i)).start;
    return {};
  }
  const auto time = from.starts_with('@') ? time_after_at_sign(from.substr(1)) : std::nullopt;
  if (!number && !time && from != "end")
    return refuse(400,
                  "from must be start, end, an offset, -N for the last N offsets, a time such as "
                  "@2026-12-18T10:30:00Z, or a whole cursor");
  OffsetQuestion question = question_about(request.start);
  const Instant deadline = call.services.runtime.now() + kPlacingTime;
  const auto find = [&](int64_t timestamp) {
    question.timestamp = timestamp;
    return find_offsets(task, call.caller->cluster(), question, deadline);
  };
  const auto found = TRY(find(time ? time->ms : kLatestOffset));
  std::map<int32_t, Offset> starts;
  if (number) starts = TRY(find(kEarliestOffset));
  for (size_t i = 0; i < cursor.offsets.size(); ++i) {
    const int32_t partition = cursor.partition_at(i);
    cursor.offsets[i] = found.at(partition);
    if (number) cursor.offsets[i] = std::max(cursor.offsets[i] + *number, starts.at(partition));
  }
  return {};
}

// A cursor for the partitions that the parameters name, with all offsets at 0.
Outcome<Cursor> cursor_of_partitions(const Call& call, const client::TopicView& topic) {
  Cursor cursor{topic.id};
  const std::optional<int64_t> first = call.integer("partition");
  const int64_t count = call.integer("partition_count").value_or(1);
  if (!first && call.text("partition_count")) return refuse(400, "partition_count needs partition");
  if (count < 1 || std::cmp_greater(count, kCursorPartitionsMax))
    return refuse(400, fmt::format("partition_count must be from 1 to {}", kCursorPartitionsMax));
  if (first) {
    cursor.only = TRY(partition_in(topic.name, topic.partitions.size(), *first));
    TRY(partition_in(topic.name, topic.partitions.size(), *first + count - 1));
  }
  cursor.offsets.resize(first
                            ? static_cast<size_t>(count)
                            : std::clamp<size_t>(topic.partitions.size(), 1, kCursorPartitionsMax),
                        Offset(0));
  return cursor;
}

}  // namespace

Outcome<> read_showing(const Call& call, Showing& showing) {
  const std::string format = call.text("format").value_or("auto");
  constexpr std::string_view kViews[] = {"auto", "json", "text", "base64"};
  const auto* view = std::ranges::find(kViews, format);
  if (view == std::end(kViews)) return refuse(400, "format must be auto, json, text or base64");
  showing.view = static_cast<View>(view - kViews);
  const std::optional<int64_t> preview = call.integer("preview");
  if (preview && *preview < 1) return refuse(400, "preview must be at least 1");
  if (preview) showing.preview_bytes = static_cast<size_t>(*preview);
  return {};
}

Outcome<ReadRequest> read_parameters(const Call& call) {
  ReadRequest request;
  TRY(read_showing(call, request.showing));
  request.search = {call.text("search").value_or(""), call.text("where").value_or("")};
  const std::string order = call.text("order").value_or("oldest");
  request.is_newest_first = order == "newest";
  if (!request.is_newest_first && order != "oldest")
    return refuse(400, "order must be oldest or newest");
  request.sends_events =
      lists_media_type(call.request.header("accept").value_or(""), "text/event-stream");
  const bool can_follow = request.sends_events && !request.is_newest_first;
  request.follows = call.boolean("follow").value_or(can_follow);
  if (request.follows && !can_follow)
    return refuse(400, "follow=true needs order=oldest and the header Accept: text/event-stream");
  const std::string isolation = call.text("isolation").value_or("read_committed");
  request.start.committed_only = isolation == "read_committed";
  if (!request.start.committed_only && isolation != "read_uncommitted")
    return refuse(400, "isolation must be read_committed or read_uncommitted");
  const int64_t limit_max = request.follows ? INT64_MAX : kPageRecordsMax;
  request.limit = call.integer("limit").value_or(request.follows ? INT64_MAX : kPageRecordsDefault);
  if (request.limit < 1 || request.limit > limit_max)
    return refuse(400, fmt::format("limit must be from 1 to {}", limit_max));
  return request;
}

Outcome<> find_start(Task& task, Call& call, ReadRequest& request) {
  ScanStart& start = request.start;
  start.topic = TRY(current_topic(task, call.caller->cluster(), call.part("topic"), call.deadline));
  start.cursor = TRY(cursor_of_partitions(call, start.topic));
  // A browser that reconnects repeats the first URL, so the header overrides `from`.
  const std::string_view resumed = call.request.header("last-event-id").value_or("");
  const std::string from =
      resumed.empty() ? call.text("from").value_or(request.is_newest_first ? "end" : "start")
                      : std::string(resumed);
  if (std::optional<Cursor> given = Cursor::parse(from)) {
    if (start.cursor.only &&
        (start.cursor.only != given->only || start.cursor.offsets.size() != given->offsets.size()))
      return refuse(400, "the cursor was made for other partitions than the parameter partition");
    start.cursor = *std::move(given);
    TRY(check_cursor(start.cursor, start.topic));
  } else {
    if (!resumed.empty()) return refuse(400, "Last-Event-ID must be a whole cursor");
    TRY(check_cursor(start.cursor, start.topic));
    TRY(place_cursor(task, call, from, request));
  }
  if (!request.is_newest_first) return {};
  // The records before an offset beyond the end are all the records of the partition.
  request.extents = TRY(extents_of(task, call, start));
  for (size_t i = 0; i < start.cursor.offsets.size(); ++i)
    start.cursor.offsets[i] =
        std::min(start.cursor.offsets[i], request.extents.at(start.cursor.partition_at(i)).end);
  return {};
}

}  // namespace taffrail::gateway::records
