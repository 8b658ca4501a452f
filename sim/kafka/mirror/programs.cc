#include "sim/kafka/mirror/programs.h"

#include "controller/controller.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/offset_commit.h"
#include "registry/registry.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim::mirrors {
namespace {

constexpr int64_t kMonthMs = 30LL * 86'400'000;

client::ProducerOptions draw_producer(Client& c) {
  client::ProducerOptions options;
  options.codec = c.draws.hits(1, 4, "compressed") ? Codec::kSnappy : Codec::kNone;
  options.linger = 1_ms;
  options.request_timeout = 1_s;
  options.delivery_timeout = 2_s;
  options.create_topics = false;
  return options;
}

// Sends a request to the partition's leader, which is looked up again unless `take` succeeds.
template <class Request, class Take>
Result<Offset> ask_leader(Client& c, Site site, const client::TopicPartition& of,
                          const Request& request, int16_t version, Take take) {
  if (const client::TopicView* known = c.at(site).find_topic(of.topic);
      known && !known->find(of.partition))
    TRY(c.at(site).refresh(c.task, {of.topic}, c.in(1_s)));
  const client::LeaderView leader = TRY(c.at(site).leader(c.task, of, c.in(1_s)));
  const auto ask = [&]() -> Result<Offset> {
    const auto connection = TRY(c.at(site).connect(c.task, leader.broker, c.in(1_s)));
    return take(TRY(connection->call(c.task, request, c.in(2_s), version)));
  };
  const Result<Offset> answer = ask();
  if (!answer) c.at(site).forget_leader(of, leader.epoch);
  return answer;
}

Result<Offset> produce(Client& c, Site site, const client::TopicPartition& to, Slice batch) {
  return ask_leader(c, site, to, produce_request(to, std::move(batch)), 12,
                    [&](const protocol::ProduceResponse& answer) -> Result<Offset> {
                      const auto& told = answer.responses.at(0).partition_responses.at(0);
                      TRY(client::check_code(told.error_code, to.text()));
                      return told.base_offset;
                    });
}

}  // namespace

void Programs::start(Site site) {
  const auto spawn = [this, site, life = ++life_](const char* name, auto program) {
    ++running_;
    sites_.spawn(name, [=, this](Client& c) {
      (this->*program)(c, site, life);
      --running_;
    });
  };
  spawn("sites/writer", &Programs::run_writer);
  spawn("sites/pipeline",
        sites_.scenario.transactions > 0 ? &Programs::run_transactions : &Programs::run_pipeline);
  spawn("sites/reader", &Programs::run_reader);
  if (sites_.settings.on("mirror.schemas")) spawn("sites/registrar", &Programs::run_registrar);
}

Result<> Programs::drain(Client& c) {
  stop();
  while (running_ > 0) TRY(c.sleep(20_ms));
  return {};
}

// The operator may work long after the heal, and the programs then slow down.
bool Programs::rest(Client& c, uint64_t life, int64_t pauses) {
  const Scenario& scenario = sites_.scenario;
  const int64_t lateness = 1 + sites_.world.now().ns / scenario.length.ns;
  const Duration mean = scenario.length * pauses * lateness / std::max(scenario.operations, 1u);
  const Instant end = c.in(Duration{c.draws.draw_between(1, 2 * mean.ns, "pause")});
  while (life == life_ && c.runtime.now() < end)
    if (!c.sleep(std::min(end - c.runtime.now(), 100_ms))) return false;
  return life == life_;
}

void Programs::on_send(uint64_t id, const client::TopicPartition&, const client::Record& record) {
  if (record.value) values_[id] = *record.value;
}

void Programs::on_ack(uint64_t id, const client::TopicPartition& to, Offset offset) {
  if (values_.contains(id)) judge_.see_ack(values_[id], to, offset);
}

void Programs::on_fail(uint64_t id, const client::TopicPartition&, const Error&) {
  if (values_.contains(id)) judge_.see_outcome(values_[id], false);
}

// Orders are older than the default retention.
client::Record Programs::draw_record(Client& c, Site site, const std::string& topic) {
  const uint64_t key = c.draws.draw(c.draws.hits(1, 2, "a hot key") ? 2 : 8, "key");
  const uint64_t size = c.draws.draw(200, "size");
  return {.key = std::to_string(key),
          .value = fmt::format("{} {} {}", name_of(site), ++next_value_, std::string(size, '.')),
          .timestamp_ms = c.runtime.wall_now().ms - (topic == kOrders ? kMonthMs : 0)};
}

client::TopicPartition Programs::draw_partition(Client& c, Site site) {
  if (judge_.find(site, kTable) != nullptr && c.draws.hits(1, 2, "the table")) return {kTable, 0};
  const TopicHistory* orders = judge_.find(site, kOrders);
  const int32_t last = orders == nullptr ? 0 : orders->partitions - 1;
  return {kOrders, static_cast<int32_t>(c.draws.draw_between(0, last, "partition"))};
}

void Programs::run_writer(Client& c, Site site, uint64_t life) {
  client::Producer producer(c.at(site), draw_producer(c), this);
  while (rest(c, life, 1)) {
    const client::TopicPartition to = draw_partition(c, site);
    for (int64_t left = c.draws.draw_between(1, 4, "records"); left > 0; --left) {
      client::Record record = draw_record(c, site, to.topic);
      if (to.topic == kTable && c.draws.hits(1, 3, "a tombstone")) record.value.reset();
      if (!producer.send(c.task, to.topic, to.partition, record, next_value_, c.in(500_ms))) break;
    }
    // A program with the wrong address must not change the copy.
    const TopicHistory* copy = judge_.find(other(site), to.topic);
    if (c.draws.hits(1, 20, "the wrong site") && copy != nullptr && copy->follows())
      (void)write(c, other(site), to);
  }
  (void)producer.flush(c.task, c.in(500_ms));
  producer.close(c.task);
}

Result<> Programs::write(Client& c, Site site, const client::TopicPartition& to, int64_t records) {
  BatchBuilder batch;
  client::Record last;
  for (int64_t i = 0; i < records; ++i) {
    last = draw_record(c, site, to.topic);
    batch.add(*last.timestamp_ms, *last.key, *last.value);
  }
  const Offset base = TRY(produce(c, site, to, batch.finish()));
  judge_.see_ack(*last.value, to, base + (records - 1));
  return {};
}

Result<Offset> Programs::write_key(Client& c, Site site, const std::string& topic,
                                   const std::string& key, bool is_deleted) {
  const client::Record record = draw_record(c, site, topic);
  BatchBuilder batch;
  batch.add(*record.timestamp_ms, as_bytes(key),
            is_deleted ? std::nullopt : std::optional(as_bytes(*record.value)));
  const Offset offset = TRY(produce(c, site, {topic, 0}, batch.finish()));
  if (!is_deleted) judge_.see_ack(*record.value, {topic, 0}, offset);
  return offset;
}

// By the older protocol, a partition joins the transaction before it can refuse the batch.
Result<> Programs::transact_at_copy(Client& c, Site site) {
  return transact_key(c, site, kOrders, "0", /*commits=*/false);
}

Result<> Programs::transact_key(Client& c, Site site, const std::string& topic,
                                const std::string& key, bool commits) {
  client::TransactionalProducer producer(c.at(site),
                                         {"stray", commits ? 10_s : 1_s, 1, draw_producer(c)});
  const auto attempt = [&]() -> Result<> {
    TRY(producer.init(c.task, c.in(2_s)));
    TRY(producer.begin());
    client::Record record = draw_record(c, site, topic);
    record.key = key;
    TRY(producer.send(c.task, topic, 0, record, 0, c.in(1_s)));
    return commits ? producer.commit(c.task, c.in(2_s)) : producer.abort(c.task, c.in(2_s));
  };
  const Result<> done = attempt();
  producer.close(c.task);
  return done;
}

Result<> Programs::write_as_twin(Client& c, Site site, const client::Record& record) {
  BatchBuilder batch({.producer_id = ProducerId(1'000'000),
                      .producer_epoch = ProducerEpoch(0),
                      .base_sequence = Sequence(0)});
  batch.add(*record.timestamp_ms, *record.key, *record.value);
  const Offset base = TRY(produce(c, site, {kOrders, 0}, batch.finish()));
  judge_.see_ack(*record.value, {kOrders, 0}, base);
  return {};
}

template <class Producer>
Result<std::vector<std::string>> Programs::write_outputs(Client& c, Site site, Producer& producer) {
  std::vector<std::string> values;
  for (int64_t left = c.draws.draw_between(1, 2, "outputs"); left > 0; --left) {
    const client::TopicPartition to = draw_partition(c, site);
    const client::Record record = draw_record(c, site, to.topic);
    const client::Delivery sent =
        TRY(producer.send(c.task, to.topic, to.partition, record, next_value_, c.in(1_s)));
    TRY(sent.wait(c.task));
    values.push_back(*record.value);
  }
  return values;
}

// The pipeline stands for one that has read its input to the end.
Result<size_t> Programs::plan_commit(Site site, std::vector<std::string> outputs) {
  const TopicHistory* input = judge_.find(site, kOrders);
  if (input == nullptr) return fail(Errc::kNotFound, "the pipeline has no input");
  int64_t since = input->mirror.since;
  SimCluster& cluster = sites_.cluster(site);
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    const TopicRecord* known = cluster.node(i)->controller()->image().find_topic(input->id);
    if (known == nullptr || known->mirror.since != since) since = 0;
  }
  judge_.commits.push_back(
      {site, judge_.log({input->id, 0}).end, sites_.world.now(), std::move(outputs), since});
  return judge_.commits.size() - 1;
}

Result<> Programs::commit(Client& c, Site site, std::vector<std::string> outputs) {
  const size_t index = TRY(plan_commit(site, std::move(outputs)));
  protocol::OffsetCommitRequest request{.group_id = kGroup};
  request.topics.push_back({kOrders,
                            judge_.find(site, kOrders)->id,
                            {{0, judge_.commits[index].offset, -1, std::to_string(index)}}});
  client::CoordinatorLink link(c.at(site), kGroup);
  const auto answer = link.ask(c.task, request, c.in(2_s));
  link.close(c.task);
  if (!answer) return std::unexpected(answer.error());
  TRY(client::check_code(answer->topics.at(0).partitions.at(0).error_code, kGroup));
  judge_.commits[index].is_acknowledged = true;
  return {};
}

void Programs::run_pipeline(Client& c, Site site, uint64_t life) {
  client::Producer producer(c.at(site), draw_producer(c), this);
  while (rest(c, life, 2))
    if (const auto outputs = write_outputs(c, site, producer)) (void)commit(c, site, *outputs);
  producer.close(c.task);
}

Result<> Programs::transact(Client& c, Site site, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  const std::vector<std::string> outputs = TRY(write_outputs(c, site, producer));
  // An offset may be visible long before its outputs' markers are. Faults seldom bring that about.
  if (c.draws.hits(1, 4, "an early offset")) (void)commit(c, site, outputs);
  const size_t index = TRY(plan_commit(site, outputs));
  judge_.commits[index].is_atomic = true;
  TRY(producer.send_offsets(c.task, kGroup, {}, {{{kOrders, 0}, judge_.commits[index].offset}},
                            c.in(2_s), std::to_string(index)));
  const int64_t most_ms = c.draws.hits(1, 4, "a long transaction") ? 1'200 : 150;
  TRY(c.sleep(1_ms * c.draws.draw_between(0, most_ms, "open for")));
  const bool commits = c.draws.hits(3, 4, "it commits");
  TRY(commits ? producer.commit(c.task, c.in(2_s)) : producer.abort(c.task, c.in(2_s)));
  for (const std::string& value : outputs) judge_.see_outcome(value, commits);
  judge_.commits[index].is_acknowledged = commits;
  ++judge_.reached[commits ? "transactions committed" : "transactions aborted"];
  return {};
}

// After an error the transaction stays open until the next init(), or until its timeout.
void Programs::run_transactions(Client& c, Site site, uint64_t life) {
  client::TransactionalProducer producer(
      c.at(site), {.id = kGroup, .timeout = 1'500_ms, .producer = draw_producer(c)}, this);
  for (bool is_ready = false; rest(c, life, 1);)
    is_ready = (is_ready || producer.init(c.task, c.in(2_s))) && transact(c, site, producer);
  producer.close(c.task);
}

Result<> Programs::register_schema(Client& c, Site site) {
  registry::Registry registry(
      c.runtime, [this, site] { return sites_.cluster(site).bootstrap(); }, kSchemas);
  registry::Access access;
  access.deadline = c.in(3_s);
  access.readable = [](Task&, registry::Access::Subjects all, registry::Asking) { return all; };
  access.audit_refusal = access.audit_change = [](const std::string&) {};
  const std::string name = fmt::format("{}{}", name_of(site), ++next_value_);
  registry::Registration wanted;
  wanted.definition.text = fmt::format(R"({{"type":"fixed","name":"{}","size":1}})", name);
  registry.start();
  const auto added = registry.add(c.task, access, name, wanted);
  registry.stop(c.task);
  if (!added) return fail(Errc::kUnavailable, added.error().message);
  judge_.see_schema(added->id, name);
  return {};
}

// A registry would create its topic again at an old primary.
void Programs::run_registrar(Client& c, Site site, uint64_t life) {
  while (rest(c, life, 3))
    if (judge_.find(site, kSchemas) != nullptr) (void)register_schema(c, site);
}

Result<Offset> Programs::read(Client& c, const PartitionKey& key, Offset from, bool committed,
                              int32_t bytes) {
  const TopicHistory& topic = judge_.topics().at(key.topic);
  protocol::FetchRequest request;
  request.max_wait_ms = 0;
  request.max_bytes = bytes;
  if (committed) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.topics.emplace_back().topic_id = key.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.partition = key.partition;
  asked.fetch_offset = from;
  asked.partition_max_bytes = bytes;
  const auto take = [&](const protocol::FetchResponse& answer) -> Result<Offset> {
    TRY(client::check_code(answer.error_code, topic.name));
    const auto& told = answer.responses.at(0).partitions.at(0);
    TRY(client::check_code(told.error_code, topic.name));
    std::vector<client::AbortedRange> aborted;
    if (told.aborted_transactions)
      for (const auto& each : *told.aborted_transactions)
        aborted.push_back({each.producer_id, each.first_offset});
    const Slice batches = told.records.flat();
    const client::Fetched fetched = TRY(client::read_fetched(batches, from, aborted));
    judge_.see_read(key, from, fetched, committed);
    if (fetched.next > from) return fetched.next;
    return fail(Errc::kUnavailable,
                fmt::format("reading {}-{} at {} stops at offset {}", topic.name, key.partition,
                            name_of(topic.site), from.value));
  };
  return ask_leader(c, topic.site, {topic.name, key.partition}, request, INT16_MAX, take);
}

Result<> Programs::read_all(Client& c, const PartitionKey& key, bool committed) {
  const LogHistory& log = judge_.log(key).present();
  const int32_t bytes = c.draws.hits(1, 8, "the smallest fetch") ? 1 : 1 << 20;
  // A copy that has stopped may never get the marker of its last transaction.
  const auto end = [&] {
    for (const auto& [at, item] : log.items)
      if (committed && log.state.stop != MirrorStop::kNone && item.fate == Item::Fate::kOpen)
        return at;
    return log.end;
  };
  for (Offset next = log.start; next < end();) next = TRY(read(c, key, next, committed, bytes));
  return {};
}

void Programs::run_reader(Client& c, Site site, uint64_t life) {
  while (rest(c, life, 2)) {
    const Site from = c.draws.hits(1, 4, "at the primary") ? site : other(site);
    const client::TopicPartition of = draw_partition(c, from);
    const TopicHistory* topic = judge_.find(from, of.topic);
    if (topic == nullptr) continue;
    const PartitionKey key{topic->id, of.partition};
    const LogHistory& log = judge_.log(key);
    if (log.start == log.end) continue;
    const Offset offset(c.draws.draw_between(log.start.value, log.end.value - 1, "offset"));
    const bool committed = c.draws.hits(1, 2, "read_committed");
    (void)read(c, key, offset, committed, c.draws.hits(1, 4, "the smallest fetch") ? 1 : 1 << 20);
  }
}

}  // namespace taffrail::sim::mirrors
