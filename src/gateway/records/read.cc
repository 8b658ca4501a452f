// GET /api/v1/topics/{topic}/records: a page of records with a cursor, or server-sent events.
#include <fmt/core.h>

#include "gateway/records/handlers.h"
#include "gateway/records/read_request.h"

namespace taffrail::gateway::records {
namespace {

/// A page ends with the record that reaches this size.
constexpr size_t kPageSize = 4_MiB;
constexpr Duration kPageTime = 5_s;
/// A search whose last step waits for a broker still ends within 30 seconds.
constexpr Duration kSearchTime = 25_s;
/// A search that was cancelled gives its turn back within this time.
constexpr Duration kSearchTurnWait = 2_s;
constexpr Duration kProgressInterval = 250_ms;
constexpr size_t kEventsPerWriteSize = 64_KiB;
constexpr int64_t kRecordsPerTurn = 256;
constexpr Duration kKeepAliveInterval = 10_s;

std::string lost_as_json(const std::vector<TopicReader::Lost>& all) {
  json::Array items;
  for (const auto& lost : all)
    items.emplace_back(json::Object{{"partition", lost.partition},
                                    {"first_offset", lost.begin.value},
                                    {"last_offset", lost.end.value - 1}});
  return json::Value(std::move(items)).text();
}

std::string troubles_as_json(const std::map<int32_t, std::string>& troubles) {
  json::Array items;
  for (const auto& [partition, message] : troubles)
    items.emplace_back(json::Object{{"partition", partition}, {"message", message}});
  return json::Value(std::move(items)).text();
}

// One response. An event's id is the cursor after it, so a client that reconnects misses and
// repeats nothing.
class Reading {
 public:
  /// Without `out`, the whole text is left for reply_to().
  Reading(Services& services, const CallerPtr& caller, const ReadRequest& request,
          http::BodyWriter* out)
      : runtime_(services.runtime),
        caller_(*caller),
        request_(request),
        out_(out),
        decoder_(runtime_, services.registry, caller),
        filter_(runtime_, decoder_) {}

  query::Answer<> compile() { return filter_.compile(request_.search); }
  http::Response reply_to(const Call& call) {
    return with_charge(runtime_, call.reply_text(std::move(text_)), decoder_.take_charge());
  }

  /// If it fails, the text has the error too.
  Outcome<> write_page(Task& task, Instant until) {
    const std::unique_ptr<Scan> scan =
        request_.is_newest_first ? scan_backward(caller_.cluster(), filter_, request_.start,
                                                 request_.extents, request_.limit)
                                 : scan_forward(caller_.cluster(), filter_, request_.start);
    if (!request_.sends_events) text_ = R"({"records":[)";
    Outcome<> filled = fill_page(task, *scan, until);
    if (unshown_ && count_ > 0) filled = {};  // The next page begins with that record.
    scan->close(task);
    Cursor cursor = scan->cursor();
    if (unshown_)
      cursor.offsets[static_cast<size_t>(unshown_->first - cursor.partition_at(0))] =
          unshown_->second + (request_.is_newest_first ? 1 : 0);
    std::string summary =
        fmt::format(R"("from":"{}","cursor":"{}","more":{},"lost":{},"unavailable":{})",
                    request_.start.cursor.text(), cursor.text(), unshown_ || !scan->is_at_end(),
                    lost_as_json(scan->take_lost()), troubles_as_json(scan->troubles()));
    if (request_.search.is_set()) summary += R"(,"progress":)" + progress(scan->remaining());
    if (!filled) summary += R"(,"error":)" + error_response(filled.error(), "").body;
    if (request_.sends_events)
      add_event("done", "{" + summary + "}", cursor);
    else
      text_ += "]," + summary + "}";
    return filled;
  }

  // Its fetches wait for records, so it has connections of its own.
  Result<> follow(Task& task) {
    client::Cluster cluster(runtime_, caller_.cluster().options());
    const ScanStart& start = request_.start;
    TopicReader reader(cluster, start.topic, start.cursor, start.committed_only, true);
    const Outcome<> followed = follow(task, reader);
    reader.close(task);
    cluster.close(task);
    if (!followed)
      text_ += "event: end\ndata: " + error_response(followed.error(), "").body + "\n\n";
    return send(task);
  }

  /// After a failure, a part of the text may have been sent, so nothing more is.
  Result<> send(Task& task) {
    if (out_ == nullptr || text_.empty()) return sent_;
    const std::string text = std::exchange(text_, {});
    const client::MemoryCharge charge = decoder_.take_charge();
    sent_size_ += text.size();
    if (sent_) sent_ = send_charged(task, runtime_, *out_, text);
    return sent_;
  }

 private:
  std::string progress(int64_t remaining) const {
    return fmt::format(R"({{"scanned":{},"undecoded":{},"remaining":{}{}}})", filter_.scanned(),
                       filter_.undecoded(), remaining, warnings_as_json(filter_.warnings()));
  }

  void end_event(const Cursor& cursor) { text_ += "\nid: " + cursor.text() + "\n\n"; }
  void add_event(std::string_view name, const std::string& data, const Cursor& cursor) {
    text_.append("event: ").append(name).append("\ndata: ").append(data);
    end_event(cursor);
  }

  // `source` is a Scan or a TopicReader whose cursor has passed the record.
  Outcome<> add_record(Task& task, int32_t partition, const client::ConsumedRecord& record,
                       const auto& source) {
    const size_t before = text_.size();
    text_ += request_.sends_events ? "data: " : count_ > 0 ? "," : "";
    if (auto shown = decoder_.describe_record(task, partition, record, request_.showing, text_);
        !shown) {
      text_.resize(before);
      unshown_ = {partition, record.offset};
      return shown;
    }
    if (request_.sends_events) end_event(source.cursor());
    if (++count_ % kRecordsPerTurn == 0) give_way(task);
    return text_.size() < kEventsPerWriteSize ? Outcome<>() : from_brokers(send(task));
  }

  Outcome<> fill_page(Task& task, Scan& scan, Instant until) {
    Instant report_at = runtime_.now();
    for (bool has_found = false;
         count_ < request_.limit && sent_size_ + text_.size() < kPageSize;) {
      if (task.cancelled()) return refuse(rest::kRetriable, "the request was cancelled");
      if (!has_found && scan.is_at_end()) break;
      // What a slow fetch has brought is still delivered.
      if (runtime_.now() >= until + (has_found || count_ == 0 ? 1_s : Duration{})) break;
      const Scan::Step step = TRY(scan.step(task));
      has_found = step.kind == Scan::Step::kFound;
      if (has_found) TRY(add_record(task, step.partition, step.record, scan));
      if (step.kind == Scan::Step::kBlocked) {
        // Only a page that has nothing to show waits for unavailable partitions.
        if (scan.is_at_end() || filter_.scanned() > 0 || request_.is_newest_first ||
            runtime_.now() >= began_ + kPageTime)
          break;
        TRY(from_brokers(runtime_.sleep_for(task, 100_ms)));
      }
      if (out_ == nullptr || runtime_.now() < report_at) continue;
      report_at = runtime_.now() + kProgressInterval;
      if (request_.sends_events) add_event("progress", progress(scan.remaining()), scan.cursor());
      TRY(from_brokers(send(task)));
    }
    return {};
  }

  // Returns false once the limit is reached, or at `until`.
  Outcome<bool> send_fetched(Task& task, TopicReader& reader, Instant until) {
    while (const auto next = reader.next()) {
      if (filter_.yield_if_due(task) && (task.cancelled() || runtime_.now() >= until)) break;
      const bool is_match = TRY(filter_.matches(task, next->partition, next->record));
      const client::ConsumedRecord record = reader.take();
      if (is_match) TRY(add_record(task, next->partition, record, reader));
      if (count_ == request_.limit) return false;
    }
    return runtime_.now() < until;
  }

  Outcome<> follow(Task& task, TopicReader& reader) {
    const bool searches = request_.search.is_set();
    Instant keep_alive_at = runtime_.now();
    Instant report_at = runtime_.now();
    Instant until = Instant::never();
    for (int64_t reported = 0;;) {
      if (runtime_.now() >= keep_alive_at) {
        keep_alive_at = runtime_.now() + kKeepAliveInterval;
        text_ += reader.troubles().empty()
                     ? ": keep-alive"
                     : "event: unavailable\ndata: " + troubles_as_json(reader.troubles());
        end_event(reader.cursor());
      }
      if (searches && runtime_.now() >= report_at && filter_.scanned() > reported) {
        report_at = runtime_.now() + kProgressInterval;
        reported = filter_.scanned();
        add_event("progress", progress(reader.remaining()), reader.cursor());
      }
      TRY(from_brokers(send(task)));
      if (task.cancelled()) return refuse(rest::kRetriable, "the request was cancelled");
      const bool has_caught_up = !reader.has_more_at_once();
      TRY(reader.fetch(task, keep_alive_at));
      // A search lasts for as long as it keeps up with the topic.
      if (searches && (has_caught_up || until == Instant::never()))
        until = runtime_.now() + kSearchTime;
      if (const auto lost = reader.take_lost(); !lost.empty())
        add_event("lost", lost_as_json(lost), reader.cursor());
      if (!TRY(send_fetched(task, reader, until))) break;
    }
    if (count_ < request_.limit)
      add_event("done",
                fmt::format(R"({{"cursor":"{}","more":true,"progress":{}}})",
                            reader.cursor().text(), progress(reader.remaining())),
                reader.cursor());
    return {};
  }

  Runtime& runtime_;
  Caller& caller_;
  const ReadRequest& request_;
  http::BodyWriter* out_;
  Decoder decoder_;
  RecordFilter filter_;
  const Instant began_ = runtime_.now();
  std::string text_;
  int64_t count_ = 0;
  size_t sent_size_ = 0;
  Result<> sent_;
  /// The partition and the offset of a record that was found, but for whose text there is no
  /// memory.
  std::optional<std::pair<int32_t, Offset>> unshown_;
};

// Turns a missing right, or a bad offset of a follower, into a status before the stream begins. A
// browser does not reconnect after that.
Outcome<> try_reading(Task& task, Call& call, const ReadRequest& request) {
  const ScanStart& start = request.start;
  if (!request.follows)
    return call.caller->require(task, security::Operation::kRead, start.topic.name + "-value");
  TopicReader reader(call.caller->cluster(), start.topic, start.cursor, start.committed_only,
                     false);
  const Outcome<> tried = reader.fetch(task, call.services.runtime.now() + Scan::kLeaderTime);
  reader.close(task);
  return tried;
}

}  // namespace

Outcome<http::Response> read_topic(Task& task, Call& call) {
  Services& services = call.services;
  ReadRequest request = TRY(read_parameters(call));
  const bool searches = request.search.is_set();
  const Instant search_until = services.runtime.now() + kSearchTime;
  Turns::Held turn;
  if (searches)
    turn = TRY(
        services.turns.searches.take(task, call.user, services.runtime.now() + kSearchTurnWait));
  else if (!request.follows)
    turn = TRY(services.turns.pages.take(task, call.user, services.runtime.now() + kPageTime));
  Reading whole(services, call.caller, request, nullptr);
  if (const query::Answer<> compiled = whole.compile(); !compiled)
    return http::Response{refusal_of(compiled.error()).status(),
                          failure_as_json(compiled.error(), request.search.where),
                          "application/json"};
  TRY(find_start(task, call, request));
  // A read backwards may have nothing to fetch, and then no broker would check the right.
  if (request.sends_events || searches || request.is_newest_first)
    TRY(try_reading(task, call, request));
  if (!request.sends_events && !searches) {
    TRY(whole.write_page(task, services.runtime.now() + kPageTime));
    return whole.reply_to(call);
  }
  // Only a streamed response is cancelled when its client goes away, so a search is always one.
  http::Response response{.type = request.sends_events ? "text/event-stream" : "application/json"};
  const Instant until = searches ? search_until : services.runtime.now() + kPageTime;
  response.stream = [&services, caller = call.caller, request, turn, until](
                        Task& inner, http::BodyWriter& out) -> Result<> {
    Reading reading(services, caller, request, &out);
    if (const auto compiled = reading.compile(); !compiled)
      return std::unexpected(compiled.error().error);
    if (request.follows) return reading.follow(inner);
    (void)reading.write_page(inner, until);
    return reading.send(inner);
  };
  return response;
}

}  // namespace taffrail::gateway::records
