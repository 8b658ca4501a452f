#include "broker/support/queue_world.h"

#include <algorithm>

#include "base/internal_topics.h"

namespace taffrail::test {

using namespace protocol;

NodeConfig queue_node_config() {
  NodeConfig config = small_config();
  config.shards = 2;
  config.groups.offsets_partitions = 1;
  config.leader_return = false;
  return config;
}

QueueCluster::QueueCluster(const QueueSetup& setup)
    : BrokerWorld(1, setup.brokers, setup.config, setup.knobs) {
  id = create_topic("t", setup.partitions, static_cast<int16_t>(setup.brokers), setup.topic);
  play([&] {
    FindCoordinatorRequest find;
    find.key = "g";
    EXPECT_EQ(wire_to(0).ask(find, 3).error_code, ErrorCode::kNone);
    if (!setup.group.empty()) configure(setup.group);
    open_queues(static_cast<size_t>(setup.partitions));
  });
}

void QueueCluster::play(const std::function<void()>& body, Duration limit) {
  run(
      [&](Wire& wire) {
        wire_ = &wire;
        body();
        wire_ = nullptr;
      },
      0, limit);
}

void QueueCluster::pause(Duration duration) {
  EXPECT_TRUE(wire_->runtime().sleep_for(wire_->task(), duration).has_value());
}

uint32_t QueueCluster::leader(int32_t partition, const std::string& topic) {
  for (int round = 0; round < 3000; ++round, pause(10_ms))
    for (uint32_t broker = 0; broker < cluster.broker_count(); ++broker)
      if (const Partition* found = replica(broker, topic, partition);
          found != nullptr && found->leads_with_all_applied())
        return broker;
  ADD_FAILURE() << topic << "-" << partition << " has no leader";
  return 0;
}

void QueueCluster::await_serving(uint32_t broker) {
  for (int round = 0; round < 3000 && !cluster.serving(broker); ++round) pause(10_ms);
  EXPECT_TRUE(cluster.serving(broker));
}

void QueueCluster::fail_over() {
  const uint32_t old = leader();
  world.kill(cluster.broker(old));
  pause(1_ms);
  EXPECT_NE(leader(), old);
  world.restart(cluster.broker(old));
  pause(1_ms);
  await_serving(old);
}

void QueueCluster::configure(const QueueSetup::Configs& group) {
  IncrementalAlterConfigsRequest request;
  request.resources.push_back({ConfigResourceType::kGroup, "g"});
  for (const auto& [name, value] : group)
    request.resources[0].configs.push_back({name, AlterConfigOp::kSet, value});
  const auto answer = wire_to(leader()).ask(request, 1).responses.at(0);
  EXPECT_EQ(answer.error_code, ErrorCode::kNone) << answer.error_message.value_or("");
  pause(1_s);
}

void QueueCluster::open_queues(size_t partitions) {
  Wire wire = wire_to(leader(0, std::string(kOffsetsTopic)));
  ShareGroupHeartbeatRequest beat{.group_id = "g", .member_id = "opener"};
  beat.subscribed_topic_names = {{"t"}};
  size_t assigned = 0;
  for (int round = 0; round < 300 && assigned < partitions; ++round, pause(100_ms)) {
    const ShareGroupHeartbeatResponse answer = wire.ask(beat, 1);
    if (answer.error_code != ErrorCode::kNone) continue;
    beat.member_epoch = answer.member_epoch;
    if (answer.assignment && !answer.assignment->topic_partitions.empty())
      assigned = answer.assignment->topic_partitions[0].partitions.size();
  }
  EXPECT_EQ(assigned, partitions);
  beat.member_epoch = ShareGroupHeartbeatRequest::kLeave;
  EXPECT_EQ(wire.ask(beat, 1).error_code, ErrorCode::kNone);
}

void QueueCluster::produce(Slice batch, int32_t partition) {
  Wire wire = wire_to(leader(partition));
  EXPECT_EQ(wire.produce("t", std::move(batch), -1, 8, partition).error_code, ErrorCode::kNone);
}

void QueueCluster::produce(size_t records, int32_t partition) {
  produce(batch_of(std::vector<std::string>(records, "v"), {}, wall_ms()), partition);
}

int64_t QueueCluster::lag(int32_t partition) {
  DescribeShareGroupOffsetsRequest request;
  request.groups.push_back({"g", {{{"t", {partition}}}}});
  for (int round = 0; round < 100; ++round, pause(100_ms)) {
    const auto answer = wire_to(leader(0, std::string(kOffsetsTopic))).ask(request, 1);
    if (answer.groups.at(0).error_code != ErrorCode::kNone) continue;
    const auto& described = answer.groups[0].topics.at(0).partitions.at(0);
    if (described.error_code == ErrorCode::kNone) return described.lag;
  }
  ADD_FAILURE() << "the queue was not described";
  return -1;
}

std::vector<Delivery> deliveries_in(const ShareFetchResponse& response) {
  EXPECT_EQ(response.error_code, ErrorCode::kNone);
  std::vector<Delivery> all;
  for (const auto& topic : response.responses)
    for (const auto& partition : topic.partitions) {
      EXPECT_EQ(partition.error_code, ErrorCode::kNone);
      EXPECT_EQ(partition.acknowledge_error_code, ErrorCode::kNone);
      const Slice records = partition.records.flat();
      BatchWalk walk(records);
      std::optional<BatchView> batch = walk.next().value();
      for (const auto& range : partition.acquired_records)
        for (Offset offset = range.first_offset; offset <= range.last_offset; offset = offset + 1) {
          while (batch && batch->last_offset() < offset) batch = walk.next().value();
          EXPECT_TRUE(batch && batch->base_offset() <= offset) << "no batch has " << offset.value;
          all.push_back({partition.partition_index, offset.value, range.delivery_count});
        }
    }
  std::ranges::sort(all);
  return all;
}

std::string text_of(const std::vector<Delivery>& deliveries) {
  std::string text;
  for (size_t first = 0, last = 0; first < deliveries.size(); first = ++last) {
    const Delivery& from = deliveries[first];
    while (last + 1 < deliveries.size() &&
           deliveries[last + 1] ==
               Delivery{from.partition, deliveries[last].offset + 1, from.count})
      ++last;
    if (!text.empty()) text += " ";
    if (from.partition != 0) text += fmt::format("{}/", from.partition);
    text += std::to_string(from.offset);
    if (last > first) text += fmt::format("-{}", deliveries[last].offset);
    text += fmt::format(":{}", from.count);
  }
  return text;
}

AcknowledgementBatch acknowledged(AcknowledgeType type, int64_t first, int64_t last) {
  return {Offset(first), Offset(last), {type}};
}

namespace {
bool has_renewal(const QueueWorker::Batches& batches) {
  return std::ranges::any_of(batches, [](const AcknowledgementBatch& batch) {
    return std::ranges::count(batch.acknowledge_types, AcknowledgeType::kRenew) > 0;
  });
}
}  // namespace

QueueWorker::QueueWorker(QueueCluster& cluster, std::string name, int32_t partitions)
    : member(std::move(name)),
      wire(cluster.wire_to(cluster.leader())),
      topic_(cluster.id),
      partitions_(partitions) {}

ShareFetchRequest QueueWorker::next_fetch(int32_t records, Duration wait, Batches batches) const {
  ShareFetchRequest request{.group_id = "g",
                            .member_id = member,
                            .share_session_epoch = epoch,
                            .max_wait_ms = static_cast<int32_t>(wait.ms()),
                            .min_bytes = 1,
                            .max_records = records,
                            .batch_size = records,
                            .share_acquire_mode = ShareAcquireMode::kRecordLimit};
  if (epoch != 0 && batches.empty()) return request;
  request.topics.push_back({topic_, {{0, std::move(batches)}}});
  for (int32_t p = 1; p < partitions_ && epoch == 0; ++p)
    request.topics[0].partitions.push_back({p});
  return request;
}

ShareAcknowledgeRequest QueueWorker::next_acknowledge(Batches batches, int32_t partition) const {
  ShareAcknowledgeRequest request{"g", member, epoch, has_renewal(batches)};
  if (!batches.empty()) request.topics.push_back({topic_, {{partition, std::move(batches)}}});
  return request;
}

std::string QueueWorker::take(int32_t records, Duration wait) {
  return text_of(deliveries_in(ask(next_fetch(records, wait))));
}

namespace {
ErrorCode first_error_in(const ShareAcknowledgeResponse& response) {
  if (response.error_code != ErrorCode::kNone || response.responses.empty())
    return response.error_code;
  return response.responses[0].partitions.at(0).error_code;
}
}  // namespace

ErrorCode QueueWorker::acknowledge(Batches batches, int32_t partition) {
  return first_error_in(ask(next_acknowledge(std::move(batches), partition)));
}

ErrorCode QueueWorker::close(Batches batches) {
  ShareAcknowledgeRequest request = next_acknowledge(std::move(batches));
  request.share_session_epoch = kCloseShareSession;
  return first_error_in(ask(request));
}

}  // namespace taffrail::test
