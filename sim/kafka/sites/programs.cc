// The programs that write.
#include "sim/kafka/sites/programs.h"

#include "client/admin/cluster_admin.h"
#include "controller/controller.h"
#include "controller/tier/archive.h"
#include "protocol/messages/offset_commit.h"
#include "registry/registry.h"
#include "sim/kafka/mirror/judge.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim::sites {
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

void add_record(BatchBuilder& batch, const client::Record& record) {
  batch.add(*record.timestamp_ms, as_bytes(*record.key),
            record.value ? std::optional(as_bytes(*record.value)) : std::nullopt);
}

}  // namespace

void Programs::start(Site site) {
  const auto spawn = [this, life = Life{site, ++life_}](const char* name, auto program) {
    ++running_;
    sites_.spawn(name, [=, this](Client& c) {
      (this->*program)(c, life);
      --running_;
    });
  };
  spawn("sites/writer", &Programs::run_writer);
  spawn("sites/pipeline", &Programs::run_pipeline);
  spawn("sites/reader", &Programs::run_reader);
  if (sites_.settings.on("mirror.schemas")) spawn("sites/registrar", &Programs::run_registrar);
  if (sites_.settings.on("tier.queue")) spawn("sites/worker", &Programs::run_worker);
  if (sites_.settings.on("tier.relay")) spawn("sites/relayer", &Programs::run_relayer);
  if (sites_.settings.on("tier.quota")) spawn("sites/limited", &Programs::run_limited);
}

// Its requests may fail for many reasons, such as a site without a bucket.
void Programs::run_relayer(Client& c, Life life) {
  const std::string interval =
      std::to_string(std::max<int64_t>(sites_.settings.get("tier.relay"), 10));
  bool has_interval = false;
  while (rest(c, life, 5)) {
    has_interval = has_interval ||
                   client::ClusterAdmin(c.at(life.site))
                       .alter_configs(c.task, {}, {{std::string(kRelayIntervalConfig), interval}},
                                      c.in(500_ms));
    const Result<PartitionKey> key = draw_partition(c, life.site, c.draws.hits(1, 3, "any topic"));
    if (!has_interval || !key) continue;
    const char* value = c.draws.hits(1, 6, "off") ? "false" : "true";
    (void)client::Admin(c.at(life.site))
        .alter_topic(c.task, name_for(*key).topic, {{std::string(kRelayConfig), value}},
                     c.in(500_ms));
  }
}

Result<> Programs::drain(Client& c) {
  stop();
  while (running_ > 0) TRY(c.sleep(20_ms));
  return {};
}

// The operators may work long after the heal, and the programs then slow down.
bool Programs::rest(Client& c, Life life, int64_t pauses) {
  const Scenario& scenario = sites_.scenario;
  const int64_t lateness = 1 + 2 * (sites_.world.now().ns / scenario.length.ns);
  const Duration mean = scenario.length * pauses * lateness / std::max(scenario.operations, 1U);
  const Instant end = c.in(Duration{c.draws.draw_between(1, 2 * mean.ns, "pause")});
  while (life.number == life_ && c.runtime.now() < end)
    if (!c.sleep(std::min(end - c.runtime.now(), 100_ms))) return false;
  return life.number == life_;
}

void Programs::on_send(uint64_t id, const client::TopicPartition&, const client::Record& record) {
  if (record.value) values_[id] = beginning_of(*record.value);
}

void Programs::on_ack(uint64_t id, const client::TopicPartition& to, Offset offset) {
  if (values_.contains(id)) history_.see_ack(values_[id], to, offset);
}

void Programs::on_fail(uint64_t id, const client::TopicPartition&, const Error&) {
  if (values_.contains(id)) history_.see_outcome(values_[id], false);
}

// Unless the run has backups, orders are older than the default retention.
client::Record Programs::draw_record(Client& c, Site site, const std::string& topic) {
  const uint64_t key = c.draws.draw(c.draws.hits(1, 2, "a hot key") ? 2 : 8, "key");
  const bool is_large = is_of_programs(topic) && c.draws.hits(1, 200, "a large one");
  const uint64_t size = c.draws.draw(is_large ? 40'000 : 200, "size");
  const int64_t age_ms = has_backups(sites_.scenario) ? c.draws.draw_between(0, 500, "age")
                         : topic == kOrders           ? kMonthMs
                                                      : 0;
  return {.key = std::to_string(key),
          .value = fmt::format("{} {} {}", name_of(site), ++next_value_, std::string(size, '.')),
          .timestamp_ms = c.runtime.wall_now().ms - age_ms};
}

Result<PartitionKey> Programs::draw_partition(Client& c, Site site, bool is_any) {
  std::vector<PartitionKey> keys = history_.partitions(site);
  std::erase_if(keys, [&](const PartitionKey& key) {
    const std::string& name = history_.topics[key.topic].name;
    return !is_any && name != kOrders && name != kTable;
  });
  if (keys.empty()) return fail(Errc::kNotFound, "the site has no topic");
  return keys[c.draws.draw(keys.size(), "partition")];
}

Result<std::shared_ptr<client::KafkaConnection>> Programs::reach_leader(Client& c,
                                                                        const PartitionKey& key) {
  const Site site = history_.topics[key.topic].site;
  const std::optional<uint32_t> leader = sites_.cluster(site).leader_of(key);
  if (!leader) return fail(Errc::kUnavailable, name_for(key).text() + " has no leader");
  if (auto known = c.at(site).connect(c.task, id_of_broker(*leader), c.in(1_s))) return known;
  TRY(c.at(site).refresh(c.task, {}, c.in(1_s)));
  return c.at(site).connect(c.task, id_of_broker(*leader), c.in(1_s));
}

Result<Offset> Programs::produce(Client& c, const PartitionKey& key, Slice batch,
                                 const client::Record& last, int64_t records) {
  const auto leader = TRY(reach_leader(c, key));
  const auto answer =
      TRY(leader->call(c.task, produce_request(name_for(key), std::move(batch)), c.in(3_s), 12));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  TRY(client::check_code(told.error_code, name_for(key).text()));
  if (last.value) history_.see_ack(*last.value, name_for(key), told.base_offset + (records - 1));
  return told.base_offset;
}

Result<> Programs::write(Client& c, const PartitionKey& key, int64_t records, size_t least_bytes) {
  const Topic& topic = history_.topics[key.topic];
  BatchBuilder batch;
  client::Record last;
  for (int64_t i = 0; i < records; ++i) {
    last = draw_record(c, topic.site, topic.name);
    last.value->resize(std::max(last.value->size(), least_bytes), '.');
    if (topic.name == kTable && c.draws.hits(1, 4, "a tombstone")) last.value.reset();
    add_record(batch, last);
  }
  TRY(produce(c, key, batch.finish(), last, records));
  return {};
}

Result<Offset> Programs::write_key(Client& c, const PartitionKey& key, const std::string& name,
                                   bool is_deleted) {
  client::Record record = draw_record(c, history_.topics[key.topic].site, name_for(key).topic);
  record.key = name;
  if (is_deleted) record.value.reset();
  BatchBuilder batch;
  add_record(batch, record);
  return produce(c, key, batch.finish(), record, 1);
}

Result<> Programs::write_as_twin(Client& c, const PartitionKey& key, const client::Record& record) {
  BatchBuilder batch({.producer_id = ProducerId(1'000'000),
                      .producer_epoch = ProducerEpoch(0),
                      .base_sequence = Sequence(0)});
  add_record(batch, record);
  TRY(produce(c, key, batch.finish(), record, 1));
  return {};
}

void Programs::run_writer(Client& c, Life life) {
  client::Producer producer(c.at(life.site), draw_producer(c), this);
  while (rest(c, life, 1)) {
    const bool is_plain = c.draws.hits(1, 3, "without a producer id");
    const Result<PartitionKey> key = draw_partition(c, life.site, is_plain);
    if (!key) continue;
    const client::TopicPartition to = name_for(*key);
    if (!is_of_programs(to.topic) || to.topic == kSchemas || to.topic.ends_with(kSingle)) continue;
    int64_t left = c.draws.draw_between(1, 4, "records");
    if (is_plain) (void)write(c, *key, std::exchange(left, 0));
    for (; left > 0; --left) {
      client::Record record = draw_record(c, life.site, to.topic);
      if (to.topic == kTable && c.draws.hits(1, 3, "a tombstone")) record.value.reset();
      if (!producer.send(c.task, to.topic, to.partition, record, next_value_, c.in(500_ms))) break;
    }
    // A program with the wrong address must not change the copy.
    const Topic* copy = history_.find(other(life.site), to.topic);
    if (c.draws.hits(1, 20, "the wrong site") && copy != nullptr && copy->follows())
      (void)write(c, {copy->id, to.partition});
  }
  (void)producer.flush(c.task, c.in(500_ms));
  producer.close(c.task);
}

Result<> Programs::transact_key(Client& c, Site site, const std::string& topic,
                                const std::string& key, bool commits) {
  client::TransactionalProducer producer(
      c.at(site), {"stray-" + topic, commits ? 10_s : 1_s, 1, draw_producer(c)});
  const auto attempt = [&]() -> Result<> {
    TRY(producer.init(c.task, c.in(2_s)));
    TRY(producer.begin());
    client::Record record = draw_record(c, site, topic);
    record.key = key;
    TRY(producer.send(c.task, topic, 0, record, 0, c.in(1_s)));
    return commits ? producer.commit(c.task, c.in(2_s)) : producer.abort(c.task, c.in(2_s));
  };
  Result<> done = attempt();
  producer.close(c.task);
  return done;
}

template <class Producer>
Result<std::vector<std::string>> Programs::write_outputs(Client& c, Site site, Producer& producer) {
  std::vector<std::string> values;
  for (int64_t left = c.draws.draw_between(1, 3, "outputs"); left > 0; --left) {
    const client::TopicPartition to = name_for(TRY(draw_partition(c, site, /*is_any=*/false)));
    const client::Record record = draw_record(c, site, to.topic);
    const client::Delivery sent =
        TRY(producer.send(c.task, to.topic, to.partition, record, next_value_, c.in(1_s)));
    TRY(sent.wait(c.task));
    values.push_back(beginning_of(*record.value));
  }
  return values;
}

// The pipeline stands for one that has read its input to the end.
Result<size_t> Programs::plan_commit(Site site, std::vector<std::string> outputs) {
  const Topic* input = history_.find(site, kOrders);
  if (input == nullptr) return fail(Errc::kNotFound, "the pipeline has no input");
  int64_t since = input->mirror.since;
  SimCluster& cluster = sites_.cluster(site);
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    const TopicRecord* known = cluster.node(i)->controller()->image().find_topic(input->id);
    if (known == nullptr || known->mirror.since != since) since = 0;
  }
  history_.commits.push_back(
      {site, history_.log({input->id, 0}).end, sites_.world.now(), std::move(outputs), since});
  return history_.commits.size() - 1;
}

Result<> Programs::commit(Client& c, Site site, std::vector<std::string> outputs) {
  const size_t index = TRY(plan_commit(site, std::move(outputs)));
  protocol::OffsetCommitRequest request{.group_id = kGroup};
  request.topics.push_back({kOrders,
                            history_.find(site, kOrders)->id,
                            {{0, history_.commits[index].offset, -1, std::to_string(index)}}});
  client::CoordinatorLink link(c.at(site), kGroup);
  const auto answer = link.ask(c.task, request, c.in(2_s));
  link.close(c.task);
  if (!answer) return std::unexpected(answer.error());
  TRY(client::check_code(answer->topics.at(0).partitions.at(0).error_code, kGroup));
  history_.commits[index].acknowledged = sites_.world.now();
  return {};
}

Result<> Programs::transact(Client& c, Site site, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  const std::vector<std::string> outputs = TRY(write_outputs(c, site, producer));
  // An offset may be visible long before its outputs' markers are. Faults seldom bring that about.
  if (!has_store(sites_.scenario) && c.draws.hits(1, 4, "an early offset"))
    (void)commit(c, site, outputs);
  const size_t index = TRY(plan_commit(site, outputs));
  Commit& planned = history_.commits[index];
  planned.is_atomic = true;
  TRY(producer.send_offsets(c.task, kGroup, {}, {{{kOrders, 0}, planned.offset}}, c.in(2_s),
                            std::to_string(index)));
  const int64_t most_ms = c.draws.hits(1, 4, "a long transaction") ? 1'200 : 150;
  TRY(c.sleep(1_ms * c.draws.draw_between(0, most_ms, "open for")));
  const bool commits = c.draws.hits(2, 3, "it commits");
  TRY(commits ? producer.commit(c.task, c.in(2_s)) : producer.abort(c.task, c.in(2_s)));
  for (const std::string& value : outputs) history_.see_outcome(value, commits);
  if (commits) planned.acknowledged = sites_.world.now();
  ++history_.reached[commits ? "transactions committed" : "transactions aborted"];
  return {};
}

// After an error a transaction stays open until the next init(), or until its timeout.
void Programs::run_pipeline(Client& c, Life life) {
  const Site site = life.site;
  if (sites_.scenario.transactions == 0) {
    client::Producer producer(c.at(site), draw_producer(c), this);
    while (rest(c, life, 2))
      if (const auto outputs = write_outputs(c, site, producer)) (void)commit(c, site, *outputs);
    return producer.close(c.task);
  }
  client::TransactionalProducer producer(
      c.at(site), {.id = kGroup, .timeout = 1'500_ms, .producer = draw_producer(c)}, this);
  for (bool is_ready = false; rest(c, life, 1);)
    is_ready = (is_ready || producer.init(c.task, c.in(2_s))) && transact(c, site, producer);
  producer.close(c.task);
}

Result<int32_t> Programs::register_schema(Client& c, Site site, std::string name) {
  registry::Registry registry(
      c.runtime, [this, site] { return sites_.cluster(site).bootstrap(); }, kSchemas);
  registry::Access access;
  access.deadline = c.in(3_s);
  access.readable = [](Task&, registry::Access::Subjects all, registry::Asking) { return all; };
  access.audit_refusal = access.audit_change = [](const std::string&) {};
  if (name.empty()) name = fmt::format("{}{}", name_of(site), ++next_value_);
  registry::Registration wanted;
  wanted.definition.text = fmt::format(R"({{"type":"fixed","name":"{}","size":1}})", name);
  registry.start();
  const auto added = registry.add(c.task, access, name, wanted);
  registry.stop(c.task);
  if (!added) return fail(Errc::kUnavailable, added.error().message);
  if (sites_.mirrors) sites_.mirrors->see_schema(site, added->id, name);
  return added->id;
}

// A registry would create its topic again at an old primary.
void Programs::run_registrar(Client& c, Life life) {
  while (rest(c, life, 3))
    if (history_.find(life.site, kSchemas) != nullptr) (void)register_schema(c, life.site);
}

}  // namespace taffrail::sim::sites
