#include "sim/kafka/drills/outsize.h"

#include "protocol/messages/fetch.h"
#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

class Outsize final : public ClientActivity {
 public:
  Outsize(SimCluster& cluster, Duration length)
      : ClientActivity(cluster, kFirstOutsizeStream, length + 60_s) {}

  bool request(const Fault& fault) override {
    if (fault.kind != KafkaFault::kOutsize || std::exchange(begun_, true)) return false;
    spawn("outsize", [this](Client& c) { run(c); });
    return true;
  }
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  static constexpr int16_t kVersion = 12;  // The last that names topics.

  void run(Client& c);
  /// Tries until `attempt` succeeds. False if the client has to end.
  bool persist(Client& c, const std::function<bool()>& attempt) const;
  bool set_limit(Client& c, ByteCount limit) const;
  Result<Offset> append(Client& c, const Slice& batch) const;
  Result<bool> holds(Client& c, Offset offset) const;
  bool is_compacted(Offset offset) const;

  const client::TopicPartition place_{"outsize", 0};
  bool begun_ = false;
};

Slice batch_of_key(int64_t time_ms, std::string_view key, std::optional<size_t> value_size) {
  BatchBuilder builder({.codec = Codec::kZstd});
  const std::string value(value_size.value_or(0), 'v');
  builder.add(time_ms, as_bytes(key), value_size ? std::optional(as_bytes(value)) : std::nullopt);
  return builder.finish();
}

void Outsize::run(Client& c) {
  constexpr ByteCount kHighLimit = 40_MiB;
  if (!create(c, {place_.topic,
                  1,
                  1,
                  {{"max.message.bytes", std::to_string(kHighLimit)},
                   {"segment.ms", "1"},
                   {"min.cleanable.dirty.ratio", "0"},
                   {"delete.retention.ms", "1"}}}))
    return;
  const auto write = [&](std::string_view key, std::optional<size_t> size, Offset& at) {
    const Slice batch = batch_of_key(c.runtime.wall_now().ms, key, size);
    return persist(c, [&] { return (at = append(c, batch).value_or(kNoOffset)) != kNoOffset; });
  };
  Offset value;
  Offset tombstone;
  Offset other;  // Further records call for further passes.
  if (!write("key", 33_MiB, value) || !write("key", std::nullopt, tombstone) ||
      !set_limit(c, 1_MiB))
    return;
  while (!is_compacted(tombstone))
    if (!write("other", 1, other)) return;
  if (!set_limit(c, kHighLimit)) return;
  while (holds(c, tombstone).value_or(true))
    if (!write("other", 1, other)) return;
  ++reached_["outsize batches compacted"];
  if (holds(c, value).value_or(false))
    blame(violated("I-S17 no return",
                   "the value at {} of {} is there, and its tombstone at {} is gone", value.value,
                   place_.text(), tombstone.value));
}

bool Outsize::persist(Client& c, const std::function<bool()>& attempt) const {
  while (rest(c, 100_ms))
    if (attempt()) return true;
  return false;
}

bool Outsize::set_limit(Client& c, ByteCount limit) const {
  const std::map<std::string, std::optional<std::string>> changes{
      {"cleanup.policy", "compact"}, {"max.message.bytes", std::to_string(limit)}};
  return persist(c, [&] {
    return client::Admin(c.view).alter_topic(c.task, place_.topic, changes, c.in(1_s)).has_value();
  });
}

Result<Offset> Outsize::append(Client& c, const Slice& batch) const {
  const Connection connection = TRY(connect(c, place_));
  const auto answer =
      TRY(connection->call(c.task, produce_request(place_, batch), c.in(2_s), kVersion));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  if (told.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  return told.base_offset;
}

// Each batch here has one record, so its header tells, and nothing has to be unpacked.
Result<bool> Outsize::holds(Client& c, Offset offset) const {
  protocol::FetchRequest fetch;
  fetch.max_bytes = 1;
  fetch.topics.push_back({place_.topic, {}, {}, {}});
  fetch.topics[0].partitions.push_back({.fetch_offset = offset, .partition_max_bytes = 1});
  const Connection connection = TRY(connect(c, place_));
  const auto answer = TRY(connection->call(c.task, fetch, c.in(1_s), kVersion));
  if (answer.responses.empty() ||
      answer.responses[0].partitions.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  const Slice records = answer.responses[0].partitions[0].records.flat();
  const BatchView batch = TRY(BatchView::parse(records));
  return batch.base_offset() == offset && batch.record_count() > 0;
}

bool Outsize::is_compacted(Offset offset) const {
  const PartitionKey key{id_of_topic(place_.topic), 0};
  const std::optional<uint32_t> leader = cluster_.leader_of(key);
  if (!leader) return false;
  const auto& file = cluster_.replica(*leader, key)->log().compacted();
  return file && file->state().next_offset > offset;
}

}  // namespace

std::unique_ptr<Activity> make_outsize(SimCluster& cluster, Duration length) {
  return std::make_unique<Outsize>(cluster, length);
}

}  // namespace taffrail::sim
