// GET /api/v1/topics/{topic}/records: a page of records with a cursor, or server-sent events.
#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "gateway/records/brokers.h"
#include "gateway/records/decoder.h"
#include "gateway/records/handlers.h"
#include "gateway/records/times.h"
#include "gateway/records/topic_reader.h"

namespace taffrail::gateway::records {
namespace {

constexpr int64_t kPageRecordsDefault = 100;
constexpr int64_t kPageRecordsMax = 10'000;
/// A page ends with the record that reaches this size.
constexpr size_t kPageSize = 4_MiB;
constexpr Duration kPageTime = 5_s;
constexpr size_t kEventsPerWriteSize = 64_KiB;
constexpr Duration kKeepAliveInterval = 10_s;
/// As on the command line, a smaller number after "@" is in seconds.
constexpr int64_t kMillisecondsFrom = 100'000'000'000;

struct ReadRequest {
  std::string topic;
  View view = View::kAuto;
  bool committed_only = true;
  int64_t limit = 0;
  Cursor cursor = {};
};

std::optional<WallTime> time_after_at_sign(std::string_view text) {
  const std::optional<int64_t> number = whole_number(text);
  if (!number) return parse_rfc3339(text);
  if (*number < 0) return std::nullopt;
  return WallTime{*number < kMillisecondsFrom ? *number * 1000 : *number};
}

// The offsets of `cursor` for a `from` that is not a cursor.
Outcome<> place_cursor(Task& task, Call& call, bool committed_only, std::string_view from,
                       Cursor& cursor) {
  const std::optional<int64_t> number = whole_number(from);
  if (number && !from.starts_with('-')) {
    std::ranges::fill(cursor.offsets, Offset(*number));
    return {};
  }
  const auto time = from.starts_with('@') ? time_after_at_sign(from.substr(1)) : std::nullopt;
  if (!number && !time && from != "start" && from != "end")
    return refuse(400,
                  "from must be start, end, an offset, -N for the last N offsets, a time such as "
                  "@2026-12-18T10:30:00Z, or a whole cursor");
  OffsetQuestion question{call.part("topic"), {}, 0, committed_only};
  for (size_t i = 0; i < cursor.offsets.size(); ++i)
    question.partitions.push_back(cursor.partition_at(i));
  const auto find = [&](int64_t timestamp) {
    question.timestamp = timestamp;
    return find_offsets(task, call.caller->cluster(), question, call.deadline);
  };
  const auto found = TRY(find(time ? time->ms : from == "start" ? kEarliestOffset : kLatestOffset));
  std::map<int32_t, Offset> starts;
  if (number) starts = TRY(find(kEarliestOffset));
  for (size_t i = 0; i < cursor.offsets.size(); ++i) {
    const int32_t partition = cursor.partition_at(i);
    cursor.offsets[i] = found.at(partition);
    if (number) cursor.offsets[i] = std::max(cursor.offsets[i] + *number, starts.at(partition));
  }
  return {};
}

Outcome<Cursor> cursor_of(Task& task, Call& call, const client::TopicView& topic,
                          bool committed_only) {
  std::optional<int32_t> only;
  if (const auto index = call.integer("partition"))
    only = TRY(partition_in(topic.name, topic.partitions.size(), *index));
  // A browser that reconnects repeats the first URL, so the header overrides `from`.
  const std::string_view resumed = call.request.header("last-event-id").value_or("");
  const std::string from =
      resumed.empty() ? call.text("from").value_or("start") : std::string(resumed);
  if (std::optional<Cursor> given = Cursor::parse(from)) {
    if (only && only != given->only)
      return refuse(400, "the cursor was made for other partitions than the parameter partition");
    return *std::move(given);
  }
  if (!resumed.empty()) return refuse(400, "Last-Event-ID must be a whole cursor");
  Cursor cursor{topic.id, only};
  cursor.offsets.resize(
      only ? 1 : std::clamp<size_t>(topic.partitions.size(), 1, kCursorPartitionsMax));
  TRY(place_cursor(task, call, committed_only, from, cursor));
  return cursor;
}

Outcome<ReadRequest> read_parameters(const Call& call, bool follows) {
  ReadRequest request{call.part("topic")};
  const std::string format = call.text("format").value_or("auto");
  constexpr std::string_view kViews[] = {"auto", "json", "text", "base64"};
  const auto* view = std::ranges::find(kViews, format);
  if (view == std::end(kViews)) return refuse(400, "format must be auto, json, text or base64");
  request.view = static_cast<View>(view - kViews);
  const std::string isolation = call.text("isolation").value_or("read_committed");
  request.committed_only = isolation == "read_committed";
  if (!request.committed_only && isolation != "read_uncommitted")
    return refuse(400, "isolation must be read_committed or read_uncommitted");
  const int64_t limit_max = follows ? INT64_MAX : kPageRecordsMax;
  request.limit = call.integer("limit").value_or(follows ? INT64_MAX : kPageRecordsDefault);
  if (request.limit < 1 || request.limit > limit_max)
    return refuse(400, fmt::format("limit must be from 1 to {}", limit_max));
  return request;
}

void append_record(Task& task, Decoder& decoder, View view, const TopicReader::Next& next,
                   std::string& out) {
  const client::ConsumedRecord& record = next.record;
  decoder.yield_if_due(task);
  out += fmt::format(R"({{"partition":{},"offset":{},"timestamp":{},"key":)", next.partition,
                     record.offset.value, record.timestamp_ms);
  decoder.describe(task, record.key, view, out);
  decoder.describe(task, record.value, view, out.append(R"(,"value":)"));
  out += R"(,"headers":[)";
  for (const client::Header& header : record.headers) {
    if (out.back() != '[') out += ',';
    if (json::is_utf8(header.key))
      json::write_string(out.append(R"({"name":)"), header.key);
    else
      json::write_string(out.append(R"({"name_base64":)"), to_base64(header.key));
    decoder.describe(task, header.value, view == View::kBase64 ? view : View::kText,
                     out.append(R"(,"value":)"));
    out += '}';
  }
  out += "]}";
}

std::string lost_as_json(const std::vector<TopicReader::Lost>& all) {
  json::Array items;
  for (const auto& lost : all)
    items.emplace_back(json::Object{{"partition", lost.partition},
                                    {"first_offset", lost.begin.value},
                                    {"last_offset", lost.end.value - 1}});
  return json::Value(std::move(items)).text();
}

std::string troubles_as_json(const TopicReader& reader) {
  json::Array items;
  for (const auto& [partition, message] : reader.troubles())
    items.emplace_back(json::Object{{"partition", partition}, {"message", message}});
  return json::Value(std::move(items)).text();
}

Outcome<std::string> fill_page(Task& task, Call& call, const ReadRequest& request,
                               TopicReader& reader) {
  Runtime& runtime = call.services.runtime;
  Decoder decoder(runtime, call.services.registry, call.caller);
  const Instant until = runtime.now() + kPageTime;
  std::string out = R"({"records":[)";
  int64_t count = 0;
  const auto is_full = [&] { return count >= request.limit || out.size() >= kPageSize; };
  for (;;) {
    TRY(reader.fetch(task, until));
    // What a slow fetch has brought is still delivered.
    const Instant decoded_by = runtime.now() + kPageTime;
    while (reader.next() && !is_full() && runtime.now() < decoded_by) {
      if (count++ > 0) out += ',';
      append_record(task, decoder, request.view, *reader.next(), out);
      reader.take();
    }
    if (is_full() || reader.is_at_end() || runtime.now() >= until) break;
    if (reader.has_more_at_once()) continue;
    // Only unavailable partitions are left. A page that has records does not wait for them.
    if (count > 0) break;
    TRY(from_brokers(runtime.sleep_for(task, 100_ms)));
  }
  return std::move(out) + fmt::format(R"(],"cursor":"{}","more":{},"lost":{},"unavailable":{}}})",
                                      reader.cursor().text(), !reader.is_at_end(),
                                      lost_as_json(reader.take_lost()), troubles_as_json(reader));
}

struct Follower {
  Runtime& runtime;
  registry::Registry& registry;
  CallerPtr caller;
  ReadRequest request;

  // An event's id is the cursor after it, so a client that reconnects misses and repeats nothing.
  Result<> send_events(Task& task, TopicReader& reader, http::BodyWriter& out) const {
    Decoder decoder(runtime, registry, caller);
    std::string events;
    const auto end_event = [&] {
      events.append("\nid: ").append(reader.cursor().text()).append("\n\n");
    };
    const auto send = [&] {
      return events.empty() ? Result<>() : out.write(task, std::exchange(events, {}));
    };
    Instant keep_alive_at = runtime.now();
    for (int64_t left = request.limit; left > 0;) {
      if (runtime.now() >= keep_alive_at) {
        keep_alive_at = runtime.now() + kKeepAliveInterval;
        events += reader.troubles().empty()
                      ? ": keep-alive"
                      : "event: unavailable\ndata: " + troubles_as_json(reader);
        end_event();
        TRY(send());
      }
      if (const Outcome<> fetched = reader.fetch(task, keep_alive_at); !fetched) {
        const json::Value why = json::Object{{"error_code", fetched.error().code},
                                             {"message", fetched.error().message}};
        return out.write(task, "event: end\ndata: " + why.text() + "\n\n");
      }
      if (const auto lost = reader.take_lost(); !lost.empty()) {
        events += "event: lost\ndata: " + lost_as_json(lost);
        end_event();
      }
      for (; reader.next() && left > 0; --left) {
        append_record(task, decoder, request.view, *reader.next(), events.append("data: "));
        reader.take();
        end_event();
        if (events.size() >= kEventsPerWriteSize) TRY(send());
      }
      TRY(send());
    }
    return {};
  }

  // Its fetches wait for records, so it has connections of its own.
  Result<> operator()(Task& task, http::BodyWriter& out) const {
    client::Cluster cluster(runtime, caller->cluster().options());
    TopicReader reader(cluster, request.topic, request.cursor, request.committed_only, true);
    const Result<> sent = send_events(task, reader, out);
    reader.close(task);
    cluster.close(task);
    return sent;
  }
};

}  // namespace

Outcome<http::Response> read_topic(Task& task, Call& call) {
  const bool follows =
      lists_media_type(call.request.header("accept").value_or(""), "text/event-stream");
  ReadRequest request = TRY(read_parameters(call, follows));
  client::Cluster& cluster = call.caller->cluster();
  const client::TopicView topic = TRY(current_topic(task, cluster, request.topic, call.deadline));
  request.cursor = TRY(cursor_of(task, call, topic, request.committed_only));
  TopicReader reader(cluster, request.topic, request.cursor, request.committed_only, false);
  TRY(reader.adopt(topic));
  if (!follows) {
    auto page = fill_page(task, call, request, reader);
    reader.close(task);
    return call.reply_text(TRY(std::move(page)));
  }
  // A first fetch turns a missing right or a bad offset into a status. A browser does not reconnect
  // after that.
  const Outcome<> tried = reader.fetch(task, call.services.runtime.now() + kPageTime);
  reader.close(task);
  if (!tried) return std::unexpected(tried.error());
  http::Response response{.type = "text/event-stream"};
  response.stream =
      Follower{call.services.runtime, call.services.registry, call.caller, std::move(request)};
  return response;
}

}  // namespace taffrail::gateway::records
