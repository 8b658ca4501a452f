// The programs that read.
#include "client/share/consumer.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/list_offsets.h"
#include "sim/kafka/sites/programs.h"

namespace taffrail::sim::sites {
namespace {

// With the newest epoch in its request, a client gets no answer from a deposed leader.
int32_t newest_epoch_of(const Branch& log) {
  return log.entries.empty() ? -1
                             : static_cast<int32_t>(log.entries.rbegin()->second.meta.term.value);
}

protocol::FetchRequest draw_fetch(Client& c, const PartitionKey& key, const Branch& log,
                                  Offset from) {
  protocol::FetchRequest request;
  request.max_wait_ms = c.draws.hits(1, 8, "no wait") ? 0 : 500;
  request.min_bytes = 1;
  request.max_bytes = c.draws.hits(1, 8, "the smallest fetch") ? 1 : 1 << 20;
  request.topics.emplace_back().topic_id = key.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.partition = key.partition;
  asked.current_leader_epoch = newest_epoch_of(log);
  asked.fetch_offset = from;
  asked.partition_max_bytes = request.max_bytes;
  return request;
}

}  // namespace

Result<Offset> Programs::read(Client& c, const PartitionKey& key, Offset from, bool committed) {
  const Branch& log = history_.log(key);
  const Site site = history_.topics[key.topic].site;
  protocol::FetchRequest request = draw_fetch(c, key, log, from);
  if (committed) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  if (sites_.settings.on("tier.racks"))
    request.rack_id = std::to_string(sites_.scenario.seed % sites_.cluster(site).broker_count());
  auto answer = TRY(TRY(reach_leader(c, key))->call(c.task, request, c.in(3_s)));
  TRY(client::check_code(answer.error_code, "a fetch"));
  if (const BrokerId near = answer.responses.at(0).partitions.at(0).preferred_read_replica;
      near != kNoBroker) {
    if (!c.at(site).brokers().contains(near)) TRY(c.at(site).refresh(c.task, {}, c.in(1_s)));
    answer = TRY(c.at(site).call(c.task, near, request, c.in(3_s)));
    TRY(client::check_code(answer.error_code, "a fetch in a rack"));
    ++history_.reached["reads in a rack"];
  }
  const auto& told = answer.responses.at(0).partitions.at(0);
  if (told.error_code == protocol::ErrorCode::kOffsetOutOfRange)
    history_.fit(key, log.number, {}, [&](const Branch& branch) -> std::optional<Violation> {
      if (from < branch.owed_from() || (branch.number > log.number && from > branch.fork))
        return std::nullopt;
      return history_.at(
          violated(history_.names.skipped, "a fetch is told that offset {} is gone", from.value),
          key);
    });
  TRY(client::check_code(told.error_code,
                         fmt::format("{} at {}", name_for(key).text(), from.value)));
  std::vector<client::AbortedRange> aborted;
  if (told.aborted_transactions)
    for (const auto& each : *told.aborted_transactions)
      aborted.push_back({each.producer_id, each.first_offset});
  const Slice batches = told.records.flat();
  const auto fetched = client::read_fetched(batches, from, aborted);
  if (!fetched) {
    history_.blame(history_.at(
        violated(history_.names.false_read, "a fetch is damaged: {}", fetched.error().text()),
        key));
    return from;
  }
  history_.see_read(key, log.number, from, *fetched, committed);
  return fetched->next;
}

// A lookup names its topic, so it may have reached a successor.
Result<> Programs::look_up(Client& c, const PartitionKey& key) {
  const Branch& log = history_.log(key);
  const Offset end = log.end;
  const Item* item = log.find(Offset(c.draws.draw_between(0, end.value, "whose time")));
  const int64_t time = item != nullptr && c.draws.hits(1, 2, "by time")
                           ? *item->record.timestamp_ms + c.draws.draw_between(0, 1, "later")
                           : c.draws.draw_between(-6, -1, "which offset");
  const protocol::ListOffsetsRequest request{
      .topics = {{name_for(key).topic, {{key.partition, newest_epoch_of(log), time}}}},
      .timeout_ms = 2'000};
  const auto answer = TRY(TRY(reach_leader(c, key))->call(c.task, request, c.in(3_s)));
  const auto& told = answer.topics.at(0).partitions.at(0);
  TRY(client::check_code(told.error_code, "a lookup"));
  if (!history_.topics[key.topic].was_gone)
    history_.see_lookup(key, log.number, end, time, told.offset);
  return {};
}

Result<> Programs::read_all(Client& c, const PartitionKey& key, bool committed) {
  const Branch& log = history_.log(key);
  const Topic& topic = history_.topics[key.topic];
  // A copy that follows no more may never get the marker of its last transaction.
  const bool may_stay_open = topic.follows() && (log.state.stop != MirrorStop::kNone ||
                                                 sites_.gone || !is_of_programs(topic.name));
  const auto end = [&] {
    for (const auto& [at, item] : log.items)
      if (committed && may_stay_open && item.fate == Item::Fate::kOpen) return at;
    return log.end;
  };
  // Under a limit on the rate, or over a slow link, a large record delays the next read for
  // seconds.
  const bool is_slow = sites_.settings.on("tier.rate_bytes") ||
                       (sites_.bucket && sites_.store().download_bytes_per_second > 0);
  const Duration timeout = is_slow ? 20_s : 2_s;
  Instant deadline = c.in(timeout);
  for (Offset next = log.owed_from(); next < end() && &log == &history_.log(key);) {
    const Offset from = std::exchange(next, TRY(read(c, key, next, committed)));
    if (next > from) deadline = c.in(timeout);
    if (next == from) TRY(c.sleep(20_ms));
    if (c.runtime.now() > deadline)
      return fail(Errc::kTimedOut,
                  fmt::format("reading {} at {} stops at offset {}", name_for(key).text(),
                              name_of(topic.site), from.value));
  }
  return look_up(c, key);
}

void Programs::run_reader(Client& c, Life life) {
  while (rest(c, life, 1)) {
    const Site away = other(life.site);
    const bool is_away = !history_.partitions(away).empty() && c.draws.hits(2, 3, "the other site");
    const bool is_any = !sites_.mirrors || c.draws.hits(1, 4, "any topic");
    const auto key = draw_partition(c, is_away ? away : life.site, is_any);
    if (!key || history_.log(*key).owed_from() >= history_.log(*key).end) continue;
    const Branch& log = history_.log(*key);
    const Offset from(c.draws.draw_between(log.owed_from().value, log.end.value - 1, "offset"));
    if (c.draws.hits(1, 3, "a lookup"))
      (void)look_up(c, *key);
    else
      (void)read(c, *key, from, c.draws.hits(1, 2, "read_committed"));
  }
}

void Programs::work(Client& c, Site site, const std::string& topic, int32_t at_once,
                    const std::function<bool()>& goes_on) {
  client::ShareConsumer worker(c.at(site),
                               {.group = kJobs, .topics = {topic}, .request_timeout = 2_s});
  std::map<PartitionKey, size_t> since;
  for (const PartitionKey& key : history_.partitions(site)) since[key] = history_.log(key).number;
  while (goes_on()) {
    const auto polled = worker.poll(c.task, at_once, c.in(300_ms));
    if (!polled && !c.sleep(100_ms)) break;
    for (const auto& some : polled.value_or(std::vector<client::SharedRecords>())) {
      const PartitionKey key{some.topic_id, some.from.partition};
      for (const client::ConsumedRecord& record : some.records) {
        history_.see_read(key, since[key], record.offset, {{record}, record.offset + 1}, true);
        history_.log(key).delivered.insert(record.offset);
        if (record.offset < history_.log(key).table.local_start) ++history_.reached["cold jobs"];
      }
      (void)worker.acknowledge(some, client::AcknowledgeType::kAccept);
    }
  }
  (void)worker.leave(c.task, c.in(500_ms));
  worker.close(c.task);
}

// It is slower than the writers, so that its jobs become cold.
void Programs::run_worker(Client& c, Life life) {
  work(c, life.site, kOrders, 3, [&] { return rest(c, life, 3); });
}

}  // namespace taffrail::sim::sites
