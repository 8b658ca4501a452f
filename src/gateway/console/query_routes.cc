// POST /api/v1/sql: one query, whose rows are sent as they are found.
#include <fmt/core.h>

#include "gateway/call.h"
#include "gateway/console/routes.h"
#include "gateway/records/decoder.h"
#include "gateway/records/filter.h"
#include "query/database.h"
#include "query/spelling.h"

namespace taffrail::gateway::console {
namespace {

constexpr int64_t kSqlRowsDefault = 10'000;
constexpr int64_t kSqlRowsMax = 10'000'000;
constexpr int64_t kSqlTimeDefaultMs = 60'000;
constexpr int64_t kSqlTimeMaxMs = 600'000;
constexpr ByteCount kSqlMemoryMax = 128_MiB;
constexpr size_t kSqlTextMax = 64_KiB;
constexpr size_t kSqlWriteSize = 64_KiB;
/// A query that was cancelled gives its turn back within this time.
constexpr Duration kSqlTurnWait = 2_s;

struct SqlRequest {
  Services& services;
  CallerPtr caller;
  std::string sql;
  int64_t rows_max = 0;
  Duration time_max;

  query::Answer<query::Progress> run(Task& task, query::Rows& rows) const {
    Decoder decoder(services.runtime, services.registry, caller);
    const auto schemas = [&decoder](Task& t, const query::SchemaName& name) {
      return decoder.look_up(t, name);
    };
    return query::run(
        task, caller->cluster(), schemas, sql,
        {.time_max = time_max, .memory_max = kSqlMemoryMax, .account = decoder.memory()}, rows);
  }
};

// Stops a query as soon as it is known to be valid.
class NoRows final : public query::Rows {
 public:
  Result<> columns(Task&, std::span<const std::string>) override {
    has_stopped = true;
    return fail(Errc::kCancelled);
  }
  Result<> row(Task&, std::span<const query::Cell>) override { return fail(Errc::kCancelled); }

  bool has_stopped = false;
};

// Writes one JSON object, or server-sent events.
class SentRows final : public query::Rows {
 public:
  SentRows(const SqlRequest& request, bool sends_events, http::BodyWriter& out)
      : request_(request), sends_events_(sends_events), out_(out) {}

  Result<> columns(Task& task, std::span<const std::string> names) override {
    const std::string list = json::Value(json::Array(names.begin(), names.end())).text();
    text_ += sends_events_ ? "event: columns\ndata: " + list + "\n\n"
                           : R"({"columns":)" + list + R"(,"rows":[)";
    has_columns_ = true;
    return send(task);
  }

  Result<> row(Task& task, std::span<const query::Cell> cells) override {
    has_more_ = count_ == request_.rows_max;
    if (has_more_) return fail(Errc::kCancelled);
    // A byte takes up to six in JSON, and the text is copied when it grows.
    size_t size = 0;
    for (const query::Cell& cell : cells)
      size += cell.bytes.size() * (cell.kind == query::Cell::kText ? 12 : 3);
    client::MemoryCharge charge(memory_of(*request_.caller));
    TRY(charge.resize(size));
    text_ += sends_events_ ? "data: [" : count_ > 0 ? ",\n[" : "\n[";
    for (const query::Cell& cell : cells) {
      if (&cell != cells.data()) text_ += ',';
      query::append_json(text_, cell);
    }
    text_ += sends_events_ ? "]\n\n" : "]";
    ++count_;
    return text_.size() < kSqlWriteSize ? Result<>() : send(task);
  }

  Result<> progress(Task& task, const query::Progress& progress) override {
    progress_ = progress;
    if (sends_events_) text_ += "event: progress\ndata: " + progress_as_json() + "\n\n";
    return send(task);
  }

  Result<> finish(Task& task, const query::Answer<query::Progress>& answer) {
    if (!has_columns_) TRY(columns(task, {}));
    if (answer) progress_ = *answer;
    std::string summary = fmt::format(R"("more":{})", has_more_);
    // A query that was stopped does not know how far it came, but its warnings count.
    if (answer || !progress_.warnings.empty()) summary += R"(,"progress":)" + progress_as_json();
    if (!answer && !has_more_)
      summary += R"(,"error":)" + failure_as_json(answer.error(), request_.sql);
    text_ += sends_events_ ? "event: done\ndata: {" + summary + "}\n\n" : "]," + summary + "}\n";
    return send(task);
  }

 private:
  std::string progress_as_json() const {
    std::vector<std::string> warnings = progress_.warnings;
    if (!progress_.missing_fields.empty()) warnings.push_back(progress_.missing_fields);
    return fmt::format(R"({{"scanned":{},"bytes":{},"undecoded":{}{}}})", progress_.records,
                       progress_.bytes, progress_.undecoded, warnings_as_json(warnings));
  }
  // After a failure, a part of the text may have been sent, so nothing more is. A client that reads
  // slowly cannot keep its turn, because the limit of time counts the writes too.
  Result<> send(Task& task) {
    const std::string text = std::exchange(text_, {});
    if (sent_) sent_ = send_charged(task, request_.services.runtime, out_, text);
    return sent_;
  }

  const SqlRequest& request_;
  const bool sends_events_;
  http::BodyWriter& out_;
  std::string text_;
  Result<> sent_;
  query::Progress progress_;
  int64_t count_ = 0;
  bool has_columns_ = false;
  bool has_more_ = false;
};

Outcome<int64_t> sql_limit(const Call& call, std::string_view name, int64_t usual, int64_t most) {
  const json::Value* given = call.body.find(name);
  const int64_t limit = given == nullptr ? usual : *given->integer();
  if (limit < 1 || limit > most)
    return refuse(400, fmt::format("{} must be from 1 to {}", name, most));
  return limit;
}

Outcome<http::Response> run_sql(Task& task, Call& call) {
  const int64_t rows_max = TRY(sql_limit(call, "limit", kSqlRowsDefault, kSqlRowsMax));
  const int64_t time_ms = TRY(sql_limit(call, "timeout_ms", kSqlTimeDefaultMs, kSqlTimeMaxMs));
  const SqlRequest request{call.services, call.caller, *call.body.find("query")->string(), rows_max,
                           Duration::from_ms(time_ms)};
  if (request.sql.size() > kSqlTextMax)
    return refuse(413, fmt::format("the query is longer than {} bytes", kSqlTextMax));
  const Turns::Held turn = TRY(call.services.turns.queries.take(
      task, call.user, call.services.runtime.now() + kSqlTurnWait));
  // The status is sent before the rows, so a first run looks for mistakes.
  NoRows none;
  if (const auto tried = request.run(task, none); !tried && !none.has_stopped)
    return http::Response{refusal_of(tried.error()).status(),
                          failure_as_json(tried.error(), request.sql), "application/json"};
  const bool sends_events =
      lists_media_type(call.request.header("accept").value_or(""), "text/event-stream");
  http::Response response{.type = sends_events ? "text/event-stream" : "application/json"};
  response.stream = [request, sends_events, turn](Task& inner, http::BodyWriter& out) {
    SentRows rows(request, sends_events, out);
    return rows.finish(inner, request.run(inner, rows));
  };
  return response;
}

constexpr Field kSqlFields[] = {
    {"query", Field::kString, "One statement of SQL that only reads. Each topic is a table.",
     Field::kRequired},
    {"limit", Field::kInteger, "The most rows to return. By default, 10,000."},
    {"timeout_ms", Field::kInteger, "The longest time that the query runs. By default, 60,000."},
};

}  // namespace

std::vector<Route> query_routes() {
  constexpr std::string_view kSummary =
      "Runs a query on topics, and streams its rows as JSON or as server-sent events.";
  return {changing_nothing(
      {"POST", "/api/v1/sql", Dialect::kOwn, Need::kBrokers, run_sql, kSummary, {}, kSqlFields})};
}

}  // namespace taffrail::gateway::console
