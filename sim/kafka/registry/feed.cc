// The topic that pipes and consumers read, the client that writes it, and the pipes.
#include <algorithm>

#include "client/producer/transactional_producer.h"
#include "pipe/pipe.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/registry/registry_clients.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::schemas {
namespace {

constexpr const char* kPipedTopic = "piped";
constexpr const char* kPipeGroup = "pipes";

Result<pipe::Outcome> key_by_partition(Task&, int32_t partition, client::ConsumedRecord& record) {
  return pipe::Outcome{pipe::Outcome::kOutput, {std::to_string(partition), record.value}};
}

bool has_open_transaction(const Ledger& log) {
  return log.stable_at(Ledger::kEnd).most < log.end_at(Ledger::kEnd);
}

}  // namespace

const Ledger& RegistryClients::ledger_of(std::string_view topic, int32_t partition) {
  Ledger& log = ledgers_[{std::string(topic), partition}];
  log.extend(log_of(topic, partition), {}, world_.now());
  return log;
}

std::vector<LedgerRecord> RegistryClients::readable(std::string_view topic, int32_t partition,
                                                    bool committed_only) {
  const Ledger& log = ledger_of(topic, partition);
  const Offset stable = log.stable_at(Ledger::kEnd).most;
  std::vector<LedgerRecord> records;
  std::ranges::copy_if(log.records, std::back_inserter(records), [&](const LedgerRecord& record) {
    const LedgerBatch& batch = log.batches[record.batch];
    return committed_only ? record.offset < stable && log.is_committed(batch) : !batch.marker;
  });
  return records;
}

// This awaits the coordinators' topics too, because they cannot be created once a broker is gone.
bool RegistryClients::prepare_feed(Client& c) {
  const std::map<std::string, std::string> configs{{"retention.ms", "-1"},
                                                   {kTimestampLimit, std::to_string(INT64_MAX)}};
  if (!create(c, {kFeedTopic, kFeedPartitions, options_.replicas, configs})) return false;
  if (options_.pipes && !create(c, {kPipedTopic, 1, options_.replicas, configs})) return false;
  using enum protocol::CoordinatorType;
  // log_of() has to learn the ids now, because a response may arrive while all brokers are down.
  const auto lacks = [this](std::string_view topic) { return log_of(topic).empty(); };
  while (lacks(kFeedTopic) || lacks(kOffsetsTopic) || lacks(kTransactionsTopic)) {
    for (const auto type : {kGroup, kTransaction})
      (void)client::find_coordinator(c.task, c.view, kFeedTopic, c.in(1_s), type);
    if (!rest(c, 20_ms)) return false;
  }
  return true;
}

void RegistryClients::write_feed(Client& c) {
  if (!prepare_feed(c)) return;
  has_feed_ = true;
  client::TransactionalProducer producer(
      c.view, {.id = kFeedTopic, .producer = {.request_timeout = 1_s, .delivery_timeout = 2_s}});
  int64_t value = 1'000;
  const auto transact = [&]() -> Result<> {
    TRY(producer.begin());
    std::vector<client::Delivery> sent;
    for (int64_t left = c.draws.draw_between(1, 4, "records"); left > 0; --left) {
      const auto to = static_cast<int32_t>(c.draws.draw(kFeedPartitions, "which partition"));
      const client::Record record{std::nullopt, std::to_string(++value)};
      sent.push_back(TRY(producer.send(c.task, kFeedTopic, to, record, 0, c.in(2_s))));
    }
    for (const client::Delivery& delivery : sent) TRY(delivery.wait(c.task));
    return c.draws.hits(1, 4, "it aborts") ? producer.abort(c.task, c.in(2_s))
                                           : producer.commit(c.task, c.in(2_s));
  };
  bool is_sound = false;
  while (rest(c, options_.length / 16))
    is_sound = (is_sound || producer.init(c.task, c.in(2_s))) && transact();
  is_fed_ = persist(c, kUntilStopped, [&] {
    is_sound = is_sound || producer.init(c.task, c.in(5_s));
    return is_sound && !has_open_transaction(ledger_of(kFeedTopic, 0)) &&
           !has_open_transaction(ledger_of(kFeedTopic, 1));
  });
  producer.close(c.task);
  if (options_.pipes && persist(c, kUntilStopped, [this] { return check_piped(); }))
    pipes_stop_.set();
}

// As a supervisor would, this starts a pipe again that could not find its topics or log in.
void RegistryClients::run_pipe(Task& task, Runtime& runtime, uint32_t gateway) {
  pipe::Options options{kFeedTopic, kPipedTopic, kPipeGroup};
  if (gateway % 2 == 1) options.instance = std::to_string(gateway);
  options.session_timeout = 1'500_ms;
  options.request_timeout = 2_s;
  while (runtime.sleep_for(task, 100_ms) && !pipes_stop_.is_set()) {
    if (!has_feed_) continue;
    client::Cluster view(runtime, cluster_.bootstrap());
    pipe::Pipe running(view, options, key_by_partition);
    const Result<> ran = running.run(task, pipes_stop_);
    if (!ran && (ran.error().code == Errc::kInvalid || ran.error().code == Errc::kOutOfRange))
      blame(violated("liveness", "a pipe gives up: {}", ran.error().text())
                .about(subject::group(kPipeGroup)));
    running.close(task);
    view.close(task);
  }
}

bool RegistryClients::check_piped() {
  const std::vector<LedgerRecord> outputs = readable(kPipedTopic, 0, /*committed_only=*/true);
  reached_["records piped"] = outputs.size();
  bool is_complete = !has_open_transaction(ledger_of(kPipedTopic, 0));
  for (int32_t p = 0; p < kFeedPartitions; ++p) {
    const std::vector<LedgerRecord> inputs = readable(kFeedTopic, p, /*committed_only=*/true);
    size_t next = 0;
    for (const LedgerRecord& output : outputs) {
      if (output.key != std::to_string(p)) continue;
      const std::string due = next < inputs.size() ? *inputs[next++].value : "nothing";
      if (output.value == due) continue;
      const std::string from = fmt::format("{}-{}", kFeedTopic, p);
      const std::string to = fmt::format("{}-0", kPipedTopic);
      const std::string held =
          fmt::format("has {} at offset {}", output.value.value_or("null"), output.offset.value);
      blame(in_partition(
          violated("not-exactly-once", "{} {}, where {} of {} is due", to, held, due, from)
              .about(record_at(output.offset.value))
              .about(subject::group(kPipeGroup))
              .seen(from, fmt::format("has {} as its next committed record", due))
              .seen(to, held),
          to));
    }
    is_complete = is_complete && next == inputs.size();
  }
  return is_complete;
}

// The usual time outlasts a join whose response was lost.
void RegistryClients::finish_feed() {
  const auto missing = [this]() -> const char* {
    if (!is_fed_) return "its last transaction does not end";
    if (options_.pipes && !pipes_stop_.is_set()) return "the pipes do not copy all records";
    return readers_ > 0 ? "the clients over HTTP do not read all records" : nullptr;
  };
  blame(Wait(world_, "feed", 120_s).until([&]() -> std::optional<Missing> {
    if (!has_feed_ || missing() == nullptr || look()) return std::nullopt;
    return violated("liveness", "the feed stalls: {}", missing()).about(subject::topic(kFeedTopic));
  }));
}

}  // namespace taffrail::sim::schemas
