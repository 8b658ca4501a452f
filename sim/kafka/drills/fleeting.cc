#include "sim/kafka/drills/fleeting.h"

#include "client/producer/producer.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "record/builder.h"
#include "sim/kafka/checkers/retention_rules.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

// A second topic is limited by size, to one byte more than three batches.
constexpr const char* kSizedTopic = "sized";
constexpr int64_t kSizedBatches = 3;

Slice small_batch(int64_t time_ms) {
  BatchBuilder builder;
  builder.add(time_ms, "key", "value");
  return builder.finish();
}

class Fleeting final : public ClientActivity, client::ClientObserver {
 public:
  Fleeting(SimCluster& cluster, const FleetingOptions& options)
      : ClientActivity(cluster, kFirstFleetingStream, options.length), options_(options) {}

  void start() override {
    spawn("fleeting/writer", [this](Client& c) { write(c); });
    spawn("fleeting/sized", [this](Client& c) { write_sized(c); });
    spawn("fleeting/untimed", [this](Client& c) {
      for (int32_t turn = 0; rest(c, 100_ms); ++turn)
        if (!topic_.is_zero()) (void)write_untimed(c, kTimed + turn % (kPartitions - kTimed));
    });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  static constexpr int32_t kPartitions = 6;
  static constexpr int32_t kTimed = 3;  ///< The records of the other partitions have no timestamps.

  bool create_topic(Client& c);
  void write(Client& c);
  void write_sized(Client& c);
  std::optional<Violation> check_sized() const;
  Result<> write_untimed(Client& c, int32_t partition);
  Result<> configure(Client& c, RetentionRules::Config config);
  /// A broker counts clocks that differ by less than a second as equal.
  Instant earliest_stamp(Instant sent) const { return options_.append_time ? sent - 1_s : sent; }
  void on_ack(uint64_t id, const client::TopicPartition& to, Offset offset) override {
    if (offset != kNoOffset)
      rules_.written(to.partition, offset, earliest_stamp(sent_[id].first), sent_[id].second);
  }

  const FleetingOptions options_;
  RetentionRules rules_;
  TopicId topic_;
  std::vector<std::pair<Instant, bool>> sent_;  ///< By id: when, and whether it is a tombstone.
};

bool Fleeting::create_topic(Client& c) {
  client::NewTopic topic{kFleetingTopic,
                         kPartitions,
                         options_.replicas,
                         {{"retention.ms", std::to_string(options_.retention.ms())},
                          {"segment.ms", "100"},
                          {"min.cleanable.dirty.ratio", "0"},
                          // RetentionRules lets no tombstone go, whatever the brokers' default is.
                          {"delete.retention.ms", "86400000"},
                          // A leader whose clock is behind would refuse every record.
                          {"message.timestamp.after.max.ms", std::to_string(INT64_MAX)}}};
  if (options_.append_time) topic.configs.emplace("message.timestamp.type", "LogAppendTime");
  const size_t request = rules_.asked({options_.retention}, world_.now());
  if (!create(c, topic)) return false;
  rules_.acknowledged(request, world_.now());
  while ((topic_ = id_of_topic(kFleetingTopic)).is_zero())
    if (!rest(c, 50_ms)) return false;
  return true;
}

void Fleeting::write(Client& c) {
  if (!create_topic(c)) return;
  client::ProducerOptions options;
  options.request_timeout = 1_s;
  options.delivery_timeout = 2_s;
  options.create_topics = false;
  client::Producer producer(c.view, options, this);
  while (rest(c, 100_ms)) {
    client::Record record{std::to_string(c.draws.draw(4, "key")), "value"};
    if (c.draws.hits(1, 4, "a tombstone")) record.value.reset();
    record.timestamp_ms = world_.knobs().clock.wall_start.ms + (world_.now() - Instant{}).ms();
    sent_.emplace_back(world_.now(), !record.value);
    const uint64_t id = sent_.size() - 1;
    (void)producer.send(c.task, kFleetingTopic, static_cast<int32_t>(id % kTimed),
                        std::move(record), id, c.in(1_s));
  }
  producer.close(c.task);
}

Result<> Fleeting::write_untimed(Client& c, int32_t partition) {
  const client::TopicPartition to{kFleetingTopic, partition};
  const Connection connection = TRY(connect(c, to));
  const Instant sent = world_.now();
  const auto answer =
      TRY(connection->call(c.task, produce_request(to, small_batch(-1)), c.in(1_s), 12));
  const auto& told = answer.responses.at(0).partition_responses.at(0);
  if (told.error_code == protocol::ErrorCode::kNone)
    rules_.written(partition, told.base_offset, earliest_stamp(sent), /*tombstone=*/false);
  return {};
}

// Each batch has a later timestamp than segment.ms allows, so retention can cut between any two.
void Fleeting::write_sized(Client& c) {
  const client::TopicPartition to{kSizedTopic, 0};
  const size_t limit = kSizedBatches * small_batch(0).size() + 1;
  const client::NewTopic topic{
      to.topic,
      1,
      options_.replicas,
      {{"retention.bytes", std::to_string(limit)}, {"retention.ms", "-1"}, {"segment.ms", "100"}}};
  if (!create(c, topic)) return;
  for (int64_t time_ms = 0; rest(c, 300_ms); time_ms += 1'000)
    if (const auto connection = connect(c, to))
      (void)(*connection)->call(c.task, produce_request(to, small_batch(time_ms)), c.in(1_s), 12);
}

std::optional<Violation> Fleeting::check_sized() const {
  const PartitionKey key{id_of_topic(kSizedTopic), 0};
  const std::optional<uint32_t> leader =
      key.topic.is_zero() ? std::nullopt : cluster_.leader_of(key);
  if (!leader) return std::nullopt;
  const Log& log = cluster_.replica(*leader, key)->log();
  const int64_t kept = log.next_offset() - log.start_offset();
  if (log.start_offset() == Offset(0) || kept > kSizedBatches) return std::nullopt;
  return violated("early-delete", "{} keeps {} batches, which is less than retention.bytes",
                  kSizedTopic, kept);
}

bool Fleeting::request(const Fault& fault) {
  if (topic_.is_zero() || (fault.kind != KafkaFault::kRetain && fault.kind != KafkaFault::kCompact))
    return false;
  RetentionRules::Config config{{}, fault.kind == KafkaFault::kCompact};
  if (!config.compacts && fault.amount >= 0) config.retention = Duration::from_ms(fault.amount);
  spawn("fleeting/admin", [this, config](Client& c) {
    for (int tries = 0; tries < 5 && !configure(c, config) && rest(c, 100_ms);) ++tries;
  });
  return true;
}

// Each try is a request of its own, because one without an answer may act at any later time.
Result<> Fleeting::configure(Client& c, RetentionRules::Config config) {
  const std::optional<uint32_t> controller = cluster_.leader_of(kMetadataPartition);
  if (!controller) return fail(Errc::kUnavailable);
  const Connection connection = TRY(connect(c, *controller));
  protocol::IncrementalAlterConfigsRequest alter;
  auto& resource = alter.resources.emplace_back();
  resource.resource_type = protocol::ConfigResourceType::kTopic;
  resource.resource_name = kFleetingTopic;
  const auto set = [&](const char* name, std::string value) {
    auto& one = resource.configs.emplace_back();
    one.name = name;
    one.config_operation = protocol::AlterConfigOp::kSet;
    one.value = std::move(value);
  };
  set("cleanup.policy", config.compacts ? "compact" : "delete");
  if (!config.compacts)
    set("retention.ms", std::to_string(config.retention ? config.retention->ms() : -1));
  const size_t request = rules_.asked(config, world_.now());
  const auto answer = TRY(connection->call(c.task, alter, c.in(2_s)));
  if (answer.responses.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  rules_.acknowledged(request, world_.now());
  return {};
}

std::optional<Violation> Fleeting::look() {
  for (uint32_t i = 0; i < cluster_.broker_count() && !topic_.is_zero(); ++i) {
    for (int32_t p = 0; p < kPartitions; ++p) {
      const RaftGroup* replica = cluster_.replica(i, {topic_, p});
      if (replica == nullptr) continue;
      RetentionRules::Gone gone{replica->log().start_offset(), {}, {}};
      if (const auto& file = replica->log().compacted()) {
        gone.compacted = file->state().next_offset;
        gone.forgotten = file->state().forgotten_below;
      }
      if (gone.start > Offset(0)) reached_["records expired"] = 1;
      if (auto wrong = rules_.check(p, gone, world_.now())) {
        wrong->place = fmt::format("broker {} {}-{}", i + 1, kFleetingTopic, p);
        return wrong;
      }
    }
  }
  return check_sized();
}

}  // namespace

std::unique_ptr<Activity> make_fleeting(SimCluster& cluster, const FleetingOptions& options) {
  return std::make_unique<Fleeting>(cluster, options);
}

}  // namespace taffrail::sim
