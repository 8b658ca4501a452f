#include "sim/kafka/workloads/pipeline.h"

#include "client/admin/cluster_admin.h"
#include "client/consumer/consumer_member.h"
#include "client/producer/transactional_producer.h"
#include "sim/kafka/audit/items.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {
namespace {

using client::TopicPartition;

constexpr int32_t kPipelinePartitions = 2;

// An output record has the key of its input, and the input's place as its value.
std::string place_of_input(int32_t partition, Offset offset) {
  return fmt::format("{}@{}", partition, offset.value);
}

class Pipeline final : public ClientActivity {
 public:
  Pipeline(SimCluster& cluster, Audit& audit, const DrawnOptions& options)
      : ClientActivity(cluster, kFirstPipelineStream, options.length),
        audit_(audit),
        options_(options),
        slowness_((audit.evidence().round_trip + audit.evidence().sync) * 10) {}

  void start() override;
  std::optional<Violation> finish() override;
  void stop() override {
    ClientActivity::stop();
    is_over_ = true;
  }
  std::vector<Violation> judge() override {
    if (Verdict wrong = check_pipeline(audit_.evidence(), is_drained_)) return {*std::move(wrong)};
    return {};
  }

 private:
  struct Worker {
    client::TransactionalOptions producer;
    client::GroupMemberOptions member;
    bool is_classic = true;
  };

  bool is_troubled() const { return world_.now() < Instant{} + options_.length; }
  client::TransactionalOptions draw_producer(Stream& draws, std::string id) const;
  void set_up(Client& c);
  void feed(Client& c);
  void work(Client& c, Worker worker);
  template <class Member>
  void run_instance(Client& c, const Worker& worker);
  template <class Member>
  Result<> process(Client& c, Member& member, client::TransactionalProducer& producer);
  void read_output(Client& c);
  bool has_drained();

  Audit& audit_;
  const DrawnOptions options_;
  const Duration slowness_;  ///< What a transaction may take in this world.
  std::map<int32_t, Offset> processed_;
  bool is_created_ = false;
  bool is_fed_ = false;
  bool is_over_ = false;
  bool is_drained_ = false;
};

client::TransactionalOptions Pipeline::draw_producer(Stream& draws, std::string id) const {
  client::TransactionalOptions options{std::move(id)};
  options.timeout = Duration::from_ms(draws.draw_between(600, 2'000, "timeout")) + slowness_;
  options.version = static_cast<uint8_t>(draws.draw_between(1, 2, "version"));
  options.producer.codec = static_cast<Codec>(draws.draw(4, "codec"));
  options.producer.linger = 1_ms;
  options.producer.request_timeout = 1_s + slowness_;
  options.producer.delivery_timeout = 2_s + slowness_ * 2;
  options.producer.create_topics = false;
  return options;
}

void Pipeline::start() {
  spawn("pipeline/setup", [this](Client& c) { set_up(c); });
}

void Pipeline::set_up(Client& c) {
  client::NewTopic input{kPipelineInput, kPipelinePartitions, options_.replicas};
  // A broker whose clock has jumped back would refuse every record.
  input.configs = {{"retention.ms", "-1"},
                   {"message.timestamp.after.max.ms", std::to_string(INT64_MAX)}};
  client::NewTopic output = input;
  output.name = kPipelineOutput;
  output.configs["cleanup.policy"] = "compact";
  output.configs["min.cleanable.dirty.ratio"] = "0.1";
  output.configs["segment.ms"] = std::to_string(c.draws.draw_between(1, 400, "segment"));
  output.configs["delete.retention.ms"] = std::to_string(c.draws.draw(800, "tombstones"));
  if (c.draws.hits(1, 3, "a retention")) {
    output.configs["cleanup.policy"] = "compact,delete";
    output.configs["retention.ms"] = std::to_string(c.draws.draw_between(500, 2'000, "retention"));
  }
  if (!create(c, input) || !create(c, output)) return;
  is_created_ = true;
  const uint64_t protocols = c.draws.draw(5, "protocols");
  const int64_t count = c.draws.draw_between(2, 3, "workers");
  std::vector<Worker> workers;
  for (int64_t i = 0; i < count; ++i) {
    Worker& worker = workers.emplace_back();
    worker.producer = draw_producer(c.draws, fmt::format("worker-{}", i));
    worker.is_classic = protocols < 2 || (protocols == 4 && i == 0);
    worker.member = {std::string(kPipelineGroup), {kPipelineInput}};
    if (c.draws.hits(1, 3, "static")) worker.member.instance = worker.producer.id;
    worker.member.session_timeout = 700_ms + slowness_;
    worker.member.rebalance_timeout = 700_ms + slowness_ * 2;
    worker.member.heartbeat_interval = 200_ms;
    worker.member.request_timeout = 1_s + slowness_;
    worker.member.consumer.isolation = protocol::IsolationLevel::kReadCommitted;
    worker.member.consumer.partition_max_bytes = c.draws.hits(1, 2, "small fetches") ? 1 : 1 << 20;
    worker.member.consumer.request_timeout = 1_s + slowness_;
  }
  world_.after({}, [this, workers] {
    spawn("pipeline/feeder", [this](Client& feeder) { feed(feeder); });
    spawn("pipeline/reader", [this](Client& reader) { read_output(reader); });
    for (const Worker& worker : workers)
      spawn("pipeline/" + worker.producer.id, [this, worker](Client& own) { work(own, worker); });
  });
}

// The keys of the two input partitions differ, so the inputs of one key have an order.
void Pipeline::feed(Client& c) {
  client::TransactionalProducer producer(c.view, draw_producer(c.draws, "feeder"));
  const Duration pause = options_.length * 8 / std::max<int64_t>(options_.operations, 8);
  for (bool is_ready = false; rest(c, is_ready ? pause : 20_ms);) {
    is_ready = (is_ready || producer.init(c.task, c.in(2_s + slowness_))) && producer.begin();
    if (!is_ready) continue;
    for (int64_t left = c.draws.draw_between(1, 5, "records"); left > 0; --left) {
      const auto partition = static_cast<int32_t>(c.draws.draw(kPipelinePartitions, "partition"));
      const std::string key = fmt::format("{}/{}", partition, c.draws.draw(3, "key"));
      (void)producer.send(c.task, kPipelineInput, partition, {key, "input"}, 0, c.in(2_s));
    }
    const Instant deadline = c.in(2_s + slowness_);
    is_ready = (c.draws.hits(4, 5, "it commits") && producer.commit(c.task, deadline)) ||
               producer.abort(c.task, deadline);
  }
  producer.close(c.task);
  is_fed_ = true;
}

void Pipeline::work(Client& c, Worker worker) {
  while (!is_over_ && c.runtime.sleep_for(c.task, Duration::from_ms(c.draws.draw(200, "start")))) {
    if (worker.is_classic)
      run_instance<client::GroupMember>(c, worker);
    else
      run_instance<client::ConsumerMember>(c, worker);
  }
}

// After any failure the process ends. The next one starts from the committed offsets.
template <class Member>
void Pipeline::run_instance(Client& c, const Worker& worker) {
  client::TransactionalProducer producer(c.view, worker.producer);
  Member member(c.view, worker.member);
  Result<> alive = producer.init(c.task, c.in(2_s + slowness_));
  while (alive && !is_over_) alive = process(c, member, producer);
  if (!is_troubled() || c.draws.hits(2, 3, "it leaves")) {
    if (producer.in_transaction()) (void)producer.abort(c.task, c.in(1_s + slowness_));
    (void)member.leave(c.task, c.in(500_ms + slowness_));
  }
  member.close(c.task);
  producer.close(c.task);
}

template <class Member>
Result<> Pipeline::process(Client& c, Member& member, client::TransactionalProducer& producer) {
  const std::vector<client::Polled> polled = TRY(member.poll(c.task, c.in(100_ms)));
  const client::GroupPlace place = member.place();
  std::map<TopicPartition, Offset> positions;
  for (const TopicPartition& at : member.owned()) positions[at] = member.position(at);
  std::map<TopicPartition, Offset> offsets;
  for (const client::Polled& some : polled)
    for (const client::ConsumedRecord& input : some.records) {
      if (!producer.in_transaction()) TRY(producer.begin());
      offsets[some.from] = some.position;
      const client::Record output{input.key, place_of_input(some.from.partition, input.offset)};
      TRY(producer.send(c.task, kPipelineOutput, std::nullopt, output, 0, c.in(2_s)));
      if (c.draws.hits(1, 5, "a tombstone"))
        TRY(producer.send(c.task, kPipelineOutput, std::nullopt, {input.key, {}}, 0, c.in(2_s)));
    }
  if (!offsets.empty()) {
    const uint64_t mishap = is_troubled() ? c.draws.draw(16, "mishap") : 0;
    // It hangs past its session, before or after it has sent the offsets, and then carries on.
    const auto hang = [&] {
      member.silent = true;
      (void)c.runtime.sleep_for(c.task, 1'300_ms + slowness_);
      member.silent = false;
    };
    if (mishap == 13) hang();
    TRY(producer.send_offsets(c.task, std::string(kPipelineGroup), place, offsets,
                              c.in(2_s + slowness_)));
    if (mishap == 14) hang();
    if (mishap == 15) return fail(Errc::kCancelled, "the worker fails");
    TRY(producer.commit(c.task, c.in(2_s + slowness_)));
    ++reached_["pipeline transactions"];
    const auto& [at, done] = *offsets.begin();
    if (is_troubled() && c.draws.hits(1, 5, "the input is trimmed"))
      (void)client::ClusterAdmin(c.view).trim(c.task, at, done, c.in(300_ms));
  }
  for (const auto& [at, position] : positions)
    processed_[at.partition] = std::max(processed_[at.partition], position);
  return {};
}

// The audit judges what this reader gets. It starts over, so that it meets compacted records.
void Pipeline::read_output(Client& c) {
  client::Consumer consumer(c.view, {.isolation = protocol::IsolationLevel::kReadCommitted,
                                     .request_timeout = 1_s + slowness_});
  while (!is_over_ && c.runtime.sleep_for(c.task, options_.length / 6)) {
    for (int32_t p = 0; p < kPipelinePartitions; ++p)
      consumer.assign({kPipelineOutput, p}, client::StartAt::start());
    (void)consumer.poll(c.task, c.in(200_ms));
  }
  consumer.close(c.task);
}

bool Pipeline::has_drained() {
  for (int32_t p = 0; p < kPipelinePartitions; ++p) {
    const Ledger* input = audit_.evidence().find(kPipelineInput, {}, p);
    const Ledger* output = audit_.evidence().find(kPipelineOutput, {}, p);
    if (!is_fed_ || input == nullptr || output == nullptr ||
        processed_[p] < input->end_at(Ledger::kEnd) ||
        output->stable_at(Ledger::kEnd).most < output->end_at(Ledger::kEnd))
      return false;
  }
  return true;
}

std::optional<Violation> Pipeline::finish() {
  // The coordinators' topics cannot be created if too many brokers are gone for good.
  const auto& inits = audit_.evidence().calls<protocol::InitProducerIdRequest>();
  const auto& fetches = audit_.evidence().calls<protocol::OffsetFetchRequest>();
  bool can_work = is_created_;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    can_work = can_work && (cluster_.serving(i) || (!inits.empty() && !fetches.empty()));
  const auto inputs = [this]() -> std::optional<Missing> {
    if ((is_drained_ = has_drained())) return std::nullopt;
    return Missing(violated("liveness", "the pipeline has processed its input only up to {} and {}",
                            processed_[0].value, processed_[1].value)
                       .about(subject::group(std::string(kPipelineGroup))),
                   static_cast<uint64_t>(INT32_MAX - processed_[0].value - processed_[1].value));
  };
  const auto stuck = can_work ? Wait(world_, "pipeline", 90_s).until(inputs) : std::nullopt;
  is_over_ = true;
  return can_work && !stuck ? await_clients() : stuck;
}

}  // namespace

Verdict check_pipeline(const Evidence& evidence, bool is_drained) {
  struct Input {
    const Ledger* log = nullptr;
    const LedgerRecord* record = nullptr;
    bool is_processed = false;
  };
  std::map<std::string, Input> inputs;
  for (const auto& [key, log] : evidence.logs)
    for (const LedgerRecord& record : log.records)
      if (log.topic == kPipelineInput && log.is_committed(log.batches[record.batch]))
        inputs[place_of_input(key.partition, record.offset)] = {&log, &record};
  const auto wrong = [](const Ledger& log, const LedgerRecord& record, std::string text) {
    const Instant at = log.batches[record.batch].by;
    return violated("not-exactly-once", "offset {} of {} {}", record.offset.value, log.name(), text)
        .about(offsets_in(log, record.offset, record.offset))
        .about(subject::group(std::string(kPipelineGroup)))
        .seen(fmt::format("offset {} of {}", record.offset.value, log.name()), text, at);
  };
  std::map<std::optional<std::string>, Offset> newest;
  for (const auto& [key, log] : evidence.logs)
    for (const LedgerRecord& record : log.records) {
      if (log.topic != kPipelineOutput || !record.value ||
          !log.is_committed(log.batches[record.batch]))
        continue;
      const auto input = inputs.find(*record.value);
      if (input == inputs.end())
        return wrong(log, record, "commits a result of the uncommitted input " + *record.value);
      if (std::exchange(input->second.is_processed, true))
        return wrong(log, record, "commits a second result of the input " + *record.value);
      const Offset offset = input->second.record->offset;
      if (std::exchange(newest[record.key], offset) > offset)
        return wrong(log, record, "replaces a key's result by that of the older " + *record.value);
    }
  for (const auto& [place, input] : inputs)
    if (is_drained && !input.is_processed)
      return wrong(*input.log, *input.record, "was committed and consumed, and has no result");
  return std::nullopt;
}

std::unique_ptr<Activity> make_pipeline(SimCluster& cluster, Audit& audit,
                                        const DrawnOptions& options) {
  return std::make_unique<Pipeline>(cluster, audit, options);
}

}  // namespace taffrail::sim
