#include "sim/kafka/tier/programs.h"

#include "client/admin/admin.h"
#include "client/share/consumer.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_commit.h"
#include "registry/registry.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim::tiers {
namespace {

// With the newest epoch in its request, a client gets no answer from a deposed leader.
int32_t newest_epoch_of(const Branch& log) {
  return log.entries.empty() ? -1
                             : static_cast<int32_t>(log.entries.rbegin()->second.meta.term.value);
}

}  // namespace

void Programs::start() {
  is_stopped_ = false;
  const auto spawn = [this](const char* name, auto program) {
    ++running_;
    sites_.spawn(name, [=, this](Client& c) {
      (this->*program)(c);
      --running_;
    });
  };
  spawn("sites/writer", &Programs::run_writer);
  spawn("sites/pipeline", &Programs::run_pipeline);
  spawn("sites/reader", &Programs::run_reader);
  if (sites_.settings.on("tier.queue")) spawn("sites/worker", &Programs::run_worker);
  if (sites_.settings.on("tier.quota")) spawn("sites/limited", &Programs::run_limited);
}

Result<> Programs::drain(Client& c) {
  is_stopped_ = true;
  while (running_ > 0) TRY(c.sleep(20_ms));
  return {};
}

// The operator may work long after the heal, and the programs then slow down.
bool Programs::rest(Client& c, int64_t pauses) {
  const Scenario& scenario = sites_.scenario;
  const int64_t lateness = 1 + 2 * (sites_.world.now().ns / scenario.length.ns);
  const Duration mean = scenario.length * pauses * lateness / std::max(scenario.operations, 1u);
  const Instant end = c.in(Duration{c.draws.draw_between(1, 2 * mean.ns, "pause")});
  while (!is_stopped_ && c.runtime.now() < end)
    if (!c.sleep(std::min(end - c.runtime.now(), 100_ms))) return false;
  return !is_stopped_;
}

client::Record Programs::draw_record(Client& c) {
  const uint64_t key = c.draws.draw(c.draws.hits(1, 2, "a hot key") ? 2 : 8, "key");
  const uint64_t size = c.draws.draw(c.draws.hits(1, 200, "a large one") ? 40'000 : 200, "size");
  const int64_t age_ms = c.draws.draw_between(0, 500, "age");
  return {.key = std::to_string(key),
          .value = fmt::format("[[{}{}]]", ++next_value_, std::string(size, '.')),
          .timestamp_ms = c.runtime.wall_now().ms - age_ms};
}

Result<PartitionKey> Programs::draw_partition(Client& c, Site site, bool is_for_writing) {
  std::vector<PartitionKey> keys = judge_.partitions(site);
  std::erase_if(keys, [&](const PartitionKey& key) {
    const std::string& name = judge_.topics[key.topic].name;
    return is_for_writing && name != kOrders && name != kTable;
  });
  if (keys.empty()) return fail(Errc::kNotFound, "the site has no topic");
  return keys[c.draws.draw(keys.size(), "partition")];
}

client::TopicPartition Programs::name_for(const PartitionKey& key) const {
  return {judge_.topics[key.topic].name, key.partition};
}

template <class Request>
Result<typename Request::Response> Programs::ask_leader(Client& c, const PartitionKey& key,
                                                        const Request& request, int16_t version) {
  const Site site = judge_.topics[key.topic].site;
  const std::optional<uint32_t> leader = sites_.cluster(site).leader_of(key);
  if (!leader) return fail(Errc::kUnavailable, name_for(key).text() + " has no leader");
  auto connection = c.at(site).connect(c.task, id_of_broker(*leader), c.in(1_s));
  if (!connection) {
    TRY(c.at(site).refresh(c.task, {}, c.in(1_s)));
    connection = TRY(c.at(site).connect(c.task, id_of_broker(*leader), c.in(1_s)));
  }
  return (*connection)->call(c.task, request, c.in(3_s), version);
}

Result<> Programs::write(Client& c, const PartitionKey& key, int64_t records) {
  BatchBuilder batch;
  for (int64_t i = 0; i < records; ++i) {
    const client::Record record = draw_record(c);
    const bool deletes = judge_.topics[key.topic].is_compacted && c.draws.hits(1, 4, "a tombstone");
    batch.add(*record.timestamp_ms, as_bytes(*record.key),
              deletes ? std::nullopt : std::optional(as_bytes(*record.value)));
  }
  const auto answer = TRY(ask_leader(c, key, produce_request(name_for(key), batch.finish()), 12));
  TRY(client::check_code(answer.responses.at(0).partition_responses.at(0).error_code, "a write"));
  acknowledged_ += static_cast<uint64_t>(records);
  return {};
}

void Programs::run_writer(Client& c) {
  while (rest(c, 1))
    if (const auto key = draw_partition(c, kEast, true))
      (void)write(c, *key, c.draws.draw_between(1, 4, "records"));
}

// The pipeline stands for one that has read its input to the end.
template <class Producer>
Result<Commit*> Programs::write_outputs(Client& c, Producer& producer) {
  std::vector<std::string> outputs;
  for (int64_t left = c.draws.draw_between(1, 3, "outputs"); left > 0; --left) {
    const client::TopicPartition to = name_for(TRY(draw_partition(c, kEast, true)));
    const client::Record record = draw_record(c);
    const client::Delivery delivery =
        TRY(producer.send(c.task, to.topic, to.partition, record, next_value_, c.in(1_s)));
    TRY(delivery.wait(c.task));
    ++acknowledged_;
    outputs.push_back(*record.value);
  }
  const Topic* input = judge_.find(kEast, kOrders);
  if (input == nullptr) return fail(Errc::kNotFound, "the pipeline has no input");
  return &judge_.commits.emplace_back(Commit{fmt::format("[[c{}]]", judge_.commits.size()),
                                             input->id, judge_.log({input->id, 0}).end, outputs,
                                             sites_.scenario.transactions > 0});
}

Result<> Programs::commit(Client& c, client::Producer& producer) {
  Commit* planned = TRY(write_outputs(c, producer));
  protocol::OffsetCommitRequest request{.group_id = kGroup};
  request.topics.push_back({kOrders, planned->input, {{0, planned->offset, -1, planned->name}}});
  client::CoordinatorLink link(c.at(kEast), kGroup);
  const auto answer = link.ask(c.task, request, c.in(2_s));
  link.close(c.task);
  if (!answer) return std::unexpected(answer.error());
  TRY(client::check_code(answer->topics.at(0).partitions.at(0).error_code, kGroup));
  planned->acknowledged = sites_.world.now();
  return {};
}

Result<> Programs::transact(Client& c, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  Commit* planned = TRY(write_outputs(c, producer));
  TRY(producer.send_offsets(c.task, kGroup, {}, {{{kOrders, 0}, planned->offset}}, c.in(2_s),
                            planned->name));
  const int64_t most_ms = c.draws.hits(1, 5, "a long transaction") ? 1'200 : 100;
  TRY(c.sleep(1_ms * c.draws.draw_between(0, most_ms, "open for")));
  const bool commits = c.draws.hits(2, 3, "it commits");
  TRY(commits ? producer.commit(c.task, c.in(2_s)) : producer.abort(c.task, c.in(2_s)));
  if (commits) planned->acknowledged = sites_.world.now();
  ++judge_.reached[commits ? "transactions committed" : "transactions aborted"];
  return {};
}

// After an error a transaction stays open until the next init(), or until its timeout.
void Programs::run_pipeline(Client& c) {
  client::ProducerOptions options;
  options.codec = c.draws.hits(1, 4, "compressed") ? Codec::kSnappy : Codec::kNone;
  options.linger = 1_ms;
  options.request_timeout = 1_s;
  options.delivery_timeout = 2_s;
  options.create_topics = false;
  if (sites_.scenario.transactions == 0) {
    client::Producer producer(c.at(kEast), options);
    while (rest(c, 2)) (void)commit(c, producer);
    return producer.close(c.task);
  }
  client::TransactionalProducer producer(c.at(kEast),
                                         {.id = kGroup, .timeout = 1'500_ms, .producer = options});
  for (bool is_ready = false; rest(c, 1);)
    is_ready = (is_ready || producer.init(c.task, c.in(2_s))) && transact(c, producer);
  producer.close(c.task);
}

Result<int32_t> Programs::register_schema(Client& c, Site site, const std::string& name) {
  registry::Registry registry(
      c.runtime, [this, site] { return sites_.cluster(site).bootstrap(); }, kSchemas);
  registry::Access access;
  access.deadline = c.in(3_s);
  access.readable = [](Task&, registry::Access::Subjects all, registry::Asking) { return all; };
  access.audit_refusal = access.audit_change = [](const std::string&) {};
  registry::Registration wanted;
  wanted.definition.text = fmt::format(R"({{"type":"fixed","name":"{}","size":1}})", name);
  registry.start();
  const auto added = registry.add(c.task, access, name, wanted);
  registry.stop(c.task);
  if (!added) return fail(Errc::kUnavailable, added.error().message);
  return added->id;
}

Result<> Programs::await_history(Client& c, const PartitionKey& key, Offset end) {
  const Topic& topic = judge_.topics[key.topic];
  while (judge_.log(key).end < end && !topic.is_doomed) TRY(c.sleep(50_ms));
  return topic.is_doomed ? fail(Errc::kNotFound, "the topic is deleted") : Result<>();
}

Result<Offset> Programs::read(Client& c, const PartitionKey& key, Offset from, bool committed) {
  protocol::FetchRequest request;
  request.max_wait_ms = c.draws.hits(1, 8, "no wait") ? 0 : 500;
  request.min_bytes = 1;
  request.max_bytes = c.draws.hits(1, 8, "the smallest fetch") ? 1 : 1 << 20;
  if (committed) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.topics.emplace_back().topic_id = key.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.partition = key.partition;
  asked.current_leader_epoch = newest_epoch_of(judge_.log(key));
  asked.fetch_offset = from;
  asked.partition_max_bytes = request.max_bytes;
  const Site site = judge_.topics[key.topic].site;
  if (sites_.settings.on("tier.racks"))
    request.rack_id = std::to_string(sites_.scenario.seed % sites_.cluster(site).broker_count());
  auto answer = TRY(ask_leader(c, key, request, INT16_MAX));
  TRY(client::check_code(answer.error_code, "a fetch"));
  if (const BrokerId near = answer.responses.at(0).partitions.at(0).preferred_read_replica;
      near != kNoBroker) {
    if (!c.at(site).brokers().contains(near)) TRY(c.at(site).refresh(c.task, {}, c.in(1_s)));
    const auto connection = TRY(c.at(site).connect(c.task, near, c.in(1_s)));
    answer = TRY(connection->call(c.task, request, c.in(3_s)));
    TRY(client::check_code(answer.error_code, "a fetch in a rack"));
    ++judge_.reached["reads in a rack"];
  }
  const auto& told = answer.responses.at(0).partitions.at(0);
  if (told.error_code == protocol::ErrorCode::kOffsetOutOfRange && from >= judge_.log(key).start)
    judge_.blame(violated(kSameAnswers, "a fetch is told that offset {} is gone", from.value),
                 &key);
  TRY(client::check_code(told.error_code,
                         fmt::format("{} at {}", name_for(key).text(), from.value)));
  std::vector<client::AbortedRange> aborted;
  if (told.aborted_transactions)
    for (const auto& each : *told.aborted_transactions)
      aborted.push_back({each.producer_id, each.first_offset});
  const Slice batches = told.records.flat();
  const auto fetched = client::read_fetched(batches, from, aborted);
  if (!fetched) {
    judge_.blame(violated(kSameAnswers, "a fetch is damaged: {}", fetched.error().text()), &key);
    return from;
  }
  TRY(await_history(c, key, fetched->next));
  judge_.check_read(key, from, *fetched, committed);
  return fetched->next;
}

Result<> Programs::look_up(Client& c, const PartitionKey& key) {
  const Branch& log = judge_.log(key);
  const Offset end = log.end;
  const Item* item = log.find(Offset(c.draws.draw_between(0, end.value, "whose time")));
  const int64_t time = item != nullptr && c.draws.hits(1, 2, "by time")
                           ? *item->record.timestamp_ms + c.draws.draw_between(0, 1, "later")
                           : c.draws.draw_between(-6, -2, "which offset");
  const protocol::ListOffsetsRequest request{
      .topics = {{name_for(key).topic, {{key.partition, newest_epoch_of(log), time}}}},
      .timeout_ms = 2'000};
  const auto answer = TRY(ask_leader(c, key, request, INT16_MAX));
  const auto& told = answer.topics.at(0).partitions.at(0);
  TRY(client::check_code(told.error_code, "a lookup"));
  const bool names_record = time >= 0 || time == protocol::ListOffsetsTimestamp::kMaxTimestamp;
  TRY(await_history(c, key, names_record ? told.offset + 1 : end));
  judge_.check_lookup(key, time, told.offset, end);
  return {};
}

Result<> Programs::read_all(Client& c, const PartitionKey& key) {
  const Branch& log = judge_.log(key);
  const bool committed = c.draws.hits(2, 3, "read_committed");
  // Under a limit on the rate, a large record delays the next read for seconds.
  const Duration timeout = sites_.settings.on("tier.rate_bytes") ? 20_s : 2_s;
  Instant deadline = c.in(timeout);
  for (Offset next = log.owed_from(); next < log.end;) {
    const Offset from = std::exchange(next, TRY(read(c, key, next, committed)));
    if (next > from) deadline = c.in(timeout);
    if (next == from) TRY(c.sleep(20_ms));
    if (c.runtime.now() > deadline)
      return fail(Errc::kTimedOut, fmt::format("{} stops at {}", name_for(key).text(), from.value));
  }
  return look_up(c, key);
}

void Programs::run_reader(Client& c) {
  while (rest(c, 1)) {
    const bool at_west = !judge_.partitions(kWest).empty() && c.draws.hits(2, 3, "at west");
    const auto key = draw_partition(c, at_west ? kWest : kEast, false);
    if (!key || judge_.log(*key).owed_from() >= judge_.log(*key).end) continue;
    const Branch& log = judge_.log(*key);
    const Offset from(c.draws.draw_between(log.owed_from().value, log.end.value - 1, "offset"));
    if (c.draws.hits(1, 3, "a lookup"))
      (void)look_up(c, *key);
    else
      (void)read(c, *key, from, c.draws.hits(1, 2, "read_committed"));
  }
}

void Programs::work(Client& c, Site site, const std::string& topic,
                    const std::function<bool()>& goes_on) {
  client::ShareConsumer worker(c.at(site),
                               {.group = kJobs, .topics = {topic}, .request_timeout = 2_s});
  while (goes_on()) {
    const auto polled = worker.poll(c.task, is_stopped_ ? 50 : 3, c.in(300_ms));
    if (!polled && !c.sleep(100_ms)) break;
    for (const auto& some : polled.value_or(std::vector<client::SharedRecords>())) {
      const PartitionKey key{some.topic_id, some.from.partition};
      if (some.records.empty() || !await_history(c, key, some.records.back().offset + 1)) continue;
      judge_.check_read(key, kNoOffset, {some.records, kNoOffset}, /*committed=*/true);
      for (const client::ConsumedRecord& record : some.records) {
        judge_.log(key).delivered.insert(record.offset);
        if (record.offset < judge_.log(key).table.local_start) ++judge_.reached["cold jobs"];
      }
      (void)worker.acknowledge(some, client::AcknowledgeType::kAccept);
    }
  }
  (void)worker.leave(c.task, c.in(500_ms));
  worker.close(c.task);
}

// It is slower than the writers, so that its jobs become cold.
void Programs::run_worker(Client& c) {
  work(c, kEast, kOrders, [&] { return rest(c, 3); });
}

}  // namespace taffrail::sim::tiers
