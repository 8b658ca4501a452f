#include "sim/kafka/workloads/keyed_workload.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/admin/cluster_admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/transactional_producer.h"
#include "partition/partition.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

constexpr const char* kKeyedTopic = "keys";
constexpr int32_t kKeyedPartitions = 2;
constexpr uint32_t kKeyedWriters = 2;

client::NewTopic drawn_keyed_topic(Stream& draws, int16_t replicas, bool deletes) {
  client::NewTopic topic{kKeyedTopic, kKeyedPartitions, replicas};
  const auto set = [&](const char* name, int64_t least, int64_t most) {
    topic.configs[name] = std::to_string(draws.draw_between(least, most, name));
  };
  topic.configs["cleanup.policy"] = deletes ? "compact,delete" : "compact";
  topic.configs["min.cleanable.dirty.ratio"] = fmt::format("0.{}", draws.draw(4, "dirty ratio"));
  set("segment.ms", 1, 500);
  set("delete.retention.ms", 0, draws.hits(1, 4, "tombstones stay long") ? 30'000 : 1'000);
  if (draws.hits(1, 4, "a least lag")) set("min.compaction.lag.ms", 1, 1'000);
  if (draws.hits(1, 2, "a longest lag")) set("max.compaction.lag.ms", 1'000, 3'000);
  if (deletes && draws.hits(1, 2, "retention by size")) set("retention.bytes", 2'000, 20'000);
  return topic;
}

/// Everything that the clients were told.
struct KeyedHistory final : client::ClientObserver {
  struct Send {
    int32_t partition = 0;
    client::Record record;
    Offset acknowledged = kNoOffset;
  };
  struct Read {
    int32_t partition = 0;
    Offset from;
    Offset next;
    std::vector<client::ConsumedRecord> records;
  };

  void on_send(uint64_t id, const client::TopicPartition& to,
               const client::Record& record) override {
    sends[id] = {to.partition, record};
  }
  void on_ack(uint64_t id, const client::TopicPartition&, Offset offset) override {
    sends[id].acknowledged = offset;
  }
  void on_poll(const client::TopicPartition& at, Offset from, Offset next,
               std::span<const client::ConsumedRecord> records, Offset, Offset) override {
    polls.push_back({at.partition, from, next, {records.begin(), records.end()}});
  }

  std::map<uint64_t, Send> sends;
  std::vector<Read> polls;
  std::vector<Read> finals;  ///< Each partition from its start to its end, after the faults.
};

class KeyedWorkload final : public ClientActivity {
 public:
  KeyedWorkload(SimCluster& cluster, const AppliedLogs& applied, const KeyedOptions& options)
      : ClientActivity(cluster, kFirstKeyedStream, options.spread),
        applied_(applied),
        options_(options) {}

  void start() override;
  std::optional<Violation> finish() override;
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  NodeId next_machine() override { return cluster_.client(clients_++ % cluster_.client_count()); }
  bool await_topic(Client& c) const;
  void administer(Client& c);
  client::ProducerOptions drawn_producer(Client& c) const;
  template <class Producer>
  void send_some(Client& c, Producer& producer);
  void write(Client& c);
  void write_transactions(Client& c);
  void scan(Client& c);
  void read_finally(Client& c);
  Result<> read_partition(Client& c, int32_t partition, Instant deadline);
  std::optional<Violation> judge_partition(int32_t partition, const KeyedLog& log) const;

  /// Between two calls of send_some(), which sends three records on average.
  Duration write_pause() const {
    return options_.spread * (3 * kKeyedWriters) / std::max<int64_t>(options_.operations, 1);
  }

  const AppliedLogs& applied_;
  const KeyedOptions options_;
  KeyedHistory history_;
  std::optional<TopicId> topic_;  ///< Once it exists.
  uint64_t next_id_ = 0;
  uint32_t clients_ = 0;
};

void KeyedWorkload::start() {
  spawn("keyed/admin", [this](Client& c) { administer(c); });
  spawn("keyed/writer", [this](Client& c) { write(c); });
  spawn("keyed/writer",
        [this](Client& c) { options_.transactions ? write_transactions(c) : write(c); });
  spawn("keyed/reader", [this](Client& c) { scan(c); });
}

bool KeyedWorkload::await_topic(Client& c) const {
  while (!topic_)
    if (!rest(c, 50_ms)) return false;
  return true;
}

void KeyedWorkload::administer(Client& c) {
  const bool deletes = c.draws.hits(1, 3, "compact and delete");
  const client::NewTopic topic = drawn_keyed_topic(c.draws, options_.replication_factor, deletes);
  client::Admin admin(c.view);
  while (!topic_ && rest(c, 100_ms)) {
    const auto created = admin.create_topic(c.task, topic, c.in(3_s));
    if (!created && created.error().code != Errc::kExists) continue;
    if (const auto found = c.view.topic(c.task, kKeyedTopic, c.in(2_s))) topic_ = found->id;
  }
  while (deletes && rest(c, options_.spread / 4)) {
    const client::TopicPartition of{kKeyedTopic, 0};
    const auto range = admin.offsets(c.task, of, c.in(2_s));
    if (!range || range->end < range->begin) continue;
    const Offset before(c.draws.draw_between(range->begin.value, range->end.value, "new start"));
    (void)client::ClusterAdmin(c.view).trim(c.task, of, before, c.in(2_s));
  }
}

client::ProducerOptions KeyedWorkload::drawn_producer(Client& c) const {
  client::ProducerOptions options;
  options.codec = static_cast<Codec>(c.draws.draw(5, "codec"));
  options.request_timeout = 2_s;
  options.delivery_timeout = 8_s;
  options.create_topics = false;
  return options;
}

// A few keys change all the time. The others change rarely, so that a mistake with them lasts.
template <class Producer>
void KeyedWorkload::send_some(Client& c, Producer& producer) {
  const auto partition = static_cast<int32_t>(c.draws.draw(kKeyedPartitions, "partition"));
  for (int64_t left = c.draws.draw_between(1, 5, "records"); left > 0; --left) {
    const uint64_t id = next_id_++;
    const uint64_t keys = c.draws.hits(1, 2, "a hot key") ? 4 : 40;
    // Keys 0 and 1 have the bytes of the markers' keys.
    ByteWriter key;
    key.u32(static_cast<uint32_t>(c.draws.draw(keys, "key")));
    client::Record record{key.take(), std::nullopt};
    if (!c.draws.hits(1, 4, "a tombstone"))
      record.value = fmt::format("{} {}", id, std::string(c.draws.draw(600, "size"), 'x'));
    (void)producer.send(c.task, kKeyedTopic, partition, std::move(record), id, c.in(2_s));
  }
}

void KeyedWorkload::write(Client& c) {
  if (!await_topic(c)) return;
  client::Producer producer(c.view, drawn_producer(c), &history_);
  while (rest(c, write_pause())) send_some(c, producer);
  (void)producer.flush(c.task, c.in(10_s));
  producer.close(c.task);
}

void KeyedWorkload::write_transactions(Client& c) {
  if (!await_topic(c)) return;
  client::TransactionalOptions options{
      .id = "keyed", .timeout = 4_s, .producer = drawn_producer(c)};
  options.version = static_cast<uint8_t>(c.draws.draw_between(1, 2, "version"));
  client::TransactionalProducer producer(c.view, options, &history_);
  for (bool ready = false; rest(c, write_pause() / 4);) {
    ready = (ready || producer.init(c.task, c.in(3_s))) && producer.begin();
    if (!ready) continue;
    do {
      send_some(c, producer);
    } while (rest(c, write_pause()) && c.draws.hits(2, 3, "the transaction goes on"));
    const bool commits = c.draws.hits(3, 5, "it commits");
    ready = (commits && producer.commit(c.task, c.in(3_s))) || producer.abort(c.task, c.in(3_s));
  }
  producer.close(c.task);
}

void KeyedWorkload::scan(Client& c) {
  if (!await_topic(c)) return;
  client::ConsumerOptions options{.isolation = protocol::IsolationLevel::kReadCommitted};
  options.partition_max_bytes = static_cast<int32_t>(c.draws.draw_between(1, 8'000, "answer"));
  options.request_timeout = 2_s;
  client::Consumer consumer(c.view, options, &history_);
  for (bool first = true; rest(c, options_.spread / 100); first = false) {
    for (int32_t p = 0; p < kKeyedPartitions; ++p)
      if (first || c.draws.hits(1, 8, "it starts over"))
        consumer.assign({kKeyedTopic, p}, client::StartAt::start());
    (void)consumer.poll(c.task, c.in(200_ms));
  }
  consumer.close(c.task);
}

Result<> KeyedWorkload::read_partition(Client& c, int32_t partition, Instant deadline) {
  const client::TopicPartition at{kKeyedTopic, partition};
  client::Admin admin(c.view);
  const client::OffsetRange range = TRY(admin.offsets(c.task, at, deadline));
  KeyedHistory::Read read{partition, range.begin, range.begin, {}};
  client::Consumer consumer(c.view, {.isolation = protocol::IsolationLevel::kReadCommitted});
  // The same map is promised to a reader that takes less than delete.retention.ms, which may be 0
  // here. So this one starts over until a single answer brings everything.
  while (read.next < range.end && c.runtime.now() < deadline) {
    consumer.assign(at, client::StartAt::start());
    const auto polled = consumer.poll(c.task, c.in(3_s));
    read.records.clear();
    if (polled && !polled->empty()) read.records = polled->front().records;
    read.next = consumer.position(at);
    if (read.next < range.end && !c.runtime.sleep_for(c.task, 500_ms)) break;
  }
  consumer.close(c.task);
  if (read.next < range.end)
    return fail(Errc::kTimedOut, fmt::format("reading {} stopped at {} of {}", at.text(),
                                             read.next.value, range.end.value));
  // Retention may have moved the start meanwhile.
  read.from = TRY(admin.offsets(c.task, at, deadline)).begin;
  history_.finals.push_back(std::move(read));
  return {};
}

void KeyedWorkload::read_finally(Client& c) {
  const Wait wait(world_, "last read", 60_s);
  for (int32_t p = 0; p < kKeyedPartitions; ++p)
    repeat(
        c, wait, 500_ms, [&] { return read_partition(c, p, c.in(wait.timeout())); },
        "the compacted topic cannot be read");
}

std::optional<Violation> KeyedWorkload::finish() {
  if (auto stuck = await_clients(90_s + options_.spread); stuck || !topic_) return stuck;
  spawn("keyed/final-reader", [this](Client& c) { read_finally(c); });
  return await_clients(150_s);
}

std::optional<Violation> KeyedWorkload::judge_partition(int32_t partition,
                                                        const KeyedLog& log) const {
  for (const KeyedHistory::Read& poll : history_.polls)
    if (poll.partition == partition)
      if (auto wrong = log.check_poll(poll.from, poll.next, poll.records)) return wrong;
  for (const KeyedHistory::Read& whole : history_.finals) {
    if (whole.partition != partition) continue;
    if (auto wrong = log.check_map(whole.from, whole.next, whole.records)) return wrong;
    for (const auto& [id, send] : history_.sends)
      if (send.partition == partition && send.acknowledged != kNoOffset)
        if (auto wrong = log.check_acknowledged(send.acknowledged, send.record)) return wrong;
  }
  return log.check_values_unique();
}

std::vector<Violation> KeyedWorkload::judge() {
  std::vector<Violation> found;
  for (int32_t p = 0; topic_ && p < kKeyedPartitions; ++p) {
    const auto applied = applied_.find({*topic_, p});
    const KeyedLog log(applied == applied_.end() ? AppliedLog{} : applied->second);
    if (auto wrong = judge_partition(p, log)) {
      wrong->place = fmt::format("{}-{}", kKeyedTopic, p);
      found.push_back(in_partition(*wrong, wrong->place));
    }
  }
  return found;
}

void KeyedWorkload::count(std::map<std::string, uint64_t>& reached) const {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (const Partition* partition : cluster_.node(i)->partitions()) {
      const auto& file = partition->log().compacted();
      if (file) ++reached["logs compacted"];
      if (file && file->state().forgotten_below > Offset(0)) ++reached["tombstones forgotten"];
    }
  }
}

}  // namespace

std::unique_ptr<Activity> make_keyed_workload(SimCluster& cluster, const AppliedLogs& applied,
                                              const KeyedOptions& options) {
  return std::make_unique<KeyedWorkload>(cluster, applied, options);
}

}  // namespace taffrail::sim
