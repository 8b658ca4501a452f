// The clients that read the feed over HTTP: with a cursor, and through consumers of a group. A
// position here is a number of readable records, so it does not count markers as an offset does.
#include <algorithm>

#include "sim/kafka/registry/registry_clients.h"

namespace taffrail::sim::schemas {
namespace {

constexpr std::string_view kHttpGroup = "over-http";
constexpr size_t kRecordsPerRead = 2;
constexpr size_t kFeedValueBytes = 4;

// Client::send() would repeat a GET, and so hide that a response with records was lost.
Result<http::Response> send_once(Task& task, http::Client& to, const http::Request& request,
                                 Instant deadline) {
  TRY(to.begin(task, request, deadline));
  http::Response response = TRY(to.receive(task, deadline));
  for (;;) {
    const std::string more = TRY(to.read(task, deadline));
    if (more.empty()) return response;
    response.body += more;
  }
}

size_t position_in(const std::vector<LedgerRecord>& log, int64_t offset) {
  return static_cast<size_t>(
      std::ranges::lower_bound(log, Offset(offset), {}, &LedgerRecord::offset) - log.begin());
}

bool is_record_at(const std::vector<LedgerRecord>& log, size_t position, const json::Value& record,
                  const json::Value* value) {
  return position < log.size() && log[position].offset.value == number_in(record, "offset") &&
         value != nullptr && log[position].value == value->text();
}

Violation misread(std::string_view name, int32_t p, const std::string& seen,
                  const std::string& held) {
  const std::string partition = fmt::format("{}-{}", kFeedTopic, p);
  return violated(name, "a client over HTTP {}, but {} {}", seen, partition, held)
      .about(subject::topic(kFeedTopic))
      .about(subject::group(std::string(kHttpGroup)))
      .seen("a client over HTTP", seen)
      .seen(partition, held);
}

}  // namespace

Result<json::Value> RegistryClients::call(User& u, http::Request request, const json::Value& body) {
  if (!body.is_null()) request.body = body.text();
  request.headers = {{"Content-Type", "application/vnd.kafka.v2+json"}};
  const Duration timeout = is_fed_ ? 10_s : u.c.draws.hits(1, 2, "it waits long") ? 3_s : 700_ms;
  const auto response = send_once(u.c.task, *u.connections[u.gateway], request, u.c.in(timeout));
  if (!response) {
    u.connections[u.gateway]->close();
    return fail(Errc::kClosed);
  }
  if (response->status >= 300)
    return fail(response->status == 404 ? Errc::kNotFound : Errc::kRefused);
  return json::parse(response->body).value_or(json::Value());
}

bool RegistryClients::await_feed(Client& c) {
  while (!has_feed_)
    if (!rest(c, 50_ms)) return false;
  (void)rest(c, is_fed_ ? 30_ms : options_.length / 40);
  return !is_over_ && !look();
}

// A broker serves what is committed, and the ledger follows what a replica has applied.
void RegistryClients::await_ledger(Client& c, const json::Value& record) {
  const int32_t p = number_in(record, "partition");
  const Instant deadline = c.in(options_.length + 30_s);
  while (ledger_of(kFeedTopic, p).end_at(Ledger::kEnd).value <= number_in(record, "offset"))
    if (c.runtime.now() >= deadline || !c.runtime.sleep_for(c.task, 20_ms)) return;
}

void RegistryClients::read_pages(User& u) {
  std::string cursor = "start";
  FeedPositions next{};
  const auto log = [this](int32_t p) { return readable(kFeedTopic, p, /*committed_only=*/true); };
  ++readers_;
  while (await_feed(u.c) && !(is_fed_ && next == FeedPositions{log(0).size(), log(1).size()})) {
    u.gateway = static_cast<uint32_t>(u.c.draws.draw(gateways_.size(), "which gateway"));
    const auto page = call(u, {.method = "GET",
                               .path = fmt::format("/api/v1/topics/{}/records", kFeedTopic),
                               .query = fmt::format("limit=3&from={}", cursor)});
    if (!page || string_in(*page, "cursor").empty()) continue;
    cursor = string_in(*page, "cursor");
    for (const json::Value& record : *page->find("records")->array()) {
      const int32_t p = number_in(record, "partition");
      if (!is_record_at(log(p), next.at(p)++, record, record.find("value")->find("data")))
        blame(
            misread("false-fetch", p, "reads " + record.text(), "does not have that record next"));
      ++reached_["records read over HTTP"];
    }
  }
  --readers_;
}

std::vector<size_t> RegistryClients::check_commits(int32_t p) {
  ByteWriter key;
  key.i16(1);
  for (const std::string_view name : {kHttpGroup, std::string_view(kFeedTopic)}) {
    key.i16(static_cast<int16_t>(name.size()));
    key.bytes(as_bytes(name));
  }
  key.i32(p);
  const std::vector<LedgerRecord> log = readable(kFeedTopic, p, /*committed_only=*/false);
  std::vector<size_t> commits{0};
  for (int32_t i = 0; i < options_.offsets_partitions; ++i)
    for (const LedgerRecord& record : ledger_of(kOffsetsTopic, i).records) {
      if (record.key != as_text(key.view()) || !record.value) continue;
      ByteReader value(as_bytes(*record.value));
      (void)value.i16();
      commits.push_back(position_in(log, value.i64()));
    }
  if (const size_t most = std::ranges::max(commits); most > delivered_[p] + maybe_delivered_)
    blame(misread("unasked-change", p, fmt::format("has received {} records", delivered_[p]),
                  fmt::format("has a committed offset after {} records", most)));
  return commits;
}

bool RegistryClients::is_consumed() {
  const auto is_at_end = [this](int32_t p) {
    return std::ranges::max(check_commits(p)) ==
           readable(kFeedTopic, p, /*committed_only=*/false).size();
  };
  return is_fed_ && is_at_end(0) && is_at_end(1);
}

Result<> RegistryClients::use_consumer(User& u, const std::string& path, bool auto_commits,
                                       FeedPositions oldest_commit) {
  FeedPositions next{SIZE_MAX, SIZE_MAX};
  bool has_uncommitted = false;
  while (await_feed(u.c) && !is_consumed() && (is_fed_ || !u.c.draws.hits(1, 12, "it leaves"))) {
    const auto records = call(
        u, {.method = "GET",
            .path = path + "/records",
            .query = fmt::format("timeout=400&max_bytes={}", kRecordsPerRead * kFeedValueBytes)});
    // A lost response counts as delivered, and the deletion of the consumer confirms it.
    if (!records && records.error().code == Errc::kClosed && auto_commits)
      maybe_delivered_ += kRecordsPerRead;
    if (!records) return std::unexpected(records.error());
    for (const json::Value& record : *records->array()) await_ledger(u.c, record);
    for (const json::Value& record : *records->array()) {
      const int32_t p = number_in(record, "partition");
      const std::vector<LedgerRecord> log = readable(kFeedTopic, p, /*committed_only=*/false);
      const size_t at = position_in(log, number_in(record, "offset"));
      if (!is_record_at(log, at, record, record.find("value")))
        blame(misread("false-fetch", p, "consumes " + record.text(), "has no such record"));
      const std::vector<size_t> commits = check_commits(p);
      if (at != next[p] &&
          std::ranges::count(std::span(commits).subspan(oldest_commit[p]), at) == 0)
        blame(misread(at > commits.back() ? "poll-skip" : "lost-commit", p,
                      "continues with " + record.text(), "has no current commit at that record"));
      next[p] = at + 1;
      delivered_[p] = std::max(delivered_[p], next[p]);
      has_uncommitted = true;
    }
    if (!has_uncommitted || (!is_fed_ && u.c.draws.hits(1, 2, "it commits later"))) continue;
    TRY(call(u, {.method = "POST", .path = path + "/offsets"}));
    has_uncommitted = false;
    ++reached_["offsets committed over HTTP"];
    // A rebalance may have taken away the partitions of earlier reads.
    for (const json::Value& record : *records->array()) {
      const int32_t p = number_in(record, "partition");
      const std::vector<size_t> commits = check_commits(p);
      if (const auto stored = std::ranges::find(commits, next[p]); stored != commits.end())
        acknowledged_[p] = std::max<size_t>(acknowledged_[p], stored - commits.begin());
      else
        blame(misread("false-ack", p, fmt::format("commits {} records", next[p]),
                      "lacks that commit"));
    }
  }
  return {};
}

// After any failure the consumer is deleted, because it would keep its partitions for minutes.
void RegistryClients::consume(User& u) {
  const int32_t own = consumers_++;
  // A group waits ten seconds for the member in a killed gateway, so most runs assign by hand.
  if (own == 0) subscribes_ = u.c.draws.hits(1, 3, "the consumers subscribe");
  const json::Value partition = json::Object{{"topic", kFeedTopic}, {"partition", own}};
  const json::Value wanted = subscribes_ ? json::Object{{"topics", json::Array{kFeedTopic}}}
                                         : json::Object{{"partitions", json::Array{partition}}};
  const std::string group = fmt::format("/consumers/{}", kHttpGroup);
  ++readers_;
  for (int serial = 0; await_feed(u.c) && !is_consumed(); ++serial) {
    u.gateway = static_cast<uint32_t>(u.c.draws.draw(gateways_.size(), "which gateway"));
    const bool auto_commits = u.c.draws.hits(1, 2, "auto-commit");
    const std::string name = fmt::format("c{}-{}", own, serial);
    const std::string path = fmt::format("{}/instances/{}", group, name);
    const json::Object settings{{"name", name},
                                {"format", "json"},
                                {"auto.offset.reset", "earliest"},
                                {"auto.commit.enable", auto_commits}};
    const FeedPositions oldest_commit = acknowledged_;
    if (!call(u, {.method = "POST", .path = group}, settings)) continue;
    if (call(u, {.method = "POST", .path = path + (subscribes_ ? "/subscription" : "/assignments")},
             wanted))
      (void)use_consumer(u, path, auto_commits, oldest_commit);
    persist(u.c, kUntilStopped, [&] {
      const auto deleted = call(u, {.method = "DELETE", .path = path});
      return deleted || deleted.error().code == Errc::kNotFound;
    });
  }
  --readers_;
}

}  // namespace taffrail::sim::schemas
