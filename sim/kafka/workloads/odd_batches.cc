#include "sim/kafka/workloads/odd_batches.h"

#include <set>

#include "client/consumer/consumer.h"
#include "protocol/messages/init_producer_id.h"
#include "record/builder.h"
#include "record/recompress.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"
#include "sim/kafka/workloads/workload.h"

namespace taffrail::sim {
namespace {

// Three records, of which one has another offset delta than its place gives it.
Slice batch_with_wrong_delta(int64_t time_ms, Stream& draws) {
  BatchBuilder builder;
  for (int i = 0; i < 3; ++i) builder.add(time_ms, "k", "v");
  const Slice plain = builder.finish();
  // A record begins with its length, its attributes and its time delta, a byte each here.
  const size_t record_size = (plain.size() - BatchLayout::kRecords) / 3;
  const uint64_t record = draws.draw(3, "which record");
  const uint64_t delta = (record + 1 + draws.draw(draws.hits(1, 2, "far") ? 60 : 2, "by")) % 63;
  const uint64_t wrong = delta == 3 && record > 0 ? 0 : delta;
  plain.mutable_view()[BatchLayout::kRecords + record * record_size + 3] =
      static_cast<uint8_t>(wrong * 2);
  const auto codec = static_cast<Codec>(draws.draw_between(1, 4, "codec"));
  return recompress(BatchView::parse(plain).value(), codec).value();
}

class OddBatches final : public ClientActivity {
 public:
  OddBatches(SimCluster& cluster, int16_t replicas, Duration length, bool large)
      : ClientActivity(cluster, kFirstOddBatchStream, length), replicas_(replicas), large_(large) {}

  void start() override {
    spawn("odd-batches", [this](Client& c) { run(c); });
  }
  std::optional<Violation> finish() override;

 private:
  static constexpr int16_t kVersion = 12;  // The last that names topics.

  void run(Client& c);
  Result<> send_wrong_deltas(Client& c);
  Result<> send_as_new_producer(Client& c);
  Result<> read_back(Client& c);
  Result<> send_large(Client& c);
  void insist(Client& c, Result<> (OddBatches::*step)(Client&), std::string_view failure);

  const int16_t replicas_;
  const bool large_;
  const client::TopicPartition place_{"odd", 0};
  uint64_t next_id_ = 0;
  std::set<uint64_t> delivered_;  ///< As the producer would report them.
};

void OddBatches::run(Client& c) {
  if (!create(c, {place_.topic, 1, replicas_})) return;
  while (rest(c, 200_ms))
    (void)(c.draws.hits(1, 4, "wrong deltas") ? send_wrong_deltas(c) : send_as_new_producer(c));
}

Result<> OddBatches::send_wrong_deltas(Client& c) {
  const Connection connection = TRY(connect(c, place_));
  const auto request =
      produce_request(place_, batch_with_wrong_delta(c.runtime.wall_now().ms, c.draws));
  const auto answer = TRY(connection->call(c.task, request, c.in(2_s), kVersion));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  ++reached_["wrong offset deltas"];
  if (told.error_code == protocol::ErrorCode::kNone)
    blame(violated("bad-batch", "a compressed batch with a wrong offset delta is taken at {} of {}",
                   told.base_offset.value, place_.text()));
  return {};
}

// The first batch may be garbled on its way, or reach a broker that leads only a moment later.
Result<> OddBatches::send_as_new_producer(Client& c) {
  const auto any = static_cast<uint32_t>(c.draws.draw(cluster_.broker_count(), "which broker"));
  const bool leaderless = !cluster_.leader_of({id_of_topic(place_.topic), 0});
  const Connection connection = TRY(leaderless ? connect(c, any) : connect(c, place_));
  const auto producer = TRY(
      connection->call(c.task, protocol::InitProducerIdRequest{}, c.in(1_s), /*version_max=*/4));
  if (producer.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  const uint64_t first_id = next_id_;
  std::vector<std::shared_ptr<client::PendingAnswer>> in_flight;
  for (int32_t sequence = 0; sequence < 3; ++sequence) {
    BatchBuilder builder({.producer_id = producer.producer_id,
                          .producer_epoch = producer.producer_epoch,
                          .base_sequence = Sequence(sequence)});
    builder.add(c.runtime.wall_now().ms, "key", std::to_string(next_id_++));
    const Slice batch = builder.finish();
    if (sequence == 0 && c.draws.hits(1, 2, "it is garbled"))
      batch.mutable_view()[batch.size() - 2] ^= 1;
    in_flight.push_back(TRY(connection->submit(produce_request(place_, batch), kVersion)));
    if (leaderless) TRY(c.runtime.sleep_for(c.task, 300_ms));
  }
  for (uint64_t id = first_id; const auto& pending : in_flight) {
    const auto answer =
        TRY(connection->receive<protocol::ProduceResponse>(c.task, *pending, c.in(2_s)));
    if (answer.responses.at(0).partition_responses.at(0).error_code == protocol::ErrorCode::kNone)
      for (uint64_t implied = first_id; implied <= id; ++implied) delivered_.insert(implied);
    else if (id == first_id)
      ++reached_["first batches refused"];
    ++id;
  }
  return {};
}

Result<> OddBatches::read_back(Client& c) {
  const Offset end = TRY(client::Admin(c.view).offsets(c.task, place_, c.in(5_s))).end;
  std::set<uint64_t> missing = delivered_;
  client::Consumer consumer(c.view, {});
  consumer.assign(place_, client::StartAt::offset(Offset(0)));
  while (consumer.position(place_) < end) {
    const auto polled = consumer.poll(c.task, c.in(5_s));
    if (!polled || polled->empty()) break;
    for (const client::ConsumedRecord& record : polled->front().records)
      missing.erase(id_of(record));
  }
  const bool whole = consumer.position(place_) >= end;
  consumer.close(c.task);
  if (!whole) return fail(Errc::kTimedOut);
  if (!missing.empty())
    blame(violated("lost-write",
                   "record {} is not in {}, and its batch or a later one of its producer was "
                   "acknowledged",
                   *missing.begin(), place_.text()));
  return {};
}

// It is within max.message.bytes, and larger than a partition's queue where that is scaled down.
Result<> OddBatches::send_large(Client& c) {
  const Connection connection = TRY(connect(c, place_));
  const auto size = static_cast<size_t>(c.draws.draw_between(130, 150, "KiB")) * 1024;
  BatchBuilder builder;
  builder.add(c.runtime.wall_now().ms, "key", std::string(size, 'y'));
  protocol::ProduceRequest request = produce_request(place_, builder.finish());
  request.timeout_ms = 4'000;
  const auto answer = TRY(connection->call(c.task, request, c.in(5_s), kVersion));
  if (answer.responses.at(0).partition_responses.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  return {};
}

void OddBatches::insist(Client& c, Result<> (OddBatches::*step)(Client&),
                        std::string_view failure) {
  repeat(
      c, {world_, "odd batches", 45_s}, 500_ms, [&] { return (this->*step)(c); },
      fmt::format("{} {}", place_.text(), failure));
}

std::optional<Violation> OddBatches::finish() {
  if (auto stuck = await_clients(); stuck || delivered_.empty()) return stuck;
  spawn("odd-batches/final", [this](Client& c) {
    insist(c, &OddBatches::read_back, "cannot be read");
    if (large_) insist(c, &OddBatches::send_large, "never takes a large batch");
  });
  return await_clients();
}

}  // namespace

std::unique_ptr<Activity> make_odd_batches(SimCluster& cluster, int16_t replicas, Duration length,
                                           bool large) {
  return std::make_unique<OddBatches>(cluster, replicas, length, large);
}

}  // namespace taffrail::sim
