#include "sim/kafka/queues/queue_logs.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "client/consumer/fetched.h"
#include "controller/controller.h"

namespace taffrail::sim {
namespace {

constexpr const char* kDeliverAtHeader = "taffrail-deliver-at";
constexpr const char* kOnlyGroupHeader = "taffrail-group";
constexpr std::string_view kFailingJob = " fails";

std::optional<std::string> header_of(const client::ConsumedRecord& record, std::string_view name) {
  const auto header = std::ranges::find(record.headers, name, &client::Header::key);
  return header == record.headers.end() ? std::nullopt : header->value;
}

// It is -1 if the header is missing or malformed.
int64_t number_in_header(const client::ConsumedRecord& record, std::string_view name) {
  return parse_number(header_of(record, name).value_or("")).value_or(-1);
}

std::vector<client::ConsumedRecord> jobs_in(const LedgerBatch& batch) {
  return client::read_fetched(batch.bytes, batch.base, {}).value_or(client::Fetched()).records;
}

std::set<std::string> filters_failed_by(const client::ConsumedRecord& record) {
  std::set<std::string> failed;
  if (header_of(record, "parity") != "even") failed.insert(filter_text(QueueFilter::kHeader));
  if (!record.key || (record.key->back() - '0') % 2 != 0)
    failed.insert(filter_text(QueueFilter::kKey));
  return failed;
}

}  // namespace

client::Record draw_job(Stream& draws, const QueueOptions& options, uint64_t number,
                        int64_t now_ms) {
  const uint64_t keys = draws.hits(1, 2, "a hot key") ? 3 : 30;
  const uint64_t key = draws.draw(keys, "key");
  const bool fails = draws.hits(1, 10, "it always fails");
  client::Record record{fmt::format("k{}", key),
                        fmt::format("{}{}", number, fails ? kFailingJob : ""),
                        {{"parity", key % 2 == 0 ? "even" : "odd"}},
                        now_ms};
  if (draws.hits(1, 10, "no key") && options.cleanup != QueueCleanup::kCompact) record.key.reset();
  // These headers are also sent to a topic that does not obey them.
  const uint64_t header = draws.draw(16, "which header");
  if (header == 15 && options.has_distant_jobs) {
    record.headers.push_back({kDeliverAtHeader, std::to_string(kDistantMs + now_ms)});
  } else if (header < 4 || (header > 8 && options.is_mostly_scheduled)) {
    const int64_t due_ms = now_ms + draws.draw_between(-100, header < 4 ? 1'500 : 3'000, "due in");
    record.headers.push_back({kDeliverAtHeader, std::to_string(due_ms)});
  }
  if (header == 4) record.headers.push_back({kDeliverAtHeader, "soon"});
  if (header == 5) record.headers.push_back({kOnlyGroupHeader, kSteadyGroup});
  if (header == 6) record.headers.push_back({kOnlyGroupHeader, "another"});
  return record;
}

bool always_fails(std::string_view value) { return value.ends_with(kFailingJob); }

void QueueLogs::follow() {
  World& world = cluster_.world();
  if (const Controller* controller = cluster_.newest_controller()) {
    if (const TopicRecord* topic = controller->image().find_topic(kJobsTopic)) {
      topic_ = topic->id;
      partitions_ = std::max(partitions_, static_cast<int32_t>(topic->partitions.size()));
    }
    if (const TopicRecord* topic = controller->image().find_topic(kDeadJobsTopic))
      dead_topic_ = topic->id;
  }
  for (const auto& [key, entries] : applied_) {
    if (key.topic.is_zero() || (key.topic != topic_ && key.topic != dead_topic_)) continue;
    // The entries of a log that is new here may be of any age.
    const auto [log, fresh] = logs_.try_emplace(key);
    log->second.key = key;
    log->second.config.compacted = options_.cleanup == QueueCleanup::kCompact;
    log->second.extend(entries, fresh ? Instant{} : followed_, world.now());
  }
  followed_ = world.now();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (cluster_.node(i) == nullptr) continue;
    const int64_t ahead_ms = world.runtime(cluster_.broker(i)).wall_now().ms - true_wall_ms();
    least_ahead_ms_ = std::min(least_ahead_ms_, ahead_ms);
    most_ahead_ms_ = std::max(most_ahead_ms_, ahead_ms);
  }
}

Offset QueueLogs::end_of(int32_t partition) const {
  const auto log = logs_.find({topic_, partition});
  return log == logs_.end() ? Offset(0) : log->second.end_at(Ledger::kEnd);
}

Term QueueLogs::term_of(int32_t partition) const {
  const auto log = applied_.find({topic_, partition});
  return log == applied_.end() || log->second.empty() ? Term{}
                                                      : log->second.rbegin()->second.meta.term;
}

int64_t QueueLogs::true_wall_ms() const {
  World& world = cluster_.world();
  return world.knobs().clock.wall_start.ms + (world.now() - Instant{}).ms();
}

// A broker that has died may have drifted since it was last seen.
int64_t QueueLogs::latest_wall_ms() const { return true_wall_ms() + most_ahead_ms_ + 10; }

void QueueLogs::complete(QueueHistory& history) const {
  history.clocks_jump = options_.clocks_jump;
  for (auto& [at, story] : history.stories) story.dead_letters.clear();
  for (const auto& [key, log] : logs_)
    for (const LedgerBatch& batch : log.batches) {
      if (key.topic == topic_)
        add_records(log, batch, history);
      else
        add_dead_letters(batch, history);
    }
}

void QueueLogs::add_records(const Ledger& log, const LedgerBatch& batch,
                            QueueHistory& history) const {
  using Kind = QueueRecord::Kind;
  const int32_t partition = log.key.partition;
  for (const LedgerRecord& stored : log.between(batch.base, batch.next)) {
    QueueRecord& record = history.records[{partition, stored.offset}];
    record = {.kind = batch.marker              ? Kind::kMarker
                      : log.is_committed(batch) ? Kind::kCommitted
                      : batch.ended_by          ? Kind::kAborted
                                                : Kind::kOpen,
              .key = stored.key,
              .value = stored.value.value_or(""),
              .written = batch.after,
              .decided = batch.ended_by ? log.batches[*batch.ended_by].after : Instant{},
              .may_be_compacted = !log.must_stay(stored, Ledger::kEnd)};
    for (const LedgerCommand& command : log.commands)
      if (command.kind == LedgerCommand::Kind::kStart && command.below > stored.offset)
        record.deleted = std::min(record.deleted, command.after);
  }
  const std::vector<client::ConsumedRecord> jobs = jobs_in(batch);
  history.batch_records_max =
      std::max(history.batch_records_max, static_cast<int32_t>(batch.next - batch.base));
  for (const client::ConsumedRecord& job : jobs) {
    QueueRecord& record = history.records[{partition, job.offset}];
    record.failed_filters = filters_failed_by(job);
    record.timestamp_ms = jobs.front().timestamp_ms;
    record.deliver_at_ms = number_in_header(job, kDeliverAtHeader);
    record.names_other_group =
        header_of(job, kOnlyGroupHeader).value_or(history.group) != history.group;
  }
}

void QueueLogs::add_dead_letters(const LedgerBatch& batch, QueueHistory& history) const {
  for (const client::ConsumedRecord& letter : jobs_in(batch)) {
    if (header_of(letter, "__dlq.errors.group") != history.group ||
        header_of(letter, "__dlq.errors.topic") != history.topic)
      continue;
    const QueuePlace at{static_cast<int32_t>(number_in_header(letter, "__dlq.errors.partition")),
                        Offset(number_in_header(letter, "__dlq.errors.offset"))};
    history.stories[at].dead_letters.push_back({letter.value, batch.after, batch.by});
  }
}

}  // namespace taffrail::sim
