#include "sim/kafka/drills/slow_readers.h"

#include "protocol/messages/fetch.h"
#include "record/builder.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class SlowReaders final : public ClientActivity {
 public:
  explicit SlowReaders(SimCluster& cluster) : ClientActivity(cluster, 1, 86'400_s) {}
  void start() override;

 private:
  static constexpr int kBatches = 6;
  static constexpr size_t kValueBytes = 340_KiB;  // A connection buffers less.

  NodeId next_machine() override { return cluster_.client(is_far_ ? 1 : 0); }
  void run(const char* name, const std::function<Result<>(Client&)>& body);
  Result<> write(Client& c, const client::TopicPartition& to, size_t bytes);
  Result<Offset> read(Client& c, const Connection& over, const std::string& topic, Offset from);
  Result<> catch_up(Client& c);
  Result<> converse(Client& c);

  const client::TopicPartition backlog_{"backlog", 0};
  const client::TopicPartition lively_{"lively", 0};
  bool is_far_ = false;
  int64_t behind_ = 0;  ///< So many readers have not caught up.
};

void SlowReaders::run(const char* name, const std::function<Result<>(Client&)>& body) {
  spawn(name, [this, name, body](Client& c) {
    if (const Result<> done = body(c); !done)
      blame(violated("I-N8 slow readers", "the client {} fails: {}", name, done.error().text()));
  });
}

Result<> SlowReaders::write(Client& c, const client::TopicPartition& to, size_t bytes) {
  BatchBuilder batch;
  batch.add(c.runtime.wall_now().ms, "key", std::string(bytes, 'v'));
  const Connection connection = TRY(connect(c, 0));
  const auto answer =
      TRY(connection->call(c.task, produce_request(to, batch.finish()), c.in(30_s), 12));
  return client::check_code(answer.responses.at(0).partition_responses.at(0).error_code, to.text());
}

// Returns the offset after the last whole batch.
Result<Offset> SlowReaders::read(Client& c, const Connection& over, const std::string& topic,
                                 Offset from) {
  protocol::FetchRequest request;
  request.max_wait_ms = 500;
  request.min_bytes = 1;
  request.topics.emplace_back().topic = topic;
  auto& partition = request.topics[0].partitions.emplace_back();
  partition.fetch_offset = from;
  partition.partition_max_bytes = INT32_MAX;
  const auto answer = TRY(over->call(c.task, request, c.in(120_s), 12));
  Slice rest = answer.responses.at(0).partitions.at(0).records.flat();
  while (const Result<BatchView> batch = BatchView::parse(rest)) {
    from = batch->last_offset() + 1;
    rest = rest.sub(batch->size_bytes(), rest.size() - batch->size_bytes());
  }
  return from;
}

Result<> SlowReaders::catch_up(Client& c) {
  client::ClusterOptions access = cluster_.bootstrap();
  access.connection.request_timeout = 120_s;
  const Connection own = TRY(client::KafkaConnection::dial(
      c.task, c.runtime, access.bootstrap.front(), access.connection, c.in(30_s)));
  Result<Offset> next = Offset(0);
  while (next && *next < Offset(kBatches)) next = read(c, own, backlog_.topic, *next);
  own->close(c.task);
  --behind_;
  TRY(next);
  return {};
}

Result<> SlowReaders::converse(Client& c) {
  for (Offset next(0); behind_ > 0 && !look() && rest(c, 400_ms);) {
    const Instant began = c.runtime.now();
    TRY(write(c, lively_, 20'000));
    for (const Offset end = next + 1; next < end;)
      next = TRY(read(c, TRY(connect(c, 0)), lively_.topic, next));
    if (const Duration took = c.runtime.now() - began; took > 500_ms)
      return fail(Errc::kTimedOut, fmt::format("it waits {} ms for one record", took.ms()));
  }
  return {};
}

void SlowReaders::start() {
  blame(cluster_.settle("slow readers"));
  run("slow/filler", [this](Client& c) -> Result<> {
    if (!create(c, {backlog_.topic, 1, 1}) || !create(c, {lively_.topic, 1, 1}))
      return fail(Errc::kUnavailable);
    TRY(c.runtime.sleep_for(c.task, 1_s));
    for (int i = 0; i < kBatches; ++i) TRY(write(c, backlog_, kValueBytes));
    return {};
  });
  blame(await_clients());
  if (look()) return;
  Stream& draws = world_.stream(StreamKind::kWorkload);
  behind_ = draws.draw_between(2, 4, "readers");
  run("slow/neighbour", [this](Client& c) { return converse(c); });
  // The readers share 100 to 300 KB a second.
  world_.net().slow(cluster_.broker(0).value, cluster_.client(1).value,
                    static_cast<uint32_t>(draws.draw_between(3'300, 10'000, "slower")));
  is_far_ = true;
  for (int64_t i = 0; i < behind_; ++i)
    run("slow/reader", [this](Client& c) { return catch_up(c); });
  blame(await_clients(300_s));
}

}  // namespace

std::optional<Violation> run_slow_readers(World& world) {
  ClusterOptions options;
  options.brokers = 1;
  options.clients = 2;
  options.config.server.memory = 2_MiB;
  options.config.storage.wal_segment_bytes = 1_MiB;
  SimCluster cluster(world, options);
  SlowReaders drill(cluster);
  drill.start();
  return world.failure() ? world.failure() : drill.look();
}

}  // namespace taffrail::sim
